# SPDX-License-Identifier: Apache-2.0
# The files of a stream: seeking in them, restarts, retention, deletion and damage.
# timeout: 150
import re
import subprocess
import time

from codec import Tagged
from durable import Node, after
from harness import *
from streams import *

if not TOKKI:
    skip("looks at TokkiMQ's own files")

OPTIONS = ["--shards=2", "--log-segment-size=1MiB"]


def set_policy(node, definition):
    tool = Path(os.environ["TOKKI_BIN"]).with_name("rabbitmqctl")
    subprocess.run([tool, "-q", "--data-dir", node.broker.data, "set_policy", "p", "", definition], check=True)


def stored(node, **more):
    """A stream of which the first 20 entries are only in files: five in each, and each in a chunk of its own."""
    ch = node.channel()
    declare(ch, "s", segment=5000, **more)
    for count in 20, 30:  # a pass begins when the one before has ended
        for body in entries(ch.count("s"), count):
            append(ch, "s", [body])
        until(lambda: len(files(node.broker)) >= count // 5, "files")
    return ch


@after("restart", "kill", options=OPTIONS)
def offsets_and_times_are_found(node):
    ch = node.channel()
    declare(ch, "s", segment=3_000_000)
    append(ch, "s", entries(0, 400, 10_000))
    second = int(time.time()) + 1
    until(lambda: time.time() > second + 0.02)
    append(ch, "s", entries(400, 1000, 10_000))
    until(lambda: len(files(node.broker)) >= 3, "files")
    ch = node.again()
    for offset in 0, 1, 26, 27, 150, 299, 300, 310, 555, 999:
        assert read(ch, "s", offset, 1) == [(offset, entry(offset, 10_000))], offset
    eq(read(ch, "s", Tagged("T", second), 1)[0][0], 400)
    append(ch, "s", entries(1000, 1001, 10_000))
    assert read(ch, "s", "first", 1001) == list(enumerate(entries(0, 1001, 10_000)))


@after("restart", "kill", options=OPTIONS)
def a_message_larger_than_a_segment_of_the_log(node):
    bodies = [b"small", FILLER * 3, b"", FILLER]
    ch = node.channel()
    for name, segment in ("fresh", 10**9), ("stored", 100):
        append(ch, declare(ch, name, segment=segment), bodies)
        ch = node.again()
        assert read(ch, name, "first", 4) == list(enumerate(bodies))


@after("kill", options=OPTIONS)
def retention_removes_whole_files(node):
    ch, slow = stored(node), node.channel()
    subscribe(slow, "s", "first", prefetch=1)
    first = slow.delivery()
    set_policy(node, '{"max-length-bytes": 12000}')
    until(lambda: len(files(node.broker)) == 2 and ch.count("s") == 10, "by length")
    slow.ack(first.delivery_tag)
    eq(offset_of(slow.delivery()), 20)
    set_policy(node, '{"max-age": "1s"}')
    until(lambda: len(files(node.broker)) == 1, "by age")
    set_policy(node, '{"max-age": "1Y"}')
    eq(read(node.again(), "s", 3, 5), list(enumerate(entries(25, 30), 25)))


@after("kill", options=OPTIONS)
def deletion_removes_the_files(node):
    ch = stored(node)
    left = files(node.broker)[0]
    ch.rpc("queue.delete", queue="s")
    until(lambda: not files(node.broker), "they go")
    left.write_bytes(b"as if the node had crashed before it removed this")
    node.again()
    eq(files(node.broker), [])


@check
def damage_is_named_and_skipped_only_on_order():
    with Node(OPTIONS) as node:
        stored(node)
        node.halt()
        damaged, _, missing = files(node.broker)[:3]
        data = bytearray(damaged.read_bytes())
        data[data.index(b"<2>") + 20] ^= 1
        damaged.write_bytes(data)
        ch = node.up()
        missing.unlink()
        subscribe(ch, "s", "first")
        eq([offset for offset, _ in receive(ch, 2)], [0, 1])
        ch.wait("basic.cancel")
        ch.quiet("s")
        line = rf"cannot be read.* stream='s' vhost='/' file={damaged.name} byte=\d+.* messages_at_most=1\b"
        until(lambda: re.search(line, node.broker.log().decode()), "the log names it")
        set_policy(node, '{"stream-skip-damaged": true}')
        eq(read(ch, "s", "first", 24), [(i, entry(i)) for i in range(30) if i not in (2, 10, 11, 12, 13, 14)])


@check
def a_lost_file_casts_no_doubt_on_users():
    with Node(OPTIONS) as node:
        stored(node)
        node.halt()
        files(node.broker)[1].unlink()
        node.broker.options = [*OPTIONS, "--recover"]
        node.up()
        report = Path(node.broker.data, "recover-report.txt").read_text()
        assert "5 messages are lost" in report and "deleted users" not in report, report


@check
def damage_in_the_log_needs_recover():
    with Node(OPTIONS) as node:
        ch = node.channel()
        declare(ch, "s")
        for body in entries(0, 4):
            append(ch, "s", [body])
        node.halt()
        if files(node.broker):
            skip("the entries were copied out of the log before the broker stopped")
        segment = next(path for path in Path(node.broker.data).glob("segment-*") if entry(1) in path.read_bytes())
        segment.write_bytes(segment.read_bytes().replace(entry(1), entry(2)).replace(entry(3), entry(0)))
        assert "stream 's'" in str(node.broker.refused())
        for node.broker.options in OPTIONS + ["--recover"], OPTIONS:
            eq(read(node.up(), "s", "first", 2), [(0, entry(0)), (2, entry(2))])
            node.halt()
        ch = node.up()
        append(ch, "s", [b"new"])
        eq(read(ch, "s", 3, 1), [(4, b"new")], "the offset of the last, dropped entry is not given again")


@after("kill", options=OPTIONS)
def a_pass_with_many_files(node):
    """Above 32 files the copier syncs the whole file system."""
    ch = node.channel()
    names = [declare(ch, f"s{i}", segment=100) for i in range(80)]
    for name in names:
        ch.bind(name, "amq.fanout", "")
    for i in range(2):
        ch.publish("amq.fanout", "", entry(i))
        until(lambda: len(files(node.broker)) == (i + 1) * len(names), "files")
    ch = node.again()
    for name in names:
        subscribe(ch, name, "first")
        eq(receive(ch, 2), list(enumerate(entries(0, 2))))


@check
def stalled_readers_take_little_memory():
    with Node(OPTIONS + ["--memory-limit=96MiB"]) as node:
        ch, bodies = node.channel(), entries(0, 40, 500_000)
        for name in "a", "b":  # one on each shard
            append(ch, declare(ch, name, segment=100), bodies)
        until(lambda: len(files(node.broker)) == 80, "files")
        for name in "ab" * 50:  # they do not acknowledge
            subscribe(ch, name, "first", prefetch=1)
            first = ch.delivery()
        for name in "ab" * 4:  # they do not read their sockets
            deaf = node.channel()
            deaf.count("a")  # the connection moves to the shard of its first queue
            subscribe(deaf, name, "first")
        ch.ack(first.delivery_tag - 90)
        assert ch.delivery().body == bodies[1]
        assert read(ch, "b", "first", 40) == list(enumerate(bodies))
        assert b"memory resource limit alarm" not in node.broker.log()


@check
def one_message_to_many_streams_cannot_take_all_memory():
    with Node(["--shards=1"]) as node:
        ch = node.channel()
        for i in range(100):
            ch.bind(declare(ch, f"s{i}"), "amq.fanout", "")
        node.broker.leave_room(8 << 20)
        ch.rpc("confirm.select")
        ch.publish("amq.fanout", "", FILLER)
        ch.wait("basic.nack", patience=60)


main()
