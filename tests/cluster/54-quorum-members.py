# SPDX-License-Identifier: Apache-2.0
# Operators change the members and leaders of quorum queues, and see when a majority is in danger.
# timeout: 120
import glob
import shutil

from frozen import thread_stopped
from harness import *
from replicated import *
from traffic import Traffic

a, b, c = (Node(letter, options=["--shards=2", "--management-port=0"]) for letter in "abc")
a.declare("old", {**QUORUM, "x-quorum-initial-group-size": 1})
fill(a, "old", numbers(0, 150))
for node in (b, c):
    node.join(a)


def queues(node, *words):
    return json.loads(tool(node, "queues", *words, "--formatter", "json"))


@check
def a_queue_from_before_the_cluster_gets_members():
    shows(b, "old", members="a", online="a", leader=a.name)
    assert "last_node" in tool(b, "queues", "delete_member", "old", a.name, code=69)
    adding = threading.Thread(target=tool, args=(c, "queues", "add_member", "old", b.name, "--membership", "voter"))
    with thread_stopped(b, "log-writer") as is_stopped:  # so b cannot catch up
        adding.start()
        if is_stopped:
            until(lambda: Api(b.http_port()).send("GET", "/health/checks/initial-sync")[0] == 503, "a failing check")
            assert "'old'" in tool(b, "queues", "check_if_new_quorum_queue_replicas_have_finished_initial_sync", code=69)
        else:
            leave_out("a failing check of the initial sync needs the right to stop a thread with ptrace")
    adding.join()
    tool(b, "queues", "check_if_new_quorum_queue_replicas_have_finished_initial_sync")
    status = queues(c, "quorum_status", "old")
    eq([(row["Node Name"][0], row["Raft State"], row["Membership"]) for row in status], [("a", "leader", "voter"), ("b", "follower", "voter")])
    assert "Last Written" not in status[0], status
    leader = Api(c.http_port()).get("/queues/quorum/%2F/old/status")[0]
    eq([type(leader[f"Last {name}"]) for name in ("Log Index", "Written", "Applied")], [int] * 3)
    eq(queues(c, "peek", "old", "120")["message"]["payload (max 64 bytes)"], "119")
    tool(c, "queues", "reclaim_quorum_memory", "old")


@check
def all_nodes_write_a_checkpoint_on_demand():
    def checkpoints(node):
        return set(glob.glob(f"{node.data}/checkpoint-*"))

    before = {node: checkpoints(node) for node in (a, b)}
    eq(queues(b, "force_checkpoint"), [{"vhost": "/", "name": "old", "result": "ok"}])
    until(lambda: all(checkpoints(node) - old for node, old in before.items()), "new checkpoints")


@check
def wrong_orders_are_refused():
    a.declare("classic")
    for words, text in (
        (["add_member", "classic", b.name], "Cannot add members to a classic queue"),
        (["add_member", "old", "no@body"], "not in the cluster"),
        (["transfer_leadership", "old", c.name], "not_a_member"),
        (["grow", c.name, "all", "--queue-pattern", "("], "not a valid regular expression"),
        (["force_checkpoint", "--queue-pattern", "("], "not a valid regular expression"),
        (["grow_to_count", "x", "all"], "greater than 0"),
    ):
        assert text in tool(b, "queues", *words, code=69), words
    assert "not_found" in tool(b, "queues", "add_member", "none", b.name, code=65)
    a.ctl("add_user", "watcher", "secret")
    a.ctl("set_user_tags", "watcher", "monitoring")
    Api(a.http_port(), "watcher", "secret").delete(f"/queues/quorum/replicas/on/{b.name}/shrink", 401)


@check
def grow_and_shrink_move_queues_off_their_leader():
    a.declare("single", {**QUORUM, "x-quorum-initial-group-size": 1})
    eq(queues(b, "grow", c.name, "even"), [{"vhost": "/", "name": "old", "size": 3, "result": "ok"}])
    eq([(row["name"], row["result"]) for row in queues(b, "shrink", a.name)], [("old", "ok"), ("single", "error: last_node")])
    shows(a, "old", members="bc", messages=150)
    for count, added in (2, 1), (2, 0), (9, 1):
        eq([row["result"] for row in queues(c, "grow_to_count", str(count), "all", "--queue-pattern", "single")], ["ok"] * added)
    shows(a, "single", members="abc")
    api = Api(b.http_port())
    api.delete("/queues/%2F/single")
    api.post("/queues/quorum/%2F/old/replicas/add", {"node": a.name}, 204)
    tool(b, "queues", "transfer_leadership", "old", a.name)
    shows(b, "old", members="abc", leader=a.name, messages=150)


@check
def rebalance_and_drain_disturb_no_client():
    names = [f"{kind}{i}" for kind in ("load.q", "load.ha") for i in range(3)]
    mirror(a, "load.ha")
    for name in names:
        a.declare(name, {} if "ha" in name else QUORUM)
    await_all_in_sync(a, *names)
    traffic = Traffic(names, publishers=[b], consumers=[c])
    try:
        traffic.flows()
        rows = queues(b, "rebalance", "all", "--queue-pattern", "^load")
        eq(sorted(tuple(row.values()) for row in rows), [(node.name, 1, 1) for node in (a, b, c)])
        traffic.flows()
        tool(a, "upgrade", "drain")
        eq(list(listed(a, "--local")), ["classic"])
        Api(b.http_port()).post("/rebalance/queues", None, 204)
        eq(list(listed(a, "--local")), ["classic"])
        assert "queue 'load.q0'" in tool(b, "queues", "check_if_node_is_quorum_critical", code=69)
    finally:
        tool(a, "upgrade", "revive")
        traffic.finish()
    eq(traffic.disturbances, [])


@check
def checks_tell_when_the_majority_is_in_danger():
    tool(a, "queues", "transfer_leadership", "old", a.name)
    tool(a, "queues", "delete_member", "load.q0", b.name)
    tool(b, "upgrade", "await_online_quorum_plus_one")
    tool(b, "diagnostics", "check_for_quorum_queues_without_an_elected_leader")
    a.kill()
    shows(b, "old", members="abc", online="bc", state="running")
    shows(b, "load.q0", members="ac", online="c", state="minority")
    eq(listed(b, "state")["load.q0"]["state"], "minority")
    eq(letters([listed(b, "pid")["classic"]["pid"]]), "a")
    assert {"classic", "load.q0"} <= {row["name"] for row in Api(b.http_port()).get("/queues?page=1&view=attention")["items"]}
    assert "queue 'old' in vhost '/' would lose quorum" in tool(b, "queues", "check_if_node_is_quorum_critical", code=69)
    assert "queue 'old' in vhost '/' would lose quorum" in tool(b, "upgrade", "await_online_quorum_plus_one", "-t", "5", code=69)
    Api(b.http_port()).get("/health/checks/node-is-quorum-critical", 503)
    assert "'load.q0'" in tool(b, "diagnostics", "check_for_quorum_queues_without_an_elected_leader", "--across-all-vhosts", "^load", code=69)
    assert "noproc" in tool(b, "queues", "quorum_status", "load.q0")
    for path in "/queues/%2F/classic", "/queues/%2F/classic/contents":
        assert "down or inaccessible" in Api(b.http_port()).call("DELETE", path, status=503)["reason"]


@check
def a_node_that_lost_its_disk_becomes_a_member_again():
    shutil.rmtree(a.data)
    a.configure(
        "quorum_queue.initial_cluster_size = 1\n"
        "quorum_queue.continuous_membership_reconciliation.enabled = true\n"
        "quorum_queue.continuous_membership_reconciliation.target_group_size = 2"
    )
    a.start()
    a.join(b)
    shows(b, "old", members="abc", online="abc")
    shows(b, "load.q0", members="ac", state="running")
    tool(b, "queues", "transfer_leadership", "old", a.name)
    shows(b, "old", on="a", messages=150)


@check
def settings_and_policies_choose_the_size():
    a.declare("sized", QUORUM)
    until(lambda: len(listed(a, "members")["sized"]["members"]) == 2)
    a.ctl("set_policy", "sized", "^sized", '{"target-group-size":3}')
    shows(a, "sized", members="abc")


@check
def a_leader_is_forgotten():
    a.kill()
    b.ctl("forget_cluster_node", a.name)
    shows(c, "old", members="bc", state="running")
    eq(bodies(empty(c, "old")), numbers(0, 150))


@check
def all_nodes_stop_cleanly():
    for node in (a, b, c):
        if node.alive():
            node.stop()


main()
