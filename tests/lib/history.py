# SPDX-License-Identifier: Apache-2.0
"""What clients did with a queue and what they were told, checked against the total-queue model: all that goes in comes
out, and nothing else. The clients are pika's, and reconnect by themselves."""
import collections
import itertools
import threading
import time

import pika

PACE_S = 0.01
Delivery = collections.namedtuple("Delivery", "number redelivered asked_at")


class History:
    def __init__(self, queue):
        self.queue = queue
        self.attempted, self.confirmed = set(), set()
        self.deliveries = []
        self.settled = {}  # number: when a transaction with its ack was committed

    def verdict(self):
        """Lists of what must not be; all are empty in a valid history. Call it after the queue was drained."""
        seen = {delivery.number for delivery in self.deliveries}
        unflagged = collections.Counter(d.number for d in self.deliveries if not d.redelivered)
        return {
            "lost": sorted(self.confirmed - seen),
            "unexpected": sorted(seen - self.attempted),
            "twice without the flag": sorted(number for number, count in unflagged.items() if count > 1),
            "after its settle": sorted(d.number for d in self.deliveries if self.settled.get(d.number, 1e99) < d.asked_at),
        }

    def summary(self):
        seen = {delivery.number for delivery in self.deliveries}
        return (
            f"{self.queue}: {len(self.attempted)} attempted, {len(self.confirmed)} confirmed, "
            f"{len(seen - self.confirmed)} recovered, {len(self.deliveries) - len(seen)} redelivered"
        )


class Clients:
    """For each queue and host a publisher, and a reader that takes turns with basic.consume and basic.get."""

    def __init__(self, histories, hosts):
        self.numbers = itertools.count()
        self.newest = collections.defaultdict(int)  # by queue and host: the last number that was confirmed
        self.errors = []
        self.stop = threading.Event()
        jobs = itertools.product((self.publish, self.read), histories, hosts)
        self.threads = [threading.Thread(target=self.retry, args=job, daemon=True) for job in jobs]
        for thread in self.threads:
            thread.start()

    def retry(self, work, history, host):
        while not self.stop.wait(20 * PACE_S):
            try:
                with pika.BlockingConnection(pika.ConnectionParameters(host.address, host.port)) as connection:
                    work(connection.channel(), history, host)
            except (OSError, pika.exceptions.AMQPError, pika.adapters.utils.connection_workflow.AMQPConnectorException):
                pass
            except Exception as error:
                self.errors.append(repr(error))

    def publish(self, channel, history, host):
        channel.confirm_delivery()
        while not self.stop.wait(PACE_S):
            number = next(self.numbers)
            history.attempted.add(number)
            channel.basic_publish("", history.queue, str(number), pika.BasicProperties(delivery_mode=2))
            history.confirmed.add(number)
            self.newest[history.queue, host] = number

    def read(self, channel, history, host):
        channel.basic_qos(prefetch_count=5)
        getter = channel.connection.channel()
        getter.tx_select()
        began = time.monotonic()
        for method, _, body in channel.consume(history.queue, inactivity_timeout=0.2):
            if method:
                history.deliveries.append(Delivery(int(body), method.redelivered, began))
                channel.basic_ack(method.delivery_tag)
            get_and_settle(getter, history)
            if self.stop.wait(3 * PACE_S):  # slower than the publishers, so that faults meet a backlog
                return

    def end(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        assert not self.errors, self.errors


def get_and_settle(channel, history):
    asked_at = time.monotonic()
    method, _, body = channel.basic_get(history.queue)
    if method:
        history.deliveries.append(Delivery(int(body), method.redelivered, asked_at))
        channel.basic_ack(method.delivery_tag)
        channel.tx_commit()
        history.settled.setdefault(int(body), time.monotonic())
