# SPDX-License-Identifier: Apache-2.0
# Clients that have read nothing for 30 s are closed if the node needs their memory. Eight brokers share that wait.
# timeout: 200
import socket
import time

import amqp10_client
import codec
import stream_client
from attack import push
from harness import TOKKI, check, eq, main, skip, until
from management import Api
from mqtt_brokers import MqttNode
from stomp_client import Server
from tenants import MIB, Tenant, offer

if not TOKKI:
    skip("starts TokkiMQ brokers")

CLOSED = b"the node needs the memory of its output"
FROZEN = b"the client has sent nothing for 30 s"
RECEIVERS = 12
SILENT = 24  # Their output must exceed the watermark even if the kernel takes 4 MiB of each message.
UNSHARED = {"filter.0": "all"}  # Readers with a filter get copies of their own.
servers = [Server("vm_memory_high_watermark.absolute = 4GB") for _ in range(5)]
servers.append(stream_client.Server("vm_memory_high_watermark.absolute = 300MB"))  # That sizes its read buffers.
replies, deliveries, returns, backlog, windows, chunks = servers
frozen = Server("vm_memory_high_watermark.absolute = 4GB")
clients, workers, used, spared = [], [], [], {}


def node_of(server):
    return Api(server.broker.http_port()).get("/nodes")[0]


def narrow(sock):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)
    clients.append(sock)


def fill(server, queue, count, size):
    ch = server.amqp()
    ch.rpc("confirm.select")
    for _ in range(count):
        ch.publish("", queue, bytes(size))
        ch.wait("basic.ack")
    return ch


def slow_consumer(server):
    ch = server.amqp()
    narrow(ch.c.sock)
    ch.consume(ch.queue("slow"), no_ack=True)
    fill(server, "slow", 100, 100_000)
    return ch


def raise_alarm(server):
    server.ctl("set_vm_memory_high_watermark", "absolute", "100MiB")
    until(lambda: node_of(server)["mem_alarm"], "the alarm")


if node_of(replies)["mem_used"] > 40 * MIB:
    for each in *servers, frozen:
        each.broker.stop()
    skip("a sanitizer takes the memory that these checks count on")

bystanders = [slow_consumer(server) for server in servers]
shared = MqttNode("vm_memory_high_watermark.absolute = 200MiB")
tenant = Tenant(shared, 1024 * MIB)
publisher = tenant.channel()
subscriber = shared.client(login=(f"{tenant.name}:guest", "guest"))
crowded = Tenant(shared, 1024 * MIB)


def idle_consumer(ch, queue, prefetch=1, auto_delete=False, no_ack=False):
    narrow(ch.c.sock)
    ch.rpc("basic.qos", prefetch_count=prefetch)
    ch.consume(ch.queue(queue, exclusive=False, durable=True, auto_delete=auto_delete), no_ack=no_ack)
    return ch


@check
def idle_consumers_fall_silent():
    for _ in range(SILENT):
        idle_consumer(frozen.amqp(), "jobs")
    for _ in range(8):
        idle_consumer(crowded.channel(None), "jobs")
    for name in "no_ack", "auto_delete", "exclusive", "busy", "slow", "alive":
        spared[name] = idle_consumer(frozen.amqp(), name, 2, name == "auto_delete", name == "no_ack")
    spared["exclusive"].queue()


@check
def an_mqtt_client_of_a_tenant_acknowledges_nothing():
    """Each shared subscription has a prefetch of its own, so most deliveries wait for the client's window."""
    for number in range(12):
        subscriber.subscribe(f"$share/group/topic{number}")
    for i, size in enumerate([1] * 10 + [MIB] * 100):
        eq(offer(publisher, "amq.topic", f"topic{i % 12}", bytes(size)), "ack")


@check
def subscriptions_that_have_used_their_credit_hold_nothing():
    c = chunks.client()
    c.declare(c.create("log"))
    for _ in range(3):
        c.publish([bytes(900_000)], filter_value="all")
    for number in range(150):
        c.subscribe("log", subscription=number, credit=1, **UNSHARED)
        c.chunk()
    assert (mib := node_of(chunks)["mem_used"] // MIB) < 120, mib
    for number in range(150):
        c.credit(subscription=number)
        c.chunk()
    c.drop()


@check
def clients_give_no_credit():
    clients.append((c := chunks.client()).sock)
    for number in range(150):
        c.subscribe("log", subscription=number, credit=0, **UNSHARED)
    raise_alarm(chunks)

    windows.amqp().queue("jobs", exclusive=False, durable=True)
    for _ in range(RECEIVERS):
        clients.append((peer := amqp10_client.Peer(windows.broker.port).sasl().open(max_frame_size=4096)).sock)
        amqp10_client.Session(peer, window=1).receiver("/queues/jobs", 1)
    fill(windows, "jobs", RECEIVERS, 14 * MIB)
    raise_alarm(windows)


@check
def clients_stop_reading():
    ch = replies.amqp()
    narrow(ch.c.sock)
    ch.consume("amq.rabbitmq.reply-to", no_ack=True)
    ch.publish("", queue := ch.queue(), b"", {"reply_to": "amq.rabbitmq.reply-to"})
    fill(replies, ch.get(queue).props["reply_to"], 130, MIB)
    raise_alarm(replies)

    deliveries.amqp().queue("jobs", exclusive=False, durable=True)
    for _ in range(RECEIVERS):
        session = amqp10_client.session_at(deliveries.broker)
        narrow(session.peer.sock)
        session.receiver("/queues/jobs", 1)
    fill(deliveries, "jobs", RECEIVERS, 14 * MIB)
    raise_alarm(deliveries)

    backlog.amqp().queue("jobs", exclusive=False, durable=True)
    fill(backlog, "jobs", 2 * RECEIVERS, 14 * MIB)
    backlog.ctl("set_vm_memory_high_watermark", "absolute", "100MiB")
    for i in range(2 * RECEIVERS):
        workers.append(ch := backlog.amqp())
        narrow(ch.c.sock)
        ch.rpc("basic.qos", prefetch_count=1)
        ch.send("basic.get" if i % 2 else "basic.consume", queue="jobs")

    returns.ctl("set_vm_memory_high_watermark", "absolute", "100MiB")
    narrow((c := returns.amqp().c).sock)
    method = codec.method_frame(1, "basic.publish", routing_key="nowhere", mandatory=True)
    push(c, method + codec.content_frames(1, bytes(100_000)), 100 * MIB, 5)


@check
def a_backlog_is_not_read_into_their_output():
    until(lambda: used.append(node_of(backlog)["mem_used"]) or CLOSED in backlog.broker.log(), "a close", 60)
    assert max(used) < 250 * MIB, max(used) // MIB
    reader = backlog.amqp()
    reader.consume("jobs", no_ack=True)
    for ch in workers:
        ch.c.sock.close()
    for _ in workers:
        eq(len(reader.delivery().body), 14 * MIB)


@check
def they_are_closed_and_the_alarms_end():
    for server in servers:
        until(lambda: CLOSED in server.broker.log() and not node_of(server)["mem_alarm"], "a close", 60)
    for server in deliveries, windows:
        until(lambda: f"jobs\t{RECEIVERS}\n" in server.ctl("list_queues"), "all jobs")


@check
def the_mqtt_client_is_closed_without_an_alarm():
    until(lambda: CLOSED in shared.log(), "a close", 60)
    assert b"alarm set" not in shared.log()


def read_slowly(c):
    """Takes too little for the broker's socket to become writable."""
    if time.monotonic() >= c.received_at + 0.5:
        c.inbox += c.sock.recv(50_000)
        c.received_at = time.monotonic()


@check
def silent_consumers_do_not_get_another_30_s_for_a_new_message():
    """The checks above have taken that long. Clients that may be at work, or that would lose messages, are spared."""
    ch = crowded.channel()
    for _ in range(8):
        eq(offer(ch, "", "jobs", bytes(14 * MIB)), "ack")
    (ch := frozen.amqp()).rpc("tx.select")
    for name in "busy", "no_ack":
        ch.publish("", name, b"1")
    for name in *spared, *["jobs"] * SILENT:
        ch.publish("", name, bytes(9 * MIB))
    ch.rpc("tx.commit")
    spared["alive"].c.write(codec.frame(codec.HEARTBEAT, 0, b""))
    frozen.ctl("set_vm_memory_high_watermark", "absolute", "120MiB")
    until(lambda: read_slowly(spared["slow"].c) or FROZEN in frozen.broker.log(), "a close", 60)
    until(lambda: read_slowly(spared["slow"].c) or not node_of(frozen)["mem_alarm"], "the alarm to end", 60)
    for name in "busy", "no_ack":
        eq(len(spared[name].delivery().body), 1)
    for name, consumer in spared.items():
        eq(len(consumer.delivery().body), 9 * MIB, name)
    until(lambda: shared.log().count(FROZEN) >= 4, "the closes in the paused vhost", 60)


@check
def a_slow_consumer_is_spared():
    for ch in bystanders:
        eq(len(ch.deliveries(100)), 100)


@check
def the_brokers_stop():
    for sock in clients:
        sock.close()
    eq([server.broker.stop() for server in servers], [[]] * len(servers))
    eq(frozen.broker.stop(), [])
    eq(shared.stop(), [])


main()
