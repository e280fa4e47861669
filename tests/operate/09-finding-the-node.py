# SPDX-License-Identifier: Apache-2.0
# Broker and tools find the same node: by rabbitmq-env.conf, by RabbitMQ's variables, by the node's name from anywhere.
import subprocess

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

NODE = f"t{os.getpid()}@here"


class Placed(TokkiMQ):
    """A broker that is told by its environment where its data is, and tools that have this environment or another."""

    def __init__(self, **environment):
        super().__init__(starts=False)
        self.environment = {name: value.format(self.directory) for name, value in environment.items()}
        for variable in "TOKKI_DATA_DIR", "RABBITMQ_ENABLED_PLUGINS_FILE":
            os.environ.pop(variable, None)

    def command(self):
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        return ["env", *variables, self.binary, "--port", str(self.port)]

    def tool(self, name, *arguments, code=0, cwd="/", **environment):
        command = [os.path.join(os.path.dirname(self.binary), name), *arguments]
        done = subprocess.run(command, env={**os.environ, **environment}, cwd=cwd, capture_output=True, text=True, timeout=60)
        eq(done.returncode, code, f"{arguments}: {done.stdout!r}, {done.stderr!r}")
        return done.stdout + done.stderr


@check
def a_file_of_variables():
    broker = Placed(RABBITMQ_CONF_ENV_FILE="{}/rabbitmq-env.conf")
    with open(broker.environment["RABBITMQ_CONF_ENV_FILE"], "w") as file:
        file.write(f"NODENAME={NODE}\nMNESIA_BASE='{broker.directory}/mnesia'\nENABLED_PLUGINS=rabbitmq_prometheus\n")
        file.write(f"RABBITMQ_ENABLED_PLUGINS_FILE={broker.directory}/plugins\n")
    with broker:
        broker.start()
        assert os.path.exists(f"{broker.directory}/mnesia/{NODE}/admin.sock")
        assert NODE in broker.tool("rabbitmqctl", "ping", **broker.environment)
        listed = broker.tool("rabbitmq-plugins", "list", "-m", "-E", "-q", **broker.environment)
        eq(listed, "rabbitmq_prometheus\n")


@check
def a_node_by_its_name():
    with Placed(RABBITMQ_NODENAME=NODE, RABBITMQ_MNESIA_DIR="{}/data") as broker:
        broker.start()
        until(lambda: b"node started" in broker.log())
        assert "guest" in broker.tool("rabbitmqctl", "-n", NODE, "list_users")
        assert "guest" in broker.tool("rabbitmqctl", "list_users", RABBITMQ_NODENAME=NODE)
        nobody = "runs on this machine, and another one does not answer: "
        assert nobody in broker.tool("rabbitmqctl", "-n", f"not-{NODE}", "list_users", code=69)
        broker.tool("rabbitmqctl", "-n", NODE, "stop")  # Nobody waits for the process meanwhile, as without an init.
        assert b"node stopped" in broker.log(), "the tool waits for the end"
    assert nobody in broker.tool("rabbitmqctl", "-n", NODE, "list_users", code=69)


@check
def another_node_of_this_machine_by_its_name():
    """RABBITMQ_MNESIA_DIR is the directory of RABBITMQ_NODENAME, whether that node runs or not."""
    name = f"other-{NODE}"
    with (Placed(RABBITMQ_NODENAME=NODE, RABBITMQ_MNESIA_DIR="{}/data") as own,
          Placed(RABBITMQ_NODENAME=name, RABBITMQ_MNESIA_DIR="{}/data") as other):
        other.start()
        own.tool("rabbitmqctl", "-n", name, "await_startup", **own.environment)
        own.start()
        own.tool("rabbitmqctl", "await_startup", **own.environment)
        own.tool("rabbitmqctl", "-n", name, "add_vhost", "there", **own.environment)
        renamed = {**own.environment, "RABBITMQ_NODENAME": name}
        assert "there" in own.tool("rabbitmqctl", "list_vhosts", **renamed)
        eq(["there" in own.tool("rabbitmqctl", "list_vhosts", **node.environment) for node in (own, other)], [False, True])


@check
def the_variable_wins_over_another_node_in_the_working_directory():
    name = f"named-{NODE}"
    with (Placed(RABBITMQ_NODENAME=NODE, RABBITMQ_MNESIA_DIR="{}/data") as near,
          Placed(RABBITMQ_NODENAME=name, RABBITMQ_MNESIA_DIR="{}/data") as named):
        for node in near, named:
            node.start()
            node.tool("rabbitmqctl", "await_startup", **node.environment)
        named.tool("rabbitmqctl", "add_vhost", "there", **named.environment)
        for variables, has_it in ({}, False), ({"RABBITMQ_NODENAME": NODE}, False), ({"RABBITMQ_NODENAME": name}, True):
            eq("there" in near.tool("rabbitmqctl", "list_vhosts", cwd=near.directory, **variables), has_it, variables)


@check
def a_name_without_a_host():
    name = f"bare{os.getpid()}"
    with Placed(RABBITMQ_NODENAME=name, RABBITMQ_MNESIA_DIR="{}/data") as broker:
        broker.start()
        until(lambda: b"node started" in broker.log())
        assert f"{name}@" in broker.tool("rabbitmqctl", "-n", name, "ping")


@check
def the_node_says_where_its_plugins_are():
    """The tool wrote to the file of its own environment, and said that the plugin was started."""
    with Placed(RABBITMQ_NODENAME=NODE, RABBITMQ_MNESIA_DIR="{}/data", RABBITMQ_ENABLED_PLUGINS_FILE="{}/plugins") as broker:
        broker.start()
        until(lambda: b"node started" in broker.log())
        other = os.path.join(broker.directory, "other")
        broker.tool("rabbitmq-plugins", "-n", NODE, "set", "rabbitmq_management", RABBITMQ_ENABLED_PLUGINS_FILE=other)
        assert not os.path.exists(other)
        with open(f"{broker.directory}/plugins") as file:
            eq(file.read(), "[rabbitmq_management].\n")


main()
