# SPDX-License-Identifier: Apache-2.0
"""Two brokers with shovels and federation between them. `ours` is always TokkiMQ; `other` is the runner's target."""
import atexit
import contextlib
import json
import os
import socket
import subprocess
import threading
import time
from urllib.parse import quote

from broker import SLOW, Oracle, TokkiMQ
from harness import TARGET, TOKKI, eq, unique, until
from management import Api
from wire import THREE_NODES, connect


def start_ours(**options):
    broker = TokkiMQ(**{"options": ["--shards", "2"], **options})
    atexit.register(broker.remove)
    return broker


def start_static(advanced_config):
    broker = start_ours(starts=False)
    with open(os.path.join(broker.directory, "advanced.config"), "w") as file:
        file.write(advanced_config)
    broker.wrapper = ["env", f"RABBITMQ_ADVANCED_CONFIG_FILE={file.name}"]
    broker.start()
    return broker


def start_other():
    return start_ours() if TOKKI else Oracle(TARGET)


def ctl_command(broker, *words):
    return [os.path.join(os.path.dirname(broker.binary), "tokkictl"), "--data-dir", broker.data, *words]


def ctl(broker, *words, code=0):
    """All that it says."""
    done = subprocess.run(ctl_command(broker, *words), capture_output=True, text=True, timeout=4 * SLOW)
    eq(done.returncode, code, done.stdout + done.stderr)
    return done.stdout + done.stderr


def keys(values):
    return {key.replace("_", "-"): value for key, value in values.items()}


def claim_path(link):
    return f"/global-parameters/internal_upstream_claim%20{link['id']}"


class Site:
    """A vhost of a broker, new unless it is named, with a channel in it."""

    def __init__(self, broker, vhost=None):
        self.broker, self.vhost = broker, vhost or unique("v")
        self.api.put(f"/vhosts/{self.vhost}")
        self.api.put(f"/permissions/{self.vhost}/guest", dict.fromkeys(("configure", "write", "read"), ".*"))
        self.local, self.uri = f"amqp:///{quote(self.vhost)}", self.uri_at(broker.port)
        self.ch = self.channel()

    @property
    def api(self):
        return Api(self.broker.http_port())

    def uri_at(self, port):
        return f"amqp://guest:guest@127.0.0.1:{port}/{quote(self.vhost)}"

    def channel(self):
        return connect(port=self.broker.port, vhost=self.vhost).channel()

    def queue(self, name, **arguments):
        return self.ch.queue(name, exclusive=False, durable=True, arguments=keys(arguments))

    def fill(self, key, bodies, exchange="", **props):
        """Persistent and confirmed."""
        channel = self.channel()
        channel.rpc("confirm.select")
        for body in bodies:
            channel.publish(exchange, key, body, {"delivery_mode": 2, **props})
        channel.confirms(len(bodies))
        channel.c.end()

    def take(self, queue, count):
        """Waits for so many messages; there must be no more."""
        channel = self.channel()
        channel.consume(queue, no_ack=True)
        messages = channel.deliveries(count)
        channel.quiet(queue)
        channel.c.end()
        return messages

    def bodies(self, queue, count):
        return [message.body.decode() for message in self.take(queue, count)]

    def expect_with_duplicates(self, queue, bodies):
        """Takes messages until each of these bodies has come, apart from its padding. Returns all that came."""
        channel, missing, got = self.channel(), set(bodies), []
        channel.consume(queue, no_ack=True)
        while missing:
            got.append(channel.delivery().body.decode().strip())
            missing.discard(got[-1])
        channel.c.end()
        return got

    def consumers(self, queue):
        return self.ch.rpc("queue.declare", queue=queue, passive=True).consumer_count

    def has_reader(self, stream):
        """In a cluster, the count of a stream's consumers leaves out those that read another replica than the leader."""
        if THREE_NODES:
            return any(row["queue"]["name"] == stream for row in self.api.get(f"/consumers/{self.vhost}"))
        return self.consumers(stream) == 1

    def names(self, what):
        return sorted(row["name"] for row in self.api.get(f"/{what}/{self.vhost}"))

    def set(self, component, name, status=None, **value):
        return self.api.put(f"/parameters/{component}/{self.vhost}/{quote(name)}", {"value": keys(value)}, status)

    def shovel(self, name="s", state="running", **value):
        self.set("shovel", name, **value)
        return state and self.status(name, state=state)

    def status(self, name="s", reason="", **wanted):
        """Waits until the shovel's row has these members, and this text in its reason."""
        rows = []

        def found():
            rows[:] = [row for row in self.api.get(f"/shovels/{self.vhost}") if row["name"] == name]
            return len(rows) == 1 and wanted.items() <= rows[0].items() and reason in rows[0].get("reason", "")

        until(found, rows)
        return rows[0]

    def delete_shovel(self, name="s"):
        self.api.delete(f"/parameters/shovel/{self.vhost}/{name}")
        until(lambda: name not in self.names("shovels"))

    def federate(self, pattern, links=1, **definition):
        policy = {"pattern": pattern, "definition": keys(definition) or {"federation-upstream-set": "all"}}
        self.api.put(f"/policies/{self.vhost}/federate", policy)
        return self.links(links)

    def links(self, count, status="running"):
        rows = []

        def found():
            rows[:] = self.api.get(f"/federation-links/{self.vhost}")
            return [row["status"] for row in rows] == [status] * count

        until(found, rows)
        return rows

    def claim(self, link):
        """What the catalog remembers of the upstream queue of this row of `links`, or None."""
        status, _, body = self.api.send("GET", claim_path(link))
        return json.loads(body)["value"] if status == 200 else None

    def await_claims(self, count=1):
        """Until so many links run and have stored their claims. Returns the links."""
        links = self.links(count)
        until(lambda: all(self.claim(link) for link in links), "the claims")
        return links

    def await_bindings(self, exchange, wanted):
        """Until links have bound these routing keys to it."""
        path = f"/exchanges/{self.vhost}/{exchange}/bindings/source"
        bound = lambda: sorted(b["routing_key"] for b in self.api.get(path) if b["destination_type"] == "exchange")
        until(lambda: bound() == wanted, f"bindings {wanted}")


def numbers(count, first=0):
    return [str(i) for i in range(first, first + count)]


class Cable:
    """A TCP relay to a port. While `flows` is clear it passes nothing on; `cut` ends its connections."""

    latency = 0  # It holds each piece for this many seconds.
    is_plugged = True

    def __init__(self, port):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.sockets, self.flows = self.listener.getsockname()[1], [], threading.Event()
        self.flows.set()
        threading.Thread(target=self.accept, args=(port,), daemon=True).start()

    def accept(self, port):
        while True:
            near = self.listener.accept()[0]
            try:
                if not self.is_plugged:
                    raise ConnectionRefusedError
                far = socket.create_connection(("127.0.0.1", port))
            except OSError:
                near.close()
                continue
            self.sockets += [near, far]
            for pair in ((near, far), (far, near)):
                pair[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.relay, args=pair, daemon=True).start()

    def hold(self, data):
        time.sleep(self.latency)

    def alter(self, data):
        return data

    def relay(self, source, sink):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and self.flows.wait():
                self.hold(data)
                sink.sendall(self.alter(data))
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def unplugged(self):
        """Ends its connections, and closes new ones at once."""
        self.is_plugged = False
        self.cut()
        try:
            yield
        finally:
            self.is_plugged = True

    def cut(self):
        while self.sockets:
            with contextlib.suppress(OSError):
                self.sockets.pop().shutdown(socket.SHUT_RDWR)
        self.flows.set()
