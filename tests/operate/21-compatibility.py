# SPDX-License-Identifier: Apache-2.0
# tokkimq.compatibility chooses versions and defaults, and a quorum queue keeps the level at which it was declared.
import json

import metrics
from configured import Configured, assert_refused, run_tool
from harness import check, eq, main, until
from management import Api
from wire import Connection, connect

PLUGINS = "[rabbitmq_management,rabbitmq_prometheus]."
BODIES = ["0a", "9a", "9b", "9c", "0b"]
WEIGHTED = ["9a", "9b", "0a", "9c", "0b"]
broker = Configured("tokkimq.compatibility = 3.13", plugins=PLUGINS)


def restart(level, more=""):
    broker.kill()
    broker.write("rabbitmq.conf", f"tokkimq.compatibility = {level}\n{more}")
    broker.start()


def declare_and_fill(queue):
    ch = connect(port=broker.port).channel()
    ch.rpc("confirm.select")
    ch.queue(queue, exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
    for body in BODIES:
        ch.publish("", queue, body, {"priority": int(body[0])})
    ch.confirms(len(BODIES))
    return ch


def setting(key):
    lines = (line.split() for line in broker.ctl("environment").splitlines())
    return next(words[2] for words in lines if words[:1] == [key])


@check
def another_value_stops_the_start():
    assert_refused("'tokkimq.compatibility' must be 3.13 or 4.2 or 4.3, not '4.0'", "tokkimq.compatibility = 4.0")


@check
def everybody_is_told_the_version_of_the_level():
    for level, version in ("3.13", "3.13.7"), ("4.2", "4.2.5"), ("4.3", "4.3.5"):
        restart(level)
        overview = Api(broker.http_port()).get("/overview")
        eq(overview["compatibility"], level)
        told = [
            overview["rabbitmq_version"],
            overview["management_version"],
            Connection(port=broker.port).start().server_properties["version"],
            json.loads(broker.ctl("status", "--formatter", "json"))["rabbitmq_version"],
            broker.ctl("version").strip(),
            broker.diagnostics("server_version").strip(),
            run_tool("rabbitmq-plugins", "--data-dir", broker.data, "list", "-q", "_mqtt$").split()[-1],
        ]
        eq(told, [version] * len(told))
        assert f'rabbitmq_version="{version}"' in metrics.page(port=broker.http_port("metrics"))[1]


@check
def a_key_that_is_set_counts_more_than_the_level():
    memory = "total_memory_available_override_value = 10000000000\n"
    for level, more, wanted in (
        ("3.13", "", [128 << 20, 4096, 4 * 10**9]),
        ("4.2", "", [16 << 20, 8192, 6 * 10**9]),
        ("4.2", "max_message_size = 134217728\nvm_memory_high_watermark.relative = 0.5", [128 << 20, 8192, 5 * 10**9]),
    ):
        restart(level, memory + more)
        limit = Api(broker.http_port()).get("/nodes")[0]["mem_limit"]
        eq([int(setting("max_message_size")), int(setting("initial_frame_max")), limit], wanted)


@check
def a_quorum_queue_keeps_its_order_and_its_limit():
    restart("3.13")
    declare_and_fill("old")
    restart("4.2")
    declare_and_fill("new")
    for level in "3.13", "4.2":
        restart(level)
        broker.ctl("set_policy", level, "^(old|new)$", '{"max-length": 100}')
        rows = {row["name"]: row for row in Api(broker.http_port()).get("/queues")}
        eq((rows["old"]["compatibility"], rows["old"]["delivery_limit"]), ("3.13", "unlimited"))
        eq((rows["new"]["compatibility"], rows["new"]["delivery_limit"]), ("4.2", 20))
    ch = connect(port=broker.port).channel()
    eq((ch.drain("old"), ch.drain("new")), (BODIES, WEIGHTED))


@check
def a_deleted_queue_with_priorities_comes_back_whole_after_a_restart():
    restart("4.2")
    declare_and_fill("deleted").rpc("queue.delete", queue="deleted")
    restart("4.2")
    broker.ctl("undelete_queue", "deleted")
    ch = connect(port=broker.port).channel()
    until(lambda: ch.count("deleted") == len(BODIES))
    eq(sorted(ch.drain("deleted")), sorted(BODIES))


@check
def a_long_backlog_of_both_priorities_is_read_back_from_the_disk():
    restart("4.2", "tokkimq.queue_memory = 1MiB")
    ch, count = connect(port=broker.port).channel(), 3000
    ch.rpc("confirm.select")
    ch.queue("long", exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
    for i in range(count):
        ch.publish("", "long", f"{i:<3000}", {"priority": 0 if i < count // 3 else 5})
    ch.confirms(count)
    ch.consume("long", no_ack=True)
    got = [int(delivery.body) for delivery in ch.deliveries(count)]
    eq((got[2::3], got[0::3]), (list(range(count // 3)), list(range(count // 3, count, 2))))


@check
def selectors_of_a_jms_exchange_outlive_a_restart():
    ch = connect(port=broker.port).channel()
    ch.queue("chosen", exclusive=False, durable=True)
    ch.bind("chosen", ch.exchange("jms", "x-jms-topic", durable=True), rjms_erlang_selector="{ident,<<\"yes\">>}.")
    restart("3.13")
    ch = connect(port=broker.port).channel()
    ch.rpc("confirm.select")
    for wanted in True, False:
        ch.publish("jms", "", str(wanted), {"headers": {"yes": wanted}})
    ch.confirms(2)
    eq(ch.drain("chosen"), ["True"])


@check
def only_the_tools_change_a_protected_user():
    api, body = Api(broker.http_port()), {"password": "other", "tags": ""}
    api.put("/users/kept", {"password": "secret", "tags": "management,protected"})
    api.put("/users/plain", body)
    for method in "PUT", "PATCH", "DELETE":
        refusal = api.call(method, "/users/kept", None if method == "DELETE" else body, 400)
        eq(refusal["reason"], "Protected users cannot be modified via the HTTP API")
    api.post("/users/bulk-delete", {"users": ["kept", "plain"]})
    eq({user["name"] for user in api.get("/users")}, {"guest", "kept"})
    api.as_user("kept", "secret").get("/whoami")
    broker.ctl("change_password", "kept", "other")
    broker.ctl("delete_user", "kept")


@check
def it_stops_cleanly():
    eq(broker.stop(), [])


main()
