# SPDX-License-Identifier: Apache-2.0
# Memory does not grow with the consumers of a message, with what is written or requeued, or with deleted exchanges.
# timeout: 180
import random

import codec
from broker import rss_kib
from durable import PERSISTENT, Node, Publisher
from harness import TOKKI, check, main, memory_below, skip

if not TOKKI:
    skip("looks at the memory of TokkiMQ")


def broadcast(size, queues):
    body = random.Random(1).randbytes(size)
    with Node(["--shards=3"]) as node:
        owners = [node.channel() for _ in range(3)]
        consumer = node.channel()
        for number in range(queues):
            queue = owners[number % 3].queue(f"q{number}", exclusive=False, durable=True)
            consumer.rpc("queue.bind", queue=queue, exchange="amq.fanout")
            consumer.consume(queue)
        before = rss_kib(node.broker.pid, "VmHWM")
        for publisher, properties in zip(owners, (None, PERSISTENT, None)):
            publisher.publish("amq.fanout", "", body, properties)
            for _ in range(queues):
                message = consumer.delivery()
                assert message.body == body
                consumer.ack(message.delivery_tag)
        memory_below(rss_kib(node.broker.pid, "VmHWM") - before, 64 << 10, "the growth in KiB")


@check
def consumers_on_other_threads_share_a_large_body():
    broadcast(2 << 20, 120)


@check
def consumers_on_other_threads_share_a_body_that_was_received_in_one_block():
    broadcast(200_000, 900)


@check
def written_messages_of_any_size_leave_no_buffers():
    for size in 70_000, 200_000:
        with Node(["--shards=1", "--queue-memory=4MiB"]) as node:
            p = Publisher(node)
            queues = [p.ch.queue(f"q{number}", exclusive=False, durable=True) for number in range(20)]
            before = rss_kib(node.broker.pid, "VmHWM")
            for number in range(10_000_000 // size):
                p.put(queues[number % 20], *[bytes(size)] * 12)
            memory_below(rss_kib(node.broker.pid, "VmHWM") - before, 48 << 10, f"the growth in KiB at {size}")


def use_and_delete(exchange):
    return (
        codec.method_frame(1, "exchange.declare", exchange=exchange, type="fanout", nowait=True)
        + codec.method_frame(1, "basic.publish", exchange=exchange)
        + codec.content_frames(1, b"x", None)
        + codec.method_frame(1, "exchange.delete", exchange=exchange, nowait=True)
    )


@check
def deleted_exchanges_leave_no_statistics():
    with Node(["--shards=1"]) as node:
        ch = node.channel()
        used = []
        for batch in range(400):
            ch.c.write(b"".join(use_and_delete(f"{batch}-{number:0240}") for number in range(100)))
            ch.rpc("basic.qos")
            used.append(rss_kib(node.broker.pid, "RssAnon"))
        memory_below(used[-1] - used[100], 6 << 10, "the growth in KiB")


main()
