# SPDX-License-Identifier: Apache-2.0
# Replicas spread over the values of a node tag, and a queue with too few of them counts as degraded.
# timeout: 150
import json

import metrics
from cluster import Node
from harness import check, eq, main, until
from management import Api
from replicated import QUORUM, bodies, empty, fill, in_sync, letters, numbers, tool

STREAM = {"x-queue-type": "stream", "x-initial-cluster-size": 3}
a, b, c, d = (Node(letter, options=["--shards=1"], starts=False) for letter in "abcd")


def tag(node, zone, rack):
    node.configure(f"node_tags.zone = {zone}\nnode_tags.rack = {rack}\nquorum_queue.member_placement_tag = zone")


for node, zone, rack in (a, "north", 1), (b, "north", 2), (c, "south", 1), (d, "west", 1):
    tag(node, zone, rack)
    node.start()
b.join(a)
c.join(a)
api = Api(a.http_port())


def declare(prefix, arguments):
    """Each queue begins its choice at another node, so chance cannot put all three in the right place."""
    names = [f"{prefix}.{i}" for i in range(3)]
    for name in names:
        a.declare(name, arguments)
    return names


def quorum(size, placement=None):
    return {
        **QUORUM,
        "x-quorum-initial-group-size": size,
        **({"x-member-placement-tag": placement} if placement else {}),
    }


def policy(name, definition, kind="policies", status=201):
    api.put(f"/{kind}/%2F/{name}", {"pattern": "^" + name, "definition": definition, "apply-to": "queues"}, status)


def members(name):
    return letters(row["node"] for row in api.get(f"/queues/%2F/{name}/replicas"))


def await_members(names, wanted):
    for name in names:
        until(lambda: members(name) == in_sync(a, name) == wanted, f"{name} on {wanted}")


def zones(name):
    rows = json.loads(tool(a, "queues", "quorum_status", name, "--formatter", "json"))
    return {row["Node Name"][0]: row["AZ"] for row in rows}


def delete(names):
    for name in names:
        api.delete(f"/queues/%2F/{name}")


def await_missing(wanted):
    def listed():
        return {row["name"]: row["missing_replicas"] for row in api.get("/degraded-queues")}

    until(lambda: listed() == wanted, f"the degraded queues {wanted}")
    until(lambda: metrics.read(port=a.http_port("metrics"))["tokkimq_replicated_queues_degraded"] == len(wanted))
    for name, count in wanted.items():
        until(lambda: api.get(f"/queues/%2F/{name}").get("missing_replicas") == count, f"the row of {name}")


@check
def a_node_has_its_zone_before_it_starts():
    a.declare("links", QUORUM)
    await_members(["links"], "abc")  # So node a knows that both run.
    d.ctl("stop_app")
    d.ctl("join_cluster", a.name)
    for name in (names := declare("early", QUORUM)):
        until(lambda: zones(name) == {"a": "north", "c": "south", "d": "west"}, f"the zones of {name}")
    d.ctl("start_app")
    await_missing({})
    delete(names)


@check
def each_kind_of_queue_gets_a_replica_in_each_zone():
    policy("ha", {"ha-mode": "exactly", "ha-params": 3, "ha-sync-mode": "automatic"})
    await_members(declare("quorum", QUORUM) + declare("stream", STREAM) + declare("ha", {}), "acd")
    delete(["quorum.2", "stream.1", "stream.2"])


@check
def operator_policy_policy_argument_and_setting_count_in_this_order():
    policy("by-policy", {"member-placement-tag": "rack"})
    policy("by-operator", {"member-placement-tag": "zone"})
    policy("by-operator", {"member-placement-tag": "rack"}, "operator-policies")
    names = declare("by-argument", quorum(2, "rack"))
    names += declare("by-policy", quorum(2, "zone")) + declare("by-operator", quorum(2, "zone"))
    await_members(names, "ab")
    eq(zones("by-policy.0"), {"a": "1", "b": "2"})
    delete(names)


@check
def a_wrong_tag_is_refused_and_an_unknown_one_is_logged():
    for wrong in "", 7:
        policy("wrong", {"member-placement-tag": wrong}, status=400)
        api.put("/queues/%2F/wrong", {"durable": True, "arguments": {**QUORUM, "x-member-placement-tag": wrong}}, 400)
    a.declare("unknown", quorum(4, "planet"))
    await_members(["unknown"], "abcd")
    a.await_log("no node has the tag")
    delete(["unknown"])


@check
def queues_grow_into_the_emptiest_zone():
    names = declare("target", quorum(1)) + declare("counted", quorum(1))
    policy("target", {"target-group-size": 3})
    tool(a, "queues", "grow_to_count", "3", "all", "--queue-pattern", "^counted")
    await_members(names, "acd")
    delete(names)


@check
def mirrors_return_to_a_zone_that_was_down():
    names = [f"ha.{i}" for i in range(3)]
    fill(a, "ha.0", numbers(0, 10))
    d.power_off()
    await_members(names, "abc")
    policy("all", {"ha-mode": "all"})
    a.declare("all")
    until(lambda: api.get("/queues/%2F/all").get("missing_replicas") == 1, "a missing mirror")
    tag(d, "east", 1)
    d.start()
    await_members(names, "acd")
    until(lambda: zones("quorum.0")["d"] == "east", "the new tag")
    eq(bodies(empty(d, "ha.0")), numbers(0, 10))


@check
def a_forgotten_node_leaves_its_queues_degraded():
    a.declare("four", quorum(4))
    await_members(["four"], "abcd")
    d.power_off()
    a.ctl("forget_cluster_node", d.name)
    await_missing({"quorum.0": 1, "quorum.1": 1, "stream.0": 1})
    tool(a, "queues", "add_member", "quorum.0", b.name)
    tool(a, "streams", "add_replica", "stream.0", b.name)
    await_missing({"quorum.1": 1})
    policy("quorum.1", {"target-group-size": 2})
    await_missing({})


main()
