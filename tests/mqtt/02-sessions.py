# SPDX-License-Identifier: Apache-2.0
# Sessions that last, expire and are taken over; wills; QoS 2 across reconnects; shared subscriptions.
import contextlib

from mqtt_brokers import *

b = any_broker()


@check
def a_session_keeps_subscriptions_and_messages():
    for version in 4, 5:
        topic = unique()
        c = b.lasting(version=version).subscribe(topic, ids=[7])
        assert not c.connack.present
        c.publish(topic, "unacknowledged")
        c.wait(PUBLISH)
        c.disconnect()
        b.client().publish(topic, "while away")
        c = b.lasting(c.id, version)
        first = c.receive()
        eq((c.connack.present, first.payload, first.dup), (True, b"unacknowledged", True))
        eq(first.props, {"ids": [7]} if version == 5 else {})
        c.gets("while away")
        c.disconnect()
        c = b.client(c.id)
        eq((c.connack.present, c.publish(topic)), (False, 0x10))


@check
def sessions_and_messages_expire():
    topic, publisher = unique(), b.client()
    (keeper := b.lasting().subscribe(f"{topic}/kept")).disconnect()
    publisher.publish(f"{topic}/kept", "old", expiry=1)
    publisher.publish(f"{topic}/kept", "young", expiry=1000)
    (c := b.lasting().subscribe(topic)).disconnect(session_expiry=2)
    until(lambda: publisher.publish(topic) == 0x10, "the session ends")
    assert not b.lasting(c.id).connack.present
    message = b.lasting(keeper.id).receive()
    assert message.payload == b"young" and 0 < message.props["expiry"] < 1000, message


@but("mosquitto")
def a_new_connection_takes_the_session_over():
    for connect_as in b.client, b.lasting:
        topic = unique()
        old = connect_as().subscribe(topic)
        new = connect_as(old.id)
        old.ends(0x8E)
        new.subscribe(topic).publish(topic, "once")
        new.gets("once")
        new.quiet()


@ours
def of_many_with_one_client_id_one_stays():
    id, alive = unique(), 0
    rivals = [Client(b.mqtt_port, 4) for _ in range(30)]
    for i, c in enumerate(rivals):
        c.write(c.connect_packet(id, clean=i % 2) + c.subscribe_packet({id: 1}))
    for c in rivals:
        c.wait(CONNACK)
    for c in rivals:
        with contextlib.suppress(ConnectionError):
            c.ping()
            alive += 1
    eq(alive, 1)


@check
def a_will_follows_every_end_but_a_goodbye():
    topic = unique()
    heir = b.client().subscribe(topic)
    b.client(will=(topic, "never", 1, False, {})).disconnect()
    b.client(version=4, will=(topic, "dropped", 1, False, {})).drop()
    heir.gets("dropped")
    b.client(will=(topic, "asked", 1, False, {"content_type": "a"})).disconnect(4)
    eq(heir.receive().props, {"content_type": "a"})
    silent = b.client(keepalive=1, will=(topic, "silent", 0, False, {}))
    heir.gets("silent")
    silent.ends(None if PEER == "mosquitto" else 0x8D)


@check
def a_delayed_will():
    topic = unique()
    heir = b.client().subscribe(topic)
    (c := b.lasting(will=(topic, "came back", 1, False, {"delay": 500}))).disconnect(4)
    b.lasting(c.id).disconnect(session_expiry=0)
    b.lasting(will=(topic, "late", 1, False, {"delay": 1})).drop()
    heir.gets("late")
    b.lasting(session_expiry=1, will=(topic, "with the session", 1, False, {"delay": 500})).drop()
    heir.gets("with the session")


@but("rabbitmq")
def a_repeated_publish_with_qos_2_is_no_second_message():
    topic = unique()
    subscriber, c = b.client().subscribe(topic), b.lasting()
    for dup in False, True:
        c.write(c.publish_packet(topic, "once", 2, 9, dup=dup))
        c.wait(PUBREC)
        c.drop()
        c = b.lasting(c.id)
    c.ack(PUBREL, 9)
    eq(c.wait(PUBCOMP).reason, 0)
    c.ids = iter([9])
    c.publish(topic, "the id is free", 2)
    subscriber.gets("once", "the id is free")


@but("rabbitmq")
def a_delivery_with_qos_2_goes_on_where_it_was():
    topic = unique()
    c = b.lasting().subscribe(topic, 2)
    for payload in "received", "only sent":
        b.client().publish(topic, payload, 2)
    received, sent = c.wait(PUBLISH), c.wait(PUBLISH)
    c.ack(PUBREC, received.id)
    c.wait(PUBREL)
    c.drop()
    c = b.lasting(c.id)
    eq(c.wait(PUBREL).id, received.id)
    again = c.receive()
    eq((again.id, again.dup, again.payload), (sent.id, True, b"only sent"))
    c.quiet()


@ours
def the_id_of_a_purged_message_is_released():
    topic = unique()
    c = b.lasting(receive_max=1).subscribe(topic, 2)
    c.publish(topic, "purged", 2)
    sent = c.wait(PUBLISH)
    c.disconnect()
    b.ctl("purge_queue", f"mqtt-subscription-{c.id}qos1")
    c = b.lasting(c.id, receive_max=1)
    c.publish(topic, "next", 2)
    eq(c.wait(PUBREL).id, sent.id)
    c.gets("next")


@but("rabbitmq")
def each_group_gets_a_message_once():
    topic = unique()
    pair = [b.client(receive_max=3).subscribe(f"$share/pair/{topic}/+", ids=[5]) for _ in range(2)]
    single = b.client(version=4).subscribe(f"$share/single/{topic}/+", 0)
    for i in range(6):
        single.publish(f"{topic}/a", i)
    single.gets(*range(6))
    got = [c.wait(PUBLISH) for c in pair for _ in range(3)]
    eq(sorted((int(m.payload), m.props["ids"]) for m in got), [(i, [5]) for i in range(6)])


@ours
def a_shared_subscription_lives_as_long_as_a_member():
    topic = unique()
    filter = f"$share/g/{topic}"
    (sleeper := b.lasting().subscribe(filter, 2, granted=1)).disconnect()
    c = b.client().subscribe(filter)
    c.publish(topic, "passed on")
    c.wait(PUBLISH)
    c.disconnect()
    sleeper = b.lasting(sleeper.id)
    sleeper.gets("passed on")
    eq(sleeper.unsubscribe(filter, filter), [0, 0x11])
    until(lambda: not b.queues_with(topic), "the queue goes")


@ours
def receive_maximum_counts_all_queues():
    topic = unique()
    c = b.client(receive_max=1).subscribe(f"$share/g/{topic}").subscribe(topic)
    c.publish(topic, "twice")
    first = c.wait(PUBLISH)
    c.quiet()
    c.ack(PUBACK, first.id)
    c.gets("twice")


@ours
def a_session_that_has_lost_a_queue_is_not_present():
    for version, loses in (4, "deleted"), (5, "expired"), (5, "deleted while connected"):
        topic = unique()
        c = b.lasting(version=version).subscribe(topic).subscribe(f"{topic}/other", 0)
        queue = f"mqtt-subscription-{c.id}qos1"
        c.write(c.publish_packet(unique(), "not released", 2, 1))
        c.wait(PUBREC)
        if loses != "deleted while connected":
            c.disconnect()
        if loses == "expired":
            b.api.put("/policies/%2F/tidy", {"pattern": f"^{queue}$", "definition": {"expires": 1}})
        else:
            b.api.delete(f"/queues/%2F/{queue}")
        until(lambda: queue not in b.queues_with(c.id), "the queue goes")
        if loses == "expired":
            b.api.delete("/policies/%2F/tidy")
        c = b.lasting(c.id, version)
        assert not c.connack.present, loses
        c.subscribe(topic)
        c.write(c.publish_packet(topic, "with the old packet id", 2, 1))
        c.wait(PUBREC)
        c.gets("with the old packet id")
        c.disconnect()
        assert b.lasting(c.id, version).connack.present, loses


@but("mosquitto")
def a_session_that_broke_off_before_its_first_subscription_is_not_present():
    for version in 4, 5:
        (c := b.lasting(version=version)).publish(unique(), qos=0)
        c.drop()
        assert not (c := b.lasting(c.id, version)).connack.present
        c.subscribe(c.id).unsubscribe(c.id)
        assert b.lasting(c.id, version).connack.present


@ours
def a_session_without_subscriptions_is_present():
    (c := b.lasting()).disconnect()
    assert b.lasting(c.id).connack.present and b.lasting(c.id, 3).connack.present


@ours
def the_session_of_a_publisher_or_group_member_is_present():
    unused, *used = (b.lasting() for _ in range(4))
    used[0].publish(unique(), qos=1)
    used[1].publish(unique(), qos=2)
    used[2].subscribe(f"$share/g/{unique()}")
    b.crash()
    for version in 5, 3:
        eq([b.lasting(c.id, version).connack.present for c in (unused, *used)], [False, True, True, True])


@ours
def a_session_that_has_lost_its_only_queue_stays_absent():
    (c := b.lasting().subscribe(unique())).publish(unique())
    c.disconnect()
    b.api.delete(f"/queues/%2F/mqtt-subscription-{c.id}qos1")
    eq([b.lasting(c.id).connack.present for _ in range(2)], [False, False])


run(b)
