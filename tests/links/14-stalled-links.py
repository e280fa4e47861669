# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A link that waits for its destination loses its source at each consumer timeout. Here a relay cuts it at once, and the
# link must still not use up the delivery limit of its source.
import contextlib
import socket
import struct

from harness import check, eq, main, until
from links import Cable, Site, ctl, numbers, start_other, start_ours

ours, other = start_ours(), start_other()
SOURCES = {"src_queue": "in"}, {"src_protocol": "amqp10", "src_address": "/queues/in"}


def sites(limit):
    here, there, cable = Site(ours), Site(other), Cable(other.port)
    there.queue("in", x_queue_type="quorum", x_delivery_limit=limit)
    return here, there, cable, there.uri_at(cable.port)


def cut(cable):
    """Only a reset reaches a paused link at once."""
    sockets, cable.sockets = cable.sockets, []
    for each in sockets:
        each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
        each.close()
    until(lambda: cable.sockets, "a new connection")


def set_alarm(site, is_on):
    ctl(ours, "set_disk_free_limit", "900000GB" if is_on else "1MB")
    until(lambda: any(node["disk_free_alarm"] for node in site.api.get("/nodes")) == is_on)


def outlasts_an_alarm(here, there, cable, trouble, idle_consumers=0):
    until(lambda: there.consumers("in") == 1)
    try:
        set_alarm(here, True)
        until(lambda: trouble().get("blocked_status") == "blocked")
        cut(cable)
        until(lambda: trouble().get("blocked_status") == "blocked", "one more consumer")
        there.fill("in", numbers(5))
        for _ in range(3):
            cut(cable)
            until(lambda: "the destination accepts no messages at the moment" in trouble().values(), "an idle link")
            until(lambda: (there.consumers("in"), there.ch.count("in")) == (idle_consumers, 5))
    finally:
        set_alarm(here, False)


@check
def a_shovel_stops_consuming_during_an_alarm():
    for source in SOURCES:
        here, there, cable, uri = sites(2)
        here.shovel(src_uri=uri, dest_uri=here.local, dest_queue="out", **source)
        # A link of AMQP 1.0 waits attached, which keeps its queue from expiring.
        outlasts_an_alarm(here, there, cable, here.status, idle_consumers=int("src_address" in source))
        eq(here.bodies("out", 5), numbers(5))
        here.delete_shovel()


@check
def a_shovel_with_a_local_source_stops_consuming_after_two_timeouts():
    here = Site(ours)
    here.fill(here.queue("in", x_queue_type="quorum", x_delivery_limit=2), numbers(5))
    here.api.put(f"/policies/{here.vhost}/short", {"pattern": "^in$", "definition": {"consumer-timeout": 300}})
    try:
        set_alarm(here, True)
        here.shovel(state=None, src_uri=here.local, src_queue="in", dest_uri=here.local, dest_queue="out")
        here.status(reason="the destination")
        here.api.delete(f"/policies/{here.vhost}/short")
    finally:
        set_alarm(here, False)
    eq(here.bodies("out", 5), numbers(5))
    here.delete_shovel()


@check
def a_federated_queue_stops_consuming_during_an_alarm():
    here, there, cable, uri = sites(2)
    here.ch.consume(here.queue("in"), no_ack=True)
    here.set("federation-upstream", "up", uri=uri)
    here.federate("^in$")
    outlasts_an_alarm(here, there, cable, lambda: here.api.get(f"/federation-links/{here.vhost}")[0])
    eq([message.body.decode() for message in here.ch.deliveries(5)], numbers(5))


@check
def messages_that_go_back_twice_are_fetched_one_at_a_time():
    """The destination takes two messages in each round, so the shovel has to consume again."""
    for source in SOURCES:
        here, there, cable, uri = sites(3)

        def set_room(length):
            definition = {"max-length": length, "overflow": "reject-publish"}
            here.api.put(f"/policies/{here.vhost}/full", {"pattern": "^out$", "definition": definition})

        set_room(0)
        there.fill("in", numbers(20))
        here.shovel(src_uri=uri, dest_uri=here.local, dest_queue="out", src_prefetch_count=50, reconnect_delay=1,
                    **source)
        for turn in range(1, 5):
            here.status(blocked_status="flow")
            cut(cable)
            set_room(2 * turn)
            until(lambda: here.ch.count("out") == 2 * turn, "two more messages")
        here.status(blocked_status="flow")
        until(lambda: there.ch.count("in") >= 15, "a prefetch of 1")
        set_room(30)
        there.fill("in", numbers(20, 20))
        until(lambda: (here.ch.count("out"), there.ch.count("in")) == (30, 0), "the configured prefetch")
        set_room(100)
        here.expect_with_duplicates("out", numbers(40))
        here.delete_shovel()


@check
def a_shovel_keeps_reading_a_stream_from_its_end():
    here, there, cable, uri = sites(2)
    here.shovel(src_uri=uri, src_queue=there.queue("log", x_queue_type="stream"), dest_uri=here.local, dest_queue="out",
                src_consumer_args={"x-stream-offset": "next"})
    try:
        set_alarm(here, True)
        here.status(blocked_status="blocked")
        for _ in range(2):
            cut(cable)
            here.status(blocked_status="blocked")
        there.fill("log", numbers(5))
    finally:
        set_alarm(here, False)
    eq(here.bodies("out", 5), numbers(5))
    here.delete_shovel()


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
