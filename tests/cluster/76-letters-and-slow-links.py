# SPDX-License-Identifier: Apache-2.0
# What a node publishes by itself waits for a full link to another node, or for a leader, as a client does.
# timeout: 120
from pathlib import Path

from broker import rss_kib
from harness import check, eq, main, memory_below, until
from replicated import QUORUM, fill, in_sync, shows, three_nodes

a, b, c = three_nodes("--queue-memory=1MiB")
COUNT, BODY = 600, bytes(250_000)
# Such a queue keeps its dead letters however long a node needs to start.
AT_LEAST_ONCE = {
    **QUORUM,
    "x-quorum-initial-group-size": 1,
    "x-dead-letter-strategy": "at-least-once",
    "x-overflow": "reject-publish",
}


def hold_backlog(channel, name, dead_letter_exchange, **arguments):
    """Returns the tag of the last of COUNT unacknowledged deliveries."""
    a.declare(name, {"x-dead-letter-exchange": dead_letter_exchange, **arguments})
    for _ in range(COUNT // 20):
        fill(a, name, [BODY] * 20)
    return [channel.get(name, no_ack=False).delivery_tag for _ in range(COUNT)][-1]


def remote_target(channel, name):
    """Returns an exchange that leads to this new queue of node b."""
    b.declare(name)
    exchange = channel.exchange(name, "fanout")
    channel.bind(name, exchange)
    return exchange


def peak_kib(node):
    return int(Path(f"/proc/{node.pid}/status").read_text().split("VmHWM:")[1].split()[0])


@check
def all_dead_letters_cross_a_link_that_is_often_full():
    with a.visit() as channel:
        last = hold_backlog(channel, "first", remote_target(channel, "target"))
        channel.send("basic.nack", delivery_tag=last, multiple=True, requeue=False)
        until(lambda: channel.count("target") >= COUNT, "all letters")
        eq(channel.rpc("queue.delete", queue="target").message_count, COUNT)


@check
def dead_letters_for_a_queue_without_a_leader_stay_on_the_disk():
    b.declare("pair", {**QUORUM, "x-quorum-initial-group-size": 2})
    until(lambda: len(in_sync(a, "pair")) == 2, "both replicas")
    with a.visit() as channel:
        channel.bind("pair", exchange := channel.exchange("pair", "fanout"))
        last = hold_backlog(channel, "third", exchange, **AT_LEAST_ONCE)
        Path(f"/proc/{a.pid}/clear_refs").write_text("5")
        before = rss_kib(a.pid)
        b.power_off()
        shows(a, "pair", state="minority")
        channel.send("basic.nack", delivery_tag=last, multiple=True, requeue=False)
        b.start()
        memory_below(peak_kib(a) - before, COUNT * len(BODY) // 1024 // 2, "the growth in KiB by dead letters")
        shows(a, "pair", state="running")
        until(lambda: channel.count("pair") >= COUNT, "all letters", 120)


@check
def dead_letters_for_a_frozen_node_stay_on_the_disk():
    with a.visit() as channel:
        last = hold_backlog(channel, "second", remote_target(channel, "frozen"))
        Path(f"/proc/{a.pid}/clear_refs").write_text("5")  # The peak begins anew.
        before, logged = rss_kib(a.pid), len(a.log())
        b.freeze()
        try:
            channel.send("basic.nack", delivery_tag=last, multiple=True, requeue=False)
            until(lambda: b"link to a node is down" in a.log()[logged:], "the end of the link")
        finally:
            b.thaw()
        memory_below(peak_kib(a) - before, COUNT * len(BODY) // 1024 // 2, "the growth in KiB by dead letters")


main()
