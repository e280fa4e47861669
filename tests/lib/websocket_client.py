# SPDX-License-Identifier: Apache-2.0
"""A WebSocket client that sends anything, also what is wrong. With sendall and recv it stands in for a socket."""
import base64
import hashlib
import os
import struct
import zlib

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
COMPRESSED = 0x40
DEFLATE_OFFER = {"Sec-WebSocket-Extensions": "permessage-deflate; client_max_window_bits"}


def deflated(data):
    packer = zlib.compressobj(wbits=-15)
    return (packer.compress(data) + packer.flush(zlib.Z_SYNC_FLUSH))[:-4]


def ws_frame(opcode, payload=b"", final=True, masked=True):
    n, bit = len(payload), 128 * masked
    if n < 126:
        length = bytes([bit | n])
    else:
        length = struct.pack(">BH", bit | 126, n) if n < 65536 else struct.pack(">BQ", bit | 127, n)
    if masked:
        key = os.urandom(4)
        payload = key + (int.from_bytes(payload, "big") ^ int.from_bytes((key * n)[:n], "big")).to_bytes(n, "big")
    return bytes([128 * final | opcode]) + length + payload


class WebSocket:
    """Over the connected socket `sock`. `status` and `headers` are those of the answer; `early` is sent with the request."""

    def __init__(self, sock, subprotocols=None, path="/ws", headers=(), early=b""):
        self.sock, self.file, self.opcode, self.close_code = sock, sock.makefile("rb"), None, None
        self.inflater, self.payload_bytes = zlib.decompressobj(-15), 0
        key = base64.b64encode(os.urandom(16)).decode()
        fields = {"Host": "localhost", "Connection": "keep-alive, Upgrade", "Upgrade": "websocket"}
        fields |= {"Sec-WebSocket-Key": key, "Sec-WebSocket-Version": "13", "Sec-WebSocket-Protocol": subprotocols}
        lines = "".join(f"{name}: {value}\r\n" for name, value in (fields | dict(headers)).items() if value)
        sock.sendall(f"GET {path} HTTP/1.1\r\n{lines}\r\n".encode() + early)
        self.status, self.headers = int(self.file.readline().split()[1]), {}
        while line := self.file.readline().decode().strip():
            name, value = line.split(": ", 1)
            self.headers[name.lower()] = value
        proof = hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest()
        assert self.status != 101 or self.headers["sec-websocket-accept"] == base64.b64encode(proof).decode()

    def raw_frame(self):
        head = self.file.read(2)
        if not head:
            return None, b""
        assert head[1] < 128, head
        n = head[1] if head[1] < 126 else int.from_bytes(self.file.read(2 if head[1] == 126 else 8), "big")
        self.payload_bytes += n
        return head[0], self.file.read(n)

    def frame(self):
        """Opcode and payload of the next frame or compressed message; None and b"" at the socket's end."""
        first, payload = self.raw_frame()
        if first is None or first & 0xF0 == 0x80:
            return first and first & 15, payload
        assert first & 0x70 == COMPRESSED and "sec-websocket-extensions" in self.headers, first
        last = first
        while not last & 0x80:
            last, more = self.raw_frame()
            assert last & 0x7F == CONTINUATION, last
            payload += more
        return first & 15, self.inflater.decompress(payload + b"\0\0\xff\xff")

    def recv(self, _size=0):
        """The next message, whose kind is in `opcode`; b"" at the end, with `close_code`. Answers pings."""
        while True:
            self.opcode, payload = self.frame()
            if self.opcode == PING:
                self.sock.sendall(ws_frame(PONG, payload))
            elif self.opcode == CLOSE:
                self.close_code = int.from_bytes(payload[:2], "big")
                return b""
            elif self.opcode != PONG:
                return payload

    def sendall(self, data):
        self.sock.sendall(ws_frame(BINARY, data))

    def close(self):
        self.file.close()
        self.sock.close()
