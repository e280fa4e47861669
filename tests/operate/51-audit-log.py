# SPDX-License-Identifier: Apache-2.0
# The audit log tells who did what over each way in, keeps secrets out, and loses no record. timeout: 120
import contextlib
import json
import os
import pwd
import re
import socket
from urllib.parse import quote

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
from audited import Audited
from broker import TokkiMQ
from harness import PATIENCE, TOKKI, check, eq, main, skip, until
from management import Api
from wire import Closed, Connection

if not TOKKI:
    skip("RabbitMQ has no audit log")

syslog = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
syslog.bind(("127.0.0.1", 0))
syslog.settimeout(PATIENCE)
node = Audited(
    settings=f"log.audit.syslog = true\nlog.syslog.ip = 127.0.0.1\nlog.syslog.port = {syslog.getsockname()[1]}"
)
SECRET = "n0t-in-the-log"


def stomp():
    return stomp_client.Client(stomp_client.dial(node.ports["stomp"]))


def stream():
    return stream_client.Client(stomp_client.dial(node.ports["stream"])).greet()


def mqtt():
    return mqtt_wire.Client(node.ports["mqtt"])


def refuse_amqp(**login):
    with contextlib.suppress(Closed, AssertionError):
        node.connect(**login)
        raise RuntimeError(f"{login} came in")


@check
def a_record_has_all_fields_in_the_file_in_syslog_and_in_the_api():
    node.api.put("/users/ann", {"password": SECRET, "tags": "monitoring"})
    [record] = node.news()
    eq(json.loads(syslog.recv(9000).partition(b": ")[2]), record)
    eq(node.api.get("/audit?search=ANN+user.set"), {"records": [record], "missing_nodes": []})
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z", record.pop("time"))
    who = {"node": node.name, "user": "guest", "address": "127.0.0.1", "via": "HTTP"}
    what = {"action": "user.set", "vhost": "", "object": "ann", "details": {"status": "201", "tags": "monitoring"}}
    eq(record, {"seq": 1, **who, **what, "outcome": "done", "count": 1})
    node.ctl("change_password", "ann", SECRET)
    eq(node.actions("via", "user", "address"), [("user.set", "tool", pwd.getpwuid(os.getuid()).pw_name, "local")])


@check
def only_administrators_search_and_a_tenant_cannot_hide():
    tenant = node.add_user("tenant", "monitoring")
    node.news()
    tenant.get("/audit", 401)
    tenant.delete("/users/ann", 401)
    tenant.put("/queues/%2F/hidden?caller=tool")
    expected = [("user.delete", "tenant", "ann", "refused"), ("queue.declare", "tenant", "hidden", "done")]
    eq(node.actions("user", "object", "outcome"), expected)


@check
def reading_messages_and_secrets_is_recorded_without_them():
    node.declare("read")
    node.publish("read", SECRET.encode())
    upstream = {"value": {"uri": f"amqp://user:{SECRET}@127.0.0.1:{node.port}"}}
    node.api.get("/parameters")
    node.api.put("/parameters/federation-upstream/%2F/up", upstream)
    node.api.get("/parameters?hide_secrets=true")
    node.api.get("/parameters")
    node.api.get("/queues/%2F/read/browse")
    node.api.post("/queues/%2F/read/get", {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"})
    node.api.get("/definitions")
    node.api.get(f"/auth/hash_password/{SECRET}")
    expected = "queue.declare parameter.set parameter.read queue.browse queue.get definitions.export"
    eq(node.actions("outcome"), [(action, "done") for action in expected.split()])


@check
def the_end_of_a_job_has_its_number_of_messages():
    job = node.api.post("/queues/%2F/read/jobs", {"action": "delete"})["id"]
    until(lambda: node.api.get(f"/jobs/{job}")["state"] == "done", "the end of the job")
    records = {record["action"]: record for record in node.news()}  # A short job can end before its request.
    eq(sorted(records), ["job.end", "job.start"])
    details = {"id": str(job), "action": "delete", "state": "done", "messages": "1"}
    eq([records["job.end"][field] for field in ("user", "object", "details")], ["guest", "read", details])


@check
def a_name_is_recorded_without_the_line_breaks_that_were_dropped():
    node.api.put("/queues/%2F/two%0D%0Alines")
    node.api.put("/exchanges/%2F/one%0Aline")
    node.api.post("/bindings/%2F/e/one%0Aline/q/two%0Alines", {}, 201)
    node.api.delete("/queues/%2F/two%0Alines", 404)
    records = node.news()
    eq([record["object"] for record in records], ["twolines", "oneline", "twolines", "two\nlines"])
    eq(records[2]["details"]["source"], "oneline")


@check
def reading_the_hash_of_a_password_is_recorded():
    for path in "/users", "/users?page=1", "/users/ann", "/users/without-permissions", "/users?columns=password_hash":
        node.api.get(path)
        eq(node.actions("user"), [("user.read", "guest")], path)
    eq(node.api.get("/users/ann?hide_secrets=true")["password_hash"], "***")
    node.api.get("/users?columns=name")
    node.ctl("list_users")
    eq(node.news(), [])


@check
def amqp_0_9_1_records_what_is_durable_and_new():
    with node.visit() as channel:
        for _ in range(2):
            channel.queue("q", durable=True, exclusive=False)
            channel.exchange("x", durable=True)
            channel.bind("q", "x", "key", note=SECRET)
            channel.bind(channel.queue(), "x")
            channel.exchange("transient")
        channel.rpc("exchange.bind", destination="x", source="amq.topic")
        channel.rpc("confirm.select")
        channel.publish("x", "key", SECRET.encode())
        channel.confirms(1)
        channel.rpc("queue.purge", queue="q")
        for _ in range(2):
            channel.rpc("queue.unbind", queue="q", exchange="x", routing_key="key", arguments={"note": SECRET})
            channel.rpc("queue.delete", queue="q")
            channel.rpc("exchange.delete", exchange="x")
    records = node.news()
    expected = (
        "queue.declare exchange.declare queue.bind exchange.bind queue.purge queue.unbind queue.delete exchange.delete"
    )
    eq([record["action"] for record in records], expected.split())
    eq({(r["via"], r["user"], r["address"], r["vhost"]) for r in records}, {("AMQP 0-9-1", "guest", "127.0.0.1", "/")})
    eq([records[i]["details"] for i in (2, 4)], [{"source": "x", "routing_key": "key"}, {"messages": "1"}])


@check
def a_lack_of_permission_is_recorded():
    node.add_user("nobody", rights="")
    client = stream().authenticate().open()
    client.create("guarded")
    node.news()
    node.connect(user="nobody", password="nobody").channel().refused(
        403, re.compile("read access"), "queue.purge", queue="read"
    )
    stream().authenticate("nobody", "nobody").open().ask("delete", "guarded", code=stream_client.REFUSED)
    eq(node.actions("user", "outcome"), [(action, "nobody", "refused") for action in ("queue.purge", "queue.delete")])


@check
def the_other_protocols_are_recorded():
    def recorded(via, expected):
        records = node.news()
        eq([record["action"] for record in records], expected.split(), via)
        assert all(via in r["via"] and (r["user"], r["address"]) == ("guest", "127.0.0.1") for r in records), records

    session = amqp10_client.session_at(node)
    address = session.queue()
    session.request("DELETE", address + "/messages")
    session.request("DELETE", address)
    recorded("AMQP 1", "queue.declare queue.purge queue.delete")
    client = stomp().login()
    client.subscribe("/topic/t", durable="true", auto_delete="false")
    client.call("UNSUBSCRIBE", id="1", durable="true", auto_delete="false")
    recorded("STOMP", "queue.declare queue.bind queue.delete")
    client = mqtt().connect("device", clean=False, session_expiry=100)
    client.subscribe("t")
    client.disconnect()
    mqtt().connect("device").subscribe("t")
    recorded("MQTT", "queue.declare queue.bind queue.delete")
    client = stream().authenticate().open()
    client.ask("delete", client.create())
    client.ask("delete_super_stream", client.create_super_stream("ab"))
    recorded("stream", "queue.declare queue.delete super-stream.declare super-stream.delete")


@check
def the_broker_records_a_durable_queue_that_expires():
    node.declare("expires", {"x-expires": 1})
    until(lambda: node.api.send("GET", "/queues/%2F/expires")[0] == 404, "the queue's end")
    eq(sorted(node.actions("via")), [("queue.declare", "AMQP 0-9-1"), ("queue.delete", "broker")])


@check
def refused_logins_are_recorded_everywhere():
    refuse_amqp(user="u1", password=SECRET)
    refuse_amqp(user="ann", password=SECRET)  # she has no vhost
    eq(amqp10_client.Peer(node.port).sasl(response=f"\0u2\0{SECRET}".encode()).wait("outcome").code, 1)
    client = stomp()
    client.send("CONNECT", accept_version="1.2", login="u3", passcode=SECRET)
    client.wait("ERROR")
    mqtt().connect(login=("u4", SECRET), reason=0x86)
    stream().authenticate("u5", SECRET, code=stream_client.BAD_LOGIN)
    node.api.as_user("u6", SECRET).delete("/users/guest", 401)
    node.api.as_user(None, None).post("/login", f"username=u7&password={SECRET}".encode(), 401)
    node.api.as_user("nobody", "nobody").get("/overview", 401)
    records = node.news()
    eq({(r["action"], r["outcome"], r["address"]) for r in records}, {("login", "refused", "127.0.0.1")})
    ways = "u1 AMQP,ann AMQP,u2 AMQP,u3 STOMP,u4 MQTT,u5 stream,u6 HTTP,u7 HTTP,nobody HTTP"
    eq([f"{record['user']} {record['via'].split()[0]}" for record in records], ways.split(","))


@check
def names_stay_text():
    forged = 'a"}\n{"user":"boss","action":"x\\\u2028\x1b[2J\u202e한'
    node.api.put(f"/global-parameters/{quote(forged)}", {"value": 1})
    node.api.as_user(forged.replace(":", ""), "x").get("/overview", 401)
    eq(
        node.actions("object", "user"),
        [("global-parameter.set", forged, "guest"), ("login", "", forged.replace(":", ""))],
    )
    eq(len(node.api.get(f"/audit?search={quote(forged)}")["records"]), 1)
    name = "%01%FF%00" * 80
    node.api.send("POST", f"/bindings/{name}/e/{name}/q/{name}", {"routing_key": "\x01" * 9000})
    [record] = node.news()
    assert record["object"].startswith("\x01\ufffd\0") and record["object"].endswith("..."), record
    with open(node.file, encoding="utf-8") as file:
        assert not re.search("[\0-\t\v-\x1f\u2028\u202e]", file.read())


@check
def repeated_refusals_are_counted():
    tenant = node.api.as_user("tenant", "tenant")
    for i in range(100):
        tenant.delete("/vhosts/same", 401)
        node.api.as_user(f"stranger-{i}", "x").get("/overview", 401)
    records = []
    until(lambda: records.extend(node.news()) or sum(record["count"] for record in records) >= 200, "the counts")
    for action in "vhost.delete", "login":
        eq(sum(record["count"] for record in records if record["action"] == action), 100, action)
    assert any(record["count"] > 1 for record in records), records


@check
def a_guess_is_recorded_although_its_client_leaves():
    """From the sixth on, the answer to a wrong password waits."""

    def failures():
        return sum(row["auth_attempts_failed"] for row in node.api.get(f"/auth/attempts/{node.name}"))

    failed = failures()
    for i in range(9):
        connection = Connection(port=node.port)
        connection.start()
        connection.start_ok(user="guesser", password=f"{SECRET}{i}")
        until(lambda: failures() > failed + i, "the guess")
        connection.close()
    until(lambda: sum(r["count"] for r in node.records() if r["user"] == "guesser") == 9, "all guesses")


@check
def a_burst_is_not_thinned_out_and_hides_nothing_else():
    with node.visit() as channel:
        channel.rpc("exchange.delete", exchange=channel.exchange("own-earlier", durable=True))
    node.connect(user="tenant", password="tenant").channel().exchange("of-a-neighbour", durable=True)
    node.news()
    node.ctl("set_log_level", "none")
    with node.visit() as channel:
        for i in range(5000):
            channel.send("exchange.declare", exchange=f"burst-{i}", type="direct", durable=True, nowait=True)
        channel.queue()
    node.ctl("set_log_level", "info")
    eq(
        [name for action, name in node.actions("object") if action == "exchange.declare"],
        [f"burst-{i}" for i in range(5000)],
    )
    eq(
        [record["object"] for record in node.api.get("/audit?search=burst&limit=2")["records"]],
        ["burst-4999", "burst-4998"],
    )
    for search, count in ("definitions.export", 1), ("of-a-neighbour", 1), ("own-earlier+delete", 1), ("burst-0", 0):
        eq(len(node.api.get(f"/audit?search={search}")["records"]), count, search)


@check
def no_record_is_missing_or_has_a_secret():
    node.halt()
    records = node.records()
    eq([record["seq"] for record in records], list(range(1, len(records) + 1)))
    assert SECRET not in str(records), "a secret is in the audit log"
    assert b'"seq":' not in node.log(), "a record is in the main log"


@check
def without_settings_the_records_are_only_in_memory():
    with TokkiMQ() as broker:
        api = Api(broker.http_port())
        api.put("/vhosts/v")
        eq([record["action"] for record in api.get("/audit")["records"]], ["vhost.set"])
        until(lambda: b"management API request method=PUT" in broker.log(), "the usual line")
        assert b"vhost.set" not in broker.log()


main()
