# SPDX-License-Identifier: Apache-2.0
# A wait for replication costs a consumer no message by a TTL or a length limit.
# timeout: 120
import time

from harness import check, eq, main, until
from replicated import QUORUM, await_all_in_sync, bodies, empty, fill, mirror, numbers, three_nodes

nodes = a, b, c = three_nodes()
mirror(a, "ha", sync_mode="automatic")
a.declare("dead")
TO_DEAD = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}


def declare(name, **more):
    """Returns a quorum queue and a mirrored one, which node a leads."""
    for queue, kind in (name, QUORUM), (f"ha.{name}", {}):
        a.declare(queue, {**kind, **TO_DEAD, "x-queue-leader-locator": "client-local", **more})
        await_all_in_sync(a, queue)
    return name, f"ha.{name}"


def consumer(node, queue, prefetch=0):
    channel = node.connect().channel()
    channel.rpc("basic.qos", prefetch_count=prefetch)
    channel.consume(queue)
    return channel


def take(channel, count):
    """They are acknowledged, because they would expire when their consumer leaves."""
    got = channel.deliveries(count)
    channel.ack(got[-1].delivery_tag, multiple=True)
    return bodies(got)


def dead_letters(count):
    with a.visit() as channel:
        until(lambda: channel.count("dead") >= count, "the dead letters")
    return bodies(empty(a, "dead"))


@check
def an_idle_consumer_gets_them_from_publishers_on_all_nodes():
    for queue in declare("idle"):
        for reader in a, c:
            channel = consumer(reader, queue)
            for publisher in a, b:
                for expiration in "0", "1", "2":
                    fill(publisher, queue, numbers(0, 20), {"delivery_mode": 2, "expiration": expiration})
                    eq(take(channel, 20), numbers(0, 20))
            channel.c.end()
    eq(dead_letters(0), [])


@check
def a_ttl_of_zero_waits_behind_a_message_that_is_being_replicated():
    for queue in declare("mixed"):
        channel = consumer(a, queue)
        with a.visit() as publisher:
            for number, body in enumerate(numbers(0, 20)):
                publisher.publish("", queue, body, {"delivery_mode": 2, **({"expiration": "0"} if number % 2 else {})})
        eq(take(channel, 20), numbers(0, 20))
        channel.c.end()


@check
def a_silent_replica_costs_only_the_messages_that_no_consumer_had_room_for():
    queues = declare("silent", **{"x-message-ttl": 100})
    channels = [consumer(b, queue, prefetch=2) for queue in queues]
    c.freeze()
    try:
        with a.visit() as publisher:
            for queue in queues:
                for body in numbers(0, 4):
                    publisher.publish("", queue, body, {"delivery_mode": 2})
        eq(sorted(dead_letters(4)), sorted(numbers(2, 4) * 2))
        for channel in channels:
            eq(take(channel, 2), numbers(0, 2))
            channel.c.end()
    finally:
        c.thaw()


@check
def consumers_that_keep_up_get_the_backlog_of_a_silent_replica():
    """Mirrored queues wait longest for it. The limit of a consumer that does not keep up applies again by itself."""
    rules = {"head": {"x-max-length": 3}, "bytes": {"x-max-length-bytes": 3}, "ttl": {"x-message-ttl": 3000},
             "refusing": {"x-max-length": 3, "x-overflow": "reject-publish"}, "stuck": {"x-max-length": 3}}
    queues = [declare(name, **arguments)[1] for name, arguments in rules.items()]
    *channels, stuck = (consumer(b, queue, prefetch=2) for queue in queues)
    with a.visit() as publisher:
        publisher.rpc("confirm.select")
        c.freeze()
        try:
            for half in numbers(0, 5), numbers(5, 10):
                for queue in queues:
                    for body in half:
                        publisher.publish("", queue, body, {"delivery_mode": 2})
                time.sleep(1.2)  # The queues stop serving.
            publisher.confirms(10 * len(queues))
            for first in range(0, 10, 2):
                for channel in channels:
                    eq(take(channel, 2), numbers(first, first + 2))
        finally:
            c.thaw()
    eq(dead_letters(5), numbers(2, 7))
    for channel in *channels, stuck:
        channel.c.end()
    eq(dead_letters(2), numbers(0, 2))


@check
def a_full_queue_goes_on_refusing_while_its_consumer_waits():
    """Otherwise each wait would make the queue of a slow consumer longer."""
    _, queue = declare("full", **{"x-max-length": 3, "x-overflow": "reject-publish"})
    fill(a, queue, numbers(0, 3))
    with a.visit() as publisher:
        publisher.rpc("confirm.select")
        publisher.publish("", queue, b"refused", {"delivery_mode": 2})
        publisher.wait("basic.nack")
        c.freeze()
        try:
            slow = consumer(a, queue, prefetch=1)
            for body in numbers(3, 20):
                publisher.publish("", queue, body, {"delivery_mode": 2})
            slow.delivery()
            assert publisher.count(queue) <= 3
        finally:
            c.thaw()
    slow.c.end()


@check
def a_consumer_that_comes_during_the_wait_gets_no_expired_message():
    queue, _ = declare("late", **{"x-message-ttl": 100})
    waiting = consumer(a, queue, prefetch=1)
    c.freeze()
    try:
        with a.visit() as publisher:
            for body in numbers(0, 4):
                publisher.publish("", queue, body, {"delivery_mode": 2})
        time.sleep(0.3)  # Their TTL passes.
        late = consumer(a, queue)
        until(lambda: waiting.count("dead") >= 3, "the dead letters")
        late.quiet(queue)
    finally:
        c.thaw()
    for channel in waiting, late:
        channel.c.end()
    eq(sorted(dead_letters(4)), numbers(0, 4))


@check
def only_the_active_consumer_waits_for_replication():
    """A new standby costs the active consumer nothing, and one that takes over gets no expired message."""
    kept, passed = (declare(name, **{"x-message-ttl": 100, "x-single-active-consumer": True})[0]
                    for name in ("kept", "passed"))
    staying, leaving, standby = consumer(a, kept), consumer(a, passed), consumer(a, passed)
    c.freeze()
    try:
        with a.visit() as publisher:
            for queue in kept, passed:
                publisher.publish("", queue, queue.encode(), {"delivery_mode": 2})
        time.sleep(0.3)  # Their TTL passes.
        newcomer = consumer(a, kept)
        leaving.c.end()
        eq(take(staying, 1), [b"kept"])
        eq(dead_letters(1), [b"passed"])
    finally:
        c.thaw()
    for channel in newcomer, standby, staying:
        channel.c.end()


@check
def without_a_consumer_they_expire():
    for queue in declare("unread"):
        for expiration in "0", "5":
            fill(b, queue, numbers(0, 5), {"delivery_mode": 2, "expiration": expiration})
            eq(dead_letters(5), numbers(0, 5))


main()
