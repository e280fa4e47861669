# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# Clients retain messages while etcd is down. Afterwards all nodes have the latest one of each topic.
import os
import signal
import time
from pathlib import Path

from harness import PATIENCE, check, eq, until
from mqtt_brokers import MqttNode, retained_figure, run
from mqtt_wire import PUBACK

FAILED, QUOTA_EXCEEDED = 0x83, 0x97
nodes = a, b, c = [MqttNode("mqtt.max_retained_bytes = 2MB", name, options=["--shards=2"]) for name in "abc"]
b.join(a)
c.join(a)
for topic in "kept", "replaced", "deleted", "deleted-early", "early", "dead", "moved":
    a.client().publish(f"t/{topic}", "old", retain=True)
live, early = c.client().subscribe("t/early"), [a.client(), a.client()]
live.gets("old")
MANY = {f"many/{i}": b"%d" % i for i in range(600)}


def retained(node, prefix="t/"):
    reader = node.client().subscribe(f"{prefix}#", 0)
    reader.publish(f"{prefix}end/{reader.id}", "end", 0)
    found = {}
    while (message := reader.receive()).topic != f"{prefix}end/{reader.id}":
        found[message.topic.removeprefix(prefix)] = message.payload.decode()
    reader.disconnect()
    return found


def retain(node, topic, payload, qos=1, **options):
    client = node.client()
    assert client.publish(topic, payload, qos, retain=True, **options) in (None, 0, 0x10)
    client.ping()
    client.disconnect()


def with_will(node, name):
    return node.client(name, will=(f"t/{name}", "offline", 1, True, {}))


@check
def a_publish_that_waits_when_etcd_fails_is_acknowledged_and_routed():
    for node in nodes:
        node.freeze_etcd()
    for client, topic, payload in zip(early, ("t/early", "t/deleted-early"), ("new", ""), strict=True):
        client.socket.settimeout(3 * PATIENCE)
        client.write(client.publish_packet(topic, payload, 1, retain=True))
    assert all(client.wait(PUBACK).reason < 0x80 for client in early)
    live.gets("new")
    for node in nodes:
        until(lambda: node.tool("add_vhost", "refused")[0] != 0, "the loss of the majority", 3 * PATIENCE)


@check
def subscribers_of_the_same_node_get_the_changes():
    for qos in range(3):
        retain(a, f"t/qos{qos}", "new", qos)
    retain(a, "t/replaced", "new")
    retain(a, "t/deleted", "")
    retain(a, "t/brief", "new")
    retain(a, "t/brief", "")
    new = dict.fromkeys(("qos0", "qos1", "qos2", "replaced", "early"), "new")
    eq(retained(a), {**new, "kept": "old", "dead": "old", "moved": "old"})
    eq(retained_figure(a, "count"), 8)


@check
def wills_are_retained_but_not_over_what_their_client_has_sent_elsewhere():
    watcher = a.client().subscribe("t/dead").subscribe("t/moved")
    for _ in range(2):
        watcher.gets("old")
    clients = [with_will(a, name) for name in ("dead", "moved")]
    clients[1].publish("t/moved", "at a", retain=True)
    watcher.gets("at a")
    time.sleep(0.01)  # The nodes compare milliseconds.
    retain(b, "t/moved", "at b")
    watcher.gets("at b")
    for client in clients:
        client.drop()
        watcher.gets("offline")
    eq(retained(a)["dead"], "offline")


@check
def the_limits_hold():
    large = c.client()
    large.write(large.publish_packet("t/large", bytes(200_000), 1, retain=True))
    large.ends(FAILED)
    client = c.client()
    reasons = [client.publish(f"full/{i}", bytes(100_000), retain=True) for i in range(25)]
    assert reasons[0] < 0x80 and reasons[-1] == QUOTA_EXCEEDED, reasons
    for i in range(25):
        client.publish(f"full/{i}", "", retain=True)
    eq(retained(c, "full/"), {})


@check
def all_nodes_get_the_latest_changes_even_from_a_node_that_has_crashed():
    for order, topic in ((a, b, c), "last-at-c"), ((c, b, a), "last-at-a"):
        for node in order:
            retain(node, f"t/{topic}", node.name)
            time.sleep(0.01)
    for first, second, topic in (c, a, "t/gone-at-a"), (a, c, "t/gone-at-c"), (a, b, "t/gone-at-b"):
        retain(first, topic, "stale")
        time.sleep(0.01)
        retain(second, topic, "")
    retain(c, "t/expired", "stale")
    time.sleep(0.01)
    retain(a, "t/expired", "brief", expiry=1)
    retain(c, "t/expiring", "new", expiry=3600)
    client = c.client()
    client.write(b"".join(client.publish_packet(topic, payload, retain=True) for topic, payload in MANY.items()))
    client.publish("t/last", "new", retain=True)
    c.power_off()
    for node in a, b:
        node.signal_etcd(signal.SIGCONT)
    until(lambda: retained(b).get("qos0") == "new", "the changes of a, before those of c", 6 * PATIENCE)
    time.sleep(2)  # A sweep deletes the expired message.
    c.start()
    expected = dict.fromkeys(("qos0", "qos1", "qos2", "replaced", "early", "expiring", "last"), "new")
    expected |= {"kept": "old", "dead": "offline", "moved": "at b", "last-at-c": c.name, "last-at-a": a.name}
    for node in nodes:
        until(lambda: retained(node) == expected, f"the latest messages at {node.name}", 6 * PATIENCE)
        until(lambda: len(retained(node, "many/")) == len(MANY), "all batches", 3 * PATIENCE)
    assert 3000 < b.client().subscribe("t/expiring").receive().props["expiry"] <= 3600


@check
def nothing_stays_pending():
    for topic in "qos1", "last", "dead":
        retain(b, f"t/{topic}", "")
    for node in nodes:
        node.crash()
        eq(retained(node).keys() & {"qos1", "last", "dead"}, set())


def the_notes_of_deletions_go():
    def has_notes():
        """The snapshot of a stop has the cluster's metadata."""
        eq(c.halt(), [])
        found = b"t.gone-at" in Path(c.data, "cluster.state").read_bytes()
        c.start()
        return found

    assert has_notes()
    time.sleep(75)  # They stay for a minute after the last node's return.
    assert not has_notes()


if os.environ.get("TOKKI_LONG_WAITS"):
    check(the_notes_of_deletions_go)
run(c, b, a)
