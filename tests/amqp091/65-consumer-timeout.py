# SPDX-License-Identifier: Apache-2.0
# consumer_timeout and x-consumer-timeout: a delivery that is not acknowledged for too long closes its channel, and the message is there for others.
from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("RabbitMQ looks once a minute")

TEXT = (
    "PRECONDITION_FAILED - delivery acknowledgement on channel 1 timed out. Timeout value used: 1000 ms. "
    "This timeout value can be configured, see consumers doc guide to learn more"
)
TIMEOUT_MS = int(1000 * SLOWNESS)
os.environ["RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS"] = f"-rabbit consumer_timeout {TIMEOUT_MS}"
broker = TokkiMQ()


def opened():
    return connect(port=broker.port).channel()


@check
def who_hangs_is_closed():
    ch, busy = opened(), opened()
    queue = ch.queue(unique(), exclusive=False)
    for body in "ab":
        ch.publish("", queue, body)
    ch.rpc("basic.qos", prefetch_count=1)
    began = time.monotonic()
    ch.consume(queue)
    eq(ch.delivery().body, b"a")
    busy.rpc("basic.qos", prefetch_count=1)
    busy.consume(queue)
    got = busy.delivery()
    while got.body == b"b":  # this one acknowledges in time, however often it gets a message
        time.sleep(0.2)
        busy.ack(got.delivery_tag)
        busy.publish("", queue, "b")
        got = busy.delivery()
    assert time.monotonic() - began > 0.9 * SLOWNESS
    eq((got.body, got.redelivered), (b"a", True))
    ch.closed(406, TEXT.replace("1000 ms", f"{TIMEOUT_MS} ms"), None)
    busy.ack(got.delivery_tag)
    busy.rpc("queue.delete", queue=queue)


@check
def who_has_nothing_stays():
    ch = opened()
    ch.consume(ch.queue())
    time.sleep(1.6 * SLOWNESS)
    ch.rpc("basic.qos", prefetch_count=1)


def hangs(ch, **arguments):
    queue = ch.queue(arguments=arguments)
    ch.publish("", queue, "x")
    ch.consume(queue)
    ch.delivery()
    return queue


@check
def a_queue_has_its_own():
    ch = opened()
    hangs(ch, **{"x-consumer-timeout": 300})
    ch.closed(406, TEXT.replace("1000 ms", "300 ms"), None)


@check
def also_a_longer_one():
    ch = opened()
    queue = hangs(ch, **{"x-consumer-timeout": 100_000})
    time.sleep(1.6 * SLOWNESS)
    eq(ch.count(queue), 0)


def consumer_hangs(ch, timeout):
    ch.publish("", queue := ch.queue(arguments={"x-consumer-timeout": 100}), "x")
    tag = ch.consume(queue, arguments={"x-consumer-timeout": timeout})
    ch.delivery()
    return tag


@check
def a_consumer_has_its_own_which_outlives_it_and_masks_no_other():
    for hang in lambda: consumer_hangs(ch, 500), lambda: hangs(ch, **{"x-consumer-timeout": 500}):
        ch = opened()
        ch.rpc("basic.cancel", consumer_tag=consumer_hangs(ch, 1_000_000))
        hang()
        ch.closed(406, TEXT.replace("1000 ms", "500 ms"), None)


@check
def a_stream_has_none_and_masks_no_other():
    ch = opened()
    stream = ch.queue(unique(), durable=True, exclusive=False, arguments={"x-queue-type": "stream"})
    ch.rpc("basic.qos", prefetch_count=1)
    for arguments in {}, {"x-consumer-timeout": 1}:
        ch.consume(stream, arguments=arguments)
    ch.publish("", stream, "x")
    ch.deliveries(2)
    hangs(ch, **{"x-consumer-timeout": 300})
    ch.closed(406, TEXT.replace("1000 ms", "300 ms"), None)


@check
def a_late_delivery_is_found_behind_very_many():
    """So many are not walked at each look."""
    ch = opened()
    queue = ch.queue()
    for _ in range(20_000):
        ch.publish("", queue, "")
    ch.consume(queue, arguments={"x-consumer-timeout": 1_000_000})
    ch.deliveries(20_000)
    consumer_hangs(ch, 1)
    ch.closed(406, TEXT.replace("1000 ms", "1 ms"), None)


with broker:
    main()
