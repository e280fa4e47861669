# SPDX-License-Identifier: Apache-2.0
# The wall clock steps: new times are true, running ones keep what they had left, also after a restart. timeout: 180
import time

import codec
import streams
from fake_clock import HOUR, start_with_clock
from harness import check, eq, main, until
from mqtt_brokers import MqttNode
from replicated import fill, numbers

ONE_HOUR = {"x-message-ttl": HOUR * 1000}
PAGED = 1500  # messages of 2 KB, with 1 MiB for queues
LARGE = [b"x" * 2000] * PAGED


def node_at(seconds, shards=1):
    options = [f"--shards={shards}", "--queue-memory=1MiB"]
    return start_with_clock(MqttNode("log.console.level = debug", options=options, starts=False), seconds)


def step_and_store(node, seconds):
    """With one shard a step leads to one checkpoint, which has all the new dates."""
    before = node.log().count(b"checkpoint written")
    node.clock.step(seconds)
    until(lambda: node.log().count(b"checkpoint written") > before, "a checkpoint")


def again(node, way, seconds=None):
    """The clock may be set while the node is down, which is as if that time had passed."""
    eq(node.halt() if way == "stop" else node.kill() or [], [])
    node.clock.set(node.clock.seconds if seconds is None else seconds)
    node.start()


def count(node, queue):
    with node.visit() as channel:
        return channel.count(queue)


def delivered(node, queue, wanted):
    """Pages are read for it, so what they say of expiry counts. The messages go back."""
    with node.visit() as channel:
        channel.consume(queue)
        eq(len(channel.deliveries(wanted)), wanted)


def remind(node, queue, at):
    fill(
        node,
        queue,
        [b"due"],
        {"delivery_mode": 2, "headers": {"x-opt-delivery-time": codec.Tagged("l", int(at * 1000))}},
    )


def is_taken(node, key):
    """Does the exchange `once` let a message with this key through?"""
    before = count(node, "unique")
    fill(node, "", [b"x"], {"delivery_mode": 2, "headers": {"x-deduplication-header": key}}, exchange="once")
    return count(node, "unique") > before


def use_times(node, name):
    """Everything that has a time gets one of about an hour."""
    node.declare(name, ONE_HOUR)
    fill(node, name, LARGE)
    node.declare(f"{name}.later")
    remind(node, f"{name}.later", node.clock.now() + HOUR)
    node.declare(f"{name}.deleted")
    fill(node, f"{name}.deleted", [b"x"])
    node.declare(f"{name}.history", {"x-history": "1h"})
    fill(node, f"{name}.history", [b"x"])
    node.take(f"{name}.history")
    with node.visit() as channel:
        channel.rpc("queue.delete", queue=f"{name}.deleted")
        arguments = {"x-cache-size": 100, "x-cache-ttl": HOUR * 1000}
        channel.exchange("once", "x-message-deduplication", durable=True, arguments=arguments)
        channel.bind(channel.queue("unique", durable=True, exclusive=False), "once")
    assert is_taken(node, name)
    # Only the SUBACK proves that the session will be present after a kill, because DISCONNECT has no answer.
    node.lasting(name, session_expiry=HOUR).subscribe(name).disconnect()
    until(
        lambda: not any(c.get("client_id") == name for c in node.api.get("/connections")), "the end of the connection"
    )


def kept_for_undo(node, name):
    return any(queue["name"] == f"{name}.deleted" for queue in node.api.get("/deleted-queues"))


def in_history(node, name):
    return node.api.get(f"/queues/%2F/{name}.history").get("messages_history", 0)


def has_session(node, name):
    client = node.lasting(name, session_expiry=HOUR)
    client.disconnect()
    return client.connack.present


def times_run(node, name):
    delivered(node, name, PAGED)
    eq(count(node, f"{name}.later"), 0, "delivered early:")
    assert not is_taken(node, name), "the key is forgotten"
    assert kept_for_undo(node, name)
    eq(in_history(node, name), 1, "in the history:")
    assert has_session(node, name)


def times_are_over(node, name):
    until(lambda: count(node, name) == 0, "the expiry")
    until(lambda: count(node, f"{name}.later") == 1, "the delivery")
    assert is_taken(node, name), "the key is kept"
    until(lambda: not kept_for_undo(node, name) and in_history(node, name) == 0, "the end of undo and history")
    assert not has_session(node, name)


def a_wrong_clock_is_corrected(wrong, way):
    with node_at(wrong) as node:
        use_times(node, "before")
        step_and_store(node, 0)
        use_times(node, "after")
        again(node, way)
        for name in "before", "after":
            times_run(node, name)
        again(node, "stop", HOUR + 600)
        for name in "before", "after":
            times_are_over(node, name)
        eq(node.clock.steps_logged(), 1)


@check
def a_step_forward_and_a_kill():
    a_wrong_clock_is_corrected(-2 * HOUR, "kill")


@check
def a_step_back_and_a_stop():
    a_wrong_clock_is_corrected(2 * HOUR, "stop")


@check
def every_shard_follows_at_once_and_one_tells():
    with node_at(-2 * HOUR, shards=3) as node:
        queues = [f"q{n}" for n in range(6)]
        for queue in queues:
            node.declare(queue, ONE_HOUR)
        node.clock.set(0)
        for queue in queues:
            fill(node, queue, numbers(0, 10))
        until(node.clock.steps_logged, "the log line about the step")
        again(node, "kill")
        for queue in queues:
            delivered(node, queue, 10)
        eq(node.clock.steps_logged(), 1)


@check
def dates_of_an_earlier_run_stay():
    with node_at(0) as node:
        node.declare("lives", ONE_HOUR)
        fill(node, "lives", LARGE)
        node.declare("later")
        remind(node, "later", node.clock.now() + HOUR)
        again(node, "stop", HOUR - 300)
        step_and_store(node, 0)
        again(node, "kill", HOUR - 300)
        delivered(node, "lives", PAGED)
        eq(count(node, "later"), 0)
        again(node, "stop", -2 * HOUR)
        node.clock.step(HOUR + 300)
        until(lambda: (count(node, "lives"), count(node, "later")) == (0, 1), "the expiry and the delivery")


@check
def a_step_ends_nothing_that_runs():
    with node_at(0) as node:
        use_times(node, "running")
        node.declare("unused", {"x-expires": HOUR * 1000})
        node.client().publish("state", "kept", retain=True, expiry=HOUR)
        node.clock.step(2 * HOUR)
        times_run(node, "running")
        eq(count(node, "unused"), 0)
        node.client().subscribe("state").gets("kept")


def retained(node):
    client = node.client().subscribe("state")
    client.publish("state", "none")
    return client.receive().payload


@check
def a_retained_message_from_before_a_step_keeps_its_time_over_restarts():
    for wrong in -2 * HOUR, 2 * HOUR:
        with node_at(wrong) as node:
            node.client().publish("state", "kept", retain=True, expiry=HOUR)
            eq(retained(node), b"kept")
            step_and_store(node, 0)
            for way, seconds, wanted in ("kill", 0, b"kept"), ("stop", 0, b"kept"), ("stop", HOUR + 600, b"none"):
                again(node, way, seconds)
                eq(retained(node), wanted)


@check
def streams_and_statistics_have_the_new_time():
    with node_at(2 * HOUR) as node, node.visit() as channel:
        streams.declare(channel, "events")
        streams.append(channel, "events", [b"before"])
        streams.subscribe(channel, "events", "5m")
        streams.receive(channel, 1)
        node.clock.step(0)
        streams.append(channel, "events", [b"after"])
        eq(streams.receive(channel, 1), [(1, b"after")], "a consumer that began at a time:")
        with node.visit() as other:
            streams.subscribe(other, "events", codec.Tagged("T", int(time.time()) + HOUR))
            streams.append(channel, "events", [b"next"])
            eq(streams.receive(other, 1), [(2, b"next")], "the first one that is not from the past:")

        def newest_sample():
            stats = node.api.get("/overview?msg_rates_age=60&msg_rates_incr=5").get("message_stats")
            return stats["publish_details"]["samples"][0] if "publish" in stats else {"sample": 0}

        until(lambda: newest_sample()["sample"] == 3, "a sample of all publishes")
        assert abs(newest_sample()["timestamp"] / 1000 - time.time()) < HOUR / 2
        assert 0 <= node.api.get("/nodes")[0]["uptime"] < HOUR * 1000 / 2


main()
