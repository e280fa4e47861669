# SPDX-License-Identifier: Apache-2.0
"""Queues with x-max-priority."""
from profiles.common import QueueProfile
from steps import Call


class Priorities(QueueProfile):
    def setup(self):
        return [
            Call("queue.declare", queue=f"q{i}~", durable=self.maybe(), arguments={"x-max-priority": most})
            for i, most in enumerate([5, self.one_of([0, 1, 255]), 9])
        ]

    def publish(self):
        """One at a time: of several in one write, TokkiMQ delivers the highest first, also to an idle consumer."""
        props = {"delivery_mode": 2} if self.maybe(0.3) else {}
        if self.maybe(0.9):
            props["priority"] = self.one_of([0, 1, 1, 4, 5, 5, 9, 255])
        return self.publish_call(routing_key=self.queue(), mandatory=self.maybe(0.2), props=props)

    def declare(self):
        return self.call("queue.declare", queue=self.queue(), arguments={"x-max-priority": self.one_of([5, 9, -1, 256])})
