# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# Nodes that stop at the same moment do not count on each other, in clusters of 2 to 6 nodes. If all stop, any majority starts.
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
def each_two_of_three_serve_a_quorum_queue():
    three = [Node(letter, options=["--shards", "1"]) for letter in "xyz"]
    for node in three[1:]:
        node.join(three[0])
    three[0].declare("jobs", {"x-queue-type": "quorum"})
    for absent in three:
        until(lambda: three[0].tool("quorum_status", "jobs", tool="rabbitmq-queues")[1].count("follower") == 2, "replicas")
        three[0].publish("jobs", absent.name.encode())
        stop_together(three)
        first, second = (node for node in three if node is not absent)
        first.start(wait=False)
        second.start()
        first.wait_ready()
        eq(first.take("jobs"), absent.name.encode())
        second.publish("jobs", b"after")
        eq(second.take("jobs"), b"after")
        absent.start()
    stop_together(three)


main()
