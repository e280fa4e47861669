# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A witness gives two nodes a majority and gets no queues. Nodes can be renamed; a cluster has a name and tags.
from broker import answers, free_port
from cluster import Node
from harness import *
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b, w = Node("a", starts=False), Node("b"), Node("w", options=["--witness"])
a.configure("cluster_name = shop\ncluster_tags.region = north\nnode_tags.rack = 7")
a.start()


def rename(node, new_name, *more):
    node.ctl("--data-dir", node.data, "rename_cluster_node", node.name, new_name, *more)
    node.name = new_name


@check
def two_nodes_are_warned():
    b.join(a)
    for node in a, b:
        assert "--witness" in node.ctl("cluster_status")
        node.await_log("the cluster has only two nodes")


@check
def name_and_tags():
    eq([b.status()[key] for key in ("cluster_name", "cluster_tags")], ["shop", {"region": "north"}])
    assert "region: north" in b.ctl("cluster_status")
    eq([Api(node.http_port()).get("/overview")["node_tags"] for node in (a, b)], [{"rack": "7"}, {}])


@check
def a_witness_has_no_clients_and_no_queues():
    w.await_log("this witness is in no cluster")
    w.join(a)
    eq(w.log().count(b"this witness is in no cluster"), 1)
    eq((a.status()["witness_nodes"], a.status().get("warnings")), ([w.name], None))
    assert not answers(w.port)
    for i in range(12):
        a.declare(f"q{i}", {"x-queue-leader-locator": ("balanced", "random")[i % 2]})
    api = Api(w.http_port())
    api.put("/queues/%2F/at-the-witness", {"durable": True})
    eq({queue["node"] for queue in api.get("/queues")}, {a.name, b.name})


@check
def the_majority_survives_a_crash():
    b.declare("kept")
    b.publish("kept", b"before")
    b.kill()
    a.declare("without-b")


@check
def a_crashed_node_is_renamed():
    assert "to be stopped" in a.ctl("rename_cluster_node", a.name, "x@localhost", code=64)
    assert "already" in b.ctl("--data-dir", b.data, "rename_cluster_node", b.name, a.name, code=69)
    old, b.name = b.name, "c" + b.name
    assert "rename_cluster_node" in b.refused()
    b.name, b.far_port = old, free_port()
    rename(b, "c" + old)
    b.start()
    eq(a.nodes(), ("ac", "acw"))
    eq(a.take("kept"), b"before")


@check
def a_witness_stays_one():
    eq(w.halt(), [])
    w.options = []
    assert "with --witness" in w.refused()
    a.ctl("forget_cluster_node", w.name)


@check
def all_nodes_move_to_other_hosts():
    a.publish("without-b", b"moved")
    eq(b.halt() + a.halt(), [])
    old_a, new_a, new_b = a.name, f"x{a.port}@127.0.0.1", f"y{b.port}@127.0.0.1"
    rename(a, new_a, b.name, new_b)
    rename(b, new_b, old_a, new_a)
    a.start()
    b.start()
    eq((a.nodes(), b.nodes()), (("xy", "xy"),) * 2)
    eq(b.take("without-b"), b"moved")


@check
def queues_of_a_forgotten_node_can_be_declared_again():
    eq(b.halt(), [])
    a.ctl("forget_cluster_node", b.name)
    a.declare("kept")
    eq(a.halt(), [])


@check
def the_first_node_does_not_follow_a_foreign_cluster():
    """It once took itself for that cluster's first node under a new name, and dropped its queues."""
    first, moved, foreign = Node("d"), Node("e"), Node("f")
    moved.join(first)
    eq(first.halt(), [])
    for command in "stop_app", "force_reset", "start_app":
        moved.ctl(command)
    foreign.join(moved)
    eq(foreign.halt() + moved.halt(), [])
    moved.ctl("--data-dir", moved.data, "force_boot")  # its history now counts as the newer one
    moved.start()
    assert "disagrees" in first.refused()
    eq(moved.halt(), [])


main()
