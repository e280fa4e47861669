# SPDX-License-Identifier: Apache-2.0
# A node keeps serving after a pause, and when many clients send at the same moment. timeout: 240
import contextlib
import json
import os
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import stomp_client
import streams
from broker import TokkiMQ
from durable import PERSISTENT
from frozen import freeze_process
from harness import PATIENCE, SANITIZED, TOKKI, check, codec, connect, eq, main, skip, until
from mount import Mount, await_reserve

if not TOKKI:
    skip("pauses a TokkiMQ, and gives it little memory and disk")

MIB = 1 << 20


@contextlib.contextmanager
def paused(broker: TokkiMQ) -> Iterator[None]:
    freeze_process(broker.pid)
    try:
        yield
    finally:
        os.kill(broker.pid, signal.SIGCONT)


@contextlib.contextmanager
def small_volume() -> Iterator[stomp_client.Server]:
    with Mount("tmpfs", "size=64m") as mount:
        broker = TokkiMQ(wrapper=mount.wrapper, starts=False)
        broker.data = f"{mount.path}/data"
        with stomp_client.Server("disk_free_limit.absolute = 0", broker=broker) as server:
            yield server


@check
def heartbeats_that_arrive_during_a_pause_count():
    with stomp_client.Server() as server:
        ch = connect(port=server.broker.port, heartbeat=4).channel()
        ch.c.read_frame(time.monotonic() + PATIENCE)  # The node's heartbeat shows that its timer has seen our input.
        stomp = server.client(heart_beat="3000,0")
        time.sleep(0.1)
        with paused(server.broker):
            for _ in range(10):
                time.sleep(1)
                ch.c.write(codec.frame(codec.HEARTBEAT, 0, b""))
                stomp.sock.sendall(b"\n")
        stomp.publish("/queue/work", b"x")
        eq(ch.count("work"), 1)


@check
def a_link_reads_the_heartbeats_that_arrived_during_a_pause():
    """The other broker gives up on the paused one, but was never silent itself."""
    with stomp_client.Server(plugins="rabbitmq_shovel") as server, TokkiMQ() as other:
        ch = connect(port=other.port).channel()
        ch.queue("far", exclusive=False, durable=True)
        source = {"src-uri": f"amqp://127.0.0.1:{other.port}?heartbeat=3", "src-queue": "far"}
        server.ctl("set_parameter", "shovel", "s", json.dumps({**source, "dest-uri": "amqp://", "dest-queue": "near"}))
        until(lambda: ch.rpc("queue.declare", queue="far", passive=True).consumer_count == 1, "the shovel")
        time.sleep(0.2)
        with paused(server.broker):
            time.sleep(8)
        ch.publish("", "far", b"x")
        near = server.amqp()
        until(lambda: near.count("near") > 0, "the message", 2 * PATIENCE)
        assert b"missed heartbeats from server" not in server.broker.log()


def upload_at_once(count: int, size: int) -> None:
    if SANITIZED:
        skip("needs a resident size that follows what the node holds")
    settings = "vm_memory_high_watermark.absolute = 100MB", "stomp.max_frame_size = 100000000"
    with ThreadPoolExecutor(count) as pool, stomp_client.Server(*settings) as server:
        ch = server.amqp()
        ch.queue("work", exclusive=False, durable=True)
        frame = stomp_client.frame("SEND", b"x" * size, destination="/amq/queue/work", persistent="true")
        clients = [server.client() for _ in range(count)]
        head = 60 * MIB // count
        for client in clients:
            client.sock.settimeout(3 * PATIENCE)
        list(pool.map(lambda client: client.sock.sendall(frame[:head]), clients))
        for client in clients:
            pool.submit(client.sock.sendall, frame[head:])
        until(lambda: ch.count("work") == count, "all messages", 3 * PATIENCE)


@check
def many_uploads_finish_in_their_memory_alarm():
    upload_at_once(60, 4_000_000)


@check
def uploads_finish_whose_rest_exceeds_a_quarter_of_the_watermark():
    upload_at_once(3, 60 * MIB)


def write_at_once(begin: bytes, rest: bytes, in_alarm: bool) -> None:
    with small_volume() as server:
        broker, ch = server.broker, server.amqp()
        for name in "old", "work":
            ch.queue(name, exclusive=False, durable=True)
        streams.append(ch, "old", [bytes(100_000)] * 300, PERSISTENT)
        crowd = [server.amqp().c for _ in range(500)]
        for one in crowd:
            one.write(begin)
            one.channel(2)  # The answer shows that all was read.
        if in_alarm:
            server.ctl("set_disk_free_limit", "1GB")
            until(lambda: b"disk resource limit alarm set" in broker.log(), "the alarm")
        with paused(broker):
            for one in crowd:
                one.write(rest)
        server.ctl("set_disk_free_limit", "0")
        until(lambda: b"cannot preallocate" in broker.log(), "a full disk", 4 * PATIENCE)
        eq(ch.rpc("queue.purge", queue="old").message_count, 300)
        ch.rpc("queue.delete", queue="work")
        streams.append(ch, "old", [b"again"], PERSISTENT)
        for one in crowd:
            one.close()


@check
def a_crowd_of_small_writes_does_not_stop_the_store():
    publish = codec.method_frame(1, "basic.publish", routing_key="work")
    begin = publish + codec.header_frame(1, 200_001, PERSISTENT) + codec.frame(codec.BODY, 1, bytes(100_000)) * 2
    for in_alarm in False, True:
        write_at_once(begin, codec.frame(codec.BODY, 1, b"x"), in_alarm)


@check
def a_sparse_reserve_gets_its_room_back():
    with TokkiMQ() as broker:
        reserve = await_reserve(broker.data)
        eq(broker.halt(), [])
        size = reserve.stat().st_size
        os.truncate(reserve, 0)
        os.truncate(reserve, size)
        broker.start()
        until(lambda: reserve.stat().st_blocks * 512 >= size, "the blocks of the reserve")


main()
