# SPDX-License-Identifier: Apache-2.0
# Every protocol to every other, with all properties that both have.
import json
import subprocess

from amqp10_client import *
from broker import free_port
from harness import *
from stomp_client import Server

# Names are those of 0-9-1; "color" is a header.
ALL = dict(body="hello", content_type="a/b", correlation_id="c", color="red", delivery_mode=2, expiration="900000")
OF_MQTT = set(ALL) - {"expiration"}  # it counts down
ALL |= dict(content_encoding="e", priority=3, message_id="m", timestamp=7, type="t", app_id="a", user_id="guest")
MQTT_PORT = str(free_port() if TOKKI else os.environ.get("ORACLE_MQTT_PORT"))


class Amqp091:
    def __init__(self, key):
        self.ch, self.key = server.amqp(), key
        self.ch.bind(queue := self.ch.queue(), "amq.topic", key)
        self.ch.consume(queue, no_ack=True)

    def send(self, body, color, **props):
        self.ch.publish("amq.topic", self.key, body.encode(), props | {"headers": {"color": color}})

    def receive(self):
        got = self.ch.delivery()
        return got.props | got.props["headers"] | {"body": got.body.decode()}


class Amqp10:
    NAMES = dict(id="message_id", correlation_id="correlation_id", content_type="content_type", group="app_id")

    def __init__(self, key):
        s = Session(Peer(server.broker and server.broker.port).sasl().open())
        self.out, self.into = s.sender(f"/exchanges/amq.topic/{key}"), s.receiver(f"/topic/{key}")

    def send(self, body, color, **props):
        header = dict(durable=True, priority=Typed("ubyte", props["priority"]), ttl=int(props["expiration"]))
        own = {field: props[name] for field, name in self.NAMES.items()} | {"user": props["user_id"].encode()}
        own |= dict(content_type=Symbol(props["content_type"]), encoding=Symbol(props["content_encoding"]))
        own["created"] = Typed("timestamp", 1000 * props["timestamp"])
        more = dict(application={"color": color}, annotations={"x-basic-type": props["type"]})
        self.out.put(message(body.encode(), header=header, properties=own, **more))

    def receive(self):
        got = self.into.get()
        header, own = got.header, got.properties
        props = {name: getattr(own, field) for field, name in self.NAMES.items()} | got.application
        props |= dict(body=got.data, delivery_mode=1 + header.durable, priority=header.priority, expiration=header.ttl)
        props |= dict(content_encoding=own.encoding, timestamp=(own.created or 0) // 1000, user_id=own.user)
        return props | {"type": got.annotations.get("x-basic-type")}


class Stomp:
    def __init__(self, key):
        self.client, self.key = server.client().subscribe(f"/topic/{key}"), key

    def send(self, body, message_id, delivery_mode, **props):
        self.client.publish(f"/topic/{self.key}", body.encode(), amqp_message_id=message_id, persistent="true", **props)

    def receive(self):
        got = self.client.message()
        own = dict(body=got.body, message_id=got.get("amqp-message-id"), delivery_mode=1 + ("persistent" in got))
        return {name.replace("-", "_"): value for name, value in got.items()} | own


class Mqtt:
    def __init__(self, key):
        self.key = key
        self.run("sub", "-c", "-i", key, "-E")

    def run(self, program, *words):
        command = [f"mosquitto_{program}", "-h", HOST, "-p", MQTT_PORT, "-V", "mqttv5", "-q", "1", "-t", self.key]
        return subprocess.run([*command, *words], stdout=subprocess.PIPE, timeout=PATIENCE, check=True).stdout

    def send(self, body, content_type, correlation_id, color, **_):
        own = f"content-type {content_type}", f"correlation-data {correlation_id}", f"user-property color {color}"
        self.publish(body, *own)

    def publish(self, body, *properties):
        self.run("pub", "-m", body, *(word for one in properties for word in f"-D publish {one}".split()))

    def receive(self):
        got = json.loads(self.run("sub", "-c", "-i", self.key, "-C", "1", "-F", "%j"))
        own = got["properties"]
        props = dict(content_type=own["content-type"], correlation_id=own["correlation-data"], body=got["payload"])
        return props | {"delivery_mode": 1 + got["qos"], "color": "red" * ('"red"' in json.dumps(own))}


def as_text(props, names):
    return {name: props[name].decode() if isinstance(props[name], bytes) else str(props[name]) for name in names}


@check
def all_to_all():
    for i in range(4):
        key = unique()
        clients = [kind(key) for kind in (Amqp091, Amqp10, Stomp, Mqtt)]
        clients[i].send(**ALL)
        for client in clients:
            names = OF_MQTT if Mqtt in (type(client), type(clients[i])) else ALL
            eq(as_text(client.receive(), names), as_text(ALL, names), f"{clients[i]} to {client}")


@check
def what_only_one_side_has():
    old, new = Amqp091(key := unique()), Amqp10(key)
    body, urn = message(value={"a": [1]}), uuid.uuid4()
    more = dict(properties={"id": urn, "correlation_id": b"\xff"}, application={"t": Typed("timestamp", 5000)})
    new.out.put(message(value={"a": [1]}, **more))
    got, _ = old.ch.delivery(), new.into.get()
    eq((got.props["type"], got.props["message_id"], got.body[:3]), ("amqp-1.0", urn.urn, body[:3]))
    assert {"x-correlation-id", "t"} <= set(got.props["headers"])
    old.ch.publish("amq.topic", key, body, got.props | {"headers": {"x-list": [1], "list": [1], "n": -1}})
    got = new.into.get()
    urn = by_level(urn.urn, urn)  # The receiver has an address of version 1.
    eq((got.value, got.properties.id, got.annotations["x-list"], got.application), ({"a": [1]}, urn, [1], {"n": -1}))


@check
def requests_and_responses_of_mqtt():
    new, mqtt, long_id = Amqp10(key := unique()), Mqtt(key), "c" * 300
    request = dict(reply_to="/exchanges/amq.topic/a.b%20c", correlation_id=b"c")
    new.out.put(message(value=5, header={"durable": True}, properties=request))
    eq(mqtt.run("sub", "-c", "-i", key, "-C", "1", "-F", "%R|%D|%C"), b"a/b c|c|message/vnd.rabbitmq.amqp\n")
    new.into.get()
    s = new.out.session
    server.amqp().bind(name_of(stream := s.queue("stream")), "amq.topic", key)
    stored = s.receiver(stream)
    mqtt.publish("?", "response-topic a/b", f"correlation-data {long_id}", "user-property n 1", "user-property n 2")
    for got in new.into.get(), stored.get():
        eq((got.properties.reply_to, got.properties.correlation_id), ("/exchanges/amq.topic/a.b", long_id.encode()))
        eq(got.application, {"n": "1"})


@check
def a_long_topic_of_mqtt_arrives_whole():
    new, stomp = Amqp10(f"*.{(end := unique())}"), Stomp(f"*.{end}")
    Mqtt(f"{'%' * 9000}/{end}").publish("long")
    eq(new.into.get().annotations["x-routing-key"], f"{'%' * 9000}.{end}")
    eq(stomp.receive()["destination"], f"/topic/{'%25' * 9000}.{end}")


@check
def long_keys_reach_a_device():
    key = f"{'k' * 600}.{unique()}"
    mqtt, new, stomp = Mqtt(key.replace(".", "/")), Amqp10(key), Stomp("k" * 600 + ".*")
    s = new.out.session
    for start in "/topic/", "/exchange/amq.topic/":
        stomp.client.publish(start + key, b"x", persistent="true")
    for address, properties, size in (
        (f"/exchanges/amq.topic/%6B{key[1:]}", {}, 1),
        (f"/topic/{key}", {}, 150_000),
        (None, {"to": f"/exchanges/amq.topic/{key}"}, 400_000),
        ("/exchange/amq.topic", {"subject": key}, 1),
    ):
        s.sender(address).put(message(bytes(size), header={"durable": True}, properties=properties))
    eq(mqtt.run("sub", "-c", "-i", mqtt.key, "-C", "6", "-F", "%t").decode().split(), [mqtt.key] * 6)
    for size in 1, 1, 1, 150_000, 400_000, 1:
        got = new.into.get()
        eq((got.annotations["x-routing-key"], len(got.data)), (key, size))
        eq(stomp.receive()["destination"], f"/topic/{key}")


@check
def limits_and_permissions_of_long_keys():
    if not TOKKI:
        skip("these limits are TokkiMQ's")
    server.ctl("add_user", "own", "own")
    server.ctl("set_permissions", "own", ".*", ".*", ".*")
    server.ctl("set_topic_permissions", "own", "amq.topic", "own$", "own$")
    root = "/topic/" + "p" * 300
    client, s = server.client(login="own", passcode="own"), session_at(server.broker, "own", "own")
    client.subscribe(f"{root}.own").publish(f"{root}.own", b"1")
    s.sender(f"{root}.own").put(message(b"2"))
    eq([client.message().body for _ in range(2)], [b"1", b"2"])
    client.send("SEND", destination=f"{root}.other")
    client.error("access_refused")
    (client := server.client()).subscribe("/topic/" + "*." * 300 + "deep")
    sender = session_at(server.broker).sender("/exchange/amq.topic")
    sender.put(message(b"3", properties={"subject": "a." * 300 + "deep"}))
    eq(client.message().body, b"3")
    client.send("SEND", destination="/queue/" + "q" * 256)
    client.error("Invalid destination")
    assert "at most 65535" in str(sender.outcome(message(b"x", properties={"subject": "s" * 65536})))


@check
def long_response_topics():
    old, new, mqtt, level = Amqp091(key := unique()), Amqp10(key), Mqtt(key), "r" * 9000
    address = f"/exchanges/amq.topic/{level}.a"
    mqtt.publish("?", f"response-topic {level}/a")
    eq(as_text(old.receive(), ["x-reply-to-topic"]), {"x-reply-to-topic": f"{level}.a"})
    eq(new.into.get().properties.reply_to, address)
    new.out.put(message(b"?", header={"durable": True}, properties={"reply_to": address}))
    old.ch.publish("amq.topic", key, b"?", {"delivery_mode": 2, "headers": {"x-reply-to-topic": f"{level}.a"}})
    eq(mqtt.run("sub", "-c", "-i", key, "-C", "3", "-F", "%R").decode().split(), [f"{level}/a"] * 3)


@check
def user_properties_of_mqtt():
    old, mqtt = Amqp091(key := unique()), Mqtt(key)
    mqtt.publish("a", "user-property n 1", "user-property n 2")
    eq(old.receive()["n"], "1")
    props = {"delivery_mode": 2, "correlation_id": "c", "headers": {"x-correlation-id": "own"}}
    old.ch.publish("amq.topic", key, b"b", props)
    eq(mqtt.run("sub", "-c", "-i", key, "-C", "2", "-F", "%P"), b"n:1 n:2\nx-correlation-id:own\n")


@check
def binaries_become_strings_and_keys_symbols():
    old, new = Amqp091(key := unique()), Amqp10(key)
    old.ch.publish("amq.topic", key, b"", {"headers": {"x-table": {"key": 1}}})
    assert b"\xa3\x03key" in new.into.get().payload and old.receive()
    new.out.put(message(b"", application={"binary": b"b"}))
    eq(old.receive()["binary"], "b")


@only("tokkimq")
def a_client_of_091_cannot_forge_a_bare_message(ch):
    ch.send("basic.publish", exchange="", routing_key="q")
    header = struct.pack(">HHQH", 60, 0, 0, 2) + bytes(8)
    ch.c.write(struct.pack(">BHI", 2, 1, len(header)) + header + b"\xce")
    ch.c.closes(502, "SYNTAX_ERROR - malformed content properties", "basic.publish")


with Server(*[f"mqtt.listeners.tcp.1 = {MQTT_PORT}"] * TOKKI, plugins="rabbitmq_mqtt,rabbitmq_stomp") as server:
    main()
