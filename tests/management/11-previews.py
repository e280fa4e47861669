# SPDX-License-Identifier: Apache-2.0
# What a policy would do and where a message would go, before anything is done.
import time

import metrics
from harness import *
from management import Api

if not TOKKI:
    skip("RabbitMQ does not tell")

api = Api()
vhost = unique("v")


@check
def prepare():
    api.put(f"/vhosts/{vhost}")
    api.put(f"/permissions/{vhost}/guest", {"configure": ".*", "write": ".*", "read": ".*"})
    c = connect(vhost=vhost)
    ch = c.channel()
    ch.rpc("confirm.select")
    for name, messages in {"orders.a": 10, "orders.b": 3, "other": 10}.items():
        ch.rpc("queue.declare", queue=name, durable=True)
        for _ in range(messages):
            ch.publish("", name, body=b"12345")
    ch.confirms(23)
    c.end()


def preview(definition, kind="policies", **others):
    policy = {"pattern": "^orders", "apply-to": "queues", "definition": definition, **others}
    answer = api.post(f"/{kind}/{vhost}/preview", policy)
    return answer, {row["name"]: row for row in answer["matches"]}


@check
def a_policy_that_drops():
    answer, rows = preview({"max-length": 4})
    eq((answer["queue_count"], answer["exchange_count"], answer["messages_dropped"]), (2, 0, 6))
    eq([row["name"] for row in answer["matches"]], ["orders.a", "orders.b"], "what loses most comes first")
    eq((rows["orders.a"]["messages"], rows["orders.a"]["messages_dropped"]), (10, 6))
    eq(api.get(f"/policies/{vhost}"), [], "nothing is put")
    eq(api.get(f"/queues/{vhost}/orders.a")["messages"], 10, "nothing is dropped")
    eq(preview({"max-length": 4, "overflow": "reject-publish"})[0]["messages_dropped"], 0)
    eq(preview({"message-ttl": 1})[0]["messages_dropped"], 0, "it counts for new messages")
    answer, rows = preview({"max-length-bytes": 20})
    eq((answer["messages_dropped"], rows["orders.a"]["message_bytes_dropped_at_least"]), (None, 30))
    answer, rows = preview({"max-length": 4, "dead-letter-exchange": "amq.fanout", "expires": 60000})
    eq((rows["orders.a"]["dead_letter_exchange"], rows["orders.a"]["seconds_to_deletion"]), ("amq.fanout", 60))
    eq(preview({"max-length": 4, "dead-letter-exchange": "missing"})[1]["orders.a"]["dead_letter_exchange"], None)


@check
def other_policies_may_win():
    api.put(f"/policies/{vhost}/strong", {"pattern": "a$", "definition": {"max-length": 100}, "priority": 5})
    answer, rows = preview({"max-length": 4}, name="new", priority=1)
    told = {name: (row["policy_now"], row["policy_after"], row["messages_dropped"]) for name, row in rows.items()}
    eq(told, {"orders.a": ("strong", "strong", 0), "orders.b": (None, "new", 0)})
    answer, rows = preview({"max-length": 4}, name="strong")
    eq((rows["orders.a"]["policy_after"], answer["messages_dropped"]), ("strong", 6), "it takes the place of its old self")
    answer, rows = preview({"max-length": 4}, "operator-policies", name="op")
    eq((rows["orders.a"]["policy_now"], rows["orders.a"]["policy_after"]), (None, "op"))
    eq(answer["messages_dropped"], 6, "the lower limit counts")
    # What was told is what happens.
    limit = {"pattern": "^orders", "apply-to": "queues", "definition": {"max-length": 4}}
    api.put(f"/operator-policies/{vhost}/op", limit)
    until(lambda: api.get(f"/queues/{vhost}/orders.a")["messages"] == 4, "six are dropped")


@check
def mistakes():
    error = api.post(f"/policies/{vhost}/preview", {"pattern": "(", "definition": {"max-length": -1}}, 400)
    assert "-1 is not a valid maximum length" in error["reason"], error
    api.call("POST", f"/policies/{vhost}/preview", status=400)
    api.call("POST", f"/exchanges/{vhost}/amq.direct/route")
    api.post("/policies/none/preview", {"pattern": "", "definition": {"max-length": 1}}, 404)
    api.post(f"/exchanges/{vhost}/none/route", {"routing_key": "k"}, 404)
    api.post(f"/exchanges/{vhost}/amq.direct/route", {"headers": 5}, 400)


def ways(exchange, key="", headers=None):
    body = {"routing_key": key} | ({"headers": headers} if headers else {})
    return sorted((row["queue"], row["reason"]) for row in api.post(f"/exchanges/{vhost}/{exchange}/route", body))


@check
def ways_of_a_message():
    bindings = f"/bindings/{vhost}/e"
    api.put(f"/exchanges/{vhost}/shop", {"type": "topic", "arguments": {"alternate-exchange": "amq.fanout"}})
    api.post(f"{bindings}/shop/q/orders.a", {"routing_key": "eu.*"})
    api.post(f"{bindings}/shop/q/orders.a", {"routing_key": "us.*"})
    api.post(f"{bindings}/shop/e/amq.headers", {"routing_key": "#.x"})
    api.post(f"{bindings}/amq.headers/q/orders.b", {"arguments": {"a": 1}})
    api.post(f"{bindings}/amq.fanout/q/other", {})
    eq(ways("shop", "eu.y"), [("orders.a", "shop -> orders.a (binding 'eu.*')")])
    eq(ways("shop", "z.x"), [])
    eq(ways("shop", "eu.x", {"a": 1}), [
        ("orders.a", "shop -> orders.a (binding 'eu.*')"),
        ("orders.b", "shop -> amq.headers (binding '#.x') -> orders.b (binding '' {\"a\":1})"),
    ])
    eq(ways("shop", "z"), [("other", "shop -> amq.fanout (alternate exchange) -> other (binding '')")])
    eq(ways("amq.default", "other"), [("other", "(default exchange) -> other (queue name)")])
    eq(ways("amq.direct", "k", {"CC": ["other"]}), [])
    eq([way[0] for way in ways("amq.default", "orders.a", {"CC": ["other"]})], ["orders.a", "other"])
    path = api.post(f"/exchanges/{vhost}/shop/route", {"routing_key": "z"})[0]["path"]
    eq([(hop["source"], hop["destination"], hop["destination_type"], hop["by"]) for hop in path], [
        ("shop", "amq.fanout", "exchange", "alternate exchange"),
        ("amq.fanout", "other", "queue", "binding"),
    ])


@check
def a_shorter_retention_is_a_loss():
    ch = connect(vhost=vhost).channel()
    ch.rpc("confirm.select")
    ch.rpc("queue.declare", queue="events", durable=True, arguments={"x-queue-type": "stream"})
    ch.publish("", "events", body=b"12345")
    ch.confirms(1)
    api.put(f"/policies/{vhost}/kept", {"pattern": "^events", "definition": {"max-age": "7D"}})
    for key, shorter, longer in ("max-age", "1s", "8D"), ("max-length-bytes", 1, 10**9):
        answers = [preview({key: value}, pattern="^events", name="kept")[0] for value in (shorter, longer)]
        eq([answer["messages_dropped"] for answer in answers], [None, 0], key)


@check
def a_queue_that_falls_to_another_policy_is_counted():
    api.put(f"/policies/{vhost}/roomy", {"pattern": "^other", "definition": {"max-length": 99}, "priority": 9})
    eq(preview({"max-length": 99}, pattern="^none", name="roomy")[1], {})
    api.put(f"/policies/{vhost}/tight", {"pattern": "^other", "definition": {"max-length": 1}, "priority": 8})
    answer, rows = preview({"max-length": 99}, pattern="^none", name="roomy")
    eq(answer["messages_dropped"], 9)
    eq(rows["other"]["policy_after"], "tight")


KEEPING = {"dead-letter-exchange": "amq.direct", "dead-letter-strategy": "at-least-once", "overflow": "reject-publish"}


def fill_with_each_state(ch, queue, arguments=None):
    """Leaves a dead letter that nobody takes, an unacknowledged message, 2 delayed and 4 ready ones."""
    ch.rpc("confirm.select")
    ch.rpc("queue.declare", queue=queue, durable=True, arguments={"x-queue-type": "quorum", **(arguments or {})})
    for headers in [{}] * 6 + [{"x-opt-delivery-time": int(time.time() + 3600) * 1000}] * 2:
        ch.publish("", queue, b"", {"headers": headers})
    ch.confirms(8)
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    ch.get(queue, no_ack=False)
    until(lambda: api.get(f"/queues/{vhost}/{queue}").get("messages_dlx") == 1, "the dead letter")


@check
def the_preview_equals_the_loss():
    changes = [KEEPING, {"alert-length": 99}, {"max-length": 3}, {"max-length": 1}, {**KEEPING, "overflow": "drop-head"}]
    c, left = connect(vhost=vhost), {}
    for i, (definition, lost) in enumerate(zip(changes, [0, 1, 2, 4, 1])):
        name = f"mixed{i}"
        api.put(f"/policies/{vhost}/{name}", {"pattern": name, "definition": KEEPING})
        fill_with_each_state(c.channel(i + 1), name)
        row = preview(definition, pattern=name, name=name)[1][name]
        eq((row["messages"], row["messages_dropped"], row["dead_letter_exchange"]), (8, lost, None), definition)
        api.put(f"/policies/{vhost}/{name}", {"pattern": name, "definition": definition})
        left[name] = [8 - lost, int(not lost)]
    for name, counts in left.items():
        until(lambda: [api.get(f"/queues/{vhost}/{name}")[key] for key in ("messages", "messages_dlx")] == counts, name)
        api.delete(f"/queues/{vhost}/{name}")
    c.end()


@check
def every_total_has_each_state():
    own = unique("total")
    c = connect(vhost=vhost)
    fill_with_each_state(c.channel(), own, {f"x-{key}": value for key, value in KEEPING.items()})

    def listed():
        return sum(row["messages"] for row in api.get(f"/queues/{vhost}"))

    until(lambda: api.get(f"/vhosts/{vhost}/contents")["messages"] == listed(), "the contents of the vhost")
    until(lambda: api.get(f"/vhosts/{vhost}")["messages"] == listed(), "the total of the vhost", 15)
    series = f'rabbitmq_queue_messages{{vhost="{vhost}",queue="{own}"}}'
    until(lambda: metrics.read("/metrics/per-object").get(series) == 8, "the metric", 15)
    c.end()


@check
def clean_up():
    api.delete(f"/vhosts/{vhost}")


main()
