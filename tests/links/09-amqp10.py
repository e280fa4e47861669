# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Shovels whose source, destination or both speak AMQP 1.0.
from harness import *
from links import *

if TARGET == "rabbitmq3":
    skip("needs the addresses of RabbitMQ 4")

ours, other = start_ours(), start_other()


def end(side, site, queue, uri=None):
    site.queue(queue)
    if site.broker is ours:
        return {f"{side}_uri": site.local, f"{side}_queue": queue}
    return {f"{side}_protocol": "amqp10", f"{side}_uri": uri or site.uri, f"{side}_address": f"/queues/{queue}"}


@check
def bodies_and_properties_arrive_in_order():
    here, there = Site(ours), Site(other)
    bodies = ["", *numbers(500), "0123456" * 300000]
    for source, target in (here, there), (there, here), (there, there):
        for mode in "on-confirm", "on-publish", "no-ack":
            source.fill(source.queue("in"), bodies, message_id="m", priority=3, headers={"a": 1})
            here.shovel(ack_mode=mode, src_prefetch_count=300, **end("src", source, "in"), **end("dest", target, "out"))
            messages = target.take("out", len(bodies))
            assert [m.body.decode() for m in messages] == bodies, mode
            props = messages[-1].props
            eq((props["message_id"], props["priority"], props["delivery_mode"], props["headers"]["a"]), ("m", 3, 2, 1))
            here.status(forwarded=len(bodies), pending=0)
            here.delete_shovel()
            until(lambda: source.consumers("in") == 0)
            eq(source.ch.count("in"), 0)


@check
def properties_are_added():
    here, there = Site(ours), Site(other)
    more = {
        "dest_properties": {"content_type": "a/b", "group_id": "g", "group_sequence": 7},
        "dest_application_properties": {"a": "new"},
        "dest_message_annotations": {"x-opt-b": 2},
        "dest_add_forward_headers": True,
        "dest_add_timestamp_header": True,
    }
    uri = there.uri.replace("/" + there.vhost, f"?hostname=vhost:{there.vhost}&sasl=plain&max_frame_size=8192")
    eq(here.shovel(**end("src", here, "in"), **end("dest", there, "out", uri), **more)["dest_address"], "/queues/out")
    here.fill("in", ["1"], message_id="m", content_type="old", headers={"a": "old", "c": 3})
    props = there.take("out", 1)[0].props
    eq((props["message_id"], props["content_type"], props["app_id"]), ("m", "a/b", "g"))
    eq([props["headers"][name] for name in ("a", "x-opt-b", "c", "shovel-name")], ["new", 2, 3, "s"])
    assert props["timestamp"] > 1e9


@check
def delete_after_leaves_the_rest():
    here, there = Site(ours), Site(other)
    there.fill(there.queue("in"), numbers(20))
    here.shovel(state=None, src_delete_after=7, **end("src", there, "in"), **end("dest", here, "out"))
    until(lambda: not here.names("parameters/shovel") and there.consumers("in") == 0)
    eq(here.bodies("out", 7) + there.bodies("in", 13), numbers(20))


@check
def rejected_messages_are_retried_and_unroutable_ones_dropped():
    here, there = Site(ours), Site(other)
    there.queue("full", x_max_length=3, x_overflow="reject-publish")
    for address, forwarded in ("/exchanges/amq.direct/nobody", 6), ("/queues/full", 3):
        here.fill(here.queue("in"), numbers(6))
        here.shovel(**end("src", here, "in"), dest_protocol="amqp10", dest_uri=there.uri, dest_address=address)
        here.status(forwarded=forwarded)
        if forwarded < 6:
            eq(sorted(there.bodies("full", 6)), numbers(6))
        here.delete_shovel()


@check
def the_status_says_what_is_wrong():
    here, there = Site(ours), Site(other)
    shovel = {"state": None, "reconnect_delay": 0, **end("src", there, "in"), **end("dest", there, "out")}
    for wrong, text in (
        ({"src_address": "/queues/missing"}, "amqp:not-found"),
        ({"dest_address": "/queues/missing"}, "amqp:not-found"),
        ({"src_uri": there.uri_at(other.http_port()) + "?connection_timeout=300"}, "source amqp://"),
        ({"src_uri": there.uri.replace(":guest", ":wrong")}, "the login was refused"),
    ):
        here.shovel(**shovel | wrong)
        here.status(state="terminated", reason=text)
        here.delete_shovel()
    cable = Cable(other.port)
    here.shovel(**shovel | {"state": "running", "src_uri": there.uri_at(cable.port) + "?idle_time_out=1000"})
    cable.flows.clear()
    here.status(state="terminated", reason="idle-timeout")
    cable.cut()


STATIC = """[{rabbitmq_shovel, [{shovels, [
  {s, [{source, [{protocol, amqp10}, {uris, ["%s"]}, {source_address, <<"/queues/in">>}, {prefetch_count, 10}]},
       {destination, [{protocol, amqp10}, {uris, ["%s"]}, {target_address, <<"/queues/out">>},
                      {properties, [{content_type, <<"a/b">>}]}, {application_properties, [{<<"a">>, <<"new">>}]},
                      {message_annotations, [{<<"x-opt-b">>, 2}]}, {add_forward_headers, true}]},
       {ack_mode, on_confirm}, {reconnect_delay, 5}]}]}]}]."""


@check
def a_static_shovel():
    there = Site(other)
    there.queue("out")
    there.fill(there.queue("in"), numbers(30))
    with start_static(STATIC % (there.uri, there.uri)):
        messages = there.take("out", 30)
    eq([m.body.decode() for m in messages], numbers(30))
    eq(messages[0].props["content_type"], "a/b")
    eq([messages[0].props["headers"][name] for name in ("a", "x-opt-b", "shovel-type")], ["new", 2, "static"])


@check
def addresses_may_have_the_longest_korean_names():
    here, there, name = Site(ours), Site(other), "가" * 85
    there.ch.bind(there.queue("out"), there.ch.exchange(name, "direct", durable=True), name)
    there.fill(there.queue(name), numbers(3))
    source, target = f"/queues/{quote(name)}", f"/exchanges/{quote(name)}/{quote(name)}"
    ends = dict(src_protocol="amqp10", src_uri=there.uri, dest_protocol="amqp10", dest_uri=there.uri)
    row = here.shovel(src_address=source, dest_address=target, dest_add_forward_headers=True, **ends)
    eq((row["src_address"], row["dest_address"]), (source, target))
    eq(there.bodies("out", 3), numbers(3))
    here.shovel("missing", None, src_address=target, dest_address=target[:-9] + "/" * 9, **ends)
    here.status("missing", state="terminated", src_address=target)
    here.set("shovel", "longer", 400, src_address=source, dest_address=target + "x", **ends)


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
