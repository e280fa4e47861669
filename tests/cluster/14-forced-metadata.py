# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# Waiting nodes name the node that stopped last.
# force_boot takes the newest metadata that it reaches, and the messages and definitions that it lacks are saved.
import http.client
import json
from pathlib import Path

import streams
from harness import TOKKI, check, eq, main, skip
from mqtt_brokers import MqttNode
from replicated import bodies, empty, fill, send

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b, c = (MqttNode("", letter, options=["--shards", "1"]) for letter in "abc")
QUORUM = {"x-queue-type": "quorum"}
BACKLOG = [b"%d" % i + bytes(1 << 20) for i in range(36)]  # These need two files.
LARGE = bytes(range(256)) * 1200  # A retained message of this size has three pieces.


def force(node):
    node.ctl("--data-dir", node.data, "force_boot")


def retain(node, **payloads):
    client = node.client()
    for name, payload in payloads.items():
        client.publish(f"t/{name}", payload, retain=True, content_type=name, expiry=3600)
    client.disconnect()


def retained(node):
    reader = node.client().subscribe("t/#")
    reader.publish("t/end", "end")
    found = {}
    while (message := reader.receive()).topic != "t/end":
        assert 0 < message.props["expiry"] <= 3600, message.props
        found[message.props["content_type"]] = message.payload
    reader.disconnect()
    return found


def given_up(node):
    lines = node.log()[node.log_begin:].decode().splitlines()
    return [line.split("queue=")[1].strip("'") for line in lines if "a queue is given up" in line]


@check
def waiting_nodes_name_the_one_that_stopped_last():
    b.join(a)
    c.join(a)
    c.declare("capped")
    a.ctl("set_policy", "cap", "^capped$", '{"max-length": 1}')
    retain(a, same="same", changed="old", overtaken="old")
    eq(a.halt(), [])
    b.declare("without-a", QUORUM)
    send(b, "without-a", [b"kept"])
    eq(b.halt(), [])
    c.ctl("clear_policy", "cap")
    send(c, "capped", [b"first", b"second"])
    c.declare("only-on-c")
    fill(c, "only-on-c", BACKLOG)
    c.declare("stream-on-c", {"x-queue-type": "stream", "x-initial-cluster-size": 1})
    send(c, "stream-on-c", [b"first", b"second"])
    retain(c, changed="new", overtaken="new", large=LARGE)
    c.ctl("add_user", "late", "secret")
    with c.visit() as channel:
        channel.bind("capped", "amq.fanout")
    eq(c.halt(), [])
    a.start(wait=False)
    a.await_log(f"waits_for='{b.name}, {c.name}'")
    b.start(wait=False)
    for node in a, b:
        node.await_log(f"waits_for='{c.name}'")
    said = a.ctl("status", "--timeout", "1", code=75)
    warning, error = said.split("Error:")
    assert f"waits for {c.name};" in warning and f"waits for {c.name};" in error, said


@check
def a_waiting_node_tells_its_monitoring_that_it_is_not_ready():
    connection = http.client.HTTPConnection("127.0.0.1", a.http_port(), timeout=30)
    connection.request("GET", "/api/health/checks/ready-to-serve-clients")
    answer = connection.getresponse()
    eq((answer.status, b"still starting" in answer.read()), (503, True))


@check
def a_forced_node_takes_the_snapshot_of_one_that_stopped_later():
    force(a)
    for node in a, b:
        node.wait_ready()
    eq(a.take("without-a"), b"kept")
    eq(given_up(a) + given_up(b), [])
    eq([file for node in (a, b) for file in Path(node.data).glob("*given-up-*")], [])


@check
def a_node_that_was_not_reached_saves_what_it_gives_up():
    c.start()
    eq(sorted(given_up(c)), ["only-on-c", "stream-on-c"])
    eq(c.queues(), ["capped", "without-a"])
    eq(bodies(empty(a, "capped")), [b"second"])
    files = sorted(Path(c.data).glob("given-up-*"))
    eq(len(files), 2)
    a.ctl("clear_policy", "cap")
    for file in files:
        assert f"file='{file}'" in c.log().decode()
        a.ctl("restore", str(file), "--queue", ".")
    assert bodies(empty(a, "only-on-c")) == BACKLOG
    eq(bodies(empty(a, "capped")), [b"first", b"second"])
    with b.visit() as channel:
        eq([body for _, body in streams.read(channel, "stream-on-c", "first", 2)], [b"first", b"second"])


@check
def its_definitions_and_retained_messages_can_be_imported_and_replace_no_later_message():
    (file,) = Path(c.data).glob("definitions-given-up-*.json")
    saved = json.loads(file.read_text())
    eq((file.stat().st_mode & 0o777, sorted(saved)), (0o600, ["bindings", "mqtt_retained_messages", "queues", "users"]))
    eq([entry["topic"] for entry in saved["mqtt_retained_messages"]], ["t/changed", "t/large", "t/overtaken"])
    assert f"file='{file}'" in c.log().decode()
    eq(retained(a), {"same": b"same", "changed": b"old", "overtaken": b"old"})
    retain(b, overtaken="newest")
    a.ctl("import_definitions", str(file))
    found = retained(b)
    assert found.pop("large") == LARGE
    eq(found, {"same": b"same", "changed": b"new", "overtaken": b"newest"})
    a.ctl("authenticate_user", "late", "secret")
    assert "amq.fanout" in a.ctl("list_bindings")


@check
def a_node_that_crashed_later_starts_first():
    eq(a.halt(), [])
    b.declare("before-the-crash")
    b.publish("before-the-crash", b"kept")
    b.power_off()
    c.power_off()
    b.start(wait=False)
    b.await_log("this node waits for")
    a.ctl("--data-dir", a.data, "forget_cluster_node", "--offline", c.name)
    a.start()
    b.wait_ready()
    eq(a.take("before-the-crash"), b"kept")
    eq(b.nodes(), ("ab", "ab"))
    eq(a.stop() + b.stop(), [])


main()
