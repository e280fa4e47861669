# SPDX-License-Identifier: Apache-2.0
# Streams over AMQP 0-9-1: where a consumer begins, filters, acks as credit, and what a stream refuses.
import re
import time

from codec import Tagged
from harness import *
from streams import *


def filled(ch):
    name = declare(ch, unique())
    append(ch, name, [b"0", b"1", b"2"])
    append(ch, name, [b"3"])
    return name


@check
def reading_takes_nothing_away(ch):
    name = filled(ch)
    for _ in range(2):
        eq(read(ch, name, "first", 4), [(i, b"%d" % i) for i in range(4)])
    until(lambda: ch.count(name) == 4)


@check
def a_consumer_begins_where_it_says(ch):
    name = filled(ch)
    for offset, first in (2, 2), (0, 0), ("last", 3), ("1h", 0), (Tagged("T", int(time.time()) - 3600), 0):
        eq(read(ch, name, offset, 1)[0][0], first, offset)


@check
def next_is_the_default_and_the_end_of_all_offsets(ch):
    name = filled(ch)
    for offset in None, "next", Tagged("T", int(time.time()) + 3600):
        subscribe(ch, name, offset)
    append(ch, name, [b"new"])
    eq(receive(ch, 3), [(4, b"new")] * 3)


@check
def an_offset_behind_the_end_skips_nothing(ch):
    subscribe(ch, name := filled(ch), 5)
    append(ch, name, [b"4", b"5"])
    eq(receive(ch, 1)[0][0], by_target(5, 4))


@check
def properties_and_names_come_back(ch):
    name = declare(ch, unique())
    ch.bind(name, "amq.topic", name + ".*")
    props = {"content_type": "a/b", "message_id": "m", "correlation_id": "c", "app_id": "x", "delivery_mode": 2}
    subscribe(ch, name, "first")
    ch.publish("amq.topic", name + ".k", b"body", {**props, "headers": {"n": 7, "s": "text"}})
    got = ch.delivery()
    eq((got.exchange, got.routing_key, got.body, got.redelivered), ("amq.topic", name + ".k", b"body", False))
    eq({key: got.props[key] for key in props}, props)
    eq(got.props["headers"]["n"], 7)


@check
def any_settle_is_credit_and_nothing_comes_again(ch):
    name = declare(ch, unique())
    for body in b"0", b"1", b"2":
        append(ch, name, [body])
    subscribe(ch, name, "first", prefetch=1)
    first = ch.delivery()
    ch.quiet(name)
    ch.ack(first.delivery_tag)
    ch.send("basic.nack", delivery_tag=ch.delivery().delivery_tag, requeue=True)
    eq(ch.delivery().body, b"2")


@check
def filters_pass_over_chunks(ch):
    name = declare(ch, unique())
    for value in "red", "green", None, "blue", "red":
        append(ch, name, [b""], {"headers": {"x-stream-filter-value": value}} if value else None)
    for wanted, more in (
        ([0, 4], {"filter": "red"}),
        ([1, 3], {"filter": ["blue", "green"]}),
        ([2, 3], {"filter": "blue", "match_unfiltered": True}),
    ):
        eq([offset for offset, _ in read(ch, name, "first", 2, **more)], wanted)


@only("tokkimq")
def the_first_offset_can_be_chosen(ch):
    name = declare(ch, unique(), stream_initial_offset=5000)
    append(ch, name, [b"a", b"b"])
    eq((read(ch, name, "first", 2), ch.count(name)), ([(5000, b"a"), (5001, b"b")], 2))


@check
def transactions_and_dead_letters_reach_a_stream(ch, ch2):
    name = declare(ch, unique())
    dead = {"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": name}
    source = unique()
    ch.queue(source, arguments=dead)
    ch2.rpc("tx.select")
    for body, end in (b"no", "tx.rollback"), (b"yes", "tx.commit"):
        ch2.publish("", name, body)
        ch2.rpc(end)
    ch.publish("", source, b"dead")
    eq(read(ch, name, "first", 2), [(0, b"yes"), (1, b"dead")])


@only("tokkimq")
def deletion_cancels_consumers(ch, other):
    name = filled(ch)
    tag = subscribe(other, name)
    eq(ch.rpc("queue.delete", queue=name).message_count, 4)
    eq(other.wait("basic.cancel").consumer_tag, tag)
    eq(ch.count(declare(ch, name)), 0)


@check
def what_a_stream_cannot_do(ch):
    name = declare(ch, unique())
    queue = f"queue '{name}' in vhost '/'"
    for method in "basic.get", "queue.purge":
        text = f"NOT_IMPLEMENTED - {method} not supported by stream queues {queue}"
        connect().channel().kills(540, text, method, queue=name)
    text = f"PRECONDITION_FAILED - consumer prefetch count is not set for stream {queue}"
    ch.refused(406, text, "basic.consume", queue=name)
    ch.rpc("basic.qos", prefetch_count=1)
    text = f"NOT_IMPLEMENTED - automatic acknowledgement not supported by stream {queue}"
    ch.kills(540, text, "basic.consume", queue=name, no_ack=True)


@check
def wrong_arguments_of_consumers(ch):
    name, classic = declare(ch, unique()), unique()
    ch.queue(classic)
    for queue, value, rest in (
        (classic, "first", " of queue type rabbit_classic_queue"),
        (name, "soon", ': {invalid_stream_offset_arg,{longstr,<<"soon">>}}'),
    )[: by_target(1, 2)]:  # RabbitMQ answers the second with 541
        ch.rpc("basic.qos", prefetch_count=1)
        text = f"PRECONDITION_FAILED - invalid arg 'x-stream-offset' for queue '{queue}' in vhost '/'{rest}"
        ch.refused(406, text, "basic.consume", queue=queue, arguments={"x-stream-offset": value})


@check
def wrong_declarations(ch):
    name = unique()
    queue = f"queue '{name}' in vhost '/'"
    for text, durable, more in (
        (f"invalid property 'non-durable' for {queue}", False, {}),
        (f"invalid arg 'x-max-length' for {queue} of queue type rabbit_stream_queue", True, {"max_length": 1}),
        (f"invalid arg 'x-max-age' for {queue}: invalid_max_age", True, {"max_age": "1w"}),
    ):
        text = "PRECONDITION_FAILED - " + text
        ch.refused(406, text, "queue.declare", queue=name, durable=durable, arguments=arguments_of(**more))
    declare(ch, name, max_age="1D")
    text = re.compile("inequivalent arg 'x-max-age'")
    ch.refused(406, text, "queue.declare", queue=name, durable=True, arguments=STREAM)


main()
