# SPDX-License-Identifier: Apache-2.0
# Every GET route and listing command gives one answer on all nodes, or names the node that it lacks. timeout: 180
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import metrics
from broker import SLOW
from harness import check, eq, main, until
from management import Api
from replicated import QUORUM, three_nodes

nodes = a, b, c = three_nodes("--management-port=0")
apis = [Api(node.http_port()) for node in nodes]
channels = [node.connect().channel() for node in nodes]
CAP = {"pattern": "^on-", "definition": {"max-length": 2}, "apply-to": "queues"}

# These routes describe the node that is asked, or have no stable answer.
OF_ONE_NODE = r"/(config/|plugins|backup|health/checks/(port|protocol)-listener|auth/|aliveness-test|audit)"
# These members change between two requests.
MOVING = r"(?<!consumer)(?<!channel)_details$|^seconds_|_seconds$|_since$|_per_second$"
# A name in a path, by the segment before it.
NAMES = {
    "queues": "on-a",
    "q": "on-a",
    "quorum": "quorum",
    "stream": "stream",
    "exchanges": "amq.fanout",
    "e": "amq.fanout",
    **dict.fromkeys(("users", "username", "permissions", "user-limits"), "guest"),
    **dict.fromkeys(("nodes", "node"), b.name),
    "vhosts": "/",
}


def stable(value):
    if isinstance(value, dict):
        return {key: stable(one) for key, one in value.items() if not re.search(MOVING, key)}
    if isinstance(value, list):
        return sorted(map(stable, value), key=lambda one: json.dumps(one, sort_keys=True))
    return value


def fill_path(route):
    parts, subject = route.split("/"), ""
    for i, part in enumerate(parts):
        if part.startswith("{"):
            parts[i] = quote("/" if part == "{vhost}" else NAMES.get(subject, "none"), safe="")
        else:
            subject = part
    return "/".join(parts)


def read(api, path):
    status, headers, body = api.send("GET", path)
    answer = stable(json.loads(body)) if body and "json" in headers["Content-Type"] else body
    if path == "/overview":
        del answer["node"]
    if path.startswith("/nodes"):  # Asking a node changes its figures.
        answer = sorted((row.get("name"), sorted(row)) for row in (answer if isinstance(answer, list) else [answer]))
    return status, answer


def await_same(questions, ask, askers):
    """Figures may be between two samples, so a question whose answers differ is asked again. Returns the answers."""
    answers, differing = {}, list(questions)

    def agree():
        answers.update({question: [ask(asker, question) for asker in askers] for question in differing})
        differing[:] = [question for question in differing if answers[question].count(answers[question][0]) < 3]
        return not differing

    try:
        agree()
        until(agree, "the same answers")
    except AssertionError:
        raise AssertionError("\n".join(f"{question}: {answers[question]}" for question in differing)) from None
    return [answers[question][0] for question in questions]


@check
def clients_of_other_nodes_have_all_fields():
    for node, channel in zip(nodes, channels):
        channel.bind(channel.queue(f"on-{node.name[0]}", durable=True, exclusive=False), "amq.fanout")
    a.declare("single", {"x-single-active-consumer": True})
    for node, channel in zip(nodes, channels):
        channel.rpc("confirm.select")
        for _ in range(4):
            channel.publish("amq.fanout")
        channel.confirms(4)
        channel.rpc("basic.qos", prefetch_count=3)
        channel.consume("on-a", node.name[0])
        channel.deliveries(3)
    channels[1].consume("single", "first")
    channels[2].consume("single", "second")
    for api in apis:
        queue = api.get("/queues/%2F/on-a")
        listed = {row["consumer_tag"]: row for row in api.get("/consumers")}
        for rows in queue["consumer_details"], [listed[tag] for tag in "abc"]:
            found = [(row["messages_unacknowledged"], row["held_back_by"], row["exclusive"]) for row in rows]
            eq(found, [(3, "prefetch used up", False)] * 3)
            assert not any(None in row.values() for row in rows), rows
        eq([pair["stats"]["deliver"] for pair in queue["deliveries"]], [3] * 3)
        eq([listed[tag]["activity_status"] for tag in ("first", "second")], ["single_active", "waiting"])
        eq(api.get("/queues/%2F/single")["single_active_consumer_tag"], "first")
        until(lambda: len(api.get("/queues/%2F/on-a")["publishers"]) == 3, "the publishers of the queue")
        eq(len(api.get("/exchanges/%2F/amq.fanout")["incoming"]), 3)


@check
def an_exclusive_consumer_of_another_node_has_its_pid():
    a.declare("alone")
    channels[1].consume("alone", "only", exclusive=True)
    (pid,) = re.findall(r"^alone\t(<.+>)$", c.ctl("list_consumers", "queue_name", "channel_pid"), re.M)
    assert f"alone\t{pid}" in c.ctl("list_queues", "name", "exclusive_consumer_pid").splitlines()
    channels[1].rpc("basic.cancel", consumer_tag="only")
    channels[1].rpc("queue.delete", queue="alone")


@check
def counts_before_a_loss_are_of_all_nodes():
    with b.visit() as channel:
        channel.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "direct"})
        channel.rpc("confirm.select")
        channel.publish("later", "", b"", {"headers": {"x-delay": 3600000}})
        channel.publish("", "on-b", b"", {"headers": {"x-opt-delivery-time": int(time.time() + 3600) * 1000}})
        channel.confirms(2)
    for api in apis:
        preview = api.post("/policies/%2F/preview", CAP)
        eq((preview["queue_count"], preview["messages_dropped"]), (3, 21))
        eq({row["name"]: row["messages"] for row in preview["matches"]}, {"on-a": 12, "on-b": 13, "on-c": 12})
        eq(api.get("/vhosts/%2F/contents"), {"queues": 4, "messages": 38})


@check
def a_finding_is_told_everywhere():
    # A node that was slow to start after its join counts as down for one more round.
    until(lambda: c.tool("findings", "--critical", tool="rabbitmq-diagnostics")[0] == 0, "no critical finding")
    eq(c.tool("enable", "rabbitmq_event_exchange", tool="rabbitmq-plugins")[0], 0)
    events = channels[2].queue()
    channels[2].bind(events, "amq.rabbitmq.event", "finding.began")
    a.declare("full", {"x-max-length": 0})

    def event():
        channels[1].publish("", "full")
        message = channels[2].get(events)
        return message and "queue_dropping" in str(message.props["headers"]["kind"])

    until(event, "the event", 30 * SLOW)
    (finding,) = apis[1].get("/findings/%2F?object=full")
    eq([finding[key] for key in ("cause", "severity", "node")], ["length_limit", "critical", a.name])
    code, out, _ = c.tool("findings", "--critical", tool="rabbitmq-diagnostics")
    assert code == 69 and "full drops messages at the length limit" in out, (code, out)
    series = 'tokkimq_findings{kind="queue_dropping",severity="critical"}'
    eq([metrics.read(port=node.http_port("metrics"))[series] for node in nodes], [1, 0, 0])
    eq(list(apis[1].get("/queues/%2F/full")["messages_discarded"]), ["maxlen"])
    apis[1].put("/users/tenant", {"password": "secret", "tags": "management"})
    eq(apis[1].as_user("tenant", "secret").get("/findings"), [])


@check
def every_get_route():
    b.declare("quorum", QUORUM)
    b.declare("stream", {"x-queue-type": "stream"})
    consumer = next(row for row in apis[0].get("/consumers") if row["consumer_tag"] == "b")["channel_details"]
    NAMES.update(connections=consumer["connection_name"], channels=consumer["name"])
    routes = re.findall(r"<code>GET /api(/[^<]*)", apis[0].send("GET", "/index.html")[2].decode())
    paths = [fill_path(route) for route in routes if not re.match(OF_ONE_NODE, route)]
    statuses = [status for status, _ in await_same(paths, read, apis)]
    assert statuses.count(200) > 80, list(zip(paths, statuses))


@check
def readers_of_replicas_count():
    until(lambda: all(row["synchronised"] for row in apis[1].get("/queues/%2F/stream/replicas")), "the replicas")
    b.publish("stream", b"")
    for node in nodes:
        channels.append(reader := node.connect().channel())
        reader.rpc("basic.qos", prefetch_count=1)
        reader.consume("stream", "reader", arguments={"x-stream-offset": "first"})
        reader.delivery()

    def figures(api):
        query = "?msg_rates_age=5&msg_rates_incr=1&lengths_age=9&lengths_incr=1"
        rows = [api.get("/queues/%2F/stream" + query), *api.get(f"/queues{query}&page=1&name=stream")["items"]]
        return [
            (row["consumers"], sum(row["readers"].values()), row.get("message_stats", {}).get("deliver"))
            for row in rows
        ]

    for api in apis:
        until(lambda: figures(api) == [(3, 3, 3)] * 2, "all readers in the stream's row")
    total = len(apis[0].get("/consumers"))
    until(lambda: apis[0].get("/overview")["object_totals"]["consumers"] == total, "the total of consumers")
    assert "stream\t3" in c.ctl("list_queues", "name", "consumers").splitlines()

    def series(name):
        key = f'rabbitmq_queue_{name}{{vhost="/",queue="stream"}}'
        pages = [metrics.read("/metrics/per-object", node.http_port("metrics")) for node in nodes]
        return [page[key] for page in pages if key in page]

    for name in "consumers", "messages_delivered_ack_total":
        until(lambda: sum(series(name)) == 3, f"all readers in the metric {name}")
    until(lambda: series("messages") == [1], "the length, from the leader alone")


@check
def every_listing_command():
    commands = sorted(set(re.findall(r"^ +(list_\w+)", a.ctl("help"), re.M)) - {"list_node_auth_attempt_stats"})
    assert len(commands) > 15, commands

    def listing(node, command):
        code, out, _ = node.tool("-q", command, *["guest"] * bool(re.match("list_user_.*permissions", command)))
        return code, sorted(out.splitlines())

    await_same(commands, listing, nodes)


@check
def a_deleted_queue_has_one_row():
    def copies(api):
        return [(row["node"], row["messages"]) for row in api.get("/deleted-queues/%2F/copied")]

    b.declare("copied", QUORUM)
    b.publish("copied", b"m")
    apis[1].delete("/queues/%2F/copied")
    until(lambda: copies(apis[0]) == copies(apis[1]) == copies(apis[2]) != [], "one row on all nodes")
    eq([messages for _, messages in copies(apis[0])], [1])


@check
def an_undelete_names_an_older_queue_of_another_node():
    for node, api in zip(nodes, apis[:2]):
        node.declare("twice")
        node.publish("twice", b"m")
        api.delete("/queues/%2F/twice")
    code, _, said = c.tool("undelete_queue", "twice")
    assert code == 0 and "an older queue" in said, (code, said)


@check
def an_event_names_who_deleted_a_queue():
    eq(a.tool("enable", "rabbitmq_event_exchange", tool="rabbitmq-plugins")[0], 0)
    events = channels[0].queue()
    channels[0].bind(events, "amq.rabbitmq.event", "queue.deleted")
    for kind in "classic", "quorum":
        for api in apis[:2]:
            a.declare(f"doomed-{kind}", {"x-queue-type": kind})
            api.delete(f"/queues/%2F/doomed-{kind}")
            headers = until(lambda: channels[0].get(events), "the event").props["headers"]
            eq([headers["name"], headers["user_who_performed_action"]], [f"doomed-{kind}", "guest"])
    channels[0].rpc("queue.delete", queue=events)


@check
def a_node_that_hangs_is_named():
    api, paths = apis[1], ["/overview", "/queues", "/queues/%2F/on-a", "/queues/%2F/on-c", "/consumers", "/nodes"]
    paths.append(f"/nodes/{c.name}")
    c.freeze()
    try:
        # All requests begin before the link to the node times out.
        with ThreadPoolExecutor(16) as pool:
            command = pool.submit(b.tool, "list_queues")
            preview = pool.submit(api.post, "/policies/%2F/preview", CAP)
            contents = pool.submit(api.get, "/vhosts/%2F/contents")
            memory = pool.submit(api.get, f"/nodes/{c.name}/memory", 404)
            answers = dict(zip(paths, pool.map(lambda path: api.send("GET", path), paths)))
    finally:
        c.thaw()
    for path, (status, headers, _) in answers.items():
        assert status == 200 and c.name in headers["X-Missing-Nodes"], (path, status, headers.items())
    eq(["messages" in row for row in json.loads(answers["/queues"][2]) if row["name"] == "on-c"], [False])
    eq(json.loads(answers[f"/nodes/{c.name}"][2])["running"], False)
    eq(memory.result()["missing_nodes"], [c.name])
    eq((preview.result()["queue_count"], preview.result()["messages_dropped"]), (3, None))
    assert contents.result()["messages"] is None and c.name in contents.result()["missing_nodes"]
    assert c.name in command.result()[2], command.result()


main()
