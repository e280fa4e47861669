# SPDX-License-Identifier: Apache-2.0
"""Boundary values, the broker's tables as its sources have them, and a private broker that must survive the values.

No value names another machine or a file outside the broker's directory: none has a slash, a dot or an at sign, the
broker and its tools run in that directory, and `confined` puts a value that stands for a place behind a harmless
prefix."""
import functools
import glob
import json
import os
import re
import socket
import time
from urllib.parse import quote

from broker import TESTS, free_port
from configured import Configured
from harness import PATIENCE, eq
from management import Api
from wire import THREE_NODES

# Without this, a parameter gets the lengths 255, 256 and 65,536, and one value of each other kind.
IS_FULL = os.environ.get("TOKKI_ALL_BOUNDARIES") == "1"


def in_full(*values):
    """Values that only the full sweep adds."""
    return list(values) if IS_FULL else []


# "\udcff" is the byte 0xFF, which UTF-8 does not have. "\1" grows in every kind of quoting, and "é" in some.
TEXTS = ["", "x" * 255, "x" * 256, "x" * 65536, "a\0b", "\udcff" * 255]
TEXTS += in_full("\1" * 255, "é" * 127 + "%", "x" * 8000)
NUMBERS = [-1, 2**63 - 1] + in_full(0, 2**31, 2**32, -(2**63), 2**64)
WORDS = TEXTS + [str(number) for number in NUMBERS]
VALUES = TEXTS + NUMBERS + [["x" * 256, None]] + in_full(1e308, True, None, [], {}, {"x" * 256: 1}, {"k": "x" * 65536})
PLUGINS = "management prometheus shovel_management federation_management tracing stream_management mqtt stomp".split()
PLUGINS += "event_exchange consistent_hash_exchange jms_topic_exchange recent_history_exchange".split()
PLUGINS += ["delayed_message_exchange", "message_deduplication", "sharding"]
VHOST_LIMITS = {"max-connections": 1000, "max-queues": 10**6, "max-publish-rate": 10**6, "max-bytes": 10**9}
EVERYTHING = dict.fromkeys(["configure", "write", "read"], ".*")


def raw(text):
    return text.encode(errors="surrogateescape")


@functools.cache
def quoted(text):
    return quote(raw(text), safe="")


def sources(*patterns):
    """The text of each file in src/ that matches, by its path from there. Unit tests are left out."""
    root = os.path.join(os.path.dirname(TESTS), "src")
    found = {}
    for pattern in patterns:
        for path in sorted(glob.glob(pattern, root_dir=root, recursive=True)):
            if not path.endswith("_test.c"):
                with open(os.path.join(root, path)) as file:
                    found[path] = file.read()
    assert found, patterns
    return found


@functools.cache
def literals(expression, *patterns):
    """All that the expression's group finds in these sources."""
    found = sorted({word for text in sources(*patterns).values() for word in re.findall(expression, text)})
    assert found, (expression, patterns)
    return tuple(found)


def variants(document, values, more=()):
    """Copies of a JSON document in which one member, at any depth, has one of the values. The top level also gets the
    members in `more`. Yields the member's name, too."""
    if isinstance(document, dict):
        for key in dict.fromkeys([*document, *more]):
            yield from ((key, {**document, key: value}) for value in values(key))
            yield from ((name, {**document, key: inner}) for name, inner in variants(document.get(key), values))
    elif isinstance(document, list) and document:
        yield from (("", [value, *document[1:]]) for value in values(""))
        yield from ((name, [inner, *document[1:]]) for name, inner in variants(document[0], values))


def confined(broker, key, value):
    """The value for a member, an option or a key of this name. A host would be looked up, so it does not vary."""
    if not isinstance(value, str):
        return value
    if re.search(r"uri\b|url\b|endpoint|issuer|auth_http.*_path", key):
        return f"{'https' if '.' in key else 'amqp'}://127.0.0.1:{broker.port}/{quoted(value)}"
    if re.search(r"(?<!v)hosts?\b|hostname|(?<!src-)(?<!dest-)address\b|servers\.|\.ip$", key):
        return "127.0.0.1"
    if re.search("(?<!per_)node|seed|member", key):
        return f"{value}@localhost"
    return os.path.join(broker.directory, "files", value) if re.search("path|dir|file", key) else value


def strict_json(text):
    def refuse(word):
        raise AssertionError(f"{word} is not JSON")

    return json.loads(text.decode(), parse_constant=refuse)


class KeptAlive:
    """An HTTP client that keeps its connection, and sends any bytes."""

    def __init__(self, address, login=True):
        self.address, self.file, self.used_at = address, None, 0
        self.head = b"Host: localhost\r\n" + (b"Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n" if login else b"")

    def connect(self):
        self.socket = socket.socket(socket.AF_UNIX if isinstance(self.address, str) else socket.AF_INET)
        self.socket.settimeout(4 * PATIENCE)
        self.socket.connect(self.address)
        self.file = self.socket.makefile("rb")

    def close(self):
        if self.file:
            self.file.close()
            self.socket.close()
        self.file = None

    def read_chunks(self):
        while size := int(self.file.readline(), 16):
            yield self.file.read(size + 2)[:-2]
        self.file.readline()

    def read_answer(self):
        status, head = self.file.readline()[9:12], b""
        if not status:
            raise ConnectionResetError("no answer")
        while line := self.file.readline().strip():
            head += line.lower() + b"\n"
        length = re.search(rb"^content-length: (\d+)", head, re.M)
        if b"transfer-encoding: chunked" in head:
            return int(status), head, b"".join(self.read_chunks())
        return int(status), head, self.file.read(int(length[1])) if length and status != b"304" else b""

    def send(self, method, path, body=None, headers=""):
        """Returns the status and the body; a body that claims to be JSON is checked and parsed. The status is None if
        the server ended the connection because the request's head was too long for it."""
        content = (
            body if isinstance(body, bytes) else b"" if body is None else raw(json.dumps(body, ensure_ascii=False))
        )
        head = raw(f"{method} {path} HTTP/1.1\r\nContent-Length: {len(content)}\r\n{headers}") + self.head + b"\r\n"
        if time.monotonic() - self.used_at > 2:  # the server ends a connection that stays idle
            self.close()
        if not self.file:
            self.connect()
        self.used_at = time.monotonic()
        try:
            self.socket.sendall(head + content)
            status, head, text = self.read_answer()
        except ConnectionError:
            self.close()
            if len(head) > 16384:
                return None, None
            raise
        if b"connection: close" in head:
            self.close()
        assert status < 500 or status == 503, f"status {status}: {text[:200]!r}"
        return status, strict_json(text) if b"content-type: application/json" in head and text else text


class Target(Configured):
    """A broker with all protocols, in which a vhost, a user, a queue, an exchange and so on all have the name "n"."""

    def __init__(self, conf=""):
        self.ports = {name: free_port() for name in ("mqtt", "stomp", "stream")}
        host = "" if THREE_NODES else "127.0.0.1:"  # Each of three nodes has an address of its own.
        conf += "".join(f"{name}.listeners.tcp.1 = {host}{port}\n" for name, port in self.ports.items())
        conf += "stream.advertised_host = 127.0.0.1\ndefault_vhost = n\nmqtt.vhost = n\nstomp.default_vhost = n\n"
        conf += "event_exchange.vhost = n\n"
        plugins = "[" + ",".join("rabbitmq_" + name for name in PLUGINS) + "]."
        self.node, self.last, self.count, self.accepted = f"sweep{os.getpid()}@localhost", "", 0, 0
        self.name = self.node  # The first of three nodes gets this name from its company.
        options = [] if THREE_NODES else ["--node-name", self.node]
        super().__init__(conf, plugins=plugins, options=[*options, "--spin", "0"], starts=False)
        self.binary = os.path.abspath(self.binary)
        # The name of another node leads to a port that this test holds and then to this broker, not to the usual ports.
        self.environment |= {"ERL_EPMD_PORT": str(free_port()), "RABBITMQ_DIST_PORT": str(self.port + 20000)}
        self.uri = f"amqp://guest:guest@127.0.0.1:{self.port}/n"
        self.start()
        self.furnish()
        self.api.put("/queues/n/events", {"arguments": {"x-max-length": 9}})  # events are made only for a binding
        self.api.post("/bindings/n/e/amq.rabbitmq.event/q/events", {"routing_key": "#"})

    def command(self):
        return ["env", "--chdir", self.directory, *super().command()]

    def wait_ready(self):
        super().wait_ready()
        self.api = Api(self.http_port())
        self.tcp = KeptAlive(("127.0.0.1", self.api.port))
        self.metrics = KeptAlive(("127.0.0.1", self.http_port("metrics")), login=False)
        self.local = KeptAlive(os.path.join(self.data, "admin.sock"), login=False)

    def definitions(self):
        """One object of each kind."""
        in_vhost = {"vhost": "n", "name": "n"}
        durable = {**in_vhost, "durable": True, "auto_delete": False, "arguments": {}}
        binding = {"vhost": "n", "source": "n", "destination": "n", "routing_key": "n", "arguments": {}}
        policy = {"pattern": "^p", "apply-to": "all", "priority": 0, "definition": {"max-length": 9}}
        limits = {"max-connections": 1000}
        return {
            "vhosts": [{"name": "n", "metadata": {"description": "", "tags": ["n"], "default_queue_type": "classic"}}],
            "users": [{"name": "n", "password": "n", "tags": ["management"], "limits": limits}],
            "permissions": [{"vhost": "n", "user": user, **EVERYTHING} for user in ("n", "guest")],
            "topic_permissions": [{"vhost": "n", "user": "n", "exchange": "n", "write": ".*", "read": ".*"}],
            "global_parameters": [{"name": "n", "value": 1}],
            "parameters": [{**in_vhost, "component": "federation-upstream", "value": {"uri": self.uri}}],
            "policies": [{**in_vhost, **policy}],
            "exchanges": [{**durable, "type": "topic", "internal": False}],
            "queues": [durable, {**durable, "name": "s", "arguments": {"x-queue-type": "stream"}}],
            "bindings": [{**binding, "destination_type": kind} for kind in ("queue", "exchange")],
        }

    def furnish(self):
        """Brings back what was deleted or changed."""
        status, said = self.local.send("POST", "/api/definitions", self.definitions())
        assert status < 300, said
        message = {"routing_key": "n", "properties": {}, "payload": "n", "payload_encoding": "string"}
        self.local.send("POST", "/api/exchanges/n/n/publish", message)

    def trying(self, *what):
        """Notes what is sent next, for the report of a failure."""
        self.last = what
        self.count += 1

    def export(self):
        """Checks that the listings are valid, and that the export can be imported. Returns it, in a fixed order."""
        for path in literals(
            r'ROUTE\(\s*"GET",\s*"(/api/[^"*]+)",\s*\w+,\s*FOR_(?:MAN|POL|MON|ADM)', "admin/api/*/*.c"
        ):
            status, said = self.tcp.send("GET", path)
            assert status == 200 or "/health" in path or path == "/api/backup", (path, status, said)
        self.metrics.send("GET", "/metrics/per-object")[1].decode()
        exported = self.local.send("GET", "/api/definitions")[1]
        status, said = self.local.send("POST", "/api/definitions", exported)
        assert status < 300, f"the export cannot be imported: {str(said)[:2000]}"
        rows = {key: value for key, value in exported.items() if isinstance(value, list)}
        return {key: sorted(json.dumps(row, sort_keys=True) for row in value) for key, value in rows.items()}

    def assert_unharmed(self):
        """A start after kill -9 reads the log, and one after a stop reads a checkpoint."""
        self.trying("the listings and restarts, after", self.count, "inputs")
        print(self.count, "inputs, of which", self.accepted, "were not refused")
        assert self.accepted > self.count / 20, "the inputs do not get past the first checks"
        self.export()
        self.kill()
        self.start()
        before = self.export()
        eq(self.halt(), [])
        self.start()
        after = self.export()
        eq(
            {key: [row[:300] for row in set(before[key]) ^ set(after[key])] for key in after},
            {key: [] for key in after},
        )

    def __exit__(self, kind, *_):
        if kind:
            print("the last input:", re.sub(r"(.{1,6}?)\1{20,}", r"\1...", ascii(self.last))[:1000])
        for client in self.tcp, self.metrics, self.local:
            client.close()
        complaints = self.stop()
        assert not complaints, "; ".join(complaints)
