# SPDX-License-Identifier: Apache-2.0
"""Times to live, dead letters, lengths, priorities and messages that come back, all at once."""
from profiles.common import QueueProfile
from steps import Call, Sleep


class LimitsTogether(QueueProfile):
    """The queues are a chain: each sends its dead letters to the next, or to itself."""

    weights = {
        **{"publish": 24, "consume": 6, "limit": 4, "get": 12, "cancel": 4, "ack": 6, "nack": 14, "reject": 8},
        **{"purge": 0.5, "select": 1, "wait": 4},
    }
    mixes_consumers = False  # as in `lengths`

    def setup(self):
        """One queue has a time to live: the order of messages that expire in several is chance."""
        timed = self.random.randrange(4)
        return [Call("queue.declare", queue=f"q{i}~", arguments=self.rules(i, i == timed)) for i in range(3)]

    def rules(self, i, is_timed):
        rules = {}
        if is_timed or self.maybe(0.1):
            rules["x-message-ttl"] = 300 if is_timed else 0
        if i < 2 or self.maybe():
            target = i if i == 2 or self.maybe(0.1) else i + 1
            rules["x-dead-letter-exchange"] = ""
            rules["x-dead-letter-routing-key"] = f"q{target}~"
        if self.maybe(0.6):
            rules.update(self.one_of([*({"x-max-length": n} for n in (0, 1, 2, 3, 5)), {"x-max-length-bytes": 9}]))
            rules["x-overflow"] = self.one_of(["drop-head", "drop-head", "reject-publish", "reject-publish-dlx"])
        # Which of several priorities expires first is chance.
        if self.maybe() and (i == 2 or not is_timed):
            rules["x-max-priority"] = self.one_of([1, 3, 9])
        return rules

    def publish(self):
        """One at a time, as in `priorities`."""
        props = {"priority": self.one_of([0, 1, 2, 5, 9])} if self.maybe(0.7) else {}
        return self.publish_call(routing_key=self.queue(), mandatory=self.maybe(0.1), props=props)

    def nack(self):
        return self.settle("basic.nack", multiple=self.maybe(0.5), requeue=self.maybe(0.7))

    def select(self):
        return self.call("confirm.select")

    def wait(self):
        return Sleep(500)
