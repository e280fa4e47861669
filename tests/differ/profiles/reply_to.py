# SPDX-License-Identifier: Apache-2.0
"""Direct reply-to, used and misused."""
from player import is_level_4_2
from profiles.common import Profile
from steps import Call, Seen

NAME = "amq.rabbitmq.reply-to"


class ReplyTo(Profile):
    weights = {
        **{"consume": 3, "ask": 4, "get": 2, "answer": 3, "cancel": 1, "use_as_queue": 1, "look": 1},
        **{"close_channel": 0.25, "drop": 0.25, "confirm": 0.25, "bind": 0.25},
    }

    def setup(self):
        return [Call("queue.declare", queue="q0~")]

    def name(self):
        return self.one_of([NAME, Seen("reply-to", 0), NAME + ".x"])

    def consume(self):
        return self.call("basic.consume", queue=NAME, no_ack=self.maybe(0.9), exclusive=self.maybe(0.1))

    def ask(self):
        reply_to = NAME if self.maybe(0.7) else self.one_of(["x", NAME + ".x"])
        queue = self.one_of(["q0~", "q0~", "none"])
        return self.publish_call(routing_key=queue, mandatory=self.maybe(), props={"reply_to": reply_to})

    def get(self):
        return self.call("basic.get", queue="q0~", no_ack=True)

    def answer(self):
        """RabbitMQ 3.13 returns a mandatory answer even though it delivers it (../differences.md)."""
        key = self.one_of([*(Seen("reply-to", i) for i in range(3)), NAME, NAME + ".foo"])
        props = {"delivery_mode": 2} if self.maybe(0.3) else {}
        exchange, mandatory = "" if self.maybe(0.85) else "amq.direct", is_level_4_2() and self.maybe(0.3)
        return self.publish_call(routing_key=key, exchange=exchange, mandatory=mandatory, props=props)

    def cancel(self):
        return self.call("basic.cancel", consumer_tag=Seen("consumer", self.random.randrange(3)))

    def use_as_queue(self):
        method = self.one_of(["queue.declare", "queue.declare", "queue.delete", "queue.purge", "basic.get"])
        # For RabbitMQ 4.2 an address is a queue of a special type (docs/differences.md).
        return self.call(method, queue=self.one_of([NAME, NAME + ".x"]) if is_level_4_2() else self.name())

    def look(self):
        call = self.call("queue.declare", queue=self.name(), passive=True)
        if is_level_4_2():  # It does not find the address of the channel that asks.
            call.channel = 3
        return call

    def confirm(self):
        return self.call("confirm.select")

    def bind(self):
        return self.call("queue.bind", queue=NAME, exchange="amq.direct", routing_key="k")
