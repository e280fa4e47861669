# SPDX-License-Identifier: Apache-2.0
# timeout: 400
# A node that is forgotten or replaced while it is only unreachable must neither serve nor vote when it returns.
import json
from pathlib import Path

from harness import check, eq, main, until
from hosts import Host, Network, run
from replicated import tool

OPTIONS = ["--shards", "1"]
network = Network()
a, b, c = network.cluster("abc", options=OPTIONS)


def voters():
    rows = json.loads(tool(b, "diagnostics", "metadata_store_status", "--formatter", "json"))
    return sorted(row["Node Name"] for row in rows if row["Membership"] == "voter" and row["Raft State"] != "noproc")


def await_refusal(node, text):
    until(lambda: not node.serves(), "the end of its listener")
    node.await_log(text)
    assert not node.serves()


def start_successor(node, letter):
    """Starts a blank node on the host `letter`, to which the name of `node` leads from now on."""
    successor, hostname = Host(letter, starts=False, options=OPTIONS), node.name[-1]
    successor.name = node.name
    run(*successor.on_host, "hostname", hostname)
    names = Path(network.names.name)
    names.write_text(names.read_text().replace(f"{node.address} {hostname}", f"{successor.address} {hostname}"))
    successor.start()
    return successor


def forget_in_partition(node, others):
    channel = node.connect().channel()
    network.cut([node], others)
    channel.send("queue.declare", queue="late", durable=True)
    b.ctl("forget_cluster_node", node.name)
    network.heal()
    await_refusal(node, "disagrees")
    eq(voters(), [other.name for other in others])
    b.declare("late")
    b.publish("late", b"served")
    b.ctl("delete_queue", "late")
    node.ctl("force_reset")
    node.join(b)
    eq(b.nodes(), ("abc", "abc"))


@check
def a_forgotten_node_stops_and_leaves_no_queue():
    forget_in_partition(c, [a, b])


@check
def so_does_the_founder_which_knows_only_its_own_etcd():
    forget_in_partition(a, [b, c])


@check
def a_replaced_node_leaves_its_successor_alone():
    c.declare("plain")
    c.freeze()
    successor = start_successor(c, "d")
    successor.ctl("stop_app")
    until(lambda: successor.tool("join_cluster", b.name)[0] == 0, "the end of connections to the old address", 90)
    successor.ctl("start_app")
    successor.publish("plain", b"kept")
    c.thaw()
    await_refusal(c, "another node named rabbit@c runs")
    assert "another node named rabbit@c runs" in c.ctl("reset", code=69)
    assert b"no longer an etcd member" not in successor.log()
    eq(voters(), [a.name, b.name, c.name])
    eq(a.take("plain"), b"kept")
    eq(c.halt(), [])


@check
def a_new_address_counts_at_once():
    a.power_off()
    eq(b.nodes(), ("abc", "bc"))
    start_successor(a, "e").join(b)
    eq(b.nodes(), ("abc", "abc"))


main()
