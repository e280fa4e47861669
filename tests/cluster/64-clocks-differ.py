# SPDX-License-Identifier: Apache-2.0
# Clocks differ by hours, and step: a time means the same on the next leader and after a restart. timeout: 180
import os
import subprocess

import codec
from fake_clock import HOUR, start_with_clock
from harness import check, eq, until
from mqtt_brokers import MqttNode, run
from replicated import QUORUM, await_all_in_sync, fill, numbers

OLD = os.environ.get("TOKKI_OLD_BIN")  # If it is 0.11, c runs it. Much older releases cannot join.
if OLD and "0.11." not in subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout:
    OLD = None


def node_at(name, seconds, **more):
    return start_with_clock(MqttNode(name=name, options=["--shards=2"], starts=False, **more), seconds)


a, b, c = node_at("a", -2 * HOUR), node_at("b", 0), node_at("c", 2 * HOUR, binary=OLD)
b.join(a)
c.join(a)


def count(node, queue):
    with node.visit() as channel:
        return channel.count(queue)


def use_times(name):
    """The queues are a's, and the publisher is on c."""
    a.declare(name, {**QUORUM, "x-message-ttl": HOUR * 1000, "x-history": "1h"})
    a.declare(f"{name}.later", QUORUM)
    await_all_in_sync(a, name, f"{name}.later")
    fill(c, name, numbers(0, 10))
    a.take(name)
    fill(c, name, [b"own"], {"delivery_mode": 2, "expiration": str(HOUR * 500)})
    due = codec.Tagged("l", int((c.clock.now() + HOUR) * 1000))
    fill(c, f"{name}.later", [b"due"], {"delivery_mode": 2, "headers": {"x-opt-delivery-time": due}})


def times_run(node):
    for name in "before", "after":
        eq((count(node, name), count(node, f"{name}.later")), (10, 0))


def retained(node, topic="state"):
    client = node.client().subscribe(topic)
    client.publish(topic, "none")
    return client.receive().payload


@check
def mqtt_times_are_the_same_on_a_node_that_is_ahead():
    a.client().publish("state", "kept", retain=True, expiry=HOUR)
    until(lambda: retained(b) == b"kept", "the retained message")
    # News of a step reaches b by the metadata and by the link, in either order. The message is there all the while.
    for number, seconds in enumerate((0, -2 * HOUR) * 3):
        a.clock.set(seconds)
        a.client().publish("mark", str(number), retain=True)  # b applies this after what the step has written
        until(lambda: eq(retained(b), b"kept") or retained(b, "mark") == b"%d" % number, "the mark")
        eq(retained(b), b"kept")
        until(lambda: a.clock.steps_logged() > number, "the log line about the step")
    for name in "roamer", "orphan":
        a.lasting(name, session_expiry=HOUR).disconnect()
    assert b.lasting("roamer", session_expiry=HOUR).connack.present


@check
def a_replica_whose_clock_was_set_while_it_was_down_gets_the_times_again():
    def online():
        return len(a.api.get("/queues/%2F/set").get("online", ()))

    a.declare("set", {**QUORUM, "x-message-ttl": HOUR * 1000})
    until(lambda: online() == 3, "three replicas")
    fill(a, "set", numbers(0, 10))
    eq(b.halt(), [])
    fill(a, "set", numbers(10, 11))  # its confirm proves that b is out of sync
    b.clock.set(2 * HOUR)
    b.start()
    until(lambda: online() == 3, "three replicas", 60)
    for other in c, a:
        remove = ("delete_member", "set", other.name)
        until(lambda: b.tool(*remove, tool="rabbitmq-queues")[0] == 0, "the removal of a replica", 60)
    eq(count(b, "set"), 11)
    b.api.delete("/queues/%2F/set")
    b.clock.step(0)


@check
def a_node_that_starts_with_a_fast_clock_ends_no_session_before_most_clocks_do():
    for name, hours in ("short", 1), ("long", 3):
        b.lasting(name, session_expiry=hours * HOUR).subscribe(name).disconnect()
    eq(b.halt(), [])
    b.clock.set(5 * HOUR)
    b.start()
    if not OLD:  # c tells its time, which is two hours ahead.
        until(lambda: not b.queues_with("subscription-short"), "the end of the short session")
    assert b.lasting("long", session_expiry=3 * HOUR).connack.present
    b.clock.step(0)


@check
def the_next_leader_has_the_times_that_were_left():
    use_times("before")
    b.clock.step(3 * HOUR)
    use_times("after")
    a.power_off()
    for name in "before", "after":
        for queue in name, f"{name}.later":
            until(lambda: b.api.get(f"/queues/%2F/{queue}").get("leader") in (b.name, c.name), "a new leader", 60)
    times_run(b)
    for name in "before", "after":
        queue = b.api.get(f"/queues/%2F/{name}")
        if not OLD or queue["leader"] == b.name:
            eq(queue["messages_history"], 1, "in the history:")
    assert b.lasting("orphan", session_expiry=HOUR).connack.present


@check
def each_node_has_stored_them_by_its_own_clock():
    a.start()
    a.clock.step(0)
    for queue, holder in ("before", b), ("before.later", b), ("after", a), ("after.later", b):
        until(lambda: len(b.api.get(f"/queues/%2F/{queue}").get("online", ())) == 3, "three replicas", 60)
        for other in {a, b, c} - {holder}:
            remove = ("delete_member", queue, other.name)
            until(lambda: b.tool(*remove, tool="rabbitmq-queues")[0] == 0, "the removal of a replica", 60)
    for node in a, b:
        eq(node.halt(), [])
    for node in a, b:
        node.start(wait=False)
    for node in a, b:
        node.wait_ready()
    for queue in "before", "after", "before.later", "after.later":
        until(lambda: a.api.get(f"/queues/%2F/{queue}").get("state") == "running", "a leader", 60)
    times_run(a)


run(a, b, c)
