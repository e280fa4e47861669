# SPDX-License-Identifier: Apache-2.0
# Delayed messages are browsed, deleted and delivered early, in a queue and in an exchange.
import json
import time

from beyond import BACKLOG, scenario
from harness import eq, until
from management import Api
from replicated import PERSISTENT, bodies, empty, fill, numbers

HOUR_MS = 3_600_000


def waiting(site, name, *options):
    return json.loads(site.ctl("browse_delayed", name, "--count", "9999", "--formatter", "json", *options))


def payloads(rows):
    return [row["payload"] for row in rows]


def are_due_in_an_hour(rows, since_s):
    assert all(since_s - 60 < (row["due_at"] - HOUR_MS) / 1000 < time.time() + 60 for row in rows), rows[0]


def declare_exchange(site, queue):
    ch = site.channel()
    ch.exchange(queue, "x-delayed-message", durable=True, auto_delete=False, arguments={"x-delayed-type": "topic"})
    ch.bind(queue, queue, "#")
    return queue


@scenario
def delayed_messages_of_a_queue(site):
    queue, began_s = site.declare({"x-delayed-retry-type": "all", "x-delayed-retry-min": HOUR_MS}), time.time()
    site.fill(queue, [b"retry", b"ready"])
    ch = site.channel()
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=True)
    ch.close()
    site.fill(queue, [b"early", b"stays"], **{"x-opt-delivery-delay": HOUR_MS, "x-opt-delivery-time": 1})
    site.fill(queue, BACKLOG[:-1], bulk="yes", **{"x-opt-delivery-delay": str(HOUR_MS)})
    rows = waiting(site, queue)
    eq(len(rows), 1503)
    are_due_in_an_hour(rows, began_s)
    eq(payloads(site.api.get(f"/queues/%2F/{queue}/browse")["messages"]), ["ready"])
    assert "1500 messages done" in site.ctl("delete_delayed", queue, "--filter", "header.bulk=yes")
    assert "2 messages done" in site.ctl("deliver_delayed", queue, "--filter", "body=r")
    yield
    until(lambda: payloads(waiting(site, queue)) == ["stays"], "only one delayed message")
    eq(payloads(site.api.get(f"/queues/%2F/{queue}/browse")["messages"]), ["early", "retry", "ready"])
    eq(sorted(bodies(empty(site.node, queue))), [b"early", b"ready", b"retry"])


@scenario
def delayed_messages_of_an_exchange(site):
    name, began_s = declare_exchange(site, site.declare()), time.time()
    eq(waiting(site, name, "--exchange"), [])
    fill(site.home, "key", numbers(0, 3), {**PERSISTENT, "headers": {"x-delay": HOUR_MS}}, name)
    assert "1 messages done" in site.ctl("delete_delayed", name, "--exchange", "--filter", "body=0")
    yield
    path = f"/exchanges/%2F/{name}/delayed"
    until(lambda: site.api.send("GET", path)[0] == 200, "the exchange's leader", 30)
    rows = waiting(site, name, "--exchange")
    eq(payloads(rows), ["1", "2"])
    are_due_in_an_hour(rows, began_s)
    site.api.post(path, {"action": "deliver-now", "positions": [rows[1]["position"]]})
    ch = site.channel()
    eq(until(lambda: ch.get(name), "the message").body, b"2")
    eq(payloads(waiting(site, name, "--exchange")), ["1"])


@scenario
def delayed_messages_need_permissions(site):
    name = declare_exchange(site, site.declare())
    fill(site.home, "key", [b"secret"], {"headers": {"x-delay": HOUR_MS}}, name)
    site.api.put(f"/users/{name}", {"password": "secret", "tags": "management"})
    tenant, path = Api(site.node.http_port(), user=name, password="secret"), f"/exchanges/%2F/{name}/delayed"
    for read, configure, browses, deletes in (("", ".*", 401, 401), (".*", "", 200, 401), (".*", ".*", 200, 201)):
        site.api.put(f"/permissions/%2F/{name}", {"configure": configure, "write": "", "read": read})
        tenant.get(f"/queues/%2F/{name}/delayed", browses)
        tenant.get(path, browses)
        tenant.post(path, {"action": "delete"}, deletes)
    until(lambda: not tenant.get(path)["messages"], "the deletion")
    site.api.put(f"/topic-permissions/%2F/{name}", {"exchange": name, "write": "", "read": "^own"})
    tenant.get(path, 401)
    site.api.post(path, {"action": "move"}, 400)
    site.api.get("/exchanges/%2F/amq.topic/delayed", 400)


@scenario
def delivery_delay_becomes_a_time(site):
    queue, ch, began_ms = site.declare(), site.channel(), int(time.time() * 1000)
    site.fill(queue, [b"soon"], **{"x-opt-delivery-delay": 50})
    headers = until(lambda: ch.get(queue), "the message").props["headers"]
    assert "x-opt-delivery-delay" not in headers and headers["x-opt-delivery-time"] >= began_ms + 49, headers


@scenario
def jobs_keep_a_message_delivered_early(site):
    moved, purged, target = (site.declare() for _ in range(3))
    for queue in moved, purged:
        site.fill(queue, [b"early", b"stays"], **{"x-opt-delivery-delay": HOUR_MS})
        site.ctl("deliver_delayed", queue, "--filter", "body=early")
    site.channel().rpc("queue.purge", queue=purged)
    yield
    for words, done in (["move_messages", moved, target], 1), (["copy_messages", moved, target], 0):
        code, out, error = site.node.tool(*words)
        assert code == 69 and f"{done} messages done, 1 left" in out and "are delayed" in error, (code, out, error)
    assert "0 messages done, 0 left" in site.ctl("delete_messages", moved, "--filter", "body=other")
    eq(payloads(waiting(site, moved)), ["stays"])
    site.expect(target, [b"early"])
    site.ctl("undelete_queue", purged)
    site.expect(purged, [b"early"])
    eq(payloads(waiting(site, purged)), ["stays"])


@scenario
def delayed_messages_push_out_no_new_ones(site):
    queue = site.declare({"x-max-length": 3})
    site.fill(queue, numbers(0, 5), **{"x-opt-delivery-delay": HOUR_MS})
    site.fill(queue, numbers(5, 9))
    until(lambda: site.api.get(f"/queues/%2F/{queue}")["messages_ready"] == 3, "the newest messages")
    site.expect(queue, numbers(6, 9))
    eq(len(waiting(site, queue)), 5)


@scenario
def delayed_messages_count_for_a_byte_limit_that_refuses(site):
    queue = site.declare({"x-max-length-bytes": 300_000, "x-overflow": "reject-publish"})

    def is_taken(size):
        channel = site.channel()
        channel.rpc("confirm.select")
        channel.publish("", queue, bytes(size), PERSISTENT)
        return channel.wait("basic.ack", "basic.nack").name == "basic.ack"

    site.fill(queue, [b"short" + bytes(495), b"long" + bytes(1496)] * 150, **{"x-opt-delivery-delay": HOUR_MS})
    yield
    eq(is_taken(1), False)
    site.ctl("delete_delayed", queue, "--filter", "long")
    eq([is_taken(225_001), is_taken(225_000)], [False, True])


@scenario
def a_delayed_last_value_is_replaced_at_a_byte_limit(site):
    queue = site.declare({"x-last-value-key": "key", "x-max-length-bytes": 3, "x-overflow": "reject-publish"})
    for body in b"old", b"new":
        site.fill(queue, [body], key="same", **{"x-opt-delivery-delay": HOUR_MS})
    until(lambda: payloads(waiting(site, queue)) == ["new"], "the new value")
