# SPDX-License-Identifier: Apache-2.0
"""What a broker has when a scene begins. Each function returns the sockets of the clients that it has connected."""
from urllib.parse import quote

import mqtt_wire
import stomp_client
import stream_client
from harness import until
from wire import connect

ODD = "a/b é%#"
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}


def escape(name):
    return quote(name, safe="")


def empty(side):
    for kind in ("vhosts", "users", "global-parameters"):
        for row in side.api.get(f"/{kind}"):
            if row["name"] not in ("guest", "internal_cluster_id"):
                side.api.delete(f"/{kind}/{escape(row['name'])}")
    side.api.put("/vhosts/%2F")
    side.api.put("/permissions/%2F/guest", EVERYTHING)
    side.api.put("/cluster-name", {"name": "cluster"})
    return []


def odd_names(side):
    empty(side)
    for vhost in map(escape, ("v", ODD)):
        side.api.put(f"/vhosts/{vhost}", {"tracing": False})  # RabbitMQ remembers it of a deleted one.
        for queue in ("q", ODD):
            side.api.put(f"/queues/{vhost}/{escape(queue)}", {"durable": True})
    for user in ("u", ODD):
        side.api.put(f"/users/{escape(user)}", {"password": "secret", "tags": ""})
    return []


def queues(side):
    """There is a queue of each type, which has the type's name and one message."""
    empty(side)
    for kind in ("classic", "quorum", "stream"):
        side.api.put(f"/queues/%2F/{kind}", {"durable": True, "arguments": {"x-queue-type": kind}})
        message = {"routing_key": kind, "properties": {}, "payload": "text", "payload_encoding": "string"}
        side.api.post("/exchanges/%2F/amq.default/publish", message)
    side.api.put("/exchanges/%2F/hash", {"type": "x-consistent-hash"})
    side.api.post("/bindings/%2F/e/hash/q/classic", {"routing_key": "2"})
    return []


def links(side):
    """A shovel and a federation link run within the broker."""
    empty(side)
    uri = f"amqp://127.0.0.1:{side.ports['AMQP']}"
    side.api.put("/exchanges/%2F/down", {"type": "topic", "durable": True})
    shovel = {"src-uri": uri, "src-queue": "from", "dest-uri": uri, "dest-queue": "to"}
    side.api.put("/parameters/shovel/%2F/move", {"value": shovel})
    side.api.put("/parameters/federation-upstream/%2F/up", {"value": {"uri": uri, "exchange": "amq.topic"}})
    side.api.put("/policies/%2F/p", {"pattern": "^down$", "definition": {"federation-upstream": "up"}})
    for path, member in (("/shovels", "state"), ("/federation-links", "status")):
        until(lambda: [row.get(member) for row in side.api.get(path)] == ["running"], f"a row in {path}", 60)
    side.names["LINK"] = side.api.get("/federation-links")[0]["id"]
    return []


def amqp_client(side):
    """Its consumer holds a message that it has not acknowledged."""
    queues(side)
    connection = connect(port=side.ports["AMQP"])
    channel = connection.channel()
    channel.rpc("basic.qos", prefetch_count=7)
    channel.consume("classic", "tag", arguments={"x-priority": 1})
    channel.delivery()
    return [connection.sock]


def other_clients(side):
    """The one of the stream protocol publishes, is the active consumer of a group, and has stored an offset."""
    empty(side)
    sockets = [stomp_client.dial(side.ports[listener]) for listener in ("STOMP", "STREAM")]
    stomp_client.Client(sockets[0]).login(host="/")
    client = stream_client.Client(sockets[1]).greet().authenticate().open()
    client.declare(client.create("stream"), name="publisher")
    client.publish([b"1"])
    client.join("stream")
    client.turn(True, "first")
    client.take(1)
    client.store("stream", "reader", 0)
    until(lambda: client.stored("stream", "reader") == 0, "the stored offset")
    mqtt = mqtt_wire.Client(side.ports["MQTT"])
    mqtt.connect("sensor")
    return [*sockets, mqtt.socket]
