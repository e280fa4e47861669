# SPDX-License-Identifier: Apache-2.0
# The edges of the HTTP API on which tools rely: the order of lists, keys of bindings, and what is absent or empty.
from urllib.parse import quote

from harness import check, connect, eq, main, only, unique, until
from management import Api

api = Api()
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}
UNSORTED = "mzakb"


def new_vhost():
    api.put(f"/vhosts/{(vhost := unique('v'))}")
    return vhost


def column(path, *names):
    return [tuple(row[name] for name in names) for row in api.get(path)]


@check
def lists_are_sorted():
    vhost, users = new_vhost(), [unique(f"u{letter}") for letter in UNSORTED]
    api.put(f"/queues/{vhost}/q", {"durable": True})
    for letter, user in zip(UNSORTED, users):
        api.put(f"/users/{user}", {"password": "p", "tags": ""})
        api.put(f"/permissions/{vhost}/{user}", EVERYTHING)
        api.put(f"/exchanges/{vhost}/{letter}", {"type": "direct"})
        api.post(f"/bindings/{vhost}/e/{letter}/q/q", {"routing_key": "k"})
        api.put(f"/policies/{vhost}/{letter}", {"pattern": "^none$", "definition": {"max-length": 1}})
    for path, *names in (("/users", "name"), ("/permissions", "vhost", "user"), ("/exchanges", "vhost", "name"),
                         (f"/exchanges/{vhost}?columns=name", "name"), ("/bindings", "vhost", "source"),
                         (f"/queues/{vhost}/q/bindings", "source"), (f"/policies/{vhost}", "name")):
        rows = column(path, *names)
        assert len(rows) >= len(UNSORTED), path
        eq(rows, sorted(rows), path)
    by_type = column(f"/exchanges/{vhost}?sort=type", "type", "name")
    eq(by_type, sorted(by_type))
    for user in users:
        api.delete(f"/users/{user}")
    api.delete(f"/vhosts/{vhost}")


@check
def a_binding_is_found_by_its_routing_key_or_its_listed_key():
    vhost = new_vhost()
    api.put(f"/queues/{vhost}/q", {"durable": True})
    path = f"/bindings/{vhost}/e/amq.topic/q/q"
    for key in "a.#", "*", "a:b", "a/b", "a b", "토끼":
        for spell in (lambda: key), (lambda: api.get(path)[0]["properties_key"]):
            api.post(path, {"routing_key": key})
            one = f"{path}/{quote(spell(), safe='')}"
            eq(api.get(one)["routing_key"], key)
            api.delete(one, 204)
            api.delete(one, 404)
    api.post(path, {"routing_key": "a.#", "arguments": {"x": 1}})
    api.delete(f"{path}/a.%23", 404)
    api.delete(f"{path}/{api.get(path)[0]['properties_key']}", 204)
    # "a+b" is the listed key of one binding and the routing key of another.
    for key in "a b", "a+b", "~":
        api.post(path, {"routing_key": key})
    api.delete(f"{path}/a%2Bb", 204)
    api.delete(f"{path}/~", 404)
    eq(column(path, "routing_key"), [("a+b",), ("~",)])
    api.delete(f"/vhosts/{vhost}")


@check
def topic_permissions_exist_while_the_user_has_any():
    vhost = new_vhost()
    path = f"/topic-permissions/{vhost}/guest"
    api.get(path, 404)
    api.delete(path, 404)
    api.put(f"{path}/other", {"exchange": "amq.topic", "write": "a", "read": "a"}, 201)
    api.delete(f"{path}/amq.direct", 204)
    eq(column(f"{path}/amq.topic", "exchange"), [("amq.topic",)])
    api.delete(path, 204)
    api.get(path, 404)
    api.delete(f"/vhosts/{vhost}")


@only("tokkimq")
def a_queue_has_the_members_of_rabbitmq_4():
    api.put(f"/queues/{(vhost := new_vhost())}/q", {"durable": True})
    eq(column(f"/queues/{vhost}", "internal", "internal_owner", "storage_version"), [(False, False, 2)])
    api.delete(f"/vhosts/{vhost}")


@check
def what_is_absent():
    for path in "/connections/absent", "/channels/absent", "/auth/attempts/absent", "/connections/absent/sessions":
        api.get(path, 404)
    api.delete("/connections/absent", 404)
    eq(api.put("/permissions/%2F/absent", EVERYTHING, 400)["reason"], "vhost_or_user_not_found")
    api.put("/user-limits/guest/max-channels", {}, 400)
    api.put("/feature-flags/absent/enable", status=400)


@check
def a_protected_vhost_is_not_deleted():
    vhost = new_vhost()
    api.put(f"/vhosts/{vhost}", {"description": "kept"})
    api.post(f"/vhosts/{vhost}/deletion/protection", status=204)
    api.delete(f"/vhosts/{vhost}", 412)
    api.delete(f"/vhosts/{vhost}/deletion/protection", 204)
    eq(api.get(f"/vhosts/{vhost}")["description"], "kept")
    api.delete(f"/vhosts/{vhost}", 204)
    api.post(f"/vhosts/{vhost}/deletion/protection", status=404)


@check
def routes_of_installers_and_probes():
    node = api.get("/overview")["node"]
    eq(Api(user=None).get("/version"), api.get(f"/nodes/{node}")["rabbitmq_version"])
    eq(api.get("/overview")["default_queue_type"], "classic")
    for name in "reached-target-cluster-size", "ready-to-serve-clients", "is-in-service", "below-node-connection-limit":
        eq(Api(user=None).get(f"/health/checks/{name}"), {"status": "ok"})
    Api(user=None).get("/health/checks/metadata-store/initialized", 401)
    eq(api.get("/health/checks/metadata-store/initialized/with-data"), {"status": "ok"})
    api.get("/health/checks/protocol-listener/amqp091,http", 200)
    eq(api.get("/health/checks/protocol-listener/amqp,nope", 503)["missing"], ["nope"])
    api.post(f"/vhosts/{(vhost := new_vhost())}/start/{node}", status=204)
    api.post(f"/vhosts/{vhost}/start/rabbit@absent", status=400)
    api.delete(f"/vhosts/{vhost}")
    assert ("guest",) in [(user["name"],) for user in api.get("/all-configuration")["users"]]
    assert ("khepri_db", "enabled") in column("/feature-flags", "name", "state")
    assert "total" in api.get(f"/nodes/{node}/memory/ets")["ets_tables_memory"]
    assert {"metadata_store", "metadata_store_ets"} <= set(api.get(f"/nodes/{node}/memory")["memory"])
    status, _, text = api.send("GET", "/config/effective")
    assert status == 200 and text.startswith(b"[{") and b"consumer_timeout" in text, text[:200]


@check
def empty_headers_and_a_large_prefetch_are_taken():
    vhost = new_vhost()
    api.put(f"/queues/{vhost}/q", {"durable": True})
    message = {"routing_key": "q", "payload": "x", "payload_encoding": "string", "properties": {"headers": []}}
    eq(api.post(f"/exchanges/{vhost}/amq.default/publish", message), {"routed": True})
    api.put(f"/parameters/federation-upstream/{vhost}/u", {"value": {"uri": "amqp://", "prefetch-count": 100000}})
    assert (vhost, "q") in column("/queues/detailed", "vhost", "name")
    api.delete(f"/vhosts/{vhost}")


@only("tokkimq")
def a_consumer_shows_the_timeout_that_holds_for_it():
    vhost = new_vhost()
    channel = connect(vhost=vhost).channel()
    channel.rpc("queue.declare", queue="plain")
    channel.rpc("queue.declare", queue="own", arguments={"x-consumer-timeout": 600000})
    channel.rpc("basic.consume", queue="plain", consumer_tag="node")
    channel.rpc("basic.consume", queue="own", consumer_tag="queue")
    channel.rpc("basic.consume", queue="own", consumer_tag="consumer", arguments={"x-consumer-timeout": 700000})
    until(lambda: len(api.get(f"/consumers/{vhost}")) == 3)
    eq(dict(column(f"/consumers/{vhost}", "consumer_tag", "consumer_timeout")),
       {"node": 1800000, "queue": 600000, "consumer": 700000})
    channel.c.close()
    api.delete(f"/vhosts/{vhost}")


@only("tokkimq")
def the_export_of_a_vhost_describes_it():
    api.put(f"/vhosts/{(vhost := unique('v'))}", {"description": "a shop", "tags": "blue"})
    api.put(f"/vhost-limits/{vhost}/max-queues", {"value": 7})
    export = api.get(f"/definitions/{vhost}")
    eq((export["description"], export["metadata"]["tags"], export["limits"]), ("a shop", ["blue"], {"max-queues": 7}))
    eq(export["explanation"], f"Definitions of virtual host '{vhost}'")
    api.post(f"/definitions/{vhost}", export)
    api.delete(f"/vhosts/{vhost}")


main()
