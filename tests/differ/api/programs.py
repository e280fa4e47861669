# SPDX-License-Identifier: Apache-2.0
"""Makes random requests for the routes of RabbitMQ's HTTP API."""
import collections
import re
from urllib.parse import quote

Request = collections.namedtuple("Request", "method route path body user")

ODD = "a/b é%#?+&:*"
ABSENT = "absent"
PASSWORD = "secret"
# Requests come from users with these tags, too. Each has the name of its tag, and may use the first virtual host.
TAGS = ("management", "policymaker", "monitoring")
VHOSTS = ["v", ODD]
USERS = ["u", ODD]
QUEUES = ["q", "b", ODD]
EXCHANGES = ["x", "b", ODD]
KEYS = ["k", "", "a.#", "~", "a/~", ODD]
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}

# The values for each variable of a route. The first is the most likely one.
NAMES = {
    "vhost": VHOSTS,
    "user": USERS,
    "username": USERS,
    "queue": QUEUES,
    "destination": QUEUES,
    "exchange": [*EXCHANGES, "amq.topic", "amq.default"],
    "source": [*EXCHANGES, "amq.topic"],
    "dtype": ["q", "e"],
    "props": [*(key or "~" for key in KEYS), "a/%7E"],
    "name": ["n", "b", ODD],
    "component": ["federation-upstream", "federation-upstream-set", "vhost-limits"],
    "node": ["NODE"],
    "within": ["1", "0"],
    "unit": ["days", "weeks", "months", "years"],
    "port": ["1"],
    "protocols": ["amqp", "amqp091,http", "http", "amqp,mqtt"],
    "pattern": ["q", "^b$"],
    "connection": ["CLIENT"],
    "channel": ["CLIENT (1)", "CLIENT (2)"],
}
NAMES_IN_ROUTES = {
    "/vhost-limits/": {"name": ["max-queues", "max-connections"]},
    "/user-limits/": {"name": ["max-channels", "max-connections"]},
    "/connections/username/": {"username": ["guest", "u"]},
    "/stream/": {"queue": ["stream", *QUEUES]},
    "/trace-files/": {"name": ["n.log", "b.log"]},
    "/feature-flags/": {"name": ["quorum_queue", "khepri_db"]},
}

# The bodies for each route that takes one. Members are left out or emptied at random.
POLICY = {"pattern": ["^none$"], "definition": [{"max-length": 1000}], "priority": [0, 5],
          "apply-to": ["queues", "all"]}
DEFINITIONS = {"queues": [[{"name": "b", "vhost": "v", "durable": True, "auto_delete": False, "arguments": {}}]],
               "exchanges": [[]], "bindings": [[]], "policies": [[]]}
BODIES = {
    r"/cluster-name": {"name": ["cluster"]},
    r"/(all-configuration|definitions.*)": DEFINITIONS,
    r"/parameters/.*": {"value": [{"uri": "amqp://u:p@127.0.0.1:1", "prefetch-count": 100000}, [{"upstream": "n"}],
                                  {"max-queues": 100}]},
    r"/global-parameters/.*": {"value": [1, "text", {"a": [1, True]}, [1, 2]]},
    r"/(operator-)?policies/.*": POLICY,
    r"/(vhost|user)-limits/.*": {"value": [100, -1]},
    r"/exchanges/:vhost/:exchange": {"type": ["direct", "topic", "headers"], "durable": [True, False],
                                     "auto_delete": [False], "internal": [False], "arguments": [{}, {"x-a": 1}]},
    r"/exchanges/.*/publish": {"properties": [{}, {"headers": []}, {"headers": {"a": 1}, "delivery_mode": 2}],
                               "routing_key": ["k", "q"], "payload": ["text"], "payload_encoding": ["string"]},
    r"/queues/:vhost/:queue": {"durable": [True], "auto_delete": [False],
                               "arguments": [{}, {"x-max-length": 100}, {"x-queue-type": "quorum"}]},
    r"/queues/.*/get": {"count": [1, 5], "ackmode": ["ack_requeue_false"], "encoding": ["auto", "base64"],
                        "truncate": [2, 1000]},
    r"/queues/.*/actions": {"action": ["sync", "cancel_sync"]},
    r"/queues/quorum/.*/replicas/.*": {"node": ["NODE"]},
    r"/queues/quorum/.*/grow": {"vhost_pattern": [".*"], "queue_pattern": [".*"], "strategy": ["all", "even"]},
    r"/traces/.*": {"format": ["text", "json"], "pattern": ["#", "deliver.#"], "max_payload_bytes": [100]},
    r"/stream/super-streams/.*": {"partitions": [2], "arguments": [{}]},
    r"/bindings/.*": {"routing_key": KEYS, "arguments": [{}]},
    r"/vhosts/:vhost": {"description": ["text"], "tags": ["a,b", ["c"]], "tracing": [False],
                        "default_queue_type": ["classic", "undefined"]},
    r"/users/bulk-delete": {"users": [["u"], [ODD, ABSENT]]},
    r"/users/:user": {"password": [PASSWORD], "tags": ["management", "", ["monitoring", "x"]],
                      "limits": [{"max-channels": 100}, {"max-connections": 100}]},
    r"/permissions/.*": {name: [".*", "^q"] for name in EVERYTHING},
    r"/topic-permissions/.*": {"exchange": ["amq.topic", "x"], "write": [".*"], "read": ["^a"]},
}
METHODS = ("GET", "PUT", "POST", "DELETE")
CLIENT_ROUTES = re.compile(r"connections|channels|consumers|publishers|^/stream/.*tracking|^/overview")


def escape(name):
    return quote(name, safe="")


def choose(dice, values):
    """Returns the first value about half of the time."""
    return values[0] if dice.random() < 0.4 else dice.choice(values)


def make_path(dice, route):
    names = dict(NAMES)
    for prefix, more in NAMES_IN_ROUTES.items():
        if route.startswith(prefix):
            names.update(more)

    def value(match):
        return ABSENT if dice.random() < 0.12 else escape(choose(dice, names.get(match[1], [ABSENT])))

    return re.sub(r":(\w+)", value, route)


def make_body(dice, route):
    members = next((body for pattern, body in BODIES.items() if re.fullmatch(pattern, route)), {})
    body = {name: choose(dice, values) for name, values in members.items()}
    if body and dice.random() < 0.3:
        name = dice.choice(sorted(body))
        if dice.random() < 0.5:
            del body[name]
        else:
            body[name] = dice.choice([None, type(body[name])()])
    return body


def make_request(dice, routes, method=None):
    """`routes` has the methods of each route. Unless `method` is given, another one is tried now and then."""
    route = dice.choice(sorted(routes))
    method = method or dice.choice(METHODS if dice.random() < 0.05 else routes[route])
    body = make_body(dice, route) if method in ("PUT", "POST") or route.endswith("/replicas/delete") else None
    return Request(method, route, make_path(dice, route), body, dice.choice(TAGS) if dice.random() < 0.15 else "guest")


def furnish(dice):
    """Yields the path and body of each object that a program starts with, in an order that is not sorted."""
    for vhost in map(escape, dice.sample(VHOSTS, len(VHOSTS))):
        yield f"/vhosts/{vhost}", {}
        for name in dice.sample(QUEUES, 2):
            yield f"/queues/{vhost}/{escape(name)}", {"durable": True}
        for name in dice.sample(EXCHANGES, 2):
            yield f"/exchanges/{vhost}/{escape(name)}", {"type": "topic", "durable": True}
    for user in USERS:
        yield f"/users/{escape(user)}", {"password": PASSWORD, "tags": ""}
    for tag in TAGS:
        yield f"/users/{tag}", {"password": PASSWORD, "tags": tag}
        yield f"/permissions/{VHOSTS[0]}/{tag}", EVERYTHING
