# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A node is forced to start while the others are only cut off. The two histories never mix, and both sides say so.
from harness import *
from hosts import Network

network = Network()
a, b, c = network.cluster("abc")


@check
def both_sides_go_on():
    a.declare("old")
    a.publish("old", b"kept")
    c.kill()  # its member of etcd keeps its data, and the others keep calling it
    network.cut([c], [a, b])
    c.ctl("--data-dir", c.data, "force_boot")
    c.start()
    a.declare("left-behind")
    c.declare("forced")


@check
def they_meet_and_stay_apart():
    network.heal()
    for node in a, c:
        node.await_log("SPLIT CLUSTER")
        until(lambda: "SPLIT CLUSTER" in node.ctl("cluster_status"), "the warning")
    until(lambda: (a.nodes(), c.nodes()) == (("abc", "ab"), ("abc", "c")), "each side by itself")
    b.declare("left-behind-later")
    c.declare("forced-later")


@check
def the_forced_node_does_not_go_back():
    eq(c.halt(), [])
    c.start()
    eq(c.nodes(), ("abc", "c"))


@check
def the_others_follow_when_they_restart():
    eq(a.halt() + b.halt(), [])
    network.cut([c], [a])
    a.start(wait=False)  # it waits for b, which stopped last, and hears of c only later
    a.await_log("this node takes part in its cluster")
    network.heal()
    a.wait_ready()
    b.start()
    for node in a, b, c:
        until(lambda: (node.nodes(), node.queues()) == (("abc", "abc"), ["forced", "forced-later", "old"]), "one cluster")
    eq(c.take("old"), b"kept")
    eq(a.halt() + b.halt() + c.halt(), [])


main()
