# SPDX-License-Identifier: Apache-2.0
# Messages that wait for their time: none is lost and none comes early, whatever happens to the broker. timeout: 300
from durable import *
from harness import *

SMALL = ["--shards", "2", "--queue-memory", "1MiB", "--log-segment-size", "1MiB"]
FAR_MS = 3600000


def now_ms():
    return int(time.time() * 1000)


def at(time_ms, **props):
    return {"headers": {"x-opt-delivery-time": time_ms}, **props}


def declare(ch, **arguments):
    return ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)


def check_times(ch, queue, count):
    """Body: the time before which it must not come."""
    ch.consume(queue, no_ack=True)
    got = []
    while len(got) < count:
        m = ch.delivery()
        assert now_ms() >= int(m.body.split(b" ")[0]), f"{m.body[:20]} came early at {now_ms()}"
        got.append(m)
    return got


@after("restart", "kill")
def at_their_times(node):
    p = Publisher(node)
    queues = [declare(p.ch, **each) for each in ({}, {"x-queue-type": "quorum"}, {"x-max-priority": 3})]
    base = now_ms() + 1000
    times = [base + n * 37 % 3000 for n in range(200)] + [now_ms() + FAR_MS]
    for queue in queues:
        for n, due in enumerate(times):
            p.send(queue, f"{due} {n}", **at(due, priority=n % 3))
    p.confirm()
    node.again()
    for queue in queues:
        ch = node.channel()
        got = check_times(ch, queue, 200)
        eq(sorted(int(m.body.split()[1]) for m in got), list(range(200)))
        if node.way == "restart":
            eq([m.redelivered for m in got], [False] * 200)
        ch.close()
        eq(node.channel().rpc("queue.purge", queue=queue).message_count, 1)


def queue_of_waiting_messages(node, delay_ms=4000):
    """Ordinary messages stood between them and were taken. If some were due before that, it begins again with a longer delay."""
    p = Publisher(node)
    queue = declare(p.ch)
    base = now_ms() + delay_ms
    due = [base + n * 7919 % 3000 for n in range(4000)]
    for n, time_ms in enumerate(due):
        p.send(queue, f"{time_ms} {n} " + "x" * (n % 500), **at(time_ms))
        p.send(queue, f"0 {n} ")
        if n % 1000 == 999:
            p.confirm()
    tag = p.ch.consume(queue, no_ack=True)
    taken = p.ch.deliveries(4000)
    p.ch.rpc("basic.cancel", consumer_tag=tag)
    left = p.ch.count(queue)
    if now_ms() < base:
        eq(([m.body.decode() for m in taken], left), ([f"0 {n} " for n in range(4000)], 0))
        return queue
    p.ch.rpc("queue.delete", queue=queue)
    return queue_of_waiting_messages(node, 3 * delay_ms)


@after("restart", "kill", options=SMALL)
def many_that_left_memory(node):
    """Among them ordinary ones, and several checkpoints."""
    queue = queue_of_waiting_messages(node)
    Publisher(node).put(queue, "fence", **at(now_ms() + FAR_MS))  # the disk knows that the ordinary ones were taken
    node.again()
    ch = node.again()
    got = check_times(ch, queue, 4000)
    eq(sorted(int(m.body.split()[1]) for m in got) == list(range(4000)), True)
    eq(sum(m.redelivered for m in got), 0)
    ch.close()
    p = Publisher(node)
    p.send(queue, "last")
    p.confirm()  # what was acknowledged before is on the disk, too
    eq(bodies(node.again(), queue), ["last"])


@after("restart", "kill")
def those_that_were_due_while_it_was_down(node):
    p = Publisher(node)
    queue = declare(p.ch)
    due = now_ms() + 300
    p.put(queue, *[f"{due} {n}" for n in range(300)], **at(due))
    p.put(queue, "far", **at(now_ms() + FAR_MS))
    node.down()
    time.sleep(0.4)
    ch = node.up()
    eq(ch.count(queue), 300)
    eq(bodies(ch, queue), [f"{due} {n}" for n in range(300)])
    p = Publisher(node)
    p.put(queue, "next")
    eq(bodies(node.again(), queue), ["next"])
    left = node.again().rpc("queue.purge", queue=queue).message_count
    assert left == 1 or (left == 2 and node.way == "kill"), left  # the last acknowledgement may be lost
    eq(node.again().rpc("queue.purge", queue=queue).message_count, 0)


@after("restart", "kill")
def in_transactions(node):
    p = Publisher(node)
    queue = declare(p.ch)
    due = now_ms() + 2500
    committed, open_one = node.channel(), node.channel()
    for ch, text in (committed, "in"), (open_one, "out"):
        ch.rpc("tx.select")
        for n in range(3):
            ch.publish("", queue, f"{due} {text}", {**at(due), **PERSISTENT})
    committed.rpc("tx.commit")
    got = check_times(node.again(), queue, 3)
    eq([m.body for m in got], [b"%d in" % due] * 3)


@after("restart", "kill", options=["--shards", "2"])
def those_that_came_back(node):
    """They go on waiting, and the next wait is longer."""
    p = Publisher(node)
    retry = {"x-delayed-retry-type": "all", "x-delayed-retry-min": 1500, "x-delayed-retry-max": 10**9}
    queues = declare(p.ch, **retry), declare(p.ch, **retry, **{"x-queue-type": "quorum"})
    p.put(queues[0], "x")
    p.put(queues[1], "x")
    back = time.monotonic()
    for queue in queues:
        p.ch.send("basic.nack", delivery_tag=p.ch.get(queue, no_ack=False).delivery_tag, requeue=True)
    for _ in queues:  # each thread of the broker gets one
        p.put(declare(p.ch), "these records are behind those")
    ch = node.again()
    for wait in 1.5, 3:
        again = []
        for queue in queues:
            until(lambda: ch.count(queue) == 1)
            assert time.monotonic() - back >= wait, f"after {time.monotonic() - back} s instead of {wait}"
            again.append(ch.get(queue, no_ack=False))
            eq(again[-1].redelivered, True)
        back = time.monotonic()
        for m in again:
            ch.send("basic.nack", delivery_tag=m.delivery_tag, requeue=True)


@after("restart", "kill", options=SMALL)
def at_an_exchange(node):
    """Each message comes out at its time and once; after a kill some that were just on their way may come twice."""
    p = Publisher(node)
    exchange, queue = unique("later"), declare(p.ch)
    p.ch.rpc("exchange.declare", exchange=exchange, type="x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
    p.ch.bind(queue, exchange)
    started = now_ms()
    for n in range(3000):
        wait = 500 + n * 7919 % 4500
        p.send("", f"{started + wait} {n} " + "x" * (n % 700), exchange=exchange, headers={"x-delay": wait}, delivery_mode=1 + n % 2)
        if n % 500 == 499:
            p.confirm()
    p.confirm()
    node.down()
    routed = now_ms()  # until here messages were routed with their delivery mode: the transient ones of them may be lost
    ch = node.up()
    ch.consume(queue, no_ack=True)
    missing = set(range(3000))
    while any(500 + n * 7919 % 4500 + started > routed or n % 2 for n in missing):
        m = ch.delivery()
        assert now_ms() >= int(m.body.split()[0]), f"{m.body[:20]} came early"
        missing.discard(int(m.body.split()[1]))


@after("restart", "kill")
def transient_ones_are_gone(node):
    p = Publisher(node)
    queue, quorum = declare(p.ch), declare(p.ch, **{"x-queue-type": "quorum"})
    for name in queue, quorum:
        p.send(name, "x", delivery_mode=1, **at(now_ms() + FAR_MS))
    p.confirm()
    ch = node.again()
    eq([ch.rpc("queue.purge", queue=name).message_count for name in (queue, quorum)], [0, 1])


main()
