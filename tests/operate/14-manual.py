# SPDX-License-Identifier: Apache-2.0
# The manual is true: its examples run, and its commands and quoted messages exist.    timeout: 180
import os
import re
import subprocess
import sys
import threading
from pathlib import Path

import stream_client
from cluster import Node
from harness import PATIENCE, TOKKI, check, eq, main, skip, until

if not TOKKI:
    skip("starts TokkiMQ brokers")

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ["TOKKI_BIN"]).parent
MANUAL = sorted(page for page in (ROOT / "docs").glob("*.md") if page.name != "README.md")
READMES = [ROOT / "README.md", ROOT / "README.ko.md"]
PAGES = [*MANUAL, ROOT / "docs/README.md", *sorted(ROOT.glob("*.md"))]

# These pages need a special setting, so other tests run their examples.
RUN_ELSEWHERE = {"beyond.md", "install.md", "operate.md", "secure.md"}
RUN_ELSEWHERE |= {"first-hour.md", "three-nodes.md", "production.md", "kubernetes.md"}  # by lib/guide.py
TOOLS = "rabbitmqctl|tokkictl|rabbitmq-(?:diagnostics|plugins|queues|streams|upgrade)"
COMMAND = re.compile(rf"\b({TOOLS})(?: (?:-n|-p|--data-dir) \S+)* ([a-z][a-z0-9_-]+)")
FENCE = re.compile(r"^```(\w*)\n(.*?)^```", re.M | re.S)

# A console block is not run if it builds, changes the machine or needs a cluster.
NOT_RUN = re.compile(r"^(make|apt-get|docker) |\b(join_cluster|forget_cluster_node|add_replica)\b", re.M)
CONSOLE_PAGES = ["cli.md", "formation.md", "move-in.md", "streams.md"]  # each has a check below


def text_of(page):
    return page.read_text(encoding="utf-8")


def blocks(page, *languages):
    return [(language, text) for language, text in FENCE.findall(text_of(page)) if language in languages]


def run(command, **options):
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=4 * PATIENCE, **options
    )


def run_example(node, language, text):
    """Returns the output. Every address in the example is replaced by one of the test's own broker."""
    amqp, http = f"localhost:{node.port}", f"localhost:{node.http_port()}"
    text = text.replace("localhost:15672", http)
    text = re.sub(r"(amqp://(?:\w+:\w+@)?)(?:localhost|mq2)\b", rf"\g<1>{amqp}", text)
    text = re.sub(r"https://\w+\.example\b", f"http://{http}", text)
    assert set(re.findall(r"\w://(?:[^@/\s]+@)?([\w.-]+)", text)) <= {"localhost"}, f"another host is named in\n{text}"
    if language == "sh":
        admin = f'rabbitmqadmin() {{ command rabbitmqadmin -P {node.http_port()} "$@"; }}\n'
        command = ["bash", "-ec", admin + text]
    else:
        command = [sys.executable, "-c", f"import pika; pika.connection.Parameters.DEFAULT_PORT = {node.port}\n{text}"]
    environment = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "TOKKI_DATA_DIR": node.data}
    done = run(command, env=environment, cwd=node.directory)
    assert done.returncode == 0, text + done.stdout + done.stderr
    return done.stdout


@check
def examples_run():
    for page in READMES + MANUAL:
        examples = blocks(page, "sh", "python")
        if not examples or page.name in RUN_ELSEWHERE:
            continue
        with Node("a", options=["--management-port=0"]) as node:
            for language, text in examples:
                output = run_example(node, language, text)
                lines = [line.split() for line in output.splitlines()]
                for promised in re.findall(r"^#> (.*)", text, re.M):
                    assert promised.split() in lines, f"{page.name}: {promised!r} is not in\n{output}"


def console_scripts(page):
    """Returns the commands of each console block that can run without a cluster."""
    scripts = ("\n".join(re.findall(r"^\$ (.*)", text, re.M)) for _, text in blocks(page, "console"))
    return [script for script in scripts if not NOT_RUN.search(script)]


def run_console(page, node, stand_ins, **variables):
    """Returns the output. `stand_ins` replace the names, addresses and paths that the page has made up."""
    script = "\n".join(console_scripts(ROOT / "docs" / page))
    for made_up, real in stand_ins.items():
        assert made_up in script, f"{page} does not name {made_up}"
        script = script.replace(made_up, real)
    assert not re.search(r"rabbit@|/var/|/etc/", script.replace(node.directory, "")), f"a stand-in is missing\n{script}"
    assert set(re.findall(r"\w://(?:[^@/\s]+@)?([\w.-]+)", script)) <= {"localhost"}, f"another host is in\n{script}"
    environment = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", **variables}
    done = run(["bash", "-ec", script], env=environment, cwd=node.directory)
    assert done.returncode == 0, script + done.stdout + done.stderr
    return done.stdout


@check
def every_console_block_that_can_run_has_a_check():
    eq([page.name for page in PAGES if console_scripts(page)], CONSOLE_PAGES)


@check
def console_status_of_a_named_node():
    with Node("a") as node:
        node.ctl("await_startup")
        assert node.name in run_console("cli.md", node, {"rabbit@mq2": node.name})


@check
def console_reset_of_an_offset():
    with stream_client.Server(shards=1) as server:
        client = server.client()
        client.store(client.create("events"), "billing", 7)
        until(lambda: client.stored("events", "billing") == 7)
        run_console("streams.md", server.broker, {}, TOKKI_DATA_DIR=server.broker.data)
        until(lambda: client.stored("events", "billing") == 0)


@check
def console_import_from_another_broker():
    with Node("old", options=["--management-port=0"]) as old, Node("new") as new:
        old.ctl("add_user", "admin", "secret")
        old.ctl("set_user_tags", "admin", "administrator")
        old.ctl("set_permissions", "admin", ".*", ".*", ".*")
        old.declare("orders")
        old.publish("orders", "moved")
        hosts = {"old-broker:15672": f"localhost:{old.http_port()}", "old-broker": f"localhost:{old.port}"}
        run_console("move-in.md", new, hosts, TOKKI_DATA_DIR=new.data)
        eq(new.take("orders"), b"moved")


@check
def console_renaming_of_a_node():
    with Node("old", starts=False) as node:
        old_name, new_name = node.name, f"new-{node.name}"
        node.data = f"{node.directory}/{old_name}"
        node.configure("")
        node.start()
        node.declare("orders")
        node.publish("orders", "kept")
        threading.Thread(target=node.process.wait).start()  # "stop" waits until the process is reaped
        try:
            run_console(
                "formation.md",
                node,
                {"/var/lib/rabbitmq/mnesia": node.directory, "rabbit@old": old_name, "rabbit@new": new_name},
                RABBITMQ_NODENAME=old_name,
                RABBITMQ_MNESIA_BASE=node.directory,
                RABBITMQ_LOG_BASE=node.directory,
                RABBITMQ_CONFIG_FILE=f"{node.directory}/rabbitmq.conf",
                RABBITMQ_NODE_PORT=str(node.port),
                RABBITMQ_DIST_PORT=str(node.far_port),
            )
            eq(node.take("orders"), b"kept")
            assert new_name in run([BIN / "rabbitmqctl", "-n", new_name, "status"]).stdout
        finally:  # the detached broker is not a child of this test
            run([BIN / "rabbitmqctl", "--data-dir", f"{node.directory}/{new_name}", "shutdown"])


@check
def settings_are_accepted():
    node = Node("a", starts=False)
    for page in MANUAL:
        for _, text in [] if page.name in RUN_ELSEWHERE else blocks(page, "ini"):
            node.configure(text)
            done = run([*node.command(), "--check-config"])
            eq(done.returncode, 0, f"{page.name}: {done.stdout}{done.stderr}")


@check
def named_commands_exist():
    named = set()
    for page in PAGES:
        code = [text for _, text in blocks(page, "sh", "console")]
        code += re.findall(r"`([^`]+)`", FENCE.sub("", text_of(page)))
        named.update(COMMAND.findall("\n".join(code)))
    assert len(named) > 50, named
    helps = {tool: run([BIN / tool, "help"]).stdout for tool in {tool for tool, _ in named}}
    eq(sorted((tool, name) for tool, name in named if f"\n  {name} " not in helps[tool]), [])


@check
def every_option_is_described():
    options = set(re.findall(r"^  (--[a-z-]+)", run([BIN / "tokkimq", "--help"]).stdout, re.M))
    assert len(options) > 15, options
    eq(options - set(re.findall(r"`(--[a-z-]+)", text_of(ROOT / "docs/configuration.md"))), set())


@check
def quoted_messages_exist():
    sources = (path for path in (ROOT / "src").rglob("*.[ch]") if not path.name.endswith("_test.c"))
    program = re.sub(r'"\s+"', "", "".join(text_of(path) for path in sources))  # joins the parts of long strings
    quoted = re.findall(r"^\| `([^`]+)` \|", text_of(ROOT / "docs/troubleshooting.md"), re.M)
    assert len(quoted) > 20, quoted
    eq([message for message in quoted if message not in program], [])


def linked_files(page):
    return {(page.parent / path).resolve() for path in re.findall(r"\]\((?!\w+:)([^)#\s]+)", text_of(page))}


@check
def both_readmes_repeat_the_measured_rates():
    measured = (ROOT / "docs/performance.md").read_text()
    wanted = []
    for name in "pipelined", "no-consumer", "one-at-a-time", "64k", "1m":
        cells = re.search(rf"^\| `{name}` \|.*", measured, re.M)[0].split("|")
        wanted += [round(float(re.search(r"([\d.]+) k/s", cells[column])[1]) * 1000) for column in (3, 5)]
    for readme in READMES:
        rates = re.findall(r"\| (?:초당 )?([\d,]+)(?:/s|건)(?= \|)", readme.read_text())
        eq([int(rate.replace(",", "")) for rate in rates], wanted, readme.name)


@check
def every_page_is_listed():
    for index in *READMES, ROOT / "docs/README.md":
        eq(set(MANUAL) - linked_files(index), set(), str(index))


main()
