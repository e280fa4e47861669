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
        return super().setup()

    def recover(self):
        return super().recover() if self.may_return else self.ack()
