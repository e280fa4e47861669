# SPDX-License-Identifier: Apache-2.0
# timeout: 420
# RabbitMQ closes a connection that is not read for 30 s, and a channel whose deliveries wait for 30 minutes. So a link
# that waits for its destination must read all that its source sends, and must not lose its queue to a timeout.
import contextlib
import glob
import os
import re
import socket
import time

from harness import TOKKI, check, eq, main, only, until
from links import Cable, Site, ctl, numbers, start_other, start_ours
from mount import Mount, await_reserve

ours, other = start_ours(), start_other()
SIZE = 200_000
GROWTH = 90  # A spool grows only after some 20 s, so the checks are this patient.
AMQP10 = {"src_protocol": "amqp10", "src_address": "/queues/in"}


class RabbitCable(Cable):
    """Behind it, TokkiMQ looks like RabbitMQ, which also repeats the close for a timeout until it has the answer."""

    def relay(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536).replace(b"tokkimq_version", b"another_version"):
                sink.sendall(re.sub(rb"(?s)\x01.{13}PRECONDITION_FAILED - delivery.*?\xce", rb"\g<0>\g<0>", data))
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


rabbit_port = RabbitCable(other.port).port


def large(count, first=0):
    return [number.ljust(SIZE) for number in numbers(count, first)]


def expect(site, count):
    eq([(len(body), body.strip()) for body in site.bodies("out", count)], [(SIZE, each) for each in numbers(count)])


def refuse_messages(site):
    definition = {"max-length": 0, "overflow": "reject-publish"}
    site.api.put(f"/policies/{site.vhost}/full", {"pattern": "", "definition": definition})


def spool_files():
    names = []
    for path in glob.glob(f"/proc/{ours.process.pid}/fd/*"):
        with contextlib.suppress(OSError):
            names.append(os.readlink(path))
    return [name for name in names if name.startswith((f"{ours.data}/#", f"{ours.data}/.spool-"))]


@contextlib.contextmanager
def alarm(kind):
    command, on, off = {"disk": ("set_disk_free_limit", "900000GB", "1MB"),
                        "memory": ("set_vm_memory_high_watermark", "0", "0.4")}[kind]
    ctl(ours, command, on)
    try:
        yield
    finally:
        ctl(ours, command, off)


def shovel(auto_delete=True, port=rabbit_port, **source):
    here, there = Site(ours), Site(other)
    there.ch.queue("in", exclusive=False, durable=True, auto_delete=auto_delete)
    here.shovel(src_uri=there.uri_at(port), dest_uri=here.local, dest_queue="out", **source)
    return here, there


def spooled(site):
    return site.status().get("spooled_bytes", 0)


def reads_everything(kind, files_each):
    links = [shovel(src_queue="in"), shovel(src_queue="in", ack_mode="on-publish"), shovel(**AMQP10)]
    without_timeout = [shovel(port=other.port, **source) for source in ({"src_queue": "in"}, AMQP10) if TOKKI]
    with alarm(kind):
        for here, there in without_timeout + links:
            here.status(blocked_status="blocked")
            there.fill("in", large(100))
        until(lambda: all(spooled(here) > 100 * SIZE for here, _ in links), "all deliveries in the spools", GROWTH)
        eq([spooled(here) for here, _ in without_timeout if spooled(here) > 20 * SIZE], [])
        eq(len(spool_files()), files_each * len(without_timeout + links))
    for here, there in without_timeout + links:
        there.fill("in", large(5, 100))
        expect(here, 105)
        eq(spooled(here), 0)
        here.delete_shovel()
    until(lambda: not spool_files())


@check
def deliveries_wait_on_the_disk_during_a_memory_alarm():
    reads_everything("memory", 1)


@check
def deliveries_wait_in_memory_during_a_disk_alarm():
    reads_everything("disk", 0)


@check
def a_spool_gives_way_to_a_disk_alarm_unless_it_has_the_only_copies():
    options = ["--disk-free-limit", "40MiB", "--log-segment-size", "1MiB"]
    with Mount("tmpfs", "size=300m") as mount, start_ours(options=options, starts=False) as small:
        small.wrapper, small.data = mount.wrapper, f"{mount.path}/data"
        small.start()
        await_reserve(f"{mount.outside}/data")
        there, of_queue, of_exchange = Site(other), Site(small), Site(small)
        there.ch.rpc("queue.bind", queue=there.queue("in"), exchange="amq.fanout")
        sources = {of_queue: {"src_queue": "in"}, of_exchange: {"src_exchange": "amq.fanout", "src_exchange_key": ""}}
        for here, source in sources.items():
            refuse_messages(here)
            here.shovel(src_uri=there.uri_at(rabbit_port), dest_uri=here.local, dest_queue="out", **source)
        there.fill("", large(1), "amq.fanout")
        for here in sources:
            here.status(blocked_status="flow")
        there.fill("", large(150, 1), "amq.fanout")
        until(lambda: all(spooled(here) > 100 * SIZE for here in sources), "two large spools", GROWTH)
        mount.fill(leave=30 << 20)
        of_queue.status(reason="the destination")
        until(lambda: mount.free_bytes() > 40 << 20, "the room of the file")
        mount.give_back()
        for here in sources:
            here.api.delete(f"/policies/{here.vhost}/full")
        for here in sources:
            here.expect_with_duplicates("out", numbers(151))


def federate(ack_mode, port):
    here, there = Site(ours), Site(other)
    here.ch.rpc("queue.bind", queue=here.queue("out"), exchange="amq.direct", routing_key="k")
    here.set("federation-upstream", "up", uri=there.uri_at(port), ack_mode=ack_mode)
    here.federate("^amq.direct$")
    there.await_bindings("amq.direct", ["k"])
    return here, there, next(name for name in there.names("queues") if not name.endswith(" L"))


@check
def a_stalled_no_ack_link_leaves_the_backlog_at_its_source():
    here, there, queue = federate("no-ack", rabbit_port)

    def acknowledges():
        return [row["ack_required"] for row in there.api.get(f"/consumers/{there.vhost}")]

    with alarm("memory"):
        until(lambda: here.links(1)[0]["blocked_status"] == "blocked")
        there.fill("k", large(50), "amq.direct")
        until(lambda: acknowledges() == [True], "the substitute", GROWTH)
        there.fill("k", large(20, 50), "amq.direct")
        left = there.ch.count(queue)
        assert left >= 10, left
        until(lambda: there.ch.count(queue) < left, "an ack, which prevents the consumer timeout")
    expect(here, 70)
    until(lambda: acknowledges() == [False], "the first consumer")
    until(lambda: there.api.get(f"/queues/{there.vhost}")[0].get("messages") == 0, "the substitute's last ack")
    here.api.delete(f"/policies/{here.vhost}/federate")


@check
def a_federated_exchange_notices_behind_a_large_backlog_that_its_queue_is_gone():
    here, there, queue = federate("on-publish", other.port)
    with alarm("memory"):
        until(lambda: here.links(1)[0]["blocked_status"] == "blocked")
        there.fill("k", large(100), "amq.direct")
        there.ch.rpc("queue.delete", queue=queue)
        until(lambda: queue in there.names("queues") and there.consumers(queue) == 1, "a new upstream queue", GROWTH)
        there.fill("k", numbers(3), "amq.direct")
    eq(here.bodies("out", 3), numbers(3))
    here.api.delete(f"/policies/{here.vhost}/federate")


@check
def a_consumer_timeout_does_not_delete_the_queue_of_a_source_exchange():
    """An ordinary consumer gets its message last, so the links' time is up when it is closed."""
    source, there, cable = Site(ours), Site(ours), RabbitCable(ours.port)
    links = [Site(ours), Site(ours)]
    for site, timeout in (source, 300), (there, 1500):
        site.api.put(f"/policies/{site.vhost}/p", {"pattern": "", "definition": {"consumer-timeout": timeout}})
    for here, uri in zip(links, (source.uri_at(cable.port), source.local)):
        refuse_messages(here)
        here.shovel(src_uri=uri, src_exchange="amq.fanout", src_exchange_key="", src_prefetch_count=18,
                    src_watch_length=True, dest_uri=here.local, dest_queue="out")
    source.fill("", numbers(20), "amq.fanout")
    there.channel().consume(there.queue("clock"))
    there.fill("clock", ["x"])
    until(lambda: there.consumers("clock") == 0, "a consumer timeout")
    until(lambda: spooled(links[0]) > 0, "the close in the spool")
    source.api.delete(f"/policies/{source.vhost}/p")
    for here in links:
        here.api.delete(f"/policies/{here.vhost}/full")
    for here in links:
        here.expect_with_duplicates("out", numbers(20))
        here.status(pending=0, src_messages=0)
    eq(sorted(row["prefetch_count"] for row in source.api.get(f"/consumers/{source.vhost}")), [16, 18])
    for here in links:
        here.delete_shovel()


@only("tokkimq")  # RabbitMQ looks for timeouts once a minute.
def a_consumer_timeout_drops_the_spool_only_if_the_source_still_has_its_messages():
    links = [shovel(auto_delete, src_queue="in") for auto_delete in (True, False)]
    with alarm("memory"):
        for here, there in links:
            here.status(blocked_status="blocked")
            there.api.put(f"/policies/{there.vhost}/p", {"pattern": "", "definition": {"consumer-timeout": 300}})
            there.fill("in", numbers(5))
        links[1][0].status(reason="the destination")
        for _, there in links:
            there.api.delete(f"/policies/{there.vhost}/p")
    for here, _ in links:
        here.expect_with_duplicates("out", numbers(5))
        here.delete_shovel()


@check
def a_stream_shovel_that_is_cut_before_its_first_message_skips_none():
    for start in "next", "last":
        here, there, cable = Site(ours), Site(other), Cable(other.port)
        there.queue("in", x_queue_type="stream")
        definition = dict(src_uri=there.uri_at(cable.port), dest_uri=here.local, dest_queue="out",
                          src_consumer_args={"x-stream-offset": start}, src_queue="in")
        here.shovel(**definition)

        def times():
            return [row["value"]["since"] for row in here.api.get(f"/parameters/shovel-offset/{here.vhost}")]

        until(times, "the stored time")
        until(lambda: time.time() > times()[0] + 1, "the end of that second")
        cable.flows.clear()
        for body in numbers(5):
            there.fill("in", [body])
        if start == "next":  # The shovel of a new definition knows only what is stored.
            here.shovel(state="starting", reconnect_delay=1, **definition)
        cable.cut()
        eq(here.bodies("out", 5), numbers(5))
        here.delete_shovel()
        until(lambda: not here.api.get(f"/parameters/shovel-offset/{here.vhost}"))


@check
def a_vhost_spools_no_more_than_its_limit_and_the_node_stops_with_a_spool():
    here, there = shovel(src_queue="in")
    here.api.put(f"/vhost-limits/{here.vhost}/max-bytes", {"value": 70_000_000})
    ctl(ours, "set_vm_memory_high_watermark", "0")
    here.status(blocked_status="blocked")
    there.fill("in", large(400))
    until(lambda: spooled(here) >= 70_000_000, "a full spool", GROWTH)
    until(lambda: b"a stalled link has no room" in ours.log(), "a warning", 30)
    assert spooled(here) < 71_000_000
    eq(ours.stop() + other.stop(), [])


main()
