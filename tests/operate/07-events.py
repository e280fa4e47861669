# SPDX-License-Identifier: Apache-2.0
# What the broker tells by exchanges of its own: events, and its log. Keys, headers and their types are those that RabbitMQ
# 3.10.8 sends with its plugin rabbitmq_event_exchange.
import functools
import json
import select
import subprocess
import time

import codec
from broker import TokkiMQ
from codec import Tagged
from harness import *
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

read_properties = codec.decode_properties
codec.decode_properties = lambda raw, typed=False: read_properties(raw, True)  # types count, too

broker = TokkiMQ(starts=False, options=["--shards", "2"])
os.environ["RABBITMQ_ENABLED_PLUGINS_FILE"] = os.path.join(broker.directory, "enabled_plugins")
NODE = "rabbit@events"
CONFIG = os.path.join(broker.directory, "rabbitmq.conf")
with open(CONFIG, "w") as file:
    file.write("log.exchange = true\nlog.exchange.level = info\nlog.exchange.formatter = json\n")
broker.options += ["--config", CONFIG, "--node-name", NODE]
broker.start()


def run(tool, *arguments):
    command = [os.path.join(os.path.dirname(broker.binary), tool), "--data-dir", broker.data, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stdout


def ctl(*arguments):
    return run("rabbitmqctl", *arguments)


clients = []


def enter(**login):
    clients.append(connect(port=broker.port, **login))
    return clients[-1]


def check_alone(function):
    """A check whose clients end before the next one, which would see them go."""

    @functools.wraps(function)
    def run():
        # The event connection.closed comes after close-ok, when the broker sees the end of the socket.
        until(lambda: ctl("list_connections", "-s", "state") == "", "the end of other clients")
        try:
            function()
        finally:
            while clients:
                try:
                    clients.pop().end()
                except (Closed, OSError):
                    pass  # it has left before

    return check(run)


class Watcher:
    """A queue that gets what one exchange says."""

    def __init__(self, exchange, key="#"):
        self.ch = enter().channel()
        self.queue = self.ch.queue()
        self.ch.bind(self.queue, exchange, key)

    def next(self):
        """Findings begin and end at times of their own, so their events are left out."""
        message = until(lambda: self.ch.get(self.queue), "a message")
        return self.next() if message.routing_key.startswith("finding.") else message

    def events(self, *keys):
        """The headers of the next messages, which must have these keys in any order; without the time, which is checked."""
        got = {}
        for _ in keys:
            message = self.next()
            headers = message.props.pop("headers")
            ms = headers.pop("timestamp_in_ms")
            eq((ms.tag, message.body, message.props["delivery_mode"]), ("l", b"", 2))
            assert abs(ms.value // 1000 - message.props["timestamp"]) <= 1, (ms, message.props)
            got[message.routing_key] = headers
        eq(sorted(got), sorted(keys))
        return [got[key] for key in keys]

    def expect(self, key, **headers):
        eq(self.events(key)[0], {name.replace("_to", "-to"): tagged(value) for name, value in headers.items()}, key)


def tagged(value):
    if isinstance(value, Tagged):
        return value
    if isinstance(value, dict):
        return Tagged("F", {name: tagged(inner) for name, inner in value.items()})
    if isinstance(value, list):
        return Tagged("A", [tagged(inner) for inner in value])
    return Tagged({bool: "t", int: "l", str: "S"}[type(value)], value)


GUEST = {"user_who_performed_action": "guest"}
TOOL = {"user_who_performed_action": "rmq-cli"}


@check_alone
def a_tool_looks_on_without_the_plugin():
    command = ["rabbitmq-diagnostics", "--data-dir", broker.data, "consume_event_stream", "--pattern", "^(user|queue)"]
    command[0] = os.path.join(os.path.dirname(broker.binary), command[0])
    tool = subprocess.Popen([*command, "-d", "600"], stdout=subprocess.PIPE, text=True)
    events = map(json.loads, tool.stdout)
    while not select.select([tool.stdout], [], [], 0.3)[0]:  # it looks on from its first question on
        ctl("add_user", "early", "secret")
        ctl("delete_user", "early")
    ctl("add_user", "anna", "secret")
    while (event := next(events))["name"] == "early":
        pass
    assert abs(event.pop("timestamp_in_ms") / 1000 - time.time()) < 60, event
    eq(event, {"event": "user.created", "name": "anna", **TOOL})
    ctl("delete_user", "anna")
    ctl("add_vhost", "not-picked")
    ctl("delete_vhost", "not-picked")
    ch = enter().channel()
    ch.queue("seen", exclusive=False, durable=True, arguments={"x-max-length": 5})
    ch.rpc("queue.delete", queue="seen")
    eq([next(events)["event"] for _ in range(2)], ["user.deleted", "user.authentication.success"])
    event = next(events)
    eq((event["event"], event["name"], event["durable"]), ("queue.created", "seen", True))
    eq(event["arguments"], ['{<<"x-max-length">>,signedint,5}'])
    eq(next(events)["event"], "queue.deleted")
    tool.terminate()
    tool.wait()
    tool.stdout.close()
    eq(run("rabbitmq-diagnostics", "consume_event_stream", "-d", "1", "--pattern", "^nothing"), "")
    refused = subprocess.run([*command, "--pattern", "("], capture_output=True, text=True, timeout=60)
    assert refused.returncode == 69 and "regular expression" in refused.stderr, refused


@check_alone
def without_the_plugin_there_is_no_exchange():
    enter().channel().refused(
        404, "NOT_FOUND - no exchange 'amq.rabbitmq.event' in vhost '/'", "exchange.declare",
        exchange="amq.rabbitmq.event", passive=True,
    )  # fmt: skip
    assert "started 1 plugins" in run("rabbitmq-plugins", "enable", "rabbitmq_event_exchange")
    ch = enter().channel()
    ch.exchange("amq.rabbitmq.event", "topic", durable=True, internal=True)  # it is like this


@check_alone
def what_is_declared():
    ch = enter().channel()
    w = Watcher("amq.rabbitmq.event")
    (binding,) = w.events("binding.created")  # its own
    eq(binding["source_name"], tagged("amq.rabbitmq.event"))
    arguments = {"x-max-length": 5, "l": [1, "x", {"y": 1.5}], "by": b"\xff\x00"}
    ch.queue("q", exclusive=False, durable=True, arguments=arguments)
    ch.queue("q", exclusive=False, durable=True, arguments=arguments)  # nothing happens
    terms = [
        '{<<"x-max-length">>,signedint,5}',
        '{<<"l">>,array,[{signedint,1},{longstr,<<"x">>},{table,[{<<"y">>,double,1.5}]}]}',
    ]
    (queue,) = w.events("queue.created")
    eq(queue["arguments"].value[:2], tagged(terms).value)
    del queue["arguments"]
    flags = {"durable": True, "auto_delete": False, "exclusive": False}
    named = {"name": "q", "vhost": "/", **GUEST}
    eq(queue, {key: tagged(value) for key, value in {**named, **flags, "owner_pid": ""}.items()})
    ch.exchange("x", "fanout", auto_delete=True)
    w.expect(
        "exchange.created", name="x", vhost="/", type="fanout", durable=False, auto_delete=True, internal=False,
        policy="", arguments=[], **GUEST,
    )  # fmt: skip
    ends = {"source_name": "x", "source_kind": "exchange", "destination_name": "q", "destination_kind": "queue"}
    bound = {**ends, "routing_key": "k", "vhost": "/", "arguments": ['{<<"a">>,signedint,1}'], **GUEST}
    ch.bind("q", "x", "k", a=1)
    w.expect("binding.created", **bound)
    ch.rpc("queue.delete", queue="q")  # takes the binding along, and that the exchange
    deleted = w.events("queue.deleted", "binding.deleted", "exchange.deleted")
    eq(deleted[0], {key: tagged(value) for key, value in {**named, "type": "rabbit_classic_queue"}.items()})
    eq(deleted[1], {key: tagged(value) for key, value in bound.items()})
    eq(deleted[2], {key: tagged(value) for key, value in {**named, "name": "x"}.items()})


@check_alone
def who_comes_and_goes():
    w = Watcher("amq.rabbitmq.event", "#")
    w.events("binding.created")
    client = enter(connection_name="me")
    name = " -> ".join(":".join(map(str, end)) for end in (client.sock.getsockname(), client.sock.getpeername()))
    login, connection = w.events("user.authentication.success", "connection.created")
    peer = {"host": "{127,0,0,1}", "peer_host": "{127,0,0,1}", "peer_port": client.sock.getsockname()[1], "ssl": False}
    peer |= {"protocol": "{0,9,1}", "auth_mechanism": "PLAIN"}
    expected = {"name": "guest", "connection_name": name, "connection_type": "network", **peer}
    eq(login, {key: tagged(value) for key, value in expected.items()})
    assert connection.pop("connected_at").value > 10**12
    assert '{<<"connection_name">>,longstr,<<"me">>}' in [term.value for term in connection["client_properties"].value]
    pid, properties = connection.pop("pid").value, connection.pop("client_properties")
    expected = {**peer, **GUEST, "type": "network", "name": name, "port": broker.port, "user": "guest", "vhost": "/"}
    expected |= {"timeout": 0, "frame_max": 131072, "channel_max": 2047, "node": NODE}
    for certificate in "peer_cert_subject", "peer_cert_issuer", "peer_cert_validity":
        expected[certificate] = ""
    for secret in "ssl_protocol", "ssl_key_exchange", "ssl_cipher", "ssl_hash":
        expected[secret] = ""
    eq(connection, {key: tagged(value) for key, value in expected.items()})

    ch = client.channel(7)
    channel = pid.replace(".0>", ".7>")
    w.expect(
        "channel.created", pid=channel, name=f"{name} (7)", connection=pid, number=7, user="guest", vhost="/", **GUEST
    )
    ch.rpc("basic.qos", prefetch_count=9)
    queue = ch.queue()
    (created,) = w.events("queue.created")
    eq((created["owner_pid"], created["exclusive"]), (tagged(pid), tagged(True)))
    ch.consume(queue, tag="t", arguments={"x-priority": 3})
    who = {"consumer_tag": "t", "channel": channel, "queue": queue, "vhost": "/", **GUEST}
    flags = {"exclusive": False, "ack_required": True, "prefetch_count": 9}
    w.expect("consumer.created", **who, **flags, arguments=['{<<"x-priority">>,signedint,3}'])
    ch.rpc("basic.cancel", consumer_tag="t")
    w.expect("consumer.deleted", **who)
    ch.rpc("channel.close", reply_code=200, reply_text="", class_id=0, method_id=0)
    w.expect("channel.closed", pid=channel, **GUEST)
    client.rpc("connection.close", reply_code=200, reply_text="", class_id=0, method_id=0)
    client.close()
    closed, deleted = w.events("connection.closed", "queue.deleted")
    eq(deleted["user_who_performed_action"], tagged("rmq-internal"))
    expected = {"pid": tagged(pid), "name": tagged(name), "node": tagged(NODE), "client_properties": properties}
    eq(closed, expected)


@check_alone
def a_wrong_password():
    w = Watcher("amq.rabbitmq.event", "user.#")
    try:
        enter(password="bad")
    except Closed:
        pass
    (failure,) = w.events("user.authentication.failure")
    eq("".join(chr(letter.value) for letter in failure["error"].value), "user 'guest' - invalid credentials")
    eq(failure["name"], tagged("guest"))


@check_alone
def what_administrators_do():
    w = Watcher("amq.rabbitmq.event")
    w.events("binding.created")
    ctl("add_user", "anna", "secret")
    w.expect("user.created", name="anna", **TOOL)
    ctl("change_password", "anna", "better")
    w.expect("user.password.changed", name="anna", **TOOL)
    ctl("set_user_tags", "anna", "monitoring")
    w.expect("user.tags.set", name="anna", tags=["monitoring"], **TOOL)
    ctl("clear_password", "anna")
    w.expect("user.password.cleared", name="anna", **TOOL)
    ctl("set_permissions", "anna", "a", "b", "c")
    w.expect("permission.created", user="anna", vhost="/", configure="a", write="b", read="c", **TOOL)
    ctl("clear_permissions", "anna")
    w.expect("permission.deleted", user="anna", vhost="/", **TOOL)
    ctl("set_user_limits", "anna", '{"max-channels": 5}')
    (limits,) = w.events("user.limits.set")
    eq((limits["max-channels"], limits["username"]), (tagged(5), tagged("anna")))
    ctl("delete_user", "anna")
    w.expect("user.deleted", name="anna", **TOOL)
    ctl("set_policy", "p", "^q", '{"max-length": 3}', "--priority", "2", "--apply-to", "queues")
    policy = {"pattern": "^q", "definition": {"max-length": 3}, "priority": 2, "apply_to": "queues"}
    w.expect("policy.set", name="p", vhost="/", **policy, **TOOL)
    ctl("clear_policy", "p")
    w.expect("policy.cleared", name="p", vhost="/", **TOOL)
    ctl("set_global_parameter", "g", '{"a": [1, "x", null, true]}')
    value = {"a": [1, "x", "null", True]}
    w.expect("parameter.set", component="global", name="g", value=value, **TOOL)
    ctl("add_vhost", "v")
    exchanges = [w.next().props["headers"]["name"].value for _ in range(7)]
    assert "amq.topic" in exchanges and "amq.rabbitmq.trace" in exchanges, exchanges
    (vhost,) = w.events("vhost.created")
    eq((vhost["name"], vhost["cluster_state"]), (tagged("v"), tagged({NODE: "running"})))
    alarms = Watcher("amq.rabbitmq.event", "alarm.*")
    for limit, key in ("1000", "alarm.set"), ("1GB", "alarm.cleared"):
        ctl("set_vm_memory_high_watermark", "absolute", limit)
        alarms.expect(key, source="memory", node=NODE)


@check_alone
def a_new_vhost_tells_its_metadata():
    w, api = Watcher("amq.rabbitmq.event", "vhost.created"), Api(broker.http_port())
    given = {"description": 'my "own"', "tags": ["x", "Y-z"], "default_queue_type": "quorum"}
    term = r"""#{description => <<"my \"own\"">>,tags => [x,'Y-z'],default_queue_type => <<"quorum">>}"""
    same = {"tracing": False, "cluster_state": {NODE: "running"}, **GUEST}
    api.put("/vhosts/put", given)
    w.expect("vhost.created", name="put", metadata=term, **given, **same)
    api.post("/definitions", {"vhosts": [{"name": "put"}, {"name": "bare"}, {"name": "imported", **given}]})
    bare = {"description": "", "tags": [], "default_queue_type": "undefined"}
    w.expect("vhost.created", name="bare", metadata="#{description => <<>>,tags => []}", **bare, **same)
    w.expect("vhost.created", name="imported", metadata=term, **given, **same)
    for name in "put", "bare", "imported":
        api.delete(f"/vhosts/{name}")


@check_alone
def a_vhost_takes_its_permissions_along():
    ctl("add_vhost", "brief")
    ctl("set_permissions", "-p", "brief", "guest", "", "", "")
    ctl("set_topic_permissions", "-p", "brief", "guest", "amq.topic", "", "")
    w = Watcher("amq.rabbitmq.event", "#.permission.deleted")
    ctl("delete_vhost", "brief")
    for key in "topic.permission.deleted", "permission.deleted":
        w.expect(key, user="guest", vhost="brief", **TOOL)


@check_alone
def the_life_of_a_shovel():
    run("rabbitmq-plugins", "enable", "rabbitmq_shovel")
    w = Watcher("amq.rabbitmq.event", "shovel.#")
    uri = f"amqp://guest:guest@127.0.0.1:{broker.port}"
    ends = {"src-uri": uri, "src-queue": "from", "dest-uri": "amqp://", "dest-queue": "to"}
    ctl("set_parameter", "shovel", "s", json.dumps(ends))
    for status in "starting", "running":
        (event,) = w.events("shovel.worker.status")
        eq([event[name].value for name in ("name", "vhost", "status", "src_queue")], ["s", "/", status, "from"])
        assert "guest:guest" not in str(event), event
    ctl("clear_parameter", "shovel", "s")
    w.expect("shovel.worker.removed", name="s", vhost="/")
    for queue in "from", "to":
        ctl("delete_queue", queue)


@check_alone
def what_a_user_does_over_http():
    """Whatever way a change comes, its event says who made it."""
    run("rabbitmq-plugins", "enable", "rabbitmq_management")
    api = Api(broker.http_port())
    api.put("/users/boss", {"password": "secret", "tags": "administrator"})
    api.put("/permissions/%2F/boss", {"configure": "", "write": "", "read": ""})
    boss = api.as_user("boss", "secret")
    w = Watcher("amq.rabbitmq.event")
    w.events("binding.created")

    def boss_did(key):
        eq(w.events(key)[0]["user_who_performed_action"], tagged("boss"), key)

    boss.put("/users/emil", {"password": "secret", "tags": ""})
    boss_did("user.created")
    boss.put("/permissions/%2F/emil", {"configure": "", "write": "", "read": ""})
    boss_did("permission.created")
    boss.delete("/users/emil")
    boss_did("user.deleted")
    boss.put("/policies/%2F/p", {"pattern": "^none", "definition": {"max-length": 3}})
    boss_did("policy.set")
    boss.delete("/policies/%2F/p")
    boss_did("policy.cleared")
    boss.put("/global-parameters/g", {"value": 1})
    boss_did("parameter.set")
    queue = {"name": "imported", "vhost": "/", "durable": True, "auto_delete": False, "arguments": {}}
    boss.post("/definitions", {"queues": [queue]})
    boss_did("queue.created")
    w = Watcher("amq.rabbitmq.event", "vhost.*")
    boss.delete("/vhosts/v")
    boss_did("vhost.deleted")


@check_alone
def lines_of_the_log():
    w = Watcher("amq.rabbitmq.log", "warning")
    enter().close()
    message = w.next()
    line = json.loads(message.body)
    assert "client unexpectedly closed TCP connection" in line["msg"], line
    eq((message.exchange, message.routing_key, line["level"]), ("amq.rabbitmq.log", "warning", "warning"))
    eq(message.props["headers"], {"node": tagged(NODE)})
    eq(message.props["content_type"], "application/json")
    until(lambda: line["msg"].encode() in broker.log(), "the log has another output, too")


@check_alone
def after_a_restart_and_without_the_plugin():
    keeper = enter().channel()
    keeper.queue("kept", exclusive=False, durable=True)
    keeper.bind("kept", "amq.rabbitmq.event", "user.created")
    eq(broker.halt(), [])
    broker.start()
    ctl("add_user", "berta", "secret")
    ch = enter().channel()
    eq(until(lambda: ch.get("kept"), "an event").props["headers"]["name"], tagged("berta"))
    run("rabbitmq-plugins", "disable", "rabbitmq_event_exchange")
    ctl("add_user", "carl", "secret")
    run("rabbitmq-plugins", "enable", "rabbitmq_event_exchange")
    ctl("add_user", "dora", "secret")
    eq(until(lambda: ch.get("kept"), "an event").props["headers"]["name"], tagged("dora"))


@check_alone
def many_at_once():
    """A burst is not lost."""
    w = Watcher("amq.rabbitmq.event", "queue.*")
    ch = enter().channel()
    for i in range(2000):
        ch.send("queue.declare", queue=f"many-{i}", exclusive=True, nowait=True)
    ch.queue()
    until(lambda: w.ch.count(w.queue) >= 2001, "all events")


@check_alone
def policies_on_queues():
    w = Watcher("amq.rabbitmq.event", "queue.policy.*")
    w.ch.queue("ruled", exclusive=True)
    queue = {"name": "ruled", "vhost": "/", "type": "rabbit_classic_queue", **TOOL}
    for kind, length in ("policy", 3), ("policy", 4), ("operator_policy", 5):
        for _ in range(2):  # The second time changes nothing.
            ctl(f"set_{kind}", "p", "^ruled", f'{{"max-length": {length}}}', "--apply-to", "queues")
        policy = {"pattern": "^ruled", "definition": {"max-length": length}, "priority": 0, "apply_to": "queues"}
        w.expect("queue.policy.updated", **queue, **policy)
    for kind in "policy", "operator_policy":
        ctl(f"clear_{kind}", "p")
        w.expect("queue.policy.cleared", **queue)


@check_alone
def the_end():
    complaints = broker.stop()
    assert not complaints, complaints


main()
