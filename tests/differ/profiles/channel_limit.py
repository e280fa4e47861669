# SPDX-License-Identifier: Apache-2.0
"""Deliveries under one limit for all consumers of a channel."""
from profiles.common import QueueProfile


class ChannelLimit(QueueProfile):
    limits_channels = True
    mixes_limits = True

    def setup(self):
        """RabbitMQ requeues a message before it frees the channel's prefetch, so a lower priority may get it."""
        self.ranks_consumers = self.maybe()
        self.may_return = not self.ranks_consumers
        self.shares_queues = self.maybe()
        return super().setup()

    def recover(self):
        return super().recover() if self.may_return else self.ack()

    def consume(self):
        """Either a channel has one queue, or a queue has one channel. A consumer whose channel has lent its prefetch to
        another queue may miss its turn (docs/differences.md)."""
        call = super().consume()
        if self.shares_queues:
            call.args["queue"] = f"q{call.connection if call.channel == 1 else 0}~"
        else:
            call.connection, call.channel = int(call.args["queue"] == "q2~"), 1
        return call
