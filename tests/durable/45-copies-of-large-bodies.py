# SPDX-License-Identifier: Apache-2.0
# A large body is logged in pieces. Each copy of it outlives the other copies, and the reuse of their segments.
# timeout: 120
import pathlib

from durable import FILLER, Node, Publisher, after, take
from harness import TOKKI, check, eq, main, skip, unique, until

if not TOKKI:
    skip("looks into TokkiMQ's data directory")

OPTIONS = ["--shards", "3", "--log-segment-size", "1MiB"]
LARGE = [b"%d:" % number + FILLER[:300_000] for number in range(8)]


def durable_queue(ch, arguments=None):
    return ch.queue(unique(), exclusive=False, durable=True, arguments=arguments or {})


def discard(ch, queue):
    """The messages of a deleted queue would be kept for an undo."""
    take(ch, queue)
    ch.rpc("queue.delete", queue=queue)


def times_in_log(node, text):
    while True:
        try:
            files = [file for file in pathlib.Path(node.broker.data).rglob("*") if file.is_file()]
            return sum(file.read_bytes().count(text) for file in files)
        except FileNotFoundError:  # A segment was renamed meanwhile.
            continue


def reuse_segments(node, p):
    """Messages come and go until the segments that have been written so far are gone, unless a queue needs them."""
    queue = durable_queue(p.ch)

    def churn():
        p.put(queue, *[bytes(100_000)] * 20)
        take(p.ch, queue)

    churn()
    # Only the churn is in this one. Its name tells when it has gone: its bytes may stay in a file that is used again.
    newest = max(pathlib.Path(node.broker.data).glob("segment-*"))
    until(lambda: churn() or not newest.exists(), "the reuse of the segments", 60)


def survive(node, p, queues):
    reuse_segments(node, p)
    ch = node.again()
    for queue in queues:
        bodies = [message.body for message in take(ch, queue)]
        eq([body[:2] for body in bodies], [body[:2] for body in LARGE], queue)
        assert bodies == LARGE, queue


@after("kill", options=OPTIONS)
def a_recent_history_gives_copies_to_later_bindings(node):
    """Each new queue is on the next shard, so some of them share theirs with the history and with each other."""
    p = Publisher(node)
    exchange = p.ch.exchange(unique(), "x-recent-history", durable=True)

    def bind_queues():
        queues = [durable_queue(p.ch) for _ in range(3)]
        for queue in queues:
            p.ch.bind(queue, exchange)
        return queues

    queues = bind_queues()
    p.put("", *LARGE, exchange=exchange)
    for _ in range(2):
        for queue in queues:
            discard(p.ch, queue)
        reuse_segments(node, p)
        queues = bind_queues()
        until(lambda: all(p.ch.count(queue) == len(LARGE) for queue in queues), "the history")
    survive(node, p, queues)


def publish_beside(node, kind, arguments, **headers):
    """The messages go to a queue on each shard, and to an exchange that routes them again. Of each of three rounds only
    the queue on one shard stays. All shards write all the time, so their parts of the log overlap."""
    p, kept = Publisher(node), []
    for shard in range(3):
        exchange = p.ch.exchange(unique(), "fanout", durable=True)
        second = p.ch.exchange(unique(), kind, durable=True, arguments=arguments)
        p.ch.rpc("exchange.bind", source=exchange, destination=second)
        queues, others = ([durable_queue(p.ch) for _ in range(3)] for _ in range(2))
        for queue in queues:
            p.ch.bind(queue, exchange)
        p.ch.bind(behind := durable_queue(p.ch), second)
        for body in LARGE:
            for queue in others:
                p.send(queue, "small")
            p.send("", body, exchange=exchange, headers=headers)
        p.confirm()
        until(lambda: p.ch.count(behind) == len(LARGE), "the copies behind the second exchange")
        kept.append(queues.pop(shard))
        for queue in *queues, *others, *([behind] if shard > 0 else []):
            discard(p.ch, queue)
        kept += [behind] * (shard == 0)
    survive(node, p, kept)


@after("kill", options=OPTIONS)
def a_delayed_exchange_is_among_the_targets(node):
    publish_beside(node, "x-delayed-message", {"x-delayed-type": "fanout"}, **{"x-delay": 1})


@after("kill", options=OPTIONS)
def a_blind_copy_passes_an_exchange_with_a_memory(node):
    publish_beside(node, "x-message-deduplication", {"x-cache-size": 10}, BCC=["other"])


@check
def no_shard_refers_to_pieces_that_another_one_logs():
    """Its record could get a lower number than the pieces, and would not keep them then. That takes a race between the
    shards, so this looks at the cause: each of the three queues and the delayed exchange logs the body."""
    with Node(["--shards", "3", "--log-segment-size", "8MiB"]) as node:
        p = Publisher(node)
        later = p.ch.exchange(unique(), "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        queues = [durable_queue(p.ch) for _ in range(3)]
        for first in range(3):
            exchange, start = p.ch.exchange(unique(), "direct", durable=True), unique("start").encode()
            p.ch.rpc("exchange.bind", source=exchange, destination=later, routing_key=queues[first])
            for queue in queues:
                p.ch.bind(queue, exchange, queue)
            headers = {"x-delay": 3_600_000, "CC": queues}
            p.put(queues[first], start + LARGE[0], exchange=exchange, headers=headers)
            assert times_in_log(node, start) >= 4, first


@after("kill", options=OPTIONS)
def dead_letters_are_made_much_later(node):
    p = Publisher(node)
    exchange, queues = p.ch.exchange(unique(), "fanout", durable=True), [durable_queue(p.ch) for _ in range(3)]
    for queue in queues:
        p.ch.bind(queue, exchange)
    p.put(source := durable_queue(p.ch, {"x-dead-letter-exchange": exchange}), *LARGE)
    reuse_segments(node, p)
    for _ in LARGE:
        p.ch.send("basic.reject", delivery_tag=p.ch.get(source, no_ack=False).delivery_tag, requeue=False)
    until(lambda: all(p.ch.count(queue) == len(LARGE) for queue in queues), "the dead letters")
    discard(p.ch, source)
    survive(node, p, queues)


main()
