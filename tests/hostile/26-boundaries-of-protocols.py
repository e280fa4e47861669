# SPDX-License-Identifier: Apache-2.0
# timeout: 600
# No boundary value in a name, number, argument or header of any protocol harms the node, also not when the message
# goes on to consumers of the other protocols, to a stream, a trace and a dead letter exchange.
import contextlib
import itertools
import socket
import struct
import threading

import amqp10_client
import amqp10_codec
import codec
import mqtt_wire
import stomp_client
import stream_client
from amqp10_codec import Fields, Raw, Typed, sized, symbols
from boundaries import NUMBERS, TEXTS, WORDS, Target, in_full, literals, quoted, raw, variants
from harness import TOKKI, Closed, Tagged, check, connect, main, skip
from stream_client import pack

if not TOKKI:
    skip("starts TokkiMQ brokers")

BYTES = [raw(text) for text in TEXTS]
SHORT = [text for text in BYTES if len(text) < 256]
# Every name of an argument, header or annotation that the broker knows.
X_NAMES = literals(r'"(x-[a-z-]+[a-z])"', "broker/**/*.c", "core/**/*.[ch]", "proto/**/*.c") + ("CC", "BCC")
# A direct reply address has the numbers of a thread, a session, its generation and a node. The first node's is 0.
REPLY_ADDRESSES = [
    "amq.rabbitmq.reply-to.%04x%08x%08x%08x.0123456789abcdef" % numbers
    for numbers in itertools.product((0, 2, 2**16 - 1), *3 * [(0, 2**32 - 1)])
]
# The broker has refused the input by closing a link, the channel or the connection. A timeout is not among these.
REFUSED = AssertionError, Closed, ConnectionError, EOFError


def discard_all(sock):
    def read():
        with contextlib.suppress(OSError):
            while sock.recv(1 << 20):
                pass

    sock.settimeout(None)
    threading.Thread(target=read, daemon=True).start()


def amqp091(target, **options):
    return connect(port=target.port, vhost="n", **options)


def amqp10(target):
    return amqp10_client.Session(amqp10_client.Peer(target.port).sasl().open(hostname="vhost:n"))


def mqtt(target, version=5):
    return mqtt_wire.Client(target.ports["mqtt"], version)


def stomp(target):
    return stomp_client.Client(stomp_client.dial(target.ports["stomp"]))


def stream(target):
    return stream_client.Client(stomp_client.dial(target.ports["stream"]))


@contextlib.contextmanager
def watched_target():
    """What is published to amq.topic goes every way that a message can go."""
    with Target() as target:
        ch = amqp091(target, frame_max=4096).channel()
        ch.queue("dying", False, durable=True, arguments={"x-message-ttl": 0, "x-dead-letter-exchange": "amq.fanout"})
        for queue in "for-091", "for-10", "for-stomp":
            ch.queue(queue, False, durable=True)
            for exchange in "amq.topic", "amq.fanout", "amq.rabbitmq.trace":
                ch.bind(queue, exchange, "publish.#" if "trace" in exchange else "#")
        for queue in "s", "dying":
            ch.bind(queue, "amq.topic", "#")
        target.api.put("/vhosts/n", {"tracing": True})
        ch.consume("for-091", no_ack=True)
        session, subscriber, listener = amqp10(target), mqtt(target).connect(), stomp(target).login()
        session.receiver("/queues/for-10", 10**6, snd_mode=amqp10_client.SETTLED)
        subscriber.subscribe("#", 0)
        listener.subscribe("/amq/queue/for-stomp")
        for sock in ch.c.sock, session.peer.sock, subscriber.socket, listener.sock:
            discard_all(sock)
        yield target
        target.assert_unharmed()


def send_and_leave(port, inputs, target):
    """A refused login is answered late, so nothing is awaited but a later login, which is checked after these."""
    sockets = [socket.create_connection(("127.0.0.1", port)) for _ in inputs]
    for sock, data in zip(sockets, inputs):
        target.trying(data)
        with contextlib.suppress(ConnectionError):
            sock.sendall(data)
    amqp091(target).close()
    for sock in sockets:
        sock.close()


def logins():
    """User, password and vhost."""
    for number, text in enumerate(BYTES):
        yield from ((text, b"p", b"n"), (b"nobody%d" % number, text, b"n"), (b"guest", b"guest", text))


# ---- AMQP 0-9-1 ----

FIELD_VALUES = [Tagged("S", text) for text in BYTES] + [[b"x" * 256, None]]
FIELD_VALUES += [Tagged("l", number) for number in NUMBERS if number < 2**63]
FIELD_VALUES += in_full(Tagged("d", float("nan")), Tagged("T", 2**64 - 1), True, None, {"": {}})
TABLES = [{name: 1} for name in SHORT] + [{"k": value} for value in FIELD_VALUES]
OF_KIND = {"s": SHORT, "S": BYTES, "T": TABLES, "b": [True]}
OF_KIND |= {kind: [0, 2**bits - 1] for kind, bits in zip("ohlL", (8, 16, 32, 64))}


class Amqp091:
    def __init__(self, target):
        self.target, self.connection = target, None

    def send(self, frames):
        """Each input has a new channel. The answer to a last method shows that the broker has seen it."""
        self.target.trying(frames)
        if not self.connection:
            self.connection = amqp091(self.target)
        self.connection.methods.clear()
        try:
            last = codec.method_frame(1, "access.request")
            self.connection.write(codec.method_frame(1, "channel.open") + frames + last)
            if self.connection.wait(1, "channel.close", "access.request-ok").name == "channel.close":
                self.connection.send("channel.close-ok", 1)
            else:
                self.connection.rpc("channel.close", 1)
                self.target.accepted += 1
        except REFUSED:
            self.connection.close()
            self.connection = None

    def publish(self, properties, exchange="amq.topic", key="n"):
        method = codec.method_frame(1, "basic.publish", exchange=exchange, routing_key=key, mandatory=True)
        return method + codec.content_frames(1, b"n", properties)


@check
def amqp_0_9_1():
    valid = {"queue": "n", "exchange": "n", "source": "n", "destination": "n", "type": "topic", "durable": True}
    with watched_target() as target:
        client = Amqp091(target)
        for name, fields in codec.FIELDS.items():
            base = {field: valid[field] for _, field in fields if field in valid}
            for kind, field in fields if name not in ("basic.publish", "channel.close", "connection.close") else ():
                for value in OF_KIND[kind]:
                    client.send(
                        codec.method_frame(int(not name.startswith("connection")), name, **{**base, field: value})
                    )
            target.furnish()
        for name in SHORT:
            client.send(client.publish({}, key=name) + client.publish({}, exchange=name))
        for address in REPLY_ADDRESSES:
            dying = {"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": address}
            declaration = codec.method_frame(1, "queue.declare", queue=address[4:], arguments=dying)
            client.send(declaration + client.publish({"headers": {"CC": [address]}}, "", address[4:]))
            client.send(codec.method_frame(1, "queue.declare", queue=address, passive=True))
        for field, kind in codec.PROPERTIES:
            for value in OF_KIND[kind]:
                client.send(client.publish({field: value}))
        for user, password, vhost in logins():
            start = codec.method_frame(
                0, "connection.start-ok", mechanism="PLAIN", response=b"\0%s\0%s" % (user, password)
            )
            rest = codec.method_frame(0, "connection.tune-ok", frame_max=131072, channel_max=9)
            rest += codec.method_frame(0, "connection.open", virtual_host=vhost[:255])
            send_and_leave(target.port, [codec.PROTOCOL_HEADER + start + rest], target)


@check
def arguments_and_headers():
    kinds = itertools.cycle(["classic", "quorum", "stream"])
    types = itertools.cycle(literals(r'\.name = "([a-z-]+)"', "core/routing/*.c"))

    def frame(name, **fields):
        return codec.method_frame(1, name, **fields)

    with watched_target() as target:
        client = Amqp091(target)
        for name, value in itertools.product(X_NAMES, FIELD_VALUES):
            table, used = {name: value}, client.publish({}, "e", "1")
            declaration = frame(
                "queue.declare", queue="q", durable=True, arguments={"x-queue-type": next(kinds), **table}
            )
            client.send(declaration + client.publish({}, "", "q") + frame("queue.delete", queue="q"))
            binding = frame("queue.bind", queue="n", exchange="e", routing_key="1", arguments=table)
            declaration = frame("exchange.declare", exchange="e", type=next(types), arguments=table)
            client.send(frame("exchange.delete", exchange="e") + declaration + binding + used)
            consumer = frame("basic.consume", queue="ns"[target.count % 2], arguments=table)
            client.send(client.publish({"headers": table}) + frame("basic.qos", prefetch_count=1) + consumer)


# ---- AMQP 1.0 ----

STRINGS = [Raw(sized(0xB1, text)) for text in BYTES]
# A field takes one type only, so binaries and symbols have their own long values, and the two usual integers.
TYPED = STRINGS + [Raw(sized(code, b"x" * size)) for code in (0xB0, 0xB3) for size in [256, *in_full(65536)]]
TYPED += [2**32 - 1, Typed("ulong", 2**64 - 1), Typed("long", -(2**63))]
TYPED += in_full(
    0, Typed("ubyte", 255), True, [], {}, Typed("timestamp", -1), Typed("timestamp", 2**63 - 1), float("nan")
)


def fields_of(kind, **valid):
    names = [name for name in amqp10_codec.LISTS[kind][1].split() if name != "_"]
    return [{**valid, name: value} for name in names for value in TYPED]


def addresses(*patterns):
    texts = [form for text in TEXTS for form in (quoted(text).encode(), raw(text))]
    return [
        Raw(sized(0xB1, pattern.encode().replace(b"*", text))) for pattern in patterns for text in dict.fromkeys(texts)
    ]


class Amqp10:
    def __init__(self, target):
        self.target, self.session = target, None

    def attempt(self, action, *what):
        """The session ends after the action, which shows that the broker has seen it."""
        self.target.trying(*what)
        self.session = amqp10_client.Session(self.session.peer) if self.session else amqp10(self.target)
        peer = self.session.peer
        try:
            action(self.session, *what)
            self.session.send("end")
            assert peer.wait("end", "close").kind == "end"
            self.target.accepted += not any(frame.kind == "detach" for frame in peer.frames)
            peer.frames.clear()
        except (*REFUSED, UnicodeDecodeError):  # an attach comes back with the address that was sent
            peer.sock.close()
            self.session = None


def put(session, message, address="/exchanges/amq.topic/n"):
    session.sender(address).transfer(message)


@check
def amqp_1_0():
    with watched_target() as target:
        attempt = Amqp10(target).attempt
        source, sink = Fields("source", address="/queues/n"), Fields("target", address="/queues/n")
        attach = dict(name="n", handle=0, role=True, source=source, target=sink, count=0)
        links = fields_of("attach", **attach)
        links += [
            {**attach, "source": Fields("source", **fields)} for fields in fields_of("source", address="/queues/s")
        ]
        links += [{**attach, "role": False, "target": Fields("target", **fields)} for fields in fields_of("target")]
        for name, value in itertools.product(
            literals(r'"((?:rabbitmq|amqp):[\w-]*(?:filter|spec|unfiltered))"', "proto/amqp10/*.c"), TYPED
        ):
            filters = symbols({name: amqp10_codec.Described(name, value)})
            links.append({**attach, "source": Fields("source", address="/queues/s", filter=filters)})
        for address in addresses("*", "/queues/*", "/exchanges/*", "/exchanges/amq.topic/*", "/topic/*", "/queue/*"):
            links.append({**attach, "source": Fields("source", address=address)})
            links.append({**attach, "role": False, "target": Fields("target", address=address)})
            attempt(put, amqp10_codec.message(b"n", properties={"to": address}), None)
        for fields in links:
            attempt(lambda session, fields: session.send("attach", **fields), fields)
        for kind in "header", "properties":
            for fields in fields_of(kind):
                attempt(put, amqp10_codec.message(b"n", **{kind: fields}))
        for value, name in zip(itertools.cycle(TYPED), X_NAMES * 2 + ("x-routing-key", "x-cc", "x" * 256) * len(TYPED)):
            attempt(put, amqp10_codec.message(b"n", annotations={name: value}, application={name: value}))
        binding = {"source": "n", "destination_queue": "n", "binding_key": "n", "arguments": {"k": 1}}
        declaration = {"durable": True, "type": "topic", "arguments": {"x-dead-letter-exchange": "n"}}
        requests = [("POST", "/bindings", body) for _, body in variants(binding, lambda _: TYPED)]
        for path in "/queues/new", "/exchanges/new":
            for _, body in variants(declaration, lambda _: TYPED):
                requests += [("PUT", path, body), ("DELETE", path, None)]
        paths = addresses(
            "/queues/*", "/exchanges/*", "/bindings?src=*&dstq=*&key=*", "/bindings/src=n;dstq=n;key=*;args=*"
        )
        requests += itertools.product(["PUT", "GET", "DELETE"], paths, [declaration])
        for request in requests:
            attempt(amqp10_client.Session.request, *request)
        opens = [{"container_id": "n", "hostname": Raw(sized(0xB1, b"vhost:" + text))} for text in BYTES]
        for fields in opens + fields_of("open", container_id="n"):
            target.trying(fields)
            with contextlib.suppress(*REFUSED), (peer := amqp10_client.Peer(target.port)).sock:
                peer.sasl().open(**fields).close()
        starts = [b"\0%s\0%s" % login[:2] for login in logins()]
        starts = [amqp10_codec.frame("init", mechanism=amqp10_codec.Symbol("PLAIN"), response=each) for each in starts]
        send_and_leave(target.port, [amqp10_client.SASL_HEADER + each for each in starts], target)


# ---- MQTT ----


@check
def mqtt_3_and_5():
    texts = [text[:65535] for text in BYTES] + [b"x" * 230, b"x" * 231, b"/" * 255, b"." * 255, b"+/" * 127 + b"#"]
    of_kind = {"B": [0, 255], "H": [0, 65535], "I": [0, 2**32 - 1], "varints": [[0], [2**28 - 1]]}
    of_kind |= {"text": texts, "bytes": texts, "pairs": [[pair] for t in texts for pair in ((t, "n"), ("n", t))]}
    properties = [{name: value} for name, (_, kind) in mqtt_wire.PROPERTIES.items() for value in of_kind[kind]]

    def attempt(client, packets, id="n", **options):
        target.trying(id, options, packets)
        with contextlib.suppress(*REFUSED), client.socket, client.file:
            client.connect(id, **options).write(packets + client.publish_packet("n", qos=1, id=9))
            client.wait(mqtt_wire.PUBACK)
            target.accepted += 1

    with watched_target() as target:
        for version, text in itertools.product((4, 5), texts):
            attempt(mqtt(target, version), b"", text, clean=False, session_expiry=600)
            attempt(mqtt(target, version), b"", will=(text, text, 1, 1, {}))
            for topic in text, b"$share/n/" + text[:65000], b"$share/" + text[:65000] + b"/n":
                client = mqtt(target, version)
                leave = mqtt_wire.packet(mqtt_wire.UNSUBSCRIBE, b"\0\7" + client.props({}) + mqtt_wire.binary(topic), 2)
                attempt(client, client.subscribe_packet({topic: 1}) + leave)
            client = mqtt(target, version)
            attempt(client, client.publish_packet(text, b"n", qos=2, retain=True))
        for each in properties:
            attempt(mqtt(target), b"", will=("n", b"n", 1, 0, each))
            attempt(client := mqtt(target), client.publish_packet("n", b"n", retain=True, **each))
            attempt(client := mqtt(target), client.subscribe_packet({"n": 1}, **each))
            attempt(mqtt(target), b"", **{name: value for name, value in each.items() if name != "keepalive"})
        packets = [((vhost + b":" + user)[:65535], password[:65535]) for user, password, vhost in logins()]
        send_and_leave(target.ports["mqtt"], [client.connect_packet("n", login=login) for login in packets], target)


# ---- STOMP ----


def stomp_frame(command, headers):
    return raw(command + "\n" + "".join(f"{name}:{value}\n" for name, value in headers.items()) + "\n\0")


@check
def stomp_frames():
    names = literals(r'STR\("([a-z][a-z-]+)"\)', "proto/stomp/*.c")
    words = WORDS + in_full(":" * 255, "x" * 253)
    prefixes = literals(r'"(/[a-z/-]+/)"', "proto/stomp/*.[ch]") + ("/exchange/amq.topic/", "")
    subscription = {"destination": "/topic/n", "id": "n", "ack": "client", "durable": "true", "auto-delete": "false"}
    frames = []
    for name, word in itertools.product(names, words):
        if name != "content-length":  # the broker would rightly wait for the body
            frames.append(stomp_frame("SEND", {"destination": "/topic/n", name: word}))
            frames.append(stomp_frame("SUBSCRIBE", {"destination": "/topic/n", "id": "n", name: word}))
    for word in words:
        frames.append(stomp_frame("SEND", {"destination": "/topic/n", word: word}))
        for command, name in itertools.product("ACK NACK BEGIN COMMIT ABORT".split(), ("id", "transaction")):
            frames.append(stomp_frame(command, {name: word, "receipt": word}))
        for name, value in [("id", word)] + [("destination", prefix + word) for prefix in prefixes]:
            frames += [stomp_frame(command, {**subscription, name: value}) for command in ("SUBSCRIBE", "UNSUBSCRIBE")]
            frames.append(stomp_frame("SEND", {"destination": "/topic/n", name: value, "reply-to": value}))
    with watched_target() as target:
        for frame in frames:
            target.trying(frame)
            with contextlib.suppress(*REFUSED), (client := stomp(target)).sock:
                hello = stomp_frame("CONNECT", {"accept-version": "1.2", "login": "guest", "passcode": "guest"})
                client.sock.sendall(hello + frame + stomp_frame("DISCONNECT", {"receipt": "end"}))
                while b"receipt-id:end" not in client.input and b"ERROR\n" not in client.input:
                    client.fill()
                target.accepted += b"ERROR\n" not in client.input
        hellos = [b"CONNECT\nlogin:%s\npasscode:%s\nhost:%s\n\n\0" % login for login in logins()]
        for name, word in itertools.product(("accept-version", "heart-beat"), words):
            hellos.append(stomp_frame("CONNECT", {"login": "guest", "passcode": "guest", name: f"{word},{word}"}))
        send_and_leave(target.ports["stomp"], hellos, target)


# ---- the stream protocol ----


@check
def stream_protocol():
    def string(text):
        return pack("H", len(text[:32767])) + text[:32767]

    def table(name, value):
        return pack("I", 1) + string(name.encode()) + string(value)

    one, zero = pack("I", 1), pack("B", 0)
    options = literals(r'"([a-z][a-z.-]+)"', "proto/stream/consumer_arguments.c", "broker/control/stream_declaration.c")
    commands = []
    for text in [*map(string, BYTES), None]:
        for name, where in (text, "s"), ("n", text):
            commands += [("declare_publisher", one, zero, name, where), ("store_offset", name, where, b"\xff" * 8)]
            commands += [(command, one, name, where) for command in ("query_sequence", "query_offset", "route")]
            commands += [("create_super_stream", one, name, [where], [name], {})]
        commands += [("create", one, text, {}), ("subscribe", one, zero, text, pack("HH", 1, 9), {})]
        commands += [("metadata", one, [text]), ("resolve_offset", one, text, pack("H", 1), {})]
        commands += [(command, one, text) for command in ("stats", "partitions", "delete", "delete_super_stream")]
    for name, word in itertools.product([*options, "filter.0", "x" * 256], map(raw, WORDS)):
        commands += [("create", one, "new", table(name, word)), ("delete", one, "new")]
        commands += [("subscribe", one, zero, "s", pack("HH", 1, 9), table(name, word))]
    for kind, number in itertools.product((4, 5, 65535), (0, 2**63, 2**64 - 1)):
        commands += [("subscribe", one, b"\xff", "s", pack("HQH", kind, number, 65535), {})]
    with watched_target() as target:
        client = None
        for command in commands:
            target.trying(*command)
            client = client or stream(target).greet().authenticate().open("n")
            try:
                client.send(*command)
                client.send("unsubscribe", one, zero)
                client.send("delete_publisher", one, zero)
                while (key := client.read().key) != stream_client.KEYS["delete_publisher"] | stream_client.RESPONSE:
                    assert key != stream_client.KEYS["close"]
                target.accepted += 1
            except REFUSED:
                client = client.drop()
        hellos = []
        for user, password, vhost in logins():
            secret = b"\0%s\0%s" % (user, password)
            hello = [("peer_properties", one, table("connection_name", vhost)), ("sasl_handshake", one)]
            hello += [("sasl_authenticate", one, "PLAIN", struct.pack(">I", len(secret)), secret)]
            hello += [("tune", pack("II", 2**20, 0)), ("open", one, string(vhost))]
            hellos.append(b"".join(stream_client.frame(*each) for each in hello))
        send_and_leave(target.ports["stream"], hellos, target)


main()
