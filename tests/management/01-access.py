# SPDX-License-Identifier: Apache-2.0
# Who may use the management API, and what he sees: tags decide, then permissions in the vhost.
from harness import *
from management import Api

admin = Api()
users = {}


def user(tags, vhosts=()):
    """A new user with these tags, and all permissions in these vhosts."""
    name = unique("u")
    admin.put(f"/users/{name}", {"password": "p", "tags": tags})
    for vhost in vhosts:
        admin.put(f"/permissions/{vhost}/{name}", {"configure": ".*", "write": ".*", "read": ".*"})
    return admin.as_user(name, "p")


def refused(api, path, reason, method="GET", status=401):
    error = api.call(method, path, status=status)
    eq(error["reason"], reason, f"{method} {path}")
    return error["error"]


@check
def logins():
    status, headers, _ = Api(user=None).send("GET", "/overview")
    eq(status, 401)
    assert headers["WWW-Authenticate"].startswith("Basic realm="), headers.items()
    word = refused(admin.as_user("guest", "wrong"), "/overview", by_target("Login failed", "Login failed"))
    assert word in ("not_authorised", "not_authorized"), word
    eq(admin.get("/whoami")["name"], "guest")
    eq(admin.get("/whoami")["tags"], ["administrator"])
    status, headers, body = admin.send("HEAD", "/whoami")
    eq((status, body), (200, b""))


@check
def tags():
    refused(user(""), "/overview", "Not management user")
    manager, monitor = user("management"), user("monitoring")
    refused(manager, "/users", "Not administrator user")
    refused(monitor, "/users", "Not administrator user")
    refused(manager, "/vhosts/x", "Not administrator user", "PUT")
    refused(manager, "/queues/%2F", "User not authorised to access virtual host")
    refused(monitor, "/queues/%2F", "User not authorised to access virtual host")


@check
def rows(c):
    vhost = unique("v")
    admin.put(f"/vhosts/{vhost}")
    manager, monitor = user("management", [vhost]), user("monitoring")
    eq([row["name"] for row in manager.get("/vhosts")], [vhost])
    assert {"/", vhost} <= {row["name"] for row in monitor.get("/vhosts")}
    for path in "/vhosts/%2F", "/vhosts/%2F?columns=description":
        manager.call("GET", path, status=401)
    if TOKKI:
        eq([manager.get(f"/vhosts/{vhost}")["name"], monitor.get("/vhosts/%2F")["name"]], [vhost, "/"])
        eq(manager.get(f"/vhosts/{vhost}?columns=description"), {"description": ""})
    c.channel()
    until(lambda: any(row.get("user") == "guest" for row in admin.get("/connections")))
    eq([(row["vhost"], row["configure"]) for row in manager.get("/whoami/permissions")], [(vhost, ".*")])
    eq(monitor.get("/whoami/permissions"), [])
    eq(manager.get("/connections"), [])
    assert any(row["user"] == "guest" for row in monitor.get("/connections"))
    eq(manager.get("/connections?columns=name"), [])
    ch = c.channel(2)
    ch.consume(ch.queue())
    until(lambda: admin.get("/consumers"))
    eq(manager.get("/consumers"), [])
    eq(manager.get("/consumers?columns=consumer_tag"), [])
    assert monitor.get("/consumers")
    admin.delete(f"/vhosts/{vhost}")


@check
def administrators_and_monitors_without_permissions():
    vhost = unique("v")
    queue = f"/queues/{vhost}/q"
    admin.put(f"/vhosts/{vhost}")
    admin.put(queue, {"durable": True})
    outsider, monitor, maker = user("administrator"), user("monitoring"), user("policymaker")
    policy = {"pattern": "^x", "definition": {"max-length": 5}}
    for kind in "policies", "operator-policies":
        outsider.put(f"/{kind}/{vhost}/p", policy)
        maker.put(f"/{kind}/{vhost}/p", policy, 401)
    outsider.put(f"/parameters/vhost-limits/{vhost}/limits", {"value": {"max-queues": 9}})
    for kind in "queues", "exchanges", "bindings", "policies", "operator-policies", "vhost-limits":
        for api, sees in (outsider, True), (monitor, kind == "vhost-limits"), (maker, False):
            eq(any(row["vhost"] == vhost for row in api.get(f"/{kind}")), sees, kind)
            assert api.get(f"/{kind}/{vhost}", 200 if sees else 401)
    eq(monitor.get(f"/consumers/{vhost}"), [])
    monitor.get(f"/vhosts/{vhost}/connections", 401)
    eq(outsider.get(queue)["name"], "q")
    outsider.post(f"/definitions/{vhost}", outsider.get(f"/definitions/{vhost}"))
    outsider.delete(f"/policies/{vhost}/p")

    outsider.put(queue, {"durable": True}, 401)
    outsider.delete(queue, 401)
    outsider.delete(f"{queue}/contents", 401)
    outsider.post(f"{queue}/get", dict(count=1, ackmode="ack_requeue_true", encoding="auto"), 401)
    outsider.get(f"/aliveness-test/{vhost}", 401)
    shovel = {"src-uri": f"amqp:///{vhost}", "src-queue": "q", "dest-uri": f"amqp:///{vhost}", "dest-queue": "r"}
    assert "may not connect" in outsider.put(f"/parameters/shovel/{vhost}/s", {"value": shovel}, 400)["reason"]
    if TOKKI:
        for path in f"{queue}/browse", f"{queue}/delayed", f"{queue}/dead-letter-reasons", f"/biography/{vhost}/id":
            refused(outsider, path, "User not authorised to access virtual host")
    admin.delete(f"/vhosts/{vhost}")


@check
def policymakers_cannot_lift_limits():
    vhost = unique("v")
    admin.put(f"/vhosts/{vhost}")
    maker = user("policymaker", [vhost])
    maker.put(f"/policies/{vhost}/p", {"pattern": "^x", "definition": {"max-length": 5}})
    if TOKKI:
        refused(maker, f"/parameters/vhost-limits/{vhost}/limits", "Not administrator user", "DELETE")
    admin.delete(f"/vhosts/{vhost}")


@only("tokkimq")
def who_may_pause_an_exclusive_queue():
    owner, neighbour = user("management", ["%2F"]), user("management", ["%2F"])
    connection = connect(user=owner.user, password="p")
    path = f"/queues/%2F/{connection.channel().queue(unique(), exclusive=True)}/pause/delivery"
    neighbour.put(path, status=401)
    for api in owner, admin:
        api.put(path)
        api.delete(path)
    connection.close()


@check
def the_overview_counts_the_empty_gets_of_the_users_own_vhosts():
    vhosts = unique("v"), unique("v")
    for vhost in vhosts:
        admin.put(f"/vhosts/{vhost}", {})
    tenants = [user("management", [vhost]) for vhost in vhosts]
    for tenant, vhost, gets in zip(tenants, vhosts, (1, 2)):
        tenant.put(f"/queues/{vhost}/empty", {"durable": True})
        for _ in range(gets):
            body = {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
            tenant.call("POST", f"/queues/{vhost}/empty/get", body, status=200)
    until(lambda: [tenant.get("/overview")["message_stats"].get("get_empty") for tenant in tenants] == [1, 2])
    for vhost in vhosts:
        admin.delete(f"/vhosts/{vhost}")


@check
def paths():
    eq(admin.get("/nothing", status=404), {"error": "Object Not Found", "reason": "Not Found"})
    status, headers, _ = admin.send("POST", "/overview")
    eq(status, 405)
    assert "GET" in headers["Allow"], headers.items()
    status, _, _ = admin.send("PUT", "/vhosts/" + unique("v"), b"{")
    eq(status, 400)


@only("tokkimq")
def what_only_tools_may():
    for method, path in (("GET", "/node"), ("POST", "/node/end"), ("POST", "/node/reset"), ("POST", "/log-rotation")):
        admin.call(method, path, status=404)


main()
