# SPDX-License-Identifier: Apache-2.0
# The single active consumer stays over a planned move, on whichever node it is, although a higher priority waits.
# timeout: 150
from harness import check, eq, main, until
from replicated import QUORUM, fill, in_sync, mirror, numbers, three_nodes

nodes = a, b, c = three_nodes()
mirror(a, "ha", sync_mode="automatic")


def consumer(node, queue, priority):
    channel = node.connect().channel()
    channel.rpc("basic.qos", prefetch_count=1)
    channel.consume(queue, arguments={"x-priority": priority})
    return channel


def move_under_consumers(node, queue, arguments):
    """Returns the active consumer, which is on `node` and holds the first of two messages, and the waiting one."""
    a.declare(queue, {**arguments, "x-single-active-consumer": True})
    fill(a, queue, numbers(0, 2))
    until(lambda: in_sync(a, queue) == "abc", "the replicas")
    active = consumer(node, queue, 0)
    eq(active.delivery().body, b"0")
    waiting = consumer(b, queue, 5)
    until(lambda: b.tool("transfer_leadership", queue, b.name, tool="rabbitmq-queues")[0] == 0, "the move")
    # The leader adds a new consumer only when it has taken all claims.
    consumer(b, queue, -1).c.end()
    return active, waiting


@check
def a_quorum_queue_waits_until_the_active_consumer_has_settled():
    for number, node in enumerate(nodes):
        active, waiting = move_under_consumers(node, f"quorum{number}", QUORUM)
        active.c.end()
        eq(waiting.delivery().body, b"0")
        waiting.c.end()


@check
def a_mirrored_queue_keeps_its_active_consumer():
    for number, node in enumerate(nodes):
        active, waiting = move_under_consumers(node, f"ha.{number}", {})
        active.ack(1)
        eq(active.delivery().body, b"1")
        waiting.c.end()
        active.c.end()


main()
