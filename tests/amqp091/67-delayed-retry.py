# SPDX-License-Identifier: Apache-2.0
# x-delayed-retry-*: a message that came back waits before it is tried again, longer each time (RabbitMQ 4.3, quorum queues).
from harness import *

if not TOKKI:
    skip("RabbitMQ 3.x does not know the arguments")

QUORUM = {"x-queue-type": "quorum"}


def declare(ch, kind="all", least=100, most=250, **more):
    arguments = {"x-delayed-retry-type": kind, "x-delayed-retry-min": least, "x-delayed-retry-max": most, **more}
    return ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)


def back(ch, m, method="basic.nack"):
    """Returns when, at the earliest."""
    began = time.monotonic()
    ch.send(method, delivery_tag=m.delivery_tag, requeue=True)
    return began


@check
def back_off(ch):
    for more in {}, QUORUM:
        queue = declare(ch, **more)
        tag = ch.consume(queue)
        ch.publish("", queue, "x")
        m = ch.delivery()
        for wait in 0.1, 0.2, 0.25, 0.25:
            sent = back(ch, m)
            m = ch.delivery()
            assert time.monotonic() - sent >= wait, f"after {time.monotonic() - sent} s instead of {wait}"
            eq((m.body, m.redelivered), (b"x", True))
        eq(m.props.get("headers", {}).get("x-delivery-count"), 4 if more else None)
        ch.ack(m.delivery_tag)
        ch.rpc("basic.cancel", consumer_tag=tag)
        eq(ch.rpc("queue.delete", queue=queue).message_count, 0)


@check
def others_pass(ch):
    queue = declare(ch, least=int(1000 * SLOWNESS), **QUORUM)
    for body in "1", "2":
        ch.publish("", queue, body)
    back(ch, ch.get(queue, no_ack=False))
    eq(ch.get(queue).body, b"2")
    eq(ch.get(queue), None)
    until(lambda: ch.count(queue) == 1)
    eq(ch.get(queue).body, b"1")
    ch.rpc("queue.delete", queue=queue)


@check
def failed_and_returned(ch):
    """basic.reject says that it failed, basic.nack gives it back."""
    for kind, waits, comes in ("failed", "basic.reject", "basic.nack"), ("returned", "basic.nack", "basic.reject"):
        queue = declare(ch, kind, least=10**6)
        ch.publish("", queue, "x")
        back(ch, ch.get(queue, no_ack=False), comes)
        eq(ch.count(queue), 1)
        back(ch, ch.get(queue, no_ack=False), waits)
        eq(ch.count(queue), 0)
        eq(ch.rpc("queue.purge", queue=queue).message_count, 1)
        ch.rpc("queue.delete", queue=queue)


@check
def the_end_of_a_channel_counts_as_failed(ch, ch2):
    queue = declare(ch, "failed", least=int(1000 * SLOWNESS))
    ch.publish("", queue, "x")
    eq(ch2.get(queue, no_ack=False).body, b"x")
    ch2.close()
    eq(ch.count(queue), 0)
    until(lambda: ch.count(queue) == 1)
    ch.rpc("queue.delete", queue=queue)


@check
def without_a_minimum_or_disabled(ch):
    for arguments in (
        {"x-delayed-retry-type": "all"},
        {"x-delayed-retry-min": 10**6},
        {"x-delayed-retry-type": "disabled", "x-delayed-retry-min": 10**6},
    ):
        queue = ch.queue(arguments=arguments)
        ch.publish("", queue, "x")
        back(ch, ch.get(queue, no_ack=False))
        eq(ch.get(queue).body, b"x")


@check
def the_delivery_limit_still_holds(ch):
    queue = declare(ch, least=50, **QUORUM, **{"x-delivery-limit": 1})
    ch.consume(queue)
    ch.publish("", queue, "x")
    for _ in range(2):
        back(ch, ch.delivery())
    eq(ch.rpc("queue.purge", queue=queue).message_count, 0)
    ch.rpc("queue.delete", queue=queue)


main()
