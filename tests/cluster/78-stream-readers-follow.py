# SPDX-License-Identifier: Apache-2.0
# A consumer that reads a stream from another node outlives that node, and misses or repeats no message. timeout: 120
import streams
from harness import check, eq, main, until
from replicated import in_sync, three_nodes

nodes = a, b, c = three_nodes()


def declare(name):
    """Node a leads, and c has no replica."""
    with a.visit() as channel:
        streams.declare(channel, name)
    until(lambda: in_sync(a, name) == "abc", "all replicas")
    eq(a.tool("delete_replica", name, c.name, tool="rabbitmq-streams")[0], 0)
    until(lambda: in_sync(c, name) == "ab", "the end of a replica")


def append(name, count):
    with c.visit() as channel:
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


main()
