# SPDX-License-Identifier: Apache-2.0
# The parts of a cluster's backup are one state: a message that moves between nodes meanwhile is in one of them.
# timeout: 240
import contextlib
import json
import os
import subprocess
import time
from pathlib import Path

import durable
from backups import (
    SMALL_FILES,
    as_a_node,
    back_up,
    backs_up,
    begin,
    ctl,
    finish,
    holding_up,
    largest,
    listing,
    restored,
)
from cluster import Node
from harness import check, eq, main, skip, until
from replicated import PERSISTENT, QUORUM, await_all_in_sync, fill, shows, three_nodes

a, b, c = three_nodes("--log-segment-size=4MiB")


@check
def a_node_goes_on_when_the_coordinator_does_not():
    b.declare("paused")
    cluster = as_a_node(b, "GET", "part")["cluster"]
    order = {"cluster": cluster, "id": "1", "path": f"{b.directory}/part", "nodes": [b.name], "waits": True}
    as_a_node(b, "POST", "part", order)
    until(lambda: as_a_node(b, "GET", "part").get("is_ready"), "the checkpoint")
    fill(b, "paused", [b"before the pin"])
    before = time.monotonic()
    as_a_node(b, "POST", "part/pin", order)
    until(lambda: as_a_node(b, "GET", "part")["bytes"], "the copy")
    assert time.monotonic() - before >= 2, "it has copied during the pause"
    fill(b, "paused", [b"behind the pin"])
    eq(as_a_node(b, "PUT", "part/pin", order), {"was_paused": False})
    until(lambda: as_a_node(b, "GET", "part")["state"] == "done", "the part's end")
    eq([row["messages"] for row in listing(order["path"])], [1])


@contextlib.contextmanager
def only_one_ready(path, ready, late):
    """Yields the tool of a second backup to the path, and the id of its first try."""
    until(lambda: backs_up(a, path), "a backup", 60)
    with holding_up(largest(f"{path}/{late.name}", "manifest.*")) as is_held_up:
        tool = begin(a.data, "backup", path)
        until(lambda: is_held_up() and as_a_node(ready, "GET", "part").get("is_ready"), "the checkpoint")
        yield tool, as_a_node(ready, "GET", "part")["id"]


@check
def a_pause_that_runs_out_leads_to_a_try_with_another_id():
    path = f"{a.directory}/again"
    with only_one_ready(path, b, c) as (tool, first):
        as_a_node(b, "POST", "part/pin", {"id": first})
        fill(b, "paused", [b"behind the first pin"])
    finish(tool)
    a.await_log(f"node {b.name} could not hold back its confirms")
    sets = [json.loads(file.read_text())["about"]["set"] for file in Path(path).glob("*/manifest.*")]
    assert len(sets) == 3 and len(set(sets)) == 1 and first not in sets, (first, sets)
    eq([row["messages"] for row in listing(path)], [3])


@check
def a_change_of_leader_leads_to_another_try():
    path = f"{a.directory}/moved"
    a.declare("moved", QUORUM)
    await_all_in_sync(a, "moved")
    fill(a, "moved", [b"kept"])
    with only_one_ready(path, b, c) as (backup, _):
        eq(a.tool("transfer_leadership", "moved", b.name, tool="rabbitmq-queues")[0], 0)
    finish(backup)
    a.await_log("queue 'moved' in vhost '/' had no leader")
    eq([row["messages"] for row in listing(path) if row["name"] == "moved"], [1])
    a.ctl("delete_queue", "moved")


@check
def a_frozen_node_does_not_hold_up_the_pause_of_another_and_gets_the_blame():
    path = f"{a.directory}/frozen"
    frozen, healthy = sorted((b, c), key=lambda node, order=back_up(a, path)["nodes"]: order.index(node.name))

    def is_resumed(delay):
        """False also if the node froze before the coordinator had seen that it is ready, which nothing shows."""
        with only_one_ready(path, frozen, healthy) as (tool, first):
            time.sleep(delay)  # it only varies the moment
            frozen.freeze()
        thaw = time.monotonic() + 5
        until(lambda: as_a_node(healthy, "GET", "part")["state"] == "done" or time.monotonic() > thaw)
        is_done = as_a_node(healthy, "GET", "part")["state"] == "done"
        # Its log is idle, so its pause lasts until somebody ends it.
        was_resumed = is_done and not as_a_node(healthy, "PUT", "part/pin", {"id": first})["was_paused"]
        frozen.thaw()
        tool.communicate()
        return was_resumed

    assert any(is_resumed(delay) for delay in (0.5, 1, 2, 4, 8))
    a.await_log(f"node {frozen.name}: it does not answer")
    until(lambda: backs_up(a, path), "a backup", 60)


def is_abandoned(node):
    part = as_a_node(node, "GET", "part")
    return part["state"] == "failed" and "has not gone on with it" in part["reason"]


@check
def parts_that_wait_for_the_pin_end_when_the_coordinator_has_restarted():
    path = f"{a.directory}/restarted"
    with only_one_ready(path, b, c) as (tool, _):
        a.power_off()
    tool.communicate()
    a.start()
    until(lambda: is_abandoned(b) and is_abandoned(c), "the parts' end", 60)
    until(lambda: backs_up(a, path), "a backup", 60)


@check
def a_part_that_copies_ends_when_the_coordinator_stays_down():
    b.declare("slow")
    fill(b, "slow", [bytes(100_000)] * 20)
    path = f"{a.directory}/down"
    tool = begin(a.data, "backup", path, "--rate", "1000")
    for node in a, b:  # once the coordinator copies, no other try follows
        until(lambda: (part := as_a_node(node, "GET", "part")).get("path") == path and part["bytes"], "the copy", 60)
    a.power_off()
    tool.communicate()
    until(lambda: is_abandoned(b), "the part's end", 60)
    a.start()
    with b.visit() as channel:
        channel.rpc("queue.delete", queue="slow")
    until(lambda: backs_up(a, path), "a backup", 60)


@check
def a_restored_node_keeps_what_becomes_due_for_a_queue_of_another():
    path = f"{a.directory}/due"
    b.declare("elsewhere")
    a.declare("expiring", {"x-dead-letter-exchange": "amq.fanout"})
    with a.visit() as channel:
        channel.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        for exchange in "later", "amq.fanout":
            channel.bind("elsewhere", exchange)
    fill(a, "", [b"delayed"], {**PERSISTENT, "headers": {"x-delay": 3000}}, exchange="later")
    fill(a, "expiring", [b"expired"], {**PERSISTENT, "expiration": "3000"})
    back_up(a, path)
    waiting = sum(row["messages"] for row in listing(path) if row["node"] == a.name)  # both, unless the machine is slow
    with restored(path, "--from-node", a.name) as copy:
        channel = copy.channel()
        until(lambda: channel.count("elsewhere") == waiting, "the messages that were waiting")


@check
def messages_that_leave_a_node_which_is_late():
    path = f"{a.directory}/late"
    b.declare("to-reject", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "to-arrive"})
    b.declare("to-shovel", QUORUM)
    c.declare("to-arrive")
    shows(a, "to-shovel", online="abc")
    fill(b, "to-reject", [b"dead letter"])
    fill(b, "to-shovel", [b"shovelled"])
    back_up(a, path)
    earlier = as_a_node(c, "GET", "part")["id"]

    def has_gone_as_far_as_it_can(node):
        part = as_a_node(node, "GET", "part")
        return part["id"] != earlier and (part.get("is_ready") or part["state"] == "done")

    with holding_up(largest(f"{path}/{b.name}", "manifest.*")), b.visit() as channel:
        tool = begin(a.data, "backup", path)
        until(lambda: has_gone_as_far_as_it_can(c), "the part of c")
        channel.send("basic.reject", delivery_tag=channel.get("to-reject", no_ack=False).delivery_tag, requeue=False)
        shovel = {"src-uri": "amqp://", "src-queue": "to-shovel", "dest-uri": "amqp://", "dest-queue": "to-arrive"}
        b.ctl("set_parameter", "shovel", "late", json.dumps(shovel))
        until(lambda: channel.count("to-arrive") == 2, "both moves")
    finish(tool)
    with durable.Node(SMALL_FILES) as target:
        ctl(target.broker.data, "restore", path, "--queue", "^to-")
        found = {
            body for name in ("arrive", "reject", "shovel") for body in durable.bodies(target.channel(), f"to-{name}")
        }
        eq(found, {"dead letter", "shovelled"})


@check
def the_tool_warns_of_a_node_that_cannot_pause():
    binary = os.environ.get("TOKKI_OLD_BIN")
    if not binary or "0.9.0" not in subprocess.check_output([binary, "--version"], text=True):
        skip("needs a build of 0.9.0 in TOKKI_OLD_BIN")
    old, new = Node("o", binary=binary), Node("n")
    new.join(old)
    for coordinator in old, new:
        tool = begin(coordinator.data, "backup", f"{new.directory}/backup")
        assert f"Warning: node {old.name} runs TokkiMQ 0.9.0" in tool.communicate()[1]
        eq(tool.returncode, 0)


main()
