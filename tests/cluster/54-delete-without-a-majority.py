# SPDX-License-Identifier: Apache-2.0
# A quorum queue that is deleted without its majority reports the messages of the replica that is left.
# A purge without the majority is refused.
# timeout: 180
from harness import PATIENCE, check, eq, main, until
from replicated import QUORUM, fill, in_sync, numbers, three_nodes, tool

a, b, c = three_nodes()


@check
def a_purge_from_another_node_is_refused_before_the_tool_times_out():
    a.declare("purged", {**QUORUM, "x-quorum-initial-group-size": 2})
    until(lambda: len(in_sync(a, "purged")) == 2, "both replicas")
    follower, other = (b, c) if "b" in in_sync(a, "purged") else (c, b)
    tool(other, "upgrade", "await_online_quorum_plus_one")
    follower.kill()
    until(lambda: len(a.status()["running_nodes"]) == 2, "the loss of the follower")
    code, _, said = other.tool("purge_queue", "purged")
    follower.start()
    a.ctl("delete_queue", "purged")
    assert code == 69 and "down or inaccessible" in said, (code, said)


@check
def the_last_replica_counts_the_messages():
    a.declare("pair", {**QUORUM, "x-quorum-initial-group-size": 2})
    until(lambda: len(in_sync(a, "pair")) == 2, "both replicas")
    follower = b if "b" in in_sync(a, "pair") else c
    fill(a, "pair", numbers(0, 10))
    tool(c if follower is b else b, "upgrade", "await_online_quorum_plus_one")
    a.power_off()
    until(lambda: follower.tool("add_vhost", "crashed")[0] == 0, "the majority of etcd", 60)
    with follower.visit() as channel:
        channel.send("queue.delete", queue="pair")
        eq(channel.wait("queue.delete-ok", patience=4 * PATIENCE).message_count, 10)


@check
def a_refused_deletion_is_not_taken_for_a_missing_queue():
    b.declare("stays")
    c.kill()
    b.await_log("no majority of the cluster answers")
    code, _, said = b.tool("delete_queue", "stays")
    assert code == 69 and "majority" in said, (code, said)


main()
