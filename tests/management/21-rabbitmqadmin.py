# SPDX-License-Identifier: Apache-2.0
# rabbitmqadmin as Debian's package rabbitmq-server has it, unchanged, and ours: both print what that one prints with RabbitMQ.
import contextlib
import functools
import json
import os
import pty
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import quote

from broker import TokkiMQ
from configured import run_tool
from harness import *
from management import Api
from saved_forms import SAVED_FORMS

DEBIANS = os.environ.get("RABBITMQADMIN") or shutil.which("rabbitmqadmin")
OURS = os.path.join(os.path.dirname(os.environ.get("TOKKI_BIN", "")), "rabbitmqadmin")
TOOLS = ([["/usr/bin/python3", DEBIANS]] if DEBIANS else []) + ([[OURS]] if TARGET == "tokkimq" else [])
if not TOOLS:
    skip("there is no rabbitmqadmin")
api = Api()
if TARGET == "tokkimq":
    download = tempfile.NamedTemporaryFile(buffering=0)
    download.write(Api(api.port, prefix="").send("GET", "/cli/rabbitmqadmin")[2])
    TOOLS.append(["env", "PATH=/usr/bin:/bin", "sh", download.name])  # It must work without tokkictl.
vhost = unique("v")
tool = TOOLS[0]
steps = []


def step(function):
    """A check that each tool has to pass, after the steps before it."""
    steps.append(function)
    return function


def with_tool(words, function):
    @functools.wraps(function)
    def run_step():
        global tool
        tool = words
        function()

    return run_step


def run(*words, stdin="", status=0):
    command = [*tool, "--host=127.0.0.1", f"--port={api.port}", f"--vhost={vhost}", *words]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=60)
    eq(done.returncode, status, f"{words}: {done.stdout} {done.stderr}")
    return (done.stdout + done.stderr).strip()


def rows(*words):
    return json.loads(run("--format=raw_json", *words))


@step
def declare():
    eq(run("declare", "vhost", f"name={vhost}"), "vhost declared")
    eq(run("declare", "permission", f"vhost={vhost}", "user=guest", "configure=.*", "write=.*", "read=.*"), "permission declared")
    eq(run("declare", "queue", "name=q", "durable=true", 'arguments={"x-max-length": 10}'), "queue declared")
    eq(run("declare", "exchange", "name=x", "type=topic"), "exchange declared")
    eq(run("declare", "binding", "source=x", "destination=q", "routing_key=a.#"), "binding declared")
    eq(run("declare", "policy", "name=p", "pattern=^q$", 'definition={"expires": 3600000}', "apply-to=queues"), "policy declared")
    assert "406" in (text := run("declare", "queue", "name=q", "durable=false", status=1)) or "inequivalent" in text, text


@step
def listings():
    eq(run("--format=tsv", "list", "queues", "name", "durable"), "name\tdurable\nq\tTrue")
    eq([row["name"] for row in rows("list", "queues")], ["q"])
    eq([row["destination"] for row in rows("list", "bindings") if row["source"]], ["q"])
    eq([row["name"] for row in rows("list", "exchanges") if row["name"] == "x"], ["x"])
    consumer = connect(vhost=vhost)  # it lasts: what is told of consumers is listed, too
    consumer.channel().consume("q")
    for what in ("connections", "channels", "consumers", "users", "vhosts", "permissions", "nodes", "parameters", "policies", "operator_policies"):
        run("list", what)  # as a table, with all columns
        run("--depth=3", "--format=long", "list", what)
    consumer.end()
    assert "rabbitmq_version" in run("show", "overview")


@step
def messages():
    eq(run("publish", "exchange=x", "routing_key=a.b", "payload=hello"), "Message published")
    eq(run("publish", "exchange=x", "routing_key=a.b", 'properties={"delivery_mode": 2}', stdin="from a pipe"), "Message published")
    eq(run("publish", "exchange=x", "routing_key=b", "payload=lost"), "Message published but NOT routed")
    got = rows("get", "queue=q", "count=5", "ackmode=ack_requeue_false")
    eq([(row["payload"], row["exchange"], row["routing_key"]) for row in got], [("hello", "x", "a.b"), ("from a pipe", "x", "a.b")])
    eq(run("purge", "queue", "name=q"), "queue purged")


@step
def definitions():
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "definitions.json")
        assert run("export", path).startswith("Exported definitions")
        with open(path) as file:
            eq([queue["name"] for queue in json.load(file)["queues"]], ["q"])
        eq(run("delete", "queue", "name=q"), "queue deleted")
        assert run("import", path).startswith("Uploaded definitions")
    eq([row["name"] for row in rows("list", "queues")], ["q"])


@step
def delete():
    eq(run("delete", "binding", "source=x", "destination_type=queue", "destination=q", "properties_key=a.%23"), "binding deleted")
    eq(run("delete", "exchange", "name=x"), "exchange deleted")
    eq(run("delete", "policy", "name=p"), "policy deleted")
    eq(run("delete", "vhost", f"name={vhost}"), "vhost deleted")


for words in TOOLS:
    for function in steps:
        check(with_tool(words, function))


LINES = """list queues
--format=tsv list exchanges name type durable arguments
--format=kvp list bindings source destination routing_key arguments.x-list
--format=long --sort=name list queues name arguments.x-list arguments.x-real arguments.x-none
--format=pretty_json list queues name arguments
--format=raw_json list policies
--format=bash list queues
-q --format=tsv list queues name durable
list policies
get queue=q
list parameters
--depth=2 --format=kvp get queue=q
show overview rabbitmq_version object_totals.exchanges
list nothing
declare queue name=q durable=false
declare queue name=q durable=maybe
declare queue name=q arguments=nothing
declare queue
delete queue name=nobody
get queue=q count=x
publish exchange=nobody routing_key=x payload=x
purge
export
"""


@only("tokkimq")
def an_unwritable_payload_file_costs_no_message(ch):
    queue = ch.queue(unique(), exclusive=False, durable=True)
    ch.publish("", queue, body=b"kept")
    until(lambda: ch.count(queue) == 1)
    get = ["rabbitmqadmin", "--host=127.0.0.1", f"--port={api.port}", "get", f"queue={queue}",
           "ackmode=ack_requeue_false"]
    with tempfile.TemporaryDirectory() as directory:
        for path in directory, f"{directory}/absent/", f"{directory}/absent/file":
            assert "Could not write" in run_tool(*get, f"payload_file={path}", code=1)
        run_tool(*get, f"payload_file={directory}/file")
        with open(f"{directory}/file") as file:
            eq(file.read(), "kept")
    api.delete(f"/queues/%2F/{queue}")


@only("tokkimq")
def the_configuration_is_read_as_editors_save_it():
    text = f'[default]\nhostname = "127.0.0.1"\nport = {api.port}\nvhost = "가게"\n'
    api.put("/vhosts/" + (escaped := quote("가게")))
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "admin.conf")
        tool = "rabbitmqadmin", "--config", str(path)
        for form, encode in SAVED_FORMS.items():
            path.write_bytes(encode(text))
            run_tool(*tool, "queues", "declare", "--name", form)
            api.delete(f"/queues/{escaped}/{quote(form)}")
            run_tool(*tool, "config_file", "add_node", "--node", "other", "--host", "example.org")
            assert path.read_text().startswith(text), form
    api.delete(f"/vhosts/{escaped}")


def print_to_terminal(command):
    ours, theirs = pty.openpty()
    printed = b""
    with subprocess.Popen(command, stdout=theirs, env={**os.environ, "LC_ALL": "C", "PYTHONUTF8": "1"}):
        os.close(theirs)
        with contextlib.suppress(OSError):  # A terminal ends with an error instead of an empty read.
            while more := os.read(ours, 4096):
                printed += more
    os.close(ours)
    return printed.decode()


@only("tokkimq")
def korean_names_line_up_on_a_terminal():
    names = "토끼토끼", "abcdef", "e\u0301"
    with TokkiMQ() as own:
        for name in names:
            Api(own.http_port()).put(f"/queues/%2F/{name}", {"durable": True})
        where = ["--host=127.0.0.1", f"--port={own.http_port()}"]
        ctl = [os.path.join(os.path.dirname(OURS), "rabbitmqctl"), "--data-dir", own.data]
        for command in (*([*words, *where, "list", "queues", "name"] for words in TOOLS[-2:]),
                        [OURS, *where, "queues", "list"],
                        [*ctl, "list_queues", "name", "--formatter", "pretty_table"]):
            piped = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
            for text, paddings in (print_to_terminal(command), [1, 3, 8]), (piped, [3, 1, 5]):
                eq([len(re.search(f"{name}( +)", text)[1]) for name in names], paddings, text)


@only("tokkimq")
def both_print_the_same():
    """Output, errors and exit codes, of one broker; asked by a user who sees nothing of other tests, which go on meanwhile."""
    user = unique("u")
    api.put(f"/users/{user}", {"password": "p", "tags": "policymaker"})
    api.put(f"/vhosts/{vhost}")
    for name in "guest", user:
        api.put(f"/permissions/{vhost}/{name}", {"configure": ".*", "write": ".*", "read": ".*"})
    api.put(f"/queues/{vhost}/q", {"durable": True, "arguments": {"x-list": [1, "é😀", None, True], "x-real": 0.1}})
    api.put(f"/queues/{vhost}/%C3%BC", {"durable": True})
    api.put(f"/policies/{vhost}/p", {"pattern": "^nobody$", "definition": {"expires": 3600000}})
    api.post(f"/exchanges/{vhost}/amq.default/publish",
             {"routing_key": "q", "payload": "two words", "payload_encoding": "string", "properties": {"headers": {"a": [1, 2]}}})
    api.post(f"/queues/{vhost}/q/get", {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"})  # it is redelivered from now on
    for line in LINES.splitlines():
        printed = []
        for words in TOOLS:
            command = [*words, "--host=127.0.0.1", f"--port={api.port}", f"--vhost={vhost}", f"--username={user}", "--password=p", *line.split()]
            done = subprocess.run(command, capture_output=True, text=True, timeout=60)
            printed.append((done.returncode, done.stdout, done.stderr))
        eq(printed[1:], printed[:-1], line)
    api.delete(f"/vhosts/{vhost}")
    api.delete(f"/users/{user}")


main()
