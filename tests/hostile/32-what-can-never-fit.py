# SPDX-License-Identifier: Apache-2.0
# A message or transaction that can never fit into memory is refused, and the other publishers go on. timeout: 600
import contextlib
import json
import socket
import threading
import time
from collections.abc import Callable, Iterator

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
import streams
from broker import free_port
from durable import PERSISTENT
from harness import PATIENCE, SANITIZED, TOKKI, check, codec, eq, main, skip, until
from links import Site, keys, start_ours

if not TOKKI or SANITIZED:
    skip("needs a TokkiMQ whose resident size follows what it holds")

MQTT_PORT, STREAM_PORT = free_port(), free_port()
HUGE = 120_000_000
REASON = b"do not fit into memory"
SETTINGS = (
    "vm_memory_high_watermark.absolute = 70MB",
    "total_memory_available_override_value = 100MB",
    f"stomp.max_frame_size = {2 * HUGE}",
    f"mqtt.listeners.tcp.1 = {MQTT_PORT}",
    f"stream.listeners.tcp.1 = {STREAM_PORT}",
)


@contextlib.contextmanager
def small_node(refusals: int | None = 1) -> Iterator[stomp_client.Server]:
    """A bystander keeps its confirmed message and its open transaction."""
    with stomp_client.Server(*SETTINGS, plugins="rabbitmq_stomp,rabbitmq_mqtt,rabbitmq_stream") as server:
        ch = server.amqp()
        ch.queue("q", exclusive=False, durable=True)
        streams.append(ch, "q", [b"confirmed"], PERSISTENT)
        ch.rpc("tx.select")
        ch.publish("", "q", bytes(1_000_000))
        eq(ch.count("q"), 1)
        yield server
        ch.rpc("tx.commit")
        streams.append(server.amqp(), "q", [b"later"], PERSISTENT)
        eq(ch.count("q"), 3)
        until(lambda: refusals in (None, server.broker.log().count(REASON)), "a log line for each refusal")


def is_refused(sock: socket.socket, send: Callable[[], object]) -> None:
    def send_until_closed() -> None:
        with contextlib.suppress(OSError):
            send()

    sock.settimeout(4 * PATIENCE)
    threading.Thread(target=send_until_closed, daemon=True).start()
    answer = b""
    while REASON not in answer:
        more = sock.recv(65536)
        assert more, f"closed without the reason: {answer[-300:]!r}"
        answer += more
    sock.close()


def publish_frames(pieces: int, size: int) -> bytes:
    head = codec.method_frame(1, "basic.publish", routing_key="q") + codec.header_frame(1, pieces * size)
    return head + codec.frame(codec.BODY, 1, bytes(size)) * pieces


@check
def an_amqp_message():
    with small_node() as server:
        sock = server.amqp().c.sock
        is_refused(sock, lambda: sock.sendall(publish_frames(HUGE // 100_000, 100_000)))


@check
def an_amqp_transaction():
    with small_node() as server:
        ch = server.amqp()
        ch.rpc("tx.select")
        is_refused(ch.c.sock, lambda: ch.c.sock.sendall(publish_frames(1, 200) * (HUGE // 200)))


@check
def a_stomp_transaction():
    with small_node() as server:
        client = server.client()
        client.send("BEGIN", transaction="t")
        frame = stomp_client.frame("SEND", b"x" * 10_000, destination="/amq/queue/q", transaction="t")
        is_refused(client.sock, lambda: client.sock.sendall(frame * (HUGE // 10_000)))


@check
def an_mqtt_message():
    with small_node():
        client = mqtt_wire.Client(MQTT_PORT).connect()
        is_refused(client.socket, lambda: client.write(client.publish_packet("t", bytes(HUGE))))


@check
def a_stream_entry():
    with small_node() as server:
        client = stream_client.Client(stomp_client.dial(STREAM_PORT)).greet().authenticate().open()
        client.declare(streams.declare(server.amqp(), "s"))
        is_refused(client.sock, lambda: client.send_entries([stream_client.entry(bytes(HUGE))]))


@check
def a_settled_amqp10_message():
    with small_node() as server:
        session = amqp10_client.session_at(server.broker)
        link = amqp10_client.Sender(session, "/queues/q")
        is_refused(session.peer.sock, lambda: link.transfer(bytes(HUGE), settled=True))


@check
def a_shovel_moves_its_message_or_leaves_it_at_the_source():
    """Which of the two happens depends on whether the last frame arrives before the alarm."""
    remote = start_ours()
    for source in {"src_queue": "huge"}, {"src_protocol": "amqp10", "src_address": "/queues/huge"}:
        there = Site(remote)
        there.fill(there.queue("huge"), [bytes(HUGE)])
        ends = {"src_uri": f"{there.uri}?hostname=vhost:{there.vhost}", "dest_uri": "amqp://", "dest_queue": "huge"}
        with small_node(refusals=None) as server:
            here = server.amqp()
            here.queue("huge", exclusive=False, durable=True)
            server.ctl("set_parameter", "shovel", "s", json.dumps(keys(ends | source)))
            until(lambda here=here: here.count("huge") or REASON in server.broker.log(), "an outcome", 180)
            until(lambda here=here, there=there: there.ch.count("huge") + here.count("huge") == 1)


@check
def a_watermark_of_zero_refuses_nobody():
    with small_node(refusals=0) as server:
        server.ctl("set_vm_memory_high_watermark", "0")
        time.sleep(8)  # A refusal would come within this time. A slow machine can only miss it.
        server.ctl("set_vm_memory_high_watermark", "absolute", "1GB")


main()
