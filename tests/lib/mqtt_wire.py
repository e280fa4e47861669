# SPDX-License-Identifier: Apache-2.0
"""An MQTT client that sends anything and keeps what arrives until a check asks for it."""
import itertools
import socket
import struct
import types

from harness import PATIENCE, eq, unique

CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = range(1, 8)
SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT = range(8, 15)
NO_LOCAL, AS_PUBLISHED, RETAINED_IF_NEW, RETAINED_NEVER = 4, 8, 16, 32
# Identifier and encoding: a letter of struct, text, bytes, or a list of varints or pairs.
PROPERTIES = {
    "utf8": (0x01, "B"), "expiry": (0x02, "I"), "content_type": (0x03, "text"), "response_topic": (0x08, "text"),
    "correlation": (0x09, "bytes"), "ids": (0x0B, "varints"), "session_expiry": (0x11, "I"),
    "assigned_id": (0x12, "text"), "keepalive": (0x13, "H"), "auth_method": (0x15, "text"), "problems": (0x17, "B"),
    "delay": (0x18, "I"), "text": (0x1F, "text"), "receive_max": (0x21, "H"), "alias_max": (0x22, "H"),
    "alias": (0x23, "H"), "qos_max": (0x24, "B"), "user": (0x26, "pairs"), "packet_max": (0x27, "I"),
    "has_shared": (0x2A, "B"),
}  # fmt: skip
NAMES = {number: (name, encoding) for name, (number, encoding) in PROPERTIES.items()}


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def raw(value):
    return value if isinstance(value, bytes) else str(value).encode()


def u16(n):
    return struct.pack(">H", n)


def binary(value):
    return u16(len(raw(value))) + raw(value)


def packet(kind, body=b"", flags=0):
    return bytes([kind << 4 | flags]) + varint(len(body)) + body


def encode_property(name, value):
    number, encoding = PROPERTIES[name]
    if encoding == "varints":
        values = map(varint, value)
    elif encoding == "pairs":
        values = [binary(a) + binary(b) for a, b in value]
    else:
        values = [struct.pack(">" + encoding, value) if len(encoding) == 1 else binary(value)]
    return b"".join(bytes([number]) + one for one in values)


class Reader:
    def __init__(self, data):
        self.data = data

    def take(self, n):
        assert n <= len(self.data), "a packet is cut"
        taken, self.data = self.data[:n], self.data[n:]
        return taken

    def number(self, letter):
        return struct.unpack(">" + letter, self.take(struct.calcsize(letter)))[0]

    def varint(self):
        byte = self.number("B")
        return byte if byte < 128 else byte - 128 + 128 * self.varint()

    def bytes(self):
        return self.take(self.number("H"))

    def text(self):
        return self.bytes().decode()

    def properties(self):
        found, r = {}, Reader(self.take(self.varint()))
        while r.data:
            name, encoding = NAMES[r.number("B")]
            if encoding in ("varints", "pairs"):
                found.setdefault(name, []).append(r.varint() if encoding == "varints" else (r.text(), r.text()))
            else:
                assert name not in found, f"{name} twice"
                found[name] = r.number(encoding) if len(encoding) == 1 else getattr(r, encoding)()
        return found


def decode(first, body, version):
    r, p = Reader(body), types.SimpleNamespace(kind=first >> 4, id=0, reason=0)
    if p.kind == PUBLISH:
        p.topic, p.qos, p.retain, p.dup = r.text(), first >> 1 & 3, bool(first & 1), bool(first & 8)
    if p.kind == CONNACK:
        p.present = bool(r.number("B"))
    if PUBACK <= p.kind <= UNSUBACK or (p.kind == PUBLISH and p.qos):
        p.id = r.number("H")
    if r.data and p.kind not in (PUBLISH, SUBACK, UNSUBACK):
        p.reason = r.number("B")
    p.props = r.properties() if r.data and version == 5 else {}
    p.payload = r.data
    return p


class Client(Reader):
    def __init__(self, port, version=5, tls=None, host="127.0.0.1"):
        self.version, self.kept, self.ids = version, [], itertools.cycle(range(1, 65536))
        self.socket = socket.create_connection((host, port), PATIENCE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="localhost")
        self.file, self.write = self.socket.makefile("rb"), self.socket.sendall

    # ---- packets

    def props(self, props):
        encoded = b"".join(encode_property(*item) for item in props.items())
        return varint(len(encoded)) + encoded if self.version == 5 else b""

    def connect_packet(self, id, clean=True, login=(), keepalive=0, will=None, **props):
        """`will`: topic, payload, QoS, retain, properties."""
        flags, payload = clean << 1 | [0, 0x80, 0xC0][len(login)], binary(id)
        if will:
            flags |= 4 | will[2] << 3 | will[3] << 5
            payload += self.props(will[4]) + binary(will[0]) + binary(will[1])
        head = binary("MQIsdp" if self.version == 3 else "MQTT") + bytes([self.version, flags]) + u16(keepalive)
        return packet(CONNECT, head + self.props(props) + payload + b"".join(map(binary, login)))

    def publish_packet(self, topic, payload=b"", qos=0, id=1, retain=False, dup=False, **props):
        body = binary(topic) + (u16(id) if qos else b"") + self.props(props) + raw(payload)
        return packet(PUBLISH, body, dup << 3 | qos << 1 | retain)

    def subscribe_packet(self, filters, **props):
        body = b"".join(binary(one) + bytes([options]) for one, options in filters.items())
        return packet(SUBSCRIBE, u16(next(self.ids)) + self.props(props) + body, 2)

    def take(self, n):
        if len(data := self.file.read(n)) < n:
            raise ConnectionResetError(f"the broker has closed the connection after {self.kept[-2:]}")
        return data

    def read(self):
        first = self.number("B")
        return decode(first, self.take(self.varint()), self.version)

    def wait(self, kind):
        for i in itertools.count():
            if i == len(self.kept):
                self.kept.append(self.read())
            if self.kept[i].kind == kind:
                return self.kept.pop(i)

    # ---- exchanges of packets

    def connect(self, id=None, reason=0, **options):
        self.id = unique("c")[:23] if id is None else id
        self.write(self.connect_packet(self.id, **options))
        self.connack = self.read()
        eq((self.connack.kind, self.connack.reason), (CONNACK, reason), self.connack)
        return self

    def ack(self, kind, id, reason=0):
        self.write(packet(kind, u16(id) + (bytes([reason]) if reason else b""), 2 * (kind == PUBREL)))

    def publish(self, topic, payload=b"", qos=1, **options):
        """To its last acknowledgement. Returns the reason code."""
        id = next(self.ids)
        self.write(self.publish_packet(topic, payload, qos, id, **options))
        if qos == 0:
            return None
        answer = self.wait(PUBACK if qos == 1 else PUBREC)
        eq(answer.id, id)
        if qos == 2 and answer.reason < 0x80:
            self.ack(PUBREL, id)
            eq(self.wait(PUBCOMP).id, id)
        return answer.reason

    def subscribe(self, filter, options=1, granted=None, **props):
        self.write(self.subscribe_packet({filter: options}, **props))
        self.suback = self.wait(SUBACK)
        eq(self.suback.payload[0], options & 3 if granted is None else granted, self.suback)
        return self

    def unsubscribe(self, *filters):
        self.write(packet(UNSUBSCRIBE, u16(next(self.ids)) + self.props({}) + b"".join(map(binary, filters)), 2))
        return list(self.wait(UNSUBACK).payload)

    def receive(self):
        """The next message, acknowledged to the end."""
        message = self.wait(PUBLISH)
        if message.qos:
            self.ack(PUBACK if message.qos == 1 else PUBREC, message.id)
        if message.qos == 2:
            eq(self.wait(PUBREL).id, message.id)
            self.ack(PUBCOMP, message.id)
        return message

    def gets(self, *payloads):
        eq([self.receive().payload for _ in payloads], list(map(raw, payloads)))

    def ping(self):
        self.write(packet(PINGREQ))
        self.wait(PINGRESP)

    def quiet(self):
        for _ in range(3):
            self.ping()
        eq(self.kept, [])

    def ends(self, reason=None):
        """The broker closes the connection; MQTT 5 gets this reason. Returns its text."""
        goodbye = self.wait(DISCONNECT) if reason and self.version == 5 else None
        try:
            self.file.read()
        except ConnectionError:
            pass
        self.drop()
        if goodbye:
            eq(goodbye.reason, reason, goodbye)
            return goodbye.props.get("text")

    def disconnect(self, reason=0, **props):
        self.write(packet(DISCONNECT, bytes([reason]) + self.props(props) if self.version == 5 else b""))
        self.ends()

    def drop(self):
        self.file.close()
        self.socket.close()
