# SPDX-License-Identifier: Apache-2.0
"""Bindings that change while transactions are open."""
from profiles.common import Profile
from steps import Call


class Rebinding(Profile):
    """The queue "all" gets every message, because TokkiMQ routes one without a queue again (docs/differences.md)."""

    weights = {"publish": 10, "bind": 6, "unbind": 5, "commit": 4, "rollback": 1, "get": 3}
    connections = 1

    def setup(self):
        return [
            Call("exchange.declare", exchange="e0~", type="topic"),
            *(Call("queue.declare", queue=name, durable=True) for name in ("q0~", "q1~", "q2~", "all~")),
            Call("queue.bind", exchange="e0~", queue="all~", routing_key="#"),
            *(Call("tx.select", channel=channel) for channel in (1, 2)),
        ]

    def publish(self):
        props = {"headers": {self.one_of(["CC", "BCC"]): ["b"]}} if self.maybe(0.2) else {}
        return self.publish_call(exchange="e0~", routing_key=self.one_of("ab"), props=props)

    def bind(self):
        return self.call("queue.bind", exchange="e0~", queue=self.queue(), routing_key=self.one_of("ab"))

    def unbind(self):
        return self.call("queue.unbind", exchange="e0~", queue=self.queue(), routing_key=self.one_of("ab"))

    def commit(self):
        return self.call("tx.commit")

    def rollback(self):
        return self.call("tx.rollback")

    def get(self):
        return self.call("basic.get", queue=self.queue(), no_ack=True)
