# SPDX-License-Identifier: Apache-2.0
# Queues with a backlog obey what an import leaves, and no state in between.
import json
from pathlib import Path

from backups import begin
from cluster import Node
from harness import TOKKI, check, eq, main, skip, unique, until
from management import Api
from replicated import QUORUM, fill, in_sync, numbers

if not TOKKI:
    skip("starts TokkiMQ brokers")

BACKLOG = 20
SHORT, LONG = {"max-length": 5}, {"max-length": 1000}
a, b, single = (Node(name, options=["--management-port=0", "--shards=2"]) for name in ("a", "b", "single"))
b.join(a)


def policy(name, pattern, priority, definition):
    return {"vhost": "/", "name": name, "pattern": pattern, "priority": priority, "definition": definition}


def filler(prefix):
    """So many policies take several pieces of the import."""
    return [policy(f"filler-{number}", f"^{prefix}-none-{number}" + "x" * 200, 1, SHORT) for number in range(100)]


def backlogs(nodes, prefix):
    names = []
    for node in nodes:
        for arguments in {}, QUORUM:
            names.append(f"{prefix}-{len(names)}")
            node.declare(names[-1], arguments)
            fill(node, names[-1], numbers(0, BACKLOG))
    return names


def count(node, name):
    with node.visit() as channel:
        return channel.count(name)


@check
def an_exception_may_follow_its_default():
    for nodes in [single], [a, b]:
        api, prefix = Api(nodes[0].http_port()), unique("orders")
        names = backlogs(nodes, prefix)
        rules = [policy("default", f"^{prefix}", 0, SHORT), *filler(prefix), policy("special", f"^{prefix}", 9, LONG)]
        api.post("/definitions", {"policies": rules}, 204)
        for name in names:
            fill(nodes[0], name, [b"one more"])
        eq([count(nodes[0], name) for name in names], [BACKLOG + 1] * len(names))


@check
def a_limit_finds_the_dead_letter_queue_of_its_file():
    for nodes in [single], [a, b]:
        api, prefix, parked = Api(nodes[0].http_port()), unique("jobs"), unique("parked")
        names = backlogs(nodes, prefix)
        document = {
            "policies": [policy("limit", f"^{prefix}", 0, {**SHORT, "dead-letter-exchange": parked})],
            "exchanges": [{"vhost": "/", "name": parked, "type": "fanout"}],
            "queues": [{"vhost": "/", "name": parked}],
            "bindings": [{"vhost": "/", "source": parked, "destination": parked, "destination_type": "queue"}],
        }
        api.post("/definitions", document, 204)
        await_counts(nodes[0], {parked: len(names) * (BACKLOG - 5)} | dict.fromkeys(names, 5))


def make_pairs(api):
    """Returns the prefix of sources with a backlog, and the counts that their short targets must get."""
    prefix = unique("pair")
    sources = [f"{prefix}-source-{number}" for number in range(8)]
    api.put("/policies/%2F/targets", policy("targets", f"^{prefix}-target", 0, SHORT))
    for name in sources:
        route = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": name.replace("source", "target")}
        single.declare(name, route)
        fill(single, name, numbers(0, BACKLOG))
    for name in sources:
        single.declare(name.replace("source", "target"))
    return prefix, {name.replace("source", "target"): BACKLOG - 5 for name in sources}


@check
def a_target_grows_before_its_source_shrinks():
    api = Api(single.http_port())
    prefix, counts = make_pairs(api)
    rules = [policy("targets", f"^{prefix}-target", 0, LONG), policy("sources", f"^{prefix}-source", 0, SHORT)]
    api.post("/definitions", {"policies": rules}, 204)
    await_counts(single, counts)


@check
def so_it_does_when_one_policy_changes():
    api = Api(single.http_port())
    prefix, counts = make_pairs(api)
    api.put("/policies/%2F/targets", policy("targets", f"^{prefix}-source", 0, SHORT))
    await_counts(single, counts)


@check
def a_new_queue_does_not_obey_a_limit_that_its_file_raises():
    api, prefix = Api(a.http_port()), unique("lasting")
    a.declare(unique())
    api.put("/policies/%2F/lasting", policy("lasting", f"^{prefix}", 0, {"expires": 1}))
    document = {
        "policies": [policy("lasting", f"^{prefix}", 0, {"expires": 600_000})],
        "queues": [{"vhost": "/", "name": prefix}],
        "bindings": [{"vhost": "/", "source": "amq.fanout", "destination": prefix, "destination_type": "queue"}],
    }
    api.post("/definitions", document, 204)
    eq(count(a, prefix), 0)


def crash_during_import(importer, owner, more_queues):
    """`owner` has the backlog. The dead-letter queue comes last, when the importing node starts again."""
    names, parked = backlogs([owner], "crashing"), "parked-after-a-crash"
    others = [{"vhost": "/", "name": f"other-{number}"} for number in range(more_queues)]
    document = {
        "policies": [policy("crashing", "^crashing", 0, {**SHORT, "dead-letter-exchange": parked})],
        "exchanges": [{"vhost": "/", "name": parked, "type": "fanout"}],
        "queues": [*others, {"vhost": "/", "name": parked}],
        "bindings": [{"vhost": "/", "source": parked, "destination": parked, "destination_type": "queue"}],
    }
    path = Path(importer.directory, "large.json")
    path.write_text(json.dumps(document))
    importing = begin(importer.data, "import_definitions", path)
    until(lambda: Api(importer.http_port()).send("GET", "/queues/%2F/other-0")[0] == 200, "the first queue")
    importer.declare(unique())  # This is answered only when the log has all that came before.
    importer.kill()
    importing.communicate()
    importer.start()
    await_counts(importer, {parked: len(names) * (BACKLOG - 5)})
    await_counts(owner, dict.fromkeys(names, 5))
    if b"found an interrupted definitions import" not in importer.log():
        skip("the import was over before the crash")


@check
def a_cluster_that_imports_at_its_start_waits_for_no_leader():
    name = unique()
    a.declare(name, QUORUM)
    until(lambda: in_sync(a, name) == "ab", "both replicas")
    for node in a, b:
        path = Path(node.directory, "start.json")
        path.write_text(json.dumps({"queues": [{"vhost": "/", "name": name, "arguments": QUORUM}]}))
        node.configure(f"load_definitions = {path}")
    for node in a, b:
        node.kill()
    for node in a, b:
        node.start(wait=False)
    for node in a, b:
        node.wait_ready()
        node.configure("")
    fill(b, name, [b"served"])
    assert b"down or inaccessible" not in a.log() + b.log()


@check
def a_crash_leaves_no_limit_without_its_route():
    crash_during_import(single, single, 10_000)


@check
def nor_does_the_crash_of_another_node():
    crash_during_import(b, a, 2000)


def await_counts(node, wanted):
    until(lambda: {name: count(node, name) for name in wanted} == wanted, wanted)


main()
