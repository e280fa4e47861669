# SPDX-License-Identifier: Apache-2.0
# Messages are retried through random graphs of plain and remembering exchanges, while some of their queues are full.
# Then each full queue gets a consumer or is replaced. No queue may lack a message, and no message may go on waiting.
# TOKKI_SEED is the first seed, and TOKKI_ROUNDS the number of runs.
# timeout: 180
import collections
import os
import random
import time

from cluster import Node
from exchange_state import await_delayed, declare_exchange, is_confirmed, key
from harness import check, eq, main, unique, until
from management import Api
from replicated import QUORUM, three_nodes

FIRST_SEED = int(os.environ.get("TOKKI_SEED", "1"))
ROUNDS = int(os.environ.get("TOKKI_ROUNDS", "1"))
KINDS = "fanout", "x-message-deduplication", "x-message-deduplication", "x-recent-history", "x-lvc"
BODIES = "one", "two"
RETRY_SECONDS = 2
REJECTS = {"x-overflow": "reject-publish"}


class Route:
    """One graph with its queues. Every exchange can be reached from the first, so each queue must get each message."""

    def __init__(self, seed, nodes):
        self.random, self.nodes, self.name = random.Random(seed), nodes, unique(f"seed{seed}")
        self.origin = self.random.choice(["dead letters", "due messages", "client"])
        self.story = [f"seed {seed}, {self.origin}"]
        self.exchanges, self.steady, self.doomed, self.late = [], [], [], []
        self.unconfirmed = list(BODIES)
        self.got = collections.defaultdict(list)
        for _ in range(self.random.randint(1, 4)):
            self.add_exchange()
        for _ in range(self.random.randint(0, 2)):
            self.steady.append(self.add_queue("healthy", self.random.choice([{}, QUORUM])))
        for _ in range(self.random.randint(1, 2)):
            if self.random.random() < 0.5:
                self.doomed.append(self.add_queue("doomed", {**REJECTS, "x-max-length": 0}))
            else:
                self.steady.append(self.add_queue("full", {**REJECTS, "x-max-length": 1}, "filler"))
        self.add_origin()

    def node(self):
        return self.random.choice(self.nodes)

    def sources(self):
        return self.random.sample(self.exchanges, min(len(self.exchanges), self.random.choice([1, 1, 2])))

    def bind_exchange(self, source, destination):
        with self.node().visit() as channel:
            channel.rpc("exchange.bind", source=source, destination=destination)

    def add_exchange(self):
        name, kind, sources = f"{self.name}-{len(self.exchanges)}", self.random.choice(KINDS), self.sources()
        declare_exchange(self.node(), name, kind, {"x-cache-size": 9})
        for source in sources:
            self.bind_exchange(source, name)
        self.exchanges.append(name)
        self.story.append(f"{kind} from {[self.exchanges.index(source) for source in sources]}")

    def add_queue(self, role, arguments, filler=None):
        name, home, sources = unique(role), self.node(), self.sources()
        home.declare(name, arguments)
        with home.visit() as channel:
            for source in sources:
                channel.bind(name, source)
        if filler:
            assert is_confirmed(home, "", filler, key=name)
        self.story.append(f"{name} from {[self.exchanges.index(source) for source in sources]}")
        return name

    def add_origin(self):
        self.address = self.exchanges[0], ""
        if self.origin == "dead letters":
            self.address = "", self.name
            self.node().declare(self.name, {
                **QUORUM, **REJECTS, "x-dead-letter-strategy": "at-least-once", "x-message-ttl": 0,
                "x-dead-letter-exchange": self.exchanges[0], "x-dead-letter-routing-key": ""})
        elif self.origin == "due messages":
            self.address = self.name, ""
            declare_exchange(self.node(), self.name, "x-delayed-message", {"x-delayed-type": "fanout"})
            self.bind_exchange(self.name, self.exchanges[0])

    def publish(self):
        """Sends what is not confirmed yet as a mandatory message, as a careful client does after a nack."""
        exchange, routing_key = self.address
        delay = {"x-delay": 1} if self.origin == "due messages" else {}
        self.unconfirmed = [body for body in self.unconfirmed
                            if not is_confirmed(self.node(), exchange, body, key(body, **delay), routing_key, True)]

    def replace_doomed_queues(self):
        for queue in self.doomed:
            self.late.append(self.add_queue("late", {}))
            with self.node().visit() as channel:
                channel.rpc("queue.delete", queue=queue)

    def collect(self, channel):
        for queue in self.steady + self.late:
            self.got[queue] += [body for body in channel.drain(queue) if body != "filler"]

    def is_complete(self):
        """A late queue may miss a message that another queue has, because it may be bound after the last try."""
        everywhere = all(set(self.got[queue]) == set(BODIES) for queue in self.steady)
        return everywhere and set(sum(self.got.values(), [])) == set(BODIES) and not self.unconfirmed

    def await_empty_origin(self):
        if self.origin == "due messages":
            await_delayed(self.name, 0, self.nodes[:1])
        elif self.origin == "dead letters":
            api, path = Api(self.nodes[0].http_port()), f"/queues/%2F/{self.name}"
            until(lambda: api.get(path).get("messages_dlx") == 0, f"the end of the letters of {self}")

    def has_duplicates(self):
        """The first try of a dead letter goes to all queues at once, and does not learn which of them took it.
        A client's retries are new messages, and a late queue also gets what an exchange remembers."""
        most = {"due messages": 1, "dead letters": 2}.get(self.origin)
        return bool(most) and any(self.got[queue].count(body) > most for queue in self.steady for body in BODIES)

    def __repr__(self):
        return f"\n{'; '.join(self.story)}: {dict(self.got)}"


def play(nodes, seeds, victim=None):
    routes = [Route(seed, nodes) for seed in seeds]

    def are_complete():
        with nodes[0].visit() as channel:
            for route in routes:
                if not route.is_complete():
                    route.collect(channel)
                    route.publish()
        return all(route.is_complete() for route in routes)

    for route in routes:
        route.publish()
    time.sleep(RETRY_SECONDS + 0.5)  # The rules hold at any time, but most can only be broken after a retry.
    if victim:
        victim.power_off()
        time.sleep(RETRY_SECONDS + 0.5)
        victim.start()
        api = Api(nodes[0].http_port())
        until(lambda: all("messages" in row for row in api.get("/queues?columns=messages,name")), "all leaders", 30)
    for route in routes:
        route.replace_doomed_queues()
    try:
        until(are_complete, "the last message", 40)
    finally:
        eq([route for route in routes if not route.is_complete()], [], "routes that lack a message:")
    with nodes[0].visit() as channel:
        for route in routes:
            route.await_empty_origin()
            route.collect(channel)
    if not victim:
        eq([route for route in routes if route.has_duplicates()], [], "routes with duplicates:")


def play_rounds(nodes, count):
    """Each round plays `count` routes without a crash, and as many with one."""
    for number in range(ROUNDS):
        first = FIRST_SEED + number * 2 * count
        play(nodes, range(first, first + count))
        play(nodes, range(first + count, first + 2 * count), nodes[number % len(nodes)])
    for node in nodes:
        eq(node.stop(), [])


@check
def on_one_node():
    play_rounds([Node("single", options=["--shards=2", "--management-port=0"])], 60)


@check
def on_three_nodes():
    play_rounds(three_nodes("--management-port=0"), 15)


main()
