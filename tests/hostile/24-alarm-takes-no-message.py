# SPDX-License-Identifier: Apache-2.0
# During an alarm no protocol takes a message: not the first of a connection, nor one from a socket that closes.
# timeout: 120
import socket

import amqp10_client
import codec
import mqtt_wire
import stomp_client
import stream_client
from broker import free_port
from harness import TOKKI, check, connect, eq, main, skip, until
from management import Api

if not TOKKI:
    skip("starts a TokkiMQ with all protocols")

MQTT_PORT, STREAM_PORT = free_port(), free_port()
LARGE = 300_000  # more than one frame, and more than a publish that is taken in place
GIVEN_UP = b"the messages that it sent during the alarm were not accepted"
ALARMS = {
    "disk": ("set_disk_free_limit", "1000000GB", "1MB"),
    "memory": ("set_vm_memory_high_watermark", "0", "0.4"),
}


class Site(stomp_client.Server):
    """A broker on which the messages of all protocols reach the queue "q", but for those of the stream "s"."""

    def __init__(self, resource="disk"):
        super().__init__(
            f"mqtt.listeners.tcp.1 = {MQTT_PORT}",
            f"stream.listeners.tcp.1 = {STREAM_PORT}",
            plugins="rabbitmq_management,rabbitmq_stomp,rabbitmq_mqtt,rabbitmq_stream,rabbitmq_shovel_management",
        )
        self.command, self.on, self.off = ALARMS[resource]
        self.api, self.watcher = Api(self.broker.http_port()), self.amqp()
        self.watcher.bind(self.watcher.queue("q", exclusive=False, durable=True), "amq.topic", "#")
        self.watcher.queue("s", exclusive=False, durable=True, arguments={"x-queue-type": "stream"})

    def set_alarm(self):
        self.ctl(self.command, self.on)
        until(lambda: self.api.send("GET", "/health/checks/alarms")[0] == 503, "the alarm")

    def clear_alarm(self):
        self.ctl(self.command, self.off)

    def await_blocked(self, count):
        until(lambda: self.ctl("list_connections", "state").count("blocked") == count, f"{count} blocked connections")

    def taken(self):
        return self.watcher.count("q") + self.watcher.count("s")


def by_amqp(site, body):
    ch = site.amqp()
    return ch.c.sock, lambda: ch.publish("", "q", body)


def by_stomp(site, body):
    client = site.client()
    return client.sock, lambda: client.send("SEND", body, destination="/amq/queue/q", content_length=len(body))


def by_mqtt(site, body):
    client = mqtt_wire.Client(MQTT_PORT).connect()
    return client.socket, lambda: client.write(client.publish_packet("t", body))


def by_stream_protocol(site, body):
    client = stream_client.Client(stomp_client.dial(STREAM_PORT)).greet().authenticate().open()
    client.declare("s")
    return client.sock, lambda: client.send_entries([stream_client.entry(body)])


def by_amqp10(site, body):
    """It ignores that its credit is taken back, like a sender whose message is on the way already."""
    session = amqp10_client.session_at(site.broker)
    link = amqp10_client.Sender(session, "/queues/q")
    return session.peer.sock, lambda: link.transfer(body, settled=True)


PROTOCOLS = by_amqp, by_stomp, by_mqtt, by_stream_protocol, by_amqp10


def publishers(site, body):
    made = [protocol(site, body) for protocol in PROTOCOLS]
    for sock, _ in made:  # a publisher that is not read must still be able to write its message
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * LARGE)
    return made


@check
def messages_wait_for_the_end_of_the_alarm():
    for resource in ALARMS:
        with Site(resource) as site:
            made = publishers(site, b"from before") + publishers(site, bytes(LARGE))
            site.set_alarm()
            made += publishers(site, b"of a new connection")
            for _, publish in made:
                publish()
            site.await_blocked(len(made))
            message = {"routing_key": "t", "properties": {}, "payload": "", "payload_encoding": "string"}
            site.api.post("/exchanges/%2F/amq.topic/publish", message, 503)
            eq(site.taken(), 0, resource)
            site.clear_alarm()
            until(lambda: site.taken() == len(made), "all messages")


@check
def a_blocked_connection_keeps_little_input():
    """What it keeps counts as used memory, so a full read of each of many publishers made the alarm last for ever."""
    with Site() as site:
        site.set_alarm()
        made = [protocol(site, bytes(LARGE)) for protocol in (by_amqp, by_mqtt, by_stream_protocol)]
        for sock, publish in made:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * LARGE)
            publish()
        site.await_blocked(3)
        read = [int(number) for number in site.ctl("list_connections", "recv_oct").split()]
        assert len(read) == 4 and max(read) < 16_000, read


@check
def a_socket_that_closes_brings_nothing_in():
    with Site() as site:
        site.set_alarm()
        made = publishers(site, b"and gone")
        for sock, publish in made:
            publish()
            sock.shutdown(socket.SHUT_WR)
        until(lambda: site.broker.log().count(GIVEN_UP) == len(made), "a line in the log for each")
        until(lambda: len(site.api.get("/connections")) == 1, "the end of their connections")
        eq(site.taken(), 0)


@check
def a_commit_waits_only_when_it_has_messages():
    with Site() as site:
        ch, without_messages, stomp = site.amqp(), site.amqp(), site.client()
        for one in ch, without_messages:
            one.rpc("tx.select")
        ch.publish("", "q", b"1")
        ch.count("q")
        stomp.call("BEGIN", transaction="t")
        stomp.send("SEND", b"2", destination="/amq/queue/q", transaction="t")
        stomp.call("BEGIN", transaction="empty")
        site.set_alarm()
        without_messages.rpc("tx.commit")
        stomp.call("COMMIT", transaction="empty")
        ch.send("tx.commit")
        stomp.send("COMMIT", transaction="t")
        site.await_blocked(2)
        eq(site.taken(), 0)
        site.clear_alarm()
        ch.wait("tx.commit-ok")
        until(lambda: site.taken() == 2, "both messages")


@check
def what_precedes_a_publish_is_handled():
    with Site() as site:
        site.set_alarm()
        c = connect(port=site.broker.port)
        ch = c.channel()
        publish = codec.method_frame(1, "basic.publish", routing_key="q") + codec.content_frames(1, b"")
        c.write(codec.method_frame(1, "confirm.select") + publish)
        ch.wait("confirm.select-ok")
        c.wait(0, "connection.blocked")
        site.clear_alarm()
        ch.confirms(1)


@check
def an_amqp10_receiver_goes_on_beside_a_rejected_sender():
    with Site() as site:
        session = amqp10_client.session_at(site.broker)
        link = session.sender("/queues/q").put(b"from before")
        site.set_alarm()
        link.wait("flow", credit=0)
        for body in b"on its way", bytes(LARGE):
            outcome = link.outcome(body)
            eq((outcome.kind, outcome.error.condition), ("rejected", "amqp:resource-limit-exceeded"))
        eq(site.taken(), 1)
        receiver = session.receiver("/queues/q")
        session.settle(receiver.get())
        until(lambda: set(site.ctl("list_queues", "messages").split()) == {"0"}, "the acknowledgement")
        site.clear_alarm()
        assert link.wait("flow").credit > 0
        link.put(bytes(LARGE))
        eq(receiver.get().data, bytes(LARGE))


@check
def a_will_waits_until_the_alarm_ends_or_its_client_comes_back():
    with Site() as site:
        site.set_alarm()
        for name in "gone", "back":
            mqtt_wire.Client(MQTT_PORT).connect(name, will=("t", name, 1, False, {})).drop()
        until(lambda: len(site.api.get("/connections")) == 1, "the end of their connections")
        eq(site.taken(), 0)
        mqtt_wire.Client(MQTT_PORT).connect("back").disconnect()
        eq(until(lambda: site.watcher.get("q"), "the will").body, b"back")
        eq(site.taken(), 0)
        site.clear_alarm()
        eq(until(lambda: site.watcher.get("q"), "the will").body, b"gone")
        eq(site.taken(), 0)


@check
def a_client_that_keeps_coming_back_cannot_fill_the_disk_with_wills():
    with Site() as site:
        for alarms in 1, 2:
            site.set_alarm()
            for _ in range(40):
                mqtt_wire.Client(MQTT_PORT).connect("flapping", will=("t", "x" * 60_000, 1, False, {})).drop()
            mqtt_wire.Client(MQTT_PORT).connect("flapping").disconnect()
            until(lambda count=17 * alarms: site.taken() == count, "1 MiB of wills")
            site.clear_alarm()
            until(lambda: site.api.send("GET", "/health/checks/alarms")[0] == 200, "the end of the alarm")
        eq(site.taken(), 34)
        until(lambda: b"an MQTT will was dropped" in site.broker.log(), "the line in the log")


@check
def a_running_shovel_stops():
    with Site() as site:
        site.watcher.queue("in", exclusive=False)
        site.watcher.publish("", "in", b"late")
        site.watcher.count("in")
        site.ctl("pause_queue", "in")
        shovel = {"src-uri": "amqp://", "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "q"}
        site.api.put("/parameters/shovel/%2F/one", {"value": {**shovel, "ack-mode": "no-ack"}})
        until(lambda: [row["state"] for row in site.api.get("/shovels")] == ["running"], "the shovel")
        site.set_alarm()
        site.await_blocked(1)
        site.ctl("resume_queue", "in")
        eq(site.taken(), 0)
        site.clear_alarm()
        until(lambda: site.taken() == 1, "the message")


main()
