# SPDX-License-Identifier: Apache-2.0
# One tenant uses each feature that keeps messages as hard as it can. Another's confirms go on, and no alarm is raised.
import atexit
import contextlib
import itertools
import threading
import time

import mqtt_wire
import stomp_client
from broker import free_port
from configured import Configured
from harness import SANITIZED, check, eq, main, until
from tenants import KIB, MIB, PERSISTENT, Tenant, offer

MQTT, STOMP = free_port(), free_port()
LIMIT, BODY = 2 * MIB, bytes(64 * KIB)
broker = Configured(
    f"mqtt.listeners.tcp.1 = {MQTT}\nstomp.listeners.tcp.1 = {STOMP}\n",
    plugins="[rabbitmq_management,rabbitmq_mqtt,rabbitmq_stomp].",
)
atexit.register(broker.remove)
broker.leave_room((512 if SANITIZED else 64) * MIB)
quiet = Tenant(broker, None)
confirmed, quiet_queue = quiet.channel(), quiet.queue()


def over_amqp(tenant, exchange, key, headers=None, mode=None):
    channel = tenant.channel(mode)
    return lambda: channel.publish(exchange, key, BODY, {**PERSISTENT, "headers": headers or {}})


def queue(tenant, **arguments):
    return over_amqp(tenant, "", tenant.queue(arguments))


def quorum_queue(tenant):
    return queue(tenant, **{"x-queue-type": "quorum"})


def stream(tenant):
    return queue(tenant, **{"x-queue-type": "stream"})


def delivery_time(tenant):
    return over_amqp(tenant, "", tenant.queue(), {"x-opt-delivery-time": int(time.time() + 3600) * 1000})


def delayed_exchange(tenant):
    return over_amqp(tenant, tenant.exchange("x-delayed-message", {"x-delayed-type": "fanout"}), "", {"x-delay": 10**7})


def recent_history(tenant):
    return over_amqp(tenant, tenant.exchange("x-recent-history", {"x-recent-history-length": 10**6}), "")


def history(tenant):
    name, consumer = tenant.queue({"x-history": "7d"}), tenant.channel(None)
    consumer.consume(name, no_ack=True)
    threading.Thread(target=lambda: [0 for _ in iter(lambda: consumer.c.sock.recv(MIB), b"")], daemon=True).start()
    return over_amqp(tenant, "", name)


def retained(tenant):
    client, numbers = mqtt_wire.Client(MQTT).connect(login=(f"{tenant.name}:guest", "guest")), itertools.count()
    return lambda: client.write(client.publish_packet(f"t/{next(numbers)}", BODY, retain=True))


def transaction(tenant):
    return over_amqp(tenant, "", tenant.queue(), mode="tx.select")


def stomp_transaction(tenant):
    client = stomp_client.Client(stomp_client.dial(STOMP))
    client.login(host=tenant.name)
    client.call("BEGIN", transaction="t")
    return lambda: client.send("SEND", BODY, destination="/topic/t", transaction="t", content_length=len(BODY))


def flood(send):
    """More than the node has room for, unless the socket ends first."""
    with contextlib.suppress(OSError):
        for _ in range(96 * MIB // len(BODY)):
            send()


def beside(feature):
    tenant = Tenant(broker, LIMIT)
    send = feature(tenant)
    (noise := threading.Thread(target=flood, args=[send], daemon=True)).start()

    def is_stopped():
        eq(offer(confirmed, "", quiet_queue, b"quiet"), "ack")
        row = tenant.usage()
        assert row["bytes"] < 4 * LIMIT, row
        return not noise.is_alive() if "transaction" in feature.__name__ else row["limit_reached"]

    until(is_stopped, "the end of the noise")
    eq([offer(confirmed, "", quiet_queue, b"quiet") for _ in range(20)], ["ack"] * 20)
    assert is_stopped()
    assert b"resource limit alarm set" not in broker.log()


def add_check(feature):
    def run():
        beside(feature)

    run.__name__ = feature.__name__
    check(run)


for one in queue, quorum_queue, stream, delivery_time, delayed_exchange, recent_history, history, retained:
    add_check(one)
add_check(transaction)
add_check(stomp_transaction)
main()
