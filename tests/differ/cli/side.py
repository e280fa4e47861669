# SPDX-License-Identifier: Apache-2.0
"""Plays a scene on one broker, and takes the broker's own names out of what its tools print."""
import collections
import os
import re
import tempfile

from management import Api

# `prepare` gets the Side, and returns the sockets of the clients that it has connected. A command is a list of words.
Scene = collections.namedtuple("Scene", "name prepare commands")
Answer = collections.namedtuple("Answer", "code output errors")

# Each of these listeners has a port in `Side.ports`, and a word such as AMQP_PORT in commands and answers.
LISTENERS = ("AMQP", "HTTP", "METRICS", "MQTT", "STOMP", "STREAM", "WEB_MQTT", "WEB_STOMP")
PLUGINS = [f"rabbitmq_{name}" for name in """auth_backend_cache auth_backend_oauth2 consistent_hash_exchange
    federation_management management mqtt prometheus shovel_management stomp stream web_mqtt web_stomp""".split()]
PATIENCE_S = 300


def program_of(tool):
    return "rabbitmqctl" if tool == "ctl" else f"rabbitmq-{tool}"


class Side:
    """One broker. `run` gets the name of one of its tools, the words and a directory, and returns an Answer."""

    def __init__(self, ports, pid, run):
        self.ports, self.run, self.api = ports, run, Api(ports["HTTP"])
        self.names = {"NODE": self.api.get("/overview")["node"], "OS_PID": str(pid)}
        self.names.update({f"{listener}_PORT": str(port) for listener, port in ports.items()})

    def without_names(self, text):
        for word, name in self.names.items():
            text = re.sub(rf"(?<!\d)(?<!\d\.){re.escape(name)}(?!\d|\.\d+[,}}])", word, text)
        return text

    def play(self, scene):
        """Returns an answer for each command. LAST in a command is the last line of the answer before it."""
        sockets = scene.prepare(self)
        self.names.update({f"CLIENT_{i}": str(each.getsockname()[1]) for i, each in enumerate(sockets)})
        answers, last = [], ""
        with tempfile.TemporaryDirectory() as folder:
            with open(os.path.join(folder, "probe.erl"), "w") as file:
                file.write("rabbit:is_running().\n")
            for tool, *words in scene.commands:
                names = {**self.names, "LAST": last}
                code, *texts = self.run(program_of(tool), [names.get(word, word) for word in words], folder)
                last = texts[0].strip().rpartition("\n")[2]
                answers.append(Answer(code, *(self.without_names(text.replace(folder, "DIR")) for text in texts)))
        for each in sockets:
            each.close()
        return answers
