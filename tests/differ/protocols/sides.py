# SPDX-License-Identifier: Apache-2.0
"""The two brokers, with all protocols and the event exchange."""
import collections
import os
import threading

import broker
from configured import Configured
from management import Api
from wire import connect

ORACLES = {"3.13": "rabbitmq3", "4.2": "rabbitmq4"}
LISTENERS = "MQTT", "STOMP", "STREAM"
PLUGINS = "rabbitmq_amqp1_0,rabbitmq_event_exchange,rabbitmq_stream_management"


class Side:
    """One broker. `ports` has the keys AMQP, HTTP, MQTT, STOMP and STREAM."""

    def __init__(self, name, level, node, ports):
        self.name, self.level, self.node, self.ports = name, level, node, ports
        self.watcher_lock, self.events = threading.Lock(), collections.defaultdict(list)
        self.attach()

    def attach(self):
        self.ports |= {"AMQP": self.node.port, "HTTP": self.node.http_port()}
        self.api = Api(self.ports["HTTP"])
        self.watcher = connect(port=self.node.port).channel()
        self.event_queue = self.watcher.queue()
        for subject in "queue", "binding", "consumer", "connection", "channel":
            self.watcher.bind(self.event_queue, "amq.rabbitmq.event", f"{subject}.*")
        self.watcher.consume(self.event_queue, no_ack=True)

    def events_of(self, vhost):
        """The routing key and headers of each event in the vhost since the broker started."""
        with self.watcher_lock:
            self.watcher.count(self.event_queue)
            for event in self.watcher.c.methods:
                self.events[event.props["headers"].get("vhost")].append((event.routing_key, event.props["headers"]))
            self.watcher.c.methods.clear()
            return self.events[vhost]

    def restart(self):
        """Only the events of bindings are kept, which tell a later bind without effect from a new one."""
        self.events_of(None)
        for events in self.events.values():
            events[:] = [event for event in events if event[0] == "binding.created"]
        self.watcher.c.close()
        complaints = self.node.halt()
        assert not complaints, f"{self.name}: {complaints}"
        self.node.start()
        self.attach()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.watcher.c.close()
        complaints = self.node.stop()
        assert not complaints, f"{self.name}: {complaints}"


def rabbitmq(level):
    os.environ["ORACLE_PLUGINS"] = PLUGINS
    node = broker.Oracle(ORACLES[level], ["HTTP", *LISTENERS])
    return Side("RabbitMQ", level, node, {name: int(os.environ[f"ORACLE_{name}_PORT"]) for name in LISTENERS})


def tokkimq(level):
    ports = {name: broker.free_port() for name in LISTENERS}
    lines = [f"{name.lower()}.listeners.tcp.1 = 127.0.0.1:{port}" for name, port in ports.items()]
    lines += [f"tokkimq.compatibility = {level}", "stream.advertised_host = 127.0.0.1"]
    plugins = f"[{PLUGINS},rabbitmq_management,rabbitmq_mqtt,rabbitmq_stomp,rabbitmq_stream]."
    return Side("TokkiMQ", level, Configured("\n".join(lines) + "\n", plugins=plugins), ports)
