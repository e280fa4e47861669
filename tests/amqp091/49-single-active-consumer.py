# SPDX-License-Identifier: Apache-2.0
# x-single-active-consumer: one consumer gets everything, the next takes over when it has gone.
from crowd import sharded_port
from harness import *

SINGLE = {"x-single-active-consumer": True}
CLASSIC = SINGLE
QUORUM = {**SINGLE, "x-queue-type": "quorum"}


def declare(ch, arguments):
    """A queue that several connections use; the caller deletes it."""
    return ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)


def publish(ch, queue, *bodies):
    for body in bodies:
        ch.publish("", queue, body)


def bodies(deliveries):
    return [m.body.decode() for m in deliveries]


def for_both_types(function):
    """Two checks, one with each type of queue."""

    def make(arguments, name):
        def run(ch, other):
            queue = declare(ch, arguments)
            function(ch, other, queue)
            connect().channel().rpc("queue.delete", queue=queue)

        run.__name__ = f"{function.__name__}_{name}"
        return check(run)

    make(CLASSIC, "classic")
    make(QUORUM, "quorum")


@for_both_types
def the_first_gets_everything(ch, other, queue):
    ch.consume(queue, "a")
    ch.consume(queue, "b")
    other.consume(queue, "c")
    publish(ch, queue, *"123456")
    eq({m.consumer_tag for m in ch.deliveries(6)}, {"a"})
    other.quiet()
    of_quorum = by_target(1, 3)  # RabbitMQ's quorum queues leave out those that wait
    assert ch.rpc("queue.declare", queue=queue, passive=True).consumer_count in (3, of_quorum)


@for_both_types
def no_other_helps_a_full_one(ch, other, queue):
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue, "a")
    other.consume(queue, "b")
    publish(ch, queue, *"123")
    first = ch.delivery()
    other.quiet()
    until(lambda: other.count(queue) == 2)
    ch.ack(first.delivery_tag)
    eq(ch.delivery().body, b"2")


@for_both_types
def cancelled_ones_are_followed_in_order(ch, other, queue):
    for tag in "abc":
        ch.consume(queue, tag)
    other.consume(queue, "d")
    ch.rpc("basic.cancel", consumer_tag="b")
    for tag in "ac":
        publish(ch, queue, tag)
        eq(ch.delivery().consumer_tag, tag)
        ch.rpc("basic.cancel", consumer_tag=tag)
    publish(ch, queue, "d")
    eq(other.delivery().body, b"d")


@for_both_types
def a_cancelled_one_keeps_its_messages(ch, other, queue):
    ch.consume(queue, "a")
    publish(ch, queue, *"12")
    ch.deliveries(2)
    other.consume(queue, "b")
    ch.rpc("basic.cancel", consumer_tag="a")
    publish(ch, queue, "3")
    eq(other.delivery().body, b"3")
    ch.ack(1)
    ch.send("basic.reject", delivery_tag=2, requeue=True)
    again = other.delivery()
    eq((again.body, again.redelivered), (b"2", True))


@for_both_types
def a_closed_channel_gives_everything_back_in_order(ch, other, queue):
    ch.rpc("basic.qos", prefetch_count=3)
    ch.consume(queue, "a")
    other.consume(queue, "b")
    publish(ch, queue, *"12345")
    ch.deliveries(3)
    ch.rpc("channel.close", reply_code=200, reply_text="", class_id=0, method_id=0)
    got = other.deliveries(5)
    eq(bodies(got), list("12345"))
    eq([m.redelivered for m in got], [True] * 3 + [False] * 2)


@for_both_types
def a_transaction_without_a_commit(ch, other, queue):
    ch.rpc("tx.select")
    ch.consume(queue, "a")
    other.consume(queue, "b")
    publish(other, queue, *"12")
    first, _ = ch.deliveries(2)
    ch.ack(first.delivery_tag)
    ch.c.close()
    eq(bodies(other.deliveries(2)), ["1", "2"])


@check
def priorities_decide_who_is_next(ch, other):
    queue = declare(ch, CLASSIC)
    ch.consume(queue, "first")
    ch.consume(queue, "low", arguments={"x-priority": -1})
    ch.consume(queue, "high", arguments={"x-priority": 5})
    ch.consume(queue, "default")
    publish(ch, queue, "x")
    eq(ch.delivery().consumer_tag, "first")
    for before, after in ("first", "high"), ("high", "default"), ("default", "low"):
        ch.rpc("basic.cancel", consumer_tag=before)
        publish(ch, queue, "x")
        eq(ch.delivery().consumer_tag, after)
    ch.rpc("queue.delete", queue=queue)


@check
def a_higher_priority_takes_over_a_quorum_queue(ch, other):
    queue = declare(ch, QUORUM)
    ch.consume(queue, "low")
    publish(ch, queue, "1")
    first = ch.delivery()
    ch.consume(queue, "high", arguments={"x-priority": 5})
    publish(ch, queue, "2")
    if TARGET == "rabbitmq3":
        eq(ch.delivery().consumer_tag, "low")
    else:
        ch.quiet()  # "low" gets no more, and "high" waits until it has settled all
        ch.ack(first.delivery_tag)
        second = ch.delivery()
        eq((second.body, second.consumer_tag), (b"2", "high"))
    ch.rpc("queue.delete", queue=queue)


@check
def exclusive_consumers(ch):
    queue = declare(ch, CLASSIC)
    text = f"ACCESS_REFUSED - queue '{queue}' in vhost '/' in exclusive use"
    ch.refused(403, text, "basic.consume", queue=queue, exclusive=True)
    ch.rpc("queue.delete", queue=queue)
    queue = declare(ch, QUORUM)
    ch.consume(queue, exclusive=True)  # ignored, as in all quorum queues
    ch.rpc("queue.delete", queue=queue)


@check
def get(ch):
    queue = declare(ch, CLASSIC)
    ch.consume(queue, "a")
    ch.rpc("basic.cancel", consumer_tag="a")
    publish(ch, queue, "x")
    eq(until(lambda: ch.get(queue)).body, b"x")
    ch.rpc("queue.delete", queue=queue)
    queue = declare(ch, QUORUM)
    kind = '<<"quorum">>' if TARGET == "rabbitmq4" else "quorum"
    text = (
        f"RESOURCE_LOCKED - cannot obtain access to locked queue '{queue}' in vhost '/'. basic.get operations are not "
        f"supported by {kind} queues with single active consumer"
    )
    ch.refused(405, text, "basic.get", queue=queue)
    ch.rpc("queue.delete", queue=queue)


@check
def bad_values_and_redeclaring(ch):
    name = unique()
    text = f"PRECONDITION_FAILED - invalid arg 'x-single-active-consumer' for queue '{name}' in vhost '/': "
    for value, kind in ("yes", "longstr"), (1, "signedint"):
        ch.refused(
            406,
            f"{text}{{unacceptable_type,{kind}}}",
            "queue.declare",
            queue=name,
            arguments={"x-single-active-consumer": value},
        )
    ch.queue(name, arguments={"x-single-active-consumer": False}, exclusive=True)
    ch.consume(name, "a")
    ch.consume(name, "b")
    publish(ch, name, *"12")
    eq(sorted(m.consumer_tag for m in ch.deliveries(2)), ["a", "b"])
    text = (
        f"PRECONDITION_FAILED - inequivalent arg 'x-single-active-consumer' for queue '{name}' in vhost '/': "
        "received 'true' but current is 'false'"
    )
    ch.refused(406, text, "queue.declare", queue=name, exclusive=True, arguments=SINGLE)


@only("tokkimq")
def consumers_on_other_shards():
    """Connections come and go, each with messages that it has not settled: the next has all of them, in order."""
    with sharded_port() as port:
        owner = connect(port=port).channel()
        for arguments in [CLASSIC, QUORUM] * 4:
            queue = declare(owner, arguments)
            publish(owner, queue, *map(str, range(400)))
            consumers = []
            for _ in range(5):
                ch = connect(port=port).channel()
                ch.queue()  # of its own: its connection stays where it is
                ch.rpc("basic.qos", prefetch_count=10)
                ch.consume(queue)
                consumers.append(ch)
            done = 0
            for i, ch in enumerate(consumers, 1):
                for _ in range(20):
                    got = ch.delivery()
                    eq(int(got.body), done)
                    ch.ack(got.delivery_tag)
                    done += 1
                for later in consumers[i:]:
                    later.quiet()
                ch.c.end()
            owner.rpc("queue.delete", queue=queue)


main()
