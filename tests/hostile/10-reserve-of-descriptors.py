# SPDX-License-Identifier: Apache-2.0
# A lack of descriptors or threads refuses new clients and nothing else, and is over with its cause. timeout: 180
import contextlib
import http.client
import http.server
import json
import os
import re
import socket
import ssl
import subprocess
import threading

import amqp10_client
import backups
import mqtt_wire
import stomp_client
import stream_client
import streams
import wire
from amqp10_codec import message
from broker import free_port, open_files
from certificates import Authority
from configured import Configured
from durable import Node, Publisher, status
from guard import works
from harness import PATIENCE, TOKKI, check, eq, main, skip, until
from scarce import LIMIT, LOW_LIMIT, crowd, lowered, sockets_of
from websocket_client import WebSocket

if not TOKKI:
    skip("starts a TokkiMQ with few descriptors")

PLUGINS = (
    "[rabbitmq_management,rabbitmq_prometheus,rabbitmq_web_mqtt,rabbitmq_web_stomp,rabbitmq_stream,rabbitmq_shovel]."
)
PORT_KEYS = {
    "mqtt": "mqtt.listeners.tcp.1",
    "stomp": "stomp.listeners.tcp.1",
    "stream": "stream.listeners.tcp.1",
    "web_mqtt": "web_mqtt.tcp.port",
    "web_stomp": "web_stomp.tcp.port",
    "https": "management.ssl.port",
}
WAITS = b"the message store waits for a file descriptor"
# These fill two segments of the message store.
BODIES = streams.entries(0, 200, 10000)
authority = Authority()
certificate, key = authority.sign("localhost")


def start(wrapper=LOW_LIMIT, options=(), prepare=lambda broker: None):
    """Returns a node with every kind of listener, whose ports are in `node.ports`."""
    ports = {name: free_port() for name in PORT_KEYS}
    lines = [f"{PORT_KEYS[name]} = {port}" for name, port in ports.items()]
    lines += [f"management.ssl.certfile = {certificate}", f"management.ssl.keyfile = {key}"]
    lines += [f"management.tcp.port = {free_port()}"]
    ports["nodes"] = free_port()
    environment = {"RABBITMQ_DIST_PORT": str(ports["nodes"])}
    broker = Configured("\n".join(lines), plugins=PLUGINS, options=options, environment=environment, starts=False)
    broker.wrapper = list(wrapper)
    prepare(broker)
    broker.start()
    node = Node(own=broker)
    node.ports = {"amqp": broker.port, "http": broker.http_port(), "metrics": broker.http_port("metrics"), **ports}
    return node


def consume(ch, queue, count):
    tag = ch.consume(queue, no_ack=True)
    bodies = [delivery.body for delivery in ch.deliveries(count)]
    ch.rpc("basic.cancel", consumer_tag=tag)
    return bodies


def read_stream(ch, name, count):
    tag = streams.subscribe(ch, name, "first")
    bodies = [body for _, body in streams.receive(ch, count)]
    ch.rpc("basic.cancel", consumer_tag=tag)
    return bodies


def fill_and_restart(node):
    """Afterwards the queue `old` and the stream `past` have their messages on the disk only."""
    p = Publisher(node)
    p.ch.queue("old", exclusive=False, durable=True)
    p.put("old", *BODIES)
    p.put(streams.declare(p.ch, "past", segment=500000), *BODIES)
    until(lambda: len(streams.files(node.broker)) > 2, "the files of the stream")
    node.again()


def assert_unharmed(node):
    eq(status(node)["set_aside_messages"], 0)
    eq(re.findall(rb".*(?:\[error\]|damaged|Check the disk).*", node.broker.log()[node.broker.log_begin :]), [])
    works(node.broker.port)


@check
def no_listener_takes_the_reserve():
    with start() as node:
        p = Publisher(node)
        p.ch.queue("q", exclusive=False, durable=True)
        idle = sockets_of(node.broker.pid)
        for number, (name, port) in enumerate(node.ports.items(), 1):
            with crowd(node.broker, port):
                p.put("q", *BODIES[:110])
                eq(node.broker.ctl("-s", "list_queues", "messages").strip(), str(110 * number), name)
                assert open_files(node.broker.pid) < LIMIT - 40, name
            until(lambda: sockets_of(node.broker.pid) <= idle, f"the crowd of {name} has gone")
        assert b"file descriptor limit alarm set" in node.broker.log() and WAITS not in node.broker.log()
        assert_unharmed(node)


@check
def a_refused_https_client_raises_the_alarm():
    """It is accepted while clients have two descriptors left, and then needs two more."""
    with start() as node, contextlib.ExitStack() as clients:
        context = ssl._create_unverified_context()

        def is_answered():
            client = http.client.HTTPSConnection("127.0.0.1", node.ports["https"], context=context, timeout=PATIENCE)
            clients.callback(client.close)
            with contextlib.suppress(ConnectionError, ssl.SSLError):
                client.request("GET", "/api/overview")
                return bool(client.getresponse().read())

        while "descriptors" not in status(node)["alarms"]:
            clients.callback(wire.connect(port=node.broker.port).close)
        until(lambda: not is_answered(), "a refusal")
        until(lambda: b"file descriptor limit alarm set" in node.broker.log(), "the alarm in the log")
        clients.close()
        until(lambda: "descriptors" not in status(node)["alarms"], "the end of the alarm")


def publishers_of_each_protocol(node, ch):
    """Connects now. Each function publishes one body to the queue `q`, and waits for its confirm."""
    ch.bind("q", "amq.topic", "t")
    sender = amqp10_client.Session(amqp10_client.Peer(node.broker.port).sasl().open()).sender("/queues/q")
    mqtt = mqtt_wire.Client(node.ports["mqtt"])
    mqtt.connect()
    stomp = stomp_client.Client(stomp_client.dial(node.ports["stomp"])).login()
    web = stomp_client.Client(WebSocket(stomp_client.dial(node.ports["web_stomp"]), "v12.stomp")).login()
    return [
        lambda body: eq(sender.outcome(message(body, header={"durable": True})).kind, "accepted"),
        lambda body: mqtt.publish("t", body),
        lambda body: stomp.publish("/amq/queue/q", body, persistent="true"),
        lambda body: web.publish("/amq/queue/q", body, persistent="true"),
    ]


@check
def connected_clients_and_a_backup_are_served():
    with start() as node:
        fill_and_restart(node)
        p, ch = Publisher(node), node.channel()
        ch.queue("q", exclusive=False, durable=True)
        publishers = publishers_of_each_protocol(node, ch)
        native = stream_client.Client(stomp_client.dial(node.ports["stream"])).greet().authenticate().open()
        names = [streams.declare(ch, f"s{number}", segment=10000) for number in range(LIMIT + 20)]
        native.declare(names[0])
        with crowd(node.broker, node.ports["nodes"], node.ports["mqtt"]):
            for publish in publishers:
                for _ in range(3):
                    publish(b"x" * 400000)
            native.publish([b"native"])
            for name in names:  # There are more streams than descriptors, and the backup reads them all.
                p.send(name, *BODIES[:2])
            p.confirm()
            until(lambda: len(streams.files(node.broker)) > len(names), "the files of the streams")
            backups.back_up(node.broker, path := os.path.join(node.broker.directory, "backup"))
            eq(consume(ch, "old", len(BODIES)), BODIES)
            eq(read_stream(ch, "past", len(BODIES)), BODIES)
        counts = backups.counts(path)
        eq([counts[name] for name in ("old", "q", names[0], names[-1])], [len(BODIES), 12, 3, 2])
        assert WAITS not in node.broker.log()
        assert_unharmed(node)


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response_only(204)
        self.end_headers()


def shovel(name, **definition):
    value = {"src-uri": "amqp://", "src-queue": name, **{k.replace("_", "-"): v for k, v in definition.items()}}
    return {"component": "shovel", "vhost": "/", "name": name, "value": value}


@check
def shovels_count_as_clients():
    """A webhook that gets no descriptor has not used up its attempt."""
    receiver = http.server.HTTPServer(("127.0.0.1", 0), Receiver)
    receiver.bodies = []
    threading.Thread(target=receiver.serve_forever, daemon=True).start()
    with start() as node, socket.create_server(("127.0.0.1", 0), backlog=2 * LIMIT) as silent:
        p = Publisher(node)
        for queue in "q", "hook":
            p.ch.queue(queue, exclusive=False, durable=True)
        far, near = f"amqp://127.0.0.1:{silent.getsockname()[1]}", f"http://127.0.0.1:{receiver.server_port}"
        shovels = [shovel(f"s{number}", dest_uri=far, dest_queue="q") for number in range(LIMIT)]
        shovels.append(shovel("hook", dest_protocol="http", dest_uri=near, dest_max_attempts=1))
        node.broker.ctl("import_definitions", node.broker.write("shovels.json", json.dumps({"parameters": shovels})))
        until(lambda: b"Too many open files" in node.broker.log(), "a shovel is refused")
        with crowd(node.broker, node.broker.port):
            p.put("q", *BODIES)
            p.put("hook", "hello")
            until(lambda: b"this node has too many open files" in node.broker.log() or receiver.bodies, "the webhook")
            assert open_files(node.broker.pid) < LIMIT - 40
        silent.close()
        until(lambda: receiver.bodies == [b"hello"], "the webhook's request")
        assert WAITS not in node.broker.log()


@check
def the_limit_is_lowered_below_the_number_of_clients():
    with start(["prlimit", "--nofile=1024:1024"]) as node:
        fill_and_restart(node)
        p = Publisher(node)
        with crowd(node.broker, node.broker.port, size=400):
            until(lambda: sockets_of(node.broker.pid) > 400, "all clients are accepted")
            with lowered(node.broker, 128):
                p.put("old", *BODIES)
                eq(node.broker.ctl("-s", "list_queues", "name", "messages").split()[:2], ["old", "400"])
                eq(consume(p.ch, "old", 2 * len(BODIES)), 2 * BODIES)
                eq(read_stream(p.ch, "past", len(BODIES)), BODIES)
        assert_unharmed(node)


def ask_for_everything(node):
    """Returns a publisher, a consumer and a reader of the stream, whose work needs files to be opened."""
    p, consumer, reader = Publisher(node), node.channel(), node.channel()
    p.ch.queue("new", exclusive=False, durable=True)

    def begin():
        consumer.consume("old")
        streams.subscribe(reader, "past", "first")
        p.send("new", *BODIES)
        until(lambda: WAITS in node.broker.log() or not node.broker.alive(), "the store waits")

    return begin, p, consumer, reader


@check
def without_any_descriptor_the_stores_wait():
    with start() as node:
        fill_and_restart(node)
        begin, p, consumer, reader = ask_for_everything(node)
        with lowered(node.broker, 3):
            begin()
        p.confirm()
        eq([delivery.body for delivery in consumer.deliveries(len(BODIES))], BODIES)
        eq([body for _, body in streams.receive(reader, len(BODIES))], BODIES)
        eq(consume(p.ch, "new", len(BODIES)), BODIES)
        assert_unharmed(node)


def call_every_listener(node):
    """Each of them then tries to accept, and meets the lack of descriptors."""
    after_restart = {"http": node.broker.http_port(), "metrics": node.broker.http_port("metrics")}
    for port in (node.ports | after_restart).values():
        socket.create_connection(("127.0.0.1", port)).close()
    with socket.socket(socket.AF_UNIX) as tool:
        tool.connect(os.path.join(node.broker.data, "admin.sock"))


@check
def without_any_descriptor_a_stop_ends_and_loses_nothing():
    no_leak_check = f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:detect_leaks=0"  # That needs descriptors.
    with start(["env", no_leak_check, *LOW_LIMIT]) as node:
        fill_and_restart(node)
        begin, *_ = ask_for_everything(node)
        with lowered(node.broker, 3):
            call_every_listener(node)
            begin()
            node.forget()
            node.broker.process.terminate()
            assert node.broker.process.wait(4 * PATIENCE) in (0, 1)  # 1: it has given up what was not confirmed.
        assert b"quarantined" not in node.broker.log()
        ch = node.up()
        eq((consume(ch, "old", len(BODIES)), read_stream(ch, "past", len(BODIES))), (BODIES, BODIES))


@check
def threads_that_cannot_be_made_are_tried_again():
    user = 50000 + os.getpid() % 10000  # The limit counts all threads of a user, and does not hold for root.
    as_user = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]
    if subprocess.run([*as_user, os.environ["TOKKI_BIN"], "--version"], capture_output=True).returncode != 0:
        skip("threads_that_cannot_be_made_are_tried_again needs to run the broker as another user")

    def hand_over(broker):
        subprocess.run(["chown", "-R", f"{user}:{user}", broker.directory, authority.directory], check=True)

    @contextlib.contextmanager
    def few_threads(most, complaint, needs_none=lambda: False):
        """Ends when the broker has logged `complaint`, or has done its work without a new thread."""
        limit = [*as_user, "prlimit", f"--pid={node.broker.pid}"]
        usual = subprocess.check_output([*limit, "--nproc", "--output=SOFT", "--noheadings"], text=True).strip()
        subprocess.run([*limit, f"--nproc={most}:"], check=True)
        yield
        until(lambda: complaint in node.broker.log() or needs_none(), complaint)
        subprocess.run([*limit, f"--nproc={usual}:"], check=True)

    with start(as_user, ["--queue-memory", "6MiB"], hand_over) as node:
        p = Publisher(node)
        p.ch.queue("transient", exclusive=False)
        with few_threads(1, b"a connection of a tool or an HTTP client is closed"):
            node.broker.ctl("status", code=69)
        # The store for transient messages needs three threads, and has to end the first one again.
        with few_threads(len(os.listdir(f"/proc/{node.broker.pid}/task")) + 1, b"cannot page transient messages"):
            p.put("transient", *6 * BODIES, delivery_mode=1)
        until(
            lambda: p.ch.count("transient") and status(node).get("spill_bytes", 0) > 2 << 20,
            "transient messages are paged",
        )
        eq(consume(p.ch, "transient", 6 * len(BODIES)), 6 * BODIES)
        fill_and_restart(node)
        reader = node.channel()

        def has_deliveries():
            """Chunks that the stop had not copied to the stream's files yet are served from memory."""
            reader.rpc("channel.flow", active=True)
            return any(method.channel == reader.number for method in reader.c.methods)

        with few_threads(1, b"cannot start a thread for the files of streams", has_deliveries):
            streams.subscribe(reader, "past", "first")
        eq([body for _, body in streams.receive(reader, len(BODIES))], BODIES)


main()
