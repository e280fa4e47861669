# SPDX-License-Identifier: Apache-2.0
# One node's wrong clock or damaged file takes no message of a replicated stream from its readers. timeout: 120
import time

import streams
from cluster import Node
from damage import flip
from fake_clock import HOUR, start_with_clock
from harness import check, eq, main, until
from replicated import in_sync

OPTIONS = ["--shards=2"]
OFFSETS = {"a": -2 * HOUR, "b": 0, "c": 2 * HOUR}
a, b, c = nodes = [start_with_clock(Node(name, options=OPTIONS, starts=False), OFFSETS[name]) for name in OFFSETS]
b.join(a)
c.join(a)


def entries(name):
    return [(number, f"<{name} {number}>".ljust(5000, ".").encode()) for number in range(12)]


def file_with(node, text):
    return until(lambda: [path for path in streams.files(node) if text in path.read_bytes()], "the stream's file")[0]


def fill(name, **arguments):
    """Node a leads. Each message is a chunk of its own."""
    with a.visit() as channel:
        streams.declare(channel, name, segment=10_000, **arguments)
        until(lambda: in_sync(a, name) == "abc", "all replicas")
        for _, body in entries(name):
            streams.append(channel, name, [body])
    for node in nodes:
        file_with(node, body)


def read(node, name):
    """Subscribes again when it is cancelled, as clients do."""
    channel, found = node.connect().channel(), []

    def read_on():
        streams.subscribe(channel, name, len(found))
        while (got := channel.wait("basic.deliver", "basic.cancel")).name == "basic.deliver":
            found.append((streams.offset_of(got), got.body))
            if found[-1] == entries(name)[-1]:
                return True

    until(read_on, "the last message")
    channel.c.end()
    return found


@check
def readers_get_a_damaged_chunk_from_another_replica():
    fill("damaged")
    for node, text in (a, b"<damaged 3>"), (b, b"<damaged 6>"):
        path = file_with(node, text)
        flip(path, path.read_bytes().index(text) + 100, 255)
    for node in b, a, c:
        assert read(node, "damaged") == entries("damaged"), node.name


@check
def a_reader_that_meets_damage_goes_on_at_the_leader():
    """The reader never subscribes again. It meets the damage before its first message, or later."""
    for name, damaged in ("early", 0), ("late", 6):
        fill(name)
        text = f"<{name} {damaged}>".encode()
        path = file_with(b, text)
        flip(path, path.read_bytes().index(text) + 100, 255)
        with b.visit() as channel:
            assert streams.read(channel, name, "first", 12) == entries(name), name


@check
def a_new_replica_gets_no_gap_while_a_whole_one_is_left():
    fill("skipping")
    a.ctl("set_policy", "skipping", "^skipping$", '{"stream-skip-damaged": true}')
    eq(a.tool("delete_replica", "skipping", c.name, tool="rabbitmq-streams")[0], 0)
    path = file_with(a, b"<skipping 3>")
    flip(path, path.read_bytes().index(b"<skipping 3>") + 100, 255)
    a.tool("add_replica", "skipping", c.name, tool="rabbitmq-streams")
    until(lambda: in_sync(b, "skipping") == "abc", "the new replica", 60)
    with c.visit() as channel:
        eq([offset for offset, _ in streams.read(channel, "skipping", "first", 11)], list(range(11)))


@check
def retention_follows_the_clock_in_the_middle():
    time.sleep(2)  # Nodes tell their time once a second, and nothing shows that it has arrived.
    fill("aged", max_age="1h")
    eq(c.halt(), [])
    c.start()
    until(lambda: in_sync(a, "aged") == "abc", "all replicas")
    for node in nodes:
        eq([offset for offset, _ in read(node, "aged")], list(range(12)), node.name)
    b.clock.step(2 * HOUR)
    with b.visit() as channel:
        until(lambda: streams.read(channel, "aged", "first", 1)[0][0] > 0, "the end of the oldest messages")


main()
