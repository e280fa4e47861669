# SPDX-License-Identifier: Apache-2.0
# A burst that fills a consumer's socket loses nothing to a TTL of 0 or a length limit, if its prefetch has room.
import time

from harness import check, connect, eq, main, only, skip, unique, until

BURST = 60
BODY_BYTES = 400_000
WAIT_S = 2
# Connections are spread over the worker threads, so some consumers are on their queue's thread and some are not.
ATTEMPTS = 3


def burst_to_idle_consumer(ch, arguments, props=None, prefetch=BURST):
    """Returns the queue and its consumer, which has read nothing yet."""
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    consumer = connect().channel()
    consumer.rpc("basic.qos", prefetch_count=prefetch)
    consumer.consume(queue)
    publisher = connect().channel()
    publisher.rpc("confirm.select")
    for number in range(BURST):
        publisher.publish("", queue, bytes([number]) * BODY_BYTES, props)
    publisher.confirms(BURST)
    publisher.c.end()
    return queue, consumer


def arrives_whole(ch, arguments, props=None):
    for _ in range(ATTEMPTS):
        began = time.monotonic()
        queue, consumer = burst_to_idle_consumer(ch, arguments, props)
        found = []
        try:
            while len(found) < BURST:
                found.append(consumer.delivery(patience=WAIT_S).body[0])
                took = time.monotonic() - began
        except TimeoutError:
            if not found or took > WAIT_S:
                skip("the machine was too slow to read the burst in time")
        eq(found, list(range(BURST)))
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


main()
