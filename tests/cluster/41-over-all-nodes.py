# SPDX-License-Identifier: Apache-2.0
# Limits and statistics count the clients of all nodes, and users of other backends reach the queues of all nodes.
import re
import tempfile
from concurrent.futures import ThreadPoolExecutor

from cluster import Node
from login_service import LoginService
from management import Api
from wire import Closed
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")


forbidden = {"secret", "amq.fanout"}


def rules(kind, fields):
    if kind == "user":
        return "allow management" if fields["password"] == "outside" else "deny"
    return "deny" if fields.get("name") in forbidden or fields["vhost"] != "/" else "allow"


# Only node a knows the backend.
conf = tempfile.NamedTemporaryFile("w", suffix=".conf")
conf.write(f"auth_backends.1 = internal\nauth_backends.2 = http\n{LoginService(rules).settings()}")
conf.flush()
a = Node("a", options=["--management-port", "0", "--config", conf.name])
b = Node("b", options=["--management-port", "0"])
b.join(a)
until(lambda: b"node is linked" in a.log() and b"node is linked" in b.log(), "the links")
api = Api(a.http_port())


def new_tenant(name):
    """A vhost and its user. Returns the arguments of connect."""
    api.put(f"/vhosts/{name}")
    api.put(f"/users/{name}", {"password": "inside", "tags": "management"})
    api.put(f"/permissions/{name}/{name}", {"configure": ".*", "write": ".*", "read": ".*"})
    return {"vhost": name, "user": name, "password": "inside"}


def refusal(node, tenant):
    """Why a connection with one channel is refused; "" when it is not."""
    try:
        connect(port=node.port, **tenant).channel().c.end()
    except Closed as closed:
        return str(closed)
    return ""


@check
def figures_are_the_clusters():
    tenant = new_tenant("shop")
    stranger = connect(port=b.port).channel()
    stranger.publish("", stranger.queue())
    channels = [connect(port=node.port, **tenant).channel() for node in (a, b)]
    for channel in channels:
        channel.bind(channel.queue(), "amq.fanout")
        channel.consume(channel.queue())
    for channel in channels:
        for _ in range(5):
            channel.publish("amq.fanout")

    def figures(of):
        overview, vhost = of.get("/overview"), next(row for row in of.get("/vhosts") if row["name"] == "shop")
        totals = [overview["object_totals"][key] for key in ("connections", "channels", "queues", "consumers")]
        exchange = of.get("/exchanges/shop/amq.fanout").get("message_stats", {})
        return (*totals, overview["message_stats"].get("publish"), overview["queue_totals"].get("messages"),
                vhost.get("messages"), exchange.get("publish_in"), exchange.get("publish_out"))

    for node in a, b:
        of_node = Api(node.http_port())
        until(lambda: figures(of_node) == (3, 3, 5, 2, 11, 21, 20, 10, 20), "the figures of both nodes")
        eq(figures(of_node.as_user("shop", "inside")), (2, 2, 4, 2, 10, 20, 20, 10, 20))
        eq({row["node"] for row in of_node.get("/overview")["listeners"]}, {a.name, b.name})
    path = "/vhosts/shop?lengths_age=60&lengths_incr=5"
    until(lambda: api.get(path)["messages_details"]["samples"][0]["sample"] == 20, "a sample of both nodes")
    api.get("/cluster/totals", status=404)


@check
def consumers_and_views_of_queues_elsewhere():
    tenant = new_tenant("mill")
    here, there = (connect(port=node.port, **tenant).channel() for node in (a, b))
    there.publish("", there.queue("waits"))
    eq(there.count("waits"), 1)
    here.consume(there.queue("served", exclusive=False), "far_tag")
    for node in a, b:
        user = Api(node.http_port()).as_user("mill", "inside")
        assert "far_tag" in node.ctl("list_consumers", "-p", "mill")
        for rows in user.get("/consumers"), user.get("/queues/mill/served")["consumer_details"]:
            eq([(row["queue"]["name"], row["consumer_tag"], row["active"]) for row in rows], [("served", "far_tag", True)])
        page = user.get("/queues?page=1&view=no-consumers&columns=name")
        eq((page["items"], page["views"]["all"], page["views"]["no-consumers"]), ([{"name": "waits"}], 2, 1))


@check
def the_tool_purges_and_deletes_an_exclusive_queue_and_http_does_not():
    with b.visit() as channel:
        for node in a, b:
            for name in "private", "":
                queue = channel.rpc("queue.declare", queue=name, exclusive=True).queue
                channel.publish("", queue, "backlog")
                until(lambda: f"{queue}\t1" in node.ctl("list_queues", "name", "messages"), "the queue")
                assert "exclusive access" in api.delete(f"/queues/%2F/{queue}/contents", 400)["reason"]
                node.ctl("purge_queue", queue)
                eq(channel.get(queue), None)
                channel.consume(queue)
                assert "exclusive access" in api.delete(f"/queues/%2F/{queue}", 400)["reason"]
                node.ctl("delete_queue", queue)
                channel.wait("basic.cancel")
                assert queue not in b.ctl("list_queues", "name")


@check
def limits_count_all_nodes():
    for name, path, text in [
        ("one", "/vhost-limits/one/max-connections", "connection limit (1) is reached"),
        ("two", "/user-limits/two/max-connections", "user connection limit (1) is reached"),
        ("three", "/user-limits/three/max-channels", "maximum allowed user limit of (1)"),
    ]:
        tenant = new_tenant(name)
        api.put(path, {"value": 1})
        first = connect(port=a.port, **tenant).channel()
        until(lambda: text in refusal(b, tenant), text)
        first.c.end()
        until(lambda: not refusal(b, tenant), "room at the other node")


@check
def a_user_of_another_backend():
    channel = connect(port=b.port).channel()
    for name in "open", "secret", "copies":
        channel.publish("", channel.queue(name, exclusive=False), name)
        eq(channel.count(name), 1)
    order = {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
    for name in "carol", "guest":  # the internal guest may do everything
        user = api.as_user(name, "outside")
        eq(user.get("/queues/%2F/open")["node"], b.name)
        eq([message["payload"] for message in user.post("/queues/%2F/open/get", order)], ["open"])
        user.get("/queues/%2F/open/browse", status=200)
        for trick in "", "?caller=tool":
            status, _, text = user.send("POST", "/queues/%2F/secret/get" + trick, order)
            assert status in (400, 401, 403) and "refused" in str(text), (status, text)
    status, _, text = user.send("POST", "/queues/%2F/open/jobs", {"action": "copy", "destination": {"exchange": "amq.fanout", "routing_key": ""}})
    assert status in (400, 401, 403) and "refused" in str(text), (status, text)
    job = user.post("/queues/%2F/open/jobs", {"action": "copy", "destination": "copies"})
    until(lambda: user.get(f"/jobs/{job['id']}")["state"] == "done", "the end of the job")
    eq(channel.count("copies"), 2)


@check
def a_job_on_another_node_ends_with_its_user_or_permission():
    new_tenant("leaver")
    api.put("/permissions/%2F/leaver", {"configure": ".*", "write": ".*", "read": ".*"})
    leaver, carol = api.as_user("leaver", "inside"), api.as_user("carol", "outside")
    channel = connect(port=b.port).channel()
    for name in "slow", "letters", "back":
        channel.queue(name, exclusive=False)
    for _ in range(3000):
        channel.publish("", "slow", "m")
    for exchange in "amq.fanout", "amq.direct":
        death = {"queue": "back", "exchange": exchange, "routing-keys": ["k"]}
        channel.publish("", "letters", exchange, {"headers": {"x-first-death-queue": "back", "x-death": [death]}})
    until(lambda: channel.count("letters") == 2 and channel.count("slow") == 3000, "the messages")
    jobs = [user.post("/queues/%2F/slow/jobs", {"action": "delete", "rate": 1}) for user in (leaver, carol)]
    jobs.append(carol.post("/queues/%2F/letters/return-dead-letters", {}))
    forbidden.add("slow")
    api.delete("/users/leaver")
    for job, reason in zip(jobs, ["was deleted", "read access to queue 'slow'", "exchange 'amq.fanout'"]):
        until(lambda: api.get(f"/jobs/{job['id']}")["state"] != "running", "the end of the job", 45)
        assert reason in api.get(f"/jobs/{job['id']}")["reason"], api.get("/jobs")
    eq(channel.drain("back"), ["amq.direct"])
    new_tenant("leaver")
    api.put("/permissions/%2F/leaver", {"configure": ".*", "write": ".*", "read": ".*"})
    eq({job["started_by"] for job in leaver.get("/jobs") if job["queue"] == "slow"}, {"carol"})


@check
def a_node_that_is_gone_does_not_count():
    tenant = new_tenant("last")
    api.put("/vhost-limits/last/max-connections", {"value": 1})
    first = connect(port=b.port, **tenant)
    a.declare("source")
    a.publish("source", b"stays")
    b.declare("down")
    Api(b.http_port()).post("/bindings/%2F/e/amq.direct/q/down", {"routing_key": "source"}, 201)
    eq(a.halt(), [])
    a.start()
    until(lambda: "limit" in refusal(a, tenant), "the count of the other node")
    b.kill()
    until(lambda: not refusal(a, tenant), "room")
    first.close()
    eq(Api(a.http_port()).get("/nodes?columns=running"), [{"running": True}, {"running": False}])


@check
def a_move_to_a_queue_that_is_down_fails():
    code, _, said = a.tool("move_messages", "source", "down")
    assert code == 69 and "queue 'down' is unavailable" in said, (code, said)
    eq(a.ctl("list_jobs", "-s", "state", "messages_done", "messages_left").split(), ["failed", "0", "1"])


@check
def so_does_a_move_through_an_exchange():
    code, _, said = a.tool("move_messages", "source", "amq.direct", "--to-exchange")
    eq(a.ctl("list_jobs", "-s", "state", "messages_done", "messages_left").split(), ["failed", "0", "1"] * 2)
    assert code == 69 and "queue 'down' is unavailable" in said, (code, said)


@check
def a_queue_that_is_down_is_not_taken_for_deleted():
    eq((a.tool("delete_queue", "down")[0], a.tool("delete_queue", "absent")[0]), (69, 64))


@check
def findings_fail_as_soon_as_a_node_hangs():
    def findings():
        return a.tool("findings", "--critical", tool="rabbitmq-diagnostics")

    b.start()
    until(lambda: findings()[0] == 0, "no critical finding", 60)
    b.freeze()
    try:
        code, out, said = findings()
    finally:
        b.thaw()
    assert code == 69 and "no findings" not in out, (code, out, said)


@check
def a_move_outlives_the_node_that_was_asked():
    def states():
        return a.ctl("list_jobs", "-s", "state").split()

    a.declare("moved")
    a.declare("slow")
    with a.visit() as ch:
        for _ in range(1000):
            ch.publish("", "slow", "")
        until(lambda: ch.count("slow") == 1000, "the messages")
    until(lambda: "1000" in b.ctl("list_queues", "messages"), "the link")
    with ThreadPoolExecutor() as pool:
        move = pool.submit(b.tool, "move_messages", "slow", "moved", "--rate", "2")
        # By the third message, the tool has long had the number of its job.
        with a.visit() as ch:
            until(lambda: ch.count("moved") >= 3, "the job")
        b.kill()
        code, _, said = move.result()
    assert code == 69 and "It goes on" in said and "still in the queue" not in said, (code, said)
    assert "running" in states()
    a.ctl("stop_job", re.search(r"stop_job (\d+)", said)[1])
    until(lambda: "running" not in states(), "the end of the job")


main()
