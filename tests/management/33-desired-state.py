# SPDX-License-Identifier: Apache-2.0
# Tools apply the same desired state again and again: it must take effect, read back the same, and disturb nothing.
from harness import check, connect, eq, main, only, unique, until
from management import Api

api = Api()
QUORUM = {"description": "d", "tags": "a", "default_queue_type": "quorum"}


def new_vhost(**metadata):
    api.put(f"/vhosts/{(vhost := unique('v'))}", metadata)
    return vhost


def type_of_new_queue(vhost):
    connection = connect(vhost=vhost)
    queue = connection.channel().queue(unique("q"), exclusive=False, durable=True)
    connection.end()
    return api.get(f"/queues/{vhost}/{queue}")["type"]


@check
def a_put_removes_what_it_does_not_name():
    for body in {}, {"tags": None, "description": ""}, {"default_queue_type": "undefined"}:
        vhost = new_vhost(**QUORUM)
        eq(type_of_new_queue(vhost), "quorum")
        api.put(f"/vhosts/{vhost}", body)
        row = api.get(f"/vhosts/{vhost}")
        eq((row["description"], row["tags"], type_of_new_queue(vhost)), ("", [], "classic"), body)


@check
def the_default_type_has_other_spellings():
    eq(type_of_new_queue(new_vhost(default_queue_type="undefined")), "classic")
    eq(type_of_new_queue(new_vhost(defaultqueuetype="quorum")), "quorum")


@check
def tracing_may_be_a_text():
    vhost = new_vhost()
    for text in "true", "false":
        api.put(f"/vhosts/{vhost}", {"tracing": text})
        eq(api.get(f"/vhosts/{vhost}")["tracing"], text == "true")


@check
def a_user_is_put_with_limits():
    path, body = f"/users/{unique('u')}", {"password": "p", "tags": ""}
    api.put(path, {**body, "limits": {"max-connections": 7}})
    api.put(path, {**body, "limits": {"max-channels": 6}})
    api.put(path, body)
    eq(api.get(path)["limits"], {"max-connections": 7, "max-channels": 6})


@check
def an_import_keeps_the_limits_that_it_does_not_name():
    user = {"name": unique("u"), "password": "p", "tags": ""}
    for limits in {"max-connections": 7, "max-channels": 6}, {"max-channels": -1}, {}:
        api.post("/definitions", {"users": [{**user, "limits": limits}]})
    eq(api.get(f"/users/{user['name']}")["limits"], {"max-connections": 7, "max-channels": -1})


@only("tokkimq", "rabbitmq4")
def an_import_keeps_the_protection_of_a_vhost():
    vhost = new_vhost()
    api.post(f"/vhosts/{vhost}/deletion/protection")
    for entry in {}, {"description": "old form"}, {"metadata": {"description": "new form"}}:
        api.post("/definitions", {"vhosts": [{"name": vhost, **entry}]})
        api.delete(f"/vhosts/{vhost}", 412)
    eq(api.get(f"/vhosts/{vhost}")["description"], "new form")


@only("tokkimq")
def an_import_changes_a_vhost_only_if_it_has_metadata():
    vhost = new_vhost(**QUORUM)
    api.post(f"/vhosts/{vhost}/deletion/protection")
    api.post("/definitions", {"vhosts": [{"name": vhost}]})
    eq(type_of_new_queue(vhost), "quorum")
    api.post("/definitions", {"vhosts": [{"name": vhost, "metadata": {"protected_from_deletion": False}}]})
    api.delete(f"/vhosts/{vhost}", 204)


@check
def who_imports_a_new_vhost_may_use_it_unless_the_file_says_otherwise():
    old, new, limited = new_vhost(), unique("v"), unique("v")
    api.delete(f"/permissions/{old}/guest")
    little = {"user": "guest", "vhost": limited, "configure": "^a", "write": "^a", "read": "^a"}
    api.post("/definitions", {"vhosts": [{"name": name} for name in (old, new, limited)], "permissions": [little]})
    granted = {row["vhost"]: row["write"] for row in api.get("/users/guest/permissions")}
    eq([granted.get(name) for name in (old, new, limited)], [None, ".*", "^a"])


@check
def an_import_does_not_keep_an_unused_queue_alive():
    for kind in "classic", "quorum":
        vhost, arguments = new_vhost(), {"x-queue-type": kind, "x-expires": 2000}
        queue = {"vhost": vhost, "name": "q", "durable": True, "auto_delete": False, "arguments": arguments}
        api.post("/definitions", {"queues": [queue]})
        binding = {"routing_key": "k"}
        api.post(f"/bindings/{vhost}/e/amq.direct/q/q", binding)

        def has_expired():
            api.post("/definitions", {"queues": [queue]})
            return api.get(f"/exchanges/{vhost}/amq.direct/bindings/source") == []

        until(has_expired, "the expiry")


main()
