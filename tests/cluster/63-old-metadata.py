# SPDX-License-Identifier: Apache-2.0
# The cluster's metadata goes back in time where a node's last stamp alone would not show it.
# timeout: 400
import json
import os
import shutil
import subprocess
from pathlib import Path

from cluster import Node
from harness import check, eq, main, until
from replicated import in_sync, send, tool

LIMITS = "lower limits could drop messages"


def two_nodes(letters):
    """Returns two stopped nodes, of which the first is the only voter, and a snapshot of that one."""
    a, b = map(Node, letters)
    b.join(a)
    halt(b, a)
    subprocess.run(["cp", "-a", "--sparse=always", a.data, snapshot := f"{a.directory}/snapshot"], check=True)
    return a, b, snapshot


def halt(*nodes):
    for node in nodes:
        eq(node.halt(), [])


def restore(node, snapshot):
    shutil.rmtree(node.data)
    os.rename(snapshot, node.data)


def crash_before_the_stamp(node, stamp):
    node.kill()
    with open(f"{node.data}/cluster.stamp", "wb") as file:
        file.write(stamp)


def stamp_of(node):
    with open(f"{node.data}/cluster.stamp", "rb") as file:
        return file.read()


def refuses(node, queue, danger):
    node.start(wait=False)
    until(lambda: not node.alive(), "the end of the start", 90)
    log = node.log()[node.log_begin:]
    assert b"metadata is older" in log and f"{danger} of queue '{queue}'".encode() in log, log
    return log


def refuses_and_keeps(node, queue, danger="would drop the messages"):
    refuses(node, queue, danger)
    os.remove(f"{node.data}/cluster.json")
    node.start()
    eq(node.take(queue), b"kept")
    assert b"its cluster.json is gone" in node.log()[node.log_begin:]


@check
def a_crash_before_the_stamp_hides_nothing():
    a, b, snapshot = two_nodes("ab")
    stamp = stamp_of(b)
    a.start()
    b.start()
    b.declare("late")
    send(b, "late", [b"kept"])
    crash_before_the_stamp(b, stamp)
    a.kill()
    restore(a, snapshot)
    a.start()
    for number in range(20):  # etcd gets further than it was.
        a.declare(f"other-{number}")
    refuses_and_keeps(b, "late")
    eq(b.stop() + a.stop(), [])


@check
def nor_is_it_a_reason_to_keep_a_deleted_queue():
    a, b, _ = two_nodes("de")
    a.start()
    b.start()
    c = Node("c")
    c.join(a)
    b.wait_ready()
    stamp = stamp_of(b)
    a.declare("brief", {"x-queue-type": "quorum"})
    send(a, "brief", [b"deleted"])
    crash_before_the_stamp(b, stamp)
    with a.visit() as channel:
        channel.rpc("queue.delete", queue="brief")
    b.start()
    eq(list(b.queues()), [])
    eq(c.stop() + b.stop() + a.stop(), [])


@check
def a_restored_node_keeps_a_queue_that_only_looks_like_one_of_the_present():
    a, b, snapshot = two_nodes("fg")
    a.start()
    a.declare("twin")
    halt(a)
    a.start()
    b.start()
    for number in range(20):  # The longer of two etcd logs wins.
        b.declare(f"other-{number}")
    halt(a, b)
    restore(a, snapshot)
    a.start()
    a.declare("twin")
    send(a, "twin", [b"kept"])
    a.kill()
    b.start()
    refuses_and_keeps(a, "twin")
    eq(a.stop() + b.stop(), [])


def go_back_to_an_older_policy(letters, older, newer):
    a, b = map(Node, letters)
    b.join(a)
    before = json.loads(stamp_of(b))["last"]
    b.declare("limited")
    until(lambda: json.loads(stamp_of(b))["last"] > before, "the stamp of the declaration")
    a.ctl("set_policy", "limit", "^limited$", older)
    halt(b, a)
    subprocess.run(["cp", "-a", "--sparse=always", a.data, snapshot := f"{a.directory}/snapshot"], check=True)
    a.start()
    b.start()
    a.ctl("set_policy", "limit", "^limited$", newer)
    send(b, "limited", [b"kept", b"newest"])
    b.kill()
    a.kill()
    restore(a, snapshot)
    a.start()
    return a, b


@check
def an_older_policy_drops_nothing_and_the_newer_one_can_be_forced_after_a_crash():
    a, b = go_back_to_an_older_policy("pq", '{"max-length": 1}', '{"max-length": 100}')
    for _ in range(2):  # A service manager starts it again.
        log = refuses(b, "limited", LIMITS)
    halt(a)
    b.ctl("--data-dir", b.data, "force_boot")
    b.start()
    a.start()
    eq((a.take("limited"), a.take("limited")), (b"kept", b"newest"))
    assert "100" in a.ctl("list_policies") and b"force_boot" in log
    eq(b.stop() + a.stop(), [])


@check
def nor_does_one_without_a_dead_letter_exchange():
    newer = '{"max-length": 100, "dead-letter-exchange": "amq.fanout"}'
    a, b = go_back_to_an_older_policy("PQ", '{"max-length": 100}', newer)
    refuses_and_keeps(b, "limited", LIMITS)
    assert not os.path.exists(f"{b.data}/etcd/data.kept"), "a later force_boot would return to it"
    eq(b.stop() + a.stop(), [])


@check
def a_queue_that_has_moved_since_the_forced_metadata_is_saved_and_a_reset_keeps_the_file():
    a, b, c = map(Node, "xyz")
    b.join(a)
    c.join(a)
    b.declare("moved", {"x-queue-type": "quorum", "x-quorum-initial-group-size": 1})
    send(b, "moved", [b"kept"])
    halt(a)
    tool(b, "queues", "add_member", "moved", c.name)
    until(lambda: len(in_sync(b, "moved")) == 2, "the new member")
    tool(b, "queues", "delete_member", "moved", b.name)
    halt(c, b)
    a.ctl("--data-dir", a.data, "force_boot")
    for node in a, b, c:
        node.start()
    assert b"places the queue on other nodes" in c.log()
    c.ctl("stop_app")
    c.ctl("reset")
    (file,) = Path(c.data).glob("given-up-*")
    a.ctl("restore", str(file), "--queue", "moved")
    eq(a.take("moved"), b"kept")
    c.kill()
    eq(b.stop() + a.stop(), [])


def diverge(letters, leave, come_back):
    """The second node forgets changes that only the first has besides, and then agrees on others with the third."""
    a, b, c = nodes = list(map(Node, letters))
    b.join(a)
    c.join(a)
    c.power_off()
    b.power_off()
    subprocess.run(["cp", "-a", "--sparse=always", b.data, snapshot := f"{b.directory}/snapshot"], check=True)
    b.start()
    for number in range(3):
        a.ctl("add_vhost", f"forgotten-{number}")
    leave(a)
    b.power_off()
    restore(b, snapshot)
    for node in b, c:
        node.start(wait=False)
    for node in b, c:
        node.wait_ready()
    for number in range(20):
        b.ctl("add_vhost", f"agreed-{number}")
    come_back(a)
    b.ctl("add_vhost", "later")
    vhosts = sorted(b.ctl("-s", "list_vhosts").split())
    until(lambda: sorted(a.tool("-s", "list_vhosts")[1].split()) == vhosts, "the same vhosts on all nodes", 90)
    until(lambda: a.tool("add_vhost", "last")[0] == 0, "a change through the rebuilt node", 60)
    assert "last" in c.ctl("list_vhosts")
    for node in nodes:
        node.kill()


@check
def a_starting_node_notices_that_its_etcd_has_diverged():
    diverge("jkl", Node.power_off, Node.start)


@check
def so_does_a_running_node():
    diverge("mno", Node.freeze, Node.thaw)


@check
def a_node_warns_that_it_has_lost_its_message_store_but_not_after_a_reset():
    a, b = map(Node, "pq")
    b.join(a)
    halt(b)
    b.start()
    assert b" is gone, so" not in b.log()
    halt(b)
    for name in os.listdir(b.data):
        if name.startswith(("segment-", "checkpoint-", "newest-", "reserve-", "spare-", "tokkimq.format")):
            os.remove(f"{b.data}/{name}")
    b.start()
    for command in "stop_app", "reset", "start_app":
        b.ctl(command)
    eq(b.log().count(b"its message store is gone"), 1)
    assert b"its cluster.json is gone" not in b.log()
    halt(b, a)


main()
