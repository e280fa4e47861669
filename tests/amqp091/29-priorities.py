# SPDX-License-Identifier: Apache-2.0
# x-max-priority: the highest priority first, each in its order; what comes back stands at its old place of its priority.
from harness import *


def queue_of(ch, most, *priorities, **args):
    """A queue with a message for each priority (None: without one), whose bodies are "priority:number"."""
    queue = ch.queue(arguments={"x-max-priority": most, **args})
    put(ch, queue, *priorities)
    return queue


def send(ch, queue, *priorities, **props):
    for i, priority in enumerate(priorities):
        given = {} if priority is None else {"priority": priority}
        ch.publish("", queue, f"{priority}:{i}", {**given, **props})


def put(ch, queue, *priorities):
    """Nobody takes them meanwhile."""
    count = ch.count(queue) + len(priorities)
    send(ch, queue, *priorities)
    until(lambda: ch.count(queue) == count)


def rest(ch, queue):
    got = []
    while (m := ch.get(queue)) is not None:
        got.append(m.body.decode())
    return got


@check
def highest_first(ch):
    queue = queue_of(ch, 5, 1, 3, 0, 5, 3, 1, 5)
    eq(ch.count(queue), 7)
    eq(rest(ch, queue), ["5:3", "5:6", "3:1", "3:4", "1:0", "1:5", "0:2"])
    eq(ch.count(queue), 0)


@check
def above_the_maximum_and_absent(ch):
    queue = queue_of(ch, 3, None, 3, 9, 0, 255, 1)
    eq(rest(ch, queue), ["3:1", "9:2", "255:4", "1:5", "None:0", "0:3"])


@check
def a_maximum_of_zero(ch):
    queue = queue_of(ch, 0, 1, 0, 5)
    eq(rest(ch, queue), ["1:0", "5:2", "0:1"])


@check
def all_priorities(ch):
    queue = queue_of(ch, 255, *range(256))
    eq(rest(ch, queue), [f"{i}:{i}" for i in reversed(range(256))])


@check
def without_the_argument(ch):
    queue = ch.queue()
    put(ch, queue, 1, 9, 0)
    eq(rest(ch, queue), ["1:0", "9:1", "0:2"])


@check
def to_a_consumer(ch):
    queue = queue_of(ch, 9, 0, 2, 9, 2)
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue)
    got = [ch.delivery()]
    put(ch, queue, 5)
    for _ in range(4):
        ch.ack(got[-1].delivery_tag)
        got.append(ch.delivery())
    eq([m.body for m in got], [b"9:2", b"5:0", b"2:1", b"2:3", b"0:0"])
    eq([m.props["priority"] for m in got], [9, 5, 2, 2, 0])


@check
def several_at_once_to_a_waiting_consumer(ch):
    queue = queue_of(ch, 9)
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue)
    ch.c.write(
        b"".join(
            codec.method_frame(1, "basic.publish", routing_key=queue)
            + codec.content_frames(1, b"x", {"priority": priority})
            for priority in (0, 9)
        )
    )
    eq(ch.delivery().props["priority"], by_target(0, 9))


@check
def back_to_their_priority(ch):
    queue = queue_of(ch, 3, 0, 1, 1, 2, 2)
    for _ in range(4):
        ch.get(queue, no_ack=False)
    ch.send("basic.nack", delivery_tag=3, multiple=True, requeue=True)
    until(lambda: ch.count(queue) == 4)
    put(ch, queue, 2, 3)
    eq(rest(ch, queue), ["3:1", "2:3", "2:4", "2:0", "1:1", "0:0"])
    ch.rpc("basic.recover", requeue=True)
    got = ch.get(queue)
    eq((got.body, got.redelivered), (b"1:2", True))


@check
def mixed_in_one_block_of_tags(ch):
    """Acknowledged one by one, some together, the others returned by the end of the channel."""
    n = 300
    queue = queue_of(ch, 7)
    ch.consume(queue)
    got = []
    for i in range(n):
        send(ch, queue, i % 8)
        got.append(ch.delivery().props["priority"])
    eq(got, [i % 8 for i in range(n)])
    for tag in range(150, n + 1, 3):
        ch.ack(tag)
    ch.ack(149, multiple=True)
    ch.quiet(queue)
    ch.close()
    ch.open()
    left = [got[tag - 1] for tag in range(151, n + 1) if tag % 3]
    eq([int(body.split(":")[0]) for body in rest(ch, queue)], sorted(left, reverse=True))


@check
def every_level_expires(ch):
    queue, ttl = queue_of(ch, 3), int(400 * SLOWNESS)  # They are counted before it is over.
    send(ch, queue, 0, 1, 2, 3, expiration=str(ttl))
    send(ch, queue, 0, 3)
    until(lambda: ch.count(queue) == 6)
    # RabbitMQ looks no further than to the first message that stays.
    until(lambda: ch.count(queue) == by_target(5, 2))
    eq(rest(ch, queue), ["3:1", "0:0"])
    queue = queue_of(ch, 3, 0, 1, 2, 3, **{"x-message-ttl": ttl})
    until(lambda: ch.count(queue) == 0)


@check
def purge_and_delete_count_all(ch):
    queue = queue_of(ch, 3, 0, 1, 2, 3)
    ch.get(queue, no_ack=False)
    eq(ch.rpc("queue.purge", queue=queue).message_count, 3)
    eq(ch.count(queue), 0)
    put(ch, queue, 0, 3)
    ch.refused(406, re.compile("not empty"), "queue.delete", queue=queue, if_empty=True)
    eq(ch.rpc("queue.delete", queue=queue).message_count, 3)


@check
def too_long(ch):
    """Dropped is what would be delivered next."""
    queue = queue_of(ch, 9, **{"x-max-length": 2})
    ch.rpc("confirm.select")
    send(ch, queue, 1, 5, 3, 9, 1)
    ch.confirms(5)
    eq(rest(ch, queue), ["1:0", "1:4"])


@check
def dead_letters_of_all_priorities(ch):
    letters = ch.queue()
    queue = queue_of(ch, 9, 0, 9, 5, **{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters})
    for _ in range(3):
        ch.get(queue, no_ack=False)
    ch.send("basic.nack", delivery_tag=3, multiple=True, requeue=False)
    send(ch, queue, 1, 8, expiration="50")
    until(lambda: ch.count(letters) == 5)
    got = [ch.get(letters) for _ in range(5)]
    eq([m.body for m in got[:3]], [b"9:1", b"5:2", b"0:0"])
    eq({m.body for m in got[3:]}, {b"1:0", b"8:1"})
    eq(ch.count(queue), 0)


@check
def in_a_transaction(ch, ch2):
    queue = queue_of(ch, 3, 1)
    ch2.rpc("tx.select")
    ch2.get(queue, no_ack=False)
    for priority in 0, 3:
        ch2.publish("", queue, str(priority), {"priority": priority})
    ch2.ack(1)
    ch2.rpc("tx.rollback")
    ch2.ack(1)
    ch2.publish("", queue, "low", {"priority": 0})
    ch2.publish("", queue, "high", {"priority": 3})
    eq(ch.count(queue), 0)
    ch2.rpc("tx.commit")
    eq(rest(ch, queue), ["high", "low"])


@check
def declared_again(ch):
    queue = ch.queue(unique(), arguments={"x-max-priority": 5}, exclusive=True)
    ch.queue(queue, arguments={"x-max-priority": Tagged("l", 5)}, exclusive=True)
    text = f"PRECONDITION_FAILED - inequivalent arg 'x-max-priority' for queue '{queue}' in vhost '/': received "
    for arguments, said in (
        ({"x-max-priority": 6}, "'6' but current is '5'"),
        ({}, "none but current is the value '5' of type 'signedint'"),
    ):
        ch.refused(406, text + said, "queue.declare", queue=queue, exclusive=True, arguments=arguments)


@check
def what_is_refused(ch):
    for value, why in (
        (-1, "{value_negative,-1}"),
        (256, "{max_value_exceeded,256}"),
        (Tagged("l", 1 << 40), "{max_value_exceeded,1099511627776}"),
        ("5", '"expected integer, got longstr"'),
        (True, '"expected integer, got bool"'),
    ):
        name = unique()
        text = f"PRECONDITION_FAILED - invalid arg 'x-max-priority' for queue '{name}' in vhost '/': {why}"
        ch.refused(406, text, "queue.declare", queue=name, exclusive=True, arguments={"x-max-priority": value})


main()
