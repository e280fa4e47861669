# SPDX-License-Identifier: Apache-2.0
# Retained messages: replaced, deleted, found by wildcards, limited.
from mqtt_brokers import *

b = any_broker()


@check
def the_last_one_is_kept_until_an_empty_one_comes():
    topic, publisher = unique(), b.client()
    for payload in "old", "new":
        publisher.publish(topic, payload, retain=True, content_type="a")
    for qos in 0, 1:
        c = b.client()
        c.write(c.subscribe_packet({topic: qos}))
        eq(c.read().kind, SUBACK)
        m = c.receive()
        eq((m.payload, m.retain, m.qos, m.props), (b"new", True, qos, {"content_type": "a"}))
    publisher.publish(topic, "", retain=True)
    assert not c.receive().retain
    b.client().subscribe(topic).quiet()


@but("rabbitmq")
def retain_handling_and_retain_as_published():
    topic = unique()
    c = b.client().subscribe(topic, 1 | AS_PUBLISHED)
    c.publish(topic, "a", retain=True)
    assert c.receive().retain
    c.subscribe(topic, 1 | RETAINED_IF_NEW).quiet()
    c.subscribe(topic).gets("a")
    b.client().subscribe(topic, RETAINED_IF_NEW).gets("a")
    b.client().subscribe(topic, RETAINED_NEVER).quiet()


@but("rabbitmq")
def wildcards_find_them():
    root, publisher = unique(), b.client()
    topics = ["a", "a/b", "a/b/c", "a//c", "x/b"] + [f"many/{i}" for i in range(600)]
    for topic in topics:
        publisher.publish(f"{root}/{topic}", topic, 0, retain=True)
    publisher.ping()
    for filter, found in {
        "#": topics,
        "a/#": topics[:4],
        "+/b": ["a/b", "x/b"],
        "a/+/c": topics[2:4],
        "+": ["a"],
    }.items():
        c = b.client().subscribe(f"{root}/{filter}")
        eq(sorted(c.receive().payload.decode() for _ in found), sorted(found))
        c.quiet()


@check
def large_ones():
    topic = unique()
    for size in 1_000_000, 200_000, 10:
        payload = os.urandom(size)
        b.client().publish(topic, payload, retain=True)
        assert b.client().subscribe(topic).receive().payload == payload


@check
def a_retained_will():
    topic = unique()
    heir = b.client().subscribe(topic)
    b.client(will=(topic, "offline", 1, True, {})).drop()
    heir.gets("offline")
    b.client().subscribe(topic).gets("offline")


@check
def they_expire():
    topic, c = unique(), b.client()
    c.publish(topic, "brief", retain=True, expiry=1)

    def is_gone():
        fresh = b.client().subscribe(topic)
        fresh.publish(topic, "live")
        return fresh.receive().payload == b"live"

    until(is_gone)


@ours
def their_memory_is_limited():
    with MqttNode("mqtt.max_retained_bytes = 100kB", "small") as small:
        c, payload = small.client(), "x" * 60_000
        eq([c.publish(topic, payload, retain=True) for topic in "aab"], [0x10, 0x10, 0x97])
        c.publish("a", "", retain=True)
        eq(c.publish("b", payload, retain=True), 0x10)
        small.ctl("add_vhost", "other")
        small.ctl("set_permissions", "-p", "other", "guest", ".*", ".*", ".*")
        other = small.client(login=("other:guest", "guest"))
        eq([one.publish("c", bytes(25_000), retain=True) for one in (c, other)], [0x97, 0x10])


@ours
def expired_ones_and_those_of_deleted_vhosts_make_room():
    with MqttNode("mqtt.max_retained_bytes = 1MB", "small") as small:
        small.ctl("add_vhost", "other")
        small.ctl("set_permissions", "-p", "other", "guest", ".*", ".*", ".*")
        c, other = small.client(), small.client(login=("other:guest", "guest"))
        for one, props in (c, {"expiry": 0}), (other, {}):
            for i in range(300):
                one.publish(f"t/{i}", bytes(500), qos=0, retain=True, **props)
            one.ping()
        small.ctl("delete_vhost", "other")
        until(lambda: c.publish("large", bytes(990_000), retain=True) == 0x10)


@ours
def expired_ones_stop_counting_for_their_vhost_also_after_a_restart():
    with MqttNode(name="own") as own:
        for restarts in False, True:
            c = own.client()
            c.publish("lasting", "kept", retain=True, expiry=600)
            c.publish("large", bytes(300_000), retain=True, expiry=2)
            for i in range(200):
                c.publish(f"brief/{i}", bytes(1000), retain=True, expiry=2)
            if restarts:
                own.crash()
            until(lambda: retained_figure(own, "bytes") < 5000, "the sweep", 30)
            own.client().subscribe("#").gets("kept")


@ours
def a_search_that_takes_several_turns_finds_all():
    c = b.client()
    for i in range(30):
        c.publish(f"deep/{i}" + "/x" * 100, i, retain=True)
    c.subscribe("deep/#").gets(*range(30))


run(b)
