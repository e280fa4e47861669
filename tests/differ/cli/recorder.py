# SPDX-License-Identifier: Apache-2.0
"""RabbitMQ's answers. It is slow to start, so a scene is played once and kept in a file."""
import hashlib
import inspect
import json
import os

import broker
from resident_tools import ResidentTools
from side import LISTENERS, PLUGINS, Answer, Side


class Recorder:
    """It starts RabbitMQ only when `folder` lacks the answers to a scene."""

    def __init__(self, folder):
        self.folder, self.rabbitmq, self.tools = folder, None, None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.tools:
            self.tools.close()
        if self.rabbitmq:
            self.rabbitmq.stop()

    def side(self):
        if not self.rabbitmq:
            os.environ["ORACLE_PLUGINS"] = ",".join(PLUGINS)
            self.rabbitmq = broker.Oracle("rabbitmq4", [name for name in LISTENERS if name != "AMQP"])
            self.tools = ResidentTools(self.rabbitmq.script)
        self.rabbitmq.start()  # The scene before may have ended the node.
        ports = {name: int(os.environ[f"ORACLE_{name}_PORT"]) for name in LISTENERS}
        return Side(ports, self.rabbitmq.node_pid(), self.tools.run)

    def answers(self, scene):
        script = json.dumps([inspect.getsource(scene.prepare), scene.commands, PLUGINS])
        path = os.path.join(self.folder, f"{scene.name}-{hashlib.sha256(script.encode()).hexdigest()[:12]}.json")
        if not os.path.exists(path):
            text = json.dumps(self.side().play(scene), indent=1)
            # Tools that were interrupted still answer for a moment. Their errors must not be kept for later runs.
            assert "Distribution failed: :already_present" not in text, f"RabbitMQ's tools stopped during {scene.name}"
            os.makedirs(self.folder, exist_ok=True)
            with open(path, "w") as file:
                file.write(text)
        with open(path) as file:
            return [Answer(*answer) for answer in json.load(file)]
