# SPDX-License-Identifier: Apache-2.0
# In a quorum queue without a delivery limit a requeued message goes behind those that wait.
import time

from harness import by_level, check, eq, main, only, unique, until


def filled(ch, bodies, arguments=None, props=None):
    arguments = {"x-queue-type": "quorum", **by_level({}, {"x-delivery-limit": -1}), **(arguments or {})}
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    for body in bodies:
        ch.publish("", queue, body, props)
    until(lambda: ch.count(queue) == len(bodies))
    return queue


def requeue_first(ch, queue, method="basic.nack"):
    count = ch.count(queue)
    ch.send(method, delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=True)
    until(lambda: ch.count(queue) == count)


@check
def it_goes_behind_older_messages_and_before_newer_ones(ch):
    queue = filled(ch, "abc")
    requeue_first(ch, queue)
    ch.publish("", queue, "d")
    until(lambda: ch.count(queue) == 4)
    requeue_first(ch, queue, "basic.reject")
    eq(ch.drain(queue), list("cadb"))


@check
def messages_that_always_fail_take_turns(ch):
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(filled(ch, "XYab"))
    for body in "XYabXYXY":
        eq((got := ch.delivery()).body.decode(), body)
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=body.isupper())


@check
def it_stays_first_with_a_limit_and_when_its_channel_ends(ch, other):
    requeue_first(ch, queue := filled(ch, "ab", {"x-delivery-limit": 5}))
    eq(ch.drain(queue), ["a", "b"])
    other.get(queue := filled(ch, "ab"), no_ack=False)
    other.close()
    until(lambda: ch.count(queue) == 2)
    eq(ch.drain(queue), ["a", "b"])


@check
def a_purge_and_the_length_limit_find_it(ch):
    requeue_first(ch, queue := filled(ch, "abc"))
    eq((ch.rpc("queue.purge", queue=queue).message_count, ch.drain(queue)), (3, []))
    requeue_first(ch, queue := filled(ch, "abc", {"x-max-length": 3}))
    ch.rpc("confirm.select")
    ch.publish("", queue, "d")
    ch.confirms(1)
    eq(ch.drain(queue), list("cad"))


@only("tokkimq")
def a_message_group_keeps_its_order(ch):
    requeue_first(ch, queue := filled(ch, "abc", {"x-message-group": "g"}, {"headers": {"g": "1"}}))
    eq(ch.drain(queue), list("abc"))


@only("tokkimq")
def a_message_that_was_delayed_blocks_nothing(ch):
    queue = filled(ch, "X", props={"headers": {"x-opt-delivery-time": int(time.time() * 1000) + 200}})
    ch.publish("", queue, "a")
    until(lambda: ch.count(queue) == 2)
    requeue_first(ch, queue)
    ch.consume(queue)
    eq([got.body for got in ch.deliveries(2)], [b"a", b"X"])


main()
