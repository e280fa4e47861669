# SPDX-License-Identifier: Apache-2.0
"""What the profiles have in common: a profile makes random programs about one subject."""
from codec import Tagged
from steps import Call, Drop, OneWrite, Seen, Sleep

# One value of each type and some that look alike.
VALUES = [
    *(Tagged("t", flag) for flag in (True, False)),
    *(Tagged("b", -1), Tagged("B", 200), Tagged("s", -300), Tagged("u", 60000), Tagged("i", 4000000000)),
    *(Tagged("I", 1), Tagged("I", 0), Tagged("l", 1), Tagged("l", -(2**63)), Tagged("L", 5)),
    *(Tagged("f", 1.0), Tagged("f", 0.5), Tagged("d", 1.0), Tagged("d", 1.5), Tagged("T", 1), Tagged("T", 1600000000)),
    *(Tagged("S", "1"), Tagged("S", ""), Tagged("S", "v"), Tagged("S", "True"), Tagged("x", b"v"), Tagged("x", b"")),
    *(Tagged("V"), Tagged("D", (0, 1)), Tagged("D", (2, 150)), Tagged("F", {}), Tagged("A", [])),
    *(Tagged("F", {"a": Tagged("I", 1)}), Tagged("F", {"a": Tagged("l", 1)})),
    *(Tagged("A", [Tagged("I", 1)]), Tagged("A", [Tagged("l", 1)]), Tagged("A", [Tagged("V")])),
]


class Profile:
    """A subclass says in `weights` how often each of its methods makes the next step, and in `setup` what comes first.

    `reference` is the player of RabbitMQ: its unsettled deliveries tell what can be settled."""

    weights = {}
    connections, channels = 2, 2

    def __init__(self, random, reference):
        self.random, self.reference = random, reference
        self.published = self.consumers = 0

    def setup(self):
        return []

    def steps(self, count):
        """A program of `count` steps and those of the setup."""
        yield from self.setup()
        for _ in range(count):
            yield getattr(self, self.one_of(self.weights))()

    # -- chance
    def one_of(self, choices):
        """One of a sequence; of a dict by its weights."""
        if isinstance(choices, dict):
            return self.random.choices(list(choices), choices.values())[0]
        return self.random.choice(choices)

    def maybe(self, probability=0.5):
        return self.random.random() < probability

    # -- names
    def queue(self):
        return f"q{self.random.randrange(3)}~"

    def exchange(self):
        return f"e{self.random.randrange(3)}~"

    def new_consumer(self, tags=9):
        """Tags come again: their old consumers may be gone or not."""
        self.consumers += 1
        return f"c{self.consumers % tags}"

    # -- steps
    def call(self, method, **args):
        """On any channel."""
        connection, channel = self.random.randrange(self.connections), 1 + self.random.randrange(self.channels)
        return Call(method, connection, channel, **args)

    def publish_call(self, **args):
        """Each message has a body of its own."""
        self.published += 1
        args.setdefault("body", f"m{self.published}")
        return self.call("basic.publish", **args)

    def close_channel(self):
        return self.call("channel.close", reply_code=200)

    def close_connection(self):
        return Call("connection.close", self.random.randrange(self.connections), 0, reply_code=200)

    def drop(self):
        return Drop(self.random.randrange(self.connections))

    def pause(self):
        return Sleep(5)


class QueueProfile(Profile):
    """Three queues, consumers and settling: for features that change how messages get to consumers."""

    weights = {
        **{"publish": 22, "consume": 10, "limit": 5, "get": 9, "cancel": 4},
        **{"ack": 16, "nack": 9, "reject": 7, "recover": 2.5, "ack_unknown": 0.7},
        **{"close_channel": 1.5, "drop": 0.7, "purge": 0.7, "delete": 0.5, "declare": 1, "pause": 1},
    }
    limits_channels = False  # basic.qos with global
    mixes_limits = True  # consumers and gets that no limit holds, beside those that it holds
    may_return = True  # nack and reject may requeue
    ranks_consumers = True  # x-priority
    mixes_consumers = True  # one ack or nack may settle messages of several consumers

    def setup(self):
        count = self.one_of([1, 1, 2, 3])
        return [
            Call("queue.declare", queue=f"q{i}~", durable=self.maybe(), auto_delete=self.maybe(0.1))
            for i in range(count)
        ]

    def keep_queues(self):
        """Only TokkiMQ's commit follows the queues that came or went since the publish (docs/differences.md)."""
        self.weights = self.weights | {"declare": 0, "delete": 0}

    def publish(self):
        queue, props = self.queue(), {"delivery_mode": 2} if self.maybe(0.3) else {}
        first = self.publish_call(routing_key=queue, mandatory=self.maybe(0.2), props=props)
        calls = [first]
        for _ in range(self.one_of([0, 0, 1, 2, 4])):
            more = self.publish_call(routing_key=queue, mandatory=self.maybe(0.2), props=props)
            more.connection, more.channel = first.connection, first.channel
            calls.append(more)
        return OneWrite(*calls) if len(calls) > 1 else first

    def consume(self):
        is_ranked = self.ranks_consumers and self.maybe(0.3)
        return self.call(
            "basic.consume",
            queue=self.queue(),
            consumer_tag=self.new_consumer() if self.maybe(0.9) else "",
            no_ack=self.mixes_limits and self.maybe(0.2),
            exclusive=self.maybe(0.05),
            nowait=self.maybe(0.05),
            no_local=self.maybe(0.05),
            arguments={"x-priority": self.one_of([1, 2, 5, -1, 0, 10])} if is_ranked else {},
        )

    def limit(self):
        for_channel = self.limits_channels and (not self.mixes_limits or self.maybe(0.7))
        return self.call("basic.qos", prefetch_count=self.one_of([0, 1, 1, 2, 3, 5]), global_=for_channel)

    def settle(self, method, **args):
        """One of the deliveries that are open, or all up to it; without any, something that leads to one."""
        open_channels = {(n, channel) for n, client in self.reference.living().items() for channel in client.open}
        where = sorted(key for key, tags in self.reference.unsettled.items() if tags and key in open_channels)
        if not where:
            return getattr(self, self.one_of(["publish", "get", "consume"]))()
        key = self.one_of(where)
        if args.get("multiple") and not self.mixes_consumers and len(self.reference.consumers[key]) > 1:
            args["multiple"] = False
        tag = 0 if args.get("multiple") and self.maybe(0.15) else Seen("delivery", self.random.randrange(6))
        return Call(method, *key, delivery_tag=tag, **args)

    def ack(self):
        return self.settle("basic.ack", multiple=self.maybe(0.3))

    def nack(self):
        return self.settle("basic.nack", multiple=self.maybe(0.4), requeue=self.may_return and self.maybe(0.8))

    def reject(self):
        return self.settle("basic.reject", requeue=self.may_return and self.maybe(0.8))

    def ack_unknown(self):
        method = self.one_of(["basic.ack", "basic.nack", "basic.reject"])
        return self.call(method, delivery_tag=self.one_of([0, 99, 2**63, 2**64 - 1]))

    def get(self):
        return self.call("basic.get", queue=self.queue(), no_ack=not self.mixes_limits or self.maybe(0.3))

    def cancel(self):
        tag = f"c{self.random.randrange(9)}" if self.maybe(0.9) else Seen("consumer", 0)
        return self.call("basic.cancel", consumer_tag=tag, nowait=self.maybe(0.1))

    def recover(self):
        method = self.one_of(["basic.recover", "basic.recover", "basic.recover-async"])
        return self.call(method, requeue=self.maybe(0.95))

    def purge(self):
        return self.call("queue.purge", queue=self.queue())

    def delete(self):
        return self.call("queue.delete", queue=self.queue(), if_unused=self.maybe(0.3), if_empty=self.maybe(0.3))

    def declare(self):
        return self.call("queue.declare", queue=self.queue())
