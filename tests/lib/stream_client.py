# SPDX-License-Identifier: Apache-2.0
"""A client of the stream protocol that sends anything, and the brokers for it. In names of options "_" stands for "-"."""
import io
import itertools
import os
import struct
import subprocess
import zlib

from broker import TokkiMQ, free_port
from harness import PATIENCE, TOKKI, connect, eq, skip, unique
from management import Api
from stomp_client import dial

COMMANDS = """declare_publisher publish confirm publish_error query_sequence delete_publisher subscribe deliver credit
store_offset query_offset unsubscribe create delete metadata metadata_update peer_properties sasl_handshake
sasl_authenticate tune open close heartbeat route partitions consumer_update command_versions stats create_super_stream
delete_super_stream resolve_offset""".split()
KEYS = {name: key for key, name in enumerate(COMMANDS, 1)}
RESPONSE = 0x8000
OK, NO_STREAM, SUBSCRIPTION_EXISTS, NO_SUBSCRIPTION, STREAM_EXISTS, UNAVAILABLE, UNKNOWN_MECHANISM, BAD_LOGIN = range(1, 9)
BAD_VHOST, UNKNOWN_FRAME, TOO_LARGE, INTERNAL, REFUSED, PRECONDITION, NO_PUBLISHER, NO_OFFSET = range(12, 20)


def pack(layout, *values):
    return struct.pack(">" + layout, *values)


def encode(value):
    """Bytes stay as they are; None is the null string."""
    if value is None or isinstance(value, bytes):
        return b"\xff\xff" if value is None else value
    if isinstance(value, str):
        return pack("H", len(value.encode())) + value.encode()
    if isinstance(value, dict):
        value = [encode(key.replace("_", "-")) + encode(str(text)) for key, text in value.items()]
    return pack("I", len(value)) + b"".join(map(encode, value))


def frame(command, *fields, version=1):
    content = pack("HH", KEYS.get(command, command), version) + b"".join(map(encode, fields))
    return pack("I", len(content)) + content


def start(where):
    """None, "first", "last", "next", an offset, or ("time", ms)."""
    if isinstance(where, int):
        return pack("HQ", 4, where)
    return pack("Hq", 5, where[1]) if isinstance(where, tuple) else pack("H", [None, "first", "last", "next"].index(where))


def entry(body):
    """An AMQP 1.0 message with one data section."""
    return pack("I", len(body) + 8) + b"\0\x53\x75\xb0" + pack("I", len(body)) + body


def sub_batch(bodies, compression=0, compress=bytes):
    plain = b"".join(map(entry, bodies))
    packed = compress(plain)
    return pack("BHII", 0x80 | compression << 4, len(bodies), len(plain), len(packed)) + packed


class Fields(io.BytesIO):
    def number(self, layout):
        values = struct.unpack(">" + layout, self.read(struct.calcsize(">" + layout)))
        return values[0] if len(values) == 1 else values

    def string(self):
        return self.read(self.number("H")).decode()

    def list(self, item):
        return [item() for _ in range(self.number("I"))]

    def map(self):
        return dict(self.list(lambda: (self.string(), self.string())))


class Chunk:
    """Of a Deliver frame. `bodies` are those that entry() has made; a sub-entry batch stays as sub_batch() made it.
    `messages` has the sections of each entry that is no batch."""

    def __init__(self, fields):
        self.subscription = fields.number("B")
        self.committed = fields.number("Q") if fields.version == 2 else None
        magic, kind, entries, self.records, self.time, self.epoch, self.offset, crc, size, _ = fields.number("BBHIqQQIIQ")
        data, at, self.bodies, self.messages = fields.read(), 0, [], []
        eq((magic, kind, size, crc), (0x50, 0, len(data), zlib.crc32(data)), "the chunk's header")
        for _ in range(entries):
            head = 11 if data[at] & 0x80 else 4
            end = at + head + int.from_bytes(data[at + head - 4 : at + head], "big")
            self.bodies.append(data[at if head == 11 else at + 12 : end])
            self.messages += [data[at + head : end]] * (head == 4)
            at = end


class Client:
    """Frames wait in `frames` until a check asks for their kind. Requests must be answered with `code`."""

    def __init__(self, sock):
        self.sock, self.input, self.frames = sock, sock.makefile("rb"), []
        self.correlations, self.ids = itertools.count(1), itertools.count(1)

    def send(self, command, *fields, version=1):
        self.sock.sendall(frame(command, *fields, version=version))

    def read(self):
        size = int.from_bytes(self.input.read(4), "big")
        if size == 0 or len(content := self.input.read(size)) < size:
            raise EOFError("the broker has closed the connection")
        fields = Fields(content)
        fields.key, fields.version = fields.number("HH")
        return fields

    def wait(self, command):
        key = KEYS.get(command, command)
        for i in itertools.count():
            if i == len(self.frames):
                self.frames.append(self.read())
            if self.frames[i].key == key:
                return self.frames.pop(i)

    def ask(self, command, *fields, code=OK):
        """`code` None: the caller reads it."""
        correlation = next(self.correlations)
        self.send(command, pack("I", correlation), *fields)
        answer = self.wait(KEYS[command] | RESPONSE)
        eq(answer.number("I"), correlation)
        if code is not None:
            eq(answer.number("H"), code, command)
        return answer

    def quiet(self, stream):
        """Nothing arrives during some round trips to the stream."""
        for _ in range(3):
            self.stats(stream)
        eq([got.key for got in self.frames], [], "frames")

    def closed(self, code=None):
        """The broker closes the socket; with a `code` after a Close frame, whose reason is returned."""
        reason = None
        if code:
            got = self.wait("close")
            correlation, told = got.number("IH")
            eq(told, code)
            reason = got.string()
            self.send(KEYS["close"] | RESPONSE, pack("IH", correlation, OK))
        try:
            self.input.read()
        except ConnectionResetError:
            pass
        return reason

    def drop(self):
        self.input.close()
        self.sock.close()

    # ---- handshake ----

    def greet(self, **properties):
        self.server = self.ask("peer_properties", properties).map()
        offer = self.ask("sasl_handshake")
        self.mechanisms = offer.list(offer.string)
        return self

    def authenticate(self, user="guest", password="guest", mechanism="PLAIN", code=OK):
        response = f"\0{user}\0{password}".encode()
        self.ask("sasl_authenticate", mechanism, pack("I", len(response)), response, code=code)
        return self

    def open(self, vhost="/", heartbeat=0, code=OK):
        self.tune = self.wait("tune").number("II")
        self.send("tune", pack("II", self.tune[0], heartbeat))
        answer = self.ask("open", vhost, code=code)
        self.advertised = answer.map() if code == OK else None
        return self

    # ---- streams ----

    def create(self, name=None, code=OK, **options):
        name = unique("s") if name is None else name
        self.ask("create", name, options, code=code)
        return name

    def create_super_stream(self, keys, name=None, code=OK, **options):
        name = name or unique("super")
        self.ask("create_super_stream", name, [f"{name}-{key}" for key in keys], list(keys), options, code=code)
        return name

    def partitions(self, name, key=None, code=OK):
        answer = self.ask("partitions", name, code=code) if key is None else self.ask("route", key, name, code=code)
        return answer.list(answer.string)

    def metadata(self, stream):
        """Code, leader and sorted replicas; a node is (host, port)."""
        got = self.ask("metadata", [stream], code=None)
        nodes = dict(got.list(lambda: (got.number("H"), (got.string(), got.number("I")))))
        eq((got.number("I"), got.string()), (1, stream))
        return got.number("H"), nodes.get(got.number("H")), sorted(got.list(lambda: nodes[got.number("H")]))

    def lost(self, stream):
        update = self.wait("metadata_update")
        eq((update.number("H"), update.string()), (UNAVAILABLE, stream))

    def stats(self, stream, code=OK):
        got = self.ask("stats", stream, code=code)
        return dict(got.list(lambda: (got.string(), got.number("q"))))

    # ---- publishing ----

    def declare(self, stream, publisher=0, name="", code=OK):
        self.ask("declare_publisher", pack("B", publisher), name, stream, code=code)
        return stream

    def send_entries(self, entries, publisher=0, first_id=None, filter_value=None):
        """Returns their ids. Without `first_id` the connection counts them."""
        ids = list(itertools.islice(self.ids if first_id is None else itertools.count(first_id), len(entries)))
        value = b"" if filter_value is None else encode(filter_value)
        items = [pack("Q", number) + value + one for number, one in zip(ids, entries)]
        self.send("publish", pack("B", publisher), items, version=2 if value else 1)
        return ids

    def confirms(self, count, publisher=0):
        ids = []
        while len(ids) < count:
            got = self.wait("confirm")
            eq(got.number("B"), publisher)
            ids += got.list(lambda: got.number("Q"))
        return ids

    def errors(self):
        """(id, code) of the next PublishError."""
        got = self.wait("publish_error")
        got.number("B")
        return sorted(got.list(lambda: got.number("QH")))

    def publish(self, bodies, publisher=0, **options):
        """One frame, and its confirms."""
        ids = self.send_entries([entry(body) for body in bodies], publisher, **options)
        eq(sorted(self.confirms(len(ids), publisher)), ids)

    def sequence(self, stream, name, code=OK):
        return self.ask("query_sequence", name, stream, code=code).number("Q")

    # ---- consuming ----

    def subscribe(self, stream, where="first", subscription=0, credit=10, code=OK, **properties):
        self.ask("subscribe", pack("B", subscription), stream, start(where), pack("H", credit), properties, code=code)

    def join(self, stream, group="group", **options):
        self.subscribe(stream, single_active_consumer="true", name=group, **options)

    def turn(self, is_active, where=None):
        """Answers the next ConsumerUpdate, and returns its subscription."""
        correlation, subscription, told = self.wait("consumer_update").number("IBB")
        eq(told, is_active, "active")
        self.send(KEYS["consumer_update"] | RESPONSE, pack("IH", correlation, OK), start(where))
        return subscription

    def unsubscribe(self, subscription=0, code=OK):
        self.ask("unsubscribe", pack("B", subscription), code=code)
        self.frames = [got for got in self.frames if got.key != KEYS["deliver"] or got.getvalue()[4] != subscription]

    def credit(self, count=1, subscription=0):
        self.send("credit", pack("BH", subscription, count))

    def chunk(self):
        return Chunk(self.wait("deliver"))

    def take(self, count):
        """At least so many bodies; each chunk is answered with a credit."""
        bodies = []
        while len(bodies) < count:
            chunk = self.chunk()
            bodies += chunk.bodies
            self.credit(1, chunk.subscription)
        return bodies

    def store(self, stream, name, offset):
        self.send("store_offset", name, stream, pack("Q", offset))

    def stored(self, stream, name):
        """None: there is none."""
        code, offset = self.ask("query_offset", name, stream, code=None).number("HQ")
        assert code in (OK, NO_OFFSET), code
        return offset if code == OK else None


class Server:
    """A private TokkiMQ (`broker`, if given, is not started yet) with these lines of configuration; or the runner's
    RabbitMQ, whose port is in ORACLE_STREAM_PORT."""

    def __init__(self, *settings, broker=None, shards=3):
        if not TOKKI:
            if settings or broker or "ORACLE_STREAM_PORT" not in os.environ:
                skip("needs settings of its own, or ORACLE_STREAM_PORT")
            self.broker, self.port = None, int(os.environ["ORACLE_STREAM_PORT"])
            return
        self.broker, self.port = broker or TokkiMQ(starts=False), free_port()
        config, enabled = (os.path.join(self.broker.directory, name) for name in ("stream.conf", "enabled_plugins"))
        with open(config, "w") as file:
            own = f"stream.listeners.tcp.1 = {self.port}", "stream.advertised_host = 127.0.0.1"
            print(*own, *settings, sep="\n", file=file)
        with open(enabled, "w") as file:
            print("[rabbitmq_stream_management,rabbitmq_prometheus].", file=file)
        self.broker.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={enabled}"]
        self.broker.options += ["--config", config, *(["--shards", str(shards)] if shards else [])]
        self.start()

    def start(self):
        self.broker.start()
        self.ctl("await_startup")  # AMQP's listener is the first to open

    def __enter__(self):
        return self

    def __exit__(self, *_):
        complaints = self.broker.stop() if self.broker else []
        assert not complaints, "; ".join(complaints)

    def raw(self):
        return Client(dial(self.port))

    def client(self, user="guest", password="guest", **options):
        return self.raw().greet().authenticate(user, password).open(**options)

    def amqp(self):
        return connect(port=self.broker and self.broker.port).channel(1)

    def api(self):
        return Api(self.broker and self.broker.http_port())

    def user(self, configure="", write="", read="", tags=""):
        """A new one, with the password "guest"."""
        name = unique("user")
        self.api().put(f"/users/{name}", {"password": "guest", "tags": tags})
        self.api().put(f"/permissions/%2F/{name}", {"configure": configure, "write": write, "read": read})
        return name

    def ctl(self, *words, tool="rabbitmqctl", code=0):
        program = os.path.join(os.path.dirname(self.broker.binary), tool)
        command = [*self.broker.wrapper, program, "-s", "--data-dir", self.broker.data, *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=4 * PATIENCE)
        eq(done.returncode, code, f"{words}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def streams(self, *words, code=0):
        return self.ctl(*words, tool="rabbitmq-streams", code=code)
