# SPDX-License-Identifier: Apache-2.0
# A subscriber's copies of retained messages do not fill max-bytes, and its connection goes on while they wait.
import itertools

from harness import check, eq, until
from mqtt_brokers import MqttNode, run
from mqtt_wire import PUBACK, PUBLISH, SUBACK

b = MqttNode()
publisher = b.client()
TOPICS = sorted(f"{side}/{i}" for side in "ab" for i in range(60))
for one in TOPICS:
    publisher.publish(one, bytes(50_000), 2, retain=True)
b.api.put("/vhost-limits/%2F/max-bytes", {"value": 7_000_000})


def read_topics(reader, count):
    return sorted(reader.receive().topic for _ in range(count))


def read_until(reader, topic):
    return list(itertools.takewhile(lambda message: message.topic != topic, iter(reader.receive, None)))


def leave(reader):
    reader.disconnect()
    b.client(reader.id).disconnect()


@check
def every_kind_of_subscriber_gets_them_all():
    for make_client, qos in itertools.product((b.client, b.lasting), range(3)):
        reader = make_client()
        reader.write(reader.subscribe_packet({"a/#": qos, "b/#": qos}))
        eq(read_topics(reader, len(TOPICS)), TOPICS)
        eq(list(reader.wait(SUBACK).payload), [qos, qos])
        leave(reader)


@check
def a_subscriber_may_publish_much_before_it_acknowledges():
    for make_client, filters in itertools.product((b.client, b.lasting), (["a/#", "b/#"], TOPICS)):
        reader = make_client()
        reader.write(reader.subscribe_packet(dict.fromkeys(filters, 1)))
        for _ in range(50):
            reader.publish("elsewhere", bytes(20_000))
        publisher.publish("elsewhere", "The vhost is not blocked.")
        eq(read_topics(reader, len(TOPICS)), TOPICS)
        eq(list(reader.wait(SUBACK).payload), [1] * len(filters))
        leave(reader)


@check
def only_a_persistent_session_waits_for_its_suback():
    leave(b.client().subscribe("+/+"))
    reader, seen = b.lasting(), set()
    reader.write(reader.subscribe_packet({"+/+": 1}))
    reader.ping()
    assert SUBACK not in [packet.kind for packet in reader.kept]
    while SUBACK not in [packet.kind for packet in reader.kept]:
        reader.ping()
        if reader.kept and reader.kept[0].kind == PUBLISH:
            seen.add(reader.receive().topic)
    reader.disconnect()
    reader = b.lasting(reader.id)
    while len(seen) < len(TOPICS):
        seen.add(reader.receive().topic)
    leave(reader)


@check
def an_unsubscribe_ends_the_copies_of_its_filter():
    reader = b.client().subscribe("a/#").subscribe("b/0")
    eq(reader.unsubscribe("a/#"), [0])
    topics = [message.topic for message in read_until(reader, "b/0")]
    assert 0 < len(topics) < 20, topics
    reader.quiet()
    leave(reader)


@check
def a_subscriber_that_waits_gets_the_newest_value():
    for make_client, qos, retain in itertools.product((b.client, b.lasting), (1, 2), (False, True)):
        publisher.publish("late", "old", retain=True)
        reader = make_client()
        reader.write(reader.subscribe_packet({"a/#": qos, "late": qos, "b/0": qos}))
        reader.ping()
        publisher.publish("late", "new", retain=retain)
        eq([(one.payload, one.retain) for one in read_until(reader, "b/0") if one.topic == "late"], [(b"new", False)])
        leave(reader)


@check
def a_copy_behind_a_newer_message_in_the_queue_is_dropped():
    publisher.publish("late", "old", retain=True)
    reader = b.client(receive_max=1).subscribe("a/#").subscribe("filler").subscribe("late").subscribe("b/0")
    for topic in "filler", "filler", "filler", "late":
        publisher.publish(topic, "new")
    reader.unsubscribe("a/#")
    read_until(reader, "filler")
    until(lambda: b.queues_with(reader.id).popitem()[1].get("messages") == 5, "two copies behind three messages")
    eq([one.payload for one in read_until(reader, "b/0")], [b"new"] * 3)
    leave(reader)


@check
def so_is_one_that_a_newer_message_has_overtaken_after_a_change_of_the_qos():
    publisher.publish("late", "old", retain=True)
    reader = b.client(receive_max=1).subscribe("filler")
    publisher.publish("filler", "unacknowledged")
    held = reader.wait(PUBLISH)
    reader.subscribe("late").subscribe("late", 0).gets("old")
    publisher.publish("late", "new", retain=True)
    reader.gets("new")
    reader.ack(PUBACK, held.id)
    publisher.publish("filler", "last")
    reader.gets("last")
    leave(reader)


@check
def a_message_from_before_the_subscription_does_not_replace_a_retained_one():
    reader = b.client(receive_max=1).subscribe("value")
    for payload in "in flight", "in the queue":
        publisher.publish("value", payload)
    reader.unsubscribe("value")
    publisher.publish("value", "retained", retain=True)
    reader.subscribe("value").gets("in flight", "in the queue", "retained")
    leave(reader)


@check
def the_filters_that_wait_have_a_limit():
    reader, long = b.client().subscribe("a/#"), "x" * 50_000
    reasons = []
    for _ in range(100):
        reader.write(reader.subscribe_packet({long: 1}))
        reasons.append(reader.wait(SUBACK).payload[0])
    eq((reasons[0], reasons[-1]), (1, 0x97))
    eq(len(read_topics(reader, 60)), 60)
    until(lambda: reader.write(reader.subscribe_packet({long: 1})) or reader.wait(SUBACK).payload[0] == 1, "room")
    leave(reader)


@check
def stalled_and_departed_subscribers_do_not_block_the_vhost():
    for number in range(300):
        publisher.publish(f"small/{number}", bytes(1000), retain=True)
    stalled = [b.client().subscribe("small/#") for _ in range(40)]
    for _ in range(8):
        reader = b.lasting()
        reader.write(reader.subscribe_packet({"small/#": 1}))
        reader.wait(PUBLISH)
        reader.drop()
    publisher.publish("elsewhere", "The vhost is not blocked.")
    for reader in stalled:
        reader.drop()


@check
def they_can_be_read_although_they_fill_the_limit_by_themselves():
    b.api.put("/vhost-limits/%2F/max-bytes", {"value": 2_000_000})
    for make_client, qos in itertools.product((b.client, b.lasting), range(2)):
        reader = make_client()
        reader.write(reader.subscribe_packet({"a/#": qos}))
        eq(read_topics(reader, 60), TOPICS[:60])
        reader.wait(SUBACK)
        leave(reader)


@check
def but_new_persistent_sessions_cannot_multiply_them():
    b.api.put("/vhost-limits/%2F/max-bytes", {"value": 20_000_000})
    publisher.publish("large", bytes(3 << 20), retain=True)
    b.api.put("/vhost-limits/%2F/max-bytes", {"value": 2_000_000})
    for number in range(6):
        reader = b.lasting(f"greedy{number}")
        reader.write(reader.subscribe_packet({"large": 1}))
        reader.ping()
        reader.drop()
    until(lambda: sum(queue["messages"] for queue in b.queues_with("greedy").values()) == 3, "three copies")


run(b)
