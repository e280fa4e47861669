# SPDX-License-Identifier: Apache-2.0
"""Publisher confirms."""
from profiles.common import QueueProfile


class Confirms(QueueProfile):
    weights = {**QueueProfile.weights, "select": 12, "commit": 0.5}

    def select(self):
        if self.maybe(0.6):
            return self.call("confirm.select")
        self.keep_queues()
        return self.call("tx.select")

    def commit(self):
        return self.call("tx.commit")
