# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# The dry runs of import-from and export-to say what a move would do, and change nothing.
import http.server
import json
import os
import re
import subprocess
import threading
from types import SimpleNamespace
from urllib.parse import quote

from harness import TARGET, TOKKI, check, eq, main, only, until
from links import Site, ctl, numbers
from moving import Move, named, start_remote, start_with_plugins

ours, remote = start_with_plugins(), start_remote()
no_node = SimpleNamespace(binary=ours.binary, data=os.path.join(ours.directory, "none"))


def import_from_mock(answers):
    """Serves these paths below /api, and empty lists for all others. A function gets the request's path,
    and None stands for an error. Returns the words of the command."""
    answers = {"overview": {"rabbitmq_version": "3.13.7"}, **answers}

    class Management(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            answer = answers.get(self.path.split("?")[0].removeprefix("/api/"), [])
            self.send_response(503 if answer is None else 200)
            self.end_headers()
            self.wfile.write(json.dumps(answer(self.path) if callable(answer) else answer).encode())

        def log_message(self, *_):
            pass

    server = http.server.HTTPServer(("127.0.0.1", 0), Management)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    address = f"127.0.0.1:{server.server_port}"
    return "import-from", f"amqp://anna:sesame@{address}", "--management", f"http://{address}"


@check
def a_plain_system_is_ready_without_a_node():
    said = ctl(no_node, *import_from_mock({"overview": {"rabbitmq_version": "4.1.0"}}), "--dry-run")
    assert "Verdict: ready" in said and "tokkimq.compatibility = 4.2" in said and "sesame" not in said, said


@check
def what_we_lack_is_named_and_does_not_stop_the_move():
    def rows(*objects):
        return [{"vhost": "shop", **each} for each in objects]

    queue = {"name": "older", "arguments": {"x-odd": 1}}
    definitions = {
        "vhosts": [{"name": "shop", "metadata": {"default_queue_type": "quorum"}}],
        "queues": rows(queue),
        "exchanges": rows({"name": "last", "type": "x-udp"}),
        "bindings": rows({"source": "last", "destination": "older", "destination_type": "queue"}),
        "policies": rows({"name": "p", "pattern": "", "definition": {"odd-key": 1, "max-length": 5}}),
        "parameters": rows({"component": "odd-component", "name": "c", "value": {}}),
    }
    nodes = [{"enabled_plugins": ["rabbitmq_udp_exchange", "rabbitmq_queue_federation"]}]
    queues = rows({**queue, "type": "classic", "messages": 1, "message_bytes": 2**47})
    words = import_from_mock({"definitions": definitions, "nodes": nodes, "queues": queues})
    for said in ctl(ours, *words, "--dry-run", code=1), ctl(ours, *words, "--no-messages"):
        for name in "rabbitmq_udp_exchange x-udp x-odd odd-key odd-component disk_free_limit max_message_size".split():
            assert name in said, f"{name} is not in\n{said}"
        assert "queue_federation" not in said and "Left out" not in said, said
    moved = Site(ours, "shop").api.get("/queues/shop/older")
    eq((moved["type"], moved["effective_policy_definition"]), ("classic", {"max-length": 5}))


@check
def delayed_messages_that_cannot_be_counted_are_named():
    overview = {"rabbitmq_version": "3.13.7", "exchange_types": [{"name": "x-delayed-message"}]}
    words = import_from_mock({"overview": overview, "exchanges": None})
    eq(named(report_of(no_node, *words), "unseen", "delayed exchanges of the old broker cannot be counted"), [])
    said = ctl(ours, *words, "--no-definitions")
    assert "delayed messages may be left there" in said, said


@check
def clients_whose_user_id_would_be_lost_are_named():
    connections = [{"name": f"of {user}", "user": user, "vhost": "/"} for user in ("anna", "ben")]
    for tags, wanted in ([], ["of ben"]), (["impersonator"], None):
        words = import_from_mock({"connections": connections, "users/anna": {"tags": ["administrator", *tags]}})
        report = json.loads(ctl(no_node, *words, "--dry-run", "--formatter", "json"))
        eq(named(report, "changes", "set a user_id"), wanted)


def report_of(broker, *words):
    return json.loads(ctl(broker, *words, "--dry-run", "--formatter", "json", code=1))


@check
def a_broker_without_statistics_is_asked_for_its_lengths():
    def queues(path):
        return [{"vhost": "/", "name": "q"} | ({"messages": 7} if "&enable_queue_totals=true" in path else {})]

    overview = {"rabbitmq_version": "4.2.5", "disable_stats": True}
    report = report_of(no_node, *import_from_mock({"overview": overview, "queues": queues}))
    eq((report["totals"]["messages"], named(report, "unseen", "stored offsets")), (7, []))


def policy_of(name, pattern, definition, priority=0):
    return {"vhost": "/", "name": name, "pattern": pattern, "priority": priority, "definition": definition}


@check
def a_queue_that_would_get_another_policy_is_named():
    policies = [
        policy_of("zz", "", {"dead-letter-exchange": "dead"}),
        policy_of("aa", "", {"max-length": 5}),
        policy_of("higher", "^ranked", {"max-length": 7}, 1),
    ]
    in_effect = {"changes": "zz", "stays": "aa", "ranked": "higher", "unknown": None}
    queues = [{"vhost": "/", "name": name, "policy": policy} for name, policy in in_effect.items()]
    queues[0] |= {"messages": 6, "effective_policy_definition": policies[0]["definition"]}
    words = import_from_mock({"definitions": {"policies": policies}, "policies": policies, "queues": queues})
    report = report_of(no_node, *words)
    eq(named(report, "changes", "'aa' and 'zz' have the same priority, so these queues get"), ["changes"])
    eq(named(report, "changes", "may get another policy"), ["unknown"])
    eq(named(report, "limits", "With max-length 5, the new broker could drop"), ["changes"])


@check
def a_backlog_beyond_its_own_limits_is_named():
    rules = {
        "older": {"message-ttl": 3000},
        "busy": {"message-ttl": 3000},
        "long-lived": {"message-ttl": 60_000},
        "overfull": {"max-length": 10, "overflow": "reject-publish"},
        "full": {"max-length": 11, "overflow": "reject-publish"},
    }
    policies = [policy_of(name, f"^{name}", definition) for name, definition in rules.items()]
    queues = [
        {"vhost": "/", "name": name, "messages": 11, "effective_policy_definition": definition}
        | {"message_stats": {"publish_details": {"rate": 2.0 if name == "busy" else 0.0}}}
        for name, definition in rules.items()
    ]
    words = import_from_mock({"definitions": {"policies": policies}, "policies": policies, "queues": queues})
    report = report_of(no_node, *words)
    eq(named(report, "limits", "With message-ttl 3000, the new broker could drop"), ["older"])
    eq(named(report, "changes", "before their TTL policy"), ["busy", "long-lived", "older"])
    eq(named(report, "limits", "would exceed their length limit"), ["overfull"])


@check
def what_the_configuration_adds_to_a_new_vhost_is_named():
    broker = start_with_plugins(
        "default_policies.operator.short.max_length = 10", "default_users.service.password = secret"
    )
    permission = {"vhost": "kept", "user": "service", "configure": "", "write": "", "read": ""}
    definitions = {
        "vhosts": [{"name": "kept"}, {"name": "cleared"}],
        "users": [{"name": "service", "password_hash": "", "tags": []}],
        "permissions": [permission],
        "parameters": [
            {"vhost": "kept", "component": "operator_policy", "name": "short",
             "value": {"pattern": "", "definition": {"max-length": 10}}}
        ],
    }
    words = import_from_mock({"definitions": definitions})
    eq(named(report_of(broker, *words), "changes", "get the default users"), ["cleared", "kept"])
    said = ctl(broker, *words, "--no-messages").split("has added these", 1)[1]
    eq(re.findall(r"'(\w+)' in vhost '(\w+)'", said), [("service", "cleared"), ("short", "cleared")])
    eq(broker.stop(), [])


@check
def arguments_that_take_effect_only_here_are_named():
    arguments = {"x-message-deduplication": True, "x-rate-limit": 1, "x-max-length": 1}
    queues = [{"vhost": "/", "name": key, "arguments": {key: value}} for key, value in arguments.items()]
    for plugins, more in ([], ["x-message-deduplication"]), (["rabbitmq_message_deduplication"], []):
        report = report_of(no_node, *import_from_mock({"queues": queues, "nodes": [{"enabled_plugins": plugins}]}))
        eq(named(report, "changes", "TokkiMQ obeys it"), [*more, "x-rate-limit"])


@check
def shards_that_rabbitmq_would_not_read_lose_their_bindings():
    old, shards = Site(ours), [f"sharding: images - rabbit@{host} - 0" for host in ("here", "there")]
    for shard in shards:
        old.ch.bind(old.queue(shard), "amq.fanout", "")
    old.queue("slow", x_rate_limit=1)
    words = import_from_mock({"nodes": [{"name": "rabbit@there", "enabled_plugins": ["rabbitmq_sharding"]}]})
    report = report_of(ours, "export-to", *words[1:], "-p", old.vhost)
    eq((named(report, "changes", "its own shards"), named(report, "moves", "of bindings: 1")), (shards[:1], []))
    eq((named(report, "limits", "slows the move"), named(report, "stays", "topic permissions")), (["slow"], []))


@check
def an_export_leaves_its_own_login_alone():
    source = start_with_plugins()
    move = Move("export-to", source, remote)
    vhost, users, rights = move.old.vhost, ("mover", "manager"), ("configure", "write", "read")
    for user in *users, "bystander":
        move.old.api.put(f"/users/{user}", {"password": "here", "tags": "management"})
        move.new.api.put(f"/users/{user}", {"password": "there", "tags": "administrator,impersonator"})
        move.old.api.put(f"/permissions/{vhost}/{user}", dict.fromkeys(rights, "^own"))
        move.new.api.put(f"/permissions/{vhost}/{user}", dict.fromkeys(rights, ".*"))
        move.old.api.put(f"/topic-permissions/{vhost}/{user}", {"exchange": "amq.topic", "write": "a", "read": "a"})
    move.old.api.put("/permissions/%2F/mover", dict.fromkeys(rights, "^own"))
    paths = [f"/users/{user}{part}" for user in users for part in ("", "/topic-permissions")]
    paths += [f"/permissions/{vhost}/{user}" for user in users]
    before = [move.new.api.get(path) for path in paths]
    uri, url = f"amqp://mover:there@127.0.0.1:{remote.port}", f"http://manager:there@127.0.0.1:{remote.http_port()}"
    said = ctl(source, "export-to", uri, "--management", url, "--no-messages")
    eq((source.stop(), [move.new.api.get(path) for path in paths]), ([], before))
    eq([move.new.api.get(f"/permissions/{each}")["read"] for each in (f"{vhost}/bystander", "%2F/mover")], ["^own"] * 2)
    assert "Set them after the move" in said, said
    assert "keeps the password" in said, said


@check
def queues_that_can_expire_while_disconnected_are_named():
    queues = [
        {"vhost": "/", "name": "by-argument", "arguments": {"x-expires": 9}},
        {"vhost": "/", "name": "by-policy", "effective_policy_definition": {"expires": 9}},
        {"vhost": "/", "name": "lasting"},
    ]
    policies = [{"vhost": "/", "name": "idle", "pattern": "policy", "definition": {"expires": 9}}]
    report = report_of(no_node, *import_from_mock({"queues": queues, "definitions": {"policies": policies}}))
    eq(named(report, "clients", "can expire with its messages"), ["by-argument", "by-policy", "idle"])


@check
def queues_that_can_drop_a_last_delivery_are_named():
    def queue(name, **members):
        return {"vhost": "/", "name": name, "type": "quorum", "messages": 1, **members}

    limit = {"x-delivery-limit": 3}
    queues = [
        queue("default"),
        queue("unlimited", arguments={"x-delivery-limit": -1}),
        queue("by-argument", arguments=limit, messages=0),
        queue("by-policy", effective_policy_definition={"delivery-limit": 3}),
        queue("safe", arguments=limit, effective_policy_definition={"dead-letter-exchange": ""}),
    ]
    overview, wanted = {"rabbitmq_version": "4.2.5"}, ["by-argument", "by-policy", "default"]
    policies = [{"vhost": "/", "name": "p", "pattern": "by-", "definition": {"ha-mode": "all"}}]
    words = import_from_mock({"overview": overview, "queues": queues, "policies": policies})
    report = json.loads(ctl(no_node, *words, "--dry-run", "--formatter", "json"))
    eq((named(report, "changes", "gives them one"), named(report, "changes", "then dead-letter")), (wanted, ["safe"]))
    overview["rabbitmq_version"] = "3.12.1"
    eq(named(report_of(no_node, *words), "limits", "needs RabbitMQ 3.13"), wanted[:2])
    policies[0]["definition"] = {"queue-leader-locator": "balanced"}
    queues.append(queue("nowhere", arguments=limit | {"x-dead-letter-exchange": "missing"}))
    report = report_of(no_node, *words)
    eq((named(report, "limits", "never overrides"), named(report, "limits", "no binding")), (wanted[:2], ["nowhere"]))


@check
def values_that_rabbitmq_refuses_are_named_and_left_out():
    move = Move("export-to", ours, remote)
    move.old.queue("good", x_queue_mode="lazy", x_queue_version=2)
    move.old.queue("mode", x_queue_mode="Lazy")
    move.old.queue("version", x_queue_version="2")
    move.old.queue("leader", x_queue_leader_locator="balanced")
    move.old.queue("master", x_queue_master_locator="balanced")
    for version, more in ("3.13.7", ["leader", "master"]), ("4.2.5", []):
        words = import_from_mock({"overview": {"rabbitmq_version": version}})
        report = report_of(ours, "export-to", *words[1:], "-p", move.old.vhost)
        eq(named(report, "lacking", "RabbitMQ refuses"), [*more, "mode", "version"])
    move.run("--no-messages")
    for name, kept in ("good", {"x-queue-mode", "x-queue-version"}), ("mode", set()), ("version", set()):
        eq(move.new.api.get(f"/queues/{move.new.vhost}/{name}")["arguments"].keys() - {"x-queue-type"}, kept)


@check
def only_plugins_in_use_have_their_differences_listed():
    nodes = [{"enabled_plugins": [f"rabbitmq_{name}" for name in ("mqtt", "web_stomp", "stream", "auth_backend_ldap")]}]
    for answers, wanted in (
        ({}, []),
        ({"queues": [{"vhost": "/", "name": "mqtt-subscription-aqos1"}]}, ["MQTT: "]),
        ({"connections": [{"protocol": "Web STOMP 1.2"}]}, ["STOMP and", "silent WebSocket"]),
    ):
        said = ctl(no_node, *import_from_mock({"nodes": nodes, **answers}), "--dry-run")
        rows = "LDAP: ", "MQTT: ", "STOMP and", "silent WebSocket", "Streams: "
        eq([words for words in rows if words in said], ["LDAP: ", *wanted])


@check
def the_crash_of_rabbitmq_4_at_a_uuid_is_announced():
    connections = [{"name": protocol, "protocol": protocol} for protocol in ("AMQP 1-0", "AMQP 0-9-1")]
    for version, wanted in ("3.13.7", None), ("4.2.5", ["AMQP 1-0"]):
        words = import_from_mock({"overview": {"rabbitmq_version": version}, "connections": connections})
        eq(named(report_of(no_node, *words), "changes", "UUID or char"), wanted)


@check
def a_broker_without_statistics_is_asked_for_its_standard_listeners():
    overview = {"rabbitmq_version": "4.2.5", "disable_stats": True}
    protocol, port = "health/checks/protocol-listener/mqtt", "health/checks/port-listener/1883"
    for passing, wanted in ([protocol], None), ([port], None), ([protocol, port], []):
        words = import_from_mock({"overview": overview} | {path: {"status": "ok"} for path in passing})
        eq(named(report_of(no_node, *words), "steps", "--retained FILE"), wanted)


@check
def answers_of_any_shape_give_a_report():
    odd = [1, None, "text", [], {"name": 7, "vhost": [], "arguments": 3, "messages": 2**63 - 1, "enabled_plugins": [1]}]
    lists = dict.fromkeys("queues exchanges bindings policies parameters vhosts users".split(), odd)
    answers = {**lists, "nodes": odd, "connections": odd, "consumers": odd, "definitions": lists}
    assert "Verdict: needs attention" in ctl(no_node, *import_from_mock(answers), "--dry-run", code=1)


@check
def a_live_system_is_described():
    move = Move("import-from", ours, remote)
    old = move.old
    old.fill(old.queue("work", x_overflow="reject-publish", x_max_length=99), numbers(10))
    old.ch.bind(old.ch.queue("own", exclusive=True), old.ch.exchange("spread", "x-consistent-hash"), "1")
    old.ch.bind("work", "spread", "1")
    old.api.put(f"/vhost-limits/{old.vhost}/max-connections", {"value": 3})
    until(lambda: old.api.get(f"/queues/{old.vhost}/work").get("messages") == 10)
    until(lambda: named(move.report(), "clients", "AMQP 0-9-1"))
    report = move.report()
    eq((report["verdict"], report["totals"]["messages"], report["totals"]["bytes"]), ("needs attention", 10, 10))
    eq((named(report, "moves", "classic"), named(report, "stays", "exclusive")), (["work"], ["own"]))
    eq((named(report, "clients", "'spread'"), named(report, "limits", "max-connections 3")), (["own"], []))
    eq((named(report, "differences", "MQTT: "), named(report, "differences", "Clusters: ")), (None, None))
    eq(named(report, "clients", "refuses it"), ["work"])
    eq(named(report, "clients", "a subscriber leaves"), ["own", "work"])
    eq(named(report, "clients", "basic.get"), [])
    eq(named(report, "clients", "declared later"), [])
    eq(named(report, "clients", "the other TokkiMQ nacks"), [] if TOKKI else None)
    eq((move.new.names("queues"), old.ch.count("work")), ([], 10))

    old.api.put("/users/watcher", {"password": "p", "tags": "monitoring"})
    old.api.put(f"/permissions/{old.vhost}/watcher", dict.fromkeys(("configure", "write", "read"), ""))
    report = move.report(login="watcher:p")
    eq((named(report, "unseen", "Users"), named(report, "changes", "hashing")), ([], ["spread"]))
    assert "401" in move.run(login="watcher:p", code=69)


@check
def clients_that_will_notice_the_move_are_named():
    move = Move("import-from", ours, remote)
    move.old.ch.get(move.old.queue("polled"))
    move.old.ch.bind(move.old.queue("expiring", x_expires=10**8), "amq.topic", "#")
    until(lambda: named(move.report(), "clients", "have polled") == ["polled"])
    eq(named(move.report(), "clients", "do not expire"), ["expiring"])
    eq([named(move.report(), "clients", words) for words in ("nacks a forwarded", "stood still")], [["amq.topic"]] * 2)
    eq(sorted(named(move.report(), "clients", "Delete these queues")), ["expiring", "polled"])
    said = move.run("--follow")
    assert "can expire with its messages" in said, said
    eq([words for words in ("'polled'", "'expiring'", "'amq.topic'", "if-unused") if words not in said], [], said)
    move.run("--stop")


@check
def what_forwarding_loses_is_named_before_anything_moves():
    move = Move("import-from", ours, remote)
    move.old.ch.bind(move.old.ch.queue("caller", exclusive=True), "amq.direct", "reply")
    move.old.ch.exchange("replies", "direct", durable=True)
    move.old.ch.exchange("spread", "x-consistent-hash", durable=True)
    move.old.ch.rpc("exchange.bind", source="spread", destination="amq.direct", routing_key="1")
    until(lambda: named(move.report(), "clients", "by name only") == ["caller"])
    report = move.report()
    eq([named(report, "clients", words) for words in ("A new binding", "BCC")], [["amq.direct", "replies"]] * 2)
    eq(named(report, "clients", "those publishers"), ["spread"])
    move.old.ch.queue("shared", exclusive=False, durable=True, auto_delete=True)
    until(lambda: named(move.report(), "clients", "its last consumer") == ["shared"])
    for said in move.run("--dry-run", code=1), move.run("--follow"):
        eq([words for words in ("'replies'", "BCC header", "user_id", "or cleared") if words not in said], [], said)
    move.run("--stop")


@check
def late_users_come_and_conflicts_are_named():
    def add(*names):
        for name in names:
            definitions["users"].append({"name": name, "password_hash": "", "tags": []})
            definitions["permissions"].append({"user": name, "vhost": "/", "configure": "", "write": "", "read": ""})

    api, many = Site(ours).api, [f"many-{n}" for n in range(2000)]
    definitions = {"users": [], "permissions": [], "global_parameters": [{"name": name, "value": 1} for name in many]}
    words = import_from_mock({"definitions": definitions})
    add("deleted", "revoked")
    ctl(ours, *words, "--no-messages")
    for path in "/users/deleted", "/permissions/%2F/revoked", f"/global-parameters/{many[-1]}":
        api.delete(path)
    api.put("/users/namesake", {"password": "p", "tags": "policymaker"})
    add("late", "namesake")
    report = json.loads(ctl(ours, *words, "--no-definitions", "--dry-run", "--formatter", "json", code=1))
    eq(named(report, "stays", "missing or different"), ["namesake"] * 2)
    eq(named(report, "stays", "were deleted"), ["deleted", "deleted", many[-1], "revoked"])
    ctl(ours, *words, "--no-definitions", "--no-messages")
    eq(sorted(row["name"] for row in api.get("/users")), ["guest", "late", "namesake", "revoked"])
    eq(sorted(row["user"] for row in api.get("/vhosts/%2F/permissions")), ["guest", "late"])

    record, policymaker = "/global-parameters?move_record=true", api.as_user("namesake", "p")
    assert "internal_move" not in str([api.get("/global-parameters"), api.get("/definitions"), policymaker.get(record)])
    policymaker.put(f"/global-parameters/{quote(api.get(record)[0]['name'])}", {"value": {}}, 401)


@check
def extensions_are_named_and_left_out_on_the_way_back():
    move = Move("export-to", ours, remote)
    old, vhost = move.old, move.old.vhost
    old.queue("fair", x_fair_by="tenant", x_delivery_limit=3)
    old.api.put(f"/policies/{vhost}/mixed", {"pattern": "a", "definition": {"history": "2h", "max-length": 9}})
    old.api.put(f"/operator-policies/{vhost}/ours", {"pattern": "a", "definition": {"undo-window": 1}})
    old.api.put(f"/vhost-limits/{vhost}/max-bytes", {"value": 10**9})
    hook = f"http://127.0.0.1:{ours.http_port()}/"
    old.set("shovel", "hook", src_uri=old.local, src_queue="fair", dest_protocol="http", dest_uri=hook)
    ctl(ours, "alter_queue", "-p", vhost, "fair", '{"x-delivery-limit": 4}')
    ctl(ours, "pause_queue", "-p", vhost, "fair")
    old.queue("keyed", x_last_value_key="k", x_deduplication_window=1)
    report = move.report()
    eq(named(report, "changes", "alter_queue"), ["fair"])
    wanted = dict.fromkeys(("x-fair-by", "x-delivery-limit", "pause"), "fair")
    wanted |= dict.fromkeys(("x-last-value-key", "x-deduplication-window"), "keyed")
    eq(named(report, "stays", "ids of consumed"), ["keyed"])
    old.api.delete(f"/queues/{vhost}/keyed")
    wanted |= {"history": "mixed", "undo-window": "ours", "max-bytes": "limits", "webhooks": "hook"}
    eq({words: named(report, "lacking", words) for words in wanted}, {key: [name] for key, name in wanted.items()})
    move.run("--no-messages", "--with-links")
    moved = move.new.api.get(f"/definitions/{vhost}")
    eq(([policy["definition"] for policy in moved["policies"]], moved["parameters"]), ([{"max-length": 9}], []))
    eq(moved["queues"][0]["arguments"].keys() - {"x-queue-type"}, {"x-fair-by"})


@check
def an_export_leaves_out_shovels_whose_consumer_arguments_rabbitmq_refuses():
    move = Move("export-to", ours, remote)
    old, first = move.old, {"x-stream-offset": "first"}
    amqp091 = {"src_queue": old.queue("in", x_queue_type="stream")}
    amqp10 = {"src_protocol": "amqp10", "src_address": "/queues/in"}
    shovels = {"plain": (amqp091, first | {"x-priority": 1}), "amqp10": (amqp10, first),
               "filtered": (amqp091, first | {"x-stream-filter": "a"})}
    for name, (source, arguments) in shovels.items():
        old.set("shovel", name, src_uri=old.uri, src_consumer_args=arguments, dest_uri=old.uri, dest_queue="out",
                **source)
    refused = {"rabbitmq3": ["amqp10", "filtered"], "rabbitmq4": ["amqp10"]}.get(TARGET, [])
    eq(named(move.report(), "lacking", "these shovels are left out") or [], refused)
    move.run("--no-messages", "--with-links")
    eq(move.new.names("parameters/shovel"), sorted(shovels.keys() - refused))
    for site in move.new, old:
        site.api.delete(f"/vhosts/{site.vhost}")


@check
def a_shorter_retention_is_named():
    move = Move("import-from", ours, remote)
    for name in "aged", "same", "small":
        move.old.queue(name, x_queue_type="stream", x_max_age="7D")
    move.new.queue("aged", x_queue_type="stream", x_max_age="1h")
    policy = {"pattern": "small", "apply-to": "streams", "definition": {"max-length-bytes": 10**6}}
    move.new.api.put(f"/policies/{move.new.vhost}/p", policy)
    eq(named(move.report(), "limits", "another retention"), ["aged", "small"])


@check
def extensions_for_consumers_and_deletions_are_named_on_the_way_back():
    move = Move("export-to", ours, remote)
    old, tracking = move.old, "x-stream-automatic-offset-tracking"
    old.queue("saved", x_dead_letter_on_delete=True)
    old.queue("events", x_queue_type="stream")
    old.api.put(f"/policies/{old.vhost}/tame", {"pattern": "a", "definition": {"max-prefetch": 9}})
    old.ch.rpc("basic.qos", prefetch_count=1)
    old.ch.consume("events", "billing", arguments={tracking: True})
    report = move.report()
    for words, name in ("x-dead-letter-on-delete", "saved"), ("max-prefetch", "tame"), (tracking, "events"):
        eq(named(report, "lacking", words), [name])


@check
def a_full_import_names_whom_it_replaces_and_undoes_no_revocation():
    def user(name, *tags):
        return {"name": name, "password_hash": "", "tags": list(tags)}

    def tags():
        return {row["name"]: row["tags"] for row in api.get("/users") if row["name"] in names}

    def permitted():
        return sorted(row["user"] for row in api.get("/vhosts/%2F/permissions") if row["user"] in names)

    names = "boss", "gone", "narrowed", "retagged", "both"
    everything = {"vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}
    definitions = {"users": [user(name) for name in names],
                   "permissions": [{"user": name, **everything} for name in names]}
    words = import_from_mock({"definitions": definitions})
    with start_with_plugins() as own:
        api = Site(own).api
        api.put("/users/boss", {"password": "p", "tags": "administrator"})
        report = json.loads(ctl(own, *words, "--dry-run", "--formatter", "json", code=1))
        eq(named(report, "replaced", "lose that tag"), ["boss"])
        assert "lose that tag" in ctl(own, *words)

        for path in "/users/gone", "/permissions/%2F/narrowed":
            api.delete(path)
        for name in "retagged", "both":
            api.put(f"/users/{name}", {"password": "new", "tags": "monitoring"})
        definitions["users"][-1] = user("both", "management")
        said = ctl(own, *words)
        assert "stay so" in said and "are replaced by those of the old one" in said, said
        eq(tags(), {"boss": [], "narrowed": [], "retagged": ["monitoring"], "both": ["management"]})
        eq(permitted(), ["boss", "both", "retagged"])

        assert "are imported again" in ctl(own, *words, "--no-messages")
        eq((tags()["retagged"], permitted()), ([], sorted(names)))

        # What both brokers have got since then counts as imported.
        definitions["topic_permissions"] = [{"user": "both", "vhost": "/", "exchange": "x", "write": "", "read": ""}]
        api.put("/topic-permissions/%2F/both", {"exchange": "x", "write": "", "read": ""})
        ctl(own, *words, "--no-definitions")
        api.delete("/topic-permissions/%2F/both")
        del definitions["users"][0], definitions["permissions"][0]
        report = json.loads(ctl(own, *words, "--dry-run", "--formatter", "json", code=1))
        eq(named(report, "stays", "stay so"), ["both"])
        eq(named(report, "changes", "the new one still has them"), ["boss", "boss"])

        definitions["policies"] = [{"vhost": "/", "name": "cap", "pattern": "x", "definition": {"max-length": 1}}]
        ctl(own, *words)
        api.delete("/policies/%2F/cap")
        assert "policies were deleted at the new broker, and are imported again" in ctl(own, *words)
        definitions["policies"] = []
        assert "policies were deleted at the old broker" in ctl(own, *words, "--no-definitions")


@only("tokkimq")
def what_was_revoked_since_the_move_in_is_named_on_the_way_back():
    def warned(command, part, words):
        report = json.loads(ctl(own, command, *address, "--dry-run", "--formatter", "json", code=1))
        return named(report, part, words)

    with start_with_plugins() as own, start_with_plugins() as other:
        here, there = Site(own).api, Site(other).api
        for user in "mover", "fired", "narrowed", "kept":
            there.put(f"/users/{user}", {"password": "p", "tags": "administrator,impersonator"})
            there.put(f"/permissions/%2F/{user}", dict.fromkeys(("configure", "write", "read"), ".*"))
        address = f"amqp://mover:p@127.0.0.1:{other.port}", "--management", f"http://127.0.0.1:{other.http_port()}"
        ctl(own, "import-from", *address, "--no-messages")
        there.put("/users/never-moved", {"password": "p", "tags": ""})
        for path in "/users/fired", "/permissions/%2F/narrowed":
            here.delete(path)
        here.put("/users/mover", {"password": "new", "tags": "administrator"})
        revoked = ["fired", "fired", "narrowed"]
        for _ in "the first export", "a later one":
            eq(warned("export-to", "changes", "the new one still has them"), revoked)
            ctl(own, "export-to", *address)
        eq(warned("import-from", "replaced", "are imported again"), revoked)


@check
def the_check_of_the_configuration_names_lacking_plugins():
    names = "rabbitmq_udp_exchange,rabbitmq_top,rabbitmq_shovel"
    with open(os.path.join(ours.directory, "other_plugins"), "w") as file:
        file.write(f"[{names}].")
    for variable in {"RABBITMQ_ENABLED_PLUGINS_FILE": file.name}, {"RABBITMQ_ENABLED_PLUGINS": names}:
        command = [ours.binary, "--check-config", "--data-dir", no_node.data, "--port", "0"]
        said = subprocess.run(command, env=os.environ | variable, capture_output=True, text=True).stdout.splitlines()
        eq([name in said for name in names.split(",")], [True, True, False])


@check
def all_stop_cleanly():
    eq(ours.stop() + remote.stop(), [])


main()
