# SPDX-License-Identifier: Apache-2.0
# A client with one thread reads nothing while it writes. The broker goes on reading it, within a bound on memory.
# timeout: 120
import socket

import amqp10_client
import codec
import mqtt_wire
import stomp_client
from amqp10_codec import Fields, Symbol, symbol_array
from attack import push
from broker import free_port
from harness import TOKKI, check, eq, main, skip, unique, until
from management import Api
from tenants import MIB, Tenant

if not TOKKI:
    skip("starts a TokkiMQ with all protocols")

MQTT_PORT = free_port()
LARGE = bytes(14 * MIB)  # This is more than the limit on output and the buffers of a socket hold.
BODY, COUNT = bytes(100_000), 250
NO_MEMORY = b"a client sends without reading"
server = stomp_client.Server(f"mqtt.listeners.tcp.1 = {MQTT_PORT}", "vm_memory_high_watermark.absolute = 4GB",
                             f"stomp.max_frame_size = {16 * MIB}",
                             plugins="rabbitmq_management,rabbitmq_stomp,rabbitmq_mqtt")
other = server.amqp()
other.rpc("confirm.select")


def narrow(sock):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)


def channel():
    ch = server.amqp()
    narrow(ch.c.sock)
    return ch


def new_queue():
    name = other.queue(unique().replace(".", "-"), exclusive=False)
    other.bind(name, "amq.topic", name)
    return name


def send(exchange, key, body):
    other.publish(exchange, key, body)
    other.wait("basic.ack")


def connections():
    return Api(server.broker.http_port()).get("/connections")


def amqp_worker(jobs, results):
    ch = channel()
    ch.consume(jobs, no_ack=True)
    return lambda: ch.publish("", results, LARGE), lambda: ch.delivery().body


def amqp10_worker(jobs, results):
    session = amqp10_client.session_at(server.broker)
    narrow(session.peer.sock)
    sender, receiver = session.sender(f"/queues/{results}"), session.receiver(f"/queues/{jobs}")
    return lambda: sender.transfer(LARGE), lambda: receiver.get().data


def stomp_worker(jobs, results):
    client = server.client()
    narrow(client.sock)
    client.subscribe(f"/amq/queue/{jobs}")
    headers = {"destination": f"/amq/queue/{results}", "content_length": len(LARGE)}
    return lambda: client.send("SEND", LARGE, **headers), lambda: client.message().body


def mqtt_worker(jobs, results):
    client = mqtt_wire.Client(MQTT_PORT).connect().subscribe(jobs)
    narrow(client.socket)
    return lambda: client.write(client.publish_packet(results, LARGE)), lambda: client.receive().payload


@check
def a_worker_publishes_while_its_next_large_job_is_on_the_way():
    for worker in amqp_worker, amqp10_worker, stomp_worker, mqtt_worker:
        jobs, results = new_queue(), new_queue()
        publish, receive = worker(jobs, results)
        send("amq.topic", jobs, LARGE)
        until(lambda: any(row["send_pend"] > 4 * MIB for row in connections()), "the delivery")
        publish()
        until(lambda: other.count(results) == 1, f"the result of {worker.__name__}")
        assert receive() == LARGE


@check
def a_batch_is_taken_before_its_returns_are_read():
    """The declarations make the channel set later frames aside."""
    ch, queue = channel(), new_queue()
    for _ in range(COUNT):
        ch.send("queue.declare", queue=unique(), exclusive=True)
        ch.publish("", "nowhere", BODY, mandatory=True)
        ch.publish("", queue)
    until(lambda: other.count(queue) == COUNT, "the messages that have a queue")
    for _ in range(COUNT):
        assert ch.wait("basic.return").body == BODY


@check
def requests_are_taken_before_their_direct_replies_are_read():
    ch, queue = channel(), new_queue()
    ch.consume("amq.rabbitmq.reply-to", no_ack=True)
    other.consume(queue, no_ack=True)
    for _ in range(COUNT):
        ch.publish("", queue, b"", {"reply_to": "amq.rabbitmq.reply-to"})
        send("", other.delivery().props["reply_to"], BODY)
    assert all(reply.body == BODY for reply in ch.deliveries(COUNT))


@check
def direct_replies_wait_for_an_amqp10_requester():
    session = amqp10_client.session_at(server.broker)
    narrow(session.peer.sock)
    source = Fields("source", dynamic=True, expiry_policy=Symbol("link-detach"),
                    capabilities=symbol_array("rabbitmq:volatile-queue"))
    replies = session.receiver(None, COUNT, source=source, snd_mode=amqp10_client.SETTLED)
    session.sender(None)  # After this round trip the broker has the credit.
    amqp10_client.session_at(server.broker).sender(replies.attach.source.address).put(*[BODY] * COUNT)
    assert all(replies.get().data == BODY for _ in range(COUNT))


def flood_until_warned(ch):
    """Returns how much output the broker keeps for a client that never reads."""
    raw = codec.method_frame(1, "basic.publish", routing_key="nowhere", mandatory=True) + codec.content_frames(1, BODY)
    warnings, sent = server.broker.log().count(NO_MEMORY), 0

    def is_warned():
        nonlocal sent
        sent = push(ch.c, raw, 1024 * MIB, 0.2, sent)
        return server.broker.log().count(NO_MEMORY) > warnings

    until(is_warned, "the warning", 60)
    port = ch.c.sock.getsockname()[1]
    (row,) = [row for row in connections() if row["peer_port"] == port]
    eq(row["state"], "flow")
    return row["send_pend"]


@check
def a_tenant_stays_below_its_max_bytes():
    tenant = Tenant(server.broker, 40 * MIB)
    ch = tenant.channel(None)
    assert 12 * MIB < flood_until_warned(ch) < 24 * MIB
    eq(tenant.usage()["limit_reached"], False)
    ch.c.close()


@check
def a_client_gets_an_eighth_of_the_watermark_and_gives_it_back():
    server.broker.halt()
    server.start()
    server.ctl("set_vm_memory_high_watermark", "absolute", "800MiB")
    for _ in range(2):
        ch = channel()
        assert 90 * MIB < flood_until_warned(ch) < 110 * MIB
        ch.c.close()
        until(lambda: not connections(), "the end of the connection")


@check
def the_broker_stops():
    server.__exit__(None)


main()
