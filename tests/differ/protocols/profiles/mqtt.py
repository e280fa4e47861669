# SPDX-License-Identifier: Apache-2.0
"""MQTT 3.1, 3.1.1 and 5.0: sessions, subscriptions, properties, wills and retained messages.

RabbitMQ has no QoS 2 and no shared subscriptions, so tests/mqtt compares those with Mosquitto."""
import collections
import contextlib
import itertools
import socket

import mqtt_wire as wire
from harness import until
from observer import PROPERTIES, ObservedPlayer, some, weighted_program
from program import RESTART, Known, Step

PLAIN_TOPICS = ["a", "a/b", "a/b", "b", "/a", "a/", "a//b", "a/ü", "$a/b"]
TOPICS = [*PLAIN_TOPICS, "a/b/c", "a/b.c", "a.b", "a.b.c", "a/b+", "a/*"]
# No two filters have the same routing key: TokkiMQ takes those for one subscription.
FILTERS = [*PLAIN_TOPICS, "a/b/c", "a/b+", "#", "a/#", "a/#", "+", "a/+", "+/b", "a.b.#", "a.*.c", "#/c", "a#"]
KEYS = ["a", "a.b", "a.b", "a.b.c", "a.+1", "a.#", "a/b", ""]
MESSAGE_PROPERTIES = {
    "utf8": [0, 1],
    "expiry": [3600],
    "content_type": ["text/plain"],
    "response_topic": ["a/b", "b"],
    "correlation": [b"c1", b"\xff\0", b"c" * 300],
    "user": [[("state", "asked")], [("b", "1"), ("a", "2")], [("x-own", "1")]],
}

JOBS = 10  # These programs mostly wait.
KNOWN = [
    Known(r"^publish/c\d answers/0/reason: 131 \| (0|16)$", "RabbitMQ fails a publish while a queue ends."),
    Known(r"^service_\w+/answer: 'basic.nack' \| 'basic.ack'", "RabbitMQ refuses a message while a queue ends."),
    Known(r"-opts: absent", "RabbitMQ 3.13 does not list the options.", level="3.13"),
    Known(r"/packet_max: 268435455", "max_message_size also holds for MQTT.", level="3.13"),
    Known(r"^subscribe/.*/payload: b'\\x00' \| b'\\x80'", "RabbitMQ's SUBACK for MQTT 3.1 cannot say no."),
    Known(r"^connect/old c\d qos", "A will races with the end of its own connection."),
    Known(r"^subscribe/c\d socket: .* \| absent", "A SUBSCRIBE beyond max-queues keeps the connection.", ends=True),
    Known(r"^subscribe/.*/props/ids: absent", "A retained message has the subscription's identifier."),
    Known(r"/props/(has_shared|qos_max): \d \| absent", "TokkiMQ has shared subscriptions and QoS 2."),
    Known(r"^connect/.*: absent \|.*'retain': True, 'dup': True", "RabbitMQ resends no retained message.", ends=True),
    Known(r"^unsubscribe_key/.*: b'\\x11' \| b'\\x00'", "RabbitMQ's resumed session forgets the spelling.", ends=True),
    Known(r"/props/text: absent", "TokkiMQ gives a Reason String."),
    Known(r"answers(/\d)?: absent \| \[?\{'kind': 14", "TokkiMQ says why it disconnects."),
    Known(r"/topic: 'a/\+' \| 'a/\*'", "A star arrives as it was published."),
    Known(r"/present once used: False \| True", "A publish or a DISCONNECT makes a session present."),
    Known(r"/arguments/x-expires: \d+ \| absent", "The expiry is stored with the session."),
    Known(r"/arguments/x-queue-type: absent \| 'classic'", "All classic queues name their type.", level="4.2"),
    Known(r"qos0/0/(type: 'rabbit_mqtt_qos0_queue'|arguments/x-max-length: absent)", "QoS 0 has a real queue."),
    Known(r"list_events/answer/consumer\.deleted: .* \| \d", "RabbitMQ sends no event when the connection ends."),
    Known(r"/mqtt-subscription-\w+/0/durable: True \| False", "An exclusive queue is listed as transient."),
    Known(r"/props/expiry: absent \| 1", "MQTT learns the expiration of an AMQP message."),
]


def program(random, level, length):
    numbers, online = itertools.count(), set()
    versions = {name: random.choice([3, 4, 5, 5, 5]) for name in ("c1", "c2", "c3")}
    retains = random.random() < 0.25

    def message():
        topic = random.choice(TOPICS)
        retain = retains and topic in PLAIN_TOPICS and random.random() < 0.4
        payload = "" if random.random() < 0.1 else f"m{next(numbers)}"
        return topic, payload, random.randrange(2), retain, some(random, MESSAGE_PROPERTIES, 0.25)

    def connect(name):
        online.add(name)
        clean = random.random() < 0.35
        # RabbitMQ keeps a session that was resumed with an expiry of 0.
        options = {"session_expiry": 3600} if not clean or random.random() < 0.4 else {}
        options |= some(random, {"will": [message()], "receive_max": [2], "alias_max": [2]}, 0.2)
        if "will" in options:  # A persistent session could get its own will, before or after its connection ends.
            clean, options["session_expiry"] = True, 0
        return [Step("connect", name, versions[name], clean=clean, **options)]

    def by_client(step, *arguments, **options):
        name = random.choice(list(versions))
        steps = [*([] if name in online else connect(name)), Step(step, name, *arguments, **options)]
        if step in ("disconnect", "vanish"):
            online.remove(name)
        return steps

    def topic_filter():
        """RabbitMQ finds retained messages only by their exact topics."""
        return random.choice(PLAIN_TOPICS if retains else FILTERS)

    def subscribe():
        flags = random.choice([0, 0, wire.NO_LOCAL, wire.AS_PUBLISHED, wire.RETAINED_NEVER])
        if "." in (chosen := topic_filter()):  # RabbitMQ ignores the options of a filter in AMQP's notation.
            return by_client("subscribe", chosen, 1, 0)
        # If another filter matches, RabbitMQ also names the subscription that No Local has excluded.
        props = {} if flags == wire.NO_LOCAL else some(random, {"ids": [[7]]}, 0.25)
        return by_client("subscribe", chosen, random.randrange(2), flags, **props)

    def unsubscribe():
        return by_client("unsubscribe_key" if "." in (chosen := topic_filter()) else "unsubscribe", chosen)

    def service_publishes():
        props = some(random, PROPERTIES, 0.3)
        if level == "3.13" and "expiration" in props:  # RabbitMQ 3.13 crashes on an expiration without a timestamp.
            props["timestamp"] = 1700000000
        return [Step("service_publishes", "amq.topic", random.choice(KEYS), f"m{next(numbers)}", props)]

    makers = [
        (10, subscribe),
        (12, lambda: by_client("publish", *message())),
        (4, service_publishes),
        (2, lambda: [Step("service_answers", random.choice(KEYS))]),
        (4, lambda: by_client("acknowledge")),
        (2, unsubscribe),
        (3, lambda: by_client(random.choice(["disconnect", "vanish"]))),
        (1, lambda: connect(random.choice(list(versions)))),
    ]
    if random.random() < 0.05:  # Only at the start, because RabbitMQ's connections cache permissions.
        yield Step("permit", **{random.choice(["configure", "write", "read"]): "^$"})
        yield from by_client("publish", *message()) + subscribe()
        return  # RabbitMQ keeps the queue of a refused subscription.
    for step in weighted_program(random, length, makers):
        if step is RESTART:
            online.clear()
        yield step


class History:
    """What a client has done in its session. Known differences depend on that."""

    def __init__(self):
        self.is_used, self.is_resumed, self.has_unsubscribed, self.filters = False, False, False, set()

    def may_keep_dots(self, topic):
        """TokkiMQ keeps the dots if a filter matches them by MQTT's rules, or if it no longer knows the filter."""
        if self.has_unsubscribed or self.is_resumed and any("." in each for each in self.filters):
            return True
        return any(each == "#" or each.endswith("/#") and topic.startswith(each[:-1]) for each in self.filters)


class Device(wire.Client):
    """A client that notes the end of its connection instead of raising an error."""

    def __init__(self, port, version, listed, history):
        super().__init__(port, version)
        self.history = history
        self.listed, self.own_port = listed, self.socket.getsockname()[1]
        self.is_closed, self.unacknowledged, self.aliases = False, [], {}

    def ask(self, packet, answer):
        """Sends the packet, and reads up to the answer, which stays in `kept`. With None it reads to the end."""
        try:
            self.write(packet)
            while True:
                self.kept.append(self.read())
                if self.kept[-1].kind == answer:
                    return
        except ConnectionError:
            self.await_end()

    def await_end(self):
        """RabbitMQ closes the socket before it publishes the will, and before its limits stop counting the client."""
        self.is_closed = True
        until(lambda: not any(f":{self.own_port} ->" in row["name"] for row in self.listed()))

    def describe(self, packet):
        seen = {name: value for name, value in vars(packet).items() if name != "id"}
        if packet.kind == wire.CONNACK and self.history.is_used:
            seen["present once used"] = seen.pop("present")
        if packet.kind != wire.PUBLISH:
            return "answers", seen
        if packet.qos:
            self.unacknowledged.append(packet.id)
        if alias := packet.props.pop("alias", None):
            seen["topic"] = self.aliases[alias] = packet.topic or self.aliases[alias]
        if self.history.may_keep_dots(seen["topic"]):
            seen["topic"] = seen["topic"].replace(".", "/")
        if "expiry" in packet.props:
            packet.props["expiry"] = round(packet.props["expiry"] / 3600)
        if "user" in packet.props:
            packet.props["user"] = dict(packet.props["user"])
        # The copies from a session's two queues come in any order.
        return f"qos{packet.qos}" + " with id" * ("ids" in packet.props and not packet.retain), seen

    def poll(self):
        self.ask(wire.packet(wire.PINGREQ), wire.PINGRESP)
        arrived, self.kept = self.kept, []
        return [self.describe(packet) for packet in arrived if packet.kind != wire.PINGRESP]

    def leave(self):
        self.history.is_used = True
        self.ask(wire.packet(wire.DISCONNECT), None)
        self.drop()


class Player(ObservedPlayer):
    def __init__(self, side, name):
        super().__init__(side, name)
        self.is_transient, self.histories = {}, collections.defaultdict(History)

    def compares_event(self, key, headers):
        """RabbitMQ's queue type for QoS 0 has no consumer."""
        return not (key.startswith("consumer.") and headers["queue"].endswith("qos0"))

    def connections_of_user(self):
        return self.api.get(f"/connections/username/{self.user}")

    def has_exclusive_queue(self, name):
        return any(f"-{name}qos" in queue and rows[0]["exclusive"] for queue, rows in self.list_queues().items())

    def connect(self, name, version, **options):
        if self.is_transient.get(name) and not options["clean"]:  # RabbitMQ would resume queues that are being deleted.
            self.disconnect(name)
            self.disconnect(f"old {name}")  # A refused CONNECT has left it open.
            until(lambda: not self.has_exclusive_queue(name))
        self.is_transient[name] = not options.get("session_expiry") if version == 5 else options["clean"]
        if name in self.clients:
            self.clients[f"old {name}"] = self.clients[name]
        history = History() if options["clean"] else self.histories[name]
        client = self.clients[name] = Device(self.side.ports["MQTT"], version, self.connections_of_user, history)
        login = f"{self.vhost}:{self.user}", self.password
        client.ask(client.connect_packet(name, login=login, **options), wire.CONNACK)
        if client.kept and client.kept[-1].reason == 0:
            self.histories[name] = history
            history.is_resumed = bool(history.filters)

    def disconnect(self, name):
        if client := self.clients.pop(name, None):
            client.leave()

    def unsubscribe_key(self, name, key):
        """A filter in AMQP's notation has a step of its own, so that its known difference excuses no other."""
        return self.unsubscribe(name, key)

    def vanish(self, name):
        if client := self.clients.pop(name, None):
            with contextlib.suppress(OSError):
                client.socket.shutdown(socket.SHUT_WR)
                client.file.read()
            client.drop()
            client.await_end()

    def subscribe(self, name, topic_filter, qos, flags, **props):
        if client := self.clients.get(name):
            client.history.filters.add(topic_filter)
            options = qos | flags if client.version == 5 else qos
            client.ask(client.subscribe_packet({topic_filter: options}, **props), wire.SUBACK)

    def unsubscribe(self, name, topic_filter):
        if client := self.clients.get(name):
            client.history.has_unsubscribed |= topic_filter in client.history.filters
            body = wire.u16(next(client.ids)) + client.props({}) + wire.binary(topic_filter)
            client.ask(wire.packet(wire.UNSUBSCRIBE, body, 2), wire.UNSUBACK)

    def publish(self, name, topic, payload, qos, retain, props):
        if client := self.clients.get(name):
            client.history.is_used |= qos > 0
            packet = client.publish_packet(topic, payload, qos, next(client.ids), retain, **props)
            client.ask(packet + wire.packet(wire.PINGREQ) * (qos == 0), wire.PUBACK if qos else wire.PINGRESP)

    def acknowledge(self, name):
        client = self.clients.get(name)
        while client and client.unacknowledged:
            client.ack(wire.PUBACK, client.unacknowledged.pop(0))
