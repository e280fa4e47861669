# SPDX-License-Identifier: Apache-2.0
# The header x-opt-delivery-time: a queue of any type holds the message until then (RabbitMQ 4.4, quorum queues).
from harness import *

if not TOKKI:
    skip("RabbitMQ 3.x does not know the header")

TYPES = {"classic": {}, "quorum": {"x-queue-type": "quorum"}, "priorities": {"x-max-priority": 5}}
STEP = int(300 * SLOWNESS)  # Messages that all become due during one pause come in the order of their publishing.
LONG = int(1000 * SLOWNESS)  # A check has to act within this time.


def now_ms():
    return int(time.time() * 1000)


def later(ms, **props):
    return {"headers": {"x-opt-delivery-time": now_ms() + ms}, **props}


def each_type(ch):
    for name, arguments in TYPES.items():
        yield ch.queue(unique(), durable=True, exclusive=False, arguments=arguments)


@check
def never_before(ch):
    for queue in each_type(ch):
        begin, due, raw = now_ms(), {}, b""
        for wait in 3 * STEP, STEP, 2 * STEP, 0:  # in one write: the last must not come when the first is due
            due[b"%d" % wait] = begin + wait
            raw += codec.method_frame(1, "basic.publish", routing_key=queue)
            raw += codec.content_frames(1, b"%d" % wait, {"headers": {"x-opt-delivery-time": begin + wait}})
        ch.c.write(raw)
        ch.consume(queue, tag=queue)
        for wait in 0, STEP, 2 * STEP, 3 * STEP:
            m = ch.delivery()
            eq((m.body, m.redelivered), (b"%d" % wait, False))
            assert now_ms() >= due[m.body], f"{due[m.body] - now_ms()} ms early"
            ch.ack(m.delivery_tag)
        ch.rpc("basic.cancel", consumer_tag=queue)
        ch.rpc("queue.delete", queue=queue)


@check
def those_of_one_time_keep_their_order(ch):
    queue, first, times = ch.queue(), now_ms() + LONG, 20  # Some of these times lie at a tick of the queue's timer.
    for i in range(400):
        ch.publish("", queue, str(i), {"headers": {"x-opt-delivery-time": first + i % times}})
        ready = ch.count(queue)  # So the broker reads each at another moment.
    if ready > 0:
        skip("on this busy machine, their time came before all were published")
    ch.consume(queue, no_ack=True)
    got = [int(m.body) for m in ch.deliveries(400)]
    for offset in range(times):
        eq([i for i in got if i % times == offset], [*range(offset, 400, times)])


@check
def not_ready_until_then(ch):
    for queue in each_type(ch):
        ch.publish("", queue, "later", later(LONG))
        ch.publish("", queue, "now")
        until(lambda: ch.count(queue) == 1)
        eq(ch.get(queue).body, b"now")
        eq(ch.get(queue), None)
        until(lambda: ch.count(queue) == 1)
        eq(ch.get(queue).body, b"later")
        ch.rpc("queue.delete", queue=queue)


@check
def the_past_is_now(ch):
    queue = ch.queue()
    for time_ms in now_ms() - 1000, 0, -5, -(2**63):
        ch.publish("", queue, "x", {"headers": {"x-opt-delivery-time": time_ms}})
        until(lambda: ch.count(queue) == 1)
        eq(ch.get(queue).body, b"x")


@check
def others_are_no_times(ch):
    queue = ch.queue()
    for value in "soon", True, {"a": 1}:
        ch.publish("", queue, "x", {"headers": {"x-opt-delivery-time": value}})
        until(lambda: ch.count(queue) == 1)
        eq(ch.get(queue).body, b"x")


@check
def purge_cancels(ch):
    for queue in each_type(ch):
        ch.publish("", queue, "x", later(200))
        ch.publish("", queue, "x", later(2**62))
        eq(ch.rpc("queue.purge", queue=queue).message_count, 2)
        ch.publish("", queue, "marker", later(300))
        until(lambda: ch.count(queue) == 1)
        eq(ch.get(queue).body, b"marker")
        eq(ch.get(queue), None)
        ch.rpc("queue.delete", queue=queue)


@check
def a_queue_with_them_is_not_empty(ch):
    queue = ch.queue()
    ch.publish("", queue, "x", later(100000))
    ch.refused(406, f"PRECONDITION_FAILED - queue '{queue}' in vhost '/' not empty", "queue.delete", queue=queue, if_empty=True)


@check
def time_to_live_begins_then(ch):
    """Else a message that waits longer than it may live would never come."""
    queue = ch.queue(arguments={"x-message-ttl": STEP + 100})
    ch.consume(queue)
    ch.publish("", queue, "x", later(2 * STEP))
    ch.publish("", queue, "y", later(2 * STEP, expiration=str(STEP)))
    eq(sorted(m.body for m in ch.deliveries(2)), [b"x", b"y"])
    other = ch.queue()
    ch.publish("", other, "z", later(LONG, expiration=str(LONG)))
    until(lambda: ch.count(other) == 1)
    until(lambda: ch.count(other) == 0)


@check
def in_a_transaction(ch):
    queue = ch.queue()
    ch.rpc("tx.select")
    ch.publish("", queue, "x", later(LONG))
    ch.publish("", queue, "y")
    ch.rpc("tx.commit")
    eq(ch.get(queue).body, b"y")
    until(lambda: ch.count(queue) == 1)


@check
def to_many_queues(ch):
    queues = [ch.queue() for _ in range(5)]
    for queue in queues:
        ch.bind(queue, "amq.fanout")
    ch.publish("amq.fanout", "", "x" * 100000, later(LONG))
    eq([ch.count(queue) for queue in queues], [0] * 5)
    ch.publish("amq.fanout", "", "y")
    for queue in queues:
        until(lambda: ch.count(queue) == 2)
        eq([len(body) for body in ch.drain(queue)], [100000, 1])


main()
