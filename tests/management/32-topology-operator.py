# SPDX-License-Identifier: Apache-2.0
# What the Kubernetes topology operator 1.20.1 sends through rabbit-hole 3.5 for each kind of resource. It repeats its
# requests at each reconciliation, and a repetition must change nothing.
import base64
import hashlib
import json
from urllib.parse import quote

from harness import check, eq, main, unique, until
from management import Api

api = Api()
vhost, user = unique("k8s/shop"), unique("app")
V = quote(vhost, safe="")
HERE = f"amqp://{user}:secret@localhost:1/{V}"
HEADERS = {"Content-Type": "application/json", "Connection": "close"}
ALL = {"write": ".*", "read": ".*"}
# Binding resources: the destination's type and name, the routing key, the arguments.
BINDINGS = [
    ("queue", "orders", "", {}),
    ("queue", "orders", "eu.*.#", {}),
    ("queue", "orders", "a/b:c~d", {}),
    ("queue", "orders", "with.arguments", {"x-match": "any", "n": 1}),
    ("exchange", "invoices", "#", {}),
    ("queue", "invoices-0", "0", {"x-stream-partition-order": 0}),  # A SuperStream is made of ordinary resources.
]


def password_hash(password):
    salt = b"salt"
    return base64.b64encode(salt + hashlib.sha512(salt + password.encode()).digest()).decode()


def queue(name, kind):
    return f"/queues/{V}/{name}", {"type": kind, "durable": True, "arguments": {"x-queue-type": kind}}


def policy(route, definition):
    common = {"vhost": vhost, "pattern": "^orders$", "apply-to": "queues", "name": "p", "priority": 0}
    return f"/{route}/{V}/p", {**common, "definition": definition}


def parameter(component, value):
    return f"/parameters/{component}/{V}/link", {"value": value}


LOGIN = {"password_hash": password_hash("secret"), "hashing_algorithm": "rabbit_password_hashing_sha512"}
SHOVEL = {"src-uri": [HERE], "dest-uri": [HERE, HERE], "src-queue": "a", "dest-queue": "b", "src-delete-after": "never"}
RESOURCES = [
    (f"/vhosts/{V}", {"description": "", "tags": "eu,shop", "default_queue_type": "quorum", "tracing": False}),
    (f"/vhost-limits/{V}/max-queues", {"value": 50}),
    (f"/users/{user}", {"name": user, "tags": "management,policymaker", **LOGIN}),
    (f"/user-limits/{user}/max-channels", {"value": 50}),
    (f"/permissions/{V}/{user}", {"configure": "", **ALL}),
    (f"/exchanges/{V}/events", {"type": "topic", "durable": True}),
    (f"/exchanges/{V}/invoices", {"type": "direct", "durable": True, "arguments": {"x-super-stream": True}}),
    (f"/topic-permissions/{V}/{user}", {"exchange": "events", **ALL}),
    queue("orders", "quorum"),
    queue("invoices-0", "stream"),
    queue("plain", "classic"),
    (f"/queues/{V}/untyped", {"type": "", "durable": True}),
    policy("policies", {"max-length": 5}),
    policy("operator-policies", {"expires": 1800000}),
    parameter("federation-upstream", {"uri": [HERE], "reconnect-delay": 0, "trust-user-id": False, "expires": 60000}),
    parameter("shovel", SHOVEL),
    ("/global-parameters/schema_definition_sync_upstream", {"value": {"username": "u", "endpoints": ["localhost:1"]}}),
]


def send(method, path, body=None):
    """The operator takes every status from 300 on as a failure, except 404 for a deletion."""
    status, _, text = api.send(method, path, b"" if body is None else json.dumps(body).encode(), HEADERS)
    assert status < 300 or (method, status) == ("DELETE", 404), f"{method} {path}: {status} {text}"
    return status


def between(kind, destination):
    return f"/bindings/{V}/e/events/{kind[0]}/{destination}"


def state():
    """The rows of an export that belong to this test, in a fixed order."""
    exported = {name: rows for name, rows in api.get("/definitions").items() if isinstance(rows, list)}
    texts = (json.dumps([name, row], sort_keys=True) for name, rows in exported.items() for row in rows)
    return sorted(text for text in texts if vhost in text or user in text or "schema_definition_sync" in text)


def reconcile():
    for path, body in RESOURCES:
        send("PUT", path, body)
    for kind, destination, key, arguments in BINDINGS:
        ends = {"source": "events", "vhost": vhost, "destination": destination, "destination_type": kind}
        send("POST", between(kind, destination), {**ends, "routing_key": key, "arguments": arguments})


def properties_key(kind, destination, key, arguments):
    """The operator computes it, unless the binding has arguments."""
    if not arguments:
        return key.replace("~", "%7E") or "~"
    rows = api.get(between(kind, destination))
    return next(row["properties_key"] for row in rows if (row["routing_key"], row["arguments"]) == (key, arguments))


@check
def a_second_reconciliation_changes_nothing():
    reconcile()
    first = state()
    reconcile()
    eq(state(), first)
    eq(len(api.get(f"/exchanges/{V}/events/bindings/source")), len(BINDINGS))
    eq(api.as_user(user, "secret").get("/whoami")["tags"], ["management", "policymaker"])
    eq([api.get(f"/queues/{V}/{name}")["type"] for name in ("untyped", "plain")], ["quorum", "classic"])
    eq(api.get(f"/parameters/shovel/{V}/link")["value"], SHOVEL)
    eq(api.get(f"/vhost-limits/{V}"), [{"vhost": vhost, "value": {"max-queues": 50}}])
    eq(api.get(f"/user-limits/{user}"), [{"user": user, "value": {"max-channels": 50}}])


@check
def what_it_reads_before_it_deletes_a_queue():
    row = until(lambda: (row := api.get(f"/queues/{V}/orders")).get("messages") is not None and row, "statistics")
    eq((row["messages"], row["consumers"]), (0, 0))


@check
def a_quoted_tilde_is_part_of_the_routing_key():
    path = between("queue", "plain")
    for key, arguments in ("", {}), ("", {"n": 1}), ("~", {}):
        api.post(path, {"routing_key": key, "arguments": arguments})
    others = [row["properties_key"] for row in api.get(path) if not row["routing_key"]]
    eq(api.send("DELETE", f"{path}/%257E")[0], 204)
    for key in others:
        for method in "GET", "DELETE":
            eq(api.send(method, f"{path}/{key.replace('~', '%257E')}")[0], 404, f"{method} of the quoted {key}")
    eq([row["properties_key"] for row in api.get(path)], others)
    for key in others:
        api.delete(f"{path}/{key}")


@check
def each_resource_is_deleted_and_may_be_deleted_again():
    paths = [f"{between(*each[:2])}/{quote(properties_key(*each), safe=':~')}" for each in BINDINGS]
    for count, path in enumerate(paths, 1):
        send("DELETE", path)
        send("DELETE", path)
        eq(len(api.get(f"/exchanges/{V}/events/bindings/source")), len(BINDINGS) - count, path)
    for path, _ in reversed(RESOURCES):
        path += "/events" if "topic-permissions" in path else "?if-empty=true&if-unused=true" if "plain" in path else ""
        eq(send("DELETE", path), 204, path)
        send("DELETE", path)
    eq(state(), [])


main()
