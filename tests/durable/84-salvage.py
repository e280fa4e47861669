# SPDX-License-Identifier: Apache-2.0
# Damage that no checksum can repair costs the messages that it has hit, and not their neighbours or their queue.
# timeout: 120
import random
import re
from pathlib import Path

import streams
from backups import back_up, counts, ctl
from damage import flip, overwrite, remove_seal
from durable import PERSISTENT, Node, Publisher, bodies
from harness import TOKKI, check, eq, main, skip, until

if not TOKKI:
    skip("damages TokkiMQ's own files")

OPTIONS = ["--log-segment-size=1MiB", "--shards=1"]
TEXTS = [f"<order {i}>".ljust(1000, ".") for i in range(200)]
BATCH_HEADER, PART_HEADER = 40, 24


def declare(ch, name):
    ch.queue(name, exclusive=False, durable=True)


def commit(node, texts):
    """A transaction is written in one piece."""
    ch = node.channel()
    declare(ch, "orders")
    ch.rpc("tx.select")
    for text in texts:
        ch.publish("", "orders", text, PERSISTENT)
    ch.rpc("tx.commit")


def find(node, text):
    """Returns the segment, the place of the text, and that of its batch."""
    for segment in Path(node.broker.data).glob("segment-*"):
        content = segment.read_bytes()
        if (at := content.find(text)) >= 0:
            return segment, at, content.rindex(b"TKBA", 0, at)
    raise AssertionError(f"{text!r} is in no segment")


def recover(node):
    """A plain start is refused. After --recover it is not, and a backup can be made. Returns the report."""
    assert "--recover" in str(node.broker.refused())
    node.broker.options = [*OPTIONS, "--recover"]
    node.up()
    node.halt()
    node.broker.options = OPTIONS
    node.up()
    return Path(node.broker.data, "recover-report.txt").read_text()


def assert_costs(harm, lost):
    """`harm` gets the node, which was killed with TEXTS in its log."""
    with Node(OPTIONS) as node:
        commit(node, TEXTS)
        Publisher(node).put("orders", "last")
        node.kill()
        harm(node)
        report = recover(node)
        loss = re.search(r"queue 'orders' in vhost '/': (?:up to )?(\d+) messages are lost", report)
        eq(int(loss[1]) if loss else 0, len(lost), report)
        back_up(node.broker, f"{node.broker.directory}/backup")
        eq(counts(f"{node.broker.directory}/backup"), {"orders": len(TEXTS) + 1 - len(lost)})
        eq(bodies(node.channel(), "orders"), [*(text for i, text in enumerate(TEXTS) if i not in lost), "last"])


@check
def a_wrong_byte_in_a_message_costs_that_message():
    def harm(node):
        segment, at, _ = find(node, b"<order 150>")
        flip(segment, at + 50, 255)

    assert_costs(harm, [150])


@check
def a_wrong_byte_between_messages_costs_nothing():
    def harm(node):
        segment, _, batch = find(node, b"<order 0>")
        flip(segment, batch + BATCH_HEADER + PART_HEADER + 3, 255)  # the length of the first record

    assert_costs(harm, [])


@check
def two_destroyed_stretches_leave_what_is_between_them():
    def harm(node):
        for text, filler in (b"<order 20>", bytes(1200)), (b"<order 40>", random.Random(1).randbytes(1200)):
            segment, at, _ = find(node, text)
            overwrite(segment, at + 500, filler)

    assert_costs(harm, [20, 21, 40, 41])


@check
def a_wrong_number_of_a_part_costs_nothing():
    def harm(node):
        segment, _, batch = find(node, b"<order 0>")
        for byte in 6, 7:
            flip(segment, batch + BATCH_HEADER + byte, 3)

    assert_costs(harm, [])


@check
def destroyed_headers_cost_only_the_first_message():
    def harm(node):
        segment, _, batch = find(node, b"<order 0>")
        overwrite(segment, batch, bytes(512))

    assert_costs(harm, [0])


@check
def a_destroyed_first_block_costs_nothing():
    for number in 1, 2:
        with Node(OPTIONS) as node:
            publisher, texts = Publisher(node), [f"<{i}>".ljust(50_000) for i in range(30)]
            declare(publisher.ch, "orders")
            for text in texts:
                publisher.put("orders", text)
            node.kill()
            overwrite(Path(node.broker.data, f"segment-{number:016x}"), 0, bytes(4096))
            report = recover(node)
            assert "was made anew" in report and "No message was lost" in report, report
            back_up(node.broker, f"{node.broker.directory}/backup")
            eq(counts(f"{node.broker.directory}/backup"), {"orders": len(texts)})
            assert bodies(node.channel(), "orders") == texts


@check
def a_destroyed_beginning_of_a_segment_costs_the_messages_in_it():
    for way_down in Node.kill, Node.halt:
        with Node(OPTIONS) as node:
            publisher, texts = Publisher(node), [f"<{i}>".ljust(50_000) for i in range(50)]
            declare(publisher.ch, "orders")
            for text in texts:
                publisher.put("orders", text)
            way_down(node)
            segment = Path(node.broker.data, "segment-0000000000000002")
            lost = [text for text in texts if text[:10].encode() in segment.read_bytes()[:80_000]]
            overwrite(segment, 0, bytes(80_000))
            report = recover(node)
            assert re.search(f"queue 'orders' in vhost '/': (up to )?{len(lost)} messages are lost", report), report
            back_up(node.broker, f"{node.broker.directory}/backup")
            assert bodies(node.channel(), "orders") == [text for text in texts if text not in lost]


@check
def a_stream_keeps_the_entries_that_were_written_with_a_damaged_message():
    with Node(OPTIONS) as node:
        ch = node.channel()
        declare(ch, "orders")
        streams.declare(ch, "events")
        ch.rpc("tx.select")
        for name, text in ("orders", TEXTS[0]), ("events", TEXTS[1]):
            ch.publish("", name, text, PERSISTENT)
        ch.rpc("tx.commit")
        Publisher(node).put("orders", "last")
        node.kill()
        segment, at, _ = find(node, b"<order 0>")
        flip(segment, at + 50, 255)
        recover(node)
        eq(streams.read(node.channel(), "events", "first", 1), [(0, TEXTS[1].encode())])


# ---- a lost segment with declarations


def has_checkpoint(node):
    return any(Path(node.broker.data).glob("copy-checkpoint-*-*"))


def fill_two_segments(node):
    """Returns the messages of "orders". The declarations are in the first segment."""
    publisher, texts = Publisher(node), [f"<{i}>".ljust(50_000) for i in range(30)]
    declare(publisher.ch, "orders")
    streams.declare(publisher.ch, "events")
    for text in texts:
        publisher.put("orders", text)
    publisher.put("events", *TEXTS[:3])
    until(lambda: has_checkpoint(node), "a checkpoint")
    node.kill()
    first = Path(node.broker.data, "segment-0000000000000001")
    content = first.read_bytes()
    first.unlink()
    return texts, [text for text in texts if text.encode() not in content]


@check
def a_queue_outlives_the_segment_that_declares_it():
    with Node(OPTIONS) as node:
        texts, kept = fill_two_segments(node)
        report = recover(node)
        assert f"queue 'orders' in vhost '/': {len(texts) - len(kept)} messages are lost" in report, report
        assert bodies(node.channel(), "orders") == kept


@check
def queues_and_streams_without_a_declaration_are_adopted():
    with Node(OPTIONS) as node:
        publisher = Publisher(node)
        declare(publisher.ch, "lost-queue")
        streams.declare(publisher.ch, "lost-stream")
        for name in "lost-queue", "lost-stream":
            publisher.put(name, *TEXTS[:3])
        node.kill()
        for name in b"lost-queue", b"lost-stream":
            segment, _, batch = find(node, name)
            overwrite(segment, batch, bytes(4096))
        report = recover(node)
        queue = re.search(r"Its 3 messages are now in queue '(queue-\d+)' in vhost 'recovered'", report)
        stream = re.search(r"queue '(stream-\d+)' in vhost 'recovered': 3 messages", report)
        assert queue and stream, report
        eq(ctl(node.broker.data, "list_permissions", "-p", "recovered", "--silent").strip(), "")
        ctl(node.broker.data, "set_permissions", "-p", "recovered", "guest", ".*", ".*", ".*")
        ch = node.connect(vhost="recovered").channel()
        eq(bodies(ch, queue[1]), TEXTS[:3])
        streams.subscribe(ch, stream[1], "first")
        eq([body.decode() for _, body in streams.receive(ch, 3)], TEXTS[:3])


# ---- the last write before a crash


def crash_after_last_write(node):
    """Returns the segment, and the place of the second of three messages in its last batch. No seal follows."""
    commit(node, TEXTS[:1])
    commit(node, TEXTS[1:4])
    node.kill()
    segment, at, _ = find(node, b"<order 2>")
    remove_seal(segment, at)
    return segment, at


@check
def the_loss_of_the_last_writes_is_no_power_cut():
    with Node(OPTIONS) as node:
        publisher = Publisher(node)
        declare(publisher.ch, "orders")
        for text in TEXTS[:3]:  # A batch is noted before the next one is written.
            publisher.put("orders", text)
        node.kill()
        segment, _, batch = find(node, b"<order 1>")
        overwrite(segment, batch, bytes(segment.stat().st_size - batch))
        report = recover(node)
        assert "the last writes are missing" in report and "their number is unknown" in report, report
        eq(bodies(node.channel(), "orders"), TEXTS[:1])


@check
def two_bits_in_the_last_write_are_no_power_cut():
    with Node(OPTIONS) as node:
        segment, at = crash_after_last_write(node)
        flip(segment, at + 100, 3)
        report = recover(node)
        assert re.search(r"queue 'orders' in vhost '/': (up to )?\d messages are lost", report), report
        assert bodies(node.channel(), "orders") in (TEXTS[:1], [*TEXTS[:2], TEXTS[3]])  # the commit may have come later


@check
def a_torn_last_write_is_kept_and_named():
    with Node(OPTIONS) as node:
        segment, at = crash_after_last_write(node)
        overwrite(segment, (at + 20) // 512 * 512 + 512, bytes(512))
        eq(bodies(node.up(), "orders"), TEXTS[:1])
        until(lambda: re.search(rb"of=\"queue 'orders' in vhost '/'\" messages=[23]", node.broker.log()), "the warning")
        assert TEXTS[1].encode() in Path(node.broker.data, "dropped-write").read_bytes()


main()
