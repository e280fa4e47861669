# SPDX-License-Identifier: Apache-2.0
# Nodes become one cluster by the commands of every guide, with RabbitMQ's words, refusals and exit codes.
import json
import os
import subprocess

from cluster import Node
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

STOPPED = "this command requires the 'rabbit' app to be stopped on the target node. Stop it with 'rabbitmqctl stop_app'."
RUNNING = "this command requires the 'rabbit' app to be running on the target node. Start it with 'rabbitmqctl start_app'."
a, b, c = Node("a"), Node("b"), Node("c")


@check
def who_cannot_join():
    assert STOPPED in b.ctl("join_cluster", a.name, code=64)
    b.ctl("stop_app")
    assert f"Error: cannot cluster node with itself: {b.name}" in b.ctl("join_cluster", b.name, code=70)
    text = b.ctl("join_cluster", "nobody@localhost", code=69)
    assert "unable to perform an operation on node 'nobody@localhost'" in text, text
    assert "not enough arguments" in b.ctl("join_cluster", code=64)
    a.ctl("stop_app")
    assert "mnesia_not_running" in b.ctl("join_cluster", a.name, code=69)
    a.ctl("start_app")
    b.ctl("start_app")
    eq(b.nodes(), ("b", "b"))


@check
def two_nodes():
    a.ctl("add_vhost", "of_a")
    b.ctl("add_vhost", "of_b")
    b.ctl("stop_app")
    eq(b.ctl("join_cluster", a.name), f"Clustering node {b.name} with {a.name}\n")
    eq(a.nodes(), ("ab", "a"))
    assert RUNNING in b.ctl("cluster_status", code=64)
    eq(b.ctl("join_cluster", a.name).splitlines()[-1], "The node is already a member of this cluster")
    eq(b.ctl("start_app"), f"Starting node {b.name} ...\n")
    eq(a.nodes(), ("ab", "ab"))
    eq(b.nodes(), ("ab", "ab"))
    for node in a, b:
        eq(sorted(node.ctl("-s", "list_vhosts", "name").split()), ["/", "of_a"])
    eq([node.status()["cluster_name"] for node in (a, b)], [a.name] * 2)
    b.ctl("add_user", "anna", "secret")
    assert "anna" in a.ctl("list_users")


@check
def the_first_nodes_etcd_has_the_priority_of_its_broker():
    """A request has started it, and other requests run at a lower priority."""
    pids = subprocess.check_output(["pgrep", "-P", str(a.pid), "etcd"]).split()
    eq([os.getpriority(os.PRIO_PROCESS, int(pid)) for pid in pids], [os.getpriority(os.PRIO_PROCESS, a.pid)])


@check
def a_third_one_for_ram():
    c.ctl("stop_app")
    eq(json.loads(c.ctl("--formatter", "json", "join_cluster", "--ram", b.name)), {"node": c.name, "result": "ok"})
    c.ctl("start_app")
    status = a.status()
    eq(sorted(status["running_nodes"]), [a.name, b.name, c.name])
    eq((status["disk_nodes"], status["ram_nodes"]), ([a.name, b.name], [c.name]))
    for key in "listeners", "versions", "maintenance_status":
        eq(sorted(status[key]), [a.name, b.name, c.name])
    eq(status["partitions"], {})
    assert STOPPED in c.ctl("change_cluster_node_type", "disc", code=64)
    c.ctl("stop_app")
    assert "either disc or ram" in c.ctl("change_cluster_node_type", "foo", code=65)
    eq(c.ctl("change_cluster_node_type", "disc"), f"Turning {c.name} into a disc node\n")
    eq(c.ctl("change_cluster_node_type", "disc").splitlines()[-1], "Node type is already disc")
    c.ctl("start_app")
    eq(a.nodes(), ("abc", "abc"))


@check
def waiting_for_nodes():
    a.ctl("await_online_nodes", "3")
    text = a.ctl("await_online_nodes", "4", "-t", "1", code=70)
    assert f"Error: timed out while waiting. Not enough nodes joined {a.name}'s cluster." in text


@check
def the_name_is_the_clusters():
    a.ctl("set_cluster_name", "hello there")
    eq(b.status()["cluster_name"], "hello there")
    assert "Cluster name: hello there" in c.ctl("cluster_status")


@check
def who_is_forgotten_has_to_run_no_more():
    text = f"RabbitMQ on node {c.name} must be stopped with 'rabbitmqctl -n {c.name} stop_app' before it can be removed"
    assert text in a.ctl("forget_cluster_node", c.name, code=69)
    assert "must be stopped" in a.ctl("forget_cluster_node", a.name, code=69)
    assert "The node selected is not in the cluster." in a.ctl("forget_cluster_node", "nobody@localhost", code=69)
    c.ctl("stop_app")
    assert "--offline" in c.ctl("forget_cluster_node", a.name, code=69)
    eq(a.ctl("forget_cluster_node", c.name), f"Removing node {c.name} from the cluster\n")
    eq(b.nodes(), ("ab", "ab"))
    assert f"Node {c.name} thinks it's clustered with node" in c.ctl("start_app", code=69)
    c.ctl("force_reset")
    c.ctl("start_app")
    eq(c.nodes(), ("c", "c"))
    eq(c.ctl("-s", "list_vhosts", "name"), "/\n")


@check
def a_reset_is_a_goodbye():
    assert STOPPED in b.ctl("reset", code=64)
    b.ctl("stop_app")
    b.ctl("reset")
    eq(a.nodes(), ("a", "a"))
    b.ctl("start_app")
    eq(b.nodes(), ("b", "b"))
    b.join(a)
    eq(b.nodes(), ("ab", "ab"))


@check
def from_one_cluster_to_another():
    c.ctl("add_vhost", "of_c")
    b.join(c)
    eq((a.nodes(), b.nodes()), (("a", "a"), ("bc", "bc")))
    assert "of_c" in b.ctl("list_vhosts")


@check
def all_end():
    for node in a, b, c:
        eq(node.halt(), [])


main()
