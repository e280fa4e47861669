# SPDX-License-Identifier: Apache-2.0
"""Deliveries and publishes in transactions."""
from profiles.common import QueueProfile


class Transactions(QueueProfile):
    weights = {**QueueProfile.weights, "select": 9, "commit": 14, "rollback": 5}
    may_return = False  # a commit's publishes and returned messages come in another order (docs/differences.md)

    def select(self):
        self.keep_queues()
        return self.call("confirm.select" if self.maybe(0.05) else "tx.select")

    def commit(self):
        return self.call("tx.commit")

    def rollback(self):
        return self.call("tx.rollback")
