# SPDX-License-Identifier: Apache-2.0
"""The rows of bench/growth for what an administrator can make large. An import adds, and requests do the rest."""
import json
from collections.abc import Callable
from functools import partial
from typing import Any

from growth_node import Node, Row, method, publish
from harness import until

Definitions = dict[str, Any]
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}


def user(i: int) -> Definitions:
    return {"name": f"u{i}", "password_hash": "", "tags": []}


def queue(name: str) -> Definitions:
    return {"vhost": "/", "name": name, "durable": True}


def imported(node: Node, n: int, parts: Callable[[int], Definitions], path: str) -> None:
    """`parts` gives the definitions of member `i`, and `path` its place in the API."""
    members = [parts(i) for i in range(n)]
    with node.phase("add"):
        node.define(**{kind: [each[kind] for each in members] for kind in members[0]})
    with node.phase("find"):
        for i in range(n):
            node.api("GET", path.format(i))
    with node.phase("remove"):
        for i in range(n):
            node.api("DELETE", path.format(i))


def imported_row(title: str, path: str, parts: Callable[[int], Definitions], size: int = 200) -> Row:
    return Row(title, size, partial(imported, parts=parts, path=path))


def policies(node: Node, n: int, pattern: str) -> None:
    """Each policy is for one of as many queues. A change visits all queues, so a fixed number is removed."""
    node.define(queues=[queue(f"team{i}.q") for i in range(n)])
    definition: Definitions = {"vhost": "/", "definition": {"max-length": 1000}}
    with node.phase("add"):
        node.define(policies=[{**definition, "name": f"p{i}", "pattern": pattern.format(i)} for i in range(n)])
    with node.phase("find"):
        node.define(queues=[queue(f"team{i}.later") for i in range(n)])
    with node.phase("remove"):
        for i in range(5):
            node.api("DELETE", f"/policies/%2F/p{i}")


def topic_permissions(node: Node, n: int) -> None:
    node.define(users=[user(i) for i in range(2)], exchanges=[{**queue(f"x{i}"), "type": "topic"} for i in range(n)])
    rights = {"vhost": "/", "write": ".*", "read": ".*"}
    with node.phase("add"):
        node.define(topic_permissions=[{**rights, "user": f"u{i % 2}", "exchange": f"x{i}"} for i in range(n)])
    with node.phase("find"):
        node.api("GET", "/users/u0/topic-permissions")
    with node.phase("drop"):
        node.api("DELETE", "/users/u0")


def binding(i: int) -> Definitions:
    ends = {"vhost": "/", "source": "amq.direct", "destination": f"q{i}", "destination_type": "queue"}
    return {"queues": queue(f"q{i}"), "bindings": {**ends, "routing_key": "k"}}


def vhost(i: int) -> Definitions:
    return {
        "vhosts": {"name": f"v{i}"},
        "permissions": {"user": "guest", "vhost": f"v{i}", **EVERYTHING},
        "queues": {**queue("q"), "vhost": f"v{i}"},
        "policies": {"vhost": f"v{i}", "name": "p", "pattern": "q", "definition": {"max-length": 1}},
    }


def shovel(i: int) -> Definitions:
    value = {"src-uri": "amqp://", "src-queue": f"q{i}", "dest-uri": "amqp://", "dest-exchange": "amq.direct"}
    parameter = {"vhost": "/", "component": "shovel", "name": f"s{i}", "value": value}
    return {"queues": queue(f"q{i}"), "parameters": parameter}


def await_links(node: Node, count: int) -> None:
    """Links follow a change after a pause. A listing costs CPU time too, so this asks only a broker at rest."""

    def are_running() -> bool:
        node.await_quiet()
        return [link["status"] for link in json.loads(node.api("GET", "/federation-links"))] == ["running"] * count

    until(are_running, f"{count} federation links")


def federation(node: Node, n: int, shares_upstream: bool) -> None:
    """Link `i` draws from the exchange `x{i}` of another vhost. Either all have one upstream, or all lead to `x0`."""

    def exchanges(vhost: str, count: int) -> list[Definitions]:
        return [{**queue(f"x{i}"), "vhost": vhost, "type": "fanout"} for i in range(count)]

    def upstream(i: int) -> Definitions:
        value = {"uri": "amqp:///far"} | ({} if shares_upstream else {"exchange": f"x{i}"})
        return {"vhost": "/", "component": "federation-upstream", "name": f"u{i}", "value": value}

    node.api("PUT", "/vhosts/far", {})
    federated = exchanges("/", n if shares_upstream else 1)
    node.define(exchanges=exchanges("far", n) + federated, queues=[queue("q")])
    c, publisher = node.amqp(), node.amqp("far")
    c.run(method("queue.bind", queue="q", exchange=each["name"]) for each in federated)
    policy = {"vhost": "/", "name": "p", "pattern": "^x", "definition": {"federation-upstream-set": "all"}}
    with node.phase("add"):
        node.define(parameters=[upstream(i) for i in range(1 if shares_upstream else n)], policies=[policy])
        await_links(node, n)
    with node.phase("find"):
        publisher.run(publish(f"x{i}", "") for i in range(n))
        c.ask([method("basic.consume", queue="q", no_ack=True)], "basic.deliver", n)
    path = "/exchanges/%2F/x{}" if shares_upstream else "/parameters/federation-upstream/%2F/u{}"
    with node.phase("remove"):
        for i in range(n):
            node.api("DELETE", path.format(i))
        await_links(node, 0)


ROWS = {
    "policies": Row("policies with a prefix, over as many queues", 100, partial(policies, pattern=r"^team{}\.")),
    "unanchored-policies": Row("the same without `^`", 100, partial(policies, pattern=r"team{}\.")),
    "vhosts": imported_row("vhosts, each with a queue and a policy", "/vhosts/v{}", vhost),
    "users": imported_row(
        "users with permissions",
        "/users/u{}",
        lambda i: {"users": user(i), "permissions": {"user": f"u{i}", "vhost": "/", **EVERYTHING}},
    ),
    "topic-permissions": Row("topic permissions of a user", 1000, topic_permissions),
    "parameters": imported_row(
        "global parameters", "/global-parameters/g{}", lambda i: {"global_parameters": {"name": f"g{i}", "value": i}}
    ),
    "api-queues": imported_row("queues, by the API", "/queues/%2F/q{}", lambda i: {"queues": queue(f"q{i}")}),
    "api-bindings": imported_row("bindings, by the API", "/bindings/%2F/e/amq.direct/q/q{}/k", binding),
    "shovels": imported_row("shovels", "/parameters/shovel/%2F/s{}", shovel, 100),
    "upstreams": Row("federation upstreams of one exchange", 100, partial(federation, shares_upstream=False)),
    "federated": Row("federated exchanges of one upstream", 100, partial(federation, shares_upstream=True)),
}
