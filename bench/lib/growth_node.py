# SPDX-License-Identifier: Apache-2.0
"""The broker of bench/growth: it has every protocol, and measures its CPU time and its longest turn for each phase."""
import base64
import contextlib
import glob
import http.client
import json
import mmap
import struct
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

import cluster
import codec
import wire
from broker import free_port

PLUGINS = "management mqtt stomp stream shovel federation_management consistent_hash_exchange"
SETTINGS = """channel_max = 65535
session_max_per_connection = 32767
link_max_per_session = 32767
log.console.level = info
"""
QUIET_S = 0.05  # longer than the broker waits before it sweeps what was deleted


class Cost(NamedTuple):
    cpu_ms: float
    turn_ms: float


class Row(NamedTuple):
    """`play` grows the collection to the size that it is given, and names its phases with Node.phase.

    Most rows have one shard: with more, the cost depends on which of them accepts the connection."""

    title: str
    size: int
    play: Callable[["Node", int], None]
    shards: int = 1


@contextlib.contextmanager
def sending(write: Callable[[bytes], None], parts: Iterable[bytes]) -> Iterator[None]:
    """Sends all parts while the caller reads the answers, so that neither side waits for the other."""
    sender = threading.Thread(target=write, args=(b"".join(parts),), daemon=True)
    sender.start()
    yield
    sender.join()


def method(name: str, channel: int = 1, **arguments: Any) -> bytes:
    return bytes(codec.method_frame(channel, name, **arguments))


def publish(exchange: str, key: str, channel: int = 1, **properties: Any) -> bytes:
    head = method("basic.publish", channel, exchange=exchange, routing_key=key)
    return head + bytes(codec.content_frames(channel, b"x", properties))


class Amqp:
    """A connection of AMQP 0-9-1 with channel 1 open. It decodes no more than it must, so that it keeps up."""

    def __init__(self, port: int, vhost: str, channel_max: int = 65535) -> None:
        self.sock = wire.Socket(port=port).sock
        self.input = self.sock.makefile("rb")
        login = method("connection.start-ok", 0, mechanism="PLAIN", response="\0guest\0guest", locale="en_US")
        limits = method("connection.tune-ok", 0, channel_max=channel_max, frame_max=131072)
        self.ask([codec.PROTOCOL_HEADER], "connection.start")
        self.ask([login], "connection.tune")
        self.ask([limits, method("connection.open", 0, virtual_host=vhost)], "connection.open-ok")
        self.ask([method("channel.open")], "channel.open-ok")

    def ask(self, frames: Iterable[bytes], answer: str, count: int = 1) -> list[bytes]:
        """Sends the frames, and reads until `count` methods of this name have come. Returns their encoded arguments."""
        answers: list[bytes] = []
        with sending(self.sock.sendall, frames):
            while len(answers) < count:
                kind, _, size = struct.unpack(">BHI", self.input.read(7))
                payload = self.input.read(size + 1)
                ids = int.from_bytes(payload[:2], "big"), int.from_bytes(payload[2:4], "big")
                name = codec.NAMES[ids] if kind == codec.METHOD else ""
                assert name not in ("channel.close", "connection.close"), payload
                if name == answer:
                    answers.append(payload[4:-1])
        return answers

    def run(self, frames: Iterable[bytes]) -> None:
        """Sends the frames on channel 1, and waits until they are done."""
        self.ask([*frames, method("channel.flow", active=True)], "channel.flow-ok")

    def close(self) -> None:
        self.ask([method("connection.close", 0)], "connection.close-ok")


class Node:
    def __init__(self, build: str, turn_clock: str, shards: int) -> None:
        self.costs: dict[str, Cost] = {}
        self.ports = {protocol: free_port() for protocol in ("mqtt", "stomp", "stream")}
        self.turn_file = tempfile.NamedTemporaryFile(prefix="tokki-turn-")
        self.turn_file.truncate(mmap.PAGESIZE)
        self.turn = mmap.mmap(self.turn_file.fileno(), mmap.PAGESIZE)
        self.broker = cluster.Node("a", binary=f"{build}/tokkimq", starts=False)
        self.brokers = [self.broker]
        config, plugins = (f"{self.broker.directory}/{name}" for name in ("growth.conf", "enabled_plugins"))
        with open(config, "w") as file:
            file.write(SETTINGS + "".join(f"{name}.listeners.tcp.1 = {port}\n" for name, port in self.ports.items()))
        with open(plugins, "w") as file:
            file.write("[" + ",".join("rabbitmq_" + name for name in PLUGINS.split()) + "].")
        self.options = ["--shards", str(shards), "--spin", "0"]
        self.wrapper = ["env", f"LD_PRELOAD={turn_clock}", f"TOKKI_TURN_FILE={self.turn_file.name}"]
        self.broker.options += ["--config", config, *self.options]
        self.broker.wrapper += [*self.wrapper, f"RABBITMQ_ENABLED_PLUGINS_FILE={plugins}"]
        self.broker.start()
        self.http = http.client.HTTPConnection("127.0.0.1", self.broker.http_port(), timeout=wire.PATIENCE)

    def add_node(self) -> Amqp:
        """Makes a cluster with a second broker, and connects to that. The costs are those of both, without etcd's."""
        other = cluster.Node("b", binary=self.broker.binary, options=self.options, wrapper=self.wrapper, starts=False)
        self.brokers.append(other)
        other.configure(SETTINGS)
        other.start()
        other.join(self.broker)
        cluster.await_cluster(self.brokers)
        return Amqp(other.port, "/")

    def remove(self) -> None:
        for broker in self.brokers:
            broker.power_off()
            broker.remove()

    def amqp(self, vhost: str = "/") -> Amqp:
        return Amqp(self.broker.port, vhost)

    def api(self, verb: str, path: str, body: object = None) -> bytes:
        login = "Basic " + base64.b64encode(b"guest:guest").decode()
        headers = {"Authorization": login, "Content-Type": "application/json"}
        self.http.request(verb, "/api" + path, None if body is None else json.dumps(body), headers)
        answer = self.http.getresponse()
        text = answer.read()
        assert answer.status < 300, f"{verb} {path}: {answer.status} {text[:200]!r}"
        return text

    def define(self, **definitions: object) -> None:
        self.api("POST", "/definitions", definitions)

    def cpu_ns(self) -> int:
        """This clock of the whole process includes threads that have ended."""
        return sum(time.clock_gettime_ns(~broker.pid << 3 | 2) for broker in self.brokers)

    def is_running(self) -> bool:
        for path in (path for broker in self.brokers for path in glob.glob(f"/proc/{broker.pid}/task/*/stat")):
            with contextlib.suppress(OSError), open(path) as stat:
                if stat.read().rpartition(")")[2].split()[0] == "R":
                    return True
        return False

    def await_quiet(self) -> int:
        """Work that goes on after the answer belongs to its phase. Returns the CPU time at its end."""
        deadline = time.monotonic() + wire.PATIENCE
        while True:
            before = self.cpu_ns()
            time.sleep(QUIET_S)
            if self.cpu_ns() - before < QUIET_S * 1e9 / 50 and not self.is_running():
                return before
            assert time.monotonic() < deadline, "the broker does not come to rest"

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        self.await_quiet()
        self.turn[:8] = bytes(8)
        before = self.cpu_ns()
        yield
        spent = self.await_quiet() - before
        turn_ns = int.from_bytes(self.turn[:8], sys.byteorder)
        assert turn_ns > 0, "no turn was measured: is turn-clock.so built?"
        self.costs[name] = Cost(spent / 1e6, turn_ns / 1e6)
