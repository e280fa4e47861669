# SPDX-License-Identifier: Apache-2.0
# A leader that cannot read a message from its disk hands the queue to a replica that can.
# timeout: 200
from pathlib import Path

from damage import flip
from harness import check, eq, main, until
from management import Api
from replicated import QUORUM, bodies, fill, listed, mirror, three_nodes

a, b, c = nodes = three_nodes("--management-port=0", "--queue-memory=1MiB")
mirror(a, "mirrored", sync_mode="automatic")


def texts(queue):
    return [f"<{queue} {number}>".ljust(10_000, ".").encode() for number in range(600)]


def declare(queue, arguments=None):
    """Node a leads. Most of the messages are only on the disk."""
    a.declare(queue, arguments)
    until(lambda: sum(row["synchronised"] for row in Api(a.http_port()).get(f"/queues/%2F/{queue}/replicas")) == 3)
    fill(a, queue, texts(queue))


def damage(node, queue, number):
    def has_flipped():
        for segment in Path(node.data).glob("segment-*"):
            if (at := segment.read_bytes().find(f"<{queue} {number}>".encode())) >= 0:
                flip(segment, at + 100, 255)
                return True
        return False

    until(has_flipped, "the message on the disk")


def consume(channel, queue, count):
    channel.rpc("basic.qos", prefetch_count=20)
    channel.consume(queue)
    taken = []
    for _ in range(count):
        taken.append(channel.delivery())
        channel.ack(taken[-1].delivery_tag)
    return bodies(taken)


@check
def a_consumer_gets_each_message_once():
    for queue, arguments in ("quorum", QUORUM), ("mirrored", None):
        declare(queue, arguments)
        damage(a, queue, 300)
        with b.visit() as channel:
            assert sorted(consume(channel, queue, 600)) == sorted(texts(queue))
            assert listed(b, "leader")[queue]["leader"] != a.name
            until(lambda: listed(b, "messages")[queue]["messages"] == 0, "the last acknowledgement")
        a.await_log(f"queue='{queue}' vhost='/' file=segment")


@check
def the_lead_reaches_a_replica_that_has_the_message():
    harms = {"ab": [(a, 300), (b, 300)], "ac": [(a, 300), (c, 300)], "each": [(a, 200), (b, 300), (c, 400)]}
    for queue, harm in harms.items():
        declare(queue, QUORUM)
        for node, number in harm:
            damage(node, queue, number)
        with b.visit() as channel:
            assert sorted(consume(channel, queue, 600)) == sorted(texts(queue))


@check
def the_queue_serves_when_no_replica_can_read_a_message():
    declare("everywhere", QUORUM)
    for node in nodes:
        damage(node, "everywhere", 300)
    with b.visit() as channel:
        whole = [text for number, text in enumerate(texts("everywhere")) if number != 300]
        assert sorted(consume(channel, "everywhere", 599)) == sorted(whole)
        fill(b, "everywhere", [b"later"])
        eq(channel.delivery().body, b"later")


main()
