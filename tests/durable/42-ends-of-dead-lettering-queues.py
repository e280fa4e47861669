# SPDX-License-Identifier: Apache-2.0
# A queue dead-letters what it has given up before it ends, whatever ends it. timeout: 200
import itertools
import os
import signal
import time

import codec
from durable import Node, Publisher, after, exists
from frozen import freeze_process
from harness import check, eq, main, only, unique, until
from management import Api

OPTIONS = ["--shards", "2", "--queue-memory", "1MiB"]
COUNT = 6000
CLASSIC, QUORUM = {"x-queue-type": "classic"}, {"x-queue-type": "quorum"}
AT_LEAST_ONCE = {**QUORUM, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}


def declare(ch, arguments, **flags):
    """Returns a queue and the target of its dead letters."""
    target = ch.queue(unique(), exclusive=False, durable=True)
    route = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target}
    return ch.queue(unique(), arguments=arguments | route, **{"exclusive": False, "durable": True, **flags}), target


def fill(node, queue, count):
    Publisher(node).put(queue, *(f"{number:300}" for number in range(count)))


def hold_one(node, queue):
    """Returns a channel whose consumer keeps the queue from expiring."""
    ch = node.channel()
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue)
    return ch


@check
def rejected_messages_arrive_although_their_queue_ends_at_once():
    endings = [("delete", CLASSIC, {}), ("delete", QUORUM, {}), ("cancel", CLASSIC, {"auto_delete": True}),
               ("close", CLASSIC, {"exclusive": True, "durable": False})]
    with Node(OPTIONS) as node:
        observer = node.channel()
        for ending, arguments, flags in endings:
            ch = node.channel()
            queue, target = declare(ch, arguments, **flags)
            fill(node, queue, COUNT)
            ch.rpc("basic.qos", prefetch_count=COUNT)
            tag = ch.consume(queue)
            ch.send("basic.nack", delivery_tag=ch.deliveries(COUNT)[-1].delivery_tag, multiple=True, requeue=False)
            if ending == "delete":
                ch.rpc("queue.delete", queue=queue)
            elif ending == "cancel":
                ch.rpc("basic.cancel", consumer_tag=tag)
            else:
                ch.c.end()
            until(lambda: observer.count(target) == COUNT, f"all dead letters after {ending} with {arguments}")
            until(lambda: not exists(observer, queue), "the end of the queue")


@check
def surplus_and_expired_messages_are_dead_letters_although_the_next_frame_ends_them():
    with Node(OPTIONS) as node:
        ch = node.channel()
        for method in "queue.delete", "queue.purge":
            queue, target = declare(ch, {"x-max-length": 5})
            publish = codec.method_frame(1, "basic.publish", routing_key=queue) + codec.content_frames(1, b"x")
            ch.c.write(12 * publish + codec.method_frame(1, method, queue=queue))
            eq(ch.wait(method + "-ok").message_count, 5)
            until(lambda: ch.count(target) == 7, f"the surplus before {method}")
        queue, target = declare(ch, {"x-message-ttl": 1000})
        clock, clock_target = declare(ch, {"x-message-ttl": 1100})
        holder = hold_one(node, queue)
        fill(node, queue, 1)
        fill(node, clock, 1)
        tag = holder.delivery().delivery_tag
        until(lambda: ch.count(clock_target) == 1, "the end of the TTL")
        holder.c.write(codec.method_frame(1, "basic.reject", delivery_tag=tag, requeue=True)
                       + codec.method_frame(1, "queue.delete", queue=queue))
        until(lambda: ch.count(target) == 1, "the expired message")


@only("tokkimq")
def dead_letters_keep_their_exchange_when_its_policy_changes():
    with Node(OPTIONS) as node:
        ch, api = node.channel(), Api(node.broker.http_port())
        for arguments in CLASSIC, QUORUM, AT_LEAST_ONCE:
            queue, first, second = (ch.queue(unique(), exclusive=False, durable=True, arguments=each)
                                    for each in (arguments, {}, {}))
            fill(node, queue, 2 * COUNT)
            ch.rpc("basic.qos", prefetch_count=2 * COUNT)
            ch.consume(queue)
            tags = [delivery.delivery_tag for delivery in ch.deliveries(2 * COUNT)]
            for target, last in (first, tags[COUNT - 1]), (second, tags[-1]):
                route = {"dead-letter-exchange": "", "dead-letter-routing-key": target}
                api.put("/policies/%2F/route", {"pattern": f"^{queue}$", "definition": route})
                ch.send("basic.nack", delivery_tag=last, multiple=True, requeue=False)
                ch.count(queue)
            api.delete("/policies/%2F/route")
            until(lambda: ch.count(first) == ch.count(second) == COUNT, f"all dead letters of {arguments}")


@after("restart", options=OPTIONS)
def an_auto_delete_queue_keeps_the_dead_letters_that_a_stop_holds_back(node):
    ch = node.channel()
    queue, target = declare(ch, {}, auto_delete=True)
    fill(node, queue, COUNT)
    ch.rpc("basic.qos", prefetch_count=COUNT)
    ch.consume(queue)
    ch.send("basic.nack", delivery_tag=ch.deliveries(COUNT)[-1].delivery_tag, multiple=True, requeue=False)
    ch.count(queue)
    ch = node.again()
    assert ch.count(target) + (ch.count(queue) if exists(ch, queue) else 0) >= COUNT


@only("tokkimq")
def dead_letters_that_cannot_arrive_do_not_prevent_a_deletion():
    with Node(OPTIONS) as node:
        ch, name = node.channel(), unique()
        for exchange in "missing", "":  # With the default exchange, the letters return to their own queue.
            route = {"x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": name}
            fill(node, ch.queue(name, exclusive=False, durable=True, arguments=AT_LEAST_ONCE | route), 100)
            tags = [ch.get(name, no_ack=False).delivery_tag for _ in range(100)]
            ch.send("basic.nack", delivery_tag=tags[-1], multiple=True, requeue=False)
            ch.rpc("queue.delete", queue=name)
            eq(exists(ch, name), False)


@only("tokkimq")
def a_queue_with_undeliverable_dead_letters_is_not_empty():
    with Node(OPTIONS) as node:
        ch, name = node.channel(), unique()
        arguments = AT_LEAST_ONCE | CLASSIC | {"x-dead-letter-exchange": "missing", "x-message-ttl": 0}
        fill(node, ch.queue(name, exclusive=False, durable=True, arguments=arguments), 5)
        until(lambda: b"kept and retried" in node.broker.log() and ch.count(name) == 0, "the first attempt")
        ch.refused(406, f"PRECONDITION_FAILED - queue '{name}' in vhost '/' not empty", "queue.delete", queue=name,
                   if_empty=True)


@only("tokkimq")
def a_queue_does_not_expire_while_its_dead_letters_wait_for_their_target():
    with Node(OPTIONS) as node:
        ch, name = node.channel(), unique()
        arguments = AT_LEAST_ONCE | {"x-dead-letter-exchange": "amq.fanout", "x-expires": 1500}
        ch.queue(name, exclusive=False, durable=True, arguments=arguments)
        holder = hold_one(node, name)
        fill(node, name, 1)
        holder.send("basic.reject", delivery_tag=holder.delivery().delivery_tag, requeue=False)
        holder.c.end()
        api = Api(node.broker.http_port())
        clock = ch.queue(unique(), exclusive=False, durable=True, arguments={"x-expires": 4000})

        def is_gone(queue):
            """A listing does not count as a use."""
            return queue not in [row["name"] for row in api.get("/queues")]

        until(lambda: is_gone(clock), "the time of the expiry")
        target = ch.queue(unique(), exclusive=False, durable=True)
        ch.bind(target, "amq.fanout")
        until(lambda: ch.count(target) > 0, "the dead letter")
        until(lambda: is_gone(name), "the expiry")


@only("tokkimq")
def after_a_pause_messages_expire_before_their_queue():
    with Node(OPTIONS) as node:
        ch, expected, holders = node.channel(), {}, []
        for arguments, count in itertools.product((CLASSIC, QUORUM, AT_LEAST_ONCE), (COUNT, 1)):
            queue, target = declare(ch, arguments | {"x-message-ttl": 2000, "x-expires": 3000})
            holders.append(hold_one(node, queue))
            expected[target] = count
            fill(node, queue, count)
        for holder in holders:
            holder.c.end()
        freeze_process(node.broker.pid)
        time.sleep(3.5)  # Both times pass while the broker stands still.
        os.kill(node.broker.pid, signal.SIGCONT)
        for target, count in expected.items():
            until(lambda: ch.count(target) >= count, f"{count} dead letters")


@after("restart", options=OPTIONS)
def no_queue_expires_while_the_node_stops(node):
    ch, targets = node.channel(), []
    for arguments in CLASSIC, QUORUM:
        queue, target = declare(ch, arguments | {"x-message-ttl": 1000, "x-expires": 1500})
        holder = hold_one(node, queue)
        fill(node, queue, 1)
        holder.delivery()
        targets.append(target)
    eq(node.broker.halt(), [])  # The clients do not answer, so the stop takes longer than x-expires.
    node.forget()
    ch = node.up()
    for target in targets:
        until(lambda: ch.count(target) > 0, "the dead letter")


main()
