# SPDX-License-Identifier: Apache-2.0
# How often messages of a quorum queue came back is known after a restart, and when they have left memory. timeout: 240
from durable import *
from harness import *
from management import Api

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
    if TOKKI:  # A restart puts requeued messages at their old places; RabbitMQ leaves them behind the others.
        eq(got, [3, 3, 2, 1, 1, 1, 0, 0])
    ch.rpc("queue.delete", queue=queue)


@after("restart", "kill")
def what_a_stop_brings_back_counts(node):
    p = Publisher(node)
    queue = declare(p.ch)
    p.put(queue, *"ab")
    p.ch.rpc("basic.qos", prefetch_count=1)
    p.ch.consume(queue)
    p.ch.delivery()
    p.put(queue, "fence")
    ch = node.again()
    eq(counts(ch, queue), [1, 0, 0])
    ch.rpc("queue.delete", queue=queue)


def hold_first(node, queue):
    """Takes the first message without acknowledging it. The confirm of a later one proves that the disk knows of that."""
    p = Publisher(node)
    got = p.ch.get(queue, no_ack=False)
    p.put(queue, "behind")
    return got.body.decode(), count_of(got)


@after("restart", "kill")
def a_message_that_is_unacknowledged_at_each_stop_reaches_its_limit(node):
    p = Publisher(node)
    dead = p.ch.queue(unique(), exclusive=False, durable=True)
    dead_letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
    queues = [declare(p.ch, **{"x-delivery-limit": 2}, **more) for more in (dead_letters, {})]
    for queue in queues:
        p.put(queue, "poison")
    for count in range(3):
        eq([hold_first(node, queue) for queue in queues], [("poison", count)] * 2)
        ch = node.again()
    letter = until(lambda: ch.get(dead), "the dead letter")
    eq((letter.body, letter.props["headers"]["x-first-death-reason"]), (b"poison", "delivery_limit"))
    for queue in queues:
        eq([(m.body, count_of(m)) for m in take(ch, queue)], [(b"behind", 0)] * 3)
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

    @after("kill")
    def a_flag_too_many_does_not_count(node):
        p = Publisher(node)
        queue = declare(p.ch, **{"x-delivery-limit": 0})
        p.put(queue, *map(str, range(300)))
        for number in range(8):
            eq(hold_first(node, queue), (str(number), 0))
            ch = node.again()
        eq(bodies(ch, queue), [*map(str, range(8, 300))] + ["behind"] * 8)

    @after("kill", options=SMALL)
    def a_checkpoint_knows_what_consumers_hold(node):
        p = Publisher(node)
        queue, other = declare(p.ch), declare(p.ch)
        p.put(queue, *"abc")
        eq(hold_first(node, queue), ("a", 0))
        for _ in range(12):  # several checkpoints are due
            p.put(other, *[BODY] * 500)
        eq(counts(node.again(), queue), [1, 0, 0, 0])

    def set_limit(node, queue, limit):
        policy = {"pattern": queue, "definition": {"delivery-limit": limit}}
        Api(node.broker.http_port()).put("/policies/%2F/limit", policy)

    @after("kill")
    def a_limit_that_was_raised_during_the_last_delivery_holds(node):
        p = Publisher(node)
        queue = declare(p.ch)
        p.put(queue, "a")
        set_limit(node, queue, 0)
        eq(hold_first(node, queue), ("a", 0))
        set_limit(node, queue, 5)
        p.put(queue, "fence")
        eq(counts(node.again(), queue), [1, 0, 0])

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
        eq(counts(ch, queue), [3] * 100 + [2] * 200 + [1] * 100 + [0])
        for name in queue, other:
            ch.rpc("queue.delete", queue=name)


main()
