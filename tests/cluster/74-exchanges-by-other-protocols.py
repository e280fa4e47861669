# SPDX-License-Identifier: Apache-2.0
# STOMP, MQTT and AMQP 1.0 publishers reach the replicated exchanges through any node.
# timeout: 180
import itertools
from concurrent.futures import ThreadPoolExecutor

import amqp10_client
import mqtt_wire
import stomp_client
from amqp10_codec import Typed, message
from broker import free_port
from cluster import Node
from exchange_state import HOUR_MS, await_bodies, await_delayed, declare_exchange, history, key, publish, taken
from harness import check, eq, main
from replicated import PERSISTENT, QUORUM

DELAYED = "x-delayed-message", {"x-delayed-type": "fanout"}


def start(letter):
    node = Node(letter, options=["--shards=2", "--management-port=0"], starts=False)
    node.mqtt_port, node.stomp_port = free_port(), free_port()
    node.configure(f"mqtt.listeners.tcp.1 = {node.mqtt_port}\nstomp.listeners.tcp.1 = {node.stomp_port}")
    with open(f"{node.directory}/enabled_plugins", "w") as file:
        file.write("[rabbitmq_management,rabbitmq_mqtt,rabbitmq_stomp].")
    node.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={node.directory}/enabled_plugins"]
    node.start()
    return node


nodes = a, b, c = [start(letter) for letter in "abc"]
for node in b, c:
    node.join(a)
a.declare("jobs", QUORUM)


# Each of these connects, and returns a function that publishes and tells whether the message was confirmed.


def amqp091(node):
    channel = node.connect().channel()
    channel.rpc("confirm.select")

    def send(exchange, body, headers):
        channel.publish(exchange, "", body, {**PERSISTENT, "headers": headers})
        return channel.wait("basic.ack", "basic.nack", patience=60).name == "basic.ack"

    return send


def amqp10(node):
    sender = amqp10_client.Session(amqp10_client.Peer(node.port).sasl().open()).sender(None)

    def send(exchange, body, headers):
        annotations = {name: Typed("long", v) if isinstance(v, int) else v for name, v in headers.items()}
        to = {"to": f"/exchanges/{exchange}/k"}
        encoded = message(body.encode(), header={"durable": True}, annotations=annotations, properties=to)
        return sender.outcome(encoded).kind == "accepted"

    return send


def stomp(node, transaction=None):
    client = stomp_client.Client(stomp_client.dial(node.stomp_port))
    client.login()

    def send(exchange, body, headers):
        own = {"destination": f"/exchange/{exchange}/k", "persistent": "true", "transaction": transaction}
        own |= {name: str(value) for name, value in headers.items()}
        if transaction:
            client.send("BEGIN", transaction=transaction)
            client.send("SEND", body.encode(), **own)
            client.send("COMMIT", transaction=transaction, receipt="r")
        else:
            client.send("SEND", body.encode(), **own, receipt="r")
        return client.read().command == "RECEIPT"

    return send


def stomp_transaction(node):
    return stomp(node, "t")


def mqtt(node, qos=1):
    client = mqtt_wire.Client(node.mqtt_port).connect(login=("guest", "guest"))

    def send(exchange, body, headers):
        return client.publish(exchange, body, qos, user=[(name, str(v)) for name, v in headers.items()]) < 0x80

    return send


def mqtt_qos2(node):
    return mqtt(node, 2)


PROTOCOLS = [amqp10, stomp, stomp_transaction, mqtt, mqtt_qos2]
# Two of the three nodes do not lead an exchange's queue.
SENDERS = {f"{way.__name__} {node.name}": way(node) for way, node in itertools.product(PROTOCOLS, nodes)}


def declare(name, kind, arguments, *queues):
    """MQTT reaches the exchange by the topic of its name."""
    declare_exchange(a, name, kind, arguments, *queues)
    with a.visit() as channel:
        channel.rpc("exchange.bind", destination=name, source="amq.topic", routing_key=name)


@check
def delayed_messages_wait_and_arrive():
    declare("parked", *DELAYED)
    declare("later", *DELAYED, "jobs")
    for name, send in SENDERS.items():
        assert send("parked", name, {"x-delay": HOUR_MS}) and send("later", name, {"x-delay": 1}), name
    await_delayed("parked", len(SENDERS), nodes)
    eq(sorted(await_bodies(b, "jobs", SENDERS)), sorted(SENDERS))


@check
def each_protocol_can_send_the_first_delayed_message():
    for way in PROTOCOLS:
        declare(exchange := f"first-{way.__name__}", *DELAYED)
        assert way(b)(exchange, "first", {"x-delay": HOUR_MS}), exchange
        await_delayed(exchange, 1, [c])


@check
def a_key_of_one_protocol_and_node_counts_for_all():
    declare("once", "x-message-deduplication", {"x-cache-size": 100}, "jobs")
    for (name, send), other in zip(SENDERS.items(), [*list(SENDERS.values())[4:], *SENDERS.values()]):
        assert send("once", name, key(name)) and other("once", "duplicate", key(name)), name
        publish(c, "once", "duplicate", key(name))
    eq(taken(b, "jobs"), list(SENDERS))


@check
def the_history_has_the_messages_of_all():
    a.declare("listener")  # AMQP 1.0 releases a message that reaches no queue.
    declare("recent", "x-recent-history", {"x-recent-history-length": 100}, "listener")
    for name, send in SENDERS.items():
        assert send("recent", name, {}), name
    for node in nodes:
        eq(history(node, "recent"), list(SENDERS))


@check
def without_a_majority_the_first_delayed_message_is_refused_and_the_connection_stays():
    """The node does not know yet that it is alone, so it tries to declare the queue of the exchange."""
    senders = [way(a) for way in (amqp091, amqp10, mqtt)]
    declare("unused", *DELAYED)
    for node in b, c:
        node.power_off()
    with ThreadPoolExecutor() as pool:
        eq(list(pool.map(lambda send: send("unused", "alone", {"x-delay": 1}), senders)), [False] * len(senders))
    for send in senders:
        assert not send("unused", "again", {"x-delay": 1})


main()
