# SPDX-License-Identifier: Apache-2.0
# A broker with its own data directory and port runs beside the machine's broker and leaves its files alone.
# timeout: 120
import os
import pathlib
import signal
import subprocess

from broker import TokkiMQ, answers
from frozen import freeze_process
from harness import PATIENCE, check, connect, eq, lacks, main, until
from hosts import isolate, run

isolate()  # From here on the ports and the mounts are this test's own.
run("ip", "link", "set", "lo", "up")
for folder in "/run", "/var/lib":
    run("mount", "-t", "tmpfs", "-o", "mode=755", "none", folder)
for folder in "/run/upper", "/run/work", "/var/lib/rabbitmq":
    os.mkdir(folder)
if subprocess.call("mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc".split()):
    lacks("needs an overlay file system on /etc")
os.makedirs("/etc/rabbitmq", exist_ok=True)
run("mount", "-t", "tmpfs", "-o", "mode=755", "none", "/etc/rabbitmq")
for variable in "TOKKI_MANAGEMENT_PORT", "TOKKI_METRICS_PORT":
    del os.environ[variable]
NAME = os.environ["RABBITMQ_NODENAME"] = f"beside{os.getpid()}@localhost"

PLUGINS = pathlib.Path("/etc/rabbitmq/enabled_plugins")
PLUGINS.write_text("[rabbitmq_management,rabbitmq_prometheus,rabbitmq_stomp].\n")
installed = TokkiMQ(port=5672, starts=False)
installed.data = "/var/lib/rabbitmq/installed"
installed.start()


def tool(broker, name, *words):
    command = [os.path.join(os.path.dirname(broker.binary), name), "--data-dir", broker.data, "-q", *words]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=4 * PATIENCE, check=True).stdout


def enabled(broker):
    return set(tool(broker, "rabbitmq-plugins", "list", "-m", "-E").split())


@check
def taken_default_ports_are_warnings():
    with TokkiMQ() as second:
        for port in 15672, 15692, 61613:
            until(lambda: b"runs without this listener port=%d " % port in second.log(), f"the warning about {port}")
        tool(second, "rabbitmqctl", "stop_app")
        tool(second, "rabbitmqctl", "start_app")
        connect(port=second.port).end()


@check
def a_taken_port_that_was_asked_for_stops_the_start():
    with TokkiMQ(options=["--management-port", "15672"], starts=False) as second:
        assert "port 15672 for management is taken" in second.refused()


@check
def a_second_broker_inherits_the_plugins_and_changes_only_its_own():
    before = PLUGINS.read_text()
    with TokkiMQ() as second:
        eq(enabled(second), enabled(installed))
        tool(second, "rabbitmq-plugins", "disable", "rabbitmq_stomp")
        tool(second, "rabbitmq-plugins", "enable", "rabbitmq_mqtt")
        assert answers(1883)
        eq(second.halt(), [])
        tool(second, "rabbitmq-plugins", "enable", "--offline", "rabbitmq_shovel")
        second.start()
        eq(enabled(second), {"rabbitmq_management", "rabbitmq_prometheus", "rabbitmq_mqtt", "rabbitmq_shovel"})
    with TokkiMQ(wrapper=["env", "RABBITMQ_ENABLED_PLUGINS=rabbitmq_shovel"]) as third:
        eq(enabled(third), {"rabbitmq_shovel"})
    eq(PLUGINS.read_text(), before)


@check
def the_installed_broker_keeps_its_note_even_while_it_is_frozen():
    freeze_process(installed.pid)
    try:
        with TokkiMQ():
            eq(os.readlink(f"/run/tokkimq/{NAME}"), installed.data)
    finally:
        installed.process.send_signal(signal.SIGCONT)
    eq(os.readlink(f"/run/tokkimq/{NAME}"), installed.data)


@check
def the_installed_broker_changes_the_file_of_the_machine():
    tool(installed, "rabbitmq-plugins", "enable", "rabbitmq_shovel")
    assert "rabbitmq_shovel" in PLUGINS.read_text()
    eq(installed.stop(), [])


main()
