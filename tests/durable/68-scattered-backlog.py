# SPDX-License-Identifier: Apache-2.0
# Messages that lie far apart on the disk are read without what lies between them, also when one of them is damaged.
from pathlib import Path

from durable import FILLER, Publisher, after, take
from harness import TOKKI, main, skip

if not TOKKI:
    skip("looks at what TokkiMQ reads")

COUNT, BETWEEN = 300, 40_000


def bytes_read(node):
    counters = dict(line.split(": ") for line in Path(f"/proc/{node.broker.pid}/io").read_text().splitlines())
    return int(counters["read_bytes"])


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


main()
