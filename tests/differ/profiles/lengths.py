# SPDX-License-Identifier: Apache-2.0
"""Queues with a length limit: which messages go, which publishes are refused."""
from profiles.common import QueueProfile
from steps import Call

LIMITS = [
    *({"x-max-length": most} for most in (0, 1, 2, 3, 5)),
    *({"x-max-length-bytes": most} for most in (0, 4, 10, 30)),
    {"x-max-length": 3, "x-max-length-bytes": 20},
]


class Lengths(QueueProfile):
    weights = {**QueueProfile.weights, "select": 3, "recover": 0}  # It mixes consumers.
    mixes_consumers = False  # RabbitMQ returns consumer by consumer (docs/differences.md).

    def setup(self):
        return [Call("queue.declare", queue=f"q{i}~", arguments=self.limits()) for i in range(3)]

    def limits(self):
        overflow = self.one_of([None, "drop-head", "reject-publish", "reject-publish-dlx"])
        return {**self.one_of(LIMITS), **({"x-overflow": overflow} if overflow else {})}

    def publish_call(self, **args):
        call = super().publish_call(**args)
        call.body += "." * self.one_of([0, 0, 1, 8, 30])
        return call

    def select(self):
        return self.call("confirm.select")
