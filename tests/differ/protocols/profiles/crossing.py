# SPDX-License-Identifier: Apache-2.0
"""Messages that are published in one protocol and consumed in all five: from queues, from a stream, as dead letters,
and after a consumer has published them again."""
import uuid

from amqp10_codec import Symbol, Typed, message
from codec import Tagged
from endpoints import ENDPOINTS, STREAM
from observer import some
from program import RESTART, BasePlayer, Known, Step

UUID = uuid.UUID(int=0x550E8400E29B41D4A716446655440000)
TEXTS = ["text", "", "ü: b"]
BODIES = [b"body", b"", b"\0\xff", b"long" * 100, b"large" * 8000]
FIELDS = [*TEXTS, -7, True, 1.5, Tagged("x", b"ab"), Tagged("T", 1700000000), *(Tagged(t, 5) for t in "bBsuilf")]
HEADERS = {
    "plain": [*FIELDS, None],  # RabbitMQ crashes on an annotation that is null.
    "x-own": [*FIELDS, {"a": 1}, [1, "b"]],
    "nested": [{"a": 1}, [1, "b"]],
    "x-correlation-id": ["other"],
    "x-stream-filter-value": ["red"],
    "CC": [["nowhere"]],
    "BCC": [["nowhere"]],
}
PROPERTIES = {
    "content_type": ["text/plain"],
    "content_encoding": ["gzip"],
    "delivery_mode": [1, 2, 2],
    "priority": [0, 9],
    "correlation_id": ["c", UUID.urn],
    "reply_to": ["answers", "a b/c"],
    "expiration": ["3600000"],
    "message_id": ["m", UUID.urn],
    "timestamp": [1700000000],
    "type": ["order"],
    "app_id": ["shop"],
}
NUMBERS = [Typed(name, 5) for name in "ubyte byte ushort short uint int ulong long float".split()]
VALUES = [*TEXTS, *NUMBERS, Symbol("s"), True, 1.5, b"ab", Typed("timestamp", 1700000000123)]
IDS = ["id", "long" * 70, UUID, Typed("ulong", 7), b"\xff"]
SECTIONS = {
    "header": {"durable": [True, True, False], "priority": [Typed("ubyte", 9)], "ttl": [3600000]},
    "annotations": {"x-own": [*VALUES, ["a"], {Symbol("a"): "b"}], "x-basic-type": ["order"], "x-cc": [["nowhere"]]},
    "properties": {
        "id": IDS,
        "subject": ["subject"],
        "reply_to": ["/queues/a%20b", "/queue/a", "/exchanges/amq.topic/a.b", "answers"],
        "correlation_id": IDS,
        "content_type": [Symbol("text/plain")],
        "encoding": [Symbol("gzip")],
        "created": [Typed("timestamp", 1700000000123)],
        "group": ["shop"],
    },
    "application": {"plain": [*VALUES, None], "other": TEXTS},
}
ENCODED_BODIES = [*map(message, BODIES * 2), message(b"a") + message(b"b"), message(value="v"), message(sequence=[1])]
MQTT_PROPERTIES = {
    "utf8": [0],
    "expiry": [3600],
    "content_type": ["text/plain"],
    "response_topic": ["a/b", "a/1.2"],
    "correlation": [b"c", b"\xff\0", UUID.urn],
    "user": [[("plain", "1")], [("x-own", "ü"), ("other", "")], [("twice", "1"), ("twice", "2")]],
}
STOMP_HEADERS = {
    "persistent": ["true", "false"],
    "content-type": ["text/plain"],
    "correlation-id": ["c"],
    "reply-to": ["/queue/a"],
    "expiration": ["3600000"],
    "priority": ["9"],
    "amqp-message-id": ["m"],
    "plain": TEXTS,
    "x-own": TEXTS,
}

# Each entry has its reason in ../../differences.md or in the manual.
KNOWN = [
    # A stream gives a message back as it was published, or as a queue would.
    Known(r"by stream to \w+/headers/(nested|x-death): absent", "a stream keeps tables and arrays"),
    Known(r"(amqp091|repeated stream) by stream to amqp091/headers/[\w-]+: \W*S:.* \| .x:", "a byte array stays one"),
    Known(r"amqp091 by stream to stomp/[\w-]+: '\ufffd.*' \| absent", "a header of STOMP must be text"),
    Known(r"mqtt by stream to (amqp091|stomp)/(headers/)?(x-)?(correlation|reply)[\w-]+: absent", "as from a queue"),
    Known(r"repeated .* by stream .*/x-(basic-type|exchange|routing-key): absent", "a stream keeps such a header"),
    Known(r"by stream .*/body: b'\\x00S[uvw][^|]*\| b'\\x00S[uvw]\\x[bd]", "RabbitMQ encodes a value anew"),
    Known(r"to stream/header/first_acquirer: True", "nobody acquires an entry of a stream"),
    # TokkiMQ converts more.
    Known(r"mqtt by .*/(expiration|header/ttl): absent|to mqtt/expiry: False", "the expiry is converted"),
    Known(r"mqtt by .*/(timestamp|created): absent", "a message with an expiry has the time of its arrival"),
    Known(r"to mqtt/user/(x-(first|last)-death-\w+|x-message-id): absent", "MQTT gets these headers, too"),
    Known(r"amqp10 by queue to mqtt/user/[\w-]+: absent \| \['(ab|c|other)'\]", "a binary that is text reaches MQTT"),
    Known(r"to mqtt/content_type: .* \| 'message/vnd", "MQTT is told that a body is encoded"),
    Known(r"to stomp/(plain|x-own): absent \| '(5|5.0|1.5|true|1700000000|ab)'", "STOMP gets more types"),
    Known(r"repeated .*/(x-)?(reply.to|correlation.id): absent", "a request of MQTT stays one"),
    Known(r"repeated .* to mqtt/response_topic: absent", "a reply address of AMQP 1.0 counts in every protocol"),
    Known(r"repeated .* to mqtt/user/x-reply-to-topic: .* \| absent", "it is the response topic instead"),
    Known(r"repeated .*/(annotations/x-opt-deaths|headers/x-death): absent", "deaths are always converted"),
    # TokkiMQ leaves out what would mislead.
    Known(r"dead .*/(expiration|header/ttl): .* \| absent", "a dead letter has no TTL in any protocol"),
    Known(r"repeated dead .*/annotations/x-death: .* \| absent", "a new death outdates the publisher's x-death"),
    Known(r"to mqtt/user/x-(exchange|routing-key): .* \| absent", "only the broker sets these annotations"),
    Known(r"to stomp/x-correlation-id: '\ufffd\\x00'", "a NUL would end the frame"),
    Known(r"^publish_again/failure: .RabbitMQ", "RabbitMQ crashes on some of its own headers", ends=True),
    # The meaning is the same.
    Known(r"mqtt by queue .*/timestamp: '?\d{10}'? \| '?\d{10}'?$", "the message reaches one broker after the other"),
    Known(r"/delivery_mode: (1 \| absent|absent \| 1)|/persistent: '1' \| absent", "both mean transient"),
    Known(r"to mqtt/user/.*: '[\d.]+e\+00' \|", "Erlang prints a float with 20 decimals"),
    # TokkiMQ converts as RabbitMQ 4 does, and not as the plugin of 3.13 (docs/differences.md).
    Known(r"(amqp10 by|to amqp10/).*: absent \|", "the plugin converts less", "3.13"),
    Known(r"/x-amqp-1.0-[\w-]+: .* \| absent|type: 'binary' \|", "the plugin marks its messages", "3.13"),
    Known(r"amqp10 by .*/x-basic-type: 'amqp-1.0' \| absent", "the plugin marks an encoded body", "3.13"),
    Known(r"amqp10 by .*/timestamp: |/properties/created: ", "the plugin takes seconds for ms", "3.13"),
    Known(r"by stream to (amqp10|stream)/properties/\w*id: ", "an entry's id keeps its type", "3.13"),
    Known(r"by stream to amqp10/properties/subject: '.*' \| '", "an entry keeps its own subject", "3.13"),
    Known(r"to amqp10/properties/reply_to: '/queue//.* \| '/queues/%2F", "version 1 cannot name this queue", "3.13"),
    Known(r"(by stream|(amqp10|stomp) by) .*/reply.to: .*/(queue|exchange)", "version 2 works, too", "3.13"),
]


def usable(level, choices):
    """RabbitMQ 3.13 crashes its MQTT consumer with a TTL that comes from another protocol."""
    return {name: values for name, values in choices.items() if level != "3.13" or name not in ("expiration", "ttl")}


def random_sections(random, level, protocol):
    chosen = {name: fields for name, each in SECTIONS.items() if (fields := some(random, usable(level, each), 0.3))}
    if (level, protocol) == ("3.13", "amqp10"):  # The plugin crashes on an id that is no short text, and on null.
        if chosen.get("application", {}).get("plain", "") is None:
            chosen["application"]["plain"] = ""
        chosen["properties"] = chosen.get("properties", {}) | {"id": "id", "correlation_id": None}
    return message(**chosen) + random.choice(ENCODED_BODIES) + message(**some(random, {"footer": [{"x-f": 1}]}, 0.1))


def random_message(random, level, protocol):
    body = random.choice(BODIES)
    if protocol == "amqp091":
        headers = some(random, {"headers": [some(random, HEADERS, 0.3)]}, 0.8)
        return body, some(random, usable(level, PROPERTIES), 0.3) | headers
    if protocol == "mqtt":
        return body, random.randrange(2), some(random, MQTT_PROPERTIES, 0.3)
    if protocol == "stomp":
        return body, some(random, usable(level, STOMP_HEADERS), 0.3)
    return random_sections(random, level, protocol)


def program(random, level, length):
    restart_at = random.randrange(3 * length)
    for at in range(length // 3):
        protocol, key = random.choice(list(ENDPOINTS)), random.choice(["a.b", "a.b", "a.c", "dies"])
        if at == restart_at:
            yield RESTART
        if random.random() < 0.05:
            yield Step("policy", random.choice([{"max-length-bytes": 1000000}, {"max-length": 1000}]))
        if random.random() < 0.25:
            yield Step("publish_again", protocol, key, random.choice(ENDPOINTS[protocol].SOURCES), {})
        else:
            yield Step("publish", protocol, key, random_message(random, level, protocol))


class Player(BasePlayer):
    def __init__(self, side, name):
        super().__init__(side, name)
        channel = self.amqp()
        for queue in "amqp091", "amqp10", "stomp", STREAM:
            arguments = {"x-queue-type": "stream" if queue == STREAM else "classic"}
            channel.bind(channel.queue(queue, exclusive=False, durable=True, arguments=arguments), "amq.topic", "a.#")
        arguments = {"x-message-ttl": 0, "x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "a.dead"}
        channel.bind(channel.queue("dies", exclusive=False, durable=True, arguments=arguments), "amq.topic", "dies")
        channel.c.end()
        self.last, self.stored = {}, []
        self.connect()

    def connect(self):
        self.endpoints = {name: kind(self) for name, kind in ENDPOINTS.items()}

    def drop_clients(self):
        while self.endpoints:
            self.endpoints.popitem()[1].close()

    def collect(self, origin, sources):
        seen = {}
        for name, endpoint in self.endpoints.items():
            for source in sources & set(endpoint.SOURCES):
                self.last[name, source], seen[f"{origin} by {source} to {name}"] = endpoint.receive(source)
        return seen

    def restarted(self):
        """Reads the whole stream again."""
        super().restarted()
        self.connect()
        return [self.collect(origin, {"stream"}) for origin in self.stored]

    def publish(self, protocol, key, content, is_repeated=False):
        self.endpoints[protocol].send(key, content)
        self.stored.append("repeated " * is_repeated + "dead " * (key == "dies" and protocol != "stream") + protocol)
        return self.collect(self.stored[-1], {"stream"} if protocol == "stream" else {"stream", "queue"})

    def publish_again(self, protocol, key, source, shared):
        """Both brokers get what RabbitMQ, which plays first, has delivered. So a known difference does not spread."""
        if self.side.name == "RabbitMQ":
            shared["content"] = self.last.get((protocol, source))
        if "x-amqp-1.0-" in repr(shared["content"]):
            return None  # Only the plugin of 3.13 adds these headers.
        return shared["content"] and self.publish(protocol, key, shared["content"], is_repeated=True)
