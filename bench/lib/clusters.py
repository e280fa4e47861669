# SPDX-License-Identifier: Apache-2.0
"""Three nodes of TokkiMQ or of RabbitMQ on this machine. `stack` is an ExitStack, which stops and removes them."""
import contextlib
import os
import secrets
import signal
import subprocess
import tempfile
import time
from pathlib import Path
from urllib.parse import unquote, urlsplit

from broker import free_port, rabbitmq_command
from cluster import Node
from wire import connect


def children_of(pid):
    return subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, text=True).stdout.split()


def written_bytes(pid):
    """What a process and its children have sent to the disk."""
    try:
        counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    except OSError:
        return 0
    return int(counters["write_bytes"]) + sum(map(written_bytes, children_of(pid)))


def cpu_ns(pid):
    """Of a process and those that it has started, such as etcd."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return 0  # it has just ended
    total = (int(fields[11]) + int(fields[12])) * 1e9 / os.sysconf("SC_CLK_TCK")
    return total + sum(map(cpu_ns, children_of(pid)))


@contextlib.contextmanager
def frozen(pid):
    """Stops a node and its etcd for a while, as when a virtual machine is suspended."""
    pids = [*map(int, children_of(pid)), pid]
    for each in pids:
        os.kill(each, signal.SIGSTOP)
    try:
        yield
    finally:
        for each in pids:
            os.kill(each, signal.SIGCONT)


class OwnCluster:
    @contextlib.contextmanager
    def empty_vhost(self, queues):
        vhost = f"v{time.monotonic_ns()}"
        self.ctl("add_vhost", vhost)
        self.ctl("set_permissions", "-p", vhost, "guest", ".*", ".*", ".*")
        try:
            yield vhost
        finally:
            self.ctl("delete_vhost", vhost)


class PeerCluster:
    """Nodes that run already. Their URIs name a vhost that the user guest may use, and that nothing else uses."""

    single = None

    def __init__(self, nodes):
        self.ports, self.pids = [node.port for node in nodes], [node.pid for node in nodes]
        self.vhost = unquote(urlsplit(nodes[0].uri).path[1:]) or "/"

    @contextlib.contextmanager
    def empty_vhost(self, queues):
        """A row leaves at most so many queues, from q1 on."""
        try:
            yield self.vhost
        finally:
            channel = connect(port=self.ports[0], vhost=self.vhost).channel()
            for i in range(queues):
                channel.rpc("queue.delete", queue=f"q{i + 1}")
            channel.c.end()


class TokkiCluster(OwnCluster):
    def __init__(self, stack, binary, options):
        nodes = [stack.enter_context(Node(name, binary=binary, options=options)) for name in "abc"]
        for node in nodes[1:]:
            node.join(nodes[0])
        self.ports, self.pids, self.ctl = [node.port for node in nodes], [node.pid for node in nodes], nodes[0].ctl
        self.first = nodes[0]
        self.single = lambda: Node("s", binary=binary, options=options)

    @contextlib.contextmanager
    def without_first(self):
        """kill -9 of node A, which starts again afterwards."""
        self.first.kill()
        yield
        self.first.start()
        self.pids[0] = self.first.pid


class RabbitNode:
    def __init__(self, stack, letter, cookie, epmd_port):
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="tokkimq-oracle-")))
        (directory / ".erlang.cookie").touch(0o600)
        (directory / ".erlang.cookie").write_text(cookie)
        self.name, self.port = f"{letter}{os.getpid()}@localhost", free_port()
        settings = {"DIR": directory, "NODE": self.name, "AMQP_PORT": self.port, "HTTP_PORT": free_port(),
                    "DIST_PORT": free_port(), "EPMD_PORT": epmd_port}
        self.environment = {**os.environ, **{f"ORACLE_{key}": str(value) for key, value in settings.items()}}
        stack.callback(self.call, "stop")
        self.call("start")
        self.pid = int((directory / "node.pid").read_text())

    def call(self, *words):
        done = subprocess.run([*rabbitmq_command("rabbitmq4"), *words], env=self.environment, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"{self.name} {' '.join(words)}: {done.stderr}")
        return done.stdout

    def ctl(self, *words):
        return self.call("ctl", *words)


class RabbitCluster(OwnCluster):
    single = None

    def __init__(self, stack):
        cookie, epmd_port = secrets.token_hex(16), free_port()  # the first node's epmd serves all
        nodes = [RabbitNode(stack, letter, cookie, epmd_port) for letter in "abc"]
        for node in nodes[1:]:
            for words in ["stop_app"], ["join_cluster", nodes[0].name], ["start_app"]:
                node.ctl(*words)
        self.ports, self.pids, self.ctl = [node.port for node in nodes], [node.pid for node in nodes], nodes[0].ctl
