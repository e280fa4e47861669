# SPDX-License-Identifier: Apache-2.0
# Damage to the last write before a power cut looks like a torn write. The messages that it has not hit can be restored.
from pathlib import Path

import streams
from backups import ctl
from broker import TokkiMQ
from damage import flip, overwrite, remove_seal
from durable import PERSISTENT, Node, bodies
from harness import TOKKI, check, eq, main, skip
from mount import Mount, await_reserve

if not TOKKI:
    skip("damages TokkiMQ's own files")

OPTIONS = ["--log-segment-size=4MiB", "--shards=1"]
SECTOR = 512


def text(name):
    return f"<{name}>".ljust(2000, ".")


def commit(ch, messages):
    for exchange, key, body in messages:
        ch.publish(exchange, key, body, PERSISTENT)
    ch.rpc("tx.commit")


def cut_power_after(node, messages):
    """A transaction of one thread is one write. Returns its segment, its offset, and a sector of its first message."""
    ch = node.channel()
    for name in "orders", "audit":
        ch.queue(name, exclusive=False, durable=True)
        ch.rpc("queue.bind", queue=name, exchange="amq.fanout")
    streams.declare(ch, "events")
    ch.rpc("tx.select")
    commit(ch, [("", "orders", "old"), ("", "events", "old")])
    commit(ch, [("", "orders", text("hit")), *messages])
    node.kill()
    (segment,) = Path(node.broker.data).glob("segment-*")
    content = segment.read_bytes()
    at = content.index(b"<hit>")
    remove_seal(segment, at)
    return segment, content.rindex(b"TKBA", 0, at), (at // SECTOR + 1) * SECTOR


def rescue_files(node):
    return [str(path) for path in Path(node.broker.data).glob("rescued-messages-*")]


@check
def a_sector_of_zeros_costs_one_message():
    with Node(OPTIONS) as node:
        messages = [("", "orders", "plain"), ("amq.fanout", "", "shared"), ("", "events", "entry")]
        segment, _, sector = cut_power_after(node, messages)
        overwrite(segment, sector, bytes(SECTOR))
        ch = node.up()
        eq(bodies(ch, "orders"), ["old"])
        (file,) = rescue_files(node)
        ctl(node.broker.data, "restore", file, "--queue", ".")
        eq(bodies(ch, "orders"), ["plain", "shared"])
        eq(bodies(ch, "audit"), ["shared"])
        eq([body for _, body in streams.read(ch, "events", "first", 2)], [b"old", b"entry"])


@check
def a_write_without_its_header_is_found_once():
    with Node(OPTIONS) as node:
        segment, batch, sector = cut_power_after(node, [("", "audit", text(i)) for i in range(20)])
        overwrite(segment, batch, bytes(sector - batch))
        eq(bodies(node.up(), "audit"), [])
        (file,) = rescue_files(node)
        kept = str(Path(file).rename(Path(node.broker.directory, "kept")))
        node.kill()
        ch = node.up()
        eq(rescue_files(node), [])
        ctl(node.broker.data, "restore", kept, "--queue", "^audit$")
        eq(bodies(ch, "audit"), [text(i) for i in range(20)])
        flip(kept, 3000)
        assert "is damaged" in ctl(node.broker.data, "restore", kept, "--queue", ".", code=65)
        eq(bodies(ch, "audit"), [])


@check
def a_write_without_any_whole_record_is_reported():
    with Node(OPTIONS) as node:
        segment, batch, sector = cut_power_after(node, [])
        overwrite(segment, batch, bytes(sector - batch))
        overwrite(segment, sector + SECTOR, bytes(4 * SECTOR))
        eq(bodies(node.up(), "orders"), ["old"])
        assert b"the last write of the message store is incomplete" in node.broker.log()


@check
def a_full_disk_does_not_prevent_the_rescue():
    with Mount("tmpfs", "size=256m") as mount:
        broker = TokkiMQ(options=OPTIONS, starts=False)
        broker.data = f"{mount.outside}/data"
        broker.start()
        with Node(own=broker) as node:
            await_reserve(broker.data)
            segment, _, sector = cut_power_after(node, [("", "audit", "whole")])
            overwrite(segment, sector, bytes(SECTOR))
            mount.fill(leave=0)
            node.up()
            (file,) = rescue_files(node)
            assert b"whole" in Path(file).read_bytes()


main()
