# SPDX-License-Identifier: Apache-2.0
# A qos of the whole channel holds for queues on other shards too: the limit, the order, and who has the next turn.
# timeout: 150
import struct

from crowd import sharded_port
from harness import *

QUEUES, MESSAGES = 4, 1500


def fill(port, queue, n=MESSAGES):
    ch = connect(port=port).channel()
    ch.rpc("queue.declare", queue=queue)
    ch.rpc("confirm.select")
    for i in range(n):
        ch.publish("", queue, struct.pack(">I", i))
    ch.confirms(n)
    ch.c.end()


def consumer_at_home_elsewhere(port, prefetch):
    """Its own queue comes first, so that its connection stays where it is."""
    ch = connect(port=port).channel()
    ch.queue()
    ch.rpc("basic.qos", prefetch_count=prefetch, global_=True)
    return ch


def number(delivery):
    return struct.unpack(">I", delivery.body)[0]


def in_order(prefetch, step=1):
    """Takes every queue through a limit of the channel, acking `step` deliveries at a time."""
    with sharded_port() as port:
        for _ in range(QUEUES):
            queue = unique()
            fill(port, queue)
            ch = consumer_at_home_elsewhere(port, prefetch)
            ch.consume(queue)
            for n in range(MESSAGES):
                got = ch.delivery()
                eq(number(got), n, "out of order:")
                if (n + 1) % step == 0:
                    ch.ack(got.delivery_tag, multiple=True)
            ch.rpc("queue.delete", queue=queue)
            ch.c.end()


def publish_one_by_one(port, queue):
    """Many writes, so that what is on its way between the shards does not come all at once."""
    ch = connect(port=port).channel()
    for i in range(MESSAGES):
        ch.publish("", queue, struct.pack(">I", i))
    ch.rpc("channel.flow", active=True)
    ch.c.end()


@check
def while_they_are_published():
    with sharded_port() as port:
        for prefetch in (1, 2, 3, 10) * 2:
            owner = connect(port=port).channel()
            queue = owner.queue(unique(), exclusive=False)
            ch = consumer_at_home_elsewhere(port, prefetch)
            ch.consume(queue)
            publisher = threading.Thread(target=publish_one_by_one, args=[port, queue], daemon=True)
            publisher.start()
            for n in range(MESSAGES):
                got = ch.delivery()
                eq(number(got), n, f"out of order with a limit of {prefetch}:")
                ch.ack(got.delivery_tag)
            publisher.join()
            ch.rpc("queue.delete", queue=queue)
            ch.c.end()
            owner.c.end()


@check
def one_at_a_time():
    in_order(1)


@check
def three_at_a_time():
    in_order(3)


@check
def many_acked_together():
    in_order(50, step=25)


@check
def several_queues_share_the_limit():
    with sharded_port() as port:
        queues = [unique() for _ in range(QUEUES)]
        for queue in queues:
            fill(port, queue, 500)
        ch = consumer_at_home_elsewhere(port, 5)
        of, last = {ch.consume(q): q for q in queues}, dict.fromkeys(queues, -1)
        for _ in range(500 * QUEUES):
            got = ch.delivery()
            queue = of[got.consumer_tag]
            eq(number(got), last[queue] + 1, "out of order:")
            last[queue] += 1
            ch.ack(got.delivery_tag)
        eq(set(last.values()), {499})
        for queue in queues:
            ch.rpc("queue.delete", queue=queue)
        ch.c.end()


@check
def never_above_the_limit():
    """Nothing is acked: exactly the limit arrives, and a cancel brings the rest back in order."""
    with sharded_port() as port:
        for _ in range(QUEUES):
            queue = unique()
            fill(port, queue, 300)
            ch = consumer_at_home_elsewhere(port, 7)
            tag = ch.consume(queue)
            eq([number(d) for d in ch.deliveries(7)], list(range(7)))
            ch.quiet(queue)
            ch.rpc("basic.cancel", consumer_tag=tag)
            ch.c.end()
            reader = connect(port=port).channel()
            until(lambda: reader.count(queue) == 300)
            eq([number(reader.get(queue)) for _ in range(300)], list(range(300)))
            reader.rpc("queue.delete", queue=queue)
            reader.c.end()


@check
def no_shard_starves():
    """The bug: with one place, all deliveries came from one queue as long as it had messages."""
    with sharded_port() as port:
        queues = [unique() for _ in range(QUEUES)]
        for queue in queues:
            fill(port, queue, 200)
        for limit in 1, 3:
            ch = consumer_at_home_elsewhere(port, limit)
            for queue in queues:
                ch.consume(queue, queue)
            seen = set()
            for _ in range(40):
                got = ch.delivery()
                seen.add(got.consumer_tag)
                ch.ack(got.delivery_tag)
            eq(seen, set(queues), f"with a limit of {limit}:")
            ch.c.end()
        for queue in queues:
            connect(port=port).channel().rpc("queue.delete", queue=queue)


@check
def idle_consumers_do_not_keep_the_places():
    """More consumers than places: each queue is served as soon as it has a message."""
    with sharded_port() as port:
        owner = connect(port=port).channel()
        shared = [owner.queue(unique(), exclusive=False) for _ in range(QUEUES)]
        ch = consumer_at_home_elsewhere(port, 1)
        for queue in shared:
            ch.consume(queue, queue)
        for i in range(300):
            queue = shared[i * 7 % QUEUES]
            owner.publish("", queue, str(i))
            got = ch.delivery()
            eq((got.consumer_tag, got.body), (queue, str(i).encode()))
            ch.ack(got.delivery_tag)
        for queue in shared:
            owner.rpc("queue.delete", queue=queue)
        ch.c.end()
        owner.c.end()


@check
def a_limit_set_later_holds_for_what_is_published_then():
    with sharded_port() as port:
        owner = connect(port=port).channel()
        for _ in range(QUEUES):
            queue = owner.queue(unique(), exclusive=False)
            ch = consumer_at_home_elsewhere(port, 0)
            ch.consume(queue)
            owner.publish("", queue, "before")
            ch.delivery()
            ch.rpc("basic.qos", prefetch_count=3, global_=True)
            for i in range(300):
                owner.publish("", queue, str(i))
            eq([m.body for m in ch.deliveries(2)], [b"0", b"1"])
            ch.quiet(queue)
            until(lambda: owner.count(queue) == 298)
            ch.rpc("basic.qos", prefetch_count=0, global_=True)
            eq([int(m.body) for m in ch.deliveries(298)], list(range(2, 300)))
            owner.rpc("queue.delete", queue=queue)
            ch.c.end()
        owner.c.end()


@check
def others_get_theirs_in_order():
    """The bug: what a full session sent back came late to the other consumers of the queue."""
    with sharded_port() as port:
        owner = connect(port=port).channel()
        for _ in range(4 * QUEUES):
            queue = owner.queue(unique(), exclusive=False)
            full, free = consumer_at_home_elsewhere(port, 1), connect(port=port).channel()
            full.consume(queue)
            owner.publish("", queue, "first")
            full.delivery()
            free.consume(queue)
            for i in range(20):
                owner.publish("", queue, str(i))
            eq([int(m.body) for m in free.deliveries(20)], list(range(20)))
            owner.rpc("queue.delete", queue=queue)
            full.c.end()
            free.c.end()
        owner.c.end()


@check
def workers_with_a_limit_share_few_messages():
    """One message at a time: wherever a worker's connection is, it has its turn."""
    with sharded_port() as port:
        owner = connect(port=port).channel()
        queue = owner.queue(unique(), exclusive=False)
        workers = [consumer_at_home_elsewhere(port, 2) for _ in range(QUEUES)]
        for worker in workers:
            worker.consume(queue)
        for i in range(10 * QUEUES):
            owner.publish("", queue, str(i))
            worker = workers[i % QUEUES]
            got = worker.delivery()
            eq(got.body, str(i).encode())
            worker.ack(got.delivery_tag)
            worker.rpc("channel.flow", active=True)
        owner.rpc("queue.delete", queue=queue)
        for ch in workers + [owner]:
            ch.c.end()


@check
def no_ack_consumers_wait_for_a_place():
    with sharded_port() as port:
        owner = connect(port=port).channel()
        for _ in range(QUEUES):
            taken, queue = (owner.queue(unique(), exclusive=False) for _ in range(2))
            ch = consumer_at_home_elsewhere(port, 1)
            ch.consume(taken)
            ch.consume(queue, "no-ack", no_ack=True)
            owner.publish("", taken)
            first = ch.delivery()
            for i in range(5):
                owner.publish("", queue, str(i))
            owner.rpc("channel.flow", active=True)
            ch.quiet(queue)
            ch.ack(first.delivery_tag)
            eq([int(m.body) for m in ch.deliveries(5)], list(range(5)))
            for name in taken, queue:
                owner.rpc("queue.delete", queue=name)
            ch.c.end()
        owner.c.end()


main()
