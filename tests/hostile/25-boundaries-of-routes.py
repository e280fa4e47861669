# SPDX-License-Identifier: Apache-2.0
# timeout: 600
# No boundary value in the path, query, headers or body of any route harms the node. The routes, and the names that
# their handlers read, come from the broker's sources, so a new route is covered.
import itertools
import json
import random
import re

from boundaries import EVERYTHING, IS_FULL, VALUES, VHOST_LIMITS, WORDS, Target
from boundaries import confined, in_full, literals, quoted, sources, variants
from harness import TOKKI, check, connect, eq, main, skip, until

if not TOKKI:
    skip("starts TokkiMQ brokers")

CONDITIONS = "", "If-None-Match: *\r\nIf-Match: *\r\n"
# A request's head cannot hold 65,536 bytes, so a handler sees a long word only if it is this one.
IN_HEADS = list(dict.fromkeys([*WORDS, "x" * 8000]))
COMPONENTS = "policy operator_policy vhost-limits shovel federation-upstream federation-upstream-set".split()
LIMITS = "".join(f"runtime_parameters.limits.{name} = 9\n" for name in COMPONENTS)
LIMITS += "vhost_max = 9\ncluster_queue_limit = 9\ncluster_exchange_limit = 99\nmanagement.http.max_body_size = 99999\n"
# These have no parameter, and to end or stop the node is their purpose.
ENDS_THE_NODE = "/api/node/end", "/api/node/stop"
ARGUMENT = r'(?:request_arguments?|request_has_flag|read_number)\(\s*request,\s*"([\w-]+)"'
MEMBER = r'(?:(?:request->)?\bbody|(?:request_text|_read|read_\w+)\(\s*request),\s*"([\w-]+)"'
# What stands for each "*" that is not the name of an object. The first expression that matches counts.
NAMES = {
    r"/parameters/\*": ["federation-upstream", "n", "n"],
    r"-limits/\*/\*": ["n", "max-connections"],
    r"/nodes/|/auth/attempts/|/node/\*|/on/\*|/reset/|/healthchecks/": ["NODE", "n", "n"],
    r"/start/": ["n", "NODE"],
    r"/pause/": ["n", "n", "consumers"],
    r"/message-traces/": ["n", "queue", "n"],
    r"/stream/\*": ["n", "s"],
    r"/certificate-expiration/": ["1", "days"],
    "": ["n"] * 4,
}
POLICY = {"pattern": "^p", "priority": 0, "apply-to": "all", "definition": {"max-length": 9}}
PROPERTIES = {"headers": {"CC": ["n"]}, **dict.fromkeys(["priority", "delivery_mode", "timestamp"], 1)}
PROPERTIES |= {"expiration": "9", "user_id": "guest", "message_id": "n", "reply_to": "n"}
# Valid bodies, so that a value gets past the checks of the other members. Other routes have the example of their help.
BODIES = {
    r"^/api/users/\*$": {"password": "n", "tags": ["management"]},
    r"permissions": {"exchange": "n", **EVERYTHING},
    r"policies": POLICY,
    r"user-limits/\*$": {"max-connections": 1000, "max-channels": 1000, "max-publish-rate": 10**6},
    r"vhost-limits/\*$": VHOST_LIMITS,
    r"-limits/|global-parameters": {"value": 1000},
    r"/publish$": {"routing_key": "n", "payload": "n", "payload_encoding": "string", "properties": PROPERTIES},
    r"^/api/vhosts/\*$": {"description": "", "tags": ["n"], "default_queue_type": "classic", "tracing": False},
    r"^/api/(queues|exchanges)/\*/\*$|/bindings/": {"type": "topic", "routing_key": "n", "arguments": {"k": 1}},
    r"/traces/": {"format": "json", "pattern": "#"},
    r"/jobs$": {
        "action": "copy",
        "destination": {"queue": "s", "exchange": "n", "routing_key": "n"},
        "positions": ["0"],
    },
    r"/api/cluster/|/leader$|/replicas/(add|delete)$": {"node": "other", "type": "disc"},
    r"/api/backup$": {"path": "backup", "rate": 0, "local": False},
    r"/source-ranges$": {"source_ranges": ["127.0.0.0/8"]},
    r"/api/login": {"username": "n", "password": "n"},
}


def attempt(target, client, *request):
    target.trying(*request)
    status = client.send(*request)[0]
    target.accepted += status in range(200, 400)
    return status


class Route:
    def __init__(self, method, path, rest, text):
        self.method, self.path, self.is_for_tools = method, path, "FOR_TOOLS" in rest
        self.is_for_scrapers = "FOR_SCRAPERS" in rest
        self.names = next(names for where, names in NAMES.items() if re.search(where, path))[: path.count("*")]
        self.arguments, self.members = sorted(set(re.findall(ARGUMENT, text))), sorted(set(re.findall(MEMBER, text)))
        self.body = None
        if method not in ("GET", "DELETE") or "/replicas/" in path:
            self.body = next((body for where, body in BODIES.items() if re.search(where, path)), None) or example_in(
                rest
            )

    def valid_body(self, target):
        if self.path.startswith("/api/parameters/") and self.method == "PUT":
            return {"value": {"uri": target.uri}}
        return self.body and {key: confined(target, key, value) for key, value in self.body.items()}

    def send(self, target, names=None, query="", body=None, headers=""):
        names = [target.node if name == "NODE" else name for name in names or self.names]
        path = self.path.replace("*", "{}").format(*map(quoted, names)) + query
        client = target.local if self.is_for_tools else target.metrics if self.is_for_scrapers else target.tcp
        body = self.valid_body(target) if body is None else body
        return attempt(target, client, self.method, path, body, headers)


def example_in(row):
    text = "".join(json.loads(part) for part in re.findall(r'"(?:[^"\\]|\\.)*"', row.partition(".help")[2]))
    try:
        example = json.JSONDecoder().raw_decode(text[text.index("{") :])[0]
    except ValueError:
        return {}
    assert not re.search("[/@]", json.dumps(example)), f"{example} may name a host or a file; add its route to BODIES"
    return example


def read_routes():
    files = sources("admin/**/*.c")
    for name, text in sources("admin/api/*/*.c").items():
        macros = dict(re.findall(r'#define (\w+) ("/.*")', text))
        helpers = re.findall(r'#include "(admin/(?:json|jobs|request)/\w+)\.h"', text)
        readers = text + "".join(files.get(helper + ".c", "") for helper in helpers)
        for row in re.split(r"\bROUTE\(", text)[1:]:
            method, path, rest = re.match(r'\s*"(\w+)",\s*([^,]+),(.*)', row.partition("};\n")[0], re.S).groups()
            path = "".join(macros.get(part, part).strip('"') for part in path.split())
            if path not in ENDS_THE_NODE:
                yield Route(method, path, rest, readers)


def each_route(target, is_wanted=None):
    """Routes that change the node itself come last. The others find their objects, and a client that uses them."""
    for route in sorted(
        filter(is_wanted, ROUTES), key=lambda route: (route.method != "GET", route.path.startswith("/api/node"))
    ):
        if route.method != "GET":
            target.furnish()
        yield route


def restart(target):
    """Ends what the routes of the node have set: alarms, closed listeners and the like."""
    target.local.send("POST", "/api/node/revive")
    eq(target.halt(), [])
    target.start()


ROUTES = list(read_routes())


@check
def all_routes_of_the_reference_are_known():
    with Target() as target:
        listed = re.findall(r"<code>(\w+) (\S+)</code>", target.tcp.send("GET", "/api/index.html")[1].decode())
    known = {(route.method, route.path) for route in ROUTES}
    assert len(listed) > 150, listed
    eq({(method, re.sub(r"\{\w+\}", "*", path)) for method, path in listed if path not in ENDS_THE_NODE} - known, set())


@check
def a_name_is_refused_with_the_reason():
    with Target(LIMITS) as target:
        for headers in CONDITIONS:
            for name, reason in ("x" * 256, "255 bytes"), ("\udcff", "UTF-8"), ("a\0b", "NUL"):
                for path in "policies/n", "users", "queues/n":
                    status, said = target.tcp.send("PUT", f"/api/{path}/{quoted(name)}", POLICY, headers)
                    assert status == 400 and reason in said["reason"], (path, status, said)
        eq(target.tcp.send("GET", f"/api/users/{'x' * 256}/permissions")[0], 404)
        for number, word in enumerate(["", "x" * 256, "\1" * 255, "x" * 8000]):
            eq(target.api.as_user(f"{word}{number}", word).send("GET", "/whoami")[0], 401)
        assert "255 bytes" in target.ctl("add_user", "x" * 256, "p", code=69)
        eq(target.tcp.send("PUT", "/api/policies/n/" + "x" * 255, POLICY)[0], 201)
        # A binding's key in a path is no name: percent signs make it three times as long as its routing key.
        location = target.api.send("POST", "/bindings/n/e/n/q/n", {"routing_key": "~" * 255})[1]["Location"]
        eq(location, "n/" + "%257E" * 255)
        target.api.delete("/bindings/n/e/n/q/" + location)


@check
def paths():
    everything = list(itertools.product(IN_HEADS, CONDITIONS))
    plain, at_the_bound = [(word, "") for word in IN_HEADS], itertools.product(["x" * 255, "x" * 256], CONDITIONS)
    for conf, inputs in ("", plain), (LIMITS, list(at_the_bound)):
        with Target(conf) as target:
            for route in each_route(target, lambda route: route.names):
                for i, (word, headers) in itertools.product(range(len(route.names)), everything if IS_FULL else inputs):
                    route.send(target, [*route.names[:i], word, *route.names[i + 1 :]], headers=headers)
            restart(target)
            target.assert_unharmed()


@check
def queries_and_headers():
    """A route gets all values for the arguments of its own. The arguments and headers that shared code reads get all
    values on /api/queues, and in the full sweep on two more routes; each other route gets the next few of them."""
    shared = literals(ARGUMENT, "admin/http/*.c", "admin/request/*.c", "admin/views/*.c")
    shared += literals(r'"(\w+_(?:age|incr))"', "admin/request/*.c")
    headers = literals(r'request_header\(\s*request,\s*"([\w-]+)"', "admin/**/*.c") + ("Cookie",)
    headers = [name for name in headers if name != "Authorization"]  # a wrong login is answered late
    beside = "&page=1&use_regex=true&values=true&lengths_age=9&lengths_incr=1&msg_rates_age=9&msg_rates_incr=1"
    common = [{"query": f"?{key}={quoted(word)}{more}"} for more in ("", beside) for word in IN_HEADS for key in shared]
    common += [{"headers": f"{name}: {word.replace(chr(0), '')}\r\n"} for word in IN_HEADS for name in headers]
    random.Random(1).shuffle(common)
    in_turn = itertools.cycle(common)
    with Target() as target:
        connect(port=target.port, vhost="n").channel().consume("n")
        for route in each_route(target):
            gets_all = (
                route.path in ["/api/queues", *in_full("/api/overview", "/api/definitions")] and route.method == "GET"
            )
            for each in common if gets_all else itertools.islice(in_turn, 8 if IS_FULL else 2):
                route.send(target, **each)
            for key, word in itertools.product(sorted(set(route.arguments) - set(shared)), IN_HEADS):
                route.send(target, query=f"?{key}={quoted(word)}")
        restart(target)
        target.assert_unharmed()


def values_for(target):
    return lambda key: [confined(target, key, value) for value in VALUES]


@check
def bodies():
    fresh = (f"f{number}" for number in itertools.count())
    with Target() as target:
        for route in each_route(target, lambda route: route.body is not None):
            declares = re.search(r"^/api/(queues|exchanges|stream/super-streams)/\*/\*$", route.path)
            for body in b"", b"[]", b"\xff", b"[" * 9999:
                route.send(target, body=body)
            members = ["password_hash", "hashing_algorithm"] if route.path == "/api/users/*" else []
            for key, body in variants(route.valid_body(target), values_for(target), route.members + members):
                if key == "password" and route.path == "/api/login":
                    body["username"] = next(fresh)  # the sixth wrong password of a user is answered late
                names = ["n", next(fresh)] if declares else None
                route.send(target, names, body=body, headers=CONDITIONS[target.count % 8 == 0])
            route.send(target)
        restart(target)
        target.assert_unharmed()


@check
def definitions_and_policies():
    keys = literals(r'POLICY\(\s*"([\w-]+)"', "broker/policy/argument_rules.c")
    with Target(LIMITS.replace("99999", "999999")) as target:
        limits = {"vhost": "n", "name": "limits", "component": "vhost-limits", "value": VHOST_LIMITS}
        for kind, rows in [*target.definitions().items(), ("parameters", [limits])]:
            for _, body in variants({kind: rows[:1]}, values_for(target)):
                for path in ["/api/definitions", *in_full("/api/definitions/n")]:
                    attempt(target, target.local, "POST", path, body)
            target.local.send("DELETE", "/api/vhosts/n")
            target.furnish()
        for key, value in itertools.product(keys, VALUES):
            for path in "/api/policies/n/all", "/api/operator-policies/n/all":
                attempt(target, target.tcp, "PUT", path, {"pattern": "", "priority": 1, "definition": {key: value}})
        target.assert_unharmed()


@check
def links():
    """Each link that is accepted connects to the broker's own port, and gets a message."""
    shovel_keys = literals(r'"((?:src|dest)-[a-z-]+|ack-mode|reconnect-delay)"', "links/**/*.c")
    upstream_keys = literals(r'"([a-z]+(?:-[a-z]+)*)"', "links/run/federation.c")
    options = literals(r'(?:NUMBER|TEXT)\("(\w+)"', "links/client/address.c")
    with Target() as target:
        uri, place = target.uri, f"127.0.0.1:{target.port}"
        old = {"src-uri": uri, "src-exchange": "amq.fanout", "dest-uri": uri, "dest-add-forward-headers": True}
        old |= {"dest-queue": "n", "dest-publish-properties": {"type": "n"}}
        new = {**old, "dest-protocol": "amqp10", "dest-uri": f"amqp://guest:guest@{place}", "dest-address": "/queues/n"}
        del new["dest-queue"], new["dest-publish-properties"]
        new["dest-properties"] = {"subject": "n"}
        links = [("shovel", value) for _, value in variants(old, values_for(target), shovel_keys)]
        more = ["dest-application-properties", "dest-message-annotations"]
        links += [("shovel", value) for key, value in variants(new, values_for(target), more) if key[:3] != "src"]
        links += [("federation-upstream", v) for _, v in variants({"uri": uri}, values_for(target), upstream_keys)]
        for word, base in itertools.product(map(quoted, WORDS), [old, *in_full(new)]):
            uris = [f"amqp://{word}:guest@{place}", f"amqp://nobody{len(links)}:{word}@{place}"]
            uris += [f"{uri}?{option}={word}" for option in options]
            links += [("shovel", {**base, "dest-uri": each}) for each in uris]
        target.api.put("/exchanges/n/down", {"type": "fanout"})
        target.api.put("/queues/n/down")
        target.api.put("/policies/n/down", {"pattern": "^down$", "definition": {"federation-upstream-set": "all"}})
        for first in range(0, len(links), 200):
            run_links(target, links[first : first + 200])
        target.assert_unharmed()


def run_links(target, links):
    def have_started():
        rows = target.tcp.send("GET", "/api/shovels")[1] + target.tcp.send("GET", "/api/federation-links")[1]
        return all("starting" not in (row.get("state"), row.get("status")) for row in rows)

    paths = []
    for number, (component, value) in enumerate(links):
        path = f"/api/parameters/{component}/n/{number:x>255}"
        paths += [path] * (attempt(target, target.tcp, "PUT", path, {"value": value}) == 201)
    until(have_started, "the links' first attempt", 60)
    message = {"routing_key": "x" * 255, "properties": {}, "payload": "n", "payload_encoding": "string"}
    target.api.post("/exchanges/n/amq.fanout/publish", message)
    for path in paths:
        target.tcp.send("DELETE", path)


main()
