# SPDX-License-Identifier: Apache-2.0
# A flipped bit costs nothing, greater damage costs what it hit and is reported by queue, and missing files are noticed.
# timeout: 120
import json
import re
import shutil
import time
from datetime import datetime
from pathlib import Path

import streams
from backups import SMALL_FILES, await_stored, back_up, begin, counts, ctl, fingerprint, largest, restored
from damage import flip, remove_seal
from durable import Node, Publisher
from harness import TOKKI, check, eq, main, skip, until

if not TOKKI:
    skip("damages TokkiMQ's own files")

RECOVER = [*SMALL_FILES, "--recover"]
TEXTS = {name: [f"<{name} {i}>".ljust(1000) for i in range(count)] for name, count in (("logs", 1500), ("orders", 100))}
ENTRIES = 40


def fill(node):
    publisher = Publisher(node)
    for name, texts in TEXTS.items():
        publisher.ch.queue(name, exclusive=False, durable=True)
        publisher.put(name, *texts)
    channel = node.channel()
    streams.declare(channel, "events", segment=10_000)
    for entry in streams.entries(0, ENTRIES):
        streams.append(channel, "events", [entry])
    await_stored(node, "events", 4)
    publisher.put("orders", "last")  # with it the log has the record that names the stream's files


def flip_in(directory, pattern, text, bits=1):
    """In every copy of the message, since compaction may have made a second one."""
    found = [(file, at) for file in Path(directory).glob(pattern) if (at := file.read_bytes().find(text)) >= 0]
    assert found, f"{text!r} is in no file"
    for file, at in found:
        flip(file, at + 100, bits)


def assert_holds(node, lost_log=None, lost_entries=()):
    channel = node.channel()
    eq(channel.drain("logs"), [text for i, text in enumerate(TEXTS["logs"]) if i != lost_log])
    eq(channel.drain("orders"), [*TEXTS["orders"], "last"])
    entries = [(i, streams.entry(i)) for i in range(ENTRIES) if i not in lost_entries]
    eq(streams.read(channel, "events", "first", len(entries)), entries)
    Publisher(node).put("orders", "new")
    eq(channel.drain("orders"), ["new"])


def recover(node):
    """Starts with --recover, and then without. Returns the report."""
    node.broker.options = RECOVER
    node.up()
    node.halt()
    node.broker.options = SMALL_FILES
    node.up()
    return Path(node.broker.data, "recover-report.txt").read_text()


def refusal(node):
    def files():
        found = fingerprint(node.broker.data)
        return {name: found[name] for name in found if not re.search(r"^tokkimq.lock|^transient/|\.new$", name)}

    before = files()
    said = str(node.broker.refused())
    eq(files(), before)
    return said


@check
def one_bit_in_each_file_costs_nothing():
    with Node(SMALL_FILES) as node:
        fill(node)
        node.halt()
        data = Path(node.broker.data)
        checkpoint = largest(data, "checkpoint-*")
        frames = [found.start() for found in re.finditer(b"TKCP", checkpoint.read_bytes()) if found.start() % 4096 == 0]
        for frame in frames:
            flip(checkpoint, frame + 30)
        flip(data / "tokkimq.format", 40)
        flip_in(data, "[sc][eo]*", b"<logs 500>")
        flip_in(data, "stream-*", b"<2>")
        second = streams.files(node.broker)[1]
        flip(second, second.read_bytes().index(b"<12>") - 30)
        assert "--recover" in refusal(node)
        report = recover(node)
        assert "No message was lost" in report and "queue 'logs' in vhost '/': 1500 messages\n" in report, report
        assert_holds(node)


@check
def greater_damage_is_reported_by_queue():
    with Node(SMALL_FILES) as node:
        fill(node)
        node.halt()
        flip_in(node.broker.data, "[sc][eo]*", b"<logs 500>", 3)
        flip_in(node.broker.data, "stream-*", b"<2>", 3)
        second = streams.files(node.broker)[1]
        gone = [int(number) for number in re.findall(rb"<(\d+)>", second.read_bytes())]
        whole = second.read_bytes()
        second.write_bytes(whole[:-1])
        assert f"{len(gone)} messages is truncated" in refusal(node)
        second.unlink()
        said = refusal(node)
        assert second.name in said
        assert f"stream 'events' in vhost '/': this file with {len(gone)} messages is missing" in said
        report = recover(node)
        for loss in "queue 'logs' in vhost '/': 1", *(f"stream 'events' in vhost '/': {n}" for n in (1, len(gone))):
            assert f"{loss} messages are lost" in report, report
        kept = ENTRIES - 1 - len(gone)
        assert f"queue 'events' in vhost '/': {kept} messages\n" in report, report

        # What was lost before is not lost again.
        backup = Path(node.broker.directory, "backup")
        back_up(node.broker, backup)
        flip_in(backup, "stream-*", b"<0>", 3)
        said = ctl("nowhere", "verify-backup", backup, code=65)
        assert f"'events' in vhost '/': 1 of {kept} messages are lost" in said, said
        assert_holds(node, 500, [2, *gone])


@check
def compaction_leaves_a_damaged_message_where_it_is():
    with Node(["--log-segment-size=1MiB", "--shards=1"]) as node:
        channel, texts = node.channel(), TEXTS["logs"]
        channel.queue("logs", exclusive=False, durable=True)
        channel.rpc("tx.select")  # many messages in one write, of which compaction needs only one
        for i, text in enumerate(texts):
            channel.publish("", "logs", text, {"delivery_mode": 2})
            if i % 100 == 99:
                channel.rpc("tx.commit")
        node.halt()
        flip_in(node.broker.data, "[sc][eo]*", b"<logs 5>")
        eq(node.up().drain("logs"), texts[:5] + texts[6:])
        publisher = Publisher(node)
        for name in "passing", "staying":
            publisher.ch.queue(name, exclusive=False, durable=True)

        def has_compaction_met_it():
            """Adds a segment that only compaction can free, and in which more is live than in the damaged one."""
            publisher.put("passing", *["x" * 50_000] * 20)
            publisher.put("staying", "x" * 50_000)
            publisher.ch.drain("passing")
            is_moved = any(b"<logs 5>" in file.read_bytes() for file in Path(node.broker.data).glob("cold-*"))
            return is_moved or b"cannot move live records" in node.broker.log()

        until(has_compaction_met_it, "compaction")
        node.halt()
        eq(node.up().drain("logs"), [])
        node.halt()
        assert "No message was lost" in recover(node)
        eq(node.channel().drain("logs"), [texts[5]])


@check
def lost_records_are_reported_with_the_definitions_that_they_may_undo():
    with Node(SMALL_FILES) as node:
        began, publisher = int(time.time()), Publisher(node)
        publisher.ch.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        publisher.put("", "tomorrow", exchange="later", headers={"x-delay": 86_400_000})
        node.halt()
        node.up()
        fill(node)
        ctl(node.broker.data, "add_user", "ada", "secret")
        node.kill()
        ended = time.time()
        max(Path(node.broker.data).glob("segment-*")).unlink()
        assert "may undo changes to users, permissions" in refusal(node)
        report = recover(node)
        since = re.search(r"Since (.*) UTC, changes to users, .* may be undone.* Check them", report)
        assert since and began <= datetime.fromisoformat(f"{since[1]}+00:00").timestamp() <= ended, report
        assert f'Check them since="{since[1]} UTC"'.encode() in node.broker.log()
        assert "delayed exchange 'later' in vhost '/': 1 messages" in report and "amq.delayed" not in report, report


@check
def a_stream_keeps_its_files_when_their_records_are_lost():
    with Node(["--log-segment-size=2MiB"]) as node:
        data, channel = Path(node.broker.data), node.channel()
        streams.declare(channel, "events", segment=200_000)
        entries = [(b"<%d>" % i).ljust(100_000) for i in range(56)]
        for i in range(0, len(entries), 2):
            streams.append(channel, "events", entries[i : i + 2])
        until(lambda: any(entries[-1] in file.read_bytes() for file in streams.files(node.broker)), "the last file")
        node.kill()
        for file in sorted(data.glob("segment-*"))[1:]:
            file.unlink()
        assert "queue 'events' in vhost '/': 56 messages\n" in recover(node)
        channel = node.channel()
        streams.append(channel, "events", [b"new"])
        assert streams.read(channel, "events", "first", 57) == list(enumerate([*entries, b"new"]))


@check
def a_flipped_bit_in_the_last_write_needs_no_recover():
    with Node(SMALL_FILES) as node:
        publisher = Publisher(node)
        publisher.ch.queue("orders", exclusive=False, durable=True)
        publisher.put("orders", TEXTS["orders"][0])
        node.kill()
        segment = max(Path(node.broker.data).glob("segment-*"))
        at = segment.read_bytes().index(b"<orders 0>")
        remove_seal(segment, at)
        flip(segment, at + 100)
        eq(node.up().drain("orders"), TEXTS["orders"][:1])
        until(lambda: b"one wrong bit in the last write" in node.broker.log(), "the warning")


@check
def the_newest_files_are_missed():
    with Node(SMALL_FILES) as node:
        fill(node)
        data = Path(node.broker.data)
        for end, pattern in (node.kill, "segment-*"), (node.halt, "segment-*"), (node.halt, "checkpoint-*"):
            end()
            newest = max(data.glob(pattern))
            aside = newest.rename(data.parent / "aside")
            said = refusal(node)
            assert re.search(rf"{newest.name}: the newest \w+ is missing", said) and "--recover" in said, said
            aside.rename(newest)
            node.up()
        assert_holds(node)


@check
def a_backup_is_no_data_directory():
    with Node(SMALL_FILES) as node:
        backup, data = Path(node.broker.directory, "backup"), Path(node.broker.data)
        back_up(node.broker, backup)
        node.halt()
        for target, left_out in (data, ""), (data, "tokkimq.backup"), (data / "rabbit@a", ""):
            shutil.rmtree(data)
            shutil.copytree(backup, target, ignore=shutil.ignore_patterns(left_out))
            before = fingerprint(data)
            for node.broker.options in SMALL_FILES, RECOVER:
                assert "tokkictl restore" in str(node.broker.refused())
            eq(fingerprint(data), before)


@check
def a_flipped_bit_in_a_backup_is_corrected_and_copied_anew():
    with Node(SMALL_FILES) as node:
        backup = Path(node.broker.directory, "backup")
        fill(node)
        back_up(node.broker, backup)
        flip_in(backup, "[sc][eo]*", b"<logs 500>")
        flip_in(backup, "stream-*", b"<2>")
        largest(backup, "manifest-copy.*").unlink()  # as in a backup of 0.11.0
        for pattern in "checkpoint-*", "tokkimq.format.*", "manifest.*":
            flip(largest(backup, pattern), 40)
        assert "no message is lost" in ctl("nowhere", "verify-backup", backup, code=65)
        with restored(backup) as other:
            assert_holds(other)
        for words in [], ["--verify"]:
            back_up(node.broker, backup, *words)
            eq(counts(backup), {"logs": 1500, "orders": 101, "events": ENTRIES})
            flip_in(backup, "[sc][eo]*", b"<logs 700>", 3)


@check
def a_restore_takes_what_is_whole():
    with Node(SMALL_FILES) as node:
        backup, data = Path(node.broker.directory, "backup"), node.broker.data
        fill(node)
        back_up(node.broker, backup)
        flip_in(backup, "[sc][eo]*", b"<logs 500>", 3)
        flip_in(backup, "stream-*", b"<2>", 3)
        largest(backup, "manifest.*").write_bytes(b"")
        (backup / "tokkimq.backup").unlink()
        losses = ["'logs' in vhost '/': 1 of 1500 messages are lost", f"'events' in vhost '/': 1 of {ENTRIES} messages"]
        for words in ["verify-backup"], ["restore"]:
            said = ctl(f"{data}.new", *words, backup, code=65)
            assert all(loss in said for loss in losses) and "--recover" in said and "'orders'" not in said, said
        with restored(backup, "--recover", options=RECOVER) as other:
            assert_holds(other, 500, [2])

        channel = node.channel()
        for name in "logs", "orders":
            channel.rpc("queue.purge", queue=name)
        ctl(data, "restore", backup, "--queue=^orders$")
        assert losses[0] in ctl(data, "restore", backup, "--queue=^logs$", code=65)
        tool = begin(data, "restore", backup, "--queue=^logs$", "--recover", "--formatter=json")
        out, warnings = tool.communicate()
        eq((tool.returncode, json.loads(out)[0]["messages_restored"]), (0, 1499))
        assert losses[0] in warnings, warnings
        assert_holds(node, 500)


main()
