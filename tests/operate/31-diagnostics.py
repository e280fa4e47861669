# SPDX-License-Identifier: Apache-2.0
# The commands that RabbitMQ 4 has added to rabbitmq-diagnostics tell the truth, and a user needs no password.
# timeout: 120
import base64
import hashlib
import json
import os
import subprocess
import urllib.request

from configured import Configured, run_tool
from harness import TOKKI, check, eq, lacks, main, skip, until
from management import Api
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")


def as_json(broker, *words):
    return json.loads(broker.diagnostics(*words, "--formatter", "json"))


@check
def health_checks():
    with Configured() as broker:
        checks = [f"check_if_metadata_store_is_initialized{end}" for end in ("", "_with_data")]
        checks += ["has_reached_target_cluster_size", "check_if_any_deprecated_features_are_used"]
        for name in checks:
            eq(as_json(broker, name)["result"], "ok")
        broker.ctl("delete_vhost", "/")
        broker.diagnostics(checks[0])
        assert "no virtual host" in broker.diagnostics(checks[1], code=69)
        broker.ctl("stop_app")
        for name in checks:
            broker.diagnostics(name, code=64)


@check
def an_interface_has_its_broadcast_address():
    if os.geteuid() != 0:
        lacks("needs root for a network namespace")
    tool = os.path.join(os.path.dirname(os.environ["TOKKI_BIN"]), "rabbitmq-diagnostics")
    script = (
        "ip link add near type veth peer name far && ip address add 10.1.0.1/24 broadcast + dev near && "
        '"$0" list_network_interfaces --offline --formatter json'
    )
    listed = json.loads(subprocess.check_output(["unshare", "--net", "sh", "-c", script, tool]))["interfaces"]
    eq((listed["near"].get("broadaddr"), listed["far"].get("broadaddr")), (["10.1.0.255"], None))


@check
def what_the_comparison_with_rabbitmq_4_has_found():
    with Configured(plugins="[rabbitmq_stream_management].", conf="stream.listeners.tcp = none") as broker:

        def tool(name, *words, code=0):
            return run_tool(f"rabbitmq-{name}", "--data-dir", broker.data, *words, code=code)

        eq(broker.ctl("add_vhost", "v", "--description", "first") + broker.ctl("add_vhost", "v"), "")
        for option in "--description", "--tags", "--default-queue-type":
            assert f"{option} is ignored; use update_vhost_metadata" in broker.ctl("add_vhost", "v", option, "quorum")
        assert "v\tfirst\n" in broker.ctl("list_vhosts", "name", "description")
        for command in ("add_vhost", "update_vhost_metadata"):
            assert "classic, quorum or stream" in broker.ctl(command, "v", "--default-queue-type", "qourum", code=69)
        status = json.loads(broker.ctl("cluster_status", "--formatter", "json"))
        assert "quorum_queue" in [flag["name"] for flag in status["feature_flags"]]
        assert status["cpu_cores"][status["running_nodes"][0]] > 0 and not status["cluster_tags"], status
        broker.ctl("enable_vhost_deletion_protection", "v")
        assert "protected from deletion" in broker.ctl("delete_vhost", "v", code=65)
        eq(broker.ctl("authenticate_user", "guest", "guest"), "Success\n")
        eq(broker.ctl("close_all_connections", "why"), "Closed 0 connections\n")
        eq(as_json(broker, "resolver_info")["resolver"]["hosts_file"], "/etc/hosts")
        broker.diagnostics("list_policies_that_match", "absent", code=65)
        assert "not among the auth_backends" in broker.ctl("add_signing_key", "k", "--json", "{}", code=69)
        eq(broker.ctl("autocomplete", "list_user_").split()[0], "list_user_limits")
        tool("plugins", "set", "absent", code=65)
        api = Api(broker.http_port())
        node = api.get("/overview")["node"]
        for command in ("add_member", "delete_member"):
            tool("queues", command, "absent", node, code=65)
        api.put("/queues/%2F/s", {"durable": True, "arguments": {"x-queue-type": "stream"}})
        eq(tool("streams", "-q", "restart_stream", "s"), node + "\n")
        for path in ("/mgmt", "/mgmt/", "/cli", "/stats", "/doc/stats.html"):
            with urllib.request.urlopen(f"http://127.0.0.1:{api.port}{path}") as page:
                eq(page.headers.get_content_type(), "text/html")
        pages = Api(api.port, prefix="")
        for path in "/api", "/cli", "/mgmt", "/stats":
            eq([pages.send(method, path, b"a=b")[0] for method in ("PUT", "POST", "DELETE")], [301] * 3, path)
        assert b'href="rabbitmqadmin"' in pages.send("GET", "/cli/index.html")[2]


@check
def commands_that_are_refused_say_what_to_do():
    assert "force_boot" in run_tool("rabbitmqctl", "force_standalone_khepri_boot", code=69)


@check
def the_cookie_is_compared_by_its_hash():
    cookie = "a cookie that is long enough"
    with Configured(environment={"RABBITMQ_ERLANG_COOKIE": cookie}) as broker:
        wanted = base64.b64encode(hashlib.md5(cookie.encode()).digest()).decode()
        eq(broker.diagnostics("erlang_cookie_hash"), wanted + "\n")
        eq(as_json(broker, "erlang_cookie_hash"), {"result": "ok", "value": wanted})
        assert wanted not in broker.ctl("report")
    said = run_tool("rabbitmq-diagnostics", "erlang_cookie_sources", "--erlang-cookie", cookie)
    assert f"--erlang-cookie value length: {len(cookie)}\n" in said and cookie not in said, said


@check
def message_sizes():
    with Configured() as broker:
        channel = connect(port=broker.port).channel()
        for size in (100, 101, 1000, 20000):
            channel.publish("", "nowhere", bytes(size))

        def counts():
            return [row["Count"] for row in as_json(broker, "message_size_stats")]

        until(lambda: counts() == [1, 2, 0, 1, 0, 0, 0, 0, 0], "all four messages")
        row = {"Message Size": "between 100B and 1KB", "Count": 2, "Percentage": "50.00"}
        eq(as_json(broker, "message_size_stats")[1], row)
        eq((broker.ctl("reset_stats_db"), broker.ctl("reset_stats_db", "--all")), ("", ""))


@check
def shares_of_a_consistent_hash_exchange():
    with Configured() as broker:
        api = Api(broker.http_port())
        api.put("/exchanges/%2F/spread", {"type": "x-consistent-hash"})
        for queue, weight in (("a", "1"), ("b", "2")):
            api.put(f"/queues/%2F/{queue}", {})
            api.post(f"/bindings/%2F/e/spread/q/{queue}", {"routing_key": weight})
        command = "consistent_hash_exchange_ring_state"
        eq(as_json(broker, command, "spread")["buckets"], {"0": "a", "1": "b", "2": "b"})
        assert "Ring index: 2, queue: 'b'\n" in broker.diagnostics(command, "spread")
        for other in ("amq.direct", "missing"):
            broker.diagnostics(command, other, code=65)


@check
def users_without_a_password():
    with Configured() as broker:
        api = Api(broker.http_port())
        broker.ctl("add_user", "a", "")
        api.put("/users/b", {"password": "", "tags": "management"}, 201)
        api.put("/users/c", {"password_hash": "", "hashing_algorithm": "", "tags": "management"}, 201)
        broker.ctl("add_user", "d", "former")
        broker.ctl("change_password", "d", "")
        broker.ctl("authenticate_user", "d", "former", code=65)
        for name in "abcd":
            eq(api.get(f"/users/{name}")["password_hash"], "")
            broker.ctl("authenticate_user", name, "", code=65)
        api.as_user("b", "").get("/whoami", 401)
    rule = "credential_validator.validation_backend = rabbit_credential_validator_min_password_length\n"
    with Configured(rule + "credential_validator.min_length = 4\n") as broker:
        broker.ctl("add_user", "a", "", code=69)


main()
