# SPDX-License-Identifier: Apache-2.0
"""The stream protocol: streams, super streams, deduplication, offsets, credit, filters and single active consumers."""
import itertools

from endpoints import stream_connection
from observer import LIMITS, some
from program import RESTART, BasePlayer, Known, Step
from stream_client import COMMANDS, KEYS, OK, RESPONSE, Chunk, entry, pack, start, sub_batch

STREAMS = ["a"] * 8 + ["b", "super-1", "absent", "classic"]
NEW_NAMES = ["a", "b", "b", "classic", "amq.a", ""]
ARGUMENTS = {
    "max_age": ["1h", "7D"],
    "max_length_bytes": ["1000000"],
    "stream_max_segment_size_bytes": ["500000"],
    "stream_filter_size_bytes": ["32", "1"],
    "initial_cluster_size": ["1", "0"],
    "queue_leader_locator": ["client-local", "balanced", "nowhere"],
    "unknown": ["1"],
}
POLICIES = [{"max-age": "1h"}, {"max-length-bytes": 10**6}, {"max-length": 1}, {"message-ttl": 0}, {"expires": 10**6}]
PERMISSIONS = [{}, {}, {"read": "super.*"}, {"write": "super.*"}, {"configure": "b"}]
SUBSCRIPTIONS = [
    {},
    {},
    {"name": "reader"},
    {"filter.0": "red"},
    {"filter.0": "red", "match-unfiltered": "true"},
    {"single-active-consumer": "true", "name": "group"},
    {"single-active-consumer": "true", "name": "group"},
    {"single-active-consumer": "true"},
]
# With room for only some partitions, TokkiMQ creates and deletes them, and RabbitMQ sends no events.
FULL_VHOST = "vhost", "max-queues", 1
LISTINGS = ["list_queues", "list_bindings", "list_events", "list_consumer_events"]

KNOWN = [
    Known(r"^list_events/answer/binding\.deleted: 1 \| 2$", "RabbitMQ omits it for a deleted exchange", "4.2"),
    Known(r"(^list_consumer_events/answer/\d+|/consumer.created): absent", "RabbitMQ sends no event", "3.13"),
    Known(r"^command/answer: (2|16|17) \| (2|5|16|17)$", "of two reasons to refuse, each broker names another"),
    Known(r"/binding.deleted: absent", "RabbitMQ sends no event for the bindings of a deleted stream"),
    Known(r"^credit/credit: \[b'\\x00\\x11.*\| absent", "a consumer may give credit before its turn", ends=True),
    Known(r"/committed_offset: absent", "RabbitMQ has this figure from 4.3 on"),
]


def program(random, level, length):
    numbers, pick = itertools.count(), random.choice
    # A stored offset takes an offset of RabbitMQ's stream, so offsets are stored where nothing is published.
    tracked, published = ["b", "b", "absent"], [name for name in STREAMS if name != "b"]

    def publish():
        bodies = [b"m%d" % next(numbers) for _ in range(pick([1, 1, 3]))]
        return Step("publish", pick([0, 0, 0, 1]), random.randrange(20), bodies, pick([None, None, "red", "blue"]))

    def subscribe():
        """RabbitMQ keeps half of the first credit unused, so that credit is 1 or ample."""
        where = pick(["first", "first", "last", "next", 0, 2, 1000, ("time", 0), ("time", 2**50)])
        return Step("subscribe", random.randrange(4), pick(published), where, pick([1, 1, 200]), pick(SUBSCRIPTIONS))

    makers = [
        (2, lambda: Step("command", "create", pick(NEW_NAMES), some(random, ARGUMENTS, 0.15))),
        (1, lambda: Step("delete", pick(STREAMS[7:]))),
        (0.5, lambda: Step("command", "create_super_stream", "super", ["super-1", "super-2"], ["1", pick("12")], {})),
        (0.3, lambda: Step("command", "delete_super_stream", pick(["super", "absent"]))),
        (1, lambda: Step("partitions", pick(["super", "absent", "amq.direct"]), pick([None, "1", "3"]))),
        (3, lambda: Step("declare", random.randrange(2), pick(["", "writer"]), pick(published))),
        (0.5, lambda: Step("command", "delete_publisher", pack("B", random.randrange(2)))),
        (10, publish),
        (5, subscribe),
        (2, lambda: Step("credit", random.randrange(4), pick([1, 3]))),
        (2, lambda: Step("command", "unsubscribe", pack("B", random.randrange(4)))),
        (1, lambda: Step("store", pick(tracked), "reader", random.randrange(9))),
        (1, lambda: Step("list_tracked", "query_offset", pick(["reader", "other"]), pick(tracked))),
        (1, lambda: Step("list_tracked", "query_sequence", pick(["writer", "other"]), pick(STREAMS))),
        (1, lambda: Step("list_stream", pick(published))),
        (0.5, lambda: Step("reconnect", pick(PERMISSIONS))),
        (0.5, lambda: Step("policy", pick(POLICIES))),
        (0.3, lambda: Step("limit", *pick(LIMITS[:2] + [FULL_VHOST]))),
        (1, lambda: Step(pick(LISTINGS))),
    ]
    yield from [Step("command", "create", "a", {}), Step("declare", 0, pick(["", "writer"]), "a")]
    restart_at = random.randrange(8 * length)
    for at in range(length):
        if at == restart_at:
            yield RESTART
        yield random.choices([make for _, make in makers], [weight for weight, _ in makers])[0]()
    yield from map(Step, LISTINGS)


class Player(BasePlayer):
    def __init__(self, side, name):
        super().__init__(side, name)
        self.api.put(f"/queues/{name}/classic", {"durable": True, "arguments": {"x-queue-type": "classic"}})
        self.connect()

    def connect(self):
        self.client = stream_connection(self)

    def describe(self, got):
        command = COMMANDS[(got.key & ~RESPONSE) - 1]
        if command == "deliver":
            chunk = Chunk(got)
            return f"subscription {chunk.subscription}", {"offset": chunk.offset, "bodies": chunk.bodies}
        if command == "consumer_update":
            correlation, subscription, is_active = got.number("IBB")
            self.client.send(got.key | RESPONSE, pack("IH", correlation, OK), start("first"))
            return f"subscription {subscription}", {"active": is_active}
        if command == "metadata_update":
            code, stream = got.number("H"), got.string()
            return f"end of {stream}", code
        return command, got.read()

    def poll(self):
        arrived = {}
        self.client.ask("metadata", [], code=None)
        while self.client.frames:
            source, event = self.describe(self.client.frames.pop(0))
            arrived.setdefault(source, []).append(event)
        return arrived

    def drop_clients(self):
        self.client.drop()

    def restarted(self):
        super().restarted()
        self.connect()

    def reconnect(self, permissions):
        self.command("close", pack("H", OK), "bye")
        self.client.drop()
        self.permit(**permissions)
        self.connect()

    def command(self, name, *fields):
        return self.client.ask(name, *fields, code=None).number("H")

    def delete(self, stream):
        return self.command("delete", stream)

    def partitions(self, name, key):
        answer = self.client.ask(*(["route", key] if key else ["partitions"]), name, code=None)
        return {"code": answer.number("H"), "streams": (sorted if key else list)(answer.list(answer.string))}

    def declare(self, publisher, name, stream):
        return self.command("declare_publisher", pack("B", publisher), name, stream)

    def publish(self, publisher, number, bodies, filter_value):
        """Sends one entry, so that both brokers make the same chunks. The answer is left for `poll`."""
        if len(bodies) > 1:
            self.client.send_entries([sub_batch(bodies)], publisher, number)
        else:
            self.client.send_entries([entry(bodies[0])], publisher, number, filter_value)
        while not any(got.key in (KEYS["confirm"], KEYS["publish_error"]) for got in self.client.frames):
            self.client.frames.append(self.client.read())

    def subscribe(self, number, stream, where, credit, properties):
        return self.command("subscribe", pack("B", number), stream, start(where), pack("H", credit), properties)

    def credit(self, subscription, count):
        self.client.credit(count, subscription)

    def store(self, stream, name, offset):
        self.client.store(stream, name, offset)

    def list_tracked(self, query, name, stream):
        return self.client.ask(query, name, stream, code=None).number("HQ")

    def list_stream(self, stream):
        code, leader, replicas = self.client.metadata(stream)
        answer = self.client.ask("stats", stream, code=None)
        seen = {"metadata": [code, leader is not None, replicas], "code": answer.number("H")}
        return seen | dict(answer.list(lambda: (answer.string(), answer.number("q"))))

    def list_consumer_events(self):
        fields = "consumer_tag", "queue", "ack_required", "prefetch_count", "exclusive"
        created = [headers for key, headers in self.side.events_of(self.vhost) if key == "consumer.created"]
        return [{name: one[name] for name in fields} | {"arguments": sorted(one["arguments"])} for one in created]
