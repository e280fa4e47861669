# SPDX-License-Identifier: Apache-2.0
# During an alarm no protocol takes a message: not the first of a connection, nor one from a socket that closes.
# All of them are taken when the alarm ends. Only AMQP 1.0 messages that had credit pass, within an allowance.
# timeout: 150
import concurrent.futures
import contextlib
import os
import resource
import socket
import struct

import amqp10_client
import codec
import mqtt_wire
import stomp_client
import stream_client
from broker import free_port
from harness import TOKKI, check, connect, eq, main, skip, until
from management import Api
from tenants import MIB, Tenant, fill

if not TOKKI:
    skip("starts a TokkiMQ with all protocols")

MQTT_PORT, STREAM_PORT = free_port(), free_port()
LARGE = 300_000  # more than one frame, and more than a publish that is taken in place
GIVEN_UP = b"the messages that it sent during the alarm were not accepted"
DEPARTED = b"a blocked publisher has closed its connection"
ALARMS = {
    "disk": ("set_disk_free_limit", "1000000GB", "1MB"),
    "memory": ("set_vm_memory_high_watermark", "0", "0.4"),
}


class Site(stomp_client.Server):
    """A broker on which the messages of all protocols reach the queue "q", but for those of the stream "s"."""

    def __init__(self, alarm="disk", *settings):
        super().__init__(
            *settings,
            f"mqtt.listeners.tcp.1 = {MQTT_PORT}",
            f"stream.listeners.tcp.1 = {STREAM_PORT}",
            plugins="rabbitmq_management,rabbitmq_stomp,rabbitmq_mqtt,rabbitmq_stream,rabbitmq_shovel_management",
        )
        self.command, self.on, self.off = ALARMS[alarm]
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
    """This client sends without credit."""
    session = amqp10_client.session_at(site.broker)
    link = amqp10_client.Sender(session, "/queues/q")
    return session.peer.sock, lambda: link.use_up_credit().transfer(body, settled=True)


PROTOCOLS = by_amqp, by_stomp, by_mqtt, by_stream_protocol, by_amqp10


def publishers(site, body):
    made = [protocol(site, body) for protocol in PROTOCOLS]
    for sock, _ in made:  # a publisher that is not read must still be able to write its message
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * LARGE)
    return made


@check
def messages_wait_for_the_end_of_the_alarm():
    for alarm in ALARMS:
        with Site(alarm) as site:
            made = publishers(site, b"from before") + publishers(site, bytes(LARGE))
            site.set_alarm()
            made += publishers(site, b"of a new connection")
            for _, publish in made:
                publish()
            site.await_blocked(len(made))
            message = {"routing_key": "t", "properties": {}, "payload": "", "payload_encoding": "string"}
            site.api.post("/exchanges/%2F/amq.topic/publish", message, 503)
            eq(site.taken(), 0, alarm)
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


def close(sock):
    """Some clients have a file on their socket, which would keep it open."""
    os.close(sock.detach())


def reset(sock):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    close(sock)


def await_departed(site, count):
    until(lambda: site.broker.log().count(DEPARTED) == count, f"{count} publishers that have left")


@check
def what_a_client_wrote_before_it_left_is_taken_when_the_alarm_ends():
    """Each socket holds more than the broker reads at once."""
    with Site() as site:
        site.set_alarm()
        ways = (lambda sock: sock.shutdown(socket.SHUT_WR), close, reset)
        made = [(way, *each) for way in ways for each in publishers(site, bytes(3000))]
        for _, _, publish in made:
            for _ in range(5):
                publish()
        site.await_blocked(len(made))
        for way, sock, _ in made:
            way(sock)
        await_departed(site, len(made))
        eq(site.taken(), 0)
        site.clear_alarm()
        until(lambda: site.taken() == 5 * len(made), "all messages")
        until(lambda: len(site.api.get("/connections")) == 1, "the end of their connections")
        assert GIVEN_UP not in site.broker.log()


@check
def a_drain_or_a_disabled_plugin_keeps_what_a_client_wrote_before_it_left():
    with Site() as site:
        site.set_alarm()
        for _, publish in (made := publishers(site, b"kept")):
            publish()
        site.await_blocked(len(made))
        for sock, _ in made:
            close(sock)
        await_departed(site, len(made))
        site.ctl("disable", "rabbitmq_mqtt", "rabbitmq_stomp", "rabbitmq_stream", tool="rabbitmq-plugins")
        site.ctl("drain", tool="rabbitmq-upgrade")
        site.clear_alarm()
        site.ctl("revive", tool="rabbitmq-upgrade")
        site.watcher = site.amqp()
        until(lambda: site.taken() == len(made), "all messages")


@check
def megabytes_are_kept_only_for_a_client_without_confirms():
    """The other one has no confirm for them, so it sends them again."""
    with open("/proc/sys/net/core/rmem_max") as limit:
        if int(limit.read()) < 4 << 20:
            skip("net.core.rmem_max does not let a socket hold megabytes")
    with Site("disk", f"tcp_listen_options.recbuf = {4 << 20}") as site:
        plain, confirming, small, stuck = (site.amqp() for _ in range(4))
        for ch in confirming, small, stuck:
            ch.rpc("confirm.select")
        site.set_alarm()
        for ch, body in (plain, b"p" * (2 << 20)), (confirming, b"c" * (2 << 20)), (small, b"s"):
            ch.publish("", "q", body)
        stuck.publish("", "q")
        stuck.c.sock.settimeout(0.5)  # This one writes until its socket is full, so the node does not see its end.
        with contextlib.suppress(TimeoutError):
            while True:
                stuck.c.sock.sendall(bytes(1 << 20))
        site.await_blocked(4)
        for ch in plain, confirming, small:
            ch.c.sock.shutdown(socket.SHUT_WR)
        with contextlib.suppress(TimeoutError):
            stuck.c.sock.recv(4096)  # With unread bytes, the close would be a reset.
        close(stuck.c.sock)
        await_departed(site, 2)
        until(lambda: site.broker.log().count(b"it awaited confirms were not accepted") == 2, "two warnings")
        site.clear_alarm()
        until(lambda: len(site.api.get("/connections")) == 1, "the end of their connections")
        eq(sorted(site.watcher.get("q").body[:1] for _ in range(site.taken())), [b"p", b"s"])


@check
def a_request_with_direct_reply_to_outlives_its_client():
    with Site() as site:
        ch = site.amqp()
        ch.consume("amq.rabbitmq.reply-to", no_ack=True)
        site.set_alarm()
        ch.publish("", "q", b"request", {"reply_to": "amq.rabbitmq.reply-to"})
        ch.publish("", "q", b"next")
        site.await_blocked(1)
        close(ch.c.sock)
        await_departed(site, 1)
        site.clear_alarm()
        until(lambda: site.taken() == 2, "both messages")


@check
def a_script_that_never_reads_loses_nothing():
    with Site() as site:
        site.set_alarm()
        frames = b"CONNECT\nlogin:guest\npasscode:guest\n\n\0" + b"SEND\ndestination:/amq/queue/q\n\nx\0" * 500
        with socket.create_connection(("127.0.0.1", site.port)) as sock:
            sock.sendall(frames + b"DISCONNECT\n\n\0")
        await_departed(site, 1)
        site.clear_alarm()
        until(lambda: site.taken() == 500, "all messages")


def queue_rows(site):
    rows = site.api.get("/queues")
    return {row["name"]: (row["messages_ready"], row["messages_unacknowledged"], row["consumers"]) for row in rows}


@check
def only_the_publishes_of_a_client_that_left_wait():
    """Its acknowledgement comes behind a publish, so it is too late. It must not cost the publish after it."""
    with Site() as site:
        for name in "amqp", "stomp", "amqp10":
            site.watcher.publish("", site.watcher.queue(name, exclusive=False), b"job")
        ch, stomp, session = site.amqp(), site.client(), amqp10_client.session_at(site.broker)
        ch.queue("own", exclusive=True)
        ch.consume("amqp")
        job = ch.delivery()
        stomp.call("SUBSCRIBE", destination="/amq/queue/amqp", id="second", ack="client")
        stomp.call("SUBSCRIBE", destination="/amq/queue/stomp", id="1", ack="client")
        stomp_job = stomp.message()
        session.receiver("/queues/amqp10").get()
        link = amqp10_client.Sender(session, "/queues/q")
        mqtt = mqtt_wire.Client(MQTT_PORT).connect("device")
        mqtt.subscribe("commands", 1)
        reader = stream_client.Client(stomp_client.dial(STREAM_PORT)).greet().authenticate().open()
        reader.declare("s")
        reader.subscribe("s")
        site.set_alarm()
        ch.publish("", "q")
        ch.ack(job.delivery_tag)
        ch.publish("", "q")
        stomp.send("SEND", destination="/amq/queue/q")
        stomp.send("ACK", id=stomp_job["ack"])
        stomp.send("SEND", destination="/amq/queue/q")
        link.use_up_credit().transfer(b"", settled=True)
        mqtt.write(mqtt.publish_packet("t", b""))
        reader.send_entries([stream_client.entry(b"x")])
        site.await_blocked(5)
        for sock in stomp.sock, ch.c.sock, session.peer.sock, mqtt.socket, reader.sock:
            close(sock)
        released = {"amqp": (1, 0, 0), "stomp": (1, 0, 0), "amqp10": (1, 0, 0), "q": (0, 0, 0), "s": (0, 0, 0)}
        until(lambda: queue_rows(site) == released, "deliveries that are back, no consumer and no exclusive queue")
        mqtt_wire.Client(MQTT_PORT).connect("device").disconnect()
        site.clear_alarm()
        until(lambda: queue_rows(site) == {**released, "q": (6, 0, 0), "s": (1, 0, 0)}, "all messages")


@check
def the_transaction_of_a_client_that_left_counts_whole_or_not_at_all():
    with Site() as site:
        site.watcher.publish("", site.watcher.queue("jobs", exclusive=False), b"job")
        eq(site.watcher.count("jobs"), 1)
        worker, sender = site.amqp(), site.amqp()
        for ch, body in (worker, b"result"), (sender, b"alone"):
            ch.rpc("tx.select")
            ch.publish("", "q", body)
            ch.count("q")
        worker.ack(worker.get("jobs", no_ack=False).delivery_tag)
        site.set_alarm()
        for ch in worker, sender:
            ch.send("tx.commit")
        site.await_blocked(2)
        for ch in worker, sender:
            ch.c.sock.close()
        until(lambda: site.watcher.count("jobs") == 1, "the job")
        site.clear_alarm()
        until(lambda: len(site.api.get("/connections")) == 1, "the end of their connections")
        eq((site.taken(), site.watcher.get("q").body), (1, b"alone"))


@check
def a_disconnect_behind_a_blocked_publish_drops_the_will():
    with Site() as site:
        client = mqtt_wire.Client(MQTT_PORT).connect("polite", will=("t", "will", 1, False, {}))
        site.set_alarm()
        client.write(client.publish_packet("t", b"reading") + b"\xe0\0")
        site.await_blocked(1)
        client.drop()
        await_departed(site, 1)
        site.clear_alarm()
        until(lambda: len(site.api.get("/connections")) == 1, "the end of its connection")
        mqtt_wire.Client(MQTT_PORT).connect("polite").disconnect()  # a will would be published before this
        eq((site.taken(), site.watcher.get("q").body), (1, b"reading"))


@check
def clients_that_left_are_limited_and_keep_nobody_out():
    with Site() as site:
        resource.prlimit(site.broker.pid, resource.RLIMIT_NOFILE, (400, 400))
        site.ctl("set_vhost_limits", '{"max-connections": 3}')
        site.set_alarm()
        for count in range(1, 103):
            sock, publish = by_amqp(site, b"cron")
            publish()
            sock.close()
            until(lambda count=count: site.broker.log().count(DEPARTED) + site.broker.log().count(GIVEN_UP) == count)
        eq(site.broker.log().count(GIVEN_UP), 2)
        site.clear_alarm()
        until(lambda: site.taken() == 100, "the messages of as many clients as a quarter of the open files")


@check
def a_full_vhost_leaves_room_for_the_clients_that_left_another():
    with Site() as site:
        resource.prlimit(site.broker.pid, resource.RLIMIT_NOFILE, (240, 240))  # This leaves room for 60.
        first, second = tenants = [Tenant(site.broker) for _ in range(2)]
        queues = {tenant: tenant.queue() for tenant in tenants}
        fillers = {tenant: tenant.channel() for tenant in tenants}  # These stay connected.
        for tenant in tenants:
            fill(fillers[tenant], "", queues[tenant])
        for count, tenant in enumerate([first] * 31 + [second], 1):
            ch = tenant.channel(None)
            ch.publish("", queues[tenant], "cron")
            ch.c.wait(0, "connection.blocked")
            ch.c.sock.close()
            until(lambda count=count: site.broker.log().count(DEPARTED) + site.broker.log().count(GIVEN_UP) == count)
        eq(site.broker.log().count(GIVEN_UP), 1)
        second.set_limit(-1)
        ch = second.channel(None)
        until(lambda: b"cron" in [got.body for got in iter(lambda: ch.get(queues[second]), None)], "its message")


@check
def a_stop_says_that_it_drops_the_messages_of_a_client_that_left():
    with Site() as site:
        site.set_alarm()
        for sock, publish in publishers(site, b"and gone"):
            publish()
            sock.shutdown(socket.SHUT_WR)
        await_departed(site, len(PROTOCOLS))
        eq(site.broker.halt(), [])
        eq(site.broker.log().count(GIVEN_UP), len(PROTOCOLS))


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
def amqp10_messages_in_transit_pass_and_receivers_go_on():
    """A blocking client learns only after its next send that its credit is gone."""
    for alarm in ALARMS:
        with Site(alarm) as site:
            session = amqp10_client.session_at(site.broker)
            link, receiver = session.sender("/queues/q"), session.receiver("/queues/q")
            site.set_alarm()
            link.wait("flow", credit=0)
            for body in b"small", bytes(LARGE):
                link.transfer(body, settled=True)
                link.put(body)
                for got in receiver.get(), receiver.get():
                    eq(got.data, body)
                    session.settle(got)
            until(lambda: queue_rows(site)["q"] == (0, 0, 1), "the acknowledgements")


def senders_beside_receivers(site, address, **fields):
    """With a receiver on the connection, a message beyond the allowance is soon rejected."""
    sessions = [amqp10_client.session_at(site.broker, **fields) for _ in range(4)]
    for session in sessions:
        session.receiver(session.queue(), 0)
    return [session.sender(address) for session in sessions]


def bytes_accepted_in_alarm(links):
    def send_until_rejected(link):
        link.wait("flow", credit=0)
        return next(sent for sent in range(0, 10 * MIB, 50_000) if link.outcome(bytes(50_000)).kind == "rejected")

    with concurrent.futures.ThreadPoolExecutor(len(links)) as threads:
        return list(threads.map(send_until_rejected, links))


@check
def amqp10_senders_share_an_allowance_that_counts_copies_and_is_renewed():
    with Site("memory") as site:
        site.on = "0.000001"  # The allowance is then 4 MiB.
        site.watcher.bind("s", "amq.topic", "#")
        for address, copies in ("/queues/q", 1), ("/exchanges/amq.topic/t", 2):
            links = senders_beside_receivers(site, address)
            site.set_alarm()
            stored = [copies * each for each in bytes_accepted_in_alarm(links)]
            assert 2 * MIB < sum(stored) < 4.2 * MIB and max(stored) < 2.1 * MIB, stored
            site.clear_alarm()


@check
def amqp10_messages_in_transit_exceed_max_bytes_by_one_allowance():
    with Site() as site:
        tenant = Tenant(site.broker)
        links = senders_beside_receivers(site, f"/queues/{tenant.queue()}", hostname=f"vhost:{tenant.name}")
        tenant.set_limit(0)
        accepted = sum(bytes_accepted_in_alarm(links))
        assert 0.9 * MIB < accepted < 1.2 * MIB, accepted


@check
def an_unsettled_amqp10_message_outlasts_a_short_alarm():
    with Site() as site:
        session = amqp10_client.session_at(site.broker)
        session.peer.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * LARGE)
        for taken, body in enumerate((b"small", bytes(LARGE))):
            link = session.sender("/queues/q")
            site.set_alarm()
            link.wait("flow", credit=0)
            number = link.use_up_credit().transfer(body)
            site.await_blocked(1)
            eq(site.taken(), taken)
            site.clear_alarm()
            eq(session.wait("disposition", first=number).state.kind, "accepted")
            assert link.wait("flow").credit > 0


@check
def a_waiting_amqp10_message_holds_up_no_request_and_no_settled_message():
    with Site() as site:
        asking, leaving = (amqp10_client.session_at(site.broker).sender("/queues/q") for _ in range(2))
        asking.session.count("/queues/q")
        site.set_alarm()
        for link in asking, leaving:
            link.wait("flow", credit=0)
            link.use_up_credit().transfer(b"declined")
        eq(asking.session.count("/queues/q"), 0)
        leaving.transfer(b"settled", settled=True)
        close(leaving.session.peer.sock)
        await_departed(site, 1)
        site.clear_alarm()
        until(site.taken, "the settled message")
        eq(site.watcher.drain("q"), ["settled"])


@check
def an_amqp10_receiver_goes_on_beside_a_rejected_sender():
    with Site() as site:
        session = amqp10_client.session_at(site.broker)
        link = session.sender("/queues/q").put(b"from before")
        receiver = session.receiver("/queues/q", 0)
        site.set_alarm()
        link.wait("flow", credit=0)
        number = link.transfer(bytes(3 * MIB))  # This is too large to pass.
        for outcome in session.wait("disposition", first=number).state, link.outcome(bytes(LARGE)):
            eq((outcome.kind, outcome.error.condition), ("rejected", "amqp:resource-limit-exceeded"))
        eq(site.taken(), 1)
        session.settle(receiver.flow(100).get())
        until(lambda: set(site.ctl("list_queues", "messages").split()) == {"0"}, "the acknowledgement")
        site.clear_alarm()
        assert link.wait("flow").credit > 0
        link.put(bytes(LARGE))
        eq(receiver.get().data, bytes(LARGE))


@check
def beyond_half_a_megabyte_a_will_waits_until_the_alarm_ends_or_its_client_comes_back():
    with Site() as site:
        site.set_alarm()
        for name in *"12345678", "gone", "back":
            mqtt_wire.Client(MQTT_PORT).connect(name, will=("t", name.ljust(60_000), 1, False, {})).drop()
            if name.isdigit():
                eq(until(lambda: site.watcher.get("q"), "the will").body.strip(), name.encode())
        until(lambda: len(site.api.get("/connections")) == 1, "the end of their connections")
        eq(site.taken(), 0)
        mqtt_wire.Client(MQTT_PORT).connect("back").disconnect()
        eq(until(lambda: site.watcher.get("q"), "the will").body.strip(), b"back")
        eq(site.taken(), 0)
        site.clear_alarm()
        eq(until(lambda: site.watcher.get("q"), "the will").body.strip(), b"gone")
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
