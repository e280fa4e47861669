# SPDX-License-Identifier: Apache-2.0
# MQTT's private headers, queues and channels stay away from other clients, and from the policies and limits of users.
from amqp10_client import session_at
from amqp10_codec import message
from harness import Tagged, check, eq, unique, until
from mqtt_brokers import MqttNode, run
from mqtt_wire import AS_PUBLISHED, NO_LOCAL, PUBLISH, PUBREC

b = MqttNode(starts=False)
with open(b.plugins, "w") as file:
    file.write("[rabbitmq_management,rabbitmq_mqtt,rabbitmq_event_exchange].")
b.start()


def new_vhost():
    """Returns its name, and the login of MQTT clients."""
    b.api.put(f"/vhosts/{(name := unique())}")
    return name, (f"{name}:guest", "guest")


@check
def an_answer_with_the_headers_of_the_request_arrives():
    ch, root = b.connect().channel(), unique()
    ch.bind(queue := ch.queue(), "amq.topic", f"{root}.ask.#")
    device = b.client().subscribe(f"{root}/a.b", 2 | NO_LOCAL | AS_PUBLISHED)
    device.publish(f"{root}/ask.me", "?", 2, retain=True, utf8=1, response_topic=f"{root}/a.b", user=[("state", "new")])
    props = ch.get(queue).props
    eq(props["headers"], {"x-reply-to-topic": f"{root}.a.b", "state": "new"})
    forged = {"x-mqtt-publisher": Tagged("x", device.id.encode()), "x-mqtt-qos2": Tagged("l", 7), "x-mqtt-retain": True}
    for more in {}, forged, forged:  # A repeated publish could take the fast path.
        ch.publish("amq.topic", f"{root}.a.b", "!", props | {"headers": props["headers"] | {"state": "done"} | more})
        answer = device.receive()
        eq((answer.props["user"], answer.qos, answer.retain), ([("state", "done")], 1, False))


@check
def private_headers_outlive_a_crash():
    topic, device = f"{unique()}/a.b", b.lasting()
    device.subscribe(topic, 2 | AS_PUBLISHED).disconnect()
    b.client().publish(topic, "kept", 2, retain=True, utf8=1)
    b.crash()
    got = b.lasting(device.id).receive()
    eq((got.topic, got.qos, got.retain, got.props), (topic, 2, True, {"utf8": 1}))


@check
def devices_and_sessions_are_no_channels():
    b.api.put("/users/fleet", {"password": "fleet", "tags": ""})
    b.api.put("/permissions/%2F/fleet", {"configure": ".*", "write": ".*", "read": ".*"})
    b.api.put("/user-limits/fleet/max-channels", {"value": 1})
    clients = [b.client(login=("fleet", "fleet")), session_at(b, "fleet", "fleet")]
    clients.append(b.connect(user="fleet", password="fleet").channel())
    clients.append(session_at(b, "fleet", "fleet"))
    until(lambda: [row["user"] for row in b.api.get("/channels")].count("fleet") == 1, "one channel")


@check
def packet_ids_meet_no_policy_and_no_limit():
    vhost, login = new_vhost()
    b.api.put(f"/vhost-limits/{vhost}/max-queues", {"value": 1})
    for kind in "policies", "operator-policies":
        policy = {"pattern": "^mqtt", "apply-to": "queues", "definition": {"max-length": 0, "message-ttl": 0}}
        b.api.put(f"/{kind}/{vhost}/all", policy)
    b.lasting(login=login).publish("before", qos=2)
    ch = b.connect(vhost=vhost).channel()
    ch.bind(queue := ch.queue(), "amq.topic", "once")
    for is_repeated in False, True:
        device = b.lasting("device", login=login)
        device.write(device.publish_packet("once", "m", 2, dup=is_repeated))
        eq(device.wait(PUBREC).reason, 0)
        device.disconnect()
    eq(ch.drain(queue), ["m"])
    ch.send("queue.declare", queue="mqtt-subscription-pretenderqos2")
    assert "queue limit" in ch.wait("channel.close").reply_text


@check
def system_topics_count_only_the_own_vhost():
    def figures(login):
        c = b.client(login=login).subscribe("$SYS/broker/#", 0)
        return {m.topic.removeprefix("$SYS/broker/"): m.payload for m in (c.receive() for _ in range(8))}

    busy, idle = new_vhost()[1], new_vhost()[1]
    device = b.client(login=busy).subscribe("t")
    for topic, payload in ("gone", "x"), ("gone", ""), ("t", "old"), ("t", "new"):
        device.publish(topic, payload, retain=True)
    device.gets("old", "new")
    names = "clients/connected", "clients/total", "publish/messages/received", "publish/messages/sent"
    for login, counts in (idle, [1, 1, 0, 0, 0]), (busy, [2, 2, 4, 2, 1]):
        seen = figures(login)
        eq([int(seen[name]) for name in (*names, "retained messages/count")], counts)
        eq(int(seen["retained messages/bytes"]) > 0, login == busy)


@check
def the_buffer_of_a_clean_session_meets_no_policy():
    vhost, login = new_vhost()
    early = b.client(login=login).subscribe("t", 0)
    definition = {"max-length": 0, "overflow": "reject-publish"}
    b.api.put(f"/policies/{vhost}/all", {"pattern": ".*", "definition": definition})
    late = b.client(login=login).subscribe("t", 0)
    eq(late.publish("t", "m"), 0)
    early.gets("m")
    late.gets("m")


@check
def bindings_have_the_arguments_of_rabbitmq():
    options = {"no-local": False, "qos": 1, "retain-as-published": False, "retain-handling": 2}
    for version, flags, wanted in (4, 1, {}), (5, 0x21, {"x-binding-key": "a.*", "x-mqtt-subscription-opts": options}):
        c = b.lasting(version=version).subscribe("a/+").subscribe("a/+", flags)
        path = f"/bindings/%2F/e/amq.topic/q/mqtt-subscription-{c.id}qos1"
        eq([binding["arguments"] for binding in b.api.get(path)], [wanted])
        eq((b.lasting(c.id).unsubscribe("a/+"), b.api.get(path)), ([0], []))


@check
def filters_with_the_same_routing_key_are_separate_subscriptions():
    for qos, deliveries in (0, [0, 1]), (1, [1]):
        c, sender, root = b.client(), b.client(), unique()
        eq(c.subscribe(f"{root}/b").unsubscribe(f"{root}.b"), [0x11])
        c.subscribe(f"{root}.b", qos)
        sender.publish(f"{root}/b")
        eq(sorted(c.receive().qos for _ in deliveries), deliveries)
        eq(c.unsubscribe(f"{root}/b"), [0])
        sender.publish(f"{root}/b")
        eq(c.receive().qos, qos)
        eq((c.unsubscribe(f"{root}.b"), sender.publish(f"{root}/b")), ([0], 0x10))


@check
def a_topic_arrives_in_a_spelling_that_matches_the_filter():
    sender, resumed = b.client(), []
    for filters, published, delivered in (
        (["a/+/c"], "a.b.c", "a/b/c"),
        (["a/b"], "a.b", "a/b"),
        (["a/#"], "a.b", "a/b"),
        (["a.#"], "a.b", "a/b"),
        (["a/+"], "a.+1555", "a/+1555"),
        (["a/+"], "a." + "b" * 300, "a/" + "b" * 300),
        (["a/+", "v1.2"], "a.b", "a/b"),
        (["a/+"], "a.+", "a.+"),
        (["a/#"], "a/10.0.0.1", "a/10.0.0.1"),
        (["v1.2/+"], "v1.2/b", "v1.2/b"),
        (["a/b", "a.b"], "a.b", "a.b"),
    ):
        root = unique()
        clients = {"": b.lasting()} | ({"$share/g/": b.lasting()} if len(filters) == 1 else {})
        for prefix, c in clients.items():
            for each in filters:
                c.subscribe(f"{prefix}{root}/{each}")
        sender.publish(f"{root}/{published}", "m", retain=True)
        if len(filters) == 1:
            eq(b.client().subscribe(f"{root}/{filters[0]}").receive().topic, f"{root}/{delivered}")
        for c in clients.values():
            eq(c.wait(PUBLISH).topic, f"{root}/{delivered}")
            resumed.append((c, f"{root}/{delivered}"))
    b.crash()
    for c, topic in resumed:
        eq(b.lasting(c.id).receive().topic, topic)


@check
def a_request_keeps_its_address_in_a_stream():
    ch, root = b.connect().channel(), unique()
    stream = ch.queue(unique(), exclusive=False, durable=True, arguments={"x-queue-type": "stream"})
    ch.bind(stream, "amq.topic", root)
    b.client().publish(root, response_topic="a/b", correlation=b"c")
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(stream, arguments={"x-stream-offset": "first"})
    props = ch.delivery().props
    eq((props.get("reply_to"), props["correlation_id"]), ("/exchanges/amq.topic/a.b", "c"))
    eq(sorted(props["headers"]), ["x-correlation-id", "x-reply-to-topic", "x-stream-offset"])


@check
def annotations_become_user_properties():
    c, annotations = b.client().subscribe(root := unique()), {"x-basic-type": "order", "x-correlation-id": "own"}
    sent = message(b"x", annotations=annotations, properties={"correlation_id": b"c"})
    session_at(b).sender(f"/exchanges/amq.topic/{root}").put(sent)
    eq(c.receive().props, {"correlation": b"c", "user": list(annotations.items())})


@check
def the_events_of_a_connection_name_the_device():
    ch, (vhost, login) = b.connect().channel(), new_vhost()
    ch.bind(queue := ch.queue(), "amq.rabbitmq.event", "connection.*")
    ch.consume(queue)
    b.client("dev", 4, login=login).disconnect()
    events = (event for event in iter(ch.delivery, None) if event.props["headers"].get("vhost") == vhost)
    for key in "connection.created", "connection.closed":
        headers = (event := next(events)).props["headers"]
        eq((event.routing_key, headers["protocol"], headers["peer_host"]), (key, "{'MQTT',{3,1,1}}", "{127,0,0,1}"))
        eq(headers["client_properties"], ['{client_id,longstr,<<"dev">>}'])


@check
def the_queue_of_a_session_is_declared_with_or_without_its_expiry():
    ch, c = b.connect().channel(), b.lasting().subscribe(unique())
    for arguments in {"x-expires": 600_000}, {}:
        ch.queue(f"mqtt-subscription-{c.id}qos1", exclusive=False, durable=True, arguments=arguments)


run(b)
