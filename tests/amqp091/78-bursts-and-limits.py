# SPDX-License-Identifier: Apache-2.0
# A burst that fills a consumer's socket loses nothing to a TTL of 0 or a length limit, if its prefetch has room.
import contextlib
import time

from harness import check, connect, eq, main, only, skip, unique, until

BURST = 60
BODY_BYTES = 400_000
WAIT_S = 2
# Connections are spread over the worker threads, so some consumers are on their queue's thread and some are not.
ATTEMPTS = 3


def burst_to_idle_consumer(ch, arguments, props=None, prefetch=BURST):
    """Returns the queue and its consumer, which has read nothing yet. The broker may have refused some messages."""
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    consumer = connect().channel()
    consumer.rpc("basic.qos", prefetch_count=prefetch)
    consumer.consume(queue)
    publisher = connect().channel()
    publisher.rpc("confirm.select")
    for number in range(BURST):
        publisher.publish("", queue, bytes([number]) * BODY_BYTES, props)
    unanswered = set(range(1, BURST + 1))
    while unanswered:
        answer = publisher.wait("basic.ack", "basic.nack")
        unanswered -= set(range(answer.delivery_tag + 1)) if answer.multiple else {answer.delivery_tag}
    publisher.c.end()
    return queue, consumer


def read_in_time(consumer, count, began, acks=False):
    """Returns the numbers of at most `count` deliveries. It skips the check if the wait may have ended meanwhile."""
    found = []
    with contextlib.suppress(TimeoutError):
        while len(found) < count:
            delivery = consumer.delivery(patience=WAIT_S)
            found.append(delivery.body[0])
            if acks:
                consumer.ack(delivery.delivery_tag)
            if time.monotonic() > began + WAIT_S:
                skip("the machine was too slow to read the burst in time")
    return found


def arrives_whole(ch, arguments, props=None):
    for _ in range(ATTEMPTS):
        began = time.monotonic()
        queue, consumer = burst_to_idle_consumer(ch, arguments, props)
        eq(read_in_time(consumer, BURST, began), list(range(BURST)))
        consumer.c.end()
        ch.rpc("queue.delete", queue=queue)


@check
def with_a_ttl_of_0(ch):
    arrives_whole(ch, {"x-message-ttl": 0})


@check
def with_an_expiration_of_0(ch):
    arrives_whole(ch, {}, {"expiration": "0"})


@check
def with_a_small_length_limit(ch):
    arrives_whole(ch, {"x-max-length": 5})


@check
def with_a_small_limit_of_bytes(ch):
    arrives_whole(ch, {"x-max-length-bytes": 2 * BODY_BYTES})


@check
def with_a_limit_that_refuses(ch):
    for limit in {"x-max-length": 5}, {"x-max-length-bytes": 2 * BODY_BYTES}:
        arrives_whole(ch, {**limit, "x-overflow": "reject-publish"})


@check
def in_a_quorum_queue(ch):
    arrives_whole(ch, {"x-queue-type": "quorum", "x-message-ttl": 0})


@only("tokkimq")
def a_consumer_that_never_reads_lifts_no_limit(ch):
    """RabbitMQ keeps the burst in its buffers."""
    stalled = [burst_to_idle_consumer(ch, arguments) for arguments in ({"x-message-ttl": 0}, {"x-max-length": 5})]
    until(lambda: [ch.count(queue) for queue, _ in stalled] == [0, 5])
    limited, _ = stalled[1]
    for _ in range(10):
        ch.publish("", limited, "late")
    eq(ch.count(limited), 5)


@check
def nothing_waits_for_a_consumer_whose_prefetch_is_used_up(ch):
    for arguments, left in ({"x-message-ttl": 0}, 0), ({"x-max-length": 5}, 5):
        queue, _consumer = burst_to_idle_consumer(ch, arguments, prefetch=1)
        eq(ch.count(queue), left)


@only("tokkimq")
def only_as_many_as_the_prefetch_takes_are_spared(ch):
    room = BURST // 2
    for arguments, left in (
        ({"x-message-ttl": 0}, 0),
        ({"x-message-ttl": 100, "x-max-length": BURST}, 0),
        ({"x-max-length": 2}, 2),
        ({"x-max-length": 2, "x-overflow": "reject-publish"}, 2),
    ):
        began = time.monotonic()
        queue, consumer = burst_to_idle_consumer(ch, arguments, prefetch=room)
        if "x-message-ttl" in arguments:
            time.sleep(0.3)  # The TTL passes, and nothing shows that.
            eq(ch.get(queue), None)
        eq(len(read_in_time(consumer, BURST, began, acks=True)), room + left)


@only("tokkimq")
def a_queue_with_a_rate_limit_spares_nothing(ch):
    arguments = {"x-max-length": 2, "x-overflow": "reject-publish", "x-rate-limit": 1000, "x-rate-burst": 1000}
    queue, _consumer = burst_to_idle_consumer(ch, arguments)
    assert ch.count(queue) <= 2


@check
def a_second_consumer_ends_nothing(ch):
    began = time.monotonic()
    queue, first = burst_to_idle_consumer(ch, {"x-max-length": 2}, prefetch=BURST)
    second = connect().channel()
    second.rpc("basic.qos", prefetch_count=1)
    second.consume(queue)
    found = read_in_time(first, BURST - 1, began)
    eq(found[:2], [0, 1])
    eq(len(set(found)), BURST - 1)


main()
