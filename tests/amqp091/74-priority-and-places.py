# SPDX-License-Identifier: Apache-2.0
# A consumer of a higher priority gets the messages while it has room, on whatever shards its queues are.
import time

import codec
from broker import TokkiMQ
from harness import PATIENCE, TOKKI, check, connect, eq, main, only, unique

broker = TokkiMQ(options=["--shards", "3"]) if TOKKI else None
HIGH = {"x-priority": 10}


def channel():
    return connect(port=broker and broker.port).channel()


def queues(count, **arguments):
    """They are spread over the shards."""
    maker = channel()
    return [maker.queue(unique(), exclusive=False, auto_delete=True, arguments=arguments) for _ in range(count)]


def limited(limit):
    ch = channel()
    ch.rpc("basic.qos", prefetch_count=limit, global_=True)
    return ch


def bodies(ch, count):
    return [one.body.decode() for one in ch.deliveries(count)]


@check
def with_a_limit_for_the_channel():
    """Its places may be lent to the idle queues. When all are taken, the standby gets the rest."""
    for limit in 1, 2, 5:
        for turn in range(3):
            idle = queues(4)
            work, preferred, standby = idle.pop(turn), limited(limit), channel()
            for queue in idle:
                preferred.consume(queue)
            preferred.consume(work, arguments=HIGH)
            standby.consume(work)
            for i in range(limit + 2):
                standby.publish("", work, str(i))
            eq(bodies(preferred, limit), [str(i) for i in range(limit)])
            eq(bodies(standby, 2), [str(limit), str(limit + 1)])
            preferred.ack(0, multiple=True)
            preferred.quiet(work)
            standby.publish("", work, "again")
            eq(bodies(preferred, 1), ["again"])
            for ch in preferred, standby:
                ch.c.end()


@check
def a_later_consumer_of_the_channel_has_its_turns_at_once():
    """The first one has been lent all places by then."""
    for work in queues(3):
        ch = limited(10)
        ch.queue()  # Its connection stays on this shard from now on.
        tags = [ch.consume(work), ch.consume(work)]
        ch.quiet(work)
        one = codec.method_frame(ch.number, "basic.publish", routing_key=work) + codec.content_frames(ch.number, b"x")
        ch.c.write(one * 4)
        eq([got.consumer_tag for got in ch.deliveries(4)], tags * 2)
        ch.c.end()


@check
def with_a_limit_that_another_queue_has_used_up():
    for turn in range(3):
        busy = queues(3)
        work, preferred, standby = busy.pop(turn), limited(1), channel()
        preferred.consume(busy[0])
        preferred.consume(work, arguments=HIGH)
        standby.consume(work)
        standby.publish("", busy[0], "busy")
        eq(bodies(preferred, 1), ["busy"])
        standby.publish("", work, "work")
        eq(bodies(standby, 1), ["work"])


@only("tokkimq")
def with_more_messages_than_cross_between_shards_at_once():
    """RabbitMQ passes over a consumer whose channel is behind."""
    preferred, standby = channel(), channel()
    for work in queues(3):
        preferred.consume(work, arguments=HIGH)
        standby.consume(work)
        standby.c.write(b"".join(published(work, "x") for _ in range(1000)))
        eq(len(preferred.deliveries(1000)), 1000)
        standby.quiet(work)


def published(queue, body):
    method = codec.method_frame(1, "basic.publish", exchange="", routing_key=queue)
    return method + codec.content_frames(1, body.encode(), None)


@check
def waiting_for_it_costs_no_message():
    """These queues drop what no consumer takes at once."""
    for arguments in {"x-message-ttl": 0}, {"x-max-length": 0}:
        for turn in range(3):
            idle = queues(3, **arguments)
            work, preferred = idle.pop(turn), limited(1)
            standby = preferred.c.channel(2)
            for queue in idle:
                preferred.consume(queue)
            preferred.consume(work, arguments=HIGH)
            standby.consume(work)
            standby.quiet(work)
            standby.publish("", work, "x")
            eq(preferred.c.next_method(time.monotonic() + PATIENCE).body, b"x")  # on either channel


@check
def the_broker_stops():
    eq(broker.stop() if broker else [], [])


main()
