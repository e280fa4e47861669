# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# A shovel finds out by itself that its source is a stream, and then skips nothing when it reconnects.
import itertools
import json
import pathlib
import time

from fake_clock import HOUR, FakeClock
from harness import TARGET, TOKKI, check, eq, main, only, unique, until
from links import Cable, Site, ctl, numbers, start_other, start_ours

ours, other = start_ours(), start_other()
AMQP091 = {"src_queue": "in", "src_predeclared": True}
AMQP10 = {"src_protocol": "amqp10", "src_address": "/amq/queue/in"}
DETECTED = [AMQP091, AMQP10, {**AMQP10, "ack_mode": "no-ack"}]


def shovel(queue_type, source, broker=ours, site=Site):
    here, there, cable = Site(broker), site(other), Cable(other.port)
    there.queue(source.get("src_queue", "in"), x_queue_type=queue_type)
    definition = dict(src_uri=there.uri_at(cable.port), dest_uri=here.local, dest_queue="out", **source)
    here.shovel(**definition)
    return here, there, cable, definition


def stored(site, key="offset"):
    return [row["value"].get(key) for row in site.api.get(f"/parameters/shovel-offset/{site.vhost}")]


def export_of(site, *vhost):
    """Returns the definitions without the operator policy that --move-leaders gives each vhost."""
    export = site.api.get("/".join(["/definitions", *vhost]))
    return export | {"parameters": [row for row in export["parameters"] if row["component"] != "operator_policy"]}


def move(here, there, bodies, offset):
    there.fill("in", bodies)
    eq(here.bodies("out", len(bodies)), bodies)
    until(lambda: stored(here) == [offset], "the stored offset")


@check
def a_remote_stream_is_resumed_after_a_failure_and_by_a_new_definition():
    for source in *DETECTED, {**AMQP10, "src_consumer_args": {"x-stream-offset": "next"}}:
        here, there, cable, definition = shovel("stream", source)
        move(here, there, numbers(3), 3)
        for first in 3, 6:
            with cable.unplugged():
                there.fill("in", numbers(3, first))
                if first == 6:
                    here.shovel(state="terminated", reconnect_delay=1, **definition)
            eq(here.bodies("out", 3), numbers(3, first))
            until(lambda: stored(here) == [first + 3])
        here.delete_shovel()
        until(lambda: not stored(here))


@only("tokkimq", "rabbitmq3")
def so_is_one_at_a_broker_that_calls_itself_rabbitmq_3_10():
    here, there, cable = Site(ours), Site(other), Cable(other.port)
    cable.alter = lambda data: data.replace(b"3.13.", b"3.10.").replace(b"tokkimq_version", b"another_version")
    here.shovel(src_uri=there.uri_at(cable.port), src_queue=there.queue("in", x_queue_type="stream"),
                dest_uri=here.local, dest_queue="out")
    there.fill("in", ["a"])
    eq(here.bodies("out", 1), ["a"])
    with cable.unplugged():
        here.status(state="terminated")
        there.fill("in", ["b"])
    here.status(state="running")
    there.fill("in", ["c"])
    eq(here.bodies("out", 2), ["b", "c"])
    here.delete_shovel()


@check
def a_distant_stream_keeps_delivering_after_it_was_resumed():
    here, there, cable, _ = shovel("stream", AMQP10)
    move(here, there, numbers(3), 3)
    cable.latency = 0.05
    with cable.unplugged():
        here.status(state="terminated")
    for first in 3, 6, 9:
        move(here, there, numbers(3, first), first + 3)
    here.delete_shovel()


@check
def a_local_or_declared_stream_skips_nothing_before_its_first_message():
    for is_local in True, False:
        here, cable = Site(ours), Cable(ours.port)
        here.queue("in", x_queue_type="stream")
        source = {"src_uri": here.local} if is_local else {"src_uri": here.uri,
                                                           "src_queue_args": {"x-queue-type": "stream"}}
        definition = dict(src_queue="in", dest_uri=here.uri_at(cable.port), dest_queue="out", **source)
        here.shovel(**definition)
        until(lambda: stored(here, "since"), "the stored time")
        with cable.unplugged():
            here.shovel(state="terminated", reconnect_delay=1, **definition)
            until(lambda: not here.has_reader("in"))
            here.fill("in", numbers(3))
        eq(here.bodies("out", 3), numbers(3))
        here.delete_shovel()


@check
def a_remote_stream_skips_nothing_before_its_first_message():
    for source, is_redefined in itertools.product([*DETECTED, {"src_queue": "주문" * 35}], (False, True)):
        here, there, cable, definition = shovel("stream", {**source, "reconnect_delay": 1})
        with cable.unplugged():
            there.fill(source.get("src_queue", "in"), numbers(3))
            if is_redefined:
                here.shovel(state="terminated", src_prefetch_count=7, **definition)
        eq(here.bodies("out", 3), numbers(3))
        here.delete_shovel()
        until(lambda: not stored(here))


@check
def a_shovel_whose_clock_is_ahead_skips_nothing():
    with start_ours(starts=False) as ahead:
        ahead.wrapper = ["env", *FakeClock(ahead, HOUR).variables]
        ahead.start()
        for source in AMQP091, AMQP10:
            here, there, cable, _ = shovel("stream", {**source, "reconnect_delay": 1}, ahead)
            with cable.unplugged():
                here.status(state="terminated")
                there.fill("in", numbers(3))
            eq(here.bodies("out", 3), numbers(3))
            if not TOKKI:  # Only RabbitMQ stays silent at an offset behind the end.
                with cable.unplugged():
                    there.ch.rpc("queue.delete", queue="in")
                    there.fill(there.queue("in", x_queue_type="stream"), ["a"])
                until(lambda: here.ch.count("out"), "the new stream", 60)
                eq(here.bodies("out", 1), ["a"])
            here.delete_shovel()


@check
def a_request_to_resume_that_arrives_late_skips_nothing():
    here, there, cable, _ = shovel("stream", AMQP091)
    delays = [2.5]  # This is more than the shovel adds to the age by rounding.
    with cable.unplugged():
        here.status(state="terminated")
        there.fill("in", ["a"])
        cable.hold = lambda data: b"x-stream-offset" in data and delays and time.sleep(delays.pop())
    eq(here.bodies("out", 1), ["a"])
    here.delete_shovel()


@check
def a_shovel_follows_a_source_that_changes_between_stream_and_queue():
    for source in DETECTED:
        here, there, cable, _ = shovel("stream", {**source, "reconnect_delay": 1})
        for queue_type in "classic", "stream":
            with cable.unplugged():
                here.status(state="terminated")
                there.ch.rpc("queue.delete", queue="in")
                there.queue("in", x_queue_type=queue_type)
            here.status(state="running")
            with cable.unplugged():
                there.fill("in", [queue_type])
            eq(here.bodies("out", 1), [queue_type])
            here.status(pending=0)  # Otherwise the next cut repeats the message.
            until(lambda: stored(here) == ([1] if queue_type == "stream" else []))
        here.delete_shovel()


@check
def a_shovel_with_an_offset_puts_no_classic_queue_in_place_of_its_stream():
    source = {"src_queue": "in", "src_consumer_args": {"x-stream-offset": "first"}, "reconnect_delay": 1}
    here, there, _, _ = shovel("stream", source)
    move(here, there, numbers(3), 3)
    begin = len(ours.log())
    there.ch.rpc("queue.delete", queue="in")
    until(lambda: b"NOT_FOUND" in ours.log()[begin:], "an attempt to reconnect")
    time.sleep(2.5)  # These are two further attempts.
    there.queue("in", x_queue_type="stream")
    move(here, there, numbers(2, 3), 2)


@check
def a_missing_stream_is_declared_as_a_stream_and_a_missing_queue_is_not():
    first = {"src_consumer_args": {"x-stream-offset": "first"}}
    cases = ("stream", True, {}), ("stream", False, {}), ("stream", False, first), ("classic", False, {})
    shovels = []
    for queue_type, is_local, source in cases:
        here, cable = Site(ours), Cable(ours.port)
        there = here if is_local else Site(other)
        there.queue("in", x_queue_type=queue_type)
        definition = dict(src_uri=there.local if is_local else there.uri, src_queue="in", dest_queue="out",
                          dest_uri=here.uri_at(cable.port), **source)
        here.shovel(**definition)
        shovels.append((here, there, cable, definition, queue_type))
        there.fill("in", ["old"], headers={"x-stream-offset": 0})
    for here, there, cable, definition, queue_type in shovels:
        eq(here.bodies("out", 1), ["old"])
        until(lambda: stored(here) == [1], "the stored offset")
        with cable.unplugged():
            here.shovel(state=None, reconnect_delay=1, **definition | {"dest_queue": "next"})
            here.status(dest_queue="next", state="terminated")
            there.ch.rpc("queue.delete", queue="in")
        here.status(state="running")
        there.queue("in", x_queue_type=queue_type)
        there.fill("in", ["new"])
        eq(here.bodies("next", 1), ["new"])
        here.delete_shovel()
    here.shovel(src_uri=there.uri, src_queue="unborn", dest_uri=here.local, dest_queue="out", **first)
    there.fill(there.queue("unborn", x_queue_type="stream"), ["a"])
    eq(here.bodies("out", 1), ["a"])
    here.delete_shovel()


@check
def a_shovel_keeps_a_position_for_each_cluster_of_its_uris():
    here, sources = Site(ours), [(Site(broker), Cable(broker.port)) for broker in (ours, other)]
    definition = dict(src_uri=[site.uri_at(cable.port) for site, cable in sources], dest_uri=here.local,
                      dest_queue="out", **AMQP091)
    for site, cable in sources:
        site.queue("in", x_queue_type="stream")
    here.shovel(**definition)
    for turn in range(4):
        for site, cable in sources:
            cable.is_plugged = False
            cable.cut()
        here.status(state="terminated")
        site, cable = sources[turn % 2]
        site.fill("in", [str(turn)])
        if turn == 2:  # The shovel of a new definition knows only what is stored.
            here.shovel(state="terminated", reconnect_delay=1, **definition)
        cable.is_plugged = True
        eq(here.bodies("out", 1), [str(turn)])
        here.status(pending=0)
    here.delete_shovel()
    until(lambda: not stored(here))


@check
def a_shorter_stream_of_the_same_name_is_read():
    here, there, cable, definition = shovel("stream", AMQP091)
    move(here, there, numbers(30), 30)
    with cable.unplugged():
        there.ch.rpc("queue.delete", queue="in")
        there.fill(there.queue("in", x_queue_type="stream"), ["a"])
        here.shovel(state="terminated", reconnect_delay=1, **definition)
    here.status(state="running")
    there.fill("in", ["b"])
    until(lambda: here.ch.count("out"), "the new stream", 60)
    eq(here.bodies("out", 2), ["a", "b"])
    here.delete_shovel()


FROM_FIRST = {"src_consumer_args": {"x-stream-offset": "first"}, "reconnect_delay": 1}


def replace_stream(there, cable, bodies):
    with cable.unplugged():
        there.ch.rpc("queue.delete", queue="in")
        there.fill(there.queue("in", x_queue_type="stream"), bodies)


@check
def a_shorter_stream_is_read_without_a_further_message():
    shovels = [shovel("stream", source | FROM_FIRST) for source in (AMQP091, AMQP10)]
    for here, there, cable, _ in shovels:
        move(here, there, numbers(30), 30)
        replace_stream(there, cable, ["a", "b"])
    for here, *_ in shovels:
        until(lambda: here.ch.count("out"), "the new stream", 60)
        eq(here.bodies("out", 2), ["a", "b"])
        here.delete_shovel()


@only("tokkimq")
def an_equal_message_at_the_offset_does_not_hide_a_new_stream():
    here, there, cable, _ = shovel("stream", AMQP091 | FROM_FIRST)
    move(here, there, ["old", "tick"], 2)
    replace_stream(there, cable, ["new", "tick", "newer"])
    eq([(message.body, message.props["headers"]) for message in here.take("out", 3)],
       [(body, {"x-stream-offset": offset}) for offset, body in enumerate((b"new", b"tick", b"newer"))])
    here.delete_shovel()


@check
def a_stream_that_is_replaced_before_the_last_offset_was_stored_is_read_whole():
    for source, count in itertools.product(DETECTED, (2, 50)):
        here, there, cable, _ = shovel("stream", {**source, "reconnect_delay": 1})
        for bodies in numbers(20), ["last"]:
            there.fill("in", bodies)
            eq(here.bodies("out", len(bodies)), bodies)
        here.status(pending=0)  # Otherwise the cut repeats the last message.
        with cable.unplugged():
            there.ch.rpc("queue.delete", queue="in")
            there.fill(there.queue("in", x_queue_type="stream"), numbers(count, 100))
            here.status(state="terminated")
        here.status(state="running")
        there.fill("in", ["new"])
        until(lambda: here.ch.count("out"), "the new stream", 60)
        eq(here.bodies("out", count + 1), [*numbers(count, 100), "new"])
        here.delete_shovel()


def send_for_filters(site, **values):
    """Each message gets a chunk of its own, because RabbitMQ filters whole chunks."""
    for body, value in values.items():
        site.fill("in", [body], headers={"x-stream-filter-value": value})


def filtering_shovel(**arguments):
    source = {**AMQP091, "src_consumer_args": {"x-stream-filter": "yes", **arguments}, "reconnect_delay": 1}
    here, there, cable, definition = shovel("stream", source)
    send_for_filters(there, old="no", a="yes")
    eq(here.bodies("out", 1), ["a"])
    until(lambda: stored(here) == [2])
    return here, there, cable, definition


@check
def a_filter_does_not_hide_that_a_stream_is_new():
    for arguments, is_redefined in itertools.product(({}, {"x-stream-offset": "next"}), (False, True)):
        here, there, cable, definition = filtering_shovel(**arguments)
        with cable.unplugged():
            there.ch.rpc("queue.delete", queue="in")
            there.queue("in", x_queue_type="stream")
            send_for_filters(there, b="yes", c="no", d="yes")
            if is_redefined:
                here.shovel(state="terminated", src_prefetch_count=7, **definition)
        eq(here.bodies("out", 2), ["b", "d"])
        here.delete_shovel()


@check
def a_new_filter_goes_on_at_the_offset():
    here, there, cable, definition = filtering_shovel()
    with cable.unplugged():
        send_for_filters(there, b="no", c="yes", d="no")
        here.shovel(state="terminated", **definition | {"src_consumer_args": {"x-stream-filter": "no"}})
    eq(here.bodies("out", 2), ["b", "d"])
    here.delete_shovel()


@check
def a_new_stream_is_noticed_with_a_wider_filter_and_without_reconnections():
    for value, wanted in ("yes", ["b", "d"]), (["yes", "no"], ["b", "c", "d"]):
        here, there, cable, definition = filtering_shovel()
        with cable.unplugged():
            here.shovel(state="terminated", **definition | {"reconnect_delay": 0, "dest_uri": here.uri_at(cable.port)})
            here.status(reason="destination")
            there.ch.rpc("queue.delete", queue="in")
            there.queue("in", x_queue_type="stream")
            send_for_filters(there, b="yes", c="no", d="yes")
        here.shovel(**definition | {"reconnect_delay": 0, "src_consumer_args": {"x-stream-filter": value}})
        eq(here.bodies("out", len(wanted)), wanted)
        here.delete_shovel()


@check
def a_queue_whose_messages_have_offsets_loses_none():
    for source in AMQP091, {"src_queue": "주문" * 35}, AMQP10:
        for next_offset in 7, 3:
            here, there, cable, _ = shovel("classic", {**source, "reconnect_delay": 1})
            queue = source.get("src_queue", "in")
            there.fill(queue, ["same"], headers={"x-stream-offset": 7})
            eq(here.bodies("out", 1), ["same"])
            here.status(pending=0)  # A cut before the acknowledgement would repeat the message.
            if TOKKI:  # RabbitMQ does not count the acks of AMQP 1.0.
                until(lambda: there.api.get(f"/queues/{there.vhost}")[0].get("message_stats", {}).get("ack"))
            with cable.unplugged():
                until(lambda: there.consumers(queue) == 0)
                there.fill(queue, ["same"], headers={"x-stream-offset": next_offset})
            eq(here.bodies("out", 1), ["same"])
            until(lambda: not stored(here), "no offset")
            here.delete_shovel()


class KoreanSite(Site):
    def __init__(self, broker):
        super().__init__(broker, unique("주문"))


@check
def a_stream_is_told_from_a_queue_over_amqp10_in_a_vhost_whose_name_is_not_ascii():
    for queue_type in "stream", "classic":
        here, there, cable, _ = shovel(queue_type, {**AMQP10, "reconnect_delay": 1}, site=KoreanSite)
        there.fill("in", ["a"], headers={"x-stream-offset": 0})
        eq(here.bodies("out", 1), ["a"])
        here.status(pending=0)
        with cable.unplugged():
            here.status(state="terminated")
            there.fill("in", ["b"])
        here.expect_with_duplicates("out", ["b"])
        here.delete_shovel()


def lose_attaches(cable, losses):
    """For each attach to the source in turn, `losses` says whether its connection ends. The list shrinks meanwhile."""
    def hold(data):
        is_attach = b"\x00S\x12" in data and b"/amq/queue/in" in data and b"amqp:accepted" not in data
        if is_attach and losses and losses.pop(0):
            raise ConnectionResetError

    cable.hold = hold


@check
def a_stream_in_such_a_vhost_skips_nothing_after_lost_attaches():
    for first, count in ([], 0), ([], 1), (["a"], 3):
        here, there, cable, _ = shovel("stream", {**AMQP10, "reconnect_delay": 1}, site=KoreanSite)
        if first:
            move(here, there, first, 1)
        with cable.unplugged():
            here.status(state="terminated")
            there.fill("in", ["b"])
            lose_attaches(cable, losses := [True] * count)
        eq((here.bodies("out", 1), losses), (["b"], []))
        here.delete_shovel()


@only("rabbitmq3")
def a_stream_that_could_not_be_told_from_a_queue_keeps_its_offset():
    here, there, cable, _ = shovel("stream", {**AMQP10, "reconnect_delay": 1}, site=KoreanSite)
    move(here, there, ["a"], 1)
    with cable.unplugged():
        here.status(state="terminated")
        there.fill("in", ["b"])
        lose_attaches(cable, [True, False, True])
    here.status(state="running")
    there.fill("in", ["c"])
    eq(here.bodies("out", 1), ["c"])
    until(lambda: b"restart the shovel to move the messages that it has missed" in ours.log(), "the warning")
    ctl(ours, "restart_shovel", "-p", here.vhost, "s")
    eq(here.bodies("out", 2), ["b", "c"])
    here.delete_shovel()


@check
def an_idle_queue_in_such_a_vhost_is_read_without_reconnections_and_is_not_deleted():
    here, there, _, definition = shovel("classic", {**AMQP10, "reconnect_delay": 0}, site=KoreanSite)
    if TARGET == "rabbitmq3":  # It does not tell that the source is a queue.
        until(lambda: stored(here, "since"), "the start time")
    here.shovel(state="terminated", **definition | {"dest_uri": "amqp:///missing"})
    there.ch.rpc("queue.delete", queue="in")
    there.ch.queue("in", exclusive=False, durable=True, auto_delete=True)
    there.fill("in", ["a"])
    here.shovel(**definition)
    eq(here.bodies("out", 1), ["a"])
    until(lambda: not stored(here), "no offset")
    here.delete_shovel()


@check
def an_idle_queue_in_such_a_vhost_is_read_although_every_other_uri_fails():
    here, there, cable, definition = shovel("classic", {**AMQP10, "reconnect_delay": 1}, site=KoreanSite)
    with cable.unplugged():
        here.shovel(**definition | {"src_uri": [definition["src_uri"], there.uri]})
        there.fill("in", ["a"])
        eq(here.bodies("out", 1), ["a"])
    here.delete_shovel()


@check
def an_idle_queue_is_read_after_a_reconnection():
    for queue_type, site in itertools.product(("classic", "quorum"), (Site, KoreanSite)):
        here, there, cable, _ = shovel(queue_type, AMQP10, site=site)
        with cable.unplugged():
            here.status(state="terminated")
        here.status(state="running")
        there.fill("in", ["a"])
        eq(here.bodies("out", 1), ["a"])
        until(lambda: not stored(here), "no offset")
        here.delete_shovel()


@check
def an_offset_that_nobody_asked_for_is_exported_but_rewinds_no_shovel():
    for source in AMQP091, AMQP10:
        here, there, _, _ = shovel("stream", source)
        move(here, there, ["a"], 1)
        export = export_of(here, here.vhost)
        eq([row.get("stream_offset", {}).get("value", {}).get("offset") for row in export["parameters"]], [1])
        move(here, there, ["b"], 2)
        here.api.post(f"/definitions/{here.vhost}", export)
        eq(stored(here), [2])
        here.delete_shovel()
        until(lambda: not stored(here))
        there.fill("in", ["c"])
        here.api.post(f"/definitions/{here.vhost}", export)
        eq(here.bodies("out", 2), ["b", "c"])
        here.delete_shovel()


def with_offset_parameters(export):
    """Returns the export as releases before 0.12.0 wrote it."""
    rows = [dict(row) for row in export["parameters"]]
    offsets = [row.pop("stream_offset") for row in rows]
    rows += [row | offset | {"component": "shovel-offset"} for row, offset in zip(rows, offsets)]
    return export | {"parameters": rows}


@check
def an_export_has_the_offset_where_rabbitmq_ignores_it():
    here, there, _, _ = shovel("stream", {"src_queue": "in", "src_consumer_args": {"x-stream-offset": "first"}})
    move(here, there, ["a"], 1)
    export = export_of(here, here.vhost)
    [row] = export["parameters"]
    eq((row["component"], row["stream_offset"]["value"]["offset"]), ("shovel", 1))
    here.delete_shovel()
    there.fill("in", ["b"])
    for document in export, with_offset_parameters(export):
        until(lambda: not stored(here))
        here.api.post(f"/definitions/{here.vhost}", document)
        eq(here.bodies("out", 1), ["b"])
        here.delete_shovel()
    here.api.post(f"/definitions/{here.vhost}", {"parameters": [row | {"name": "copy"}]})
    eq(here.bodies("out", 2), ["a", "b"])
    here.delete_shovel("copy")
    elsewhere = Site(other, here.vhost)
    elsewhere.api.post(f"/definitions/{here.vhost}", export)
    eq(elsewhere.names("parameters/shovel"), ["s"])
    elsewhere.api.delete(f"/parameters/shovel/{here.vhost}/s")  # RabbitMQ 3 may go on listing its status.
    row["stream_offset"] = 5
    assert "stream_offset" in here.api.post(f"/definitions/{here.vhost}", export, 400)["reason"]
    eq(here.names("parameters/shovel"), [])


@check
def an_imported_offset_does_not_prove_that_a_local_stream_is_the_same():
    """The offset gets the incarnation of the new stream, which two clusters can have in common by chance."""
    for backlog in None, numbers(2, 10), numbers(5, 10):
        here = Site(ours)
        definition = dict(src_uri=here.local, src_queue="in", dest_uri=here.local, dest_queue="out",
                          src_consumer_args={"x-stream-offset": "first"}, reconnect_delay=0)

        def read_new_stream(bodies):
            here.ch.rpc("queue.delete", queue="in")
            here.queue("in", x_queue_type="stream")
            here.shovel(**definition)
            move(here, here, bodies, len(bodies))
            export = export_of(here, here.vhost)
            here.delete_shovel()
            until(lambda: not stored(here))
            return export, export["parameters"][0]["stream_offset"]["value"]

        export, offset = read_new_stream(numbers(3))
        if backlog:
            offset["stream"] = read_new_stream(backlog)[1]["stream"]
        else:
            here.fill("in", backlog := ["next"])
        here.api.post(f"/definitions/{here.vhost}", export)
        until(lambda: here.ch.count("out"), "the backlog", 30)
        eq(here.bodies("out", len(backlog)), backlog)
        here.delete_shovel()


@check
def an_offset_that_is_copied_from_another_cluster_skips_nothing():
    def read_stream(site, bodies):
        site.queue("in", x_queue_type="stream")
        site.shovel(**definition)
        move(site, site, bodies, len(bodies))
        value = site.api.get(path)["value"]
        site.delete_shovel()
        until(lambda: not stored(site))
        return value

    here, backlog = Site(ours), numbers(5, 10)
    path = f"/parameters/shovel-offset/{here.vhost}/s"
    definition = dict(src_uri=here.local, src_queue="in", dest_uri=here.local, dest_queue="out",
                      src_consumer_args={"x-stream-offset": "first"})
    own = read_stream(here, backlog)
    with start_ours() as broker:  # Both streams have an equal message at the offset.
        copied = read_stream(Site(broker, here.vhost), ["0", "1", backlog[2]]) | {"stream": own["stream"]}
    before_restore = own | {"offset": 2, "mark": 1}  # The stream now has another message there.
    unchanged = copied | {"cluster": own["cluster"]}
    del unchanged["written"]  # An offset of 0.11 has no time.
    for value, expected in (copied, backlog), (before_restore, backlog), (unchanged, backlog[3:]):
        here.api.put(path, {"value": value})
        eq(here.api.get(path)["value"], value)
        here.shovel(**definition)
        eq(here.bodies("out", len(expected)), expected)
        here.delete_shovel()
        until(lambda: not stored(here))


@check
def an_imported_start_time_does_not_replace_an_offset_of_the_same_source():
    here, there, _, _ = shovel("stream", {**AMQP091, "src_consumer_args": {"x-stream-offset": "next"}})
    until(lambda: stored(here, "since"), "the start time")
    [row] = export_of(here, here.vhost)["parameters"]
    move(here, there, ["a"], 1)
    for path, entry in (f"/definitions/{here.vhost}", row), ("/definitions", row | {"vhost": here.vhost}):
        here.api.post(path, {"parameters": [entry]})
        eq(stored(here), [1])
    row["stream_offset"]["value"]["since"] = "x"
    assert "since" in here.api.post(f"/definitions/{here.vhost}", {"parameters": [row]}, 400)["reason"]
    here.delete_shovel()
    name, own = "shovel-offset:node:s", {"offset": 5, "source": 1}
    here.api.put(f"/global-parameters/{name}", {"value": own})
    for source, since, expected in (1, 9, None), (2, 9, 9), (2, 10, 9), (2, 8, 8):
        entry = {"name": name, "value": {"since": since, "source": source}}
        here.api.post("/definitions", {"global_parameters": [entry]})
        eq(here.api.get(f"/global-parameters/{name}")["value"].get("since"), expected)


@check
def a_shovel_that_gets_another_source_forgets_its_offset():
    here, there, _, definition = shovel("stream", AMQP091)
    move(here, there, ["a"], 1)
    here.shovel(**definition | {"src_queue": there.queue("plain")})
    until(lambda: not stored(here), "no offset")
    here.delete_shovel()


@check
def a_definitions_file_does_not_move_an_offset_back():
    with start_ours() as broker:
        here, static = Site(broker), "/global-parameters/shovel-offset:node:s"
        here.shovel(src_uri=here.local, src_queue=here.queue("in", x_queue_type="stream"), dest_uri=here.local,
                    dest_queue="out", src_consumer_args={"x-stream-offset": "first"})
        move(here, here, ["a"], 1)
        here.api.put(static, {"value": {"offset": 1}})
        here.queue("restored")
        export, config = (pathlib.Path(broker.directory, name) for name in ("export.json", "boot.conf"))
        definitions = export_of(here)
        config.write_text(f"load_definitions = {export}\n")
        move(here, here, ["b"], 2)
        here.api.put(static, {"value": {"offset": 2}})
        for offset, document in enumerate((definitions, with_offset_parameters(definitions)), 3):
            export.write_text(json.dumps(document))
            here.api.delete(f"/queues/{here.vhost}/restored")
            eq(broker.halt(), [])
            broker.wrapper = ["env", f"RABBITMQ_CONFIG_FILE={config}"]
            broker.start()
            move(here, here, [str(offset)], offset)
            eq((here.api.get(static)["value"], here.names("queues")), ({"offset": 2}, ["in", "out", "restored"]))
        here.api.post("/definitions", {"global_parameters": definitions["global_parameters"]})
        eq(here.api.get(static)["value"], {"offset": 1, "imported": 1})


@check
def an_amqp10_source_takes_no_other_consumer_argument():
    here = Site(ours)
    for arguments in {"x-priority": 1}, {"x-stream-offset": True}:
        refusal = here.set("shovel", "s", 400, src_uri=here.uri, dest_uri=here.local, dest_queue="out",
                           src_consumer_args=arguments, **AMQP10)
        assert "takes only 'x-stream-offset'" in refusal["reason"], refusal


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
