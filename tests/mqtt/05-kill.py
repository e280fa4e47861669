# SPDX-License-Identifier: Apache-2.0
# What outlives kill -9. Under load each message is accounted for: at least once with QoS 1, exactly once with QoS 2.
from mqtt_accounting import account
from mqtt_brokers import *

KILLS = int(os.environ.get("MQTT_KILLS", "5"))
b = MqttNode()


@check
def sessions_retained_messages_and_wills():
    large = os.urandom(300_000)
    b.lasting("sleeper").subscribe("news/#", ids=[4]).disconnect()
    b.lasting("member").subscribe("$share/g/news/a").disconnect()
    for restart in b.kill, lambda: eq(b.halt(meanwhile=lambda: [one.ends(0x8B) for one in (c, clean)]), []):
        c = b.lasting(will=("news/will", "gone", 1, False, {}))
        clean = b.client().subscribe("$share/passing/a")
        brief = b.lasting(session_expiry=1).subscribe("a")
        c.publish("news/a", "waits")
        c.publish("state/large", large, retain=True)
        brief.drop()
        restart()
        b.start()
        sleeper, member = b.lasting("sleeper"), b.lasting("member")
        eq(sleeper.receive().props, {"ids": [4]})
        sleeper.gets("gone")
        member.gets("waits")
        sleeper.disconnect()
        member.disconnect()
        assert b.client().subscribe("state/+").receive().payload == large
        until(lambda: not b.queues_with(brief.id) and not b.queues_with("passing"), "ended sessions leave no queue")


@check
def the_retained_messages_before_a_suback():
    publisher, topics = b.client(), [f"before/{number}" for number in range(100)]
    for topic in topics:
        publisher.publish(topic, bytes(2000), retain=True)
    for _ in range(3):
        reader = b.lasting(receive_max=1).subscribe("before/#")
        b.kill()
        b.start()
        reader = b.lasting(reader.id)
        eq(sorted(reader.receive().topic for _ in topics), sorted(topics))
        reader.disconnect()


@check
def the_retry_of_a_refused_message_is_no_duplicate():
    """The first commit had the packet id, and a second one took it back. This leaves only the first stored state, as a
    crash between the two would. Clients and queues are on all shards."""
    ch, names = b.connect().channel(), [unique() for _ in range(6)]
    for name in names:
        b.declare(name, {"x-max-length": 1, "x-overflow": "reject-publish"})
        ch.bind(name, "amq.topic", name)
    for name in names:
        b.declare(states := f"mqtt-subscription-{name}qos2")
        tag, c = ch.consume(states, no_ack=True), b.lasting(name)
        c.write(c.publish_packet(name, "taken", 2, 1) + c.publish_packet(name, "refused", 2, 2))
        eq([c.wait(PUBREC).reason for _ in range(2)], [0, 0x97])
        while (first := ch.deliveries(1)[0]).consumer_tag != tag:
            pass
        ch.rpc("basic.cancel", consumer_tag=tag)
        b.publish(states, first.body)
    b.crash()
    for name in names:
        eq(b.take(name), b"taken")
        c = b.lasting(name)
        c.write(c.publish_packet(name, "taken", 2, 1, dup=True) + c.publish_packet(name, "refused", 2, 2, dup=True))
        eq([c.wait(PUBREC).reason for _ in range(2)], [0, 0])
        with b.visit() as ch:
            eq(ch.drain(name), ["refused"])
        c.disconnect()


@check
def at_least_once():
    account([b] * 3, 1, KILLS)


@check
def exactly_once():
    account([b] * 3, 2, KILLS)
    assert all(queue["messages"] <= 2 for queue in b.queues_with("qos2").values()), "old states stay"


run(b)
