# SPDX-License-Identifier: Apache-2.0
"""Headers exchanges: which bindings match which headers, over all types of values."""
from codec import Tagged
from profiles.common import VALUES, Profile
from steps import Call

# For RabbitMQ no float or timestamp equals an integer, and it routes by no table or array (docs/differences.md).
COMPARED = [value for value in VALUES if value.tag not in "FA" and (value.tag not in "fdT" or value.value != 1)]


class Headers(Profile):
    weights = {"bind": 10, "unbind": 2, "publish": 26, "purge": 3}
    connections = channels = 1

    def setup(self):
        queues = [Call("queue.declare", queue=f"q{i}~") for i in range(3)]
        return [*queues, Call("exchange.declare", exchange="e0~", type="headers")]

    def table(self):
        names = ["a", "b", "x-c"] if self.maybe(0.9) else ["a", "b", "x-c", "x", "x-match", "X-Match", ""]
        alike = [Tagged("I", 1), Tagged("l", 1), Tagged("V"), Tagged("S", "1")]
        return {
            self.one_of(names): self.one_of(alike if self.maybe(0.8) else COMPARED)
            for _ in range(self.one_of([0, 1, 1, 2, 3]))
        }

    def arguments(self):
        known = ["all", "any", "all-with-x", "any-with-x"]
        match = self.one_of(known if self.maybe(0.7) else ["ALL", "", "one", 1, Tagged("V"), True, []])
        return {**self.table(), "x-match": match} if self.maybe(0.8) else self.table()

    def bind(self):
        key = self.one_of(["", "", "k"])
        return self.call("queue.bind", queue=self.queue(), exchange="e0~", routing_key=key, arguments=self.arguments())

    def unbind(self):
        return self.call("queue.unbind", queue=self.queue(), exchange="e0~", arguments=self.arguments())

    def publish(self):
        props = {"headers": self.table()} if self.maybe(0.95) else {}
        return self.publish_call(
            exchange="e0~", routing_key=self.one_of(["", "k"]), mandatory=self.maybe(), props=props
        )

    def purge(self):
        return self.call("queue.purge", queue=self.queue())
