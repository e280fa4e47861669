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
# They fit the window of deliveries that a remote consumer begins with.
BURST = numbers(0, 200)


def compete(arguments, limit, room, burst=BURST):
    for high_node, low_node in itertools.product(nodes, nodes):
        home.declare(queue := unique(), arguments)
        with high_node.visit() as high, low_node.visit() as low:
            low.consume(queue)
            high.rpc("basic.qos", **limit)
            high.consume(queue, arguments={"x-priority": 5})
            fill(home, queue, burst)
            where = f"high on {high_node.name}, low on {low_node.name}:"
            eq(bodies(high.deliveries(room)), burst[:room], where)
            eq(bodies(low.deliveries(len(burst) - room)), burst[room:], where)


@check
def without_a_limit():
    compete({}, {"prefetch_count": 0}, 2000, numbers(0, 2000))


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
def a_remote_consumer_under_a_global_prefetch_has_its_turns_at_once():
    """The messages are published on the queue's node, so they race with the consumer's first prefetch credit."""
    for _ in range(20):
        home.declare(queue := unique())
        with home.visit() as first, other.visit() as second:
            first.consume(queue, no_ack=True)
            publish = codec.method_frame(first.number, "basic.publish", routing_key=queue)
            frames = [publish + codec.content_frames(first.number, body, None, first.c.frame_max) for body in BURST[:4]]
            second.rpc("basic.qos", prefetch_count=10, global_=True)
            second.consume(queue)
            first.c.write(b"".join(frames))
            eq(bodies(first.deliveries(2)), BURST[0:4:2])
            eq(bodies(second.deliveries(2)), BURST[1:4:2])


@check
def places_come_back_from_an_idle_queue_of_another_node():
    other.declare(idle := unique())
    home.declare(queue := unique())
    with home.visit() as high, home.visit() as low:
        high.rpc("basic.qos", prefetch_count=1, global_=True)
        high.consume(idle)
        high.consume(queue, arguments={"x-priority": 5})
        low.consume(queue)
        fill(home, queue, numbers(0, 2))
        eq((low.delivery().body, high.delivery().body), (b"1", b"0"))


@check
def a_consumer_keeps_its_turn_while_its_prefetch_is_lent_to_another_queue():
    for node in nodes:
        other.declare(idle := unique())
        home.declare(queue := unique())
        with node.visit() as first, home.visit() as second:
            first.rpc("basic.qos", prefetch_count=1, global_=True)
            first.consume(idle)
            first.consume(queue)
            first.count(queue)
            second.consume(queue)
            fill(home, queue, numbers(0, 3))
            eq((bodies(second.deliveries(2)), first.delivery().body), (numbers(1, 3), b"0"))


@check
def one_nack_dead_letters_by_priority():
    for node in nodes:
        home.declare(letters := unique())
        rules = {"x-max-priority": 9, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters}
        home.declare(queue := unique(), rules)
        with node.visit() as ch:
            ch.consume(queue)
            for priority in 1, 5, 0, 9:
                ch.publish("", queue, str(priority), {"priority": priority})
                last = ch.delivery()
            ch.send("basic.nack", delivery_tag=last.delivery_tag, multiple=True, requeue=False)
            ch.consume(letters)
            eq([letter.body for letter in ch.deliveries(4)], [b"9", b"5", b"1", b"0"])


@check
def a_frozen_node_does_not_hold_up_lower_priorities_until_its_link_ends():
    home.declare(queue := unique())
    with home.visit() as low:
        (high := other.connect().channel()).consume(queue, arguments={"x-priority": 5})
        low.consume(queue)
        other.freeze()
        try:
            fill(home, queue, numbers(0, 600))
            eq(low.delivery().redelivered, False)  # The end of the link would bring back what `high` was sent.
        finally:
            other.thaw()
        eq(high.delivery().body, b"0")


@check
def the_nodes_stop():
    eq([other.stop(), home.stop()], [[], []])


main()
