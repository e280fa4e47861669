# SPDX-License-Identifier: Apache-2.0
# Queues, exchanges and bindings over HTTP: as AMQP has them, with AMQP's permissions.
from harness import *
from management import Api

api = Api()
vhost = unique("v")
api.put(f"/vhosts/{vhost}")
api.put(f"/permissions/{vhost}/guest", {"configure": ".*", "write": ".*", "read": ".*"})
Q, X, B = f"/queues/{vhost}", f"/exchanges/{vhost}", f"/bindings/{vhost}"


def refused(method, path, body, status, reason):
    error = api.call(method, path, body, status)
    assert reason in error["reason"], error


@check
def queues():
    api.put(f"{Q}/q", {"durable": True, "arguments": {"x-max-length": 10}}, 201)
    api.put(f"{Q}/q", {"durable": "true", "auto_delete": False, "arguments": {"x-max-length": 10}}, 204)
    refused("PUT", f"{Q}/q", {"durable": False}, 400, f"inequivalent arg 'durable' for queue 'q' in vhost '{vhost}'")
    refused("PUT", f"{Q}/other", {"auto_delete": "maybe"}, 400, "not_boolean") if TOKKI else None
    refused("PUT", f"{Q}/other", b"{", 400, "JSON" if TOKKI else "not_json")
    queue = api.get(f"{Q}/q")
    eq({name: queue[name] for name in ("name", "vhost", "durable", "type")}, dict(name="q", vhost=vhost, durable=True, type="classic"))
    eq(queue["arguments"], {"x-max-length": 10})
    assert any(row["vhost"] == vhost for row in api.get("/queues"))
    api.delete(f"{Q}/q/contents", 204)
    api.delete(f"{Q}/q?if-empty=true&if-unused=true", 204)
    eq(api.get(f"{Q}/q", 404), {"error": "Object Not Found", "reason": "Not Found"})
    api.delete(f"{Q}/q", 404)


@check
def safeguards_count_in_any_usual_spelling():
    if not TOKKI:
        skip("RabbitMQ knows only 'true'")
    api.put(f"{Q}/guarded")
    api.put(f"{X}/guarded", {"type": "fanout"})
    api.post(f"{B}/e/guarded/q/guarded", {}, 201)
    api.post(f"{X}/guarded/publish", {"routing_key": "", "payload": "", "payload_encoding": "string", "properties": {}})
    for yes in "True", "1", "yes", "ON":
        refused("DELETE", f"{Q}/guarded?if-empty={yes}", None, 400, "not empty")
        refused("DELETE", f"{X}/guarded?if-unused={yes}", None, 400, "in use")
        eq(api.get(f"/users/guest?hide_secrets={yes}")["password_hash"], "***")
        refused("POST", f"{Q}/guarded/alter?dry_run={yes}", {"arguments": {"x-max-length": 5}}, 400, "in the body")
    api.delete(f"{X}/guarded?if-unused=0", 204)
    api.delete(f"{Q}/guarded?if-empty=False", 204)


@check
def exchanges():
    api.put(f"{X}/x", {"type": "topic", "durable": True, "internal": True}, 201)
    refused("PUT", f"{X}/x", {"type": "fanout", "durable": True, "internal": True}, 400, "inequivalent arg 'type'")
    refused("PUT", f"{X}/y", {"type": "nope"}, 400, "exchange type 'nope'")
    eq(api.get(f"{X}/x")["internal"], True)
    eq(api.get(f"{X}/amq.default")["name"], "")
    api.call("DELETE", f"{X}/amq.direct", status=401)
    api.delete(f"{X}/x", 204)


def keys(path):
    return sorted(row["properties_key"] for row in api.get(path))


@check
def bindings():
    api.put(f"{X}/x", {"type": "direct"})
    api.put(f"{Q}/q")
    pair = f"{B}/e/x/q/q"
    status, headers, _ = api.send("POST", pair, {"routing_key": "a b/%~", "arguments": {}})
    eq((status, headers["Location"]), (201, "q/a%2Bb%252F%2525%257E"))
    eq(api.get(pair + "/a%2Bb%252F%2525%257E")["routing_key"], "a b/%~")
    api.post(pair, {"routing_key": "k", "arguments": {"x": 1}}, 201)
    api.post(pair, {}, 201)
    found = keys(pair)
    eq((found[0], found[2]), ("a+b%2F%25%7E", "~"))
    assert found[1].startswith("k~"), found
    eq(keys(f"{X}/x/bindings/source"), found)
    eq(keys(f"{Q}/q/bindings"), sorted([*found, "q"]))
    for key in (found[1], "~", "a%2Bb%252F%2525%257E"):
        api.delete(f"{pair}/{key}", 204)
        api.delete(f"{pair}/{key}", 404)
    eq(api.get(pair), [])
    refused("POST", f"{B}/e/x/q/none", {}, 404, "" if TOKKI else "no queue 'none'")
    api.post(f"{B}/e/x/e/amq.fanout", {"routing_key": "z"}, 201)
    eq(keys(f"{X}/amq.fanout/bindings/destination"), ["z"])
    eq([row["destination_type"] for row in api.get(f"{B}/e/x/e/amq.fanout")], ["exchange"])


@check
def permissions():
    name = unique("u")
    api.put(f"/users/{name}", {"password": "p", "tags": "management"})
    api.put(f"/permissions/{vhost}/{name}", {"configure": "^own", "write": "", "read": ""})
    user = api.as_user(name, "p")
    user.put(f"{Q}/own", {}, 201)
    user.call("PUT", f"{Q}/foreign", {}, 401)
    user.call("POST", f"{B}/e/amq.direct/q/own", {}, 401)
    api.delete(f"/users/{name}")


@check
def line_breaks_are_dropped_from_new_names():
    api.put(f"{Q}/two%0D%0Alines", {"durable": True}, 201)
    api.put(f"{X}/two%0Alines", {"type": "fanout"}, 201)
    api.post(f"{B}/e/two%0Alines/q/two%0Dlines", {}, 201)
    eq([row["destination"] for row in api.get(f"{X}/twolines/bindings/source")], ["twolines"])
    api.get(f"{Q}/two%0D%0Alines", 404)
    for path in Q, X:
        api.delete(f"{path}/twolines", 204)


@only("tokkimq")
def an_imported_name_keeps_its_line_break():
    api.post(f"/definitions/{vhost}", {"queues": [{"name": "old\nname", "durable": True, "auto_delete": False}]})
    api.put(f"{Q}/old%0Aname", {"durable": True}, 204)
    api.post(f"{B}/e/amq.fanout/q/old%0Aname", {}, 201)
    api.delete(f"{Q}/old%0Aname", 204)


@check
def clean_up():
    api.delete(f"/vhosts/{vhost}")


main()
