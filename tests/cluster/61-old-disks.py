# SPDX-License-Identifier: Apache-2.0
# A node comes back from an older snapshot of its disk: whole replicas win, and what cannot stay is rescued.
# timeout: 300
import os
import shutil
import subprocess

import metrics
import streams
from harness import check, eq, main, until
from replicated import QUORUM, bodies, empty, fill, mirror, numbers, send, three_nodes

a, b, c = nodes = three_nodes("--management-port=0", "--metrics-port=0")
mirror(a, "mirrored", sync_mode="automatic", promote_on_failure="when-synced")
KINDS = {"quorum": QUORUM, "stream": streams.STREAM, "mirrored": {}}


def own_files(directory):
    """Only the broker's files go back in time. Those of etcd have tests of their own."""
    return [e.path for e in os.scandir(directory) if e.name != "etcd" and (e.is_file() or e.is_dir())]


def take_snapshot(node):
    os.mkdir(snapshot := f"{node.directory}/snapshot")
    node.freeze()
    try:
        subprocess.run(["cp", "-a", "--sparse=always", *own_files(node.data), snapshot], check=True)
    finally:
        node.thaw()


def restore(node):
    subprocess.run(["rm", "-r", *own_files(node.data)], check=True)
    for path in own_files(snapshot := f"{node.directory}/snapshot"):
        shutil.move(path, node.data)
    os.rmdir(snapshot)


def start(*some):
    for node in some:
        node.start(wait=False)
    for node in some:
        node.wait_ready()


def metric(name, some=nodes):
    return sum(metrics.read(port=node.http_port("metrics"))["tokkimq_" + name] for node in some)


def await_whole():
    until(lambda: metric("replicated_queues_unavailable") + metric("replicated_queues_degraded") == 0, "health", 60)


def read(node, name, last):
    """Returns the bodies up to `last`, each once: what was sent again after a failover may be there twice."""
    found = []
    with node.visit() as channel:
        streams.subscribe(channel, name, "first" if name.startswith("stream") else None, prefetch=1)
        while last not in found:
            delivery, = channel.deliveries(1)
            found.append(delivery.body)
            if last not in found:
                channel.ack(delivery.delivery_tag)
    return list(dict.fromkeys(found))


def declare(suffixes):
    names = [f"{kind}.{suffix}" for kind in KINDS for suffix in suffixes]
    for name in names:
        a.declare(name, KINDS[name.split(".")[0]])
        send(a, name, numbers(0, 5))
    await_whole()
    return names


@check
def a_replica_from_a_snapshot_yields_to_a_whole_one():
    # Of three queues that were declared in a row, each node is the first candidate for one.
    names = declare("xyz")
    take_snapshot(a)
    for name in names:
        send(b, name, numbers(5, 20))
    await_whole()
    for node in nodes:
        node.kill()
    restore(a)
    start(a, b, c)
    for name in names:
        send(b, name, [b"last"])
    await_whole()
    for name in names:
        # A mirror can lead alone. If it was up before the others, they have rescued what it lacks.
        was_rescued = name.startswith("mirrored") and f"tokkimq.rescued.{name}" in b.queues()
        found = read(b, name, b"last") + (bodies(empty(b, f"tokkimq.rescued.{name}")) if was_rescued else [])
        eq(set(found) if was_rescued else found, (set if was_rescued else list)(numbers(0, 20) + [b"last"]), name)
        with b.visit() as channel:
            channel.rpc("queue.delete", queue=name)


@check
def messages_that_only_an_absent_replica_has_are_rescued():
    names = declare("r")
    c.kill()
    for name in names:
        send(a, name, [b"without c"])
    take_snapshot(a)
    for name in names:
        send(a, name, numbers(5, 20))
        send(a, name, [b"carries the commit point"])
    a.kill()
    b.kill()
    restore(a)
    start(a, c)
    for name in names:
        send(a, name, [b"last"])
    a.ctl("set_policy", "brief", "^tokkimq", '{"message-ttl": 1}')  # Rescue queues ignore it.
    start(b)
    until(lambda: b.log()[b.log_begin:].count(b"moved them to a rescue queue") == len(names), "the rescues", 60)
    await_whole()
    for name in names:
        eq(read(a, name, b"last"), numbers(0, 5) + [b"without c", b"last"], name)
        rescued = bodies(empty(c, f"tokkimq.rescued.{name}"))
        eq(list(dict.fromkeys(rescued)), numbers(5, 20) + [b"carries the commit point"], name)
    assert metric("queue_messages_rescued_total", [b]) >= 16 * len(names)


@check
def a_node_does_not_follow_metadata_that_went_back():
    for node in (c, b, a):
        eq(node.halt(), [])
    subprocess.run(["cp", "-a", "--sparse=always", a.data, old := f"{a.directory}/old"], check=True)
    start(a)
    start(b)
    b.declare("newer")
    fill(b, "newer", [b"kept"])
    for node in (b, a):
        eq(node.halt(), [])
    shutil.rmtree(a.data)
    os.rename(old, a.data)
    start(a)
    b.start(wait=False)
    until(lambda: not b.alive(), "the end of the start", 60)
    assert b"metadata is older" in b.log()
    a.kill()
    b.power_off()
    eq(b.tool("--data-dir", b.data, "force_boot")[0], 0)
    start(b)
    start(a)
    eq(b.take("newer"), b"kept")


@check
def nor_does_a_crashed_node_after_the_same_was_declared_again():
    for node in (b, a):
        eq(node.halt(), [])
    subprocess.run(["cp", "-a", "--sparse=always", a.data, old := f"{a.directory}/old"], check=True)
    start(a)
    start(b)
    b.declare("again")
    b.declare("again.quorum", QUORUM)
    for name in ("again", "again.quorum"):
        send(b, name, [b"kept"])
    b.kill()
    a.wipe()
    os.rename(old, a.data)
    start(a)
    for name in ("again", "again.quorum", "and one more"):
        a.declare(name)
    for _ in range(2):  # A refused start must not make the next one pass.
        b.start(wait=False)
        until(lambda: not b.alive(), "the end of the start", 90)
        log = b.log()[b.log_begin:]
        assert b"metadata is older" in log and b"would drop the messages of queue 'again" in log, log
    os.remove(f"{b.data}/cluster.json")
    start(b)
    eq([b.take("again"), b.take("again.quorum")], [b"kept"] * 2)


@check
def all_nodes_stop_cleanly():
    for node in (a, b):
        eq(node.stop(), [])


main()
