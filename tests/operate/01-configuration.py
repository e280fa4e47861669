# SPDX-License-Identifier: Apache-2.0
# RabbitMQ's configuration files work here: what they set, which source wins, what a mistake looks like, the reload.
import signal
import subprocess

from broker import TokkiMQ, free_port
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")


class Configured(TokkiMQ):
    """A broker whose `files` (name: text) stand in a directory of configuration; the first is the main one."""

    def __init__(self, files, options=(), environment=None, starts=True):
        super().__init__(options=options, starts=False)
        self.etc = os.path.join(self.directory, "etc")
        os.mkdir(self.etc)
        self.main = os.path.join(self.etc, next(iter(files)))
        for name, text in files.items():
            self.write(name, text)
        self.environment = {"RABBITMQ_CONFIG_FILES": os.path.join(self.etc, "conf.d"), **(environment or {})}
        if starts:
            self.start()

    def write(self, name, text):
        path = os.path.join(self.etc, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w") as file:
            file.write(text)

    def command(self):
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        config = ["--data-dir", self.data, "--config", self.main]
        return ["env", *variables, self.binary, *config, *self.options]

    def check(self):
        """What --check-config says: exit code, output, errors."""
        done = subprocess.run([*self.command(), "--check-config"], capture_output=True, text=True, timeout=60)
        return done.returncode, done.stdout, done.stderr


def tune(port):
    connection = Connection(port=port)
    connection.start()
    connection.start_ok()
    return connection.wait(0, "connection.tune")


@check
def a_file_and_what_is_beside_it():
    first, second = free_port(), free_port()
    with Configured(
        {
            "rabbitmq.conf": f"# a comment\nlisteners.tcp.default = {first}\nheartbeat = 30\nchannel_max = 100\n",
            "conf.d/20.conf": "heartbeat = 20\n",
            "conf.d/10.conf": f"heartbeat = 10\nlisteners.tcp.local = 127.0.0.1:{second}\nmax_message_size = 1000\n",
        },
        starts=False,
    ) as broker:
        broker.port = first
        broker.start()
        for port in first, second:
            offered = tune(port)
            eq((offered.heartbeat, offered.channel_max, offered.frame_max), (20, 100, 131072))
        ch = connect(port=second).channel()
        ch.publish(body=b"x" * 1000)
        ch.publish(body=b"x" * 1001)
        text = "PRECONDITION_FAILED - message size 1001 is larger than configured max size 1000"
        ch.closed(406, text, "basic.publish")


@check
def the_old_notation():
    with Configured(
        {"rabbitmq.config": "[{rabbit, [{heartbeat, 7}, {queue_index_embed_msgs_below, 4096}]}].\n"},
        environment={"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+P 1000000 -rabbit channel_max 9"},
        starts=False,
    ) as broker:
        broker.options = ["--port", str(broker.port)]
        broker.start()
        offered = tune(broker.port)
        eq((offered.heartbeat, offered.channel_max), (7, 9))
        line = b"tune RabbitMQ's internals have no effect here names=rabbit.queue_index_embed_msgs_below"
        until(lambda: line in broker.log())


@check
def the_command_line_beats_the_environment_beats_the_file():
    ports = [free_port() for _ in range(3)]
    files = {"rabbitmq.conf": f"listeners.tcp.default = {ports[0]}\n"}
    for options, environment, port in (
        ([], {}, ports[0]),
        ([], {"RABBITMQ_NODE_PORT": ports[1]}, ports[1]),
        (["--port", str(ports[2])], {"RABBITMQ_NODE_PORT": ports[1]}, ports[2]),
    ):
        with Configured(files, options, environment, starts=False) as broker:
            broker.port = port
            broker.start()


@check
def mistakes_are_named_and_nothing_starts():
    cases = {
        "heartbeat = 30\nhartbeat = 20\n": ":2: there is no setting 'hartbeat'; did you mean 'heartbeat'?",
        "heartbeat = soon\n": ":1: 'heartbeat' must be a number from 0 to 65535, not 'soon'",
        "heartbeat\n": ":1: expected a line of the form 'key = value'",
        "\nshovel.operating_mode = library\n": ":2: 'shovel.operating_mode' needs other modes of the shovel plugin than 'standard', which this version does not have; "
        "remove the line, or start with --lenient",
    }
    for text, error in cases.items():
        with Configured({"rabbitmq.conf": text}, starts=False) as broker:
            eq(broker.check(), (2, "", f"tokkimq: {broker.main}{error}\n"))
            assert broker.refused().startswith("tokkimq: ")
            assert not os.path.exists(broker.data)
    with Configured({"rabbitmq.conf": "shovel.operating_mode = library\n"}, ["--lenient"], starts=False) as broker:
        code, output, errors = broker.check()
        eq((code, errors), (0, ""))
        missing = f"Ignored, because this version does not support it:\n{broker.main}:1: 'shovel.operating_mode' needs other modes of the shovel plugin than 'standard'\n"
        assert output.endswith(f"{missing}The configuration is good.\n"), output
        broker.main = "/nonexistent/rabbitmq.conf"
        eq(broker.check(), (2, "", "tokkimq: /nonexistent/rabbitmq.conf: No such file or directory\n"))


@check
def all_mistakes_are_named_at_once():
    files = {
        "rabbitmq.conf": "heartbeat = soon\nno line\nhartbeat = 20\n",
        "conf.d/10.conf": "frame_max = 1\ndefault_policies.operator.a.max_length = x\n",
    }
    with Configured(files, ["--port", "x"], starts=False) as broker:
        code, output, errors = broker.check()
        eq((code, output), (2, ""))
        more = os.path.join(broker.etc, "conf.d/10.conf")
        begins = [f"{broker.main}:2: ", f"{broker.main}:1: ", f"{broker.main}:3: ", f"{more}:1: ", "--port: ", f"{more}:2: "]
        lines = errors.splitlines()
        eq(len(lines), len(begins))
        for line, begin in zip(lines, begins):
            assert line.startswith("tokkimq: " + begin), errors


@check
def a_reload_changes_what_can_change():
    with Configured({"rabbitmq.conf": "heartbeat = 30\n"}, starts=False) as broker:
        broker.options = ["--port", str(broker.port)]
        broker.start()
        eq(tune(broker.port).heartbeat, 30)
        broker.write("rabbitmq.conf", "heartbeat = 15\ncluster_name = other\n")
        broker.process.send_signal(signal.SIGHUP)
        until(lambda: b"names=cluster_name" in broker.log(), "the reload")
        eq(tune(broker.port).heartbeat, 15)
        tool = [os.path.join(os.path.dirname(broker.binary), "rabbitmqctl"), "--data-dir", broker.data, "reload"]
        done = subprocess.run(tool, capture_output=True, text=True, timeout=60)
        eq((done.returncode, done.stderr), (0, "Warning: these settings take effect only after a restart: cluster_name\n"))
        broker.write("rabbitmq.conf", "heartbeat = x\n")
        broker.process.send_signal(signal.SIGHUP)
        until(lambda: b"has an error and was not reloaded" in broker.log(), "the complaint")
        eq(tune(broker.port).heartbeat, 15)
        done = subprocess.run(tool, capture_output=True, text=True, timeout=60)
        reason = f"{broker.main}:1: 'heartbeat' must be a number from 0 to 65535, not 'x'"
        eq((done.returncode, done.stderr), (69, f"Error:\n{reason}\n"))


@check
def a_reload_without_the_file_of_a_variable_changes_nothing():
    with Configured({"rabbitmq.conf": "", "more.config": "[{rabbit, [{heartbeat, 30}]}]."}, starts=False) as broker:
        broker.options = ["--port", str(broker.port)]
        broker.environment["RABBITMQ_ADVANCED_CONFIG_FILE"] = path = os.path.join(broker.etc, "more.config")
        broker.start()
        os.remove(path)
        tool = [os.path.join(os.path.dirname(broker.binary), "rabbitmqctl"), "--data-dir", broker.data, "reload"]
        done = subprocess.run(tool, capture_output=True, text=True, timeout=60)
        eq((done.returncode, "is gone" in done.stderr, tune(broker.port).heartbeat), (69, True, 30))
        eq(broker.halt(), [])
        broker.start()
        eq(subprocess.run(tool, capture_output=True, timeout=60).returncode, 0)


main()
