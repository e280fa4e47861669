# SPDX-License-Identifier: Apache-2.0
# Definitions wait for the cluster, and queues that were born with too few members grow. timeout: 240
import json

import metrics
from cluster import Node
from harness import check, eq, main, until
from replicated import QUORUM, bodies, empty, fill, in_sync, numbers, shows, tool

STREAM = {"x-queue-type": "stream"}
SHOVEL = {"src-uri": "amqp://", "src-queue": "inbox", "dest-uri": "amqp://", "dest-queue": "defined"}
DEFINITIONS = {
    "exchanges": [{"name": "orders", "vhost": "/", "type": "fanout"}],
    "queues": [{"name": "defined", "vhost": "/", "arguments": QUORUM}],
    "bindings": [
        {"source": "orders", "vhost": "/", "destination": "defined", "destination_type": "queue", "routing_key": ""}
    ],
    "parameters": [{"component": "shovel", "vhost": "/", "name": "feed", "value": SHOVEL}],
}
a, b, c, d = (Node(letter, options=["--shards=2"], starts=False) for letter in "abcd")
with open(path := f"{a.directory}/definitions.json", "w") as file:
    json.dump(DEFINITIONS, file)
a.configure(
    f"cluster_formation.target_cluster_size_hint = 3\nload_definitions = {path}\ndefinitions.skip_if_unchanged = true"
)
a.start()


def degraded():
    return metrics.read(port=a.http_port("metrics"))["tokkimq_replicated_queues_degraded"]


def await_in_sync(**wanted):
    until(lambda: {queue: in_sync(a, queue) for queue in wanted} == wanted, f"replicas on {wanted}")


def add(node):
    node.start()
    node.join(a)


@check
def the_first_node_imports_no_queues_and_counts_its_own_as_degraded():
    assert "orders" in a.ctl("list_exchanges", "name")
    eq(a.queues(), [])
    assert "feed" not in a.ctl("list_parameters")
    for name in "early", "shrunk":
        a.declare(name, QUORUM)
    a.declare("single", {**QUORUM, "x-quorum-initial-group-size": 1})
    a.declare("five", {**QUORUM, "x-quorum-initial-group-size": 5})
    a.declare("log", STREAM)
    for name in "early", "log":
        fill(a, name, numbers(0, 100))
    a.kill()
    a.start()
    until(lambda: degraded() == 4, "four degraded queues")


@check
def they_grow_when_a_node_arrives():
    add(b)
    await_in_sync(early="ab", shrunk="ab", five="ab", log="ab")
    assert "defined" not in a.queues()
    tool(a, "queues", "delete_member", "shrunk", b.name)
    until(lambda: degraded() == 4, "four degraded queues")


@check
def the_definitions_are_imported_with_the_third_node():
    add(c)
    until(lambda: "defined" in a.ctl("list_bindings", "source_name", "destination_name").partition("orders")[2])
    await_in_sync(defined="abc", early="abc", five="abc", log="abc")
    until(lambda: degraded() == 1, "that only the shrunk queue is degraded")
    until(lambda: "feed" in a.ctl("list_parameters"), "the shovel")


@check
def a_cluster_that_has_formed_imports_all_although_a_node_is_down():
    """A new policy would drop dead letters until its exchange has its binding."""
    binding = {**DEFINITIONS["bindings"][0], "source": "amq.fanout"}
    with open(path, "w") as file:
        json.dump({**DEFINITIONS, "bindings": [*DEFINITIONS["bindings"], binding]}, file)
    for node in c, a:
        eq(node.halt(), [])
    a.start()
    assert "amq.fanout\tdefined" in a.ctl("list_bindings", "source_name", "destination_name")
    c.start()
    await_in_sync(defined="abc", early="abc", five="abc", log="abc")


@check
def no_queue_gets_more_than_it_asked_for():
    add(d)
    await_in_sync(five="abcd")
    for queue, members in {"early": "abc", "defined": "abc", "log": "abc", "shrunk": "a", "single": "a"}.items():
        shows(b, queue, members=members)


@check
def the_first_node_may_be_lost():
    fill(b, "", numbers(0, 10), exchange="orders")
    a.wipe()
    eq(bodies(empty(b, "early")), numbers(0, 100))
    eq(bodies(empty(c, "defined")), numbers(0, 10))


main()
