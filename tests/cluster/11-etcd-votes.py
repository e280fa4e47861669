# SPDX-License-Identifier: Apache-2.0
# timeout: 360
# A stopped node keeps its etcd vote, a missing voter shows everywhere, and etcd's bad files are replaced.
import glob
import json
import os
import re
import shutil
import urllib.request

from cluster import Node
from harness import PATIENCE, TOKKI, check, eq, main, skip, unique, until
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

OPTIONS = "--management-port", "0", "--metrics-port", "0", "--shards", "1"
a, b, c = (Node(letter, options=OPTIONS) for letter in "abc")


def can_change(node):
    return node.tool("add_vhost", unique())[0] == 0


def await_change(node):
    until(lambda: can_change(node), f"a change through {node.name}", 3 * PATIENCE)


def await_missing(node, *missing):
    """A node that gets no answer from etcd names no missing voter either, so the others must be online."""
    wanted = [sorted(each.name for each in some) for some in (missing, {a, b, c} - set(missing))]

    def voters():
        status = node.status()
        return [sorted(status.get(f"{state}_etcd_voters", [])) for state in ("missing", "online")]

    until(lambda: voters() == wanted, f"missing: {wanted[0]}", 3 * PATIENCE)


def members(node):
    code, out, error = node.tool("--formatter", "json", "metadata_store_status", tool="rabbitmq-diagnostics")
    assert code == 0, error
    return {row["Node Name"][0]: (row["Membership"], row["Raft State"] != "noproc") for row in json.loads(out)}


def metrics(node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{node.http_port('metrics')}/metrics", timeout=PATIENCE) as answer:
        return dict(re.findall(r"^tokkimq_etcd_voters_(\w+) (\d+)$", answer.read().decode(), re.M))


def quorum_check(node):
    code, _, error = node.tool("check_if_node_is_quorum_critical", tool="rabbitmq-diagnostics")
    return code, "metadata store" in error


def damage(node):
    with open(min(glob.glob(f"{node.data}/etcd/data/member/wal/*.wal")), "r+b") as log:
        log.seek(300)
        log.write(b"not a record" * 10)


def is_quarantined(node):
    return bool(glob.glob(f"{node.data}/etcd/data.old/member/snap/db"))


def copy_disk(node):
    return shutil.copytree(node.data, f"{node.directory}/{unique('copy')}", ignore=shutil.ignore_patterns("*.sock"))


def restore_disk(node, copy):
    node.wipe()
    os.rename(copy, node.data)


@check
def a_whole_cluster_misses_nothing():
    b.join(a)
    c.join(a)
    await_missing(a)
    until(lambda: members(a) == dict.fromkeys("abc", ("voter", True)), "three voters")
    until(lambda: quorum_check(a) == (0, False), "a node to spare")
    until(lambda: metrics(a) == {"online": "3", "missing": "0"}, "the metrics")
    until(lambda: Api(a.http_port()).send("GET", "/health/checks/etcd-voters")[0] == 200, "the health check")


@check
def a_drained_node_is_no_voter_to_count_on():
    eq(a.tool("drain", tool="rabbitmq-upgrade")[0], 0)
    until(lambda: quorum_check(b) == (69, True), "a critical node")
    eq(quorum_check(a), (0, False))
    eq(a.tool("revive", tool="rabbitmq-upgrade")[0], 0)
    until(lambda: quorum_check(b) == (0, False), "a node to spare")


@check
def a_stopped_node_shows_as_a_missing_voter():
    eq(a.halt(), [])
    api = Api(c.http_port())
    await_missing(c, a)
    assert f"The etcd voter of {a.name} is missing" in c.ctl("cluster_status")
    until(lambda: members(c)["a"] == ("voter", False), "a voter that does not run")
    until(lambda: quorum_check(c) == (69, True), "the quorum check")
    until(lambda: api.send("GET", "/health/checks/etcd-voters")[0] == 503, "the health check")
    assert a.name in api.get("/health/checks/etcd-voters", status=503)["missing"]
    until(lambda: metrics(c) == {"online": "2", "missing": "1"}, "the metrics")
    until(lambda: api.get(f"/nodes/{c.name}")["missing_etcd_voters"] == [a.name], "the node's row")


@check
def maintenance_plus_one_crash():
    b.kill()
    a.start()
    await_change(c)


@check
def damaged_files_stay_while_the_others_have_no_majority():
    a.power_off()
    damage(a)
    a.start(wait=False)
    a.await_log("etcd keeps exiting")
    assert not is_quarantined(a)


@check
def damaged_files_are_replaced_when_they_have_one():
    b.start()
    a.wait_ready()
    until(lambda: is_quarantined(a), "the repair")
    await_missing(a)
    await_change(a)


@check
def a_disk_from_the_past_catches_up():
    c.power_off()
    past = copy_disk(c)
    c.start()
    await_change(c)
    c.declare("after-the-copy")
    restore_disk(c, past)
    c.start()
    assert "after-the-copy" in c.queues()
    await_missing(c)


@check
def a_disk_from_its_time_as_the_only_voter_returns_to_the_present():
    for node in a, b, c:
        eq(node.halt(), [])
    past = copy_disk(c)
    for node in c, b, a:
        node.start()
    a.declare("after-the-backup")
    a.kill()
    b.kill()
    restore_disk(c, past)
    shutil.rmtree(f"{c.data}/etcd/data.old", ignore_errors=True)
    c.start()  # nobody can tell it yet that it is outdated
    a.start(wait=False)
    b.start()
    a.wait_ready()
    until(lambda: is_quarantined(c), "the repair", 4 * PATIENCE)
    until(lambda: "after-the-backup" in c.tool("list_queues", "name")[1], "the present", 4 * PATIENCE)
    await_missing(a)


def restart_with_copy_of_c():
    """The copy is from a time when c was the only voter."""
    for node in a, b, c:
        eq(node.halt(), [])
    past = copy_disk(c)
    for node in c, b, a:
        node.start()
    await_missing(a)
    return past


@check
def such_a_disk_waits_while_a_voter_runs_without_a_majority():
    past = restart_with_copy_of_c()
    a.declare("after-this-copy")
    eq(b.halt(), [])
    restore_disk(c, past)
    c.start(wait=False)
    # If a wins an election before c has elected itself, Raft brings c up to date, and c need not wait.
    ending = until(lambda: re.search(rb"etcd data is outdated|startup complete", c.log()[c.log_begin:]), "c's start")
    if ending[0] == b"startup complete":
        assert "after-this-copy" in c.queues(), "c serves the past"
    b.start()
    c.wait_ready()
    await_missing(a)
    assert b"etcd has lost changes" not in a.log()[a.log_begin:]


@check
def the_only_voter_of_the_present_does_not_yield_to_such_a_disk():
    past = restart_with_copy_of_c()
    with a.visit() as channel:
        for _ in range(100):  # The longer log decides.
            channel.queue("counted", durable=True, exclusive=False)
            channel.rpc("queue.delete", queue="counted")
    a.declare("of-the-present")
    eq(c.halt() + b.halt(), [])
    a.kill()
    restore_disk(c, past)
    c.start()
    a.start()
    assert "of-the-present" in a.queues()
    until(lambda: "of-the-present" in c.tool("list_queues", "name")[1], "the present", 4 * PATIENCE)
    b.start()
    await_missing(a)


@check
def force_boot_starts_a_node_that_waits():
    for node in a, b, c:
        eq(node.halt(), [])
    a.start(wait=False)
    a.await_log("this node takes part in its cluster")
    a.ctl("--data-dir", a.data, "force_boot")
    a.wait_ready()
    assert "after-the-backup" in a.queues()
    b.start()
    await_missing(a, c)
    until(lambda: members(a)["c"] == ("non_voter", False), "the loss of the vote")
    eq(a.halt() + b.halt(), [])


main()
