# SPDX-License-Identifier: Apache-2.0
# Which mirror may lead after a stop or a crash, and the order in which nodes stop and start.
# timeout: 120
import metrics
from harness import *
from replicated import *

a, b, c = three_nodes("--management-port=0", "--metrics-port=0")


def with_mirror_behind(name, **keys):
    """Node a leads, and node b lacks the message."""
    a.declare(name)
    fill(a, name, [b"old"])
    mirror(a, name, mode="nodes", params=[a.name, b.name], **keys)
    shows(a, name, slave_nodes="b", synchronised_slave_nodes="")


def let_mirrors_follow(name):
    """Notes of one shard keep their order: when these queues are in sync, the earlier mirrors have heard of their leader."""
    mirror(a, name)
    for i in range(4):
        a.declare(f"{name}{i}")
        await_all_in_sync(a, f"{name}{i}")  # A mirror that misses the message would stay behind.
        fill(a, f"{name}{i}", [b""])
        shows(a, f"{name}{i}", synchronised_slave_nodes="bc")


def metric(node, name):
    return metrics.read(port=node.http_port("metrics"))["tokkimq_" + name]


@check
def after_a_stop_a_mirror_that_is_behind_leads_only_if_asked():
    a.declare("plain")
    with_mirror_behind("stop.default")
    with_mirror_behind("stop.always", promote_on_shutdown="always")
    let_mirrors_follow("first")
    eq(metric(a, "replicated_queues_degraded"), 2)
    a.halt()
    shows(c, "stop.always", on="b", state="running", messages=0)
    shows(c, "stop.default", on="a", state="down")
    eq(listed(c, "state")["stop.default"]["state"], "down")
    eq(sorted(listed(b, "--offline")), ["plain", "stop.default"])
    assert "stop.default" not in listed(b, "--online")
    eq([metric(b, name) for name in ("queue_unsynced_elections_total", "replicated_queues_unavailable")], [1, 1])
    assert metric(b, "queue_elections_total") >= 1
    a.start()
    shows(c, "stop.default", on="a", state="running")
    eq(bodies(empty(c, "stop.default")), [b"old"])


@check
def after_a_crash_it_leads_unless_forbidden():
    with_mirror_behind("crash.default")
    with_mirror_behind("crash.safe", promote_on_failure="when-synced")
    let_mirrors_follow("second")
    a.kill()
    shows(c, "crash.default", on="b", state="running", messages=0)
    shows(c, "crash.safe", state="down")
    a.start()
    shows(c, "crash.safe", state="running")
    eq(bodies(empty(c, "crash.safe")), [b"old"])


@check
def a_queue_waits_for_the_node_that_stopped_last():
    mirror(a, "order", mode="nodes", params=[a.name, b.name], sync_mode="automatic")
    a.declare("order")
    fill(a, "order", [b"0"])
    shows(a, "order", synchronised_slave_nodes="b")
    a.halt()
    fill(b, "order", [b"1"])
    b.halt()
    a.start()
    shows(a, "order", on="b", state="down")
    b.start()
    shows(a, "order", on="b", synchronised_slave_nodes="a", messages=2)


@check
def forgetting_that_node_promotes_a_mirror():
    a.halt()
    fill(b, "order", [b"lost with b"])
    b.halt()
    a.start()
    c.ctl("forget_cluster_node", b.name)
    shows(c, "order", on="a", state="running")
    eq(bodies(empty(c, "order")), numbers(0, 2))


@check
def all_nodes_stop_cleanly():
    for node in (a, b, c):
        if node.alive():
            node.stop()


main()
