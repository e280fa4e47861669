# SPDX-License-Identifier: Apache-2.0
# How often messages of a quorum queue came back is known after a restart, and when they have left memory. timeout: 240
from durable import *
from harness import *

QUORUM = {"x-queue-type": "quorum"}
SMALL = ["--queue-memory", "1MiB", "--log-segment-size", "1MiB"]
BODY = FILLER[:2000]


def declare(ch, **arguments):
    return ch.queue(unique(), exclusive=False, durable=True, arguments={**QUORUM, **arguments})


def count_of(message):
    return message.props.get("headers", {}).get("x-delivery-count", 0)


def come_back(ch, queue, n, times=1):
    """The first n messages of the queue are delivered, and rejected."""
    for _ in range(times):
        ch.rpc("basic.qos", prefetch_count=n)
        tag = ch.consume(queue)
        last = ch.deliveries(n)[-1]
        ch.rpc("basic.cancel", consumer_tag=tag)
        ch.send("basic.nack", delivery_tag=last.delivery_tag, multiple=True, requeue=True)
        until(lambda: ch.count(queue) >= n)


def counts(ch, queue):
    return [count_of(m) for m in take(ch, queue)]


@after("restart", "kill")
def counts_stay(node):
    p = Publisher(node)
    queue = declare(p.ch)
    p.put(queue, *"abcdef")
    come_back(p.ch, queue, 4)
    come_back(p.ch, queue, 2, times=2)
    p.put(queue, "g")  # the log keeps its order: all before it is on the disk
    ch = node.again()
    come_back(ch, queue, 3)
    Publisher(node).put(queue, "h")
    ch = node.again()
    got = counts(ch, queue)
    eq(sum(got), 11)
    if TOKKI:  # RabbitMQ puts what comes back behind the others
        eq(got, [4, 4, 2, 1, 0, 0, 0, 0])
    ch.rpc("queue.delete", queue=queue)


@after("restart")
def what_a_stop_brings_back_counts(node):
    p = Publisher(node)
    queue = declare(p.ch)
    p.put(queue, *"ab")
    p.ch.rpc("basic.qos", prefetch_count=1)
    p.ch.consume(queue)
    p.ch.delivery()
    ch = node.again()
    eq(counts(ch, queue), [1, 0])
    ch.rpc("queue.delete", queue=queue)


@after("restart", "kill")
def the_limit_holds_over_restarts(node):
    limit_holds(node, "quorum")


def limit_holds(node, type_of_queue):
    p = Publisher(node)
    queue = declare(p.ch, **{"x-queue-type": type_of_queue, "x-delivery-limit": 2})
    p.put(queue, *"ab")
    come_back(p.ch, queue, 1, times=2)
    p.put(queue, "c")
    ch = node.again()
    got = ch.get(queue, no_ack=False)
    eq((got.body, count_of(got)), (b"a", 2))
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    until(lambda: ch.count(queue) == 2)
    Publisher(node).put(queue, "d")
    ch = node.again()
    eq(bodies(ch, queue), ["b", "c", "d"])
    ch.rpc("queue.delete", queue=queue)


if TOKKI:

    @after("restart", "kill")
    def the_limit_of_classic_queues_holds_over_restarts(node):
        limit_holds(node, "classic")

    @after("restart", "kill", options=SMALL)
    def messages_on_the_disk(node):
        """Some came back before they left memory, some are given back while they are on the disk."""
        p = Publisher(node)
        queue = declare(p.ch, **{"x-delivery-limit": 3})
        p.put(queue, *[BODY] * 500)
        come_back(p.ch, queue, 200)
        come_back(p.ch, queue, 100, times=2)
        p.ch.rpc("basic.qos", prefetch_count=400)
        p.ch.consume(queue)
        p.ch.deliveries(400)
        other = declare(p.ch)
        for _ in range(6):
            p.put(other, *[BODY] * 500)  # all that waits longer leaves memory
        p.ch.send("basic.nack", delivery_tag=0, multiple=True, requeue=True)
        got = p.ch.deliveries(400)  # 100 of the first 400 are gone, now the last are there
        eq([count_of(m) for m in got], [2] * 100 + [1] * 200 + [0] * 100)
        p.put(queue, "fence")  # the prefetch keeps it from being delivered
        ch = node.again()
        eq(ch.count(queue), 401)
        unseen = 1 if node.way == "restart" else 0  # a stop ends the consumer, and that counts
        eq(counts(ch, queue), [2 + unseen] * 100 + [1 + unseen] * 200 + [unseen] * 100 + [0])
        for name in queue, other:
            ch.rpc("queue.delete", queue=name)


main()
