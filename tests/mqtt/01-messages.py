# SPDX-License-Identifier: Apache-2.0
# Connecting, subscribing and publishing in all three versions, with the options and properties of MQTT 5.
from mqtt_brokers import *

b = any_broker()


@check
def all_versions_talk_to_each_other():
    topic = unique()
    subscribers = [b.client(version=version).subscribe(topic) for version in (3, 4, 5)]
    for version in 3, 4, 5:
        b.client(version=version).publish(topic, version)
    for subscriber in subscribers:
        subscriber.gets(3, 4, 5)


@check
def client_ids_and_versions_that_are_refused():
    assert b.client("").connack.props["assigned_id"]
    b.client("", 4).ping()
    b.client("", 4, clean=False, reason=2).ends()
    b.client(auth_method="SCRAM-SHA-1", reason=0x8C).ends()
    if PEER != "rabbitmq":
        b.client(version=2, reason=1).ends()


@check
def the_lower_qos_counts():
    levels = range(2 if PEER == "rabbitmq" else 3)
    for version, wanted in itertools.product((4, 5), levels):
        topic = unique()
        c = b.client(version=version).subscribe(topic, wanted)
        for qos in levels:
            c.publish(topic, qos, qos)
            eq(c.receive().qos, min(qos, wanted))


@check
def wildcards():
    topics = ["a", "a/b", "a/b/c", "a//c", "a/", "토끼/b"]
    for filter, matches in {
        "a/#": topics[:5],
        "a/+": ["a/b", "a/"],
        "+/b": ["a/b", "토끼/b"],
        "a/+/c": topics[2:4],
    }.items():
        root = unique()
        c = b.client().subscribe(f"{root}/{filter}")
        for topic in topics:
            c.publish(f"{root}/{topic}")
        eq([c.receive().topic for _ in matches], [f"{root}/{topic}" for topic in matches])
        c.quiet()


@but("rabbitmq")
def dots_stay_and_wildcards_pass_over_a_dollar():
    name = unique()
    c, system = b.client().subscribe(f"+/{name}/#"), b.client().subscribe(f"$SYSTEM/{name}")
    c.publish(f"$SYSTEM/{name}", "hidden")
    c.publish(f"hosts/{name}/10.0.0.1")
    eq(c.receive().topic, f"hosts/{name}/10.0.0.1")
    system.gets("hidden")


@check
def subscribing_again_replaces_and_unsubscribing_ends():
    topic = unique()
    c = b.client().subscribe(topic, 0).subscribe(topic, 1, ids=[1]).subscribe(topic, 1)
    eq(c.publish(topic), 0)
    message = c.receive()
    eq((message.qos, message.props), (1, {}))
    eq(c.unsubscribe(topic, "other"), [0, 0x11])
    eq(c.publish(topic), 0x10)
    c.quiet()


@check
def a_pipeline_keeps_its_order():
    topic, c = unique(), Client(b.mqtt_port, 4)
    subscriber = b.client().subscribe(topic)
    c.write(c.connect_packet(unique()) + b"".join(c.publish_packet(topic, i, 1, i) for i in range(1, 501)))
    eq([c.wait(PUBACK).id for _ in range(500)], list(range(1, 501)))
    subscriber.gets(*range(1, 501))
    c.write(b"".join(c.publish_packet(topic, i) for i in range(2000)))
    c.disconnect()
    subscriber.gets(*range(2000))


@check
def payloads_of_all_sizes():
    topic = unique()
    subscribers = [b.client().subscribe(topic, qos) for qos in (0, 1)]
    for size in 0, 127, 16384, 40_000, 300_000, 3_000_000:
        payload = os.urandom(size)
        subscribers[0].publish(topic, payload)
        assert all(c.receive().payload == payload for c in subscribers), size


def round_trip(**props):
    topic = unique()
    c = b.client().subscribe(topic)
    c.publish(topic, **props)
    eq(c.receive().props, props)


@check
def properties_arrive():
    round_trip(
        utf8=1,
        content_type="text/plain",
        response_topic="a/b",
        correlation=b"7",
        user=[("b", "1"), ("a", ""), ("b", "3")],
    )
    round_trip(correlation=b"\xff\0" * 200)
    round_trip(content_type="t" * 300, response_topic="a.b", user=[("n" * 300, "v" * 20000), ("x-mqtt-retain", "1")])


@check
def subscription_identifiers():
    topic, ids = unique(), []
    c = b.client().subscribe(f"{topic}/+", ids=[1]).subscribe(f"{topic}/#", ids=[268435455]).subscribe(topic, ids=[3])
    c.publish(f"{topic}/a")
    while len(ids) < 2:
        ids += c.receive().props["ids"]
    eq(sorted(ids), [1, 268435455])


@check
def no_local():
    for qos in 0, 1:
        topic = unique()
        c, other = b.client().subscribe(topic, qos | NO_LOCAL), b.client().subscribe(topic)
        c.publish(topic, "own")
        other.publish(topic, "foreign")
        c.gets("foreign")
        other.gets("own", "foreign")


@but("mosquitto")
def topic_aliases_in_both_directions():
    topic = unique()
    c = b.client(alias_max=1).subscribe(f"{topic}/#")
    for name in topic, "", f"{topic}/b", "":
        c.publish(name, alias=16)
    got = [(m.topic, m.props.get("alias")) for m in (c.receive() for _ in range(4))]
    eq(got, [(topic, 1), ("", 1), (f"{topic}/b", None), (f"{topic}/b", None)])
    c.publish(topic, qos=0, alias=17)
    c.ends(0x94)


@check
def receive_maximum():
    topic = unique()
    c, publisher = b.client(receive_max=2).subscribe(topic), b.client()
    for i in range(3):
        publisher.publish(topic, i)
    _, second = c.wait(PUBLISH), c.wait(PUBLISH)
    c.quiet()
    c.ack(PUBACK, second.id)
    c.gets(2)


@but("mosquitto")
def what_is_too_large_for_the_client_is_dropped():
    topic = unique()
    c = b.client(packet_max=100, receive_max=1).subscribe(topic)
    c.publish(topic, "x" * 100)
    c.publish(topic, "small")
    c.gets("small")


@but("rabbitmq")
def system_topics():
    assert b.client().subscribe("$SYS/broker/version", 0).receive().payload
    if PEER == "tokkimq":
        assert int(b.client().subscribe("$SYS/+/clients/connected").receive().payload) >= 1


run(b)
