# SPDX-License-Identifier: Apache-2.0
# etcd comes back by itself after a full disk, and after its NOSPACE alarm. A tenant fills no remote disk. timeout: 180
import contextlib
import json
import os
import re
import signal
import ssl
import time
import urllib.request
from pathlib import Path

from cluster import Node
from flood import flooding
from harness import PATIENCE, TOKKI, check, eq, main, skip, unique, until
from mount import Mount

if not TOKKI:
    skip("starts TokkiMQ brokers")


def await_change(node):
    until(lambda: node.tool("add_vhost", unique())[0] == 0, f"a change through {node.name}", 3 * PATIENCE)


def ask_etcd(node, files, call, **request):
    """Asks the node's own etcd, with the node's certificate."""
    endpoint = re.findall(rb"etcd is ready.*(https://[\d.:]+)", node.log())[-1].decode()
    context = ssl.create_default_context(cafile=f"{files}/authority.pem")
    context.load_cert_chain(f"{files}/node.pem", f"{files}/node-key.pem")
    body = json.dumps(request).encode()
    with urllib.request.urlopen(f"{endpoint}/v3/{call}", body, PATIENCE, context=context) as answer:
        return json.load(answer)


def restart_fails_on_a_full_disk(node, mount):
    """The disk is filled again and again, because the message store frees a little room when the alarm begins."""
    eq(len(node.etcd_pids()), 1)
    node.freeze_etcd()
    for spare in Path(mount.outside, "data/etcd/data/member/wal").glob("*.tmp"):
        os.truncate(spare, 0)
    mount.fill(0)
    node.signal_etcd(signal.SIGKILL)
    with contextlib.suppress(AssertionError):
        until(lambda: mount.fill(0) or b"no space left on device" in node.log())
    return b"no space left on device" in node.log()


@contextlib.contextmanager
def b_on_a_small_disk(size):
    with Mount("tmpfs", f"size={size}") as mount:
        a, b = Node("a", options=["--shards=1"]), Node("b", options=["--shards=1"], wrapper=mount.wrapper, starts=False)
        b.data, b.on_host = f"{mount.path}/data", mount.wrapper
        b.start()
        b.join(a)
        try:
            yield a, b, mount
        finally:
            eq([node.halt() for node in (b, a)], [[], []])


@check
def the_dead_letters_of_a_tenant_s_broadcast_raise_no_alarm_on_another_node():
    body, count = bytes(2_000_000), 200
    with b_on_a_small_disk("512m") as (a, b, _), a.visit() as ch, b.visit() as consumer:
        b.declare("letters")
        a.ctl("set_vhost_limits", json.dumps({"max-bytes": 5_000_000}))
        names = [ch.queue(f"copy{index}", exclusive=False, durable=True) for index in range(count)]
        ch.publish("", names[0], body, {"delivery_mode": 2, "headers": {"CC": names[1:]}})
        until(lambda: consumer.count(names[-1]) == 1)
        policy = {"max-length": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "letters"}
        a.ctl("set_policy", "dead", "^copy", json.dumps(policy))
        until(lambda: re.search(b"the disk is nearly full|disk resource limit alarm", a.log()), "waiting letters")
        consumer.consume("letters", no_ack=True)
        assert all(consumer.delivery(patience=4 * PATIENCE).body == body for _ in names)
        assert b"disk resource limit alarm" not in b.log()


@check
def a_flood_through_another_node_leaves_room_for_acknowledgements():
    with b_on_a_small_disk("240m") as (a, b, mount), b.visit() as ch:
        b.ctl("set_disk_free_limit", "1MB")
        b.declare("work")
        b.declare("other")
        mount.fill(10 << 20)
        time.sleep(1.5)  # The other node hears of that within a second.
        b.freeze()
        with flooding(lambda: a.connect().channel(), "work", 200_000, publishers=24) as channels:
            time.sleep(0.5)  # A short stall lets the messages pile up on their way.
            b.thaw()
            for one in channels:
                one.c.wait(0, "connection.blocked", patience=4 * PATIENCE)
        assert ch.rpc("queue.delete", queue="work").message_count > 0
        a.publish("other", b"again")


@check
def a_node_that_cannot_save_the_list_of_nodes_admits_a_new_one():
    a, b, c = (Node(name, options=["--shards=1"]) for name in "abc")
    b.join(a)
    os.mkdir(obstacle := f"{a.data}/cluster.json.new")
    c.join(a)
    until(lambda: a.nodes() == ("abc", "abc"), "the new node in the status")
    a.await_log("cannot save the list of the cluster's nodes")
    os.rmdir(obstacle)
    until(lambda: c.name in Path(a.data, "cluster.json").read_text(), "the saved list")
    eq([node.halt() for node in (c, b, a)], [[], [], []])


@check
def a_full_disk_and_a_full_database():
    with b_on_a_small_disk("256m") as (a, b, mount):
        b.declare("kept")
        b.publish("kept", b"one")

        with a.visit() as channel:
            channel.rpc("tx.select")
            for _ in range(150):
                channel.publish("", "kept", bytes(1_000_000), {"delivery_mode": 2})
            channel.refused(406, re.compile("the transaction does not fit on the disk of another node"), "tx.commit")

        # etcd needs room to start, and one of two voters is no majority.
        until(lambda: len(a.status()["online_etcd_voters"]) == 2, "two voters", 3 * PATIENCE)
        if not any(restart_fails_on_a_full_disk(b, mount) for _ in range(2)):
            skip("etcd has survived two starts on a full disk")
        eq(b.take("kept"), b"one")
        mount.give_back()
        await_change(b)
        assert b"moved aside" not in b.log()

        files = f"{mount.outside}/data/etcd"
        member = ask_etcd(b, files, "maintenance/status")["header"]["member_id"]
        ask_etcd(b, files, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member)
        b.await_log("NOSPACE alarm is disarmed")
        await_change(a)


main()
