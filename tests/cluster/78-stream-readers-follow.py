# SPDX-License-Identifier: Apache-2.0
# A consumer that reads a stream outlives its replica, and misses or repeats no message. timeout: 180
import streams
from harness import check, eq, main, until
from replicated import in_sync, three_nodes

nodes = a, b, c = three_nodes()


def declare(name):
    """Node a leads."""
    with a.visit() as channel:
        streams.declare(channel, name)
    until(lambda: in_sync(a, name) == in_sync(c, name) == "abc", "all replicas")


def delete_replica_of_c(name):
    eq(a.tool("delete_replica", name, c.name, tool="rabbitmq-streams")[0], 0)
    until(lambda: in_sync(c, name) == "ab", "the end of a replica")


def subscribe_at_c(name, offset=None):
    """Shards take connections in turn, so some readers are on the replica's shard and some are not."""
    reader = c.connect().channel()
    streams.subscribe(reader, name, offset, prefetch=2)
    return reader


def append(name, count, node=c):
    with node.visit() as channel:
        streams.append(channel, name, [b"m"] * count)


def offsets(channel, count):
    """Returns the offsets of the next deliveries, which are acknowledged."""
    found = []
    for _ in range(count):
        delivery = channel.delivery()
        channel.ack(delivery.delivery_tag)
        found.append(streams.offset_of(delivery))
    return found


@check
def a_reader_goes_on_after_each_planned_stop_and_after_a_crash():
    declare("events")
    delete_replica_of_c("events")
    append("events", 3)
    reader = c.connect().channel()
    reader.rpc("basic.qos", prefetch_count=2)
    reader.consume("events")
    append("events", 5)
    held = reader.deliveries(2)
    eq([streams.offset_of(delivery) for delivery in held], [3, 4])
    for node in a, b:
        node.halt()
        node.start()
        until(lambda: in_sync(c, "events") == "ab", "both replicas", 60)
    reader.ack(held[-1].delivery_tag, multiple=True)
    eq(offsets(reader, 3), [5, 6, 7])
    for first, node in (8, a), (10, b):
        node.kill()
        node.start()
        until(lambda: in_sync(c, "events") == "ab", "both replicas", 60)
        append("events", 2)
        eq(offsets(reader, 2), [first, first + 1])
    with b.visit() as channel:
        channel.rpc("queue.delete", queue="events")
    eq(reader.wait("basic.deliver", "basic.cancel").name, "basic.cancel")


@check
def a_reader_goes_on_when_its_replica_is_deleted():
    declare("shrunk")
    append("shrunk", 5)
    busy = [subscribe_at_c("shrunk", "first") for _ in range(2)]
    idle = [subscribe_at_c("shrunk") for _ in range(2)]
    held = [reader.deliveries(2) for reader in busy]
    delete_replica_of_c("shrunk")
    append("shrunk", 2)
    for reader, deliveries in zip(busy, held, strict=True):
        reader.ack(deliveries[-1].delivery_tag, multiple=True)
        eq(offsets(reader, 5), [2, 3, 4, 5, 6])
    for reader in idle:
        eq(offsets(reader, 2), [5, 6])


@check
def a_reader_leaves_a_replica_that_a_disk_alarm_keeps_behind():
    for name in "empty", "used":
        declare(name)
    append("used", 3)
    readers = {name: subscribe_at_c(name, "first") for name in ("empty", "used")}
    eq(offsets(readers["used"], 3), [0, 1, 2])
    c.ctl("set_disk_free_limit", "1000000GB")
    a.await_log("disk resource limit alarm set on node")
    c.freeze()
    until(lambda: a.tool("check_alarms", tool="rabbitmq-diagnostics")[0] == 0, "the end of the silent node's alarm", 90)
    for name in readers:
        append(name, 3, a)
    c.thaw()
    eq(offsets(readers["empty"], 3), [0, 1, 2])
    eq(offsets(readers["used"], 3), [3, 4, 5])
    eq([in_sync(a, name) for name in readers], ["ab", "ab"])
    c.ctl("set_disk_free_limit", "1MB")


main()
