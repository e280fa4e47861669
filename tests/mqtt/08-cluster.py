# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Sessions, client ids and retained messages belong to the whole cluster.
from mqtt_accounting import account
from mqtt_brokers import *

SETTINGS = "mqtt.durable_queue_type = " + os.environ.get("MQTT_QUEUE_TYPE", "classic")
a, b, c = (MqttNode(SETTINGS, name, options=["--shards=2"]) for name in "abc")
a.lasting("early").subscribe("$share/early/work").disconnect()
a.client().publish("work", "before the cluster")
b.join(a)
c.join(a)


def await_replicas(group, count):
    def replicas():
        (queue,) = a.queues_with(f"$share/{group}/").values()
        return len(queue.get("online") or [queue["node"], *queue.get("synchronised_slave_nodes", [])])

    until(lambda: replicas() == count, f"{count} replicas")


@check
def a_group_that_is_older_than_the_cluster_gets_replicas_unless_a_policy_objects():
    await_replicas("early", 3)
    if "classic" in SETTINGS:
        for definition, count in ({"ha-mode": "exactly", "ha-params": 1}, 1), ({"max-length": 9}, 3):
            a.api.call("PUT", "/policies/%2F/early", {"pattern": "/early/", "definition": definition})
            await_replicas("early", count)
    b.lasting("early").gets("before the cluster")
    c.client("early").disconnect()
    until(lambda: not a.queues_with("$share/early/"), "the end of the group")


@check
def an_import_does_not_bind_for_a_session_of_another_node_that_has_left_its_group():
    def members():
        rows = a.api.get("/bindings")
        return [row["arguments"]["x-mqtt-client-id"] for row in rows if row["routing_key"] == "chores"]

    leaver, loyal = (b.lasting(id).subscribe("$share/left/chores") for id in ("leaver", "loyal"))
    definitions = {"bindings": [row for row in b.api.get("/definitions")["bindings"] if row["routing_key"] == "chores"]}
    leaver.unsubscribe("$share/left/chores")
    a.api.call("POST", "/definitions", definitions)
    until(lambda: members() == ["loyal"], "the end of the binding")
    c.client().publish("chores", "work")
    loyal.gets("work")
    loyal.unsubscribe("$share/left/chores")


@check
def retained_messages_are_on_all_nodes():
    for payload in os.urandom(3_000_000), b"small":
        a.client().publish("state/x", payload, retain=True)
        assert all(node.client().subscribe("state/#").receive().payload == payload for node in (b, c))


@check
def expired_retained_messages_leave_all_nodes():
    before = retained_figure(c, "count")
    for number, node in enumerate((a, b, c)):
        node.client().publish(f"brief/{number}", bytes(200_000), retain=True, expiry=1)
    until(lambda: [retained_figure(node, "count") for node in (a, b, c)] == [before] * 3, "the sweeps", 30)


@check
def a_client_id_is_taken_over_from_another_node():
    heir = c.client().subscribe("will")
    old = a.client("clean", will=("will", "taken", 1, False, {})).subscribe("t")
    new = b.client("clean").subscribe("t")
    old.ends(0x8E)
    heir.gets("taken")
    heir.publish("t", "once")
    new.gets("once")
    heir.quiet()


@check
def every_node_makes_way_when_another_asks_for_a_session():
    for old_node, new_node in itertools.permutations([a, b, c], 2):
        for connect in MqttNode.client, MqttNode.lasting:
            old = connect(old_node, unique("asked"))
            new = connect(new_node, old.id)
            old.ends(0x8E)
            new.disconnect()
    eq([node.name for node in (a, b, c) if b"an MQTT session is taken from a node" in node.log()], [])


@check
def a_shared_subscription_is_joined_while_its_last_member_leaves():
    publisher = c.client()
    for node in [a, b] * 10:
        topic = unique("jobs")
        last, new = a.client().subscribe(f"$share/workers/{topic}"), node.client()
        last.disconnect()
        new.subscribe(f"$share/workers/{topic}")
        publisher.publish(topic, "job")
        new.gets("job")
        new.disconnect()


@check
def a_session_avoids_the_queue_that_its_rival_declared_during_the_takeover():
    a.lasting("rivals").disconnect()
    with a.visit() as rival:  # It stands for a clean connection that has not heard of the takeover yet.
        rival.queue("mqtt-subscription-rivalsqos1", exclusive=True)
        b.lasting("rivals").subscribe("rivals").disconnect()
    a.client().publish("rivals", "kept")
    c.lasting("rivals").gets("kept")


@check
def long_client_ids_move_between_nodes():
    heir = c.client().subscribe("long/will")
    for number, id in enumerate(["x" * 231, "x" * 232, "\u20ac" * 21000]):
        old = a.lasting(id, will=("long/will", "taken", 1, False, {})).subscribe(f"long/{number}")
        eq(old.connack.present, False)
        new = b.lasting(id)
        old.ends(0x8E)
        heir.gets("taken")
        new.disconnect()
        heir.publish(f"long/{number}", "kept")
        c.lasting(id).gets("kept")
        a.client(id).disconnect()


@check
def a_goodbye_on_one_node_counts_when_the_client_is_already_on_the_next():
    heir = c.client().subscribe("hops")
    for node in [a, b] * 5:
        node.client("hopper", will=("hops", "false alarm", 1, False, {})).disconnect()
    a.client("hopper").publish("hops", "end")
    heir.gets("end")


@check
def a_session_follows_its_client():
    old = a.lasting("roamer").subscribe("r", 2)
    for node in b, c, a:
        c.lasting().publish("r", node.name, 2)
        sent = old.wait(PUBLISH)
        new = node.lasting("roamer")
        old.ends(0x8E)
        again = new.receive()
        eq((new.connack.present, again.id, again.payload), (True, sent.id, node.name.encode()))
        new.quiet()
        old = new
    b.lasting("roamer").disconnect(session_expiry=1)
    until(lambda: not a.queues_with("roamer"), "it expires")


@check
def members_of_a_group_on_several_nodes():
    members = [node.client(receive_max=1).subscribe("$share/g/jobs") for node in (a, b, c)]
    for i in range(3):
        members[0].publish("jobs", i)
    eq(sorted(int(member.wait(PUBLISH).payload) for member in members), [0, 1, 2])


@check
def a_full_queue_refuses_qos_2_and_keeps_the_client():
    a.declare("short", {"x-max-length": 1, "x-overflow": "reject-publish"})
    with a.visit() as ch:
        ch.bind("short", "amq.topic", "short")
    for node in a, b:
        client = node.lasting()
        eq([client.publish("short", payload, 2) for payload in ("taken", "refused")], [0, 0x97])
        batch = enumerate(["short", "nobody", "short", "short"], 100)
        client.write(b"".join(client.publish_packet(topic, "refused", 2, id) for id, topic in batch))
        eq([client.wait(PUBREC).reason for _ in range(4)], [0x97, 0x10, 0x97, 0x97])
        eq(a.take("short"), b"taken")
        client.write(client.publish_packet("short", "the id is free", 2, 100))
        eq(client.wait(PUBREC).reason, 0)
        eq(a.take("short"), b"the id is free")
        client.disconnect()


@check
def a_client_of_a_dead_node_goes_to_another():
    heir = a.client().subscribe("will")
    old = c.client("survivor", will=("will", "node died", 1, False, {})).subscribe("s")
    old.publish("state/y", "from c", retain=True)
    c.kill()
    new = b.client("survivor").subscribe("s")
    heir.gets("node died")
    heir.publish("s", "again")
    new.gets("again")
    new.subscribe("state/y").gets("from c")
    new.publish("state/y", "while c was down", retain=True)
    c.start()
    c.client().subscribe("+/y").gets("while c was down")
    new.ping()


@check
def a_group_outlives_the_node_of_its_first_member():
    for end in c.halt, c.kill:
        group, publisher = unique("group"), a.client()
        filter = f"$share/{group}/{group}"
        first = c.client().subscribe(filter)
        eq(publisher.publish(group, "held"), 0)
        first.wait(PUBLISH)
        second = b.client().subscribe(filter)
        await_replicas(group, 3)
        end()
        try:
            second.gets("held")
            eq(publisher.publish(group, "next"), 0)
            second.gets("next")
            third = a.client().subscribe(filter)
            second.disconnect()
            eq(publisher.publish(group, "last"), 0)
            third.gets("last")
            third.disconnect()
        finally:
            c.start()
        until(lambda: not a.queues_with(group), "the end of the group")


@check
def a_clean_start_discards_a_session_whose_node_is_down():
    for end, start in (c.halt, c.start), (c.kill, c.start), (lambda: c.ctl("stop_app"), lambda: c.ctl("start_app")):
        id, publisher = unique("fresh"), a.client()
        c.lasting(id).subscribe(f"{id}/old", 2).publish(f"{id}/old", "discarded", 2)
        c.lasting(f"{id}-kept").subscribe(f"{id}/kept").disconnect()
        publisher.publish(f"{id}/kept", "kept")
        end()
        try:
            until(lambda: b.nodes() == ("abc", "ab"), "the loss of c")
            b.client(id, session_expiry=600).subscribe(f"{id}/new").disconnect()
            eq([publisher.publish(f"{id}/{topic}", topic) for topic in ("old", "new")], [0x10, 0])
            b.lasting(f"{id}-kept", reason=0x88 if "classic" in SETTINGS else 0).drop()
        finally:
            start()
        c.lasting(id).gets("new")
        c.lasting(f"{id}-kept").gets("kept")


@check
def qos_2_is_exactly_once_when_a_client_resumes_with_a_new_message():
    """Paho sends what is published during its CONNECT before it repeats the unacknowledged messages."""
    topic, id = unique(), unique("p")
    subscriber = a.lasting().subscribe(topic, 2)
    b.lasting(id).publish("unheard", "so that the session has its queue", 2)
    for number, node in enumerate([b, b, c, c, a, b]):
        publisher = node.lasting(id)
        publisher.write(publisher.publish_packet(topic, f"old {number}", 2, 100) + packet(DISCONNECT))
        publisher.ends()
        subscriber.gets(f"old {number}")
        publisher = b.lasting(id)
        publisher.publish(topic, f"new {number}", 2)
        publisher.ids = iter([100])
        publisher.publish(topic, f"old {number}", 2, dup=True)
        subscriber.gets(f"new {number}")
        publisher.disconnect()
    subscriber.quiet()


@check
def qos_2_is_exactly_once_when_new_messages_overtake_a_resend_that_no_state_covers():
    """While the sleeper's queue is down, the live subscriber gets each attempt, and the publisher's state gets none."""
    if "classic" not in SETTINGS:
        skip("a quorum queue outlives its node")
    topic, other, sleeper = unique(), unique(), unique("sleeper")
    c.lasting(sleeper).subscribe(topic, 2).disconnect()
    live = a.lasting().subscribe(topic, 2).subscribe(other, 2)
    late, unflagged = unique("late"), unique("unflagged")

    def send(client, *messages, dup=False):
        client.write(b"".join(client.publish_packet(to, payload, 2, id, dup=dup) for id, to, payload in messages))
        return client

    for id in late, unflagged:
        a.lasting(id).publish("unheard", "so that the session has its queue", 2)
    c.halt()
    try:
        for id in late, unflagged:
            send(a.lasting(id), (100, topic, id)).ends()
            live.gets(id)
            # The new message is stored, and then the resend fails once more.
            send(publisher := b.lasting(id), (101, other, "new")).wait(PUBREC)
            live.gets("new")
            send(publisher, (100, topic, id), dup=True).ends()
    finally:
        c.start()
    until(lambda: all(node.client().publish(topic, "probe") == 0 for node in (a, b)), "the return of the queue")
    # The one publisher completes a new message before its resend. The other sends both together, and sets no DUP flag.
    eq((publisher := a.lasting(late)).publish(other, "new", 2), 0)
    eq(send(publisher, (100, topic, late), dup=True).wait(PUBREC).reason, 0)
    publisher = send(b.lasting(unflagged), (102, other, "new"), (100, topic, unflagged))
    eq([publisher.wait(PUBREC).reason for _ in range(2)], [0, 0])
    publisher.publish(other, "end", 2)
    got = iter(lambda: live.receive().payload, b"end")
    eq([payload for payload in got if payload != b"probe"], [b"new"] * 2)
    resumed = c.lasting(sleeper)
    got = (payload for payload in iter(lambda: resumed.receive().payload, None) if payload != b"probe")
    eq({next(got), next(got)}, {late.encode(), unflagged.encode()})


@check
def equal_messages_with_one_packet_id_are_no_duplicates():
    topic, id = unique(), unique("p")
    subscriber = a.lasting().subscribe(topic, 2)
    for node, dup in itertools.product([a, b], [False, True]):
        publisher = node.lasting(id)
        publisher.ids = itertools.repeat(7)
        for _ in range(2):
            publisher.publish(topic, "same", 2, dup=dup)
        # The next connection releases this message, so it meets a generation that has used the id.
        publisher.disconnect()
        (publisher := node.lasting(id)).write(publisher.publish_packet(topic, "same", 2, 7, dup=dup))
        publisher.wait(PUBREC)
        (publisher := node.lasting(id)).ack(PUBREL, 7)
        publisher.wait(PUBCOMP)
        subscriber.gets(*["same"] * 3)
    subscriber.quiet()


@check
def equal_messages_to_similar_topics_are_no_duplicates():
    topics = [form.format(digit) for form in ("d/{}", "dev{}/on", "device/{}/state") for digit in range(10)]
    for make_client in b.client, b.lasting:
        reader, writer = a.client(), make_client()
        for pattern in "d/+", "+/on", "device/+/state":
            reader.subscribe(pattern, 2)
        for topic in topics:
            writer.publish(topic, "on", 2)
        writer.publish("d/end", "", 2)
        eq(list(iter(lambda reader=reader: reader.receive().topic, "d/end")), topics)
        for client in reader, writer:
            client.disconnect()


@check
def an_mqtt_3_publisher_resends_only_when_the_absent_queue_is_back():
    if "classic" not in SETTINGS:
        skip("a quorum queue outlives its node")
    topic, other, id = unique(), unique(), unique("sleeper")
    c.lasting(id).subscribe(topic).disconnect()
    live, publisher = b.client().subscribe(topic).subscribe(other), a.client(version=4)
    c.halt()
    try:
        publisher.write(publisher.publish_packet(topic, "alert", 1, 100))
        live.gets("alert")
        for _ in range(3):
            publisher.publish(other, "goes on")
            live.gets("goes on")
        publisher.quiet()
    finally:
        c.start()
    publisher.ends()
    sleeper = c.lasting(id)
    until(lambda: a.client().publish(topic, "alert") == 0, "the return of the queue")
    sleeper.gets("alert")


@check
def a_client_that_is_back_at_once_keeps_its_retained_messages_and_has_no_will():
    watcher = a.client().subscribe("hopper/#", 0)
    topics = []
    for number, node in enumerate([a, b, b, c, a]):
        client = node.client("hopper", will=("hopper/will", "false", 0, False, {}))
        topics += (burst := [f"hopper/{number}/{i}" for i in range(4)])
        client.write(b"".join(client.publish_packet(topic, "x", retain=True) for topic in burst) + packet(DISCONNECT))
        client.drop()
    eq(sorted(watcher.receive().topic for _ in topics), topics)
    watcher.quiet()
    reader = c.client().subscribe("hopper/#", 0)
    eq(sorted(reader.receive().topic for _ in topics), topics)


@check
def qos_2_is_exactly_once_when_nodes_are_killed():
    account([c, b, a], 2, int(os.environ.get("MQTT_KILLS", "2")))


@check
def the_wills_of_a_forgotten_node_are_published_once():
    lost = MqttNode(SETTINGS, "d", options=["--shards=1"])
    lost.join(a)
    heir = b.client().subscribe("forgotten")
    client = lost.client(will=("forgotten", "its node is gone", 1, False, {}))
    lost.power_off()
    client.drop()
    until(lambda: a.tool("forget_cluster_node", lost.name)[0] == 0, "the removal", 60)
    heir.gets("its node is gone")
    heir.quiet()


run(c, b, a)
