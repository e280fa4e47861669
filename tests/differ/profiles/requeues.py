# SPDX-License-Identifier: Apache-2.0
"""Quorum queues without a delivery limit, whose requeued messages go to the back."""
from player import is_level_4_2
from profiles import quorum


class Requeues(quorum.Quorum):
    weights = {**quorum.Quorum.weights, "get": 6, "nack": 14}

    def rules(self):
        rules = {"x-queue-type": "quorum"} | ({"x-delivery-limit": -1} if is_level_4_2() else {})
        return rules | self.one_of([{}, {}, {"x-max-length": 5}])

    def publish(self):
        return self.publish_call(routing_key=self.quorum_queue())
