# SPDX-License-Identifier: Apache-2.0
"""Publishers and consumers on the hosts of a cluster (hosts.py) that reconnect by themselves, and account for every
confirmed message.

    traffic = Traffic(["q"], publishers=[a], consumers=[b])     # the queues exist
    traffic.flows()                                             # ... then a fault, and its repair
    traffic.finish()"""
import collections
import itertools
import threading

from harness import until
from wire import Closed

BATCH = 20
# On a busy machine, consumers in Python are slower than publishers of batches. Above this backlog of a queue its
# publishers send single messages, so that a new message never waits behind minutes of older ones.
BACKLOG = 500
PACE_S = 0.02  # between batches, and before a retry: the load must leave the brokers some CPU


class Traffic:
    """A publisher for each queue on each of `publishers`, and consumers likewise. A message is (queue, node, number)."""

    def __init__(self, queues, publishers, consumers):
        self.confirmed, self.received = set(), collections.Counter()
        self.disturbances = []  # nacks, cancels and lost connections, as texts
        self.errors = []  # what must not happen, whatever the fault
        self.numbers = itertools.count()
        self.sources = [(queue, host.name) for queue in queues for host in publishers]
        self.newest = collections.defaultdict(int)  # by source: the highest number received
        self.backlog = collections.Counter()  # by queue: how many more messages were confirmed than received
        self.lock, self.stop_publishing, self.stop_consuming = threading.Lock(), threading.Event(), threading.Event()
        self.consumers = [self.spawn(self.consume, h, q, self.stop_consuming) for q in queues for h in consumers]
        self.publishers = [self.spawn(self.publish, h, q, self.stop_publishing) for q in queues for h in publishers]

    def spawn(self, *arguments):
        thread = threading.Thread(target=self.retry, args=arguments, daemon=True)
        thread.start()
        return thread

    def retry(self, work, host, queue, stop):
        while not stop.is_set():
            try:
                connection = host.connect()
                with connection.sock:
                    work(connection.channel(), host, queue)
            except (OSError, Closed) as error:
                self.disturbances.append(f"{work.__name__} {queue} on {host.name}: {error!r}")
                stop.wait(10 * PACE_S)
            except Exception as error:
                return self.errors.append(f"{work.__name__} {queue} on {host.name}: {error!r}")

    def publish(self, channel, host, queue):
        channel.rpc("confirm.select")
        tags = itertools.count(1)
        while not self.stop_publishing.wait(PACE_S):
            count = 1 if self.consumers and self.backlog[queue] > BACKLOG else BATCH
            waiting = {next(tags): (queue, host.name, next(self.numbers)) for _ in range(count)}
            for _, name, number in waiting.values():
                channel.publish("", queue, f"{name} {number}", {"delivery_mode": 2})
            while waiting:
                self.take_confirm(channel.wait("basic.ack", "basic.nack"), waiting)

    def take_confirm(self, answer, waiting):
        tags = [t for t in waiting if t <= answer.delivery_tag] if answer.multiple else [answer.delivery_tag]
        messages = [waiting.pop(tag) for tag in tags]
        if answer.name == "basic.ack":
            self.confirmed.update(messages)
            with self.lock:
                self.backlog.update(queue for queue, _, _ in messages)
        else:
            self.disturbances.append(f"nack of {messages[0]}")

    def consume(self, channel, host, queue):
        channel.rpc("basic.qos", prefetch_count=100)
        channel.consume(queue)
        while not self.stop_consuming.is_set():
            try:
                got = channel.wait("basic.deliver", "basic.cancel", patience=0.2)
            except TimeoutError:
                continue
            if got.name == "basic.cancel":
                raise Closed(got)
            name, number = got.body.decode().split()
            with self.lock:
                self.received[queue, name, int(number)] += 1
                self.backlog[queue] -= self.received[queue, name, int(number)] == 1
                self.newest[queue, name] = max(self.newest[queue, name], int(number))
            channel.ack(got.delivery_tag)
        channel.c.end()

    def flows(self, queues=None, hosts=None):
        """Waits until a new message of every publisher has arrived; or of those for these queues on these hosts."""
        now, names = next(self.numbers), [host.name for host in hosts or []]
        wanted = [(q, name) for q, name in self.sources if (not queues or q in queues) and (not names or name in names)]
        self.wait_for(lambda: [source for source in wanted if self.newest[source] <= now], "nothing arrives of")

    def wait_for(self, missing, complaint):
        try:
            until(lambda: self.errors or not missing(), patience=60)
        except AssertionError:
            raise AssertionError(f"{complaint} {len(missing())}: {missing()[:5]}; {self.disturbances[-3:]}") from None
        assert not self.errors, self.errors

    def finish(self, undisturbed=False):
        """Every confirmed message must arrive. `undisturbed`: exactly once, and no client has noticed anything."""
        try:
            self.flows()
            self.end(self.stop_publishing, self.publishers)
            self.wait_for(lambda: [m for m in self.confirmed if m not in self.received], "confirmed and lost are")
        finally:
            self.stop_publishing.set()
            self.end(self.stop_consuming, self.consumers)
        repeated = sum(count > 1 for count in self.received.values())
        print(f"{len(self.confirmed)} confirmed, 0 lost, {repeated} delivered again")
        assert not undisturbed or not (repeated or self.disturbances), (repeated, self.disturbances[:5])

    @staticmethod
    def end(stop, threads):
        stop.set()
        for thread in threads:
            thread.join()


def declare(host, name, **arguments):
    """A durable queue, declared through this host as soon as it has a majority."""

    def attempt():
        connection = host.connect()
        try:
            return connection.channel().queue(name, durable=True, exclusive=False, arguments=arguments)
        except Closed as closed:
            if "no majority" not in str(closed):
                raise
        finally:
            connection.close()

    return until(attempt, f"a majority for {host.name}", 60)
