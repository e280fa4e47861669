# SPDX-License-Identifier: Apache-2.0
# Publishers of every protocol see no failover: no nack, no duplicate, and their order holds.
# timeout: 150
import json
import threading

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
from broker import free_port
from cluster import Node
from harness import check, eq, main, until
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, mirror, numbers, shows

COUNT = 20
LARGE = [bytes([i]) * size for i, size in enumerate((0, 9000, 300_000, 3_000_000))]
PORTS = {name: free_port() for name in ("mqtt", "stomp", "stream")}

a, c = (Node(letter, options=["--shards=2"]) for letter in "ac")
b = Node("b", options=["--shards=2"], starts=False)
b.configure("\n".join(f"{name}.listeners.tcp.1 = {port}" for name, port in PORTS.items()))
with open(f"{b.directory}/enabled_plugins", "w") as file:
    file.write("[rabbitmq_management,rabbitmq_mqtt,rabbitmq_stomp,rabbitmq_stream,rabbitmq_shovel].")
b.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={b.directory}/enabled_plugins"]
b.start()
b.join(a)
c.join(a)
mirror(a, "ha", sync_mode="automatic")


def confirming(node):
    channel = node.connect().channel()
    channel.rpc("confirm.select")
    return channel


def mqtt_client(version):
    return mqtt_wire.Client(PORTS["mqtt"], version).connect()


def read_stream(name, count):
    """The stream has no more than `count` messages: the next one is published here."""
    fill(c, name, [b"end"])
    with c.visit() as channel:
        channel.rpc("basic.qos", prefetch_count=1000)
        channel.consume(name, arguments={"x-stream-offset": "first"})
        got = []
        while len(got) <= count:
            delivery = channel.delivery()
            got.append(delivery.body)
            channel.ack(delivery.delivery_tag)
    eq(got[-1], b"end")
    return got[:-1]


@check
def what_a_dead_leader_never_got_goes_to_the_next():
    quorum = ("amqp", "mqtt", "stomp", "amqp10", "shovelled", "fan1", "fan2", "remembered", "tx", "qos2")
    for name in quorum:
        a.declare(name, QUORUM)
    for name in ("stream", "batches"):
        a.declare(name, {"x-queue-type": "stream"})
    a.declare("ha.priority", {"x-max-priority": 3})
    b.declare("source")
    with a.visit() as channel:
        channel.bind("mqtt", "amq.topic", "mqtt")
        channel.bind("qos2", "amq.topic", "qos2")
        channel.bind("fan1", "amq.fanout")
        channel.bind("fan2", "amq.fanout")
        channel.exchange("recent", "x-recent-history")
        channel.bind("remembered", "recent")
    shovel = {"src-uri": "amqp://", "src-queue": "source", "dest-uri": "amqp://", "dest-queue": "shovelled"}
    b.ctl("set_parameter", "shovel", "s", json.dumps(shovel))
    until(lambda: "running" in b.ctl("shovel_status"), "the shovel runs")
    shows(b, "ha.priority", synchronised_slave_nodes="bc")
    plain, large, mqtt = confirming(b), confirming(b), mqtt_client(4)
    stomp = stomp_client.Client(stomp_client.dial(PORTS["stomp"])).login()
    amqp10 = amqp10_client.session_at(b).sender("/queues/amqp10")
    batches = stream_client.Client(stomp_client.dial(PORTS["stream"])).greet().authenticate().open()
    batches.declare("batches")
    transacted = b.connect().channel()
    transacted.rpc("tx.select")
    lasting = mqtt_wire.Client(PORTS["mqtt"], 4).connect("lasting", clean=False)
    lasting.publish("nowhere", "this declares the queue of its packet ids", 2)

    a.freeze()
    for i, body in enumerate(numbers(0, COUNT)):
        for name in ("amqp", "stream"):
            plain.publish("", name, body, PERSISTENT)
        plain.publish("", "ha.priority", body, {"priority": i % 2})
        plain.publish("recent", "", body, PERSISTENT)
        mqtt.write(mqtt.publish_packet("mqtt", body, 1, i + 1))
        stomp.send("SEND", body, destination="/amq/queue/stomp", receipt=str(i))
        last = amqp10.transfer(body)
        transacted.publish("", "tx", body, PERSISTENT)
        lasting.write(lasting.publish_packet("qos2", body, 2, i + 100))
    transacted.send("tx.commit")
    ids = batches.send_entries([stream_client.entry(body) for body in numbers(0, COUNT)])
    for body in LARGE:
        large.publish("amq.fanout", "", body, PERSISTENT)
    fill(b, "source", numbers(0, COUNT))
    a.kill()

    plain.confirms(4 * COUNT)
    large.confirms(len(LARGE))
    transacted.wait("tx.commit-ok")
    eq([lasting.wait(mqtt_wire.PUBREC).id for _ in range(COUNT)], list(range(100, COUNT + 100)))
    eq([mqtt.wait(mqtt_wire.PUBACK).id for _ in range(COUNT)], list(range(1, COUNT + 1)))
    eq([stomp.wait("RECEIPT")["receipt-id"] for _ in range(COUNT)], [str(i) for i in range(COUNT)])
    eq(sorted(batches.confirms(COUNT)), ids)
    settled = 0
    while settled <= last:
        disposition = amqp10.session.wait("disposition")
        eq(disposition.state.kind, "accepted")
        settled += (disposition.first if disposition.last is None else disposition.last) - disposition.first + 1
    shows(b, "source", messages=0)
    for name in ("amqp", "mqtt", "stomp", "amqp10", "shovelled", "remembered", "tx", "qos2"):
        eq(bodies(empty(c, name)), numbers(0, COUNT), name)
    eq(bodies(empty(c, "ha.priority")), numbers(0, COUNT)[1::2] + numbers(0, COUNT)[::2])
    for name in ("fan1", "fan2"):
        assert bodies(empty(c, name)) == LARGE
    for name in ("stream", "batches"):
        eq(read_stream(name, COUNT), numbers(0, COUNT))
    a.start()


@check
def publishes_without_confirms_go_to_the_next_leader_too():
    quorum = ("plain-amqp", "plain-mqtt", "plain-stomp", "plain-amqp10", "plain-fan1", "plain-fan2")
    for name in quorum:
        a.declare(name, QUORUM)
    a.declare("plain-stream", {"x-queue-type": "stream"})
    a.declare("ha.plain")
    with a.visit() as channel:
        channel.bind("plain-mqtt", "amq.topic", "qos0")
        channel.bind("plain-fan1", "amq.direct", "both")
        channel.bind("plain-fan2", "amq.direct", "both")
    shows(b, "ha.plain", synchronised_slave_nodes="bc")
    channel, mqtt = b.connect().channel(), mqtt_client(4)
    stomp = stomp_client.Client(stomp_client.dial(PORTS["stomp"])).login()
    amqp10 = amqp10_client.session_at(b).sender("/queues/plain-amqp10")

    a.freeze()
    for body in numbers(0, COUNT):
        for name in ("plain-amqp", "plain-stream", "ha.plain"):
            channel.publish("", name, body)
        channel.publish("amq.direct", "both", body, PERSISTENT)
        mqtt.write(mqtt.publish_packet("qos0", body))
        stomp.send("SEND", body, destination="/amq/queue/plain-stomp")
        amqp10.transfer(body, settled=True)
    channel.rpc("basic.qos")  # Its answer shows that b has sent the publishes of this channel to a.
    a.kill()

    for name in (*quorum, "ha.plain", "plain-stream"):
        shows(c, name, messages=COUNT)
    for name in (*quorum, "ha.plain"):
        eq(bodies(empty(c, name)), numbers(0, COUNT), name)
    eq(read_stream("plain-stream", COUNT), numbers(0, COUNT))
    a.start()


def publish_until(channel, queue, is_done, outcome):
    """Keeps a window of publishes under way. `outcome` gets their number, or the exception."""
    try:
        sent = confirmed = 0
        while not is_done.is_set() or confirmed < sent:
            while sent - confirmed < 50 and not is_done.is_set():
                channel.publish("", queue, b"%d" % sent, PERSISTENT)
                sent += 1
            ack = channel.wait("basic.ack", "basic.nack", patience=60)
            eq(ack.name, "basic.ack")
            confirmed = ack.delivery_tag if ack.multiple else confirmed + 1
            outcome[queue] = confirmed
    except Exception as error:
        outcome[queue] = error


@check
def what_a_dead_leader_had_replicated_is_not_taken_twice():
    kinds = {"once": QUORUM, "once.stream": {"x-queue-type": "stream"}}
    is_done, outcome = threading.Event(), dict.fromkeys(kinds, 0)
    for name, arguments in kinds.items():
        a.declare(name, arguments)
    publishers = [threading.Thread(target=publish_until, args=(confirming(b), q, is_done, outcome)) for q in kinds]
    for publisher in publishers:
        publisher.start()
    try:
        for step in (a.kill, is_done.set):
            before = dict(outcome)
            until(lambda: all(isinstance(n, Exception) or n > before[q] + 200 for q, n in outcome.items()), "confirms")
            step()
    finally:
        is_done.set()
        for publisher in publishers:
            publisher.join()
    assert all(isinstance(count, int) for count in outcome.values()), outcome
    eq(bodies(empty(c, "once")), numbers(0, outcome["once"]))
    eq(read_stream("once.stream", outcome["once.stream"]), numbers(0, outcome["once.stream"]))
    a.start()


@check
def a_full_queue_still_refuses_and_then_takes_the_next():
    c.declare("short", {**QUORUM, "x-max-length": 2, "x-overflow": "reject-publish"})
    for node in (b, c):
        channel, answers = confirming(node), []
        for body in numbers(0, 4):
            channel.publish("", "short", body)
            answers.append(channel.wait("basic.ack", "basic.nack").name)
        eq(answers, ["basic.ack", "basic.ack", "basic.nack", "basic.nack"])
        eq(bodies(empty(node, "short")), numbers(0, 2))
        channel.publish("", "short", b"later")
        channel.confirms(1, first=5)
        eq(bodies(empty(node, "short")), [b"later"])


@check
def mqtt_3_is_closed_when_its_queue_stays_down():
    c.declare("alone")
    with c.visit() as channel:
        channel.bind("alone", "amq.topic", "alone")
    client = mqtt_client(4)
    client.publish("alone", "taken")
    c.kill()
    client.write(client.publish_packet("alone", "not taken", 1, 7))
    client.ends()


main()
