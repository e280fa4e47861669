# SPDX-License-Identifier: Apache-2.0
"""A client for each of the five protocols. `send` publishes to amq.topic, or to the stream. `receive` returns the next
message of a source twice: as `send` takes it, and as it is compared."""
import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
from amqp10_codec import Described, Fields, Raw, symbols
from codec import Tagged, decode_properties
from sections import sections_of

STREAM = "log"


def amqp10_session(player):
    peer = amqp10_client.Peer(player.side.ports["AMQP"]).sasl(response=f"\0{player.user}\0{player.password}".encode())
    return amqp10_client.Session(peer.open(hostname=f"vhost:{player.vhost}"))


def stream_connection(player):
    client = stream_client.Client(stomp_client.dial(player.side.ports["STREAM"]))
    return client.greet().authenticate(player.user, player.password).open(player.vhost)


def filters(**values):
    """In names, "_" stands for "-"."""
    named = {"rabbitmq:stream-" + name.replace("_", "-"): value for name, value in values.items()}
    return symbols({name: Described(name, value) for name, value in named.items()})


def without_tags(value):
    if isinstance(value, Tagged):
        return without_tags(value.value) if value.tag in "AF" else repr(value)
    if isinstance(value, dict):
        return {name: "a time" if name == "time" else without_tags(item) for name, item in value.items()}
    return list(map(without_tags, value)) if isinstance(value, list) else value


class Amqp091:
    SOURCES = "queue", "stream"

    def __init__(self, player):
        self.channel = player.amqp()
        self.channel.rpc("confirm.select")
        self.readers = {"queue": self.channel, "stream": self.channel.c.channel(2)}
        self.channel.consume("amqp091", no_ack=True)
        self.readers["stream"].rpc("basic.qos", prefetch_count=1000)
        self.readers["stream"].consume(STREAM, arguments={"x-stream-offset": "first"})
        self.close = self.channel.c.end

    def send(self, key, message):
        self.channel.publish("amq.topic", key, *message)
        self.channel.wait("basic.ack")

    def receive(self, source):
        got = self.readers[source].delivery()
        props = decode_properties(got.raw_props, typed=True)
        seen = {"exchange": got.exchange, "key": got.routing_key, "body": bytes(got.body), "headers": {}}
        return (seen["body"], props), seen | without_tags(props)


class Amqp10:
    SOURCES = "queue", "stream"

    def __init__(self, player):
        self.session, self.senders = amqp10_session(player), {}
        source = Fields("source", address=f"/amq/queue/{STREAM}", filter=filters(offset_spec="first"))
        self.readers = {
            "queue": self.session.receiver("/amq/queue/amqp10", 1000, snd_mode=amqp10_client.SETTLED),
            "stream": self.session.receiver(None, 1000, source=source),
        }
        self.close = self.session.peer.sock.close

    def send(self, key, message):
        if key not in self.senders:
            self.senders[key] = self.session.sender(f"/exchange/amq.topic/{key}")
        self.senders[key].put(Raw(message))

    def receive(self, source):
        got = self.readers[source].get()
        return got.payload, sections_of(got.payload) | {"frames": len(got.parts)}


class Stream:
    SOURCES = ("stream",)

    def __init__(self, player):
        self.client, self.unread = stream_connection(player), []
        self.client.subscribe(self.client.declare(STREAM), credit=1000)
        self.close = self.client.drop

    def send(self, _, message):
        self.client.send_entries([stream_client.pack("I", len(message)) + message])
        self.client.confirms(1)

    def receive(self, _):
        self.unread = self.unread or self.client.chunk().messages
        encoded = self.unread.pop(0)
        return encoded, sections_of(encoded)


class Mqtt:
    SOURCES = ("queue",)

    def __init__(self, player):
        login = f"{player.vhost}:{player.user}", player.password
        self.client = mqtt_wire.Client(player.side.ports["MQTT"]).connect("device", login=login).subscribe("a/#")
        self.close = self.client.drop

    def send(self, key, message):
        payload, qos, props = message
        self.client.publish(key.replace(".", "/"), payload, qos, **props)

    def receive(self, _):
        got = self.client.receive()
        seen = {"topic": got.topic, "qos": got.qos, "body": got.payload, **got.props, "user": {}}
        for name, value in got.props.get("user", []):
            seen["user"].setdefault(name, []).append(value)
        return (got.payload, got.qos, got.props), seen | {"expiry": "expiry" in seen}


class Stomp:
    SOURCES = "queue", "stream"
    OF_DELIVERY = "subscription", "message-id", "ack", "destination", "redelivered", "content-length", "receipt"

    def __init__(self, player):
        self.client = stomp_client.Client(stomp_client.dial(player.side.ports["STOMP"]))
        self.client.login(login=player.user, passcode=player.password, host=player.vhost)
        self.client.subscribe("/amq/queue/stomp", "queue")
        terms = {"ack": "client", "prefetch_count": 1000, "x_stream_offset": "first"}
        self.client.subscribe(f"/amq/queue/{STREAM}", "stream", **terms)
        self.unread, self.close = {source: [] for source in self.SOURCES}, self.client.sock.close

    def send(self, key, message):
        body, headers = message
        self.client.send("SEND", body, destination=f"/topic/{key}", content_length=len(body), receipt="r", **headers)
        self.client.wait("RECEIPT")

    def receive(self, source):
        while not self.unread[source]:
            got = self.client.message()
            self.unread[got["subscription"]].append(got)
        got = self.unread[source].pop(0)
        headers = {name: value for name, value in got.items() if name not in self.OF_DELIVERY}
        again = {name: value.replace("\0", "") for name, value in headers.items()}  # Only RabbitMQ delivers a NUL.
        if again.get("reply-to", "").startswith(("/queues/", "/exchanges/")):
            del again["reply-to"]  # RabbitMQ's STOMP crashes on an address of AMQP 1.0.
        return (got.body, again), headers | {"body": got.body, "destination": got["destination"]}


ENDPOINTS = {"amqp091": Amqp091, "amqp10": Amqp10, "stream": Stream, "mqtt": Mqtt, "stomp": Stomp}
