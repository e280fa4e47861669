# SPDX-License-Identifier: Apache-2.0
# MQTT sessions and long routing keys in a cluster that is upgraded from 0.11. timeout: 120
import os
import subprocess

from amqp10_client import name_of, session_at
from amqp10_codec import message
from harness import check, eq, skip, until
from mqtt_brokers import MqttNode, run

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if "0.11." not in subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout:
    skip("needs a build of 0.11")
new, old = (MqttNode("tokkimq.compatibility = 4.2", name, ["--shards=1"], binary=OLD) for name in "ab")
LONG_TOPIC = "long" + "/level" * 300
LONG_MESSAGE = message(b"long", properties={"subject": LONG_TOPIC.replace("/", ".")})
REQUEST = {"response_topic": "a/b", "correlation": b"\xff"}


def upgrade(node):
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()
    until(lambda: new.nodes() == old.nodes() == ("ab", "ab"), "both nodes")


def keys_of(client):
    return sorted(row["routing_key"] for row in new.api.get("/bindings") if row["source"] and client.id in str(row))


@check
def a_stored_session_goes_on():
    old.join(new)
    new.lasting("stored").subscribe("v1.0/a").subscribe("b", 2, ids=[7]).disconnect()
    old.client().publish("b", "kept", **REQUEST)
    upgrade(new)
    got = (c := new.lasting("stored")).receive()
    eq((got.payload, got.props), (b"kept", REQUEST | {"ids": [7]}))
    eq(keys_of(c.subscribe("v1.0/a", 0).subscribe("b", 2, ids=[7])), ["b", "v1.0.a"])
    eq((c.unsubscribe("v1.0/a", "b"), keys_of(c)), ([0, 0], []))


@check
def the_old_node_resumes_a_session_of_the_new_one():
    new.lasting("moving").subscribe("c", 0x22, ids=[8]).disconnect()
    new.client().publish("c", "kept", 2, **REQUEST)
    got = (c := old.lasting("moving")).receive()
    eq((got.qos, got.props), (2, REQUEST | {"ids": [8]}))
    eq((c.unsubscribe("c"), keys_of(c)), ([0], []))


@check
def dead_letters_cross_between_the_versions():
    for home, other in (old, new), (new, old):
        queue, s = session_at(home).queue(dead_letter_exchange=""), session_at(other)
        home.publish(name_of(queue), b"x")
        s.settle((link := s.receiver(queue)).get(), "modified", undeliverable=True)
        eq(link.get().annotations["x-opt-deaths"][0]["count"], 1)


@check
def long_keys_are_refused_while_the_old_node_remains():
    watcher, c = old.client().subscribe("long/#"), new.client().subscribe(LONG_TOPIC, granted=0x8F)
    c.write(c.publish_packet(LONG_TOPIC, "x", 1, retain=True))
    c.ends(0x90)
    new.client(will=(LONG_TOPIC, "will", 1, False, {}), reason=0x90)
    assert "needs 0.12.0" in str(session_at(new).sender("/exchange/amq.topic").outcome(LONG_MESSAGE))
    new.client().publish(LONG_TOPIC[:255], "short", response_topic=LONG_TOPIC)
    eq(watcher.receive().props, {"response_topic": LONG_TOPIC})


@check
def long_keys_work_after_the_upgrade():
    upgrade(old)
    for node in new, old:
        sender = session_at(node).sender("/exchange/amq.topic")
        until(lambda: "needs 0.12.0" not in str(sender.outcome(LONG_MESSAGE)), "the other node's version")
    c = old.client().subscribe(LONG_TOPIC)
    new.client().publish(LONG_TOPIC)
    session_at(new).sender("/exchange/amq.topic").put(LONG_MESSAGE)
    eq([c.receive().topic for _ in range(2)], [LONG_TOPIC] * 2)


run(old, new)
