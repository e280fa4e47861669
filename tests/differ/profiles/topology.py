# SPDX-License-Identifier: Apache-2.0
"""Declaring, binding and deleting queues and exchanges: arguments, equivalence, odd and reserved names."""
from codec import Tagged
from profiles.common import Profile
from steps import Seen

TIMES = [
    *[60000, 0, -1, "5", 2**32, 4294967295, 2**40, {}, [], Tagged("l", 60000), Tagged("b", 100), Tagged("B", 200)],
    *[Tagged("s", 1000), Tagged("u", 40000), Tagged("i", 60001), Tagged("d", 1.0), Tagged("f", 60000.0)],
    *[Tagged("t", True), Tagged("V"), Tagged("T", 60000), Tagged("D", (0, 60000)), Tagged("x", b"5")],
]
SIZES = [0, 5, Tagged("l", 5), Tagged("B", 200), -1, 2**40, "5", Tagged("d", 5.0), Tagged("t", True), Tagged("V"), {}]
NAMES = ["e0~", "e1~", "", "nope", 5, Tagged("x", b"e0"), Tagged("V"), [], {}]
# RabbitMQ refuses x-delivery-limit and x-dead-letter-strategy on classic queues (docs/differences.md).
QUEUE_ARGUMENTS = {
    "x-expires": TIMES,
    "x-message-ttl": TIMES,
    "x-max-length": SIZES,
    "x-max-length-bytes": SIZES,
    "x-max-priority": [*SIZES, 255, 256],
    "x-overflow": ["drop-head", "reject-publish", "reject-publish-dlx", "drop-tail", "", 1, Tagged("V"), Tagged("x", b"a")],
    "x-dead-letter-exchange": NAMES,
    "x-dead-letter-routing-key": NAMES,
    "x-single-active-consumer": [True, False, 1, "true", Tagged("V")],
    "x-queue-mode": ["lazy", "default"],
    "x-queue-type": ["classic"],
    "x-queue-version": [1, 2, Tagged("l", 2)],
    "x-queue-master-locator": ["min-masters", "client-local", "random"],
    "x-consumer-timeout": [3600000, 7200000, "5"],
    "x-consumer-disconnected-timeout": [1000, "5"],
    "x-delayed-retry-max": [1000, 2000],
    "x-stream-filter-size-bytes": [16, 32],
    "x-foo": ["bar", 1, [1], Tagged("V")],
    "x-ha-policy": ["all", "nodes", 3],
    "x-cancel-on-ha-failover": [True],
}
ALTERNATES = ["e0~", "e1~", "amq.fanout", "", "nope", 5, Tagged("V"), Tagged("x", b"nope"), []]
SYSTEM_EXCHANGES = [
    "",
    "amq.direct",
    "amq.topic",
    "amq.fanout",
    "amq.headers",
    "amq.match",
    "amq.nope",
    "amq.rabbitmq.trace",
]
ODD_NAMES = ["n\nq0~", "ü€~", "a b~", "x" * 240 + "~", "q0~\r\n", "AMQ.x~", "amq", "amqx~", " ~", "amq.~", "a/b?c#~"]
PRIORITIES = [1, Tagged("l", 1), Tagged("B", 3), 2**40, Tagged("s", -5)]


class Topology(Profile):
    weights = {
        **{"declare_queue": 20, "delete_queue": 6, "declare_exchange": 16, "delete_exchange": 6, "declare_unnamed": 3},
        **{"bind_queue": 12, "unbind_queue": 6, "bind_exchange": 7, "unbind_exchange": 4, "odd_name": 3},
        **{"purge": 2, "consume": 4, "cancel": 2, "publish": 8, "get": 3},
        **{"close_channel": 1, "drop": 1, "close_connection": 1},
    }

    def any_queue(self):
        return self.queue() if self.maybe(0.75) else self.one_of(["", Seen("queue", 0), "amq.x", "amq.gen-foo"])

    def any_exchange(self):
        return self.exchange() if self.maybe(0.6) else self.one_of(SYSTEM_EXCHANGES)

    def binding(self, **ends):
        arguments = self.one_of([{}, {}, {}, {"a": 1}, {"a": Tagged("l", 1)}, {"a": "1", "x-match": "any"}])
        return {"routing_key": self.key(), "arguments": arguments, **ends}

    def key(self):
        return self.one_of(["k", "k", "a.b", "#", "*.b", "", self.queue()])

    def declare_queue(self):
        arguments = self.random.sample(list(QUEUE_ARGUMENTS), self.one_of([0, 0, 1, 1, 2]))
        return self.call(
            "queue.declare",
            queue=self.any_queue(),
            passive=self.maybe(0.1),
            durable=self.maybe(0.3),
            auto_delete=self.maybe(0.2),
            nowait=self.maybe(0.05),
            arguments={argument: self.one_of(QUEUE_ARGUMENTS[argument]) for argument in arguments},
        )

    def declare_unnamed(self):
        return self.call("queue.declare", exclusive=self.maybe(), auto_delete=self.maybe(0.3))

    def delete_queue(self):
        return self.call("queue.delete", queue=self.any_queue(), if_unused=self.maybe(0.3), if_empty=self.maybe(0.3))

    def declare_exchange(self):
        arguments = {"alternate-exchange": self.one_of(ALTERNATES)} if self.maybe(0.3) else {}
        if self.maybe(0.1):
            arguments["x-foo"] = self.one_of([1, "a", Tagged("l", 1)])
        return self.call(
            "exchange.declare",
            exchange=self.any_exchange(),
            type=self.one_of(["direct", "fanout", "topic", "headers"]),
            passive=self.maybe(0.1),
            durable=self.maybe(0.3),
            auto_delete=self.maybe(0.25),
            internal=self.maybe(0.15),
            nowait=self.maybe(0.05),
            arguments=arguments,
        )

    def delete_exchange(self):
        return self.call("exchange.delete", exchange=self.any_exchange(), if_unused=self.maybe(0.4))

    def bind_queue(self):
        ends = self.binding(queue=self.any_queue(), exchange=self.any_exchange())
        return self.call("queue.bind", nowait=self.maybe(0.05), **ends)

    def unbind_queue(self):
        return self.call("queue.unbind", **self.binding(queue=self.any_queue(), exchange=self.any_exchange()))

    def exchange_ends(self):
        """At least one end is the program's own, so that the binding ends with it."""
        ends = [self.any_exchange(), self.exchange()] if self.maybe(0.75) else [self.exchange(), self.any_exchange()]
        return self.binding(source=ends[0], destination=ends[1])

    def bind_exchange(self):
        return self.call("exchange.bind", nowait=self.maybe(0.05), **self.exchange_ends())

    def unbind_exchange(self):
        return self.call("exchange.unbind", **self.exchange_ends())

    def odd_name(self):
        name = self.one_of(ODD_NAMES)
        queue_methods = ["queue.delete", "queue.purge", "basic.get", "basic.consume"]
        method = self.one_of(["queue.declare", "exchange.declare", "exchange.delete", *queue_methods])
        args = {
            "queue.declare": {"queue": name, "auto_delete": True, "exclusive": True},
            "exchange.declare": {"exchange": name, "auto_delete": True, "type": "direct"},
            "exchange.delete": {"exchange": name},
        }
        return self.call(method, **args.get(method, {"queue": name}))

    def purge(self):
        return self.call("queue.purge", queue=self.any_queue())

    def consume(self):
        return self.call(
            "basic.consume",
            queue=self.any_queue(),
            consumer_tag=self.new_consumer(5),
            no_ack=self.maybe(),
            exclusive=self.maybe(0.3),
            arguments=self.one_of([{}, {}, {"x-priority": self.one_of(PRIORITIES)}, {"x-foo": 1}]),
        )

    def cancel(self):
        return self.call("basic.cancel", consumer_tag=f"c{self.random.randrange(5)}")

    def publish(self):
        props = self.one_of([{}, {"headers": {"a": 1}}])
        return self.publish_call(
            exchange=self.any_exchange(), routing_key=self.key(), mandatory=self.maybe(0.7), props=props
        )

    def get(self):
        return self.call("basic.get", queue=self.any_queue(), no_ack=True)
