# SPDX-License-Identifier: Apache-2.0
# A consumer of higher priority gets the messages while it has room, on whichever nodes the consumers and the queue are.
# timeout: 120
import itertools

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
def the_nodes_stop():
    eq([other.stop(), home.stop()], [[], []])


main()
