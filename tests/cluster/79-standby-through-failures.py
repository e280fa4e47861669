# SPDX-License-Identifier: Apache-2.0
# Backups and their standby lose nothing through an upgrade, changes of leaders, and the loss of a node.
# timeout: 300
import os
import time

import s3
import streams
from backups import backs_up, begin, counts, finish
from cluster import Node
from harness import check, eq, main, skip, until
from replicated import QUORUM, bodies, empty, fill, in_sync, numbers, send, shows, tool
from standby import Site, Standby

store = s3.Store()
PLACE, OPTIONS = store.place(), ["--undo-window=0"]
BACKLOG = [os.urandom(10_000) for _ in range(300)]
LOG = [os.urandom(200_000) for _ in range(15)]
standby = Standby(PLACE)
a, b, c = (Site(letter, OPTIONS, keep=1) for letter in "abc")


def pass_on():
    """Returns the bytes that were downloaded."""
    moment, before = time.time(), store.proxy.downloaded()
    until(lambda: backs_up(a, PLACE), "a backup", 60)
    standby.await_newer(moment)
    return store.proxy.downloaded() - before


def is_refused(cause):
    return cause in a.ctl("backup", PLACE, code=69)


def lead(node, name):
    until(lambda: in_sync(a, name) == "abc", name, 60)
    tool(a, "queues", "transfer_leadership", name, node.name)
    shows(a, name, on=node.name[0])


def await_files(leader):
    until(lambda: leader.api.get("/queues/%2F/log")["segments"] == len(LOG), "the stream's files")


@check
def a_new_leader_costs_no_new_download():
    a.declare("shifted", QUORUM)
    fill(a, "shifted", numbers(0, 50))
    a.ctl("purge_queue", "shifted")
    fill(a, "shifted", BACKLOG)
    for node in b, c:  # Their replicas of that queue begin later, and so have other positions.
        node.join(a)
        a.tool("add_member", "shifted", node.name, tool="rabbitmq-queues")
    for name, arguments in ("same", QUORUM), ("log", streams.arguments_of(segment=200_000)):
        a.declare(name, arguments)
    fill(a, "same", BACKLOG)
    send(a, "log", LOG)
    await_files(a)
    assert (size := pass_on()) > 9_000_000, size
    for name in "shifted", "same", "log":
        lead(b, name)
    # The standby reads the last objects of each node, so these are filled with bytes that compress.
    b.declare("padding", QUORUM)
    until(lambda: in_sync(a, "padding") == "abc", "the replicas", 60)
    fill(b, "padding", [bytes(100_000)] * 12)
    b.ctl("delete_queue", "padding")
    for name in "shifted", "same":
        eq(b.take(name), BACKLOG[0])
        send(b, name, [b"new"])
    await_files(b)
    assert (size := pass_on()) < 2_500_000, size


@check
def no_backup_replaces_the_last_while_a_queue_is_away():
    """The messages have moved into that queue, so only the last backup has them."""
    c.declare("plain")
    a.declare("moves")
    fill(a, "moves", numbers(0, 5))
    pass_on()
    fill(c, "plain", bodies(empty(a, "moves")))
    c.wipe()
    until(lambda: is_refused("queue 'plain'"), "the refusal", 60)
    eq(counts(PLACE)["moves"], 5)


@check
def a_promotion_has_every_message():
    standby.ctl("promote")
    eq(bodies(empty(standby, "moves")), numbers(0, 5))
    for name in "shifted", "same":
        assert bodies(empty(standby, name)) == [*BACKLOG[1:], b"new"]
    with standby.visit() as ch:
        assert streams.read(ch, "log", "first", len(LOG)) == list(enumerate(LOG))
    eq(standby.halt() + b.halt() + a.halt(), [])


@check
def backups_to_s3_begin_when_the_last_node_is_upgraded():
    old = Node("o", binary=os.environ.get("TOKKI_OLD_BIN") or skip("needs TOKKI_OLD_BIN"))
    new, place, path = Site("n"), store.place(), f"{old.directory}/backup"
    new.join(old)
    for node in old, new:
        node.declare(node.name)
        node.publish(node.name, b"kept")
    assert f"node {old.name} runs a version without S3" in new.ctl("backup", place, code=69)
    for node in old, new:
        until(lambda node=node: backs_up(node, path), "a backup to a directory")
        eq(counts(path), {old.name: 1, new.name: 1})
    eq(old.halt(), [])
    old.binary = new.binary
    old.start()
    until(lambda: backs_up(new, place), "a backup to S3", 60)
    eq(counts(place), {old.name: 1, new.name: 1})


@check
def a_backup_does_not_wait_for_a_frozen_node():
    with Site("d") as first, Site("e") as second, Site("f") as frozen:
        for node in second, frozen:
            node.join(first)
        first.declare("q", QUORUM)
        until(lambda: in_sync(first, "q") == "def", "the replicas", 60)
        until(lambda: backs_up(first, store.place()), "a backup", 60)
        frozen.freeze()
        try:
            first.api.send("POST", "/backup", {"path": store.place()})
            backup = until(lambda: (last := first.api.get("/backup"))["state"] == "done" and last, "the backup", 60)
            assert backup["ended_at"] - backup["started_at"] < 30, "a request has run into its timeout"
        finally:
            frozen.thaw()


@check
def a_backup_waits_for_a_scheduled_one_on_any_node():
    place = store.place()
    with Site("g", place=place, interval=1) as first:
        first.await_backup()
        with Site("h", place=place, interval=1) as second:
            second.join(first)
            first.declare("q")
            for count, node in enumerate((first, second), 1):
                with store.proxy.holding("PUT", "part-") as is_held:
                    until(is_held, "a scheduled backup", 60)
                    node.publish("q", b"late")
                    waiting = begin(node.data, "backup", place)
                    assert any("Waiting for a scheduled" in line for line in waiting.stdout)
                finish(waiting)
                eq(counts(place), {"q": count})


main()
