# SPDX-License-Identifier: Apache-2.0
# What each queue or connection may take of the memory must not add up to a crash or an endless alarm. timeout: 240
import re
from pathlib import Path

import streams
from backups import ctl
from broker import TokkiMQ, rss_kib
from durable import PERSISTENT
from harness import PATIENCE, SANITIZED, TOKKI, check, codec, connect, eq, main, memory_below, skip, until

if not TOKKI or SANITIZED:
    skip("needs a TokkiMQ whose resident size follows what it holds")

MIB = 1 << 20
OPTIONS = ["--shards", "2", "--queue-memory", "4MiB"]
NAMES = [f"q{index}" for index in range(60)]


def restart_with_backlogs(broker, bodies, arguments=None):
    """Every queue has these messages, and only on the disk. Returns a channel."""
    ch = connect(port=broker.port).channel()
    for name in NAMES:
        ch.queue(name, exclusive=False, durable=True, arguments=arguments or {})
    streams.append(ch, NAMES[0], bodies, {**PERSISTENT, "headers": {"CC": NAMES[1:]}})
    broker.kill()
    broker.start()
    broker.leave_room(64 * MIB)
    return connect(port=broker.port).channel()


def assert_small_peak(broker):
    peak = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{broker.pid}/status").read_text())[1]
    memory_below(int(peak), 170 * 1024, "the peak resident size in KiB")


@check
def busy_consumers_of_many_queues():
    """Small messages are read ahead, and large ones are all wanted at the same moment."""
    for count, size in (40, 100_000), (2, 2 * MIB):
        with TokkiMQ(options=OPTIONS) as broker:
            bodies = [bytes([number]) * size for number in range(count)]
            ch = restart_with_backlogs(broker, bodies)
            ch.rpc("basic.qos", prefetch_count=1)
            for name in NAMES:
                ch.send("basic.consume", queue=name, consumer_tag=name, nowait=True)
            assert all(ch.delivery().body == bodies[0] for _ in NAMES)
            ch.send("basic.ack", delivery_tag=len(NAMES), multiple=True)
            assert all(ch.delivery().body == bodies[1] for _ in NAMES)
            assert_small_peak(broker)


def is_stalled(ch, total):
    ready = {sum(map(ch.count, NAMES)) for _ in range(5)}
    return len(ready) == 1 and total not in ready


@check
def consumers_of_many_queues_on_one_connection():
    """Most queues are on other shards than the connection. Its client begins to read late."""
    for count, size in (40, 100_000), (1, 4 * MIB):
        with TokkiMQ(options=["--shards", "4", *OPTIONS[2:]]) as broker:
            bodies = [bytes([number]) * size for number in range(count)]
            ch = restart_with_backlogs(broker, bodies)
            consume = (codec.method_frame(1, "basic.consume", queue=name, no_ack=True, nowait=True) for name in NAMES)
            ch.c.write(b"".join(consume))
            other = connect(port=broker.port).channel()
            until(lambda: is_stalled(other, count * len(NAMES)), "the deliveries to stop")
            eq(sorted(ch.delivery().body[0] for _ in NAMES * count), sorted([*range(count)] * len(NAMES)))
            assert b"alarm set" not in broker.log(), f"an alarm with messages of {size} bytes"


@check
def read_buffers_of_streams_follow_a_lowered_watermark():
    with TokkiMQ(options=OPTIONS) as broker:
        ch = connect(port=broker.port).channel()
        streams.append(ch, streams.declare(ch, "log"), streams.entries(0, 100, 50_000))
        until(lambda: sum(file.stat().st_size for file in streams.files(broker)) > 5_000_000, "the stream's file")
        eq(broker.halt(), [])
        broker.start()
        broker.leave_room(2048 * MIB)
        ch = connect(port=broker.port).channel()
        for _ in range(100):
            streams.subscribe(ch, "log", "first", 25)
            ch.deliveries(25)
        until(lambda: rss_kib(broker.pid) > 120 * 1024, "the readers' buffers")
        ctl(broker.data, "set_vm_memory_high_watermark", "absolute", "100MiB")
        until(lambda: rss_kib(broker.pid) < 100 * 1024, "the buffers to shrink")


@check
def dead_letters_of_many_queues():
    with TokkiMQ(options=OPTIONS) as broker:
        ch = restart_with_backlogs(broker, [bytes(4 * MIB)], {"x-dead-letter-exchange": "amq.fanout"})
        ch.queue("dead", exclusive=False, durable=True)
        ch.rpc("queue.bind", queue="dead", exchange="amq.fanout")
        ctl(broker.data, "set_policy", "dead", "^q", '{"max-length": 0}')
        until(lambda: ch.count("dead") == len(NAMES), "all dead letters", 4 * PATIENCE)
        assert_small_peak(broker)


def finish_in_an_alarm(is_transaction):
    """The connections hold 128 MB when a watermark is set that has room for 122 MB."""
    with TokkiMQ(options=OPTIONS) as broker:
        reader = connect(port=broker.port).channel()
        reader.queue("work", exclusive=False, durable=True)
        channels = [connect(port=broker.port).channel() for _ in range(32)]
        watermark = rss_kib(broker.pid) * 1024 + 122_000_000
        piece = codec.frame(codec.BODY, 1, bytes(100_000))
        begin = codec.method_frame(1, "basic.publish", routing_key="work") + codec.header_frame(1, 4_100_000)
        for ch in channels:
            if is_transaction:
                ch.rpc("tx.select")
            ch.c.write(begin + piece * (40 + is_transaction))
            ch.c.channel(2)  # The answer shows that all was read.
        ctl(broker.data, "set_vm_memory_high_watermark", "absolute", str(watermark))
        until(lambda: b"memory resource limit alarm set" in broker.log(), "the alarm")
        for ch in channels:
            ch.c.write(codec.method_frame(1, "tx.commit") if is_transaction else piece)
        until(lambda: reader.count("work") == len(channels), "all messages", 2 * PATIENCE)


@check
def unfinished_messages_do_not_keep_their_alarm_on():
    finish_in_an_alarm(False)


@check
def open_transactions_do_not_keep_their_alarm_on():
    finish_in_an_alarm(True)


main()
