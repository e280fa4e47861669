# SPDX-License-Identifier: Apache-2.0
"""A connection for each message, as PHP applications make it. The client waits for each answer."""
import socket
import ssl
import struct
import time
from urllib.parse import unquote, urlsplit

import codec
from broker import cpu_ns


class ShortConnections:
    """The frames are rendered once, so that the client takes little of the machine."""

    def __init__(self, uri: str, queue: str, tls: ssl.SSLContext | None = None) -> None:
        parts, method = urlsplit(uri), codec.method_frame
        login = f"\0{unquote(parts.username or 'guest')}\0{unquote(parts.password or 'guest')}"
        limits = method(0, "connection.tune-ok", channel_max=1, frame_max=131072)
        content = codec.content_frames(1, bytes(1024), {"delivery_mode": 2})
        self.address, self.tls = (parts.hostname, parts.port or (5671 if tls else 5672)), tls
        self.steps = [
            (codec.PROTOCOL_HEADER, "connection.start"),
            (method(0, "connection.start-ok", mechanism="PLAIN", response=login, locale="en_US"), "connection.tune"),
            (limits + method(0, "connection.open", virtual_host=unquote(parts.path[1:]) or "/"), "connection.open-ok"),
            (method(1, "channel.open"), "channel.open-ok"),
            (method(1, "queue.declare", queue=queue, durable=True), "queue.declare-ok"),
            (method(1, "confirm.select"), "confirm.select-ok"),
            (method(1, "basic.publish", routing_key=queue) + content, "basic.ack"),
            (method(1, "channel.close"), "channel.close-ok"),
            (method(0, "connection.close"), "connection.close-ok"),
        ]

    def publish_one(self) -> None:
        plain = socket.create_connection(self.address)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self.tls.wrap_socket(plain) if self.tls else plain as sock, sock.makefile("rb") as answers:
            for request, expected in self.steps:
                sock.sendall(request)
                _, _, size, class_id, method_id = struct.unpack(">BHIHH", answers.read(11))
                rest = answers.read(size - 3)
                assert codec.NAMES[class_id, method_id] == expected, rest

    def measure(self, pid: int, seconds: float) -> tuple[float, float]:
        """Returns the connections in a second, and the CPU ns that the process takes for each."""
        self.publish_one()  # This one makes the queue.
        count, began, cpu_before = 0, time.monotonic(), cpu_ns(pid)
        while time.monotonic() < began + seconds:
            self.publish_one()
            count += 1
        return count / seconds, (cpu_ns(pid) - cpu_before) / count
