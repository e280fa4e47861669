# SPDX-License-Identifier: Apache-2.0
"""A STOMP client that sends anything, and the brokers for it. In names of headers "_" stands for "-"."""
import contextlib
import os
import re
import socket
import subprocess

from broker import TokkiMQ, free_port
from harness import PATIENCE, TOKKI, connect, eq, skip, unique
from websocket_client import WebSocket

ESCAPES = {"\\": "\\\\", "\n": "\\n", "\r": "\\r", ":": "\\c"}


def frame(command, body=b"", **headers):
    escapes = str.maketrans(ESCAPES)
    lines = [f"{k.replace('_', '-')}:{str(v).translate(escapes)}\n" for k, v in headers.items() if v is not None]
    return f"{command}\n{''.join(lines)}\n".encode() + body + b"\0"


class Frame(dict):
    """The headers; of a repeated one the last, as careless clients have it."""

    def __init__(self, head):
        self.command, *lines = head.decode(errors="replace").split("\n")
        self.body, plain = b"", {escape: byte for byte, escape in ESCAPES.items()}
        super().__init__([re.sub(r"\\.", lambda m: plain[m[0]], part) for part in line.split(":")] for line in lines)


class Client:
    """Frames wait in `frames` until a check asks for their kind."""

    def __init__(self, sock):
        self.sock, self.input, self.frames, self.connected = sock, b"", [], None

    def login(self, accept_version="1.2", login="guest", passcode="guest", **headers):
        self.send("CONNECT", accept_version=accept_version, login=login, passcode=passcode, **headers)
        self.connected = self.wait("CONNECTED")
        return self

    def send(self, command, body=b"", **headers):
        self.sock.sendall(frame(command, body, **headers))

    def fill(self):
        if not (data := self.sock.recv(65536)):
            raise EOFError("the broker has closed the connection")
        self.input += data

    def read(self):
        while b"\n\n" not in self.input.lstrip(b"\n"):
            self.fill()
        head, self.input = self.input.lstrip(b"\n").split(b"\n\n", 1)
        got = Frame(head)
        size = int(got.get("content-length", 0))
        while len(self.input) <= size:
            self.fill()
        eq(self.input[size], 0, "the end of the frame")
        got.body, self.input = self.input[:size], self.input[size + 1 :]
        return got

    def wait(self, command):
        for i, got in enumerate(self.frames):
            if got.command == command:
                return self.frames.pop(i)
        while (got := self.read()).command != command:
            assert got.command != "ERROR", f"waiting for {command}: {got} {got.body}"
            self.frames.append(got)
        return got

    def call(self, command, body=b"", **headers):
        """Sends the frame and waits for its receipt."""
        receipt = unique("receipt")
        self.send(command, body, receipt=receipt, **headers)
        eq(self.wait("RECEIPT")["receipt-id"], receipt)

    def publish(self, destination, *bodies, **headers):
        for body in bodies:
            self.call("SEND", body, destination=destination, **headers)

    def subscribe(self, destination, id="1", **headers):
        self.call("SUBSCRIBE", destination=destination, id=id, **headers)
        return self

    def message(self):
        return self.wait("MESSAGE")

    def bodies(self, count):
        return [self.message().body for _ in range(count)]

    def error(self, message, detail=""):
        got = self.wait("ERROR")
        assert got["message"] == message and detail in got.body.decode(errors="replace"), (message, got, got.body)
        return got

    def ends(self):
        """The broker closes the connection, without another frame."""
        with contextlib.suppress(EOFError, ConnectionError):
            got = self.read()
            raise AssertionError(f"expected the end, got {got.command} {got}")
        self.sock.close()

    def disconnect(self):
        self.call("DISCONNECT")
        self.ends()


def dial(port, tls=None, before=b""):
    sock = socket.create_connection(("127.0.0.1", port), PATIENCE)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.sendall(before)
    return tls.wrap_socket(sock, server_hostname="localhost") if tls else sock


class Server:
    """A private TokkiMQ (`broker`, if given, is not started yet) with these lines of configuration; or the runner's
    RabbitMQ, whose ports are in ORACLE_STOMP_PORT and ORACLE_WEB_STOMP_PORT."""

    def __init__(self, *settings, plugins="rabbitmq_management,rabbitmq_web_stomp", broker=None):
        if not TOKKI:
            if settings or "ORACLE_STOMP_PORT" not in os.environ:
                skip("needs settings of its own, or ORACLE_STOMP_PORT")
            self.broker, self.port = None, int(os.environ["ORACLE_STOMP_PORT"])
            self.web_port = int(os.environ.get("ORACLE_WEB_STOMP_PORT", 0))
            return
        self.broker, self.port, self.web_port = broker or TokkiMQ(starts=False), free_port(), free_port()
        config, enabled = (os.path.join(self.broker.directory, name) for name in ("stomp.conf", "enabled_plugins"))
        with open(config, "w") as file:
            ports = f"stomp.listeners.tcp.1 = {self.port}", f"web_stomp.tcp.port = {self.web_port}"
            print(*ports, *settings, sep="\n", file=file)
        with open(enabled, "w") as file:
            print(f"[{plugins}].", file=file)
        self.broker.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={enabled}"]
        self.broker.options += ["--config", config, "--shards", "3"]
        self.start()

    def start(self):
        self.broker.start()
        self.ctl("await_startup")  # AMQP's listener is the first to open

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        complaints = self.broker.stop() if self.broker else []
        assert kind or not complaints, "; ".join(complaints)

    def raw(self):
        return Client(dial(self.port))

    def client(self, **headers):
        return self.raw().login(**headers)

    def websocket(self, subprotocols="v12.stomp", **options):
        return WebSocket(dial(self.web_port), subprotocols, **options)

    def amqp(self):
        return connect(port=self.broker and self.broker.port).channel(1)

    def ctl(self, *words, tool="rabbitmqctl", fails=False):
        program = os.path.join(os.path.dirname(self.broker.binary), tool)
        command = [*self.broker.wrapper, program, "-s", "--data-dir", self.broker.data, *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=4 * PATIENCE)
        eq(done.returncode != 0, fails, f"{words}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr
