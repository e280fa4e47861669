# SPDX-License-Identifier: Apache-2.0
# rabbitmq-plugins: what is enabled is kept in RabbitMQ's file, also for features that come later.
import json
import subprocess

from broker import TokkiMQ, answers
from harness import *
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

broker = TokkiMQ(starts=False)
FILE = os.path.join(broker.directory, "enabled_plugins")
os.environ["RABBITMQ_ENABLED_PLUGINS_FILE"] = FILE


def plugins(*arguments, code=0):
    """Output and errors of the tool."""
    command = [os.path.join(os.path.dirname(broker.binary), "rabbitmq-plugins"), "--data-dir", broker.data, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    eq(done.returncode, code, f"{arguments}: {done.stdout!r}, {done.stderr!r}")
    return done.stdout, done.stderr


def enabled():
    with open(FILE) as file:
        return file.read()


@check
def defaults():
    eq(plugins("list", "-m", "-E")[0].splitlines()[-2:], ["rabbitmq_management", "rabbitmq_prometheus"])
    plugins("set")
    eq(enabled(), "[].\n")


@check
def enabled_and_disabled():
    output, errors = plugins("enable", "rabbitmq_shovel_management")
    assert "set 5 plugins.\nOffline change; changes will take effect at broker restart.\n" in output, output
    eq(enabled(), "[rabbitmq_shovel_management].\n")
    errors = plugins("enable", "rabbitmq_top")[1]
    assert "but this version does not have the view of Erlang processes yet" in errors, errors
    broker.start()
    line = b"are ignored; disable them if you can do without them names=rabbitmq_top"
    until(lambda: line in broker.log())  # a thread of its own writes the log
    plugins("disable", "rabbitmq_top")
    output, _ = plugins("enable", "rabbitmq_management")
    assert "  rabbitmq_management_agent\n" in output and "Plugin configuration unchanged." in output, output
    eq(plugins("list", "-m", "-E")[0].splitlines()[1:], ["rabbitmq_management", "rabbitmq_shovel_management"])
    assert "[e*] rabbitmq_shovel            3.13.7\n" in plugins("list", "shovel")[0], plugins("list", "shovel")
    rows = json.loads(plugins("list", "--formatter", "json")[0])["plugins"]
    assert {"name": "rabbitmq_mqtt", "enabled": "not_enabled", "version": "3.13.7", "running": False} in [
        {key: value for key, value in row.items() if key != "running_version"} for row in rows
    ]
    over_http = {row["name"]: row for row in Api(broker.http_port()).get("/plugins")}
    eq([(row["name"], row["enabled"], row["running"]) for row in rows], [(name, row["enabled"], row["running"]) for name, row in over_http.items()])
    eq((over_http["rabbitmq_top"]["waits_for"], over_http["rabbitmq_management"]["waits_for"]), ("the view of Erlang processes", None))
    eq([over_http["rabbitmq_" + name]["always_available"] for name in ("shovel", "mqtt", "top")], [True, False, False])
    output, warning = plugins("disable", "rabbitmq_shovel")
    assert "go on without their plugins" in warning, warning
    Api(broker.http_port()).get("/overview")
    assert "disabled:\n  rabbitmq_shovel\n  rabbitmq_shovel_management\n\nstopped 2 plugins.\n" in output, output
    eq(enabled(), "[rabbitmq_management].\n")
    plugins("is_enabled", "rabbitmq_management", "rabbitmq_web_dispatch")
    assert "rabbitmq_mqtt is not enabled" in plugins("is_enabled", "rabbitmq_mqtt", code=69)[1]
    assert f"Enabled plugins file: {FILE}\n" in plugins("directories")[0]
    eq(plugins("-s", "set")[0], "")
    until(lambda: not answers(broker.http_port()), "the port of a disabled plugin closes")
    eq(enabled(), "[].\n")


@check
def mistakes():
    assert plugins("enable", "rabbitmq_nope", code=70)[1] == "Error:\n{:plugins_not_found, [:rabbitmq_nope]}\n"
    plugins("disable", "rabbitmq_nope")
    assert "not enough arguments" in plugins("enable", code=64)[1]
    with open(FILE, "w") as file:
        file.write("rabbitmq_management\n")
    assert FILE in plugins("list", code=78)[1]


with broker:
    main()
