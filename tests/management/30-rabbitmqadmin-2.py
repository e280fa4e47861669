# SPDX-License-Identifier: Apache-2.0
# Our rabbitmqadmin takes the command lines of version 2, and /cli/rabbitmqadmin is a script that runs it.
# timeout: 120
import json
import os
import re
import subprocess
import sys
import tempfile
import tomllib
import urllib.request

from broker import free_port
from configured import Configured
from harness import TOKKI, check, eq, main, skip
from management import Api

if not TOKKI:
    skip("tests the rabbitmqadmin of TokkiMQ")

FOLDER = os.path.dirname(os.path.abspath(os.environ["TOKKI_BIN"]))
PLUGINS = "[rabbitmq_management, rabbitmq_shovel_management, rabbitmq_federation_management]."


def execute(command, code=0, stdin="", **variables):
    environment = {**os.environ, "HOME": "/nonexistent", **variables}
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=60, env=environment)
    eq(done.returncode, code, f"{command}: {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


class Tool(Configured):
    """A broker, and rabbitmqadmin pointed at it."""

    def __init__(self):
        super().__init__(plugins=PLUGINS)
        self.api = Api(self.http_port())

    def __call__(self, line, *more, **options):
        where = ["--host", "127.0.0.1", "--port", str(self.api.port)]
        return execute([f"{FOLDER}/rabbitmqadmin", *where, *line.split(), *more], **options)

    def rows(self, line):
        return [row.split() for row in self(f"--non-interactive {line}").splitlines()]


@check
def queues_exchanges_and_messages():
    with Tool() as tool:
        eq(tool("vhosts declare --name a/b --description", "the shop"), "")
        tool("-V a/b permissions declare --user guest --configure .* --read .* --write .*")
        tool('--vhost a/b declare queue --name q --type quorum --arguments {"x-max-length":5}')
        eq(tool.api.get("/queues/a%2Fb/q")["arguments"], {"x-max-length": 5, "x-queue-type": "quorum"})
        tool("streams declare --vhost=a/b --name s --expiration 7D --max-length-bytes 1000000")
        eq(tool.rows("-V a/b streams list --columns name,queue_type"), [["s", "stream"]])
        eq(tool.rows("-V a/b list queues --page 2 --page-size 1 --columns name"), [["s"]])
        eq(tool("-V a/b queues show --name q --columns name"), "┌──────┐\n│ name │\n├──────┤\n│ q    │\n└──────┘\n")
        tool("-V a/b exchanges declare --name x --type topic --durable false")
        eq([tool.api.get("/exchanges/a%2Fb/x")[key] for key in ("type", "durable")], ["topic", False])
        binding = "--source x --destination-type queue --destination q --routing-key a.#"
        tool(f"-V a/b exchanges bind {binding}")
        tool(f'-V a/b declare binding {binding} --arguments {{"n":1}}')
        assert "routed successfully" in tool("-V a/b publish message -e x -k a.b -f -", stdin="hello")
        assert "NOT routed" in tool("publish message --routing-key nowhere")
        assert "hello" in tool.rows("-V a/b get messages -q q")[0]
        tool(f"-V a/b bindings delete {binding}")
        eq([row["arguments"] for row in tool.api.get("/bindings/a%2Fb/e/x/q/q")], [{"n": 1}])
        tool(f"-V a/b bindings delete {binding}", code=65)
        tool(f"-V a/b bindings delete {binding} --idempotently")
        tool("-V a/b queues delete --name q")
        assert "404" in tool("-V a/b queues delete --name q", code=65)
        tool("-V a/b queues delete --name q --idempotently")
        tool("vhosts enable_deletion_protection --name a/b")
        tool("vhosts delete --name a/b", code=65)
        tool("vhosts disable_deletion_protection --name a/b")
        tool("delete vhost --name a/b")


@check
def users_policies_and_parameters():
    with Tool() as tool:
        tool("users declare --name anna --password secret --tags management --hashing-algorithm SHA512")
        eq(tool.api.as_user("anna", "secret").get("/whoami")["name"], "anna")
        tool("declare user --name bert --tags management --password-hash", tool.rows("passwords salt_and_hash x")[0][2])
        eq(tool.api.as_user("bert", "x").get("/whoami")["name"], "bert")
        tool("users declare --name carl", code=64)
        tool("user_limits declare --username anna --name max-channels --value 3")
        eq(tool.rows("user_limits list --username anna"), [["anna", "max-channels:", "3"]])
        for group in ("policies", "operator_policies"):
            tool(f'{group} declare --name p --pattern ^a --apply-to queues --definition {{"max-length":1}}')
            tool(f'{group} patch --name p --definition {{"expires":5000}}')
            tool(f"{group} update_definitions_of_all_in --definition-key message-ttl --new-value 7")
            tool(f"{group} delete_definition_keys --name p --definition-keys max-length")
            eq(tool.api.get(f"/{group.replace('_', '-')}/%2F/p")["definition"], {"expires": 5000, "message-ttl": 7})
            eq([len(tool.rows(f"{group} list_in --apply-to {kind}")) for kind in ("queues", "exchanges")], [1, 0])
        uris = "--source-uri amqp:// --destination-uri amqp://"
        tool(f"shovels declare_amqp091 --name move {uris} --source-queue a --destination-queue b")
        tool("federation declare_upstream --name up --uri amqp://127.0.0.1 --max-hops 2")
        eq(tool.api.get("/parameters/federation-upstream/%2F/up")["value"]["max-hops"], 2)
        eq([row[0] for row in tool.rows("parameters list --component shovel")], ["move"])
        definitions = tool("definitions export")
        tool("shovels delete --name move")
        tool("definitions import --stdin", stdin=definitions)
        eq(tool.api.get("/parameters/shovel/%2F/move")["value"]["dest-queue"], "b")
        tool("export definitions --file", f"{tool.directory}/definitions.json")
        with open(f"{tool.directory}/definitions.json") as file:
            eq(json.load(file)["users"], json.loads(definitions)["users"])


@check
def many_objects_are_deleted():
    with Tool() as tool:
        for name in "a1", "a2", "a3", "b":
            tool(f"queues declare --name {name}")
            tool(f"vhosts declare --name {name}")
        assert "--approve" in tool("queues delete_multiple --name-pattern ^a", code=65)
        tool("queues delete_multiple --approve --name-pattern (", code=64)
        eq(tool.rows("queues delete_multiple --name-pattern ^a[12] --dry-run"), [["a1"], ["a2"]])
        eq(len(tool.api.get("/queues")), 4)
        eq(tool("queues delete_multiple --name-pattern ^a --approve"), "")
        eq([queue["name"] for queue in tool.api.get("/queues")], ["b"])

        tool("vhosts enable_deletion_protection --name a2")
        assert "failed a2" in tool("vhosts delete_multiple --name-pattern ^a --approve --fail-fast --strict", code=65)
        eq([vhost["name"] for vhost in tool.api.get("/vhosts")], ["/", "a2", "a3", "b"])
        report = json.loads(
            tool("vhosts delete_multiple --name-pattern . --approve --output json --detailed-exit-codes", code=3)
        )
        eq(
            [(row["name"], row["outcome"]) for row in report["results"][:3]],
            [("/", "skipped"), ("a2", "failed"), ("a3", "succeeded")],
        )
        eq([report[key] for key in ("attempted", "succeeded", "failed", "skipped")], [4, 2, 1, 1])
        tool("vhosts delete_multiple --name-pattern a2 --approve", code=65)


@check
def a_name_pattern_matches_characters():
    with Tool() as tool:
        for name in "주문", "결제", "알림":
            tool(f"queues declare --name {name}")
        tool("queues delete_multiple --name-pattern ^[주결] --approve")
        eq([queue["name"] for queue in tool.api.get("/queues")], ["알림"])


@check
def policies_are_derived_compared_and_matched():
    def policy(name, vhost="%2F"):
        return tool.api.get(f"/policies/{vhost}/{name}")

    def names(line):
        return [row[0] for row in tool.rows(f"policies {line}")]

    with Tool() as tool:
        tool("vhosts declare --name v")
        tool('policies declare --name p --pattern ^a --apply-to queues --definition {"max-length":1,"expires":9}')
        tool('policies declare --name q --pattern b$ --apply-to exchanges --definition {"alternate-exchange":"e"}')
        tool('-V v policies declare --name r --pattern . --apply-to all --definition {"expires":9}')
        eq((names("list_conflicting"), names("list_conflicting_in -V v")), (["p", "q"], []))
        eq(
            [names(f"list_matching_object --name ab --type {kind}") for kind in ("streams", "exchanges")],
            [["p"], ["q"]],
        )
        tool("policies list_matching_object --name ab --type queue", code=2)
        tool('policies declare_override --name p --definition {"max-length":2}')
        eq([policy("overrides.p")[key] for key in ("priority", "definition")], [100, {"max-length": 2, "expires": 9}])
        for name, priority in ("low", -20), ("lower", -21):
            tool(f'policies declare_blanket --name {name} --apply-to queues --definition {{"expires":9}}')
            eq([policy(name)[key] for key in ("pattern", "priority")], [".*", priority])
        tool("policies update_definitions_of_all --definition-key message-ttl --new-value 7")
        eq(policy("r", "v")["definition"], {"expires": 9, "message-ttl": 7})
        tool("policies delete_definition_keys_from_all --definition-keys expires message-ttl")
        eq(
            (policy("p")["definition"], policy("r", "v")["definition"]),
            ({"max-length": 1}, {"expires": 9, "message-ttl": 7}),
        )


@check
def peer_verification_is_switched_in_all_uris():
    with Tool() as tool:
        far = f"amqps://u:p@127.0.0.1:{free_port()}/v"
        shovel = {"src-uri": [f"{far}?verify=verify_peer&heartbeat=5", far], "src-queue": "a", "dest-uri": far}
        tool.api.put("/parameters/shovel/%2F/s", {"value": shovel})
        tool(f"federation declare_upstream --name up --uri {far}?certfile=/old")
        tool("shovels disable_tls_peer_verification_for_all_source_uris")
        changed = {**shovel, "src-uri": [f"{far}?heartbeat=5&verify=verify_none", f"{far}?verify=verify_none"]}
        eq(tool.api.get("/parameters/shovel/%2F/s")["value"], changed)
        files = "ca-certificate-bundle-path=/a&b", "client-certificate-file-path=/c", "client-private-key-file-path=/k"
        tool("federation enable_tls_peer_verification_for_all_upstreams", *(f"--node-local-{file}" for file in files))
        uri = tool.api.get("/parameters/federation-upstream/%2F/up")["value"]["uri"]
        eq(uri, f"{far}?verify=verify_peer&cacertfile=/a%26b&certfile=/c&keyfile=/k")


@check
def definitions_are_transformed():
    with Tool() as tool:
        tool('policies declare --name ha --pattern ^a --apply-to queues --definition {"ha-mode":"all"}')
        tool('queues declare --name a --arguments {"x-overflow":"reject-publish-dlx"}')
        tool("streams declare --name as --expiration 1D")
        tool("queues declare --name b")
        for command in "export", "export_from_vhost":
            moved = json.loads(tool(f"definitions {command} -t prepare_for_quorum_queue_migration drop_empty_policies"))
            queues = {queue["name"]: queue["arguments"] for queue in moved["queues"]}
            eq(queues["a"], {"x-queue-type": "quorum", "x-overflow": "reject-publish"})
            eq(([queues[name]["x-queue-type"] for name in ("as", "b")], moved["policies"]), (["stream", "classic"], []))
        text = tool("export definitions --transformations obfuscate_usernames,exclude_policies")
        assert "guest" not in text and tool.api.get("/users/guest")["password_hash"] not in text, text
        eq([json.loads(text)["permissions"][0]["user"], json.loads(text)["policies"]], ["obfuscated-user-1", []])
        assert "password_hash" not in tool("definitions export -t exclude_user", code=64)


@check
def the_configuration_file_is_changed():
    def run(line, **options):
        return execute([f"{FOLDER}/rabbitmqadmin", "--config", path, *line.split()], **options)

    with Tool() as tool:
        path = f"{tool.directory}/admin.conf"
        run("config_file add_node --node a.b --host 127.0.0.1", code=65)
        run('config_file add_node --node a.b --host 127.0.0.1 -u guest -p "wrong --create-file-if-missing')
        eq(os.stat(path).st_mode & 0o777, 0o600)
        with open(path, "a") as file:
            file.write('# The other one.\n[other]\nhostname = "elsewhere"')
        run("config_file add_node --node other --port 1", code=65)
        assert '"wrong' not in run("config_file show") and '"wrong' in run("config_file show --reveal-passwords")
        run(f"config_file update_node --node a.b --port {tool.api.port} --password guest")
        assert "GET /api/users: 200" in run("--node a.b --verbose users list")
        with open(path) as file:
            text = file.read()
        node = {"hostname": "127.0.0.1", "port": tool.api.port, "username": "guest", "password": "guest"}
        eq((tomllib.loads(text), "# The other one." in text), ({"a.b": node, "other": {"hostname": "elsewhere"}}, True))
        run("config_file delete_node --node a.b")
        eq(run("--non-interactive config_file show").split(), ["other", "elsewhere", "********"])
        assert path in run("config_file show_path")


@check
def bash_completes_groups_commands_and_options():
    script = execute([f"{FOLDER}/rabbitmqadmin", "shell", "completions", "--shell", "bash"])
    for line, word in ("vhost_l", "vhost_limits"), ("-V v queues pu", "purge"), ("queues delete --i", "--idempotently"):
        ask = f'COMP_LINE="r {line}"; COMP_POINT=99; COMP_WORDS=($COMP_LINE); COMP_CWORD=-1'
        ask += "; _rabbitmqadmin; echo $COMPREPLY"
        eq(execute(["bash", "-c", script + ask], PATH=f"{FOLDER}:{os.environ['PATH']}"), word + "\n")


@check
def every_command_without_required_options_succeeds():
    with Tool() as tool:
        lines = [line.partition(" [")[0] for line in tool("help v2").partition("\n\n")[0].splitlines()]
        plain = [line for line in lines if len(line.split()) == 2 and not re.search("import|config_file", line)]
        assert len(plain) > 50, plain
        for line in plain:
            tool(f"--non-interactive {line}")
        node = tool.rows("nodes list")[0][0]
        assert int(tool.rows(f"show memory_breakdown_in_bytes --node {node}")[0][-1]) > 0
        assert [node, "rabbitmq_management", "Enabled"] in tool.rows(f"plugins list_on_node --node {node}")
        eq(tool(f"health_check port_listener --port {tool.port}"), "health check passed\n")
        tool("health_check port_listener --port 1", code=69)
        tool("--password wrong health_check local_alarms", code=65)


@check
def mistakes_and_version_1():
    with Tool() as tool:
        assert "'--name'" in tool("queues declare", code=2)
        assert "'--durable'" in tool("queues declare --name q --durable maybe", code=2)
        assert "hunter2" not in tool("users declare --name a --pasword=hunter2", code=2)
        assert "401" in tool("--password wrong queues list", code=65)
        tool("queues dance", code=2)
        tool("--table-style odd queues list", code=2)
        eq(tool("list queues"), "No items\n")
        eq(tool("declare user --password=guest name=a password=b tags="), "user declared\n")


@check
def settings_from_a_file_and_the_environment():
    with Tool() as tool:
        program = f"{FOLDER}/rabbitmqadmin"
        tool.api.put("/users/anna", {"password": 'a"b # c', "tags": "administrator"})
        text = f'[shop]\nhostname = "127.0.0.1"\nport = {tool.api.port} # ours\npath_prefix = "/api"\n'
        path = tool.write("admin.conf", text + 'username = \'anna\'\npassword = "a\\"b # c"\n')
        for words in (["users", "list"], ["list", "users"]):
            assert "anna" in execute([program, "--config", path, "--node", "shop", *words])
        variables = {"RABBITMQADMIN_CONFIG_FILE_PATH": path, "RABBITMQADMIN_NODE_ALIAS": "shop"}
        assert "│ anna " in execute([program, "list", "users"], **variables)


@check
def the_download_runs_it():
    with Tool() as tool, tempfile.TemporaryDirectory() as folder:
        script = f"{folder}/rabbitmqadmin"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with open(script, "wb") as file:
            file.write(opener.open(f"http://127.0.0.1:{tool.api.port}/cli/rabbitmqadmin").read())
        os.chmod(script, 0o755)
        words = ["-H", "127.0.0.1", "-P", str(tool.api.port), "-f", "bash", "list", "vhosts"]
        for start in ([script], [sys.executable, script]):
            eq(execute([*start, *words], PATH=f"{folder}:{FOLDER}:{os.environ['PATH']}"), "/\n")


main()
