# SPDX-License-Identifier: Apache-2.0
# What the management page needs beyond RabbitMQ's routes: where a queue's settings come from, and forms that only add.
from typing import Any

from harness import eq, main, only, unique, until
from management import Api

api = Api()
vhost = unique("v")
api.put(f"/vhosts/{vhost}")


def in_effect(queue: str) -> dict[str, Any]:
    rows = [row for row in api.get(f"/queues/{vhost}/{queue}/settings") if row["in_effect"]]
    eq(len(rows), len({row["setting"] for row in rows}), "one value for each setting")
    return {row["setting"]: (row["value"], row["source"], row.get("policy")) for row in rows}


def settings_and_their_sources() -> None:
    arguments = {"x-max-length": 7, "x-message-ttl": 9000, "x-overflow": "reject-publish", "x-expires": 900000,
                 "own": 1}
    definition = {"max-length": 8, "message-ttl": 5000, "overflow": "drop-head", "expires": 800000, "ha-mode": "all",
                  "ha-sync-mode": "manual"}
    operators = {"expires": 700000, "message-ttl": 6000, "ha-mode": "exactly", "ha-params": 1, "ha-sync-mode": "manual"}
    api.put(f"/queues/{vhost}/q", {"durable": True, "arguments": arguments})
    api.put(f"/policies/{vhost}/p", {"pattern": "^q$", "definition": definition})
    api.put(f"/operator-policies/{vhost}/o", {"pattern": "^q$", "definition": operators})
    found = in_effect("q")
    found.pop("x-queue-type", None)
    eq(found, {"max-length": (7, "argument", None), "overflow": ("reject-publish", "argument", None),
               "own": (1, "argument", None), "message-ttl": (5000, "policy", "p"), "ha-mode": ("all", "policy", "p"),
               "expires": (700000, "operator_policy", "o"), "ha-sync-mode": ("manual", "operator_policy", "o")})
    api.get(f"/queues/{vhost}/none/settings", 404)


def a_policy_wins_for_a_stream() -> None:
    api.put(f"/queues/{vhost}/s", {"durable": True, "arguments": {"x-queue-type": "stream", "x-max-length-bytes": 5}})
    api.put(f"/policies/{vhost}/s", {"pattern": "^s$", "definition": {"max-length-bytes": 9}})
    eq(in_effect("s")["max-length-bytes"], (9, "policy", "s"))


def if_none_match_only_adds() -> None:
    policy = {"pattern": "^none$", "definition": {"max-length": 1}}
    bodies = {f"/policies/{vhost}/once": policy, f"/operator-policies/{vhost}/once": policy,
              f"/queues/{vhost}/once": {"durable": True}, f"/exchanges/{vhost}/once": {"type": "topic"},
              f"/parameters/federation-upstream/{vhost}/once": {"value": {"uri": "amqp://"}},
              f"/global-parameters/{vhost}": {"value": 1}}
    for path, body in bodies.items():
        eq([api.send("PUT", path, body, {"If-None-Match": "*"})[0] for _ in range(2)], [201, 412], path)
        api.put(path, body, 204)


def so_it_does_for_permissions_limits_and_traces() -> None:
    api.put(f"/users/{vhost}", {"password": "secret", "tags": ""})
    api.put(f"/queues/{vhost}/limited", {"durable": True})
    rights, limit = {"configure": "", "write": "", "read": ""}, {"value": 5}
    for path, body in [
            (f"/permissions/{vhost}/{vhost}", rights),
            (f"/topic-permissions/{vhost}/{vhost}", {**rights, "exchange": "one"}),
            (f"/topic-permissions/{vhost}/{vhost}", {**rights, "exchange": "two"}),
            (f"/user-limits/{vhost}/max-connections", limit), (f"/user-limits/{vhost}/max-channels", limit),
            (f"/vhost-limits/{vhost}/max-connections", limit), (f"/vhost-limits/{vhost}/max-queues", {"value": 99}),
            (f"/queues/{vhost}/limited/limits", {"max-publish-rate": 5}),
            (f"/message-traces/{vhost}/queue/once", {"sample": 2}),
            (f"/traces/{vhost}/once", {"format": "text", "pattern": "none"})]:
        first, second = (api.send("PUT", path, body, {"If-None-Match": "*"})[0] for _ in range(2))
        eq((first in (201, 204), second), (True, 412), path)
        api.put(path, body, 204)
    api.delete(f"/traces/{vhost}/once")
    api.delete(f"/users/{vhost}")
    path = f"/stream/super-streams/{vhost}/super"
    eq([api.send("PUT", path, {"partitions": n}, {"If-None-Match": "*"})[0] for n in (1, 2)], [204, 412])


def names_of_dots() -> None:
    for name in ".", "..", "...":
        api.put(f"/queues/{vhost}/{name}..?padded-dots=true", {"durable": True}, 201)
        eq(api.get(f"/queues/{vhost}/{name}")["name"], name)


def idle_queues_sort_last() -> None:
    message = {"routing_key": "q", "payload": "", "payload_encoding": "string", "properties": {}}
    api.post(f"/exchanges/{vhost}/amq.default/publish", message)
    busiest = f"/queues/{vhost}?page=1&sort=message_stats.publish&sort_reverse=true"
    until(lambda: api.get(busiest)["items"][0]["name"] == "q", "RabbitMQ's order")
    eq(api.get(busiest + "&missing_as_zero=true")["items"][0]["name"], "q")


for each in (settings_and_their_sources, a_policy_wins_for_a_stream, if_none_match_only_adds, names_of_dots,
             so_it_does_for_permissions_limits_and_traces, idle_queues_sort_last):
    only("tokkimq")(each)
main()
