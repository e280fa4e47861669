# SPDX-License-Identifier: Apache-2.0
"""Quorum queues: priorities, drop-head, delivery limits and dead letters."""
from player import is_level_4_2
from profiles.common import QueueProfile
from steps import Call, OneWrite


class Quorum(QueueProfile):
    """q0 and q1 are quorum queues, and q2 gets the dead letters of q0. At level 4.2 it may be one too."""

    weights = {"publish": 34, "consume": 6, "get": 14, "ack": 10, "reject": 12, "close_channel": 2, "purge": 0.5}
    connections = 1

    def setup(self):
        to_last = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q2~"}
        last = {"x-queue-type": "quorum"} if is_level_4_2() and self.maybe(0.5) else {}
        return [
            Call("queue.declare", queue="q0~", durable=True, arguments=self.rules() | to_last),
            Call("queue.declare", queue="q1~", durable=True, arguments=self.rules()),
            Call("queue.declare", queue="q2~", durable=bool(last), arguments=last),
        ]

    def rules(self):
        rules = {"x-queue-type": "quorum", "x-delivery-limit": self.one_of([0, 1, 2, 20])}
        return rules | self.one_of([{}, {"x-max-length": 2}, {"x-max-length": 5}, {"x-max-length-bytes": 12}])

    def quorum_queue(self):
        return self.one_of(["q0~", "q0~", "q1~"])

    def publish(self):
        props = {"priority": self.one_of([0, 4, 5, 9])} if self.maybe(0.8) else {}
        call = self.publish_call(routing_key=self.quorum_queue(), props=props)
        if not is_level_4_2():  # 3.13 reverses the dead letters that one larger message pushes out (differences.md).
            call.body = call.body.ljust(3)
        return call

    def consume(self):
        """One consumer for each queue, with one message. Several consumers take turns in another order, and several
        messages that have come back wait in another order (docs/differences.md)."""
        queue = self.quorum_queue()
        _, consumers = self.reference.look_at_queues()[queue]
        if consumers > 0:
            return self.publish()
        return OneWrite(Call("basic.qos", prefetch_count=1), Call("basic.consume", queue=queue, consumer_tag=queue))

    def get(self):
        """RabbitMQ counts an unacknowledged get as a consumer. These have a channel of their own, on which nothing is
        settled."""
        return Call("basic.get", channel=3, queue=self.queue(), no_ack=True)

    def settle(self, method, **args):
        self.reference.unsettled.pop((0, 3), None)
        return super().settle(method, **args)
