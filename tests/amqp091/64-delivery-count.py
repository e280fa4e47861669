# SPDX-License-Identifier: Apache-2.0
# Quorum queues count how often a message came back: consumers see it, and beyond x-delivery-limit the message is given up.
from crowd import sharded_port
from harness import *


def declare(ch, **arguments):
    """The caller deletes it."""
    return ch.queue(unique(), exclusive=False, durable=True, arguments={"x-queue-type": "quorum", **arguments})


def count_of(message):
    return message.props.get("headers", {}).get("x-delivery-count")


def again(ch, count):
    """The next delivery is the same message, which came back so often."""
    got = ch.delivery()
    eq((count_of(got), got.redelivered), (count, True))
    return got


@check
def each_return_counts(ch):
    queue = declare(ch)
    ch.consume(queue)
    ch.publish("", queue, "x")
    got = ch.delivery()
    eq((count_of(got), got.redelivered), (None, False))
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    got = again(ch, 1)
    ch.send("basic.nack", delivery_tag=got.delivery_tag, requeue=True)
    got = again(ch, 2)
    ch.rpc("basic.recover", requeue=True)
    got = again(ch, 3)
    eq(got.body, b"x")
    ch.ack(got.delivery_tag)
    ch.rpc("queue.delete", queue=queue)


@check
def the_end_of_a_channel_or_connection_counts(ch, other):
    queue = declare(ch)
    ch.consume(queue)
    ch.publish("", queue, "x")
    ch.delivery()
    ch.rpc("channel.close", reply_code=200, reply_text="", class_id=0, method_id=0)
    dropped = connect()
    first = dropped.channel()
    first.consume(queue)
    again(first, 1)
    dropped.close()
    other.consume(queue, no_ack=True)
    again(other, 2)
    other.rpc("queue.delete", queue=queue)


@check
def got_messages_count(ch):
    queue = declare(ch)
    ch.publish("", queue, "x")
    for count in None, 1, 2:
        got = until(lambda: ch.get(queue, no_ack=False))
        eq((count_of(got), got.redelivered), (count, count is not None))
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    got = until(lambda: ch.get(queue))
    eq(count_of(got), 3)
    ch.rpc("queue.delete", queue=queue)


@check
def other_properties_stay(ch):
    queue = declare(ch)
    ch.consume(queue)
    headers = {"a": [1, "two"], "x-delivery-count": "mine", "z": {"b": None}}
    props = {"content_type": "text/plain", "priority": 3, "correlation_id": "c", "timestamp": 5, "delivery_mode": 2}
    ch.publish("", queue, "x", {**props, "headers": headers})
    got = ch.delivery()
    eq(got.props["headers"], headers)
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    eq(ch.delivery().props, {**props, "headers": {**headers, "x-delivery-count": 1}})
    ch.rpc("queue.delete", queue=queue)


@check
def other_queues_do_not_see_it(ch):
    """Small bodies and those of many frames, which all queues of a message share."""
    exchange = ch.exchange(unique(), "fanout")
    queues = quorum, classic, second = declare(ch), ch.queue(), declare(ch)
    for queue in queues:
        ch.bind(queue, exchange)
    for size in 10, 1_000_000:
        ch.publish(exchange, "", b"x" * size, {"headers": {"a": 1}})
        got = until(lambda: ch.get(quorum, no_ack=False))
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
        again = until(lambda: ch.get(quorum))
        eq((again.body, again.props["headers"]), (b"x" * size, {"a": 1, "x-delivery-count": 1}))
        for queue in classic, second:
            got = until(lambda: ch.get(queue))
            eq((got.body, count_of(got)), (b"x" * size, None))
    for queue in queues:
        ch.rpc("queue.delete", queue=queue)


@check
def classic_queues_do_not_count(ch):
    queue = ch.queue()
    ch.consume(queue)
    ch.publish("", queue, "x")
    ch.send("basic.reject", delivery_tag=ch.delivery().delivery_tag, requeue=True)
    got = ch.delivery()
    eq((got.redelivered, got.props), (True, {}))


@check
def classic_queues_count_for_a_limit(ch):
    """RabbitMQ refuses the argument."""
    if not TOKKI:
        skip("RabbitMQ refuses the argument")
    letters = ch.queue()
    arguments = {"x-delivery-limit": 2, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters}
    queue = ch.queue(arguments=arguments)
    ch.consume(queue)
    ch.publish("", queue, "poison")
    got = ch.delivery()
    for count in 1, 2:
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
        got = again(ch, count)
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    letter = until(lambda: ch.get(letters))
    eq((letter.body, letter.props["headers"]["x-death"][0]["reason"]), (b"poison", "delivery_limit"))


@check
def beyond_the_limit_a_message_is_gone(ch):
    queue = declare(ch, **{"x-delivery-limit": 2})
    ch.consume(queue)
    ch.publish("", queue, "poison")
    ch.publish("", queue, "good")
    got, good = ch.deliveries(2)
    for count in 1, 2:
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
        got = again(ch, count)
        eq(got.body, b"poison")
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    ch.quiet(queue)
    ch.send("basic.reject", delivery_tag=good.delivery_tag, requeue=True)
    eq(again(ch, 1).body, b"good")
    ch.rpc("queue.delete", queue=queue)


@check
def it_becomes_a_dead_letter(ch):
    letters = ch.queue()
    queue = declare(
        ch, **{"x-delivery-limit": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters}
    )
    ch.consume(queue)
    ch.publish("", queue, "x")
    for _ in range(2):
        ch.send("basic.reject", delivery_tag=ch.delivery().delivery_tag, requeue=True)
    letter = until(lambda: ch.get(letters))
    death = letter.props["headers"]["x-death"][0]
    eq((letter.body, death["reason"], death["queue"], death["count"]), (b"x", "delivery_limit", queue, 1))
    ch.rpc("queue.delete", queue=queue)


@check
def a_limit_of_another_type_is_none(ch):
    queue = declare(ch, **{"x-delivery-limit": "1"})
    ch.consume(queue)
    ch.publish("", queue, "x")
    for _ in range(3):
        got = ch.delivery()
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    again(ch, 3)
    ch.rpc("queue.delete", queue=queue)


@check
def a_limit_of_zero(ch):
    queue = declare(ch, **{"x-delivery-limit": 0})
    ch.publish("", queue, "x")
    got = until(lambda: ch.get(queue, no_ack=False))
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    ch.quiet(queue)
    eq(ch.get(queue), None)
    ch.rpc("queue.delete", queue=queue)


@check
def declared_again(ch):
    name = declare(ch, **{"x-delivery-limit": 5})
    text = (
        f"PRECONDITION_FAILED - inequivalent arg 'x-delivery-limit' for queue '{name}' in vhost '/': "
        "received '6' but current is '5'"
    )
    arguments = {"x-queue-type": "quorum", "x-delivery-limit": 6}
    ch.refused(406, text, "queue.declare", queue=name, durable=True, arguments=arguments)
    ch.rpc("queue.delete", queue=name)


@check
def consumers_on_other_shards():
    with sharded_port() as port:
        owner = connect(port=port).channel()
        for _ in range(4):
            queue = declare(owner, **{"x-delivery-limit": 3})
            owner.publish("", queue, "x" * 20000)
            owner.publish("", queue, "y")
            for count in None, 1, 2, 3:
                ch = connect(port=port).channel()
                ch.queue()  # of its own: its connection stays where it is
                ch.consume(queue)
                eq([(len(m.body), count_of(m)) for m in ch.deliveries(2)], [(20000, count), (1, count)])
                ch.c.end()
            until(lambda: owner.count(queue) == 0)
            owner.quiet(queue)
            owner.rpc("queue.delete", queue=queue)


main()
