# SPDX-License-Identifier: Apache-2.0
"""The rows of bench/growth for what clients of MQTT, STOMP, AMQP 1.0 and the stream protocol can make large."""
from collections.abc import Iterable
from typing import Any

import amqp10_client
import amqp10_codec
import mqtt_wire
import stomp_client
import stream_client
from growth_amqp091 import declare
from growth_node import Node, Row, publish, sending

# ---- MQTT


def mqtt(node: Node, name: str, **options: Any) -> Any:
    c = mqtt_wire.Client(node.ports["mqtt"], 5)
    c.write(c.connect_packet(name, **options))
    assert c.read().reason == 0
    return c


def mqtt_ask(c: Any, packets: Iterable[bytes], answer: int, count: int) -> list[Any]:
    answers: list[Any] = []
    with sending(c.write, packets):
        while len(answers) < count:
            if (got := c.read()).kind == answer:
                answers.append(got)
    return answers


def mqtt_subscriptions(node: Node, n: int) -> None:
    c = mqtt(node, "c")
    with node.phase("add"):
        mqtt_ask(c, (c.subscribe_packet({f"a/{i}/+": 0}, ids=[i + 1]) for i in range(n)), mqtt_wire.SUBACK, n)
    with node.phase("find"):
        for i in range(n):
            mqtt_ask(c, [c.publish_packet(f"a/{i}/b")], mqtt_wire.PUBLISH, 1)
    with node.phase("remove"):
        for i in range(n):
            assert c.unsubscribe(f"a/{i}/+") == [0]


def mqtt_retained(node: Node, n: int) -> None:
    c = mqtt(node, "c")

    def retain(payload: bytes) -> None:
        mqtt_ask(c, (c.publish_packet(f"a/{i}", payload, 1, i + 1, retain=True) for i in range(n)), mqtt_wire.PUBACK, n)

    with node.phase("add"):
        retain(b"x")
    with node.phase("find"):
        mqtt_ask(mqtt(node, "reader"), [c.subscribe_packet({"a/+": 0})], mqtt_wire.PUBLISH, n)
    with node.phase("remove"):
        retain(b"")


def mqtt_sessions(node: Node, n: int) -> None:
    def visit_all(**options: Any) -> None:
        for i in range(n):
            c = mqtt(node, f"c{i}", **options)
            mqtt_ask(c, [c.subscribe_packet({f"a/{i}": 1})], mqtt_wire.SUBACK, 1)
            c.disconnect()

    with node.phase("add"):
        visit_all(clean=False, session_expiry=3600)
    with node.phase("find"):
        visit_all(clean=False, session_expiry=3600)
    with node.phase("remove"):
        visit_all(clean=True)


# ---- STOMP


def stomp_ask(c: Any, frames: Iterable[bytes]) -> None:
    with sending(c.sock.sendall, [*frames, stomp_client.frame("BEGIN", transaction="end", receipt="end")]):
        c.wait("RECEIPT")


def stomp_subscriptions(node: Node, n: int) -> None:
    c = stomp_client.Client(stomp_client.dial(node.ports["stomp"])).login()
    publisher = node.amqp()
    declare(publisher, n)
    frame = stomp_client.frame
    with node.phase("add"):
        stomp_ask(c, (frame("SUBSCRIBE", id=i, destination=f"/amq/queue/q{i}", ack="client") for i in range(n)))
    with node.phase("find"):
        publisher.run(publish("", f"q{i}") for i in range(n))
        stomp_ask(c, [frame("ACK", id=c.message()["ack"]) for _ in range(n)])
    with node.phase("remove"):
        stomp_ask(c, (frame("UNSUBSCRIBE", id=i) for i in reversed(range(n))))


def stomp_destinations(node: Node, n: int) -> None:
    c = stomp_client.Client(stomp_client.dial(node.ports["stomp"])).login()
    for phase in ("add", "find"):
        with node.phase(phase):
            stomp_ask(c, (stomp_client.frame("SEND", destination=f"/queue/q{i}") for i in range(n)))
    with node.phase("drop"):
        c.disconnect()


# ---- AMQP 1.0


def amqp10_sessions(node: Node, n: int) -> None:
    peer = amqp10_client.Peer(node.broker.port).sasl().open()
    declare(node.amqp(), 1)
    with node.phase("add"):
        senders = [amqp10_client.Session(peer, i).sender("/queues/q0") for i in range(n)]
    with node.phase("find"):
        for sender in senders:
            sender.put(amqp10_codec.message(b"x"))
    with node.phase("remove"):
        for sender in reversed(senders):
            sender.session.send("end")
            sender.session.wait("end")


def amqp10_links(node: Node, n: int) -> None:
    session = amqp10_client.Session(amqp10_client.Peer(node.broker.port).sasl().open())
    publisher = node.amqp()
    declare(publisher, n)
    with node.phase("add"):
        receivers = [session.receiver(f"/queues/q{i}") for i in range(n)]
    with node.phase("find"):
        for i, receiver in enumerate(receivers):
            publisher.run([publish("", f"q{i}")])
            session.settle(receiver.get())
    with node.phase("remove"):
        for receiver in reversed(receivers):
            receiver.detach()


def amqp10_unsettled(node: Node, n: int) -> None:
    session = amqp10_client.Session(amqp10_client.Peer(node.broker.port).sasl().open())
    publisher = node.amqp()
    declare(publisher, 1)
    publisher.run(publish("", "q0") for _ in range(n))
    with node.phase("add"):
        receiver = session.receiver("/queues/q0", n)
        deliveries = [receiver.get() for _ in range(n)]
    with node.phase("remove"):
        for delivery in deliveries[::-2] + deliveries[-2::-2]:
            session.settle(delivery)
        receiver.detach()


# ---- the stream protocol


def stream(node: Node) -> Any:
    return stream_client.Client(stomp_client.dial(node.ports["stream"])).greet().authenticate().open()


def streams(node: Node, n: int) -> None:
    c = stream(node)
    with node.phase("add"):
        names = [c.create(f"s{i}") for i in range(n)]
    with node.phase("find"):
        for name in names:
            c.stats(name)
    with node.phase("remove"):
        for name in names:
            c.ask("delete", name)


def super_stream(node: Node, n: int) -> None:
    c = stream(node)
    with node.phase("add"):
        name = c.create_super_stream([str(i) for i in range(n)])
    with node.phase("find"):
        assert len(c.partitions(name)) == n
    with node.phase("drop"):
        c.ask("delete_super_stream", name)


def stream_offsets(node: Node, n: int) -> None:
    c = stream(node)
    name = c.create()
    with node.phase("add"):
        for i in range(n):
            c.store(name, f"reader{i}", i)
        c.stats(name)
    with node.phase("find"):
        for i in range(n):
            c.stored(name, f"reader{i}")
    with node.phase("drop"):
        c.ask("delete", name)


def stream_publishers(node: Node, n: int) -> None:
    """The stream remembers a name when its publisher has gone. They come 100 at a time, and share a sync."""
    c = stream(node)
    name = c.create()
    with node.phase("add"):
        for first in range(0, n, 100):
            ids = range(min(100, n - first))
            for i in ids:
                c.declare(name, i, f"publisher{first + i}")
            for i in ids:
                c.send_entries([stream_client.entry(b"x")], i, first_id=7)
            for _ in ids:
                c.wait("confirm")
            for i in ids:
                c.ask("delete_publisher", bytes([i]))
    with node.phase("find"):
        for i in range(n):
            assert c.sequence(name, f"publisher{i}") == 7
    with node.phase("drop"):
        c.ask("delete", name)


def stream_groups(node: Node, n: int) -> None:
    clients = [stream(node) for _ in range(0, n, 100)]
    name = clients[0].create()
    with node.phase("add"):
        for i in range(n):
            clients[i // 100].join(name, f"group{i}", subscription=i % 100)
    with node.phase("remove"):
        for i in range(n):
            clients[i // 100].unsubscribe(i % 100)


ROWS = {
    "mqtt-subscriptions": Row("MQTT: subscriptions of a client, with identifiers", 500, mqtt_subscriptions),
    "mqtt-retained": Row("MQTT: retained messages", 1000, mqtt_retained),
    "mqtt-sessions": Row("MQTT: sleeping sessions", 200, mqtt_sessions),
    "stomp-subscriptions": Row("STOMP: subscriptions of a connection", 1000, stomp_subscriptions, shards=2),
    "stomp-destinations": Row("STOMP: queues that a connection sends to", 300, stomp_destinations),
    "amqp10-sessions": Row("AMQP 1.0: sessions of a connection", 200, amqp10_sessions),
    "amqp10-links": Row("AMQP 1.0: links of a session", 200, amqp10_links, shards=2),
    "amqp10-unsettled": Row("AMQP 1.0: unsettled deliveries", 2000, amqp10_unsettled),
    "streams": Row("streams", 200, streams),
    "super-stream": Row("partitions of a super stream", 100, super_stream),
    "stream-offsets": Row("stored offsets of a stream", 1000, stream_offsets),
    "stream-publishers": Row("publisher names of a stream", 1000, stream_publishers),
    "stream-groups": Row("consumer groups of a stream", 300, stream_groups),
}
