# SPDX-License-Identifier: Apache-2.0
# What a vhost with max-bytes keeps in memory without publishing may take a sixteenth of the watermark for each kind.
import atexit
import re

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
from amqp10_codec import symbols
from broker import free_port
from configured import Configured
from harness import SANITIZED, check, eq, main, skip, until
from tenants import MIB, Tenant, offer

MQTT, STOMP, STREAM = free_port(), free_port(), free_port()
broker = Configured(
    f"mqtt.listeners.tcp.1 = {MQTT}\nstomp.listeners.tcp.1 = {STOMP}\nstream.listeners.tcp.1 = {STREAM}\n",
    options=["--shards=2"],
    plugins="[rabbitmq_management,rabbitmq_mqtt,rabbitmq_stomp,rabbitmq_stream].",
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
def senders_of_amqp10():
    set_bound(MIB)
    tenant, padding = Tenant(broker), {"properties": symbols({"note": "x" * 48_000})}
    session, careless = (amqp10_client.session_at(broker, hostname=f"vhost:{tenant.name}") for _ in range(2))
    address = "/queues/" + tenant.queue()
    links = [amqp10_client.Link.attached(amqp10_client.Sender(session, address, **padding)) for _ in range(11)]
    session.fails("detach", "resource-limit-exceeded", "share of memory")
    session.send("detach", handle=links[-1].handle, closed=True)
    session.receiver(address)
    links[0].detach()
    assert amqp10_client.Link.attached(amqp10_client.Sender(session, address, **padding)).attach.target
    for end in ["detach"] * 10 + ["close"]:
        amqp10_client.Sender(careless, address, **padding)
        careless.fails(end, "resource-limit-exceeded", "share of memory")


@check
def names_in_streams():
    if SANITIZED:
        skip("a sanitizer's memory may raise the alarm, which blocks the publisher")
    set_bound(4 * MIB)
    tenant = Tenant(broker, 1024 * MIB)
    client = stream_client.Client(stomp_client.dial(STREAM)).greet().authenticate().open(tenant.name)
    full, other, names = client.create(), client.create(), [f"{number:250}" for number in range(14_000)]
    for name in names:
        client.store(full, name, 1)
    client.store(full, names[0], 2)
    until(lambda: client.stored(full, names[0]) == 2, "a new offset under a known name")
    eq(client.stored(full, names[-1]), None)
    client.declare(full, 0, "new")
    client.send_entries([stream_client.entry(b"")])
    client.lost(full)
    for publisher, stream, name in (1, full, ""), (2, other, "new"):
        client.declare(stream, publisher, name)
        client.publish([b""], publisher)
    client.ask("delete", full)


@check
def look_ahead():
    def first_deliveries(queue):
        """Each value may have one delivery a day, and only the last message has a second value."""
        return [message and message.body for message in (channel.get(queue), channel.get(queue))]

    set_bound(256 * MIB)
    tenant = Tenant(broker, 1024 * MIB)
    channel, daily = tenant.channel(), {"x-rate-limit": 1, "x-rate-period": 86_400_000, "x-rate-limit-by": "k"}
    greedy, short, long = tenant.queue({"x-fair-by": "k"}), tenant.queue(daily), tenant.queue(daily)
    for queue, values in (greedy, range(8000)), (short, [0, 0, 1]), (long, [0] * 8999 + [1]):
        for value in values:
            channel.publish("", queue, b"%d" % value, {"headers": {"k": value}})
    channel.confirms(17_003)
    assert channel.get(greedy)
    set_bound(MIB)
    channel = tenant.channel(None)
    eq(first_deliveries(short), [b"0", b"1"])
    eq(first_deliveries(long), [b"0", None])
    channel.consume(long)
    channel.rpc("queue.purge", queue=greedy)
    eq(channel.delivery().body, b"1")


def fan_out(tenant, count, arguments=None):
    channel = tenant.channel(None)
    for _ in range(count):
        channel.bind(channel.queue(arguments=arguments or {}), "amq.fanout")
    return channel


@check
def ids_for_deduplication_cannot_be_paged_out():
    set_bound(256 * MIB)
    tenant = Tenant(broker, 1024 * MIB)
    owner, channel = fan_out(tenant, 20, {"x-deduplication-window": 3_600_000, "x-max-length": 1}), tenant.channel()
    for number in range(5000):
        channel.publish("amq.fanout", "", b"", {"message_id": str(number)})
    channel.confirms(5000)
    set_bound(MIB)
    tenant.await_usage(limit_reached=True)
    owner.c.end()
    tenant.await_usage(limit_reached=False)


@check
def a_transaction_counts_its_entries_in_all_queues():
    set_bound(256 * MIB)
    tenant = Tenant(broker)
    owner, channel = fan_out(tenant, 50), tenant.channel("tx.select")
    for _ in range(400):
        channel.publish("amq.fanout", "", b"")
    channel.closed(406, re.compile("does not fit"), "basic.publish")
    client = stomp_client.Client(stomp_client.dial(STOMP))
    client.login(host=tenant.name)
    client.call("BEGIN", transaction="t")
    for _ in range(400):
        client.send("SEND", destination="/exchange/amq.fanout", transaction="t")
    client.send("COMMIT", transaction="t")
    assert b"does not fit" in client.wait("ERROR").body
    tenant.await_usage(queues=0, transactions=0)
    owner.c.end()


@check
def a_commit_counts_queues_that_were_bound_meanwhile():
    set_bound(256 * MIB)
    tenant = Tenant(broker)
    small, large = tenant.channel("tx.select"), tenant.channel("tx.select")
    for channel, count in (small, 4), (large, 400):
        for _ in range(count):
            channel.publish("amq.fanout", "", b"")
        channel.rpc("basic.qos")
    owner = fan_out(tenant, 50)
    large.refused(406, re.compile("does not fit"), "tx.commit")
    tenant.await_usage(queues=0)
    small.rpc("tx.commit")
    owner.c.end()


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
