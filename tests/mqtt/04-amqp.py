# SPDX-License-Identifier: Apache-2.0
# Messages cross between MQTT and AMQP 0-9-1 with RabbitMQ's mapping.
from mqtt_brokers import *

if PEER == "mosquitto":
    skip("needs AMQP")
b = any_broker()
ch = connect(port=b.port if PEER == "tokkimq" else int(os.environ["ORACLE_AMQP_PORT"])).channel(1)


@check
def from_mqtt():
    root, queue, c = unique(), ch.queue(), b.client()
    ch.bind(queue, "amq.topic", f"{root}.*")
    ch.consume(queue, no_ack=True)
    c.publish(
        f"{root}/a",
        "hello",
        content_type="text/plain",
        correlation=b"7",
        response_topic="r/1",
        user=[("k", "v")],
        expiry=600,
    )
    got = ch.delivery()
    eq((got.routing_key, got.body), (f"{root}.a", b"hello"))
    headers = {"k": "v", "x-reply-to-topic": "r.1"}
    wanted = {
        "delivery_mode": 2,
        "content_type": "text/plain",
        "correlation_id": "7",
        "expiration": "600000",
        "headers": headers,
    }
    eq({name: got.props.get(name) for name in wanted}, wanted)
    assert got.props["timestamp"] > 0
    c.publish(f"{root}/a", qos=0)
    eq(ch.delivery().props["delivery_mode"], 1)


@check
def no_local_lets_a_dead_letter_return_to_its_publisher():
    root = unique()
    arguments = {"x-message-ttl": 0, "x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": f"{root}.out"}
    ch.bind(ch.queue(arguments=arguments), "amq.topic", f"{root}.in")
    c = b.client().subscribe(f"{root}/+", 1 | NO_LOCAL)
    c.publish(f"{root}/in")
    eq(c.receive().topic, f"{root}/out")


@check
def a_copy_has_the_identifier_of_its_subscription():
    root = unique()
    c = b.client().subscribe(f"{root}/copy/+", ids=[4])
    ch.publish("amq.topic", f"{root}.main", b"x", {"headers": {"CC": ["other", f"{root}.copy.a", f"{root}.copy.b"]}})
    eq(c.receive().props.get("ids"), [4])


@check
def to_mqtt():
    root, body = unique(), os.urandom(400_000)
    c = b.client().subscribe(f"{root}/+")
    headers = {"a": "text", "b": 7, "c": True, "x-correlation-id": "8", "d": {"nested": 1}, "x-reply-to-topic": "r.1"}
    ch.publish(
        "amq.topic",
        f"{root}.a",
        body,
        {"delivery_mode": 2, "content_type": "a/b", "correlation_id": "7", "headers": headers},
    )
    m = c.receive()
    eq((m.topic, m.qos, m.payload == body), (f"{root}/a", 1, True))
    user = [("a", "text"), ("b", "7"), ("c", "true"), ("x-correlation-id", "8")]
    eq(m.props, {"content_type": "a/b", "correlation": b"7", "response_topic": "r/1", "user": user})
    ch.publish("amq.topic", f"{root}.a", b"transient")
    eq(c.receive().qos, 0)


@check
def filters_and_keys_in_the_style_of_amqp():
    for pattern, key in ("{}.#", "{}.a"), ("{}/#", "{}.+1555"), ("#/{}/#/z", "a.{}.z.b.z"), ("+/{}", "$aws.{}"):
        root = unique()
        c = b.client().subscribe(pattern.format(root), ids=[7])
        ch.publish("amq.topic", key.format(root))
        m = c.receive()
        eq((m.topic, m.props), (key.format(root).replace(".", "/"), {"ids": [7]}))
    c.subscribe(f"{root}/+1555").publish(f"{root}/+1555")
    eq(c.receive().topic, f"{root}/+1555")
    c = b.lasting(version=4).subscribe(root)
    ch.bind(f"mqtt-subscription-{c.id}qos1", ch.exchange(root, "fanout", auto_delete=True))
    ch.publish(root, "", "no key")
    c.gets("no key")


@ours
def a_packet_may_be_as_large_as_a_message():
    c = b.client()
    eq(c.connack.props["packet_max"], (128 if LEVEL == "3.13" else 16) << 20)
    eq(c.publish(unique(), bytes((17 if LEVEL == "3.13" else 1) << 20)), 0x10)


@ours
def amqp_cannot_forge_or_break_a_topic():
    root = unique()
    c = b.client().subscribe(f"{root}/#")
    ch.publish("amq.topic", root.encode() + b".\xff", b"", {"delivery_mode": 2})
    forged = {"x-mqtt-topic": Tagged("x", b"other"), "x-mqtt-properties": Tagged("x", b"\xff")}
    ch.publish("amq.topic", root, b"", {"headers": forged})
    m = c.receive()
    eq((m.topic, m.props), (root, {}))


@ours
def a_forged_state_of_qos_2_is_refused():
    id = unique()
    queue = ch.queue(f"mqtt-subscription-{id}qos2", exclusive=False, durable=True)
    ch.publish("", queue, struct.pack(">BHHQHQ", 1, 0, 1, 0, 1, 7))  # packet id 1 twice
    until(lambda: ch.rpc("queue.declare", queue=queue, passive=True).message_count == 1)
    b.lasting(id, reason=0x88).ends()
    b.client(id).ping()


@ours
def a_full_queue_refuses():
    topic, queue = unique(), ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    ch.bind(queue, "amq.topic", topic)
    c, old = b.lasting(), b.client(version=4)
    c.ids = itertools.repeat(1)
    eq([c.publish(topic, "a"), c.publish(topic, "b"), c.publish(topic, "c", 2)], [0, 0x97, 0x97])
    c.write(c.publish_packet(topic, "c", 2) + c.publish_packet(topic, "c", 2, dup=True))
    eq([c.wait(PUBREC).reason for _ in range(2)], [0x97, 0x97])
    old.write(old.publish_packet(topic, "d", 1, 99))
    old.publish("elsewhere")  # the first PUBACK is for this one
    eq(ch.get(queue).body, b"a")
    eq(c.publish(topic, "e", 2), 0)
    eq(ch.get(queue).body, b"e")


@ours
def a_deleted_queue_ends_its_connection():
    c = b.lasting().subscribe(unique())
    ch.rpc("queue.delete", queue=f"mqtt-subscription-{c.id}qos1")
    c.ends()


@ours
def a_session_from_imported_definitions():
    id = unique()
    ch.bind(ch.queue(f"mqtt-subscription-{id}qos1", exclusive=False, durable=True), "amq.topic", id)
    c = b.lasting(id)
    c.publish(id, "a")
    c.gets("a")
    eq((c.connack.present, c.unsubscribe(id)), (True, [0]))


@ours
def an_imported_session_expires_as_its_queues_say():
    """RabbitMQ exports a session's expiry as x-expires, and leaves that out if the session never expires."""
    with MqttNode("mqtt.max_session_expiry_interval_seconds = 1", "own") as own:
        queues = {"mqtt-subscription-briefqos1": {"x-expires": 2500}, "mqtt-subscription-endlessqos1": {}}
        rows = [{"vhost": "/", "name": name, "durable": True, "arguments": more} for name, more in queues.items()]
        binding = {"vhost": "/", "source": "amq.topic", "destination_type": "queue", "routing_key": "news"}
        bindings = [binding | {"destination": name} for name in queues]
        own.api.call("POST", "/definitions", {"queues": rows, "bindings": bindings})
        own.client().publish("news", "kept")
        until(lambda: not own.queues_with("brief"), "the expiry")
        assert not own.lasting("brief").connack.present
        own.lasting("endless").gets("kept")


@ours
def a_subscription_replaces_what_others_have_bound_or_unbound():
    topic = unique()
    c = b.lasting().subscribe(topic, 0).subscribe(unique(), 1)
    queues = [f"mqtt-subscription-{c.id}qos{qos}" for qos in (0, 1)]

    def bound():
        rows = b.api.get("/exchanges/%2F/amq.topic/bindings/source")
        return [row["destination"] for row in rows if row["routing_key"] == topic]

    ch.bind(queues[1], "amq.topic", topic)
    c.subscribe(topic, 0)
    eq(bound(), queues[:1])
    ch.rpc("queue.unbind", queue=queues[0], exchange="amq.topic", routing_key=topic)
    c.subscribe(topic, 0)
    eq(bound(), queues[:1])
    ch.bind(queues[0], "amq.topic", topic, other="arguments")
    c.unsubscribe(topic)
    eq(bound(), [])


@check
def amqp_ends():
    ch.c.close()


run(b)
