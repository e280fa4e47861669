# SPDX-License-Identifier: Apache-2.0
# Backups and their standby go on through an upgrade, changes of leaders, and the loss of a node with its own queues.
# timeout: 300
import os
import time

import s3
import streams
from backups import backs_up, begin, counts, ctl, listing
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


def back_up_partly(queues):
    def is_partial():
        code, _, error = a.tool("backup", PLACE)
        assert code in (65, 69), (code, error)
        return code == 65 and f"partial: {queues} queue(s) had no leader" in error

    until(is_partial, "a partial backup", 60)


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
def the_queues_of_a_node_that_is_down_keep_their_last_backup():
    kinds = {"plain": None, "single": {**QUORUM, "x-quorum-initial-group-size": 1}}
    for node, name in (c, "plain"), (c, "single"), (c, "deleted"), (a, "moves"):
        node.declare(name, kinds.get(name))
        fill(node, name, numbers(0, 5))
    lead(c, "same")
    pass_on()
    whole = int(time.time())
    until(lambda: time.time() >= whole + 1)
    fill(c, "plain", bodies(empty(a, "moves")))
    c.ctl("delete_queue", "deleted")
    c.declare("young")
    c.power_off()
    for body in numbers(0, 2):
        send(a, "same", [body])
        back_up_partly(3)
    rows = sorted((row["name"], row["messages"]) for row in listing(PLACE))
    eq(rows, [("log", 15), ("moves", 0), ("plain", 5), ("same", 302), ("shifted", 300), ("single", 5)])
    assert "the backup is partial" in begin("nowhere", "verify-backup", PLACE).communicate()[1]
    ctl(a.data, "restore", PLACE, "--at", f"@{whole}", "--queue", "^moves$")
    eq(bodies(empty(a, "moves")), numbers(0, 5))


@check
def its_return_ends_the_partial_backups():
    c.start()
    pass_on()
    eq(counts(PLACE)["plain"], 10)
    assert "The place keeps" not in ctl("nowhere", "verify-backup", PLACE)
    eq(b.halt(), [])
    with open(f"{b.directory}/rabbitmq.conf", "a") as file:
        file.write(f"tokkimq.backup.place = {PLACE}\ntokkimq.backup.interval = 1\n")
    b.start()
    for name in "shifted", "same", "log":
        until(lambda name=name: in_sync(a, name) == "abc", name, 60)


@check
def a_promotion_has_the_carried_queues_and_says_so():
    c.wipe()
    lost = time.time()
    send(a, "same", [b"last"])
    back_up_partly(3)
    until(lambda: "partial" in b.schedule()["error"], "the schedule's warning")
    assert int(time.time() - lost) <= b.metric("backup_age_seconds")
    code, _, warning = standby.tool("promote")
    assert code == 0 and "the backup is partial" in warning, warning
    eq([bodies(empty(standby, name)) for name in ("plain", "single", "young")], [numbers(0, 5) * 2, numbers(0, 5), []])
    assert bodies(empty(standby, "shifted")) == [*BACKLOG[1:], b"new"]
    assert bodies(empty(standby, "same")) == [*BACKLOG[1:], b"new", b"0", b"1", b"last"]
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


main()
