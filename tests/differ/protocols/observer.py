# SPDX-License-Identifier: Apache-2.0
"""The part that the profiles of MQTT and STOMP share: an AMQP 0-9-1 service beside their clients, and an operator."""
import contextlib
import select
import time

from codec import Tagged
from program import RESTART, BasePlayer, Step
from wire import Closed, connect

POLICIES = [
    {"max-length": 2},
    {"message-ttl": 3600000},
    {"expires": 3600000},
    {"max-length-bytes": 100000, "dead-letter-exchange": "amq.fanout"},
]
LIMITS = [("user", "max-channels", 2), ("user", "max-connections", 2), ("vhost", "max-queues", 3)]
PROPERTIES = {
    "content_type": ["text/plain", ""],
    "delivery_mode": [1, 2],
    "correlation_id": ["c:1"],
    "reply_to": ["answers", "/queue/a"],
    "expiration": ["3600000"],
    "message_id": ["m"],
    "priority": [3],
    "timestamp": [1700000000],
    "headers": [
        {},
        {"text": "a:b", "number": 7, "flag": True},
        {"x-own": "1", "table": {"a": 1}, "list": [1]},
        {"x-reply-to-topic": "a.b", "x-correlation-id": "other"},
        {"long": Tagged("l", -5), "nothing": None, "bytes": Tagged("x", b"ab")},
    ],
}


def some(random, choices, chance):
    """Each name of `choices` with that chance, and one of its values."""
    return {name: random.choice(values) for name, values in choices.items() if random.random() < chance}


def weighted_program(random, length, makers):
    """`makers` has pairs of a weight and a function that returns a list of steps."""
    makers = [
        *makers,
        (1, lambda: [Step("policy", random.choice(POLICIES))]),
        (0.5, lambda: [Step("limit", *random.choice(LIMITS))]),
        (1, lambda: [Step("open_channel")]),
        (2, lambda: [Step(random.choice(["list_queues", "list_bindings", "list_events"]))]),
    ]
    restart_at = random.randrange(3 * length)
    for at in range(length):
        if at == restart_at:
            yield RESTART
        yield from random.choices([make for _, make in makers], [weight for weight, _ in makers])[0]()
    yield from map(Step, ["list_queues", "list_bindings", "list_events"])


def read_available(sock):
    """The bytes that have arrived, and whether the broker has closed the connection."""
    data = b""
    while select.select([sock], [], [], 0)[0]:
        try:
            more = sock.recv(65536)
        except ConnectionError:
            more = b""
        if not more:
            return data, True
        data += more
    return data, False


class ObservedPlayer(BasePlayer):
    """The service gets all that goes through amq.topic. Each of `clients` has `poll()`, `leave()` and `is_closed`."""

    def __init__(self, side, name):
        super().__init__(side, name)
        self.clients, self.last_seen = {}, None
        self.start_service()

    def start_service(self):
        self.service = self.amqp()
        self.service.rpc("confirm.select")
        self.service.queue("service", exclusive=False, durable=True)
        self.service.bind("service", "amq.topic", "#")
        self.service.consume("service", no_ack=True)

    def poll(self):
        arrived = {}
        for name, client in list(self.clients.items()):
            for source, event in client.poll():
                arrived.setdefault(f"{name} {source}", []).append(event)
            if client.is_closed:
                self.clients.pop(name).leave()
                arrived[f"{name} socket"] = ["closed"]
        self.service.count("service")
        for message in self.service.c.methods:
            self.last_seen = message
            seen = {"key": message.routing_key, "body": message.body, "headers": {}, **message.props}
            if abs(seen.get("timestamp", 0) - time.time()) < 3600:
                seen["timestamp"] = "recent"
            arrived.setdefault("service", []).append(seen | {"reply_to": self.stable(seen.get("reply_to", ""))})
        self.service.c.methods.clear()
        return arrived

    def drop_clients(self):
        self.service.c.end()
        while self.clients:
            self.clients.popitem()[1].leave()

    def restarted(self):
        super().restarted()
        self.start_service()

    def service_publishes(self, exchange, key, body, props):
        self.service.publish(exchange, key, body, props)
        return self.service.wait("basic.ack", "basic.nack").name

    def service_answers(self, key):
        """Publishes with the properties of the last message that the service got, and one changed header."""
        if self.last_seen:
            headers = self.last_seen.props.get("headers", {}) | {"state": "done"}
            props = {name: value for name, value in self.last_seen.props.items() if name != "user_id"}
            return self.service_publishes("amq.topic", key, "answer", props | {"headers": headers})
        return None

    def open_channel(self):
        """Whether the limits leave the clients' user a connection and a channel of AMQP 0-9-1."""
        try:
            connection = connect(port=self.side.ports["AMQP"], vhost=self.vhost, user=self.user, password=self.password)
        except Closed:
            return "no connection"
        with contextlib.closing(connection), contextlib.suppress(Closed):
            connection.channel().close()
            connection.end()
            return "open"
        return "no channel"
