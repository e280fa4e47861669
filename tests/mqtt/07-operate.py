# SPDX-License-Identifier: Apache-2.0
# Users, vhosts, permissions, TLS, settings, listings and the plugin's switch.
from certificates import Authority
from login_service import LoginService
from mqtt_brokers import *

authority, tls_port = Authority(), free_port()
certificate, key = authority.sign("server")
b = MqttNode(
    f"""
mqtt.listeners.ssl.default = {tls_port}
ssl_options.cacertfile = {authority.file}
ssl_options.certfile = {certificate}
ssl_options.keyfile = {key}
ssl_options.verify = verify_peer
ssl_cert_login_from = common_name
mqtt.ssl_cert_login = true
mqtt.message_interceptors.incoming.set_client_id_annotation.enabled = true
mqtt.ssl_cert_client_id_from = subject_alternative_name
"""
)
ALL = {"configure": ".*", "write": ".*", "read": ".*"}
ANN = ("ann", "secret")
b.api.put("/vhosts/farm")
b.api.put("/users/ann", {"password": "secret", "tags": ""})
for vhost in "%2F", "farm":
    b.api.put(f"/permissions/{vhost}/ann", ALL)


def listed(c):
    return next(row for row in b.api.get("/connections") if row["client_properties"].get("client_id") == c.id)


@check
def logins():
    b.client(login=("ann", "wrong"), reason=0x86).ends()
    b.client(version=4, login=("ann",), reason=4).ends()
    b.client(version=4, login=("nowhere:ann", "secret"), reason=5).ends()
    b.api.put("/vhost-limits/farm/max-connections", {"value": 0})
    b.client(login=("farm:ann", "secret"), reason=0x97).ends()
    b.api.delete("/vhost-limits/farm/max-connections")


@check
def vhosts_are_apart():
    farm, home = b.client("same", login=("farm:ann", "secret")), b.client("same", login=ANN)
    farm.publish("field", "a", retain=True)
    home.subscribe("#").quiet()
    b.api.put("/global-parameters/mqtt_port_to_vhost_mapping", {"value": {str(b.mqtt_port): "farm"}})
    b.client(login=ANN).subscribe("#").gets("a")
    b.api.delete("/global-parameters/mqtt_port_to_vhost_mapping")
    b.api.delete("/vhosts/farm")
    farm.ends(0x98)
    b.api.put("/vhosts/farm")
    b.api.put("/permissions/farm/ann", ALL)
    b.client(login=("farm:ann", "secret")).subscribe("#").quiet()


@check
def an_import_adds_retained_messages_but_replaces_none_on_a_single_node():
    b.client().publish("imported/live", "new", retain=True)
    entries = [{"vhost": "/", "topic": f"imported/{name}", "payload": "b2xk", "time_ms": 1} for name in ("live", "lost")]
    assert "may be newer" in b.api.post("/definitions", {"mqtt_retained_messages": entries}, 200)["notes"]
    b.client().subscribe("imported/live").subscribe("imported/lost").gets("new", "old")
    for name in "live", "lost":
        b.client().publish(f"imported/{name}", "", retain=True)


@check
def certificates():
    Client(tls_port, tls=authority.client()).connect(login=ANN).ping()
    tls = authority.client(*authority.sign("ann", extension="subjectAltName=DNS:tractor"))
    Client(tls_port, tls=tls).connect("other", reason=0x85)
    b.api.put("/global-parameters/mqtt_default_vhosts", {"value": {"ann": "farm"}})
    row = listed(Client(tls_port, tls=tls).connect("tractor"))
    eq((row["user"], row["vhost"], row["ssl"]), ("ann", "farm", True))


@check
def long_client_ids():
    ids = ["x" * 231, "x" * 232, "\u20ac" * 21000]
    for i, id in enumerate(ids):
        c = b.lasting(id).subscribe(f"long/{i}").subscribe(f"$share/g/shared/{i}")
        assert listed(c) and id in b.ctl("list_mqtt_connections", "client_id")
    # The will is allowed only for the whole id, also when it is read from the disk.
    own = "^{client_id}$"
    b.api.put("/topic-permissions/%2F/ann", {"exchange": "amq.topic", "write": own, "read": own})
    b.lasting("heir").subscribe("w" * 250)
    testator = b.lasting("w" * 250, login=ANN, will=("w" * 250, "will", 1, False, {}))
    testator.ping()
    b.crash()
    b.lasting("heir").gets("will")
    for i, id in enumerate(ids):
        b.client().publish(f"long/{i}", f"for {i}")
        resumed = b.lasting(id)
        resumed.gets(f"for {i}")
        b.client(id)
        resumed.ends(0x8E)


@check
def other_protocols_learn_the_true_client_id():
    ch, name = connect(port=b.port).channel(), "x-opt-mqtt-client-id"
    queue, subscriber = ch.queue(), b.client().subscribe("stamped")
    ch.bind(queue, "amq.topic", "stamped")
    ch.consume(queue, no_ack=True)
    for id in "short", "long" * 15000:
        c = b.client(id, will=("stamped", "will", 1, False, {}))
        c.publish("stamped", user=[(name, "forged")])
        c.write(packet(DISCONNECT, b"\x04"))
        eq([got.props["headers"] for got in ch.deliveries(2)], [{name: id}] * 2)
        eq([subscriber.receive().props for _ in range(2)], [{"user": [(name, "forged")]}, {}])
    ch.c.end()


@check
def permissions():
    own = r"^own\.{client_id}$"
    b.api.put("/topic-permissions/%2F/ann", {"exchange": "amq.topic", "write": own, "read": own})
    watcher = b.client().subscribe("foreign")
    for options in {}, {"retain": True}, {"qos": 2}:
        c = b.lasting("d1", login=ANN, will=("foreign", "will", 1, True, {})).subscribe("own/d1")
        c.publish("own/d1")
        c.write(c.publish_packet("foreign", "x", **options))
        assert "foreign" in c.ends(0x87)
    b.client(login=ANN).subscribe("own/d1", granted=0x87).ends(0x87)
    b.api.put("/permissions/%2F/ann", {**ALL, "configure": "^$"})
    b.client(watcher.id, login=ANN, reason=0x87)
    watcher.subscribe("foreign").quiet()


@check
def sessions_of_other_users():
    eve = ("eve", "secret")
    b.api.put("/users/eve", {"password": "secret", "tags": ""})
    b.api.put("/topic-permissions/%2F/eve", {"exchange": "amq.topic", "write": "^$", "read": "^public$"})
    for filter in "private", "$share/g/private":
        owner = b.lasting().subscribe("public", 0) if filter == "private" else b.lasting()
        owner.subscribe(filter).disconnect()
        b.client().publish("private", "kept")
        b.api.put("/permissions/%2F/eve", dict.fromkeys(ALL, "^$"))
        b.client(owner.id, login=eve, reason=0x87)
        b.api.put("/permissions/%2F/eve", ALL)
        b.lasting(owner.id, login=eve, reason=0x87)
        b.lasting(owner.id).gets("kept")
    id = b.lasting().subscribe("public").id
    assert b.lasting(id, login=eve).connack.present
    b.api.put("/topic-permissions/%2F/eve", {"exchange": "amq.topic", "write": "^$", "read": "^$"})
    assert b.lasting(id, login=eve).connack.present  # it is her own now


@check
def only_a_member_can_leave_a_shared_subscription():
    b.api.put("/queues/%2F/mqtt-subscription-$share%2Fg%2Funbound", {"durable": True})
    eq(b.client().unsubscribe("$share/g/unbound"), [0x11])
    assert b.queues_with("g/unbound")


@check
def an_http_backend_is_asked_for_each_kind_of_packet():
    service = LoginService(lambda _, fields: "deny" if fields.get("routing_key") == "secret" else "allow")
    with MqttNode("auth_backends.1 = http\n" + service.settings(), "asking") as asking:
        c = asking.lasting(login=ANN, will=("will", "gone", 1, False, {})).subscribe("a/#", 2).subscribe("$share/g/b")
        for qos in range(3):
            c.publish(f"a/{qos}", qos, qos, retain=qos == 1)
        c.gets(0, 1, 2)
        c = asking.lasting(c.id, login=("bob", "secret"))
        c.write(c.publish_packet("a/2", qos=2) + c.publish_packet("secret"))  # the second is inside a transaction
        c.ends(0x87)


@check
def messages_are_traced():
    b.ctl("trace_on")
    with b.visit() as ch:
        ch.bind(queue := ch.queue(), "amq.rabbitmq.trace", "#")
        ch.consume(queue, no_ack=True)
        c = b.lasting().subscribe("traced", 2)
        c.publish("traced", "seen", 2)
        c.gets("seen")
        keys = {copy.routing_key for copy in ch.deliveries(2)}
        eq(keys, {"publish.amq.topic", f"deliver.mqtt-subscription-{c.id}qos1"})
    b.ctl("trace_off")


@check
def listings():
    c, amqp = b.lasting("listed", 4, keepalive=600).subscribe("a"), b.connect()
    row = listed(c)
    eq((row["protocol"], row["timeout"], row["state"]), ("MQTT 3-1-1", 600, "running"))
    until(lambda: b.ctl("-s", "list_mqtt_connections") == f"listed\t{row['name']}\n", "only this one is listed")
    columns = "clean_sess", "prefetch", "exchange", "user", "protocol"
    eq(b.ctl("-s", "list_mqtt_connections", *columns), "false\t10\tamq.topic\tguest\t{'MQTT',{3,1,1}}\n")
    assert set(columns) < set(b.ctl("-q", "list_mqtt_connections", "--verbose").split())
    eq(b.ctl("-s", "list_web_mqtt_connections"), "")
    assert {"mqtt", "mqtt/ssl", "http/web-mqtt"} <= {one["protocol"] for one in b.api.get("/overview")["listeners"]}
    b.ctl("close_connection", row["pid"], "enough")
    c.ends()
    amqp.close()


@check
def the_plugin_is_switched_while_the_node_runs():
    def switch(verb):
        eq(b.tool(verb, "rabbitmq_mqtt", tool="rabbitmq-plugins", RABBITMQ_ENABLED_PLUGINS_FILE=b.plugins)[0], 0)

    c = b.lasting()
    switch("disable")
    c.ends(0x98)
    assert not answers(b.mqtt_port)
    switch("enable")
    assert b.lasting(c.id).connack.present


@check
def an_imported_session_has_its_shared_subscriptions():
    source = MqttNode(name="s")
    source.lasting("worker").subscribe("own").subscribe("$share/g/jobs").subscribe("$share/h/tasks").disconnect()
    source.lasting("gone").subscribe("$share/g/unheard").disconnect()
    definitions = source.api.get("/definitions")
    eq(source.halt(), [])
    target = MqttNode(name="t")
    target.api.call("POST", "/definitions", definitions)
    for topic in "own", "jobs", "tasks":
        eq(target.client().publish(topic, topic), 0)
    worker = target.lasting("worker")
    eq((worker.connack.present, {worker.receive().payload for _ in range(3)}), (True, {b"own", b"jobs", b"tasks"}))
    eq(worker.unsubscribe("$share/g/jobs"), [0])
    target.api.call("POST", "/definitions", definitions)
    eq(worker.unsubscribe("$share/g/jobs"), [0x11])
    target.client("gone").disconnect()
    until(lambda: not target.queues_with("unheard"), "the end of the group")
    eq(target.halt(), [])


@check
def an_import_does_not_bind_for_a_session_that_has_left_its_group():
    def members():
        rows = b.api.get("/bindings")
        return sorted(row["arguments"]["x-mqtt-client-id"] for row in rows if row["routing_key"] == "chores")

    filter = "$share/left/chores"
    offline, online, clean, loyal = (b.lasting(id).subscribe(filter) for id in ("offline", "online", "clean", "loyal"))
    loyal.disconnect()
    definitions = b.api.get("/definitions")
    for member in offline, online:
        member.unsubscribe(filter)
    offline.disconnect()
    clean = b.client("clean")
    b.client().publish("chores", "before")
    b.api.call("POST", "/definitions", definitions)
    until(lambda: members() == ["loyal"], "the end of the others' bindings")
    b.lasting("loyal").gets("before")
    online.subscribe(filter)
    b.client("loyal").disconnect()
    clean.publish("chores", "after")
    online.gets("after")
    online.unsubscribe(filter)
    eq(b.queues_with(filter), {})


@check
def a_restore_of_queues_warns_of_retained_messages():
    node = MqttNode(name="r")
    node.lasting("worker").subscribe("own").disconnect()
    node.client().publish("state", "on", retain=True)
    node.ctl("backup", place := f"{node.directory}/backup")
    code, _, warnings = node.tool("restore", place, "--queue", ".", tool="tokkictl")
    assert code == 0 and "retained MQTT messages of vhost '/' are not restored" in warnings, warnings
    eq(node.halt(), [])


@check
def sessions_after_a_change_of_the_exchange():
    node, eve = MqttNode(name="x"), ("eve", "secret")
    node.api.put("/exchanges/%2F/iot", {"type": "topic", "durable": True})
    node.api.put("/users/eve", {"password": "secret", "tags": ""})
    node.api.put("/permissions/%2F/eve", ALL)
    node.api.put("/topic-permissions/%2F/eve", {"exchange": "iot", "write": "^$", "read": "^public$"})
    node.lasting("plain").subscribe("own").disconnect()
    node.lasting("member").subscribe("$share/g/jobs").disconnect()
    node.lasting("absent").subscribe("$share/g/jobs").disconnect()
    node.client().publish("own", "before")
    eq(node.halt(), [])
    with open(f"{node.directory}/rabbitmq.conf", "a") as file:
        file.write("mqtt.exchange = iot\n")
    node.start()
    node.lasting("plain", login=eve, reason=0x87)
    plain, member = node.lasting("plain"), node.lasting("member")
    eq((plain.connack.present, member.connack.present), (False, True))
    plain.gets("before")
    plain.subscribe("own")
    for topic, subscriber in ("own", plain), ("jobs", member):
        eq(node.client().publish(topic, "after"), 0)
        subscriber.gets("after")
    assert node.lasting("plain").connack.present
    member.unsubscribe("$share/g/jobs")
    node.client("absent").disconnect()
    until(lambda: not node.queues_with("$share"), "the end of the group")
    eq(node.halt(), [])


@check
def a_stop_publishes_the_wills_that_wait_for_max_bytes():
    node = MqttNode(name="w")
    node.lasting("heir").subscribe("wills").subscribe("filler").disconnect()
    leaving, staying = (node.client(id, will=("wills", id, 1, False, {})) for id in ("leaving", "staying"))
    node.client().publish("filler", bytes(2 << 20))
    node.api.put("/vhost-limits/%2F/max-bytes", {"value": 1 << 20})
    until(lambda: any(row["state"] == "blocking" for row in node.api.get("/connections")), "the limit")
    leaving.drop()
    until(lambda: "leaving" not in str(node.api.get("/connections")), "the end of its connection")
    eq(node.halt(), [])
    staying.ends(0x8B)
    node.start()
    heir = node.lasting("heir")
    eq(heir.receive().topic, "filler")
    eq({heir.receive().payload for _ in range(2)}, {b"leaving", b"staying"})
    eq(node.halt(), [])


@check
def other_settings():
    settings = [
        "allow_anonymous = false",
        "exchange = devices",
        "sparkplug = true",
        "durable_queue_type = quorum",
        "subscription_ttl = 60000",
        "disconnect_on_unauthorized = false",
        "retained_message_store = rabbit_mqtt_retained_msg_store_noop",
    ]
    with MqttNode("\n".join(f"mqtt.{line}" for line in settings), "other") as other:
        other.client(reason=0x86)
        c = other.lasting(login=("guest", "guest"))
        eq(c.connack.props["session_expiry"], 60)
        assert "no exchange 'devices'" in c.subscribe("a", granted=0x83).suback.props["text"]
        other.api.put("/exchanges/%2F/devices", {"type": "topic"})
        c.publish("spBv1.0/a", "not kept", retain=True)
        c.subscribe("+/a", 2).publish("spBv1.0/a", "one level", 2)
        c.gets("one level")
        eq({queue["type"] for queue in other.queues_with(c.id).values()}, {"quorum"})
        eq(c.subscribe("$share/g/a").unsubscribe("$share/g/a"), [0])
        eq(list(other.queues_with("$share")), [])
        other.api.put("/permissions/%2F/guest", {**ALL, "write": "^$"})
        eq(c.publish("a"), 0x87)
        c.disconnect()
        eq(other.halt(), [])
        other.configure("mqtt.durable_queue_type = stream")
        assert "must be classic or quorum" in other.refused()


run(b)
