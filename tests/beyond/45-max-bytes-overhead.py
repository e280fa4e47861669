# SPDX-License-Identifier: Apache-2.0
# What a vhost with max-bytes keeps in memory without publishing may take a sixteenth of the watermark for each kind.
import atexit
import re

import mqtt_wire
from broker import free_port
from configured import Configured
from harness import SANITIZED, check, eq, main, skip, until
from tenants import MIB, Tenant, offer

MQTT = free_port()
broker = Configured(
    f"mqtt.listeners.tcp.1 = {MQTT}\n", options=["--shards=2"], plugins="[rabbitmq_management,rabbitmq_mqtt]."
)
atexit.register(broker.remove)
A_TENTH = {"note": "x" * 100_000}  # Ten of these fit into a MiB.


def set_bound(size):
    broker.ctl("set_vm_memory_high_watermark", "absolute", str(16 * size))


# The checks of undo come first, because the low watermark of the others ends undo for a while.
@check
def declarations_of_deleted_queues():
    def delete_one():
        channel.rpc("queue.delete", queue=tenant.queue(A_TENTH))
        return tenant.api.get(f"/deleted-queues/{tenant.name}")

    if SANITIZED:
        skip("a sanitizer's memory may raise the alarm, which ends undo")
    set_bound(4 * MIB)
    tenant = Tenant(broker)
    channel = tenant.channel(None)
    for _ in range(42):
        channel.rpc("queue.delete", queue=tenant.queue(A_TENTH))
    kept = delete_one()
    eq(len(kept), 41)
    tenant.api.delete(f"/deleted-queues/{tenant.name}/{kept[0]['name']}")
    until(lambda: len(delete_one()) == 41, "room for another deleted queue")


@check
def the_churn_of_one_vhost_leaves_undo_to_the_others():
    set_bound(256 * MIB)
    busy, quiet = Tenant(broker, None), Tenant(broker, None)
    first = busy.channel(None)
    channels = [first, *(first.c.channel(number) for number in range(2, 101))]
    for _ in range(21):
        for channel in channels:
            channel.send("queue.declare", queue=f"q{channel.number}", durable=True, nowait=True)
            channel.publish("", f"q{channel.number}", b"")
            channel.send("queue.delete", queue=f"q{channel.number}")
        for channel in channels:
            channel.wait("queue.delete-ok")
    channel, queue = quiet.channel(), quiet.queue()
    eq(offer(channel, "", queue, b"precious"), "ack")
    channel.rpc("queue.delete", queue=queue)
    eq([row["messages"] for row in quiet.api.get(f"/deleted-queues/{quiet.name}")], [1])


@check
def consumers():
    set_bound(MIB)
    tenant = Tenant(broker, 0)
    queue, channel, other = tenant.queue(), tenant.channel(None), tenant.channel(None)
    for number in range(10):
        channel.consume(queue, str(number), arguments=A_TENTH)
    other.refused(406, re.compile("share of memory"), "basic.consume", queue=queue, arguments=A_TENTH)
    channel.rpc("basic.cancel", consumer_tag="0")
    other.consume(queue, arguments=A_TENTH)
    set_bound(0)
    other.consume(queue, arguments=A_TENTH)


@check
def attached_headers():
    set_bound(256 * MIB)
    tenant = Tenant(broker)
    queues, publisher = [tenant.queue() for _ in range(3)], tenant.channel()
    for queue in queues:
        for _ in range(200):
            publisher.publish("", queue, b"")
    publisher.confirms(600)
    set_bound(MIB)
    channel = tenant.channel(None)

    def attach(queue):
        for tag in [channel.get(queue, no_ack=False).delivery_tag for _ in range(200)]:
            channel.rpc("queue.declare", queue=f"amq.header.{tag}.x-a=b", passive=True, arguments={"x-c": "d" * 4000})
        channel.send("basic.nack", delivery_tag=tag, multiple=True, requeue=True)
        until(lambda: channel.count(queue) == 200, "the requeued messages")

    def with_header(queue):
        return sum("x-c" in channel.get(queue).props.get("headers", {}) for _ in range(200))

    attach(queues[0])
    attach(queues[1])
    eq(with_header(queues[0]), 200)
    assert 50 < with_header(queues[1]) < 80
    attach(queues[2])
    eq(with_header(queues[2]), 200)


@check
def offline_mqtt_sessions():
    def visit(tenant, name, **options):
        login, will = (f"{tenant.name}:guest", "guest"), ("gone", bytes(50_000), 1, False, {"delay": 3600})
        return mqtt_wire.Client(MQTT).connect(name, clean=False, login=login, will=will, session_expiry=3600, **options)

    set_bound(MIB)
    tenant, unlimited = Tenant(broker), Tenant(broker, None)
    for number in range(10):
        visit(tenant, f"device-{number}").disconnect(4)
    visit(tenant, "further", reason=0x97)
    visit(tenant, "device-0").disconnect()
    for number in range(11):
        visit(unlimited, f"device-{number}").disconnect(4)


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
