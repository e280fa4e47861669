# SPDX-License-Identifier: Apache-2.0
# A consumer of higher priority gets the messages while it has room, on whichever nodes the consumers and the queue are.
# timeout: 120
import itertools

import codec
from cluster import Node
from harness import check, eq, main, unique
from replicated import QUORUM, bodies, fill, numbers

home, other = nodes = [Node(letter, options=["--shards=2"]) for letter in "ab"]
other.join(home)
# They fit the window of deliveries that a remote consumer begins with (docs/priorities.md).
BURST = numbers(0, 200)


def compete(arguments, limit, room):
    for high_node, low_node in itertools.product(nodes, nodes):
        home.declare(queue := unique(), arguments)
        with high_node.visit() as high, low_node.visit() as low:
            low.consume(queue)
            high.rpc("basic.qos", **limit)
            high.consume(queue, arguments={"x-priority": 5})
            if limit.get("global_"):
                high.count(queue)  # The window of a remote consumer has reached the queue before this request.
            fill(home, queue, BURST)
            where = f"high on {high_node.name}, low on {low_node.name}:"
            eq(bodies(high.deliveries(room)), BURST[:room], where)
            eq(bodies(low.deliveries(len(BURST) - room)), BURST[room:], where)


@check
def without_a_limit():
    compete({}, {"prefetch_count": 0}, len(BURST))


@check
def with_a_prefetch():
    for arguments in {}, QUORUM:
        compete(arguments, {"prefetch_count": 150}, 150)


@check
def with_a_prefetch_of_the_channel():
    compete({}, {"prefetch_count": 150, "global_": True}, 150)


@check
def a_remote_consumer_has_its_turns_at_once():
    """The publishes are sent together with basic.consume, so the node handles them directly after its consume-ok."""
    for _ in range(10):
        home.declare(queue := unique())
        with home.visit() as first, other.visit() as second:
            first.consume(queue, no_ack=True)
            frames = [codec.method_frame(second.number, "basic.consume", queue=queue, no_ack=True)]
            for body in BURST:
                frames.append(codec.method_frame(second.number, "basic.publish", routing_key=queue))
                frames.append(codec.content_frames(second.number, body, None, second.c.frame_max))
            second.c.write(b"".join(frames))
            eq(second.wait().name, "basic.consume-ok")
            eq(bodies(first.deliveries(len(BURST) // 2)), BURST[0::2])
            eq(bodies(second.deliveries(len(BURST) // 2)), BURST[1::2])


@check
def the_nodes_stop():
    eq([other.stop(), home.stop()], [[], []])


main()
