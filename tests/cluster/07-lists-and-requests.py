# SPDX-License-Identifier: Apache-2.0
# Tools and the HTTP API of any node show what all nodes have, and change what is on another one.
from urllib.parse import quote

from cluster import Node
from management import Api
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b = (Node(name, options=["--management-port", "0"]) for name in "ab")
b.join(a)
until(lambda: b"node is linked" in a.log() and b"node is linked" in b.log(), "the links")


def api(node):
    return Api(node.http_port())


def open_channel(node):
    return connect(port=node.port).channel()


channels = {node: open_channel(node) for node in (a, b)}
for node, channel in channels.items():
    channel.queue(f"of_{node.name[0]}", durable=True, exclusive=False)
    channel.publish("", f"of_{node.name[0]}", node.name)
channels[b].rpc("basic.consume", queue="of_b", consumer_tag="tag_b", no_ack=False)


@check
def queues():
    for node in a, b:
        lines = sorted(node.ctl("-s", "list_queues", "name", "messages").split("\n"))
        eq([line for line in lines if line], ["of_a\t1", "of_b\t1"])
        eq([(row["name"], row["node"]) for row in api(node).get("/queues")], [("of_a", a.name), ("of_b", b.name)])
        page = api(node).get("/queues?page=2&page_size=1&sort=name&columns=name")
        eq((page["items"], page["total_count"]), ([{"name": "of_b"}], 2))
        eq(api(node).get("/queues/%2F/of_b")["node"], b.name)
        eq(api(node).get("/queues/%2F/of_b?columns=node"), {"node": b.name})
        eq(api(node).get(f"/nodes/{b.name}?columns=running"), {"running": True})


@check
def messages():
    got = api(b).post("/queues/%2F/of_a/get", {"count": 5, "ackmode": "ack_requeue_true", "encoding": "auto"})
    eq([message["payload"] for message in got], [a.name])
    api(b).get("/queues/%2F/nothing/browse", status=404)


@check
def nodes_connections_and_consumers():
    for node in a, b:
        eq([row["name"] for row in api(node).get("/nodes?sort=name")], sorted([a.name, b.name]))
        eq(api(node).get(f"/nodes/{b.name}")["name"], b.name)
        eq({row["node"] for row in api(node).get("/connections")}, {a.name, b.name})
        assert "tag_b" in node.ctl("list_consumers")


@check
def publishers_of_another_node():
    def users(path):
        return [row["channel_details"]["node"] for row in api(a).get(path + "/publishers") if "possible" not in row]

    until(lambda: users("/queues/%2F/of_b") == [b.name], "the publisher of a queue")
    until(lambda: sorted(users("/exchanges/%2F/amq.default")) == [a.name, b.name], "those of an exchange")


@check
def a_connection_of_another_node_is_closed():
    name = next(row["name"] for row in api(a).get("/connections") if row["node"] == b.name)
    eq(api(a).send("DELETE", "/connections/" + quote(name, safe=""), headers={"X-Reason": "점검 & 100%".encode()})[0], 204)
    until(lambda: "점검 & 100%".encode() in b.log(), "the reason")
    until(lambda: {row["node"] for row in api(a).get("/connections")} == {a.name}, "the end of the connection")


@check
def traces_of_two_nodes_have_queues_of_their_own():
    a.ctl("set_policy", "spread", "^amq", '{"queue-leader-locator": "balanced"}')
    for name in "one", "two", "three":  # so that b has the fewest
        a.declare(name, {"x-queue-leader-locator": "client-local"})
    queues = {}
    for node in a, b:
        api(node).put("/traces/%2F/both", {"format": "json", "pattern": "#"})
        queues[node] = api(node).get("/traces/%2F/both")["queue"]["name"]
    eq([api(a).get(f"/queues/%2F/{queues[node]}")["node"] for node in (a, b)], [a.name, b.name])
    api(a).delete("/traces/%2F/both")
    b.publish("one", b"traced")
    until(lambda: b'"one"' in api(b).send("GET", "/trace-files/both.log")[2], "the line in the file")
    api(b).delete("/traces/%2F/both")


@check
def who_sees_nothing_here_sees_nothing_there():
    a.ctl("add_user", "anna", "secret")
    a.ctl("set_user_tags", "anna", "management")
    anna = api(a).as_user("anna", "secret")
    eq(anna.get("/queues"), [])
    a.ctl("set_permissions", "anna", "", "", "")
    order = {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
    for queue in "of_a", "of_b":
        for trick in "", "?caller=tool", "?caller=user:ff:guest":
            status, _, text = anna.send("POST", f"/queues/%2F/{queue}/get{trick}", order)
            assert status in (400, 401, 403), (queue, trick, status, text)


@check
def only_the_connections_that_are_meant_are_closed():
    def running():
        lines = a.ctl("-s", "list_connections", "port", "state").splitlines()
        return [lines.count(f"{node.port}\trunning") for node in (a, b)]

    for options, closed, left in (
        (["--global"], 2, [[0, 2]]),
        (["--global", "--per-connection-delay=1"], 2, [[0, 2]]),
        (["--limit=3"], 3, [[0, 1], [1, 0]]),
        ([], 4, [[0, 0]]),
    ):
        a.ctl("close_all_connections", "start")
        clients = [node.connect() for node in (a, a, b, b)]
        eq(a.ctl("-q", "close_all_connections", *options, "why"), f"Closed {closed} connections\n", options)
        until(lambda: running() in left, f"{left} after {options}")
        for client in clients:
            client.close()


@check
def a_preview_names_the_queues_that_would_expire():
    b.declare("unused")
    assert "'unused' would be deleted" in a.tool("preview_policy", "p", "^unused", '{"expires": 1000}')[2]


@check
def the_queues_of_a_lost_node_are_unresponsive():
    def listed(*options):
        return set(a.ctl("-s", "list_unresponsive_queues", "--queue-timeout=30", *options).split()) & {"of_a", "of_b"}

    eq(listed(), set())
    b.power_off()
    until(lambda: listed() == {"of_b"}, "the queue of that node")
    eq(listed("--local"), set())
    assert "a missing node may still have" in a.tool("undelete_queue", "gone")[2]


main()
