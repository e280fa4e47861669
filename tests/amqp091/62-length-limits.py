# SPDX-License-Identifier: Apache-2.0
# x-max-length, x-max-length-bytes and x-overflow: the oldest messages go, or the newest are refused.
from harness import *


def publish(ch, queue, *bodies, **props):
    for body in bodies:
        ch.publish("", queue, str(body), props)


def bodies(ch, queue):
    return [int(body) for body in ch.drain(queue)]


def answers(ch, n):
    """What became of publishes 1 to n: "ack" or "nack" for each."""
    told = {}
    while len(told) < n:
        answer = ch.wait("basic.ack", "basic.nack")
        for tag in range(1, answer.delivery_tag + 1) if answer.multiple else [answer.delivery_tag]:
            told.setdefault(tag, answer.name[6:])
    return [told[tag] for tag in sorted(told)]


@check
def the_oldest_go(ch):
    queue = ch.queue(arguments={"x-max-length": 3})
    publish(ch, queue, *range(10))
    until(lambda: ch.count(queue) == 3)
    eq(bodies(ch, queue), [7, 8, 9])


@check
def every_publish_is_confirmed(ch):
    queue = ch.queue(arguments={"x-max-length": 1})
    ch.rpc("confirm.select")
    publish(ch, queue, *range(10), delivery_mode=2)
    ch.confirms(10)
    eq(bodies(ch, queue), [9])


@check
def bytes_of_bodies_count(ch):
    queue = ch.queue(arguments={"x-max-length-bytes": 25})
    for i in range(4):
        ch.publish("", queue, b"%010d" % i, {"headers": {"long": "x" * 100}})
    eq(bodies(ch, queue), [2, 3])
    ch.publish("", queue, b"x" * 26)
    eq(ch.count(queue), 0)


@check
def no_room_at_all(ch):
    queue = ch.queue(arguments={"x-max-length": 0})
    publish(ch, queue, 1)
    eq(ch.count(queue), 0)
    ch.consume(queue, no_ack=True)
    publish(ch, queue, 2)
    eq(ch.delivery().body, b"2")


@check
def the_unacknowledged_do_not_count(ch, other):
    queue = ch.queue(unique(), exclusive=False, arguments={"x-max-length": 2})
    publish(ch, queue, *range(2))
    first = ch.get(queue, no_ack=False)
    publish(ch, queue, 2)
    until(lambda: ch.count(queue) == 2)
    publish(ch, queue, 3)
    ch.send("basic.reject", delivery_tag=first.delivery_tag, requeue=True)
    until(lambda: ch.count(queue) == 2)
    eq(bodies(ch, queue), [2, 3])
    ch.rpc("queue.delete", queue=queue)


@check
def consumers_come_first(ch):
    queue = ch.queue(arguments={"x-max-length": 1})
    ch.rpc("basic.qos", prefetch_count=5)
    ch.consume(queue)
    publish(ch, queue, *range(20))
    eq([int(got.body) for got in ch.deliveries(5)], [0, 1, 2, 3, 4])
    eq(ch.count(queue), 1)
    ch.ack(5, multiple=True)
    eq(ch.delivery().body, b"19")


@check
def a_message_that_comes_back_counts_before_consumers_get_it(ch):
    queue = ch.queue(arguments={"x-max-length": 1})
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue)
    publish(ch, queue, 1, 2)
    ch.send("basic.nack", delivery_tag=ch.delivery().delivery_tag, requeue=True)
    got = ch.delivery()
    eq((got.body, got.redelivered), (b"2", False))
    eq(ch.count(queue), 0)


@check
def consumers_elsewhere_get_all(c, c2):
    """Some of these queues are on other shards than their consumer's connection. RabbitMQ, too, sends only some 200
    messages ahead."""
    ch, other = c.channel(), c2.channel()
    queues = [ch.queue(unique(), exclusive=False, arguments={"x-max-length": 10}) for _ in range(4)]
    for queue in queues:
        other.consume(queue, no_ack=True)
    for queue in queues:
        publish(ch, queue, *range(150))
        eq([int(got.body) for got in other.deliveries(150)], list(range(150)))
        ch.rpc("queue.delete", queue=queue)


@check
def the_newest_are_refused(ch):
    queue = ch.queue(arguments={"x-max-length": 2, "x-overflow": "reject-publish"})
    ch.rpc("confirm.select")
    publish(ch, queue, *range(4))
    eq(answers(ch, 4), ["ack", "ack", "nack", "nack"])
    eq(bodies(ch, queue), [0, 1])


@check
def refused_without_confirms_is_dropped(ch):
    queue = ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    publish(ch, queue, *range(4))
    eq(bodies(ch, queue), [0])


@check
def refused_by_one_of_two_queues(ch):
    full = ch.queue(arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
    free = ch.queue()
    for queue in full, free:
        ch.bind(queue, "amq.fanout")
    ch.rpc("confirm.select")
    ch.publish("amq.fanout", "", "1")
    eq(answers(ch, 1), ["nack"])
    eq(ch.count(free), 1)


@check
def a_message_that_expires_makes_room(ch):
    queue = ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    ch.rpc("confirm.select")
    ch.publish("", queue, "1", {"expiration": "50"})
    ch.confirms(1)
    until(lambda: ch.count(queue) == 0)
    publish(ch, queue, 2)
    eq(bodies(ch, queue), [2])


@check
def values(ch):
    invalid = "PRECONDITION_FAILED - invalid arg '%s' for queue 'q' in vhost '/': %s"
    for argument, value, detail in (
        ("x-max-length", -1, "{value_negative,-1}"),
        ("x-max-length", "1", '"expected integer, got longstr"'),
        ("x-max-length-bytes", -1, "{value_negative,-1}"),
        ("x-overflow", "drop-tail", "invalid_overflow"),
        ("x-overflow", 1, "{unacceptable_type,signedint}"),
    ):
        ch.refused(406, invalid % (argument, detail), "queue.declare", queue="q", arguments={argument: value})


@check
def a_limit_is_compared(ch):
    name = ch.queue(unique(), arguments={"x-max-length": 1}, exclusive=True)
    ch.refused(
        406,
        f"PRECONDITION_FAILED - inequivalent arg 'x-max-length' for queue '{name}' in vhost '/': received '2' but current is '1'",
        "queue.declare",
        queue=name,
        exclusive=True,
        arguments={"x-max-length": 2},
    )


main()
