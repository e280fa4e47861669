# SPDX-License-Identifier: Apache-2.0
# A random queue gives up its messages for a random reason, and at once something happens to it or to a node.
# Every target must get every dead letter, and only a restart excuses a duplicate.
# TOKKI_SEED is the first seed, and TOKKI_ROUNDS the number of runs.
# timeout: 240
import collections
import os
import random

from cluster import Node
from harness import check, eq, main, unique, until
from management import Api
from replicated import QUORUM, await_all_in_sync, fill, mirror, three_nodes

FIRST_SEED = int(os.environ.get("TOKKI_SEED", "1"))
ROUNDS = int(os.environ.get("TOKKI_ROUNDS", "1"))
OPTIONS = "--queue-memory=1MiB", "--management-port=0"
SOURCES = {
    "classic": {},
    "priority": {"x-max-priority": 3},
    "mirrored": {},
    "quorum": QUORUM,
    "strict": {**QUORUM, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"},
}
CAUSES = {
    "reject": {},
    "requeue": {"x-delivery-limit": 0},
    "close": {"x-delivery-limit": 0},
    "expiry": {"x-message-ttl": 0},
    "length": {"x-max-length": 1},
}
EVENTS = "nothing", "purge", "delete", "delete", "auto-delete", "policy", "clear", "redirect", "move", "stop", "kill"


def makes_sense(source, cause, event, is_cluster):
    is_replicated = is_cluster and source in ("mirrored", "quorum", "strict")
    return not (
        (source == "mirrored" and not is_cluster)
        or (source == "strict" and (cause == "length" or event == "purge"))  # A purge may drop its letters.
        or (event == "auto-delete" and (source in ("quorum", "strict") or cause != "reject"))
        or (event == "move" and not is_replicated)
    )


class Play:
    def __init__(self, seed, nodes):
        self.random, self.nodes = random.Random(seed), nodes
        while True:
            self.source, self.cause, self.event = (self.random.choice(list(all)) for all in (SOURCES, CAUSES, EVENTS))
            if makes_sense(self.source, self.cause, self.event, len(nodes) > 1):
                break
        self.count, self.size = self.random.choice([(1, 10), (200, 10), (3000, 10), (2000, 2000), (20, 300_000)])
        self.restarts = self.event in ("stop", "kill")
        self.queue = unique(self.source)
        self.targets = [unique("target") for _ in range(self.random.choice([1, 1, 2, 3]))]
        self.story = (f"seed {seed}: {self.source}, {self.cause}, {self.event}, {self.count} of {self.size} bytes, "
                      f"{len(self.targets)} targets")

    def node(self):
        return self.random.choice(self.nodes)

    def set_policy(self, definition):
        definition |= {"max-length-bytes": 1 << 30, **({"ha-mode": "all"} if self.source == "mirrored" else {})}
        policy = {"pattern": f"^{self.queue}$", "priority": 9, "definition": definition}
        Api(self.node().http_port()).put("/policies/%2F/last", policy)

    def declare(self):
        # An at-most-once letter is dropped while its target's node is down.
        needs_replicas = self.restarts and self.source != "strict" and len(self.nodes) > 1
        replicated = [self.queue] if self.source in ("mirrored", "quorum", "strict") else []
        with self.node().visit() as channel:
            exchange = channel.exchange(unique(), "fanout", durable=True, auto_delete=False)
            for target in self.targets:
                arguments = QUORUM if needs_replicas else self.random.choice([{}, QUORUM])
                self.node().declare(target, arguments)
                channel.bind(target, exchange)
                replicated += [target] if arguments else []
            arguments = SOURCES[self.source] | CAUSES[self.cause]
            if self.event in ("clear", "redirect"):
                self.set_policy({"dead-letter-exchange": exchange})
            else:
                arguments["x-dead-letter-exchange"] = exchange
            channel.queue(self.queue, durable=True, exclusive=False, auto_delete=self.event == "auto-delete",
                          arguments=arguments)
        if len(self.nodes) > 1:
            await_all_in_sync(self.nodes[0], *replicated)

    def give_up(self, channel):
        """Returns the consumer's tag, if there is one. The broker may not have read the last frame yet."""
        survivors = 1 if self.cause == "length" else 0
        fill(self.node(), self.queue, [b"%d".ljust(self.size) % number for number in range(self.count + survivors)])
        if self.cause in ("expiry", "length"):
            return None
        channel.rpc("basic.qos", prefetch_count=self.count)
        tag = channel.consume(self.queue)
        last = channel.deliveries(self.count)[-1].delivery_tag
        if self.cause == "close":
            channel.close()
            channel.open()
        else:
            channel.send("basic.nack", delivery_tag=last, multiple=True, requeue=self.cause == "requeue")
        return tag

    def happen(self, channel, tag):
        node = self.node()
        if self.event in ("purge", "delete"):
            channel.rpc("queue." + self.event, queue=self.queue)
        elif self.event == "auto-delete":
            channel.rpc("basic.cancel", consumer_tag=tag)
        elif self.event in ("policy", "clear", "redirect"):
            channel.count(self.queue)  # The queue has now given up its messages.
            self.set_policy({"dead-letter-exchange": "amq.direct"} if self.event == "redirect" else {})
        elif self.event == "move":
            code, out, error = node.tool("transfer_leadership", self.queue, node.name, tool="rabbitmq-queues")
            assert code == 0, out + error
        channel.c.end()
        if self.restarts:
            if self.event == "stop":
                eq(node.halt(), [])
            else:
                node.power_off()
            node.start()
            api = Api(node.http_port())
            until(lambda: all("messages" in row for row in api.get("/queues?columns=messages,name")), "all leaders", 30)

    def numbers_in(self, queue):
        """Takes the ready messages, and leaves those that arrive meanwhile."""
        with self.nodes[0].visit() as channel:
            if (count := channel.count(queue)) == 0:
                return []
            channel.rpc("basic.qos", prefetch_count=count)
            tag = channel.consume(queue)
            deliveries = channel.deliveries(count)
            channel.rpc("basic.cancel", consumer_tag=tag)
            channel.ack(count, multiple=True)
        return [int(delivery.body) for delivery in deliveries]

    def count_letters(self):
        """After a restart, a message may also be back in its queue."""
        got = {queue: collections.Counter() for queue in self.targets + [self.queue]}

        def missing():
            for queue in got if self.restarts else self.targets:
                got[queue].update(self.numbers_in(queue))
            return [len(set(range(self.count)) - set(got[target]) - set(got[self.queue])) for target in self.targets]

        try:
            until(lambda: not any(missing()), "the last dead letter")
        finally:
            eq(missing(), [0] * len(self.targets), f"{self.story}: missing")
        if not self.restarts:
            eq([got[target].total() for target in self.targets], [self.count] * len(self.targets), self.story)

    def undo(self):
        if self.node().tool("undelete_queue", self.queue)[0] == 0:
            eq(self.numbers_in(self.queue), [self.count] if self.cause == "length" else [], f"{self.story}: restored")
        else:
            assert self.cause != "length", f"{self.story}: no undo"

    def run(self):
        print(self.story, flush=True)
        self.declare()
        channel = self.node().connect().channel()
        self.happen(channel, self.give_up(channel))
        self.count_letters()
        if self.event == "delete":
            self.undo()
        with self.node().visit() as channel:
            for queue in [self.queue] + self.targets:
                channel.rpc("queue.delete", queue=queue)


def play(nodes, count):
    for seed in range(FIRST_SEED, FIRST_SEED + ROUNDS * count):
        Play(seed, nodes).run()
    for node in nodes:
        eq(node.stop(), [])


@check
def on_one_node():
    play([Node("single", options=["--shards=2", *OPTIONS])], 40)


@check
def on_three_nodes():
    nodes = three_nodes(*OPTIONS)
    mirror(nodes[0], "mirrored", sync_mode="automatic")
    play(nodes, 25)


main()
