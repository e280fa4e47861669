# SPDX-License-Identifier: Apache-2.0
# Queues that take no duplicates know after a restart what they have, in memory or not; hashes stay, too. timeout: 300
import subprocess

import codec
from durable import *
from harness import *

ONCE = {"x-message-deduplication": True}
SMALL = ["--shards", "2", "--queue-memory", "1MiB", "--log-segment-size", "1MiB"]
MANY = 1500 if SANITIZED else 6000

if not TOKKI:
    skip("RabbitMQ's plugin forgets its keys when the node stops")


def put(p, queue, numbers, text=b"", **props):
    for n in numbers:
        p.send(queue, b"%d:" % n + text, headers={"x-deduplication-header": f"id {n}"}, **props)
        if n % 500 == 499:
            p.confirm()
    p.confirm()


def ctl(node, *arguments):
    tool = os.path.join(os.path.dirname(node.broker.binary), "rabbitmqctl")
    subprocess.run([tool, "--data-dir", node.broker.data, *arguments], check=True, capture_output=True)


def numbers(ch, queue):
    return [int(m.body.split(b":")[0]) for m in take(ch, queue)]


@after("restart", "kill")
def what_is_there_counts(node):
    p = Publisher(node)
    queues = [
        p.ch.queue(unique(), exclusive=False, durable=True, arguments={**ONCE, **more})
        for more in ({}, {"x-queue-type": "quorum"}, {"x-max-priority": 3})
    ]
    for queue in queues:
        put(p, queue, range(10), priority=1)
        for _ in range(4):
            p.ch.get(queue)
    node.again()
    p = Publisher(node)
    for queue in queues:
        put(p, queue, range(12), b"again", priority=1)
        if node.way == "restart":  # after a crash the last settles may be lost
            eq(numbers(p.ch, queue), [4, 5, 6, 7, 8, 9, 0, 1, 2, 3, 10, 11])
        else:
            eq(sorted(numbers(p.ch, queue)), list(range(12)))


@after("restart", "kill", options=SMALL)
def left_memory(node):
    """Over two starts, and many checkpoints."""
    p = Publisher(node)
    queue = p.ch.queue(unique(), exclusive=False, durable=True, arguments=ONCE)
    put(p, queue, range(MANY), FILLER[:700])
    for _ in range(2):
        put(p, queue, range(0, MANY, 7), b"again")
        node.again()
        p = Publisher(node)
    put(p, queue, range(0, MANY + 10, 5), b"again")
    got = numbers(p.ch, queue)
    eq(got == [*range(MANY), *range(MANY, MANY + 10, 5)], True, f"{len(got)} messages:")


@after("restart", "kill")
def by_policy(node):
    p = Publisher(node)
    queue = p.ch.queue(unique(), exclusive=False, durable=True)
    ctl(node, "set_policy", "once", f"^{queue}$", '{"x-message-deduplication": true}', "--apply-to", "queues")
    put(p, queue, [1, 2, 1, 2])
    node.again()
    p = Publisher(node)
    put(p, queue, [1, 2, 3])
    ctl(node, "clear_policy", "once")
    put(p, queue, [1])
    eq(numbers(p.ch, queue), [1, 2, 3, 1])


def put_through(p, exchange, numbers, text=b""):
    for n in numbers:
        p.send("", b"%d:" % n + text, exchange=exchange, headers={"x-deduplication-header": n})
        if n % 500 == 499:
            p.confirm()
    p.confirm()


@after("restart", "kill", options=SMALL)
def an_exchange_knows_what_it_had(node):
    """The messages are gone by then. Over two starts, and many checkpoints."""
    p = Publisher(node)
    arguments = {"x-cache-size": MANY, "x-cache-ttl": 10**7}
    exchange = p.ch.exchange(unique(), "x-message-deduplication", durable=True, arguments=arguments)
    queues = [p.ch.queue(unique(), exclusive=False, durable=True) for _ in range(2)]
    for queue in queues:
        p.ch.bind(queue, exchange)
    put_through(p, exchange, range(MANY), FILLER[:700])
    for queue in queues:
        eq(p.ch.rpc("queue.purge", queue=queue).message_count, MANY)
    for more in 3, 6:
        node.again()
        p = Publisher(node)
        put_through(p, exchange, [*range(MANY // 2, MANY), *range(MANY, MANY + more)], b"again")
    for queue in queues:
        got = numbers(p.ch, queue)
        eq((len(got), got[:6]), (6, list(range(MANY, MANY + 6))))


@after("kill")
def an_exchange_while_the_node_is_killed(node):
    """Who got no confirm sends again: nothing is lost, and nothing that was confirmed comes twice."""
    p = Publisher(node)
    exchange = p.ch.exchange(unique(), "x-message-deduplication", durable=True, arguments={"x-cache-size": 10**5})
    queues = [p.ch.queue(unique(), exclusive=False, durable=True) for _ in range(3)]
    for queue in queues:
        p.ch.bind(queue, exchange)
    sent = 3000
    for n in range(sent):
        p.send("", str(n), exchange=exchange, headers={"x-deduplication-header": n})
    confirmed = 0
    while confirmed < sent // 3:
        ack = p.ch.wait("basic.ack")
        confirmed = ack.delivery_tag if ack.multiple else confirmed
    node.again()
    p = Publisher(node)
    for n in range(sent):
        p.send("", str(n), exchange=exchange, headers={"x-deduplication-header": n})
    p.confirm()
    for queue in queues:
        got = [int(body) for body in p.ch.drain(queue)]
        eq(sorted(set(got)), list(range(sent)))
        eq([n for n in range(confirmed) if got.count(n) > 1], [])


@after("restart", "kill")
def hashing_exchanges(node):
    """The same keys find the same queues."""
    p = Publisher(node)
    made = {}
    for kind in "x-consistent-hash", "x-modulus-hash":
        exchange = p.ch.exchange(unique(), kind, durable=True)
        queues = [p.ch.queue(unique(), exclusive=False, durable=True) for _ in range(5)]
        for weight, queue in enumerate(queues, 1):
            p.ch.bind(queue, exchange, str(weight))
        made[exchange] = queues
    before = {exchange: spread(p, exchange, queues) for exchange, queues in made.items()}
    node.again()
    p = Publisher(node)
    eq({exchange: spread(p, exchange, queues) for exchange, queues in made.items()}, before)
    for exchange, queues in made.items():
        assert len([bodies for bodies in before[exchange] if bodies]) > 2, before


@check
def a_key_is_free_when_its_job_is_acknowledged_behind_a_result():
    with Node(["--shards", "1"]) as node:
        p = Publisher(node)
        jobs = p.ch.queue(unique(), exclusive=False, durable=True, arguments=ONCE)
        results = p.ch.queue(unique(), exclusive=False, durable=True, arguments={"x-queue-type": "stream"})
        put(p, jobs, [1])
        worker = node.channel()
        worker.consume(jobs)

        def publish(queue, body):
            properties = {**PERSISTENT, "headers": {"x-deduplication-header": "id 1"}}
            return codec.method_frame(1, "basic.publish", exchange="", routing_key=queue) + codec.content_frames(1, body, properties)

        ack = codec.method_frame(1, "basic.ack", delivery_tag=worker.delivery().delivery_tag)
        worker.c.write(publish(results, b"result") + ack + publish(jobs, b"next"))
        eq(worker.delivery().body, b"next")


def spread(p, exchange, queues):
    for n in range(60):
        p.send(f"key {n}", str(n), exchange=exchange)
    p.confirm()
    return [set(p.ch.drain(queue)) for queue in queues]  # after a crash some may be there again


main()
