# SPDX-License-Identifier: Apache-2.0
# Messages that lie far apart on the disk are read without what lies between them, also when one of them is damaged.
import random
from pathlib import Path

from durable import FILLER, Node, Publisher, after, take
from harness import TOKKI, check, main, skip, until

if not TOKKI:
    skip("looks at what TokkiMQ reads")

COUNT, BETWEEN = 300, 40_000


def bytes_read(node, counter="read_bytes"):
    counters = dict(line.split(": ") for line in Path(f"/proc/{node.broker.pid}/io").read_text().splitlines())
    return int(counters[counter])


def fill(node):
    p = Publisher(node)
    sent = [b"<message %d>" % i + FILLER[i : i + 700 + i * 37 % 600] for i in range(COUNT)]
    for queue in "wanted", "other":
        p.ch.queue(queue, exclusive=False, durable=True)
    for body in sent:
        p.send("wanted", body)
        p.send("other", bytes(BETWEEN))
    p.confirm()
    return sent


@after("kill", options=["--shards", "1"])
def little_else_is_read(node):
    sent = fill(node)
    ch = node.again()
    before = bytes_read(node)
    assert [message.body for message in take(ch, "wanted")] == sent
    read = bytes_read(node) - before
    assert read < COUNT * BETWEEN / 2, f"{read} bytes were read"


@after("restart", options=["--shards", "1"])
def a_damaged_message_is_left_out(node):
    sent = fill(node)
    node.down()
    damaged = sent.pop(COUNT // 2)
    for path in Path(node.broker.data).glob("segment-*"):
        if (at := path.read_bytes().find(damaged)) >= 0:
            with path.open("r+b") as file:
                file.seek(at)
                file.write(b"damage")
    ch = node.up()
    ch.consume("wanted", no_ack=True)
    assert [message.body for message in ch.deliveries(len(sent))] == sent


@check
def messages_requeued_at_random_are_read_without_their_neighbours():
    count, size = 3000, 10_000
    with Node(["--shards=1", "--queue-memory=8MiB"]) as node:
        p = Publisher(node)
        arguments = {"x-queue-type": "quorum", "x-delivery-limit": -1}
        queue = p.ch.queue("wanted", exclusive=False, durable=True, arguments=arguments)
        p.put(queue, *(f"{number:{size}}" for number in range(count)))
        ch = node.channel()
        ch.rpc("basic.qos", prefetch_count=count)
        tag = ch.consume(queue)
        taken = ch.deliveries(count)
        ch.rpc("basic.cancel", consumer_tag=tag)
        random.Random(1).shuffle(taken)
        for message in taken:
            ch.send("basic.reject", delivery_tag=message.delivery_tag, requeue=True)
        until(lambda: ch.count(queue) == count)
        before = bytes_read(node, "rchar")
        ch.consume(queue)
        assert [message.body for message in ch.deliveries(count)] == [message.body for message in taken]
        read = bytes_read(node, "rchar") - before
        assert read < 20 * count * size, f"{read} bytes were read"


@after("restart", options=["--shards=1"])
def large_requeued_messages_do_not_hide_the_next_stored_one(node):
    p = Publisher(node)
    arguments = {"x-queue-type": "quorum", "x-delivery-limit": -1}
    queue = p.ch.queue("wanted", exclusive=False, durable=True, arguments=arguments)
    p.put(queue, *(f"{number:1000000}" for number in range(20)))
    ch = node.again()
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue)
    for number in range(40):
        message = ch.delivery()
        assert int(message.body.strip()) == number % 20
        ch.send("basic.reject", delivery_tag=message.delivery_tag, requeue=True)


main()
