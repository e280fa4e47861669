# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Dynamic shovels: every pair of ends, every key, and what happens when the destination does not take a message.
import itertools
import time

from harness import *
from links import *

ours, other = start_ours(), start_other()


def ends():
    """A local and a remote one: the site that runs the shovel, the site of the end, its URI."""
    here, there = Site(ours), Site(other)
    return (here, here, here.local), (Site(ours), there, there.uri)


@check
def bodies_and_properties_arrive_in_order():
    bodies = ["", *numbers(200), "a" * 131064, "b" * 131065, "0123456" * 300000]
    props = {"message_id": "m", "headers": {"a": [1, "b"]}, "priority": 3, "delivery_mode": 2}
    for (here, source, src_uri), (_, target, dest_uri) in itertools.product(ends(), ends()):
        for mode in ("on-confirm", "on-publish", "no-ack"):
            source.fill(source.queue("in"), bodies, **props)
            here.shovel(src_uri=src_uri, src_queue="in", dest_uri=dest_uri, dest_queue="out", ack_mode=mode)
            messages = target.take("out", len(bodies))
            assert [m.body.decode() for m in messages] == bodies, (src_uri, dest_uri, mode)
            eq(messages[-1].props, props)
            here.status(forwarded=len(bodies), pending=0)
            here.delete_shovel()
            until(lambda: source.consumers("in") == 0)
            eq(source.ch.count("in"), 0)


@check
def the_consumer_has_the_name_that_is_asked_for():
    here = Site(ours)
    for uri in here.local, here.uri:
        here.shovel(src_uri=uri, src_queue="in", src_consumer_name="named", dest_uri=uri, dest_queue="out")
        until(lambda: "named" in [row["consumer_tag"] for row in here.api.get("/consumers")])
        here.delete_shovel()
        until(lambda: here.consumers("in") == 0)


@check
def exchanges_headers_and_properties():
    for here, source, uri in ends():
        here.ch.bind(here.queue("out"), "amq.direct", "a.b")
        more = {
            "add_forward_headers": True,
            "dest_add_timestamp_header": True,
            "dest_publish_properties": {"app_id": "x"},
        }
        here.shovel(
            src_uri=uri,
            src_exchange="amq.topic",
            src_exchange_key="a.*",
            dest_uri=here.local,
            dest_exchange="amq.direct",
            **more
        )
        source.fill("a.b", ["1"], "amq.topic", headers={"own": 1, "x-shovelled": [{"shovel-name": "first"}]})
        props = here.take("out", 1)[0].props
        hops = props["headers"]["x-shovelled"]
        eq((props["app_id"], props["headers"]["own"], [hop["shovel-name"] for hop in hops]), ("x", 1, ["s", "first"]))
        eq((hops[0]["src-uri"], hops[0]["src-exchange"]), (uri.replace("guest:guest@", ""), "amq.topic"))
        assert props["headers"]["x-shovelled-timestamp"] > 1e9
        here.delete_shovel()
        until(lambda: set(source.names("queues")) <= {"out"})


@check
def delete_after():
    for here, source, uri in ends():
        source.fill(source.queue("in"), numbers(50))
        shovel = {"state": None, "src_uri": uri, "src_queue": "in", "dest_uri": here.local, "dest_queue": "out"}
        for limit, moved in ((0, 0), (7, 7), (7, 14), ("queue-length", 50), ("queue-length", 50)):
            here.shovel(src_delete_after=limit, **shovel)
            until(lambda: not here.names("parameters/shovel") and source.ch.count("in") == 50 - moved)
            eq(here.ch.count("out"), moved)
        eq(here.bodies("out", 50), numbers(50))
    here.shovel(src_delete_after_duration=1, **shovel)
    until(lambda: not here.names("parameters/shovel"))


@check
def a_full_or_deleted_queue_loses_nothing():
    for here, target, uri in ends():
        target.queue("out", x_max_length=3, x_overflow="reject-publish")
        here.fill(here.queue("in"), numbers(6))
        here.shovel(src_uri=here.local, src_queue="in", dest_uri=uri, dest_queue="out")
        here.status(forwarded=3, blocked_status="flow")
        eq(sorted(target.bodies("out", 6)), numbers(6))
        here.status(forwarded=6)
        target.ch.rpc("queue.delete", queue="out")
        here.fill("in", ["late"])
        here.status(forwarded=7)
        eq(target.bodies("out", 1), ["late"])


@only("tokkimq")
def an_application_has_time_to_redeclare_a_deleted_queue():
    for here, there, uri in ends():
        here.shovel(src_uri=uri, src_queue="in", dest_uri=uri, dest_queue="out", reconnect_delay=3)
        for forwarded, queue in enumerate(("out", "in"), 1):
            there.ch.rpc("queue.delete", queue=queue)
            if queue == "out":
                there.fill("in", ["meanwhile"])
            here.status(reason=f"no queue '{queue}'")
            time.sleep(0.3)
            there.queue(queue, x_queue_type="quorum")
            if queue == "in":
                there.fill("in", ["meanwhile"])
            here.status(forwarded=forwarded, state="running")
            eq(there.bodies("out", 1), ["meanwhile"])


@check
def a_message_that_fails_the_destination_does_not_double_others_for_ever():
    for here, target, uri in ends():
        here.ch.bind(here.queue("q"), here.ch.exchange("missing", "fanout"))
        there = target if target is not here else Site(ours)
        here.fill(there.queue("q"), numbers(5))
        here.fill("", ["stuck"], "missing")
        here.shovel(state=None, src_uri=here.local, src_queue="q", dest_uri=uri.replace(here.vhost, there.vhost))
        here.status(forwarded=5, reason="no exchange 'missing'")
        there.ch.exchange("missing")
        here.fill("q", numbers(5))
        here.status(forwarded=11, state="running")


@check
def retries_do_not_use_up_a_delivery_limit():
    for here, source, uri in ends():
        target = Site(ours)
        source.queue("in", x_queue_type="quorum", x_delivery_limit=1)
        source.fill("in", numbers(6))
        here.shovel(state=None, src_uri=uri, src_queue="in", dest_uri=target.local, dest_exchange="x")
        until(lambda: ours.all_logs().count(f"no exchange 'x' in vhost '{target.vhost}'".encode()) >= 3)
        target.queue("out", x_max_length=1, x_overflow="reject-publish")
        target.ch.bind("out", "amq.fanout")
        target.ch.exchange("x", arguments={"alternate-exchange": "amq.fanout"})
        here.status(forwarded=1, blocked_status="flow")
        eq(sorted(until(lambda: target.ch.get("out", no_ack=True)).body.decode() for _ in range(6)), numbers(6))


@check
def a_lost_source_is_not_consumed_until_the_destination_takes_messages():
    here, there, cable = Site(ours), Site(other), Cable(other.port)
    here.queue("out", x_max_length=1, x_overflow="reject-publish")
    there.fill(there.queue("in"), numbers(4))
    here.shovel(src_uri=there.uri_at(cable.port) + "?heartbeat=1", src_queue="in", dest_uri=here.local, dest_queue="out")
    here.status(forwarded=1, blocked_status="flow")
    cable.cut()
    here.status(reason="has not confirmed the oldest message")
    until(lambda: there.consumers("in") == 0)
    seen = set()
    while len(seen) < 4:
        seen.add(until(lambda: here.ch.get("out", no_ack=True)).body)
    here.delete_shovel()


@check
def the_queue_of_a_source_exchange_outlives_the_destination():
    here, target = Site(ours), Site(ours)
    here.shovel(src_uri=here.local, src_exchange="amq.fanout", dest_uri=target.uri, dest_queue="out")
    here.api.delete(f"/vhosts/{target.vhost}")
    here.status(reason="NOT_ALLOWED")
    here.fill("", numbers(5), "amq.fanout")
    target = Site(ours, target.vhost)
    eq(target.bodies(target.queue("out"), 5), numbers(5))


@check
def and_an_edit_that_keeps_the_source():
    for (here, source, uri), mode in itertools.product(ends(), ("on-confirm", "on-publish")):
        target, own_queues = Site(ours), lambda: [name for name in source.names("queues") if "amq.gen" in name]
        shovel = {"src_uri": uri, "src_exchange": "amq.topic", "src_exchange_key": "k", "ack_mode": mode}
        here.shovel(dest_uri=target.uri, dest_queue="out", src_prefetch_count=5, **shovel)
        here.api.delete(f"/vhosts/{target.vhost}")
        here.status(reason="NOT_ALLOWED")
        source.fill("k", numbers(10), "amq.topic")
        here.shovel(state=None, dest_uri=target.uri, dest_queue="wrong", **shovel)
        here.status(dest_queue="wrong", reason="NOT_ALLOWED")
        source.fill("k", numbers(10, 10), "amq.topic")
        for queue, later, wanted in ("first", ["20"], numbers(21)), ("second", ["21"], ["21"]):
            here.shovel(state=None, dest_uri=here.local, dest_queue=queue, **shovel)
            here.status(dest_queue=queue, state="running")
            source.fill("k", later, "amq.topic")
            eq(here.bodies(queue, len(wanted)), wanted)
            here.status(pending=0)
        (kept,) = own_queues()
        here.shovel(dest_uri=here.local, dest_queue="first", **shovel | {"src_exchange_key": "other"})
        until(lambda: kept not in own_queues(), "a new queue for another key")
        here.status(src_exchange_key="other", state="running")
        here.shovel(state="terminated", dest_uri=target.uri, dest_queue="out", **shovel | {"src_exchange_key": "other"})
        here.delete_shovel()
        until(lambda: not own_queues(), "the end of a queue that no shovel has taken over")


@check
def queues_are_declared_unless_predeclared():
    for here, source, uri in ends():
        shovel = {"src_uri": uri, "src_queue": "in", "dest_uri": here.local, "dest_queue": "out"}
        shovel["dest_queue_args"] = {"x-queue-type": "quorum"}
        assert "NOT_FOUND" in here.shovel(state="terminated", src_predeclared=True, **shovel)["reason"]
        here.shovel(src_queue_args={"x-max-length": 9}, **shovel)
        source.queue("in", x_max_length=9), here.queue("out", x_queue_type="quorum")
        source.ch.rpc("queue.delete", queue="in")
        until(lambda: "in" in source.names("queues"))


@only("tokkimq")
def an_alarm_blocks_it():
    for broker in (ours, other):
        here, there = Site(ours), Site(other)
        (source, src_uri), (target, dest_uri) = [(there, there.uri), (here, here.local)][:: 1 if broker is ours else -1]
        source.fill(source.queue("in"), numbers(100))
        ctl(broker, "set_disk_free_limit", "900000GB")
        until(lambda: target.api.get("/nodes")[0]["disk_free_alarm"])
        here.shovel(src_uri=src_uri, src_queue="in", dest_uri=dest_uri, dest_queue="out", src_prefetch_count=5)
        eq(here.status(blocked_status="blocked")["forwarded"], 0)
        ctl(broker, "set_disk_free_limit", "1MB")
        eq(target.bodies("out", 100), numbers(100))


@check
def a_stream_is_read_from_an_offset_and_only_once():
    stored = lambda site: [row["value"]["offset"] for row in site.api.get(f"/parameters/shovel-offset/{site.vhost}")]
    for here, source, uri in ends():
        shovel = {"src_uri": uri, "src_queue": "in", "dest_uri": here.local, "dest_queue": "out"}
        Site(source.broker, source.vhost).queue("in", x_queue_type="stream")  # a restart has closed source.ch
        source.fill("in", numbers(10))
        here.shovel(src_consumer_args={"x-stream-offset": 6}, **shovel)
        here.status(forwarded=4)
        interrupts = (
            lambda: ctl(ours, "restart_shovel", "-p", here.vhost, "s"),
            lambda: here.shovel(src_consumer_args={"x-stream-offset": 6}, src_prefetch_count=5, **shovel),
            lambda: (eq(ours.halt(), []), ours.start()),
            # A new vhost is answered when it is on the disk, and so is the offset before it.
            lambda: (until(lambda: stored(here) == [13]), Site(ours).ch.c.end(), ours.kill(), ours.start()),
        )
        for i, interrupt in enumerate(interrupts):
            interrupt()
            source.fill("in", numbers(1, 10 + i))
            channel = here.channel()
            until(lambda: channel.count("out") >= 5 + i)
            channel.c.end()
        eq(here.bodies("out", 8), numbers(8, 6))
        here.shovel(src_consumer_args={"x-stream-offset": "first"}, **shovel)
        eq(here.bodies("out", 14)[0], "0")
        here.delete_shovel()
        until(lambda: not here.names("parameters/shovel-offset"))


@check
def a_stream_that_was_declared_again_is_read_from_its_beginning():
    """The new stream is longer than the old one, as long, or shorter. A prefetch of 1 leaves no room for a delivery
    that the shovel only looks at and does not settle."""
    for broker, length in (None, 5), (other, 5), (other, 3), (other, 2), (ours, 1):
        here, remote = Site(ours), broker is not None
        source = Site(broker) if remote else here
        source.fill(source.queue("in", x_queue_type="stream"), numbers(3))
        shovel = {"src_uri": source.uri if remote else here.local, "src_queue": "in", "src_predeclared": True}
        shovel["src_prefetch_count"] = 1
        here.shovel(src_consumer_args={"x-stream-offset": "first"}, dest_uri=here.local, dest_queue="out", **shovel)
        here.status(forwarded=3, pending=0)
        eq(here.bodies("out", 3), numbers(3))
        source.ch.rpc("queue.delete", queue="in")
        source.fill(source.queue("in", x_queue_type="stream"), numbers(length, 100))
        until(lambda: source.has_reader("in"), "the shovel is back")
        source.fill("in", numbers(1, 100 + length))
        eq(here.bodies("out", length + 1), numbers(length + 1, 100))
        ctl(ours, "restart_shovel", "-p", here.vhost, "s")
        source.fill("in", ["next"])
        eq(here.bodies("out", 1), ["next"])
        stored = until(lambda: here.api.get(f"/parameters/shovel-offset/{here.vhost}"), "the stored offset")
        here.api.post(f"/definitions/{here.vhost}", {"parameters": stored})
        here.delete_shovel()


@check
def the_shovel_of_the_other_broker_works_with_ours():
    here, there = Site(ours), Site(other)
    there.shovel(src_uri=here.uri, src_queue="in", dest_uri=here.uri, dest_queue="out")
    here.fill("in", numbers(10))
    eq(here.bodies("out", 10), numbers(10))
    there.delete_shovel()


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
