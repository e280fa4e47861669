# SPDX-License-Identifier: Apache-2.0
# Streams as operators see them: tools, HTTP API, metrics, TLS, alarms, definitions and import-from.
import json
import socket
import urllib.parse
import urllib.request

from certificates import Authority
from harness import *
from login_service import LoginService
from metrics import read as read_metrics
from replicated import numbers
from stream_client import *


def rows(*words):
    return sorted(line.split("\t") for line in server.streams(*words).splitlines())


def metrics(path=""):
    with urllib.request.urlopen(f"http://127.0.0.1:{server.broker.http_port('metrics')}/metrics{path}") as page:
        return set(page.read().decode().splitlines())


@check
def errors_and_deliveries_are_counted_for_the_dashboard():
    def counted(name, labels='protocol="stream"'):
        return read_metrics(port=own.broker.http_port("metrics"))[f"rabbitmq_global_{name}_total{{{labels}}}"]

    with Server() as own:
        client = own.client()
        stream = client.declare(client.create())
        client.create(stream, code=STREAM_EXISTS)
        for _ in range(2):
            client.subscribe("missing", code=NO_STREAM)
        client.send_entries([entry(b"1")], publisher=9)
        client.errors()
        own.raw().greet().authenticate(password="wrong", code=BAD_LOGIN)
        errors = "stream_already_exists stream_does_not_exist publisher_does_not_exist authentication_failure internal_error"
        eq([counted(f"stream_error_{name}") for name in errors.split()], [1, 2, 1, 1, 0])
        # The dashboard adds them up, so its panel is empty if one is missing.
        eq(sum("_stream_error_" in series for series in read_metrics(port=own.broker.http_port("metrics"))), 17)

        client.publish(numbers(0, 5))
        client.subscribe(stream)
        client.take(5)
        channel = own.amqp()
        channel.rpc("basic.qos", prefetch_count=2)
        channel.consume(stream, arguments={"x-stream-offset": "first"})
        channel.deliveries(2)
        labels = [f'protocol="{protocol}",queue_type="rabbit_stream_queue"' for protocol in ("stream", "amqp091")]
        until(lambda: [counted("messages_delivered", one) for one in labels] == [5, 2], "deliveries by protocol", 20)


@check
def listings():
    c = server.client()
    c.declare(c.create("busy"), 3, "writer")
    c.subscribe("busy", credit=1)
    for i in 1, 2:
        c.join("busy", subscription=i)
    c.turn(True)
    for _ in range(3):
        c.publish(numbers(0, 10), 3)
    eq(sorted(c.chunk().offset for _ in range(4)), [0, 0, 10, 20])
    eq(rows("list_stream_connections", "user", "subscriptions"), [["guest", "3"]])
    eq(rows("list_stream_publishers")[0], ["3", "busy", "writer", "30", "30", "0"])
    consumers = rows("list_stream_consumers", "subscription_id", "messages_consumed", "offset_lag", "activity_status")
    eq(consumers, [["0", "10", "20", "up"], ["1", "30", "0", "single_active"], ["2", "0", "0", "waiting"]])
    eq(rows("list_stream_consumer_groups"), [["busy", "group", "-1", "2"]])
    group = "--stream", "busy", "--reference", "group"
    eq(rows("list_stream_group_consumers", *group, "state"), [["active"], ["inactive"]])
    server.streams("activate_stream_consumer", *group)

    one = "/stream/connections/%2F/" + urllib.parse.quote(api.get("/stream/connections/%2F")[0]["name"])
    eq((api.get(one)["protocol"], len(api.get(f"{one}/consumers"))), ("stream", 3))
    eq(api.get(f"{one}/publishers"), api.get("/stream/publishers/%2F/busy"))
    stranger = api.as_user(server.user(tags="management"), "guest")
    eq([stranger.get(f"/stream/{kind}") for kind in ("connections", "publishers", "consumers")], [[], [], []])
    stranger.put("/stream/super-streams/%2F/s", {"partitions": 1}, 401)
    bystander = server.amqp().c
    name = " -> ".join("%s:%d" % end for end in (bystander.sock.getsockname(), bystander.sock.getpeername()))
    api.delete("/stream/connections/%2F/" + urllib.parse.quote(name), 404)
    api.delete(one.replace("%2F", "missing"), 404)
    api.put("/stream/super-streams/%2F/by-http", {"partitions": 1}, 204)
    api.delete("/stream/super-streams/%2F/by-http", 204)
    bystander.end()
    api.delete(one)
    c.closed()


@check
def metrics_count_entries():
    wanted = {
        "rabbitmq_stream_segments 1",
        "rabbitmq_stream_consumer_max_offset_lag 0",
        "rabbitmq_queue_messages_paged_out 0",
        "rabbitmq_queue_consumer_utilisation 1.000000",
        'rabbitmq_global_messages_received_total{protocol="stream"} 30',
    }
    until(lambda: wanted <= metrics(), wanted)
    hung = server.client()
    hung.subscribe("busy", credit=1)
    until(lambda: "rabbitmq_stream_consumer_max_offset_lag 30" in metrics(), "the lag of a consumer without credit")
    hung.sock.shutdown(socket.SHUT_RDWR)
    ch = server.amqp()
    ch.rpc("basic.qos", prefetch_count=1)
    ch.rpc("basic.consume", queue="busy", arguments={"x-stream-offset": 5})
    until(lambda: "rabbitmq_stream_consumer_max_offset_lag 25" in metrics(), "the lag of a stalled reader")
    assert 'rabbitmq_stream_consumer_max_offset_lag{vhost="/",queue="busy"} 25' in metrics("/per-object")


@check
def a_stream_among_queues():
    row = api.get("/queues/%2F/busy")
    eq([row[key] for key in ("type", "messages", "first_offset", "committed_offset", "segments")], ["stream", 30, 0, 29, 1])
    eq(api.get("/queues?page=1&view=attention")["views"], {"all": 1, "growing": 0, "no-consumers": 0, "attention": 0})
    status = json.loads(server.streams("stream_status", "busy", "--formatter", "json"))
    eq([(row["role"], row["offset"]) for row in status], [("writer", 29)])
    server.streams("stream_status", "missing", code=65)
    server.streams("restart_stream", "busy")
    server.streams("coordinator_status")
    for words in ["purge_queue"], ["delete_messages", "--filter", "x"]:
        assert "not supported by stream" in server.ctl(*words, "busy", code=69)
    assert "is a stream" in server.ctl("peek", "busy", "1", tool="rabbitmq-queues", code=69)
    get = {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
    assert "not supported by stream" in api.post("/queues/%2F/busy/get", get, 400)["reason"]


@check
def tracking_survives_a_kill():
    global api
    c = server.client()
    c.store("busy", "reader", 17)
    eq(c.stored("busy", "reader"), 17)
    server.broker.kill()
    server.start()
    api = server.api()
    eq(api.get("/stream/%2F/busy/tracking"), {"offsets": {"reader": 17}, "writers": {"writer": 30}})
    c = server.client()
    c.declare("busy", name="writer")
    c.publish([b"a duplicate"], first_id=30)
    eq(c.stats("busy")["committed_offset"], 29)
    server.streams("reset_offset", "--stream", "busy", "--reference", "reader")
    server.streams("reset_offset", "--stream", "busy", "--reference", "nobody", code=69)
    eq(rows("list_stream_tracking", "busy", "--offset"), [["offset", "reader", "0"]])
    eq(len(rows("stream_status", "--tracking", "busy")), 2)


@check
def super_streams():
    server.streams("add_super_stream", "invoices", "--max-age", "P1DT10M", "--max-length-bytes", "20gb")
    defaults = {"x-queue-type": "stream", "x-queue-leader-locator": "balanced"}
    eq(api.get("/queues/%2F/invoices-2")["arguments"], defaults | {"x-max-age": "87000s", "x-max-length-bytes": 2 * 10**10})
    assert "already an exchange" in server.streams("add_super_stream", "invoices", code=69)
    server.streams("add_super_stream", "wrong", "--max-age", "P1X", code=64)
    server.streams("add_super_stream", "regions", "--binding-keys", "eu, asia")
    eq(server.client().partitions("regions"), ["regions-eu", "regions-asia"])
    server.streams("delete_super_stream", "invoices")
    api.put("/vhost-limits/%2F/max-queues", {"value": 5})
    assert "queue limit" in api.put("/stream/super-streams/%2F/many", {"partitions": 3}, 400)["reason"]
    api.delete("/vhost-limits/%2F/max-queues")
    eq(sorted(row["name"] for row in api.get("/queues")), ["busy", "regions-asia", "regions-eu"])


@check
def import_from_copies_a_stream_once():
    words = "import-from", f"amqp://guest:guest@127.0.0.1:{server.broker.port}/", "--management", f"http://127.0.0.1:{api.port}"
    with Server() as new:
        assert "'busy' in vhost '/': 30 messages copied" in new.ctl(*words)
        new.ctl(*words, "--follow")
        old, c = server.client(), new.client()
        old.declare("busy")
        old.publish([b"later"])
        c.subscribe("busy", 30)
        assert c.take(1)[0].endswith(b"later")
        new.ctl("import-from", "--stop")
        old.publish([b"resumed"])
        new.ctl(*words, "--follow")
        assert c.take(1)[0].endswith(b"resumed")
        eq([each.partitions("regions") for each in (old, c)], [["regions-eu", "regions-asia"]] * 2)


@check
def an_alarm_stops_publishers_only():
    publisher, consumer = server.client(), server.client()
    stream = publisher.declare(publisher.create())
    publisher.publish([b"the last"])
    server.ctl("set_disk_free_limit", "1000000GB")
    until(lambda: api.get("/nodes")[0]["disk_free_alarm"])
    ids = publisher.send_entries([entry(b"waits")])
    consumer.subscribe(stream)
    consumer.store(stream, "name", 0)
    eq((consumer.take(1), consumer.stored(stream, "name")), ([b"the last"], 0))
    consumer.quiet(stream)
    server.ctl("set_disk_free_limit", "1MB")
    eq(publisher.confirms(1), ids)


@check
def a_changed_permission_counts_at_once():
    c = server.client(user := server.user(".*", ".*", ".*"))
    c.declare(c.create())
    c.publish([b"allowed"])
    api.put(f"/permissions/%2F/{user}", {"configure": "", "write": "", "read": ""})
    c.send_entries([entry(b"refused")], first_id=9)
    eq(c.errors(), [(9, REFUSED)])


@check
def tls_and_a_user_of_another_backend():
    tls = authority.client(*authority.sign("device"))
    c = Client(dial(tls_port, tls)).greet().authenticate(mechanism="EXTERNAL").open()
    stream, body = c.partitions(c.create_super_stream("ab"))[0], os.urandom(500_000)
    eq(c.metadata(stream), (OK, ("secure.example", tls_port), []))
    c.create("secret", REFUSED)
    c.subscribe(c.declare(stream))
    c.publish([body])
    assert c.take(1) == [body]
    c.quiet(stream)


@check
def quotas_count_each_record():
    user = server.user(".*", ".*", ".*")
    server.ctl("set_user_limits", user, '{"max-publish-rate": 2}')
    c = server.client(user)
    stream = c.declare(c.create())
    c.send_entries([sub_batch([b"b"] * 120)])  # one entry is within the quota; its records are a minute's worth
    c.confirms(1)
    until(lambda: f"{user}\tflow" in server.ctl("list_connections", "user", "state"))
    server.ctl("close_all_user_connections", user, "the test is over")
    server.ctl("delete_queue", stream)
    c.drop()


@check
def the_plugin_opens_and_closes_the_port():
    c = server.client()
    server.ctl("check_protocol_listener", "stream", tool="rabbitmq-diagnostics")
    server.ctl("disable", "rabbitmq_stream", tool="rabbitmq-plugins")
    c.closed()
    server.ctl("enable", "rabbitmq_stream", tool="rabbitmq-plugins")
    server.client()


authority, tls_port = Authority(), free_port()
certificate, key = authority.sign("broker")
service = LoginService(lambda kind, fields: "deny" if fields.get("name") == "secret" else "allow")
SETTINGS = f"""
stream.listeners.ssl.1 = {tls_port}
stream.advertised_tls_host = secure.example
ssl_options.cacertfile = {authority.file}
ssl_options.certfile = {certificate}
ssl_options.keyfile = {key}
ssl_options.verify = verify_peer
auth_mechanisms.1 = PLAIN
auth_mechanisms.2 = EXTERNAL
auth_backends.1 = internal
auth_backends.2 = http
"""
with Server(SETTINGS, service.settings()) as server:
    api = server.api()
    main()
