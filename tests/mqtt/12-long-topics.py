# SPDX-License-Identifier: Apache-2.0
# Topics and filters above 255 bytes work like short ones, although a routing key has no room for them.
from harness import check, eq, unique
from mqtt_brokers import MqttNode, run

b = MqttNode("mqtt.sparkplug = true\n")


def root_of(length, start=""):
    return (start + unique()).ljust(length, "x")


@check
def levels_behind_the_limit_are_matched():
    roots = [root_of(length, start) for length in (249, 251, 252, 65531) for start in ("", "spBv1.0/")]
    for root in [*roots, unique() + "한" * 100, unique() + "/" * 253]:
        c, sender = b.client(), b.client()
        for number, end in enumerate(["a/b", "+/b", "a/#"], 1):
            c.subscribe(f"{root}/{end}", 2, ids=[number])
        eq(sender.publish(f"{root}/c/c"), 0x10)
        for end, ids in ("a/b", [1, 2, 3]), ("c/b", [2]), ("a/.", [3]):
            sender.publish(f"{root}/{end}", qos=2)
            got = c.receive()
            eq((got.topic == f"{root}/{end}", got.qos, sorted(got.props["ids"])), (True, 2, ids))
        c.subscribe(f"{root}/+/b", 0).unsubscribe(f"{root}/+/b")
        eq(sender.publish(f"{root}/c/b"), 0x10)


@check
def any_number_of_levels():
    for levels in 253, 254, 255, 256, 32000:
        c, sender, first = b.client(), b.client(), unique()
        root, wild = first + "/a" * levels, first + "/+" * levels
        for number, wanted in enumerate([f"{root}/x", f"{root}/+", f"{wild}/x/#", f"{first}/#"], 1):
            c.subscribe(wanted, ids=[number])
        for end, ids in ("x", [1, 2, 3, 4]), ("y", [2, 4]), ("x/z", [3, 4]):
            sender.publish(f"{root}/{end}", end, retain=True)
            got = c.receive()
            eq((got.topic == f"{root}/{end}", sorted(got.props["ids"])), (True, ids))
        eq(c.unsubscribe(f"{root}/+", f"{wild}/x/#", f"{first}/#"), [0] * 3)
        eq(sender.publish(f"{root}/y"), 0x10)
        c.subscribe(f"{wild}/y").gets("y")
        c.subscribe(f"{root}/x/+").gets("x/z")
        c.quiet()


@check
def sessions_wills_and_retained_messages_outlive_a_crash():
    root = root_of(1000)
    device = b.lasting().subscribe(f"{root}/+/state")
    b.client(will=(f"{root}/gone/state", "will", 1, True, {})).drop()
    device.gets("will")
    device.disconnect()
    for end in "a/state", "a/other":
        b.client().publish(f"{root}/{end}", end, retain=True)
    b.crash()
    device = b.lasting(device.id)
    while (got := device.receive()).topic == f"{root}/gone/state":  # Its ack may not have reached the disk.
        pass
    eq(got.topic, f"{root}/a/state")
    b.client().subscribe("+/gone/state").gets("will")
    b.client().publish(f"{root}/gone/state", "", retain=True)
    eq(device.receive().topic, f"{root}/gone/state")
    late = b.client().subscribe(f"{root}/+/state")
    late.gets("a/state")
    late.quiet()


@check
def amqp_gets_a_short_key():
    ch, end = b.connect().channel(), unique()
    ch.bind(queue := ch.queue(), "amq.topic", f"*.{end}")
    b.client().publish(f"{'y' * 300}/{end}")
    got = ch.get(queue)
    eq((got.routing_key[:191], len(got.routing_key), got.props.get("headers")), ("y" * 190 + "/", 255, None))


@check
def permissions_see_the_whole_topic():
    b.api.put("/users/own", {"password": "own", "tags": ""})
    b.api.put("/permissions/%2F/own", {"configure": ".*", "write": ".*", "read": ".*"})
    b.api.put("/topic-permissions/%2F/own", {"exchange": "amq.topic", "write": "own$", "read": "own$"})
    root = root_of(300)
    for retain in False, True:
        c = b.client(login=("own", "own")).subscribe(f"{root}/own")
        c.publish(f"{root}/own", "mine", retain=retain)
        c.gets("mine")
        c.write(c.publish_packet(f"{root}/other", "x", retain=retain))
        c.ends(0x87)
    b.client(login=("own", "own")).subscribe(f"{root}/other", granted=0x87)


run(b)
