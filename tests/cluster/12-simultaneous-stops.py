# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# Nodes that stop at the same moment do not count on each other, in clusters of 2 to 6 nodes.
# After all have stopped, any majority starts.
import signal

from cluster import Node
from harness import PATIENCE, TOKKI, check, eq, main, skip, unique, until

if not TOKKI:
    skip("starts TokkiMQ brokers")

nodes = [Node("a", options=["--shards", "1"])]


def stop_together(stopping):
    for node in stopping:
        node.process.send_signal(signal.SIGTERM)
    for node in stopping:
        eq(node.process.wait(4 * PATIENCE), 0)


def start_together(starting):
    for node in starting:
        node.start(wait=False)
    for node in starting:
        node.wait_ready()
    until(lambda: len(nodes[0].status()["online_etcd_voters"]) == min(len(nodes), 5), "all votes", 3 * PATIENCE)


def await_change(node):
    until(lambda: node.tool("add_vhost", unique())[0] == 0, f"a change through {node.name}", 3 * PATIENCE)


@check
def the_node_that_is_left_serves():
    """With six nodes it is the one that had no vote."""
    for letter in "bcdef":
        newest = Node(letter, options=["--shards", "1"])
        newest.join(nodes[0])
        others = list(nodes)
        nodes.append(newest)
        # A node that has not heard of the newest one could not find it alone.
        for node in others:
            until(lambda: newest.name in node.status()["disk_nodes"], "the new node")
        stop_together(others)
        await_change(newest)
        start_together(others)


@check
def any_majority_starts_after_all_have_stopped():
    """The sixth node stops too, so no voter has to make room for it."""
    names = nodes[0].status()["online_etcd_voters"]
    voters = [node for node in nodes if node.name in names]
    stop_together(nodes)
    for node in voters[2:]:
        node.start(wait=False)
    for node in voters[2:]:
        node.wait_ready()
    await_change(voters[2])
    stop_together(voters[2:])


@check
def two_of_three_serve_a_quorum_queue_without_its_leader():
    leader, first, second = three = [Node(letter, options=["--shards", "1"]) for letter in "xyz"]
    first.join(leader)
    second.join(leader)
    leader.declare("jobs", {"x-queue-type": "quorum"})
    until(lambda: leader.tool("quorum_status", "jobs", tool="rabbitmq-queues")[1].count("follower") == 2, "replicas")
    leader.publish("jobs", b"before")
    stop_together(three)
    for node in three:
        assert b"last running etcd voter" not in node.log()[node.log_begin:]
    first.start(wait=False)
    second.start()
    first.wait_ready()
    second.publish("jobs", b"after")
    eq([first.take("jobs"), first.take("jobs")], [b"before", b"after"])
    stop_together([first, second])


main()
