# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Shovels as operators see them: commands, mistakes, rights, secrets, and those of the configuration.
import json
import os

import metrics
from harness import *
from links import *

ours = start_ours()


def plain(site, **more):
    return {"src_uri": site.local, "src_queue": "in", "dest_uri": site.local, "dest_queue": "out", **more}


@check
def the_same_definition_with_keys_in_another_order_restarts_nothing():
    site = Site(ours)
    site.ch.exchange("x", "topic", durable=True)
    site.queue("out", x_max_length=1, x_overflow="reject-publish")
    value = {"src_uri": site.local, "src_exchange": "x", "src_exchange_key": "#", "src_prefetch_count": 1}
    value |= {"dest_uri": site.local, "dest_queue": "out", "src_consumer_args": {"a": 1, "b": 2}}
    site.shovel(**value)
    tags = lambda: {row["consumer_tag"] for row in site.api.get(f"/consumers/{site.vhost}")}
    (tag,) = until(tags)
    site.fill("k", numbers(3), "x")
    site.set("shovel", "s", **dict(sorted({**value, "src_consumer_args": {"b": 2, "a": 1}}.items())))
    site.shovel("later", src_uri=site.local, src_queue="a", dest_uri=site.local, dest_queue="b")
    assert tag in tags()
    site.expect_with_duplicates("out", numbers(3))
    site.set("shovel", "s", **{**value, "src_consumer_args": {"a": 2, "b": 1}})
    until(lambda: tag not in tags(), "a restart for a real change")
    site.delete_shovel(), site.delete_shovel("later")


@check
def status_restart_and_delete():
    here = Site(ours)
    here.shovel(**plain(here, reconnect_delay=0, internal=True, src_consumer_name="mover"))
    until(lambda: "\tmover\t" in ctl(ours, "list_consumers", "-p", here.vhost))
    assert f"s\t{here.vhost}\tdynamic\trunning\t" in ctl(ours, "shovel_status")
    eq(json.loads(ctl(ours, "shovel_status", "--formatter", "json"))[0]["remaining_unacked"], "unlimited")
    path = f"/vhosts/{here.vhost}/connections"
    connection = until(lambda: [row for row in here.api.get(path) if row["protocol"] == "Direct 0-9-1"])[0]
    assert "none" in ctl(ours, "list_channels") and "in\t" in ctl(ours, "list_consumers", "-p", here.vhost)
    here.api.delete("/connections/" + quote(connection["name"]))
    here.status(state="terminated", reason="CONNECTION_FORCED")
    ctl(ours, "restart_shovel", "-p", here.vhost, "s")
    here.status(state="running")
    eq(here.api.get(f"/shovels/vhost/{here.vhost}/s")["dest_queue"], "out")
    assert "internal" in ctl(ours, "delete_shovel", "-p", here.vhost, "s", code=69)
    ctl(ours, "delete_shovel", "-p", here.vhost, "--force", "s")
    until(lambda: json.loads(ctl(ours, "shovel_status", "--formatter", "json")) == [])
    assert "not found" in ctl(ours, "restart_shovel", "s", code=69)
    here.shovel(**plain(here))
    here.api.delete(f"/vhosts/{here.vhost}")
    until(lambda: here.api.get("/shovels") == [])


@check
def metrics_count_links_and_their_messages():
    here = Site(ours)
    id = here.shovel(**plain(here))["id"]
    here.fill("in", numbers(3))
    here.status(forwarded=3)
    here.set("federation-upstream", "up", uri="amqp:///missing")
    here.api.put(f"/policies/{here.vhost}/p", {"pattern": "^out$", "definition": {"federation-upstream": "up"}})
    here.links(1, "error")
    wanted = {
        'rabbitmq_shovel_dynamic{status="running"}': 1,
        'rabbitmq_shovel_dynamic{status="terminated"}': 0,
        'rabbitmq_federation_links{status="error"}': 1,
        f'tokkimq_link_messages_forwarded_total{{id="{id}",vhost="{here.vhost}",name="s"}}': 3,
    }
    values = metrics.read("/metrics/per-object", ours.http_port("metrics"))
    eq({name: values.get(name) for name in wanted}, wanted)


@check
def mistakes_are_refused():
    here = Site(ours)
    for wrong, text in (
        ({"src_exchange": "x"}, "Cannot specify 'src-exchange' and 'src-queue'"),
        ({"ack_mode": "never"}, "ack-mode should be one of"),
        ({"ack_mode": "no-ack", "delete_after": 3}, "Cannot specify 'no-ack'"),
        ({"src_uri": "amqp://u:sesame/x@h"}, "src-uri: bad number in the URI's port"),
        ({"src_uri": []}, "a list of URIs"),
        ({"dest_uri": "amqp://h?heartbeat=x"}, "heartbeat"),
        ({"dest_protocol": "amqp10"}, "'dest-queue' is not for the protocol amqp10"),
        ({"dest_properties": {}}, "needs the 'dest-protocol' amqp10"),
        ({"dest_queue": "q" * 256}, "at most 255 bytes"),
        ({"dest_publish_properties": {"priority": "high"}}, "priority"),
        ({"src_declarations": "x"}, "static shovels only"),
        ({"dst_queue": "x"}, 'Unrecognised key "dst-queue"'),
    ):
        reason = here.set("shovel", "s", 400, **plain(here, **wrong))["reason"]
        assert text in reason and "sesame" not in reason, reason


@check
def a_policymaker_gets_no_more_than_their_permissions():
    here, closed = Site(ours), Site(ours)
    here.api.put("/users/maker", {"password": "p", "tags": "policymaker"})
    here.api.put(f"/permissions/{here.vhost}/maker", {"configure": ".*", "write": ".*", "read": "^$"})
    maker, own = here.api.as_user("maker", "p"), f"amqp://maker@/{here.vhost}"
    for component, value, status in (
        ("shovel", keys(plain(here, src_uri=[own, closed.local], dest_uri=own)), 400),
        (
            "shovel",
            {"src-uri": own, "src-queue": "q", "dest-protocol": "http", "dest-uri": "http://127.0.0.1"},
            400,
        ),
        ("federation-upstream", {"uri": closed.local}, 400),
        ("federation-upstream-set", [{"upstream": "u", "uri": closed.local}], 400),
        ("shovel", keys(plain(here)), 400),
        ("shovel", keys(plain(here, src_uri=own.replace("maker", "guest"), dest_uri=own)), 400),
        ("shovel", keys(plain(here, src_uri=own, dest_uri=own)), 201),
    ):
        maker.put(f"/parameters/{component}/{here.vhost}/s", {"value": value}, status)
    here.status(reason="ACCESS_REFUSED")
    here.api.put(f"/permissions/{here.vhost}/maker", dict.fromkeys(("configure", "write", "read"), ".*"))
    maker.put(f"/parameters/shovel/{here.vhost}/s", {"value": keys(plain(here))}, 204)
    closed.set("federation-upstream", "up", uri="amqp://u:sesame@127.0.0.1")
    assert "sesame" not in str(maker.get("/parameters") + maker.get("/parameters/federation-upstream"))


@check
def a_shovel_ends_when_its_user_may_no_longer_read_its_source_exchange():
    here = Site(ours)
    everything, own = dict.fromkeys(("configure", "write", "read"), ".*"), f"amqp://reader@/{here.vhost}"
    here.api.put("/users/reader", {"password": "p", "tags": ""})
    for kind, narrowed in (
        ("permissions", {**everything, "read": "^amq.gen"}),
        ("topic-permissions", {"exchange": "amq.topic", "write": ".*", "read": "^public"}),
    ):
        here.api.put(f"/permissions/{here.vhost}/reader", everything)
        here.shovel(kind, src_uri=own, src_exchange="amq.topic", src_exchange_key="#", dest_uri=own, dest_queue="out")
        here.api.put(f"/{kind}/{here.vhost}/reader", narrowed)
        here.status(kind, reason="amq.topic")


@check
def passwords_are_not_told():
    here = Site(ours)
    uri = here.uri.replace("guest:guest", "nobody:sesame") + "?password=sesame"
    assert "ACCESS_REFUSED" in here.shovel(state="terminated", **plain(here, src_uri=uri, reconnect_delay=0))["reason"]
    until(lambda: f"{here.vhost}: ACCESS_REFUSED".encode() in ours.all_logs())
    assert "sesame" not in ours.all_logs().decode() + ctl(ours, "shovel_status") + str(here.api.get("/shovels"))
    assert "sesame" not in ctl(ours, "list_parameters", "--hide-secrets", "-p", here.vhost) + ctl(ours, "report")
    assert "sesame" in ctl(ours, "list_parameters", "-p", here.vhost)


@check
def a_parameter_that_is_written_back_keeps_its_secrets():
    here, uri = Site(ours), "amqp://u:sesame@127.0.0.1:1/v?password=sesame2&heartbeat=3"
    hook = {"dest-protocol": "http", "dest-uri": "http://u:sesame3@127.0.0.1:1/a@b", "dest-secret": "sesame4"}
    for component, value in (
        ("shovel", {"src-uri": ["amqp://127.0.0.1:1", uri], "src-queue": "q", "reconnect-delay": 0, **hook}),
        ("federation-upstream-set", [{"upstream": "u", "uri": uri}]),
    ):
        path = f"/parameters/{component}/{here.vhost}/kept"
        here.api.put(path, {"value": value})
        eq(here.api.get(path)["value"], value)
        shown = json.dumps(here.api.get(path + "?hide_secrets=true"))
        assert "sesame" not in shown and "amqp://u:***@127.0.0.1:1/v?password=***&heartbeat=3" in shown, shown
        here.api.put(path, json.loads(shown))
        assert "***" in here.api.put(path, json.loads(shown.replace(":1/v", ":2/v")), 400)["reason"]
        assert value in [row["value"] for row in here.api.get("/definitions")["parameters"]]


STATIC = """[{rabbitmq_shovel, [{shovels, [
  {new, [{source, [{protocol, amqp091}, {uris, ["amqp://guest:sesame@"]}, {queue, <<>>}, {prefetch_count, 10},
                   {declarations, [{'exchange.declare', [{exchange, <<"x">>}, {type, <<"fanout">>}, durable]},
                                   {'queue.declare', [{arguments, [{<<"x-message-ttl">>, long, 600000}]}]},
                                   {'queue.bind', [{exchange, <<"x">>}, {queue, <<>>}]}]}]},
         {destination, [{uris, ["amqp://"]}, {declarations, [{'queue.declare', [{queue, <<"between">>}]}]},
                        {publish_properties, [{delivery_mode, 2}]}, {add_forward_headers, true},
                        {publish_fields, [{exchange, <<>>}, {routing_key, <<"between">>}]}]},
         {ack_mode, %s}, {reconnect_delay, 2.5}]},
  {old, [{sources, [{broker, "amqp://"}]}, {queue, <<"between">>}, {publish_fields, [{routing_key, <<"out">>}]},
         {destinations, [{brokers, ["amqp://"]}, {declarations, [{'queue.declare', [{queue, <<"out">>}]}]}]}]}]}]}]."""


@check
def static_shovels():
    path = os.path.join(ours.directory, "advanced.config")
    with start_ours(starts=False, wrapper=["env", f"RABBITMQ_ADVANCED_CONFIG_FILE={path}"]) as broker:
        with open(path, "w") as file:
            file.write(STATIC % "sometimes")
        assert "ack-mode should be one of" in broker.refused()
        with open(path, "w") as file:
            file.write(STATIC % "on_confirm")
        broker.start()
        until(lambda: ctl(broker, "shovel_status").count("static\trunning") == 2)
        channel = connect(port=broker.port).channel()
        channel.publish("x", "", "1")
        props = until(lambda: channel.get("out")).props
        eq((props["delivery_mode"], props["headers"]["x-shovelled"][0]["shovel-type"]), (2, "static"))
        assert "sesame" not in ctl(broker, "environment") + broker.log().decode()
        ctl(broker, "restart_shovel", "old")
        channel.c.end()


STATIC_STREAM = """[{rabbitmq_shovel, [{shovels, [
  {%s, [{source, [{uris, ["%s"]}, {queue, <<"in">>}, {consumer_args, [{<<"x-stream-offset">>, long, 2}]}]},
        {destination, [{uris, ["%s"]}, {publish_fields, [{exchange, <<>>}, {routing_key, <<"out">>}]}]}]}]}]}]."""


@check
def a_static_shovel_goes_on_in_its_stream():
    site = Site(ours)
    site.queue("out")
    site.fill(site.queue("in", x_queue_type="stream"), numbers(5))
    with start_static(STATIC_STREAM % ("s" * 250, site.uri, site.uri)) as broker:
        eq(site.bodies("out", 3), numbers(3, 2))
        eq(broker.halt(), [])
        broker.start()
        site.fill("in", ["5"])
        eq(site.bodies("out", 1), ["5"])
        until(lambda: '"offset":6' in ctl(broker, "list_global_parameters"))
        Site(broker).ch.c.end()  # a later change of the catalog is on the disk
        broker.kill()
        broker.start()
        site.fill("in", ["6"])
        eq(site.bodies("out", 1), ["6"])


@check
def all_stop_cleanly():
    eq(ours.stop(), [])


main()
