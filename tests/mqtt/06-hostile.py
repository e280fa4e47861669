# SPDX-License-Identifier: Apache-2.0
# Bad packets get a reason and end their connection; slow and wild clients change nothing for others.
import contextlib
import random

from mqtt_brokers import *

b = MqttNode("mqtt.mailbox_soft_limit = 50")
bystander = b.client().subscribe("calm")


def all_is_well():
    b.client().publish("calm", "still here")
    bystander.gets("still here")


@check
def bad_packets():
    p = bystander.publish_packet
    for bad, reason in [
        (b"\x30\xff\xff\xff\xff\x01", 0x81),
        (b"\x30\xff\xff\xff\x7f", 0x95),
        (b"\x82" + varint(2 << 20), 0x95),
        (packet(0), 0x82),
        (packet(15), 0x82),
        (packet(PINGREQ, b"x"), 0x81),
        (packet(PUBREL, u16(1)), 0x81),
        (packet(PUBLISH, b"\0\x09a"), 0x81),
        (bystander.connect_packet("twice"), 0x82),
        (p("a", qos=3), 0x81),
        (p("a", qos=1, id=0), 0x82),
        (p("a/#"), 0x90),
        (p(""), 0x90),
        (p(b"\xff"), 0x90),
        (p("", alias=1), 0x82),
        (p("a", ids=[1]), 0x82),
        (p("a", correlation=bytes(40000)), 0x95),
        (bystander.subscribe_packet({}), 0x82),
        (bystander.subscribe_packet({"a": 3}), 0x81),
        (bystander.subscribe_packet({"$share/g/a": NO_LOCAL}), 0x82),
        (packet(DISCONNECT, b"\0" + bystander.props({"session_expiry": 5})), 0x82),
    ]:
        c = b.client()
        c.write(bad)
        assert c.ends(reason), bad
    all_is_well()


@check
def bad_beginnings():
    for bad in b"GET / HTTP/1.1\r\n", b"AMQP\0\0\x09\x01", b"\x10\xff\xff\x7f", packet(CONNECT):
        c = Client(b.mqtt_port)
        c.write(bad)
        c.ends()
    b.lasting("x" * 230).subscribe("y" * 255).publish("y" * 255, "longest", 2, retain=True)


@check
def bad_filters_are_refused_one_by_one():
    for version, code in (4, 0x80), (5, 0x8F):
        c = b.client(version=version)
        c.write(c.subscribe_packet(dict.fromkeys(["", "$share/+/a", "$share/g", "$share//a", "good"], 1)))
        eq(list(c.wait(SUBACK).payload), [code] * 4 + [1])
    c.write(c.subscribe_packet({f"inner/#/{i}": 0 for i in range(101)}))
    eq(list(c.wait(SUBACK).payload), [0] * 100 + [0x97])


@check
def a_subscriber_that_does_not_read_loses_qos_0():
    slow, c = b.client().subscribe("flood", 0), b.client()
    c.write(c.publish_packet("flood", bytes(30_000)) * 1000)
    c.publish("flood", "last")
    all_is_well()
    assert len(list(iter(lambda: slow.receive().payload, b"last"))) < 1000


def wild_packet(c, dice):
    topic, id = dice.choice(["w/a", "w/b", "w/c.d"]), dice.randrange(1, 5)
    filter = dice.choice([topic, "w/#", "$share/g/w/+", "$SYS/#"])
    kind = dice.choice([PUBACK, PUBREC, PUBREL, PUBCOMP])
    choices = [
        c.publish_packet(topic, bytes(dice.choice([0, 5, 500])), dice.randrange(3), id, dice.random() < 0.2),
        packet(kind, u16(id), 2 * (kind == PUBREL)),
        c.subscribe_packet({filter: dice.randrange(3)}),
        packet(UNSUBSCRIBE, u16(id) + c.props({}) + binary(filter), 2),
        packet(dice.randrange(16), dice.randbytes(dice.randrange(9)), dice.randrange(16)),
    ]
    return dice.choices(choices, [40, 40, 15, 5, 1])[0]


@check
def wild_clients_leave_nothing_behind():
    seed = int(os.environ.get("TOKKI_SEED", time.time_ns()))
    print("seed", seed)
    dice, clients = random.Random(seed), []
    for _ in range(int(os.environ.get("MQTT_WILD", "200"))):
        c = Client(b.mqtt_port, dice.choice([3, 4, 5]))
        will = ("w/a", "will", dice.randrange(3), dice.randrange(2), {})
        hello = c.connect_packet(
            f"wild{dice.randrange(6)}",
            dice.random() < 0.3,
            will=will,
            session_expiry=dice.choice([0, 99]),
            packet_max=200,
        )
        with contextlib.suppress(ConnectionError):
            c.write(hello + b"".join(wild_packet(c, dice) for _ in range(30)))
            if dice.random() < 0.3:
                c.ping()
        clients = clients[-5:] + [c]
    for c in clients:
        c.drop()
    until(lambda: len(b.api.get("/connections")) == 1, "only the bystander is left")
    for i in range(6):
        b.client(f"wild{i}").disconnect()
    until(lambda: not b.queues_with("wild") and not b.queues_with("$share"), "their queues are gone")
    all_is_well()


@check
def an_alarm_stops_copies_of_retained_messages():
    c, payload = b.client(), bytes(300_000)
    c.publish("heavy", payload, retain=True)
    b.ctl("set_disk_free_limit", "100000GB")
    until(lambda: "blocking" in b.ctl("list_connections", "state"), "the alarm is on")
    c.subscribe("heavy").gets(payload)
    c.write(packet(SUBSCRIBE, u16(1) + c.props({}) + (binary("heavy") + b"\1") * 20, 2))
    until(lambda: "blocked" in b.ctl("list_connections", "state"), "it is blocked")
    assert sum(queue["messages"] for queue in b.queues_with(c.id).values()) <= 5
    b.ctl("set_disk_free_limit", "1MB")
    c.gets(*[payload] * 20)


@check
def new_connections_do_not_renew_the_copies_of_an_alarm():
    payload = bytes(9 << 20)
    b.client().publish("huge", payload, retain=True)
    b.ctl("set_disk_free_limit", "100000GB")
    until(lambda: "blocking" in b.ctl("list_connections", "state"), "the alarm is on")
    b.lasting().subscribe("huge").drop()
    c = b.lasting()
    c.write(c.subscribe_packet({"huge": 1}))
    until(lambda: "blocked" in b.ctl("list_connections", "state"), "it is blocked")
    eq(sum(queue["messages"] for queue in b.queues_with(c.id).values()), 0)
    b.ctl("set_disk_free_limit", "1MB")
    c.gets(payload)


@check
def the_memory_of_lasting_sessions_is_limited():
    with MqttNode("mqtt.max_sessions_bytes = 2500", "small") as small:
        small.lasting("one", will=("w", bytes(2000), 0, False, {}), reason=0x97)
        for id in "one", "two":
            small.lasting(id).disconnect()
        assert "max_sessions_bytes" in small.lasting("three", reason=0x97).connack.props["text"]
        small.lasting("three", version=4, reason=3)
        assert small.lasting("one", will=("w", "small", 0, False, {})).connack.present
        small.client("two").disconnect()
        small.lasting("three")


@check
def an_alarm_stops_publishers_only():
    c = b.client()
    b.ctl("set_disk_free_limit", "100000GB")
    until(lambda: c.publish("nowhere", qos=0) or "blocked" in b.ctl("list_connections", "state"), "it is blocked")
    c.publish("calm", "later", 0)
    bystander.quiet()
    b.ctl("set_disk_free_limit", "1MB")
    bystander.gets("later")
    bystander.drop()


run(b)
