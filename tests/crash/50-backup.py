# SPDX-License-Identifier: Apache-2.0
# Backups under load, with kill -9 at random moments. Each is restored and accounted for by message number.
# timeout: 240
import os
import random
import threading
import time
from pathlib import Path

import streams
import wire
from backups import SMALL_FILES, back_up, begin, counts, finish, restored
from broker import SLOW
from durable import SEED, Node, Publisher, Stream, Transactions, account, origin_of, take
from harness import check, eq, main, until
from management import Api

ROUNDS = int(os.environ.get("TOKKI_BACKUP_ROUNDS", "4"))
OPTIONS = [*SMALL_FILES, "--queue-memory=2MiB"]
QUEUES = ["kept"] + ["drained"] * 6  # few messages live long, so segments are compacted and used again
TOGETHER = ["first", "second"]  # each transaction publishes to both
dice = random.Random(SEED)
print("seed", SEED)


class Drain(threading.Thread):
    """Acknowledges a queue until the broker goes. `acked` has each message before its acknowledgement is sent."""

    def __init__(self, node, acked):
        super().__init__(daemon=True)
        self.ch, self.acked = node.channel(), acked
        node.connections.remove(self.ch.c)
        self.start()

    def run(self):
        try:
            self.ch.rpc("basic.qos", prefetch_count=100)
            self.ch.consume("drained")
            while True:
                message = self.ch.delivery(patience=600)
                self.acked.add(origin_of(message.body))
                self.ch.ack(message.delivery_tag)
        except (wire.Closed, OSError):
            self.ch.c.close()


class Promise:
    """What a backup that begins now has to hold. `acked` is filled in when it has ended."""

    def __init__(self, publishers, appenders, transactions):
        self.confirmed = {(one.label, n) for one in publishers for n in one.confirmed.copy()}
        self.entries = {n for one in appenders for n in one.confirmed.copy()}
        self.acked = set()
        self.commits = sum(one.committed for one in transactions)


def check_restored(path, promise, publishers, appender):
    lengths = counts(path)
    with restored(path, options=OPTIONS) as copy:
        ch = copy.channel()
        eq(ch.count("kept"), lengths["kept"])
        later = {(one.label, n) for one in publishers for n in one.confirmed} - promise.confirmed
        found = account(ch, publishers, later | promise.acked)
        entries = appender.numbers_in(streams.read(ch, "log", "first", lengths["log"]))
        assert promise.entries <= set(entries), f"entries are lost: {sorted(promise.entries - set(entries))[:5]}"
        # verify-backup has read all of this one. The copy applies its retention at once, so only the end is certain.
        assert lengths["short"] > 0
        appender.numbers_in(streams.read(ch, "short", "last", 1))
        first, second = ([message.props["type"] for message in take(ch, queue)] for queue in TOGETHER)
        assert first == second and len(first) >= promise.commits, (len(first), len(second), promise.commits)
        return len(found) + len(entries)


def await_moment(api, earlier):
    """Before the pin, while it copies, or around the end."""
    share = dice.choice([0, dice.random(), dice.random(), 1])

    def has_come():
        now = api.get("/backup")
        is_far_enough = share == 0 or now.get("bytes_done", 0) >= share * now.get("bytes", 0) > 0
        return now.get("id") != earlier and (is_far_enough or now["state"] != "running")

    until(has_come, "the moment", 8 * SLOW)
    time.sleep(dice.uniform(0, 0.02))  # it only varies the moment


@check
def each_backup_has_all_that_was_confirmed_before_it():
    with Node(OPTIONS) as node:
        path, ch = f"{node.broker.directory}/backup", node.channel()
        for name in {*QUEUES, *TOGETHER}:
            ch.queue(name, exclusive=False, durable=True)
        streams.declare(ch, "log", segment=200_000)
        streams.declare(ch, "short", segment=50_000, max_length_bytes=200_000)
        publishers, appenders, transactions, acked, promise, next_short = [], [], [], set(), None, 0
        for turn in range(ROUNDS):
            api = Api(node.broker.http_port())
            publishers.append(Stream(node, f"p{turn}", QUEUES, window=50))
            appenders.append(streams.Appender(node.broker.port, "log", appenders[-1].next if appenders else 0))
            transactions.append(Transactions(node, f"t{turn}", TOGETHER))
            short, drain = streams.Appender(node.broker.port, "short", next_short), Drain(node, acked)
            until(lambda: len(publishers[-1].confirmed) > 700 and len(short.confirmed) > 100, "some load", 8 * SLOW)
            if turn == 0 or dice.random() < 0.5:
                promise = Promise(publishers, appenders, transactions)
                back_up(node.broker, path, "--rate", "20MB")
                promise.acked = acked.copy()

            manifests, earlier = set(Path(path).glob("manifest.*")), api.get("/backup").get("id")
            attempt, tool = Promise(publishers, appenders, transactions), begin(
                node.broker.data, "backup", path, "--rate", "20MB"
            )
            await_moment(api, earlier)
            node.kill()
            for thread in publishers[-1], appenders[-1], transactions[-1], short:
                thread.end()
            drain.join()
            next_short, attempt.acked = short.next, acked.copy()
            tool.communicate()
            is_new = bool(set(Path(path).glob("manifest.*")) - manifests)
            assert is_new or tool.returncode != 0
            promise = attempt if is_new else promise
            total = check_restored(path, promise, publishers, appenders[-1])
            print(f"round {turn}: the {'new' if is_new else 'previous'} backup has {total} messages")
            node.up()


@check
def a_slow_backup_keeps_files_that_the_node_has_done_with():
    """All is consumed, deleted and written over while the backup is held at its first file by its rate."""
    with Node(OPTIONS) as node:
        api, path, ch = Api(node.broker.http_port()), f"{node.broker.directory}/backup", node.channel()
        ch.queue("q", exclusive=False, durable=True)
        streams.append(ch, streams.declare(ch, "log", segment=100_000), streams.entries(0, 1000))
        until(lambda: len(streams.files(node.broker)) > 3, "the stream's files")
        publisher = Publisher(node)
        publisher.put("q", *streams.entries(0, 3000))
        files = set(Path(node.broker.data).glob("segment-*")) | set(streams.files(node.broker))
        tool = begin(node.broker.data, "backup", path, "--rate", "500kB")
        until(lambda: api.get("/backup").get("bytes"), "the pin")
        ch.rpc("queue.delete", queue="log")
        for _ in range(3):
            take(ch, "q")
            publisher.put("q", *[bytes(100_000)] * 50)
        finish(tool)
        eq(counts(path), {"q": 3000, "log": 1000})
        with restored(path) as copy:
            assert [message.body for message in take(copy.channel(), "q")] == streams.entries(0, 3000)
        until(lambda: not any(file.exists() for file in files), "the removal of the files that were pinned")


main()
