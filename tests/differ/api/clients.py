# SPDX-License-Identifier: Apache-2.0
"""The clients that a broker has while the routes about connections, channels, consumers and publishers are compared."""
import stream_client
from harness import until
from programs import VHOSTS, escape
from stomp_client import dial
from wire import connect


def amqp(ports):
    """Returns its socket, and for each list a member that RabbitMQ shows only after it has taken a sample."""
    connection = connect(port=ports["amqp"], vhost=VHOSTS[0], connection_name="a client")
    channel = connection.channel()
    channel.queue("consumed", durable=True, exclusive=False)
    channel.rpc("basic.qos", prefetch_count=7)
    channel.consume("consumed", "tag", arguments={"x-priority": 1})
    channel.rpc("confirm.select")
    channel.publish("", "consumed")
    channel.delivery()
    return connection.sock, {
        "/connections": "channels",
        "/channels": "messages_unacknowledged",
        "/consumers": "channel_details",
    }


def stream(ports):
    """The same for the stream protocol."""
    sock = dial(ports["stream"])
    client = stream_client.Client(sock).greet().authenticate().open(VHOSTS[0])
    name = client.declare(client.create("stream"), name="publisher")
    client.publish([b"1"])
    client.subscribe(name)
    client.take(1)
    return sock, {
        "/stream/connections": "recv_oct",
        "/stream/consumers": "consumed",
        "/stream/publishers": "confirmed",
        "/consumers": "channel_details",
    }


class Client:
    """It has published one message, and has got it. `start` is one of the functions above."""

    def __init__(self, api, ports, start):
        self.api = api
        self.socket, self.sampled = start(ports)
        self.name = " -> ".join("%s:%d" % end for end in (self.socket.getsockname(), self.socket.getpeername()))
        for path, member in self.sampled.items():
            until(lambda: any(row.get(member) for row in api.get(path)), f"{member} in {path}", 60)
        if start is amqp:  # Each broker adds to its sums at its own times.
            vhost = f"/vhosts/{escape(VHOSTS[0])}"
            until(lambda: all(map(api.get(vhost).get("message_stats", {}).get, ("confirm", "deliver"))), "sums", 60)

    def close(self):
        self.socket.close()
        for path in self.sampled:
            until(lambda: not self.api.get(path), f"an empty {path}", 60)
