# SPDX-License-Identifier: Apache-2.0
"""Brokers for the tests of MQTT: a TokkiMQ with the plugins, Mosquitto, or one that runs already."""
import atexit
import os
import shutil
import subprocess
import tempfile

from broker import answers, free_port
from cluster import Node
from harness import *
from management import Api
from mqtt_wire import *

PEER = os.environ.get("MQTT_PEER", "tokkimq" if TOKKI else "rabbitmq")  # tests/mqtt/README.md


class Listener:
    def __init__(self, port):
        self.mqtt_port = port

    def client(self, id=None, version=5, **options):
        return Client(self.mqtt_port, version).connect(id, **options)

    def lasting(self, id=None, version=5, session_expiry=600, **options):
        return self.client(id, version, clean=False, session_expiry=session_expiry, **options)


class MqttNode(Node, Listener):
    def __init__(self, settings="", name="m", options=("--shards=3",), starts=True, **more):
        if not TOKKI:
            skip("starts TokkiMQ brokers")
        super().__init__(name, options=options, starts=False, **more)
        self.mqtt_port, self.web_port, self.plugins = free_port(), free_port(), f"{self.directory}/enabled_plugins"
        self.wrapper += [f"RABBITMQ_ENABLED_PLUGINS_FILE={self.plugins}"]
        with open(self.plugins, "w") as file:
            file.write("[rabbitmq_management,rabbitmq_mqtt,rabbitmq_web_mqtt].")
        self.configure(
            f"mqtt.listeners.tcp.default = {self.mqtt_port}\nweb_mqtt.tcp.port = {self.web_port}\n{settings}"
        )
        if starts:
            self.start()

    @property
    def api(self):
        return Api(self.http_port())

    def queues_with(self, part):
        return {queue["name"]: queue for queue in self.api.get("/queues") if part in queue["name"]}

    def crash(self):
        self.kill()
        self.start()


class Mosquitto(Listener):
    def __init__(self):
        super().__init__(free_port())
        self.file = tempfile.NamedTemporaryFile("w", suffix=".conf", buffering=1)
        self.file.write(f"listener {self.mqtt_port} 127.0.0.1\nallow_anonymous true\nmax_queued_messages 0\n")
        program = shutil.which("mosquitto") or "/usr/sbin/mosquitto"
        self.process = subprocess.Popen([program, "-c", self.file.name], stderr=subprocess.DEVNULL)
        self.pid = self.process.pid
        atexit.register(self.remove)
        until(lambda: answers(self.mqtt_port), "Mosquitto listens")

    def remove(self):
        self.process.kill()
        self.process.wait()


def any_broker():
    if PEER == "rabbitmq":
        if "ORACLE_MQTT_PORT" not in os.environ:
            skip("needs ORACLE_MQTT_PORT")
        return Listener(int(os.environ["ORACLE_MQTT_PORT"]))
    return Mosquitto() if PEER == "mosquitto" else MqttNode()


def retained_figure(node, name):
    client = node.client().subscribe(f"$SYS/broker/retained messages/{name}")
    figure = int(client.receive().payload)
    client.disconnect()
    return figure


def but(*peers):
    """A check that these brokers fail: they lack the feature, or differ (docs/mqtt.md)."""
    return (lambda function: function) if PEER in peers else check


ours = but("mosquitto", "rabbitmq")


def run(*brokers):
    """As main; at the end each TokkiMQ must stop cleanly."""

    @ours
    def stops_cleanly():
        for broker in brokers:
            eq(broker.stop(), [])

    main()
