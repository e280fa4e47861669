# SPDX-License-Identifier: Apache-2.0
"""AMQP 1.0: addresses, the terms of links, credit, outcomes, filters and the management node. At level 3.13 the
programs use only what RabbitMQ's plugin has."""
import contextlib
import itertools
import re

from amqp10_client import ENDS, MIXED, SETTLED, UNSETTLED, Receiver, Sender
from amqp10_codec import Described, Fields, Symbol, Typed, message, symbol_array, symbols
from endpoints import amqp10_session, filters
from harness import until
from observer import LIMITS, POLICIES, some
from program import RESTART, BasePlayer, Known, Step
from sections import plain, sections_of

SOURCES = {"3.13": ["/amq/queue/a"] * 6 + ["/amq/queue/dead", "/queue/b", "b", "/amq/queue/absent", "/other/a"]}
SOURCES["4.2"] = SOURCES["3.13"][5:] + ["/queues/a"] * 8 + ["/queues/dead", "/queues/absent", "/exchanges/amq.topic"]
EXCHANGES = ["/topic/a", "/exchange/amq.topic", "/exchange/amq.topic/", "/exchange/x/a", "/queue"]
TARGETS = {"3.13": SOURCES["3.13"] + EXCHANGES}
TARGETS["4.2"] = TARGETS["3.13"][5:] + ["/queues/a"] * 4 + [None, "/exchanges/amq.topic/a", "/exchanges/x", "/queues/"]
TERMS = {
    "durable": [0, 1, 2],
    "expiry_policy": [Symbol("never")],
    "timeout": [60],
    "capabilities": [symbol_array("queue")],
}
DYNAMIC = {"address": None, "dynamic": True, "capabilities": symbol_array("temporary-queue")}
FILTERS = [filters(offset_spec=where) for where in ("first", "first", "next", Typed("timestamp", 0))]
EXPRESSIONS = [
    {},
    symbols({"sql-filter": Described("amqp:sql-filter", "n % 2 = 0")}),
    symbols({"f": Described("amqp:properties-filter", symbols({"subject": "&p:a"}))}),
    symbols({"f": Described("unknown", 1)}),
]
OUTCOMES = [("accepted", {})] * 3 + [("released", {}), ("rejected", {}), ("modified", {"failed": True})]
# RabbitMQ 3.13 drops a message that is modified without delivery-failed.
MODIFIED = [("modified", {"failed": fails, "undeliverable": dies}) for fails in (True, False) for dies in (True, False)]
MODIFIED += [("modified", {"failed": True, "annotations": symbols({"x-opt-why": "busy"})})]
BINDING = {"source": "x", "binding_key": "", "destination_queue": "a", "arguments": {}}
REQUESTS = [
    *[("GET", f"/queues/{name}") for name in ("b", "c", "absent")],
    *[("PUT", "/queues/c", body) for body in ({}, {"durable": False}, {"auto_delete": True}, {"exclusive": True})],
    *[("PUT", "/queues/c", {"arguments": {"x-max-length": value}}) for value in (Typed("long", 5), "five")],
    *[("PUT", "/exchanges/x", {"type": kind}) for kind in ("fanout", "fanout", "direct", "unknown")],
    *[("PUT", path, {}) for path in ("/queues/amq.a", "/exchanges/amq.a", "/exchanges/amq.direct")],
    *[("DELETE", path) for path in ("/queues/c", "/queues/a/messages", "/queues/absent/messages", "/exchanges/x")],
    *[("POST", "/bindings", BINDING | {"source": source}) for source in ("x", "amq.direct", "")],
    ("GET", "/bindings?src=amq.topic&dstq=a&key=a"),
    ("DELETE", "/bindings/src=amq.topic;dstq=a;key=a;args="),
    ("DELETE", "/exchanges/amq.direct"),
]
PERMISSIONS = [{}, {}, {}, {"read": "dead"}, {"write": "amq.topic"}, {"configure": ""}]
LISTINGS = ["list_queues", "list_bindings", "list_events"]

KNOWN = [
    Known(r"/(annotations/x-[\w-]+|max_size): absent", "the plugin tells less", "3.13"),
    Known(r"/answer: 'refused with .* \| 'refused with", "the plugin names other conditions", "3.13"),
    Known(r"amqp:internal-error' \| 'rejected", "the plugin crashes when a queue is full", "3.13"),
    Known(r"/quorum again/\d+/header/delivery_count: ", "a release is no failed delivery", "3.13"),
    Known(r"^sender/.*} \| 'refused with amqp:unauth", "the plugin refuses only the first message", "3.13", ends=True),
    Known(r"^list_events/answer/(channel|connection)", "the plugin has a connection for each session", "3.13"),
    Known(r"/answer: 'refused with .*'address': '(/queue/)?b'", "the queue exists already", ends=True),
    Known(r"/quorum again/\d+/application/n: ", "requeued messages keep their first order", ends=True),
    Known(r"/dead quorum/\d+/application/n: 'uint.*'uint", "RabbitMQ reverses what a limit drops", "3.13", ends=True),
    Known(r"'accepted beside a quorum queue' \| 'rejected", "RabbitMQ exceeds max-length by one", ends=True),
    Known(r"amqp:not-found' \| 'refused with amqp:unauthorized", "without the permission, names stay private"),
    Known(r"resource-limit-exceeded' \| 'refused with amqp:precondition-failed", "both refuse beyond max-queues"),
    Known(r"^send/.*unauthorized-access' \| 'rejected", "a forbidden `to` fails only its message", "4.2", ends=True),
    Known(r"/consumer.deleted: .* \| \d", "RabbitMQ sends no event for consumers whose connection ends"),
    Known(r"/(b/0|amq.dyn-\*/\d|body)/arguments/x-queue-type: absent", "a link's queue names its type, too"),
    Known(r"(/amq.dyn-\*/\d|/c/0|/body)/durable: True \| False", "an exclusive queue is never listed as durable"),
    Known(r"^receiver/answer/(target|source/distribution_mode): absent", "the answer says more"),
    Known(r"/answer/rcv_mode: absent \| 0", "the answer names the default"),
]


def program(random, level, length):
    numbers, pick, is_native = itertools.count(), random.choice, level != "3.13"
    kind = pick(["classic", "classic", "quorum"] + ["stream"] * is_native)
    # RabbitMQ skips messages up to an offset that lies behind the end, so only a stream with an entry gets a number.
    is_filled = kind == "stream" and random.random() < 0.6
    starts = FILTERS + [filters(offset_spec=Typed("ulong", 1))] * 2 * is_filled
    # The plugin opens a channel for each attach. RabbitMQ counts it for a while after its end, so a limit of channels
    # refuses later links at random.
    limits = [limit for limit in LIMITS if is_native or "max-channels" not in limit]

    def terminus(addresses):
        is_dynamic = is_native and random.random() < 0.05
        return DYNAMIC if is_dynamic else {"address": pick(addresses), **some(random, TERMS, 0.1)}

    def sender(addresses=TARGETS[level]):
        return [Step("sender", pick(["s1", "s2"]), terminus(addresses), pick([UNSETTLED, MIXED]))]

    def receiver(addresses=SOURCES[level]):
        source = terminus(addresses)
        if kind == "stream" and str(source["address"]).endswith("/a"):
            source["filter"] = pick(starts) | pick(EXPRESSIONS)
        return [Step("receiver", pick(["r1", "r2"]), source, pick([UNSETTLED, UNSETTLED, MIXED, SETTLED]))]

    def send():
        properties = {"subject": pick("aab"), "to": pick(["/queues/a", "/exchanges/amq.topic/b", "/exchanges/absent"])}
        return [Step("send", pick([0, -1]), next(numbers), properties, pick([100000, 20])), Step("list_counts")]

    makers = [
        (3, sender),
        (3, receiver),
        (10, send),
        (7, lambda: [Step("drain", pick([0, -1]), pick([1, 2, 50]))]),
        (6, lambda: [Step("settle", *pick(OUTCOMES + MODIFIED * is_native)), Step("list_counts")]),
        (1, lambda: [Step("detach", pick(["s1", "r1", "r2"])), Step("list_counts")]),
        (4 * is_native, lambda: [Step("request", *pick(REQUESTS))]),
        (0.5, lambda: [Step("reconnect", pick(PERMISSIONS)), Step("list_counts")]),
        (0.5, lambda: [Step("policy", pick(POLICIES)), Step("list_counts")]),
        (0.3, lambda: [Step("limit", *pick(limits))]),
        (1, lambda: [Step(pick(LISTINGS))]),
    ]
    # RabbitMQ drops messages if a longer queue gets this policy, or restarts with it.
    if rejects := random.random() < 0.15:
        yield Step("policy", {"max-length": 2, "overflow": "reject-publish"})
    yield from [Step("declare", kind), *send() * is_filled, *sender(["/amq/queue/a"]), *receiver(["/amq/queue/a"])]
    restart_at = random.randrange(8 * length)
    for at in range(length):
        if at == restart_at and not rejects:
            yield from [RESTART, *receiver(["/amq/queue/a"])]
        yield from random.choices([make for _, make in makers], [weight for weight, _ in makers])[0]()
    yield from map(Step, LISTINGS)


def refusable(step):
    """One broker may end the link and the other the session, so both connections end after a refusal."""

    def play(self, *arguments):
        try:
            self.session = self.session or amqp10_session(self)
            return step(self, *arguments)
        except AssertionError:
            errors = [got.error for got in self.session.peer.frames if got.kind in ENDS and got.error]
            if not errors:
                raise
            self.disconnect()
            return f"refused with {errors[0].condition}"

    return play


class Player(BasePlayer):
    def __init__(self, side, name):
        super().__init__(side, name)
        self.channel, self.counted, self.kind = self.amqp(), [], "classic"
        self.delivered, self.has_restarted, self.may_own_queues = set(), False, False
        self.session, self.links, self.unsettled = None, {}, []

    def stable(self, name):
        return re.sub(r"amq\.dyn-.*", "amq.dyn-*", super().stable(name))

    def disconnect(self):
        if self.session:
            with contextlib.closing(self.session.peer.sock), contextlib.suppress(EOFError, ConnectionError):
                self.session.peer.send("close")
                while not any(got.kind == "close" for got in self.session.peer.frames):
                    self.session.peer.frames += filter(None, [self.session.peer.read()])
        if self.may_own_queues and self.side.name == "RabbitMQ":  # It deletes them after it has answered the close.
            until(lambda: not any(rows[0]["exclusive"] for rows in self.list_queues().values()), "no exclusive queues")
        self.session, self.links, self.unsettled, self.may_own_queues = None, {}, [], False

    def drop_clients(self):
        self.disconnect()
        self.channel.c.end()

    def restarted(self):
        super().restarted()
        self.has_restarted = True
        self.channel = self.amqp()

    def reconnect(self, permissions):
        self.disconnect()
        self.permit(**permissions)

    def declare(self, kind):
        dies = {} if kind == "stream" else {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
        for name, arguments in ("a", {"x-queue-type": kind, **dies}), ("dead", {"x-queue-type": "classic"}):
            self.channel.queue(name, exclusive=False, durable=True, arguments=arguments)
        self.channel.bind("a", "amq.topic", "a")
        self.kind, self.counted = kind, [] if kind == "stream" else ["a", "dead"]

    def list_counts(self):
        return {name: self.channel.count(name) for name in self.counted}

    def attach(self, name, kind, **fields):
        self.end_link(name)
        link = self.links[name] = kind(self.session, None, name=name, **fields).attached()
        own = link.attach.target if kind is Sender else link.attach.source
        if not own:
            link.wait("flow")  # This raises the error of the detach that follows.
        self.may_own_queues |= bool(own.dynamic)
        own.address = own.address and self.stable(own.address)
        return {key: value for key, value in plain(link.attach).items() if key not in ("handle", "size", "channel")}

    def end_link(self, name):
        if link := self.links.pop(name, None):
            for got in self.unsettled if self.level == "3.13" else []:  # The plugin would keep them after the detach.
                if got.handle == link.attach.handle:
                    self.session.settle(got, "released")
            self.unsettled = [got for got in self.unsettled if got.handle != link.attach.handle]
            link.detach()
            self.session.peer.frames[:] = [got for got in self.session.peer.frames if got.kind != "flow"]

    def link_of(self, kind, place):
        """Without such a link, one is attached to the queue "a"."""
        if not any(isinstance(link, kind) for link in self.links.values()):
            self.links[kind.__name__] = kind(self.session, "/amq/queue/a").attached()
        return [link for link in self.links.values() if isinstance(link, kind)][place]

    detach = refusable(end_link)

    @refusable
    def sender(self, name, target, mode):
        return self.attach(name, Sender, target=Fields("target", **target), snd_mode=mode)

    @refusable
    def receiver(self, name, source, mode):
        return self.attach(name, Receiver, source=Fields("source", **source), snd_mode=mode)

    @refusable
    def send(self, place, number, properties, frame_bytes):
        encoded = message(b"body", header={"durable": True}, properties=properties, application={"n": number})
        outcome = self.link_of(Sender, place).outcome(encoded, part=frame_bytes)
        if outcome.kind != "accepted":  # The link may end, too.
            self.disconnect()
        return f"{outcome.kind} beside a {self.kind} queue"

    @refusable
    def drain(self, place, credit):
        link = self.link_of(Receiver, place)
        if not link.attach.source:
            link.wait("flow")
        if self.level == "3.13":  # The plugin's answer to a drain overtakes the messages, or does not come.
            credit = min(credit, self.channel.count(link.attach.source.address.split("/")[-1]))
        link.flow(credit, drain=self.level != "3.13")
        end, messages = (link.count + credit) % 2**32, []
        while len(messages) < credit:
            got = self.session.peer.wait("transfer", "flow", handle=link.attach.handle)
            if got.kind == "transfer":
                messages.append(got)
            elif got.drain and (got.count, got.credit) == (end, 0):
                break
        link.count = end
        self.unsettled += [got for got in messages if not got.settled]
        seen = [sections_of(got.payload) | {"settled": bool(got.settled)} for got in messages]
        name = "dead " * link.attach.source.address.endswith("/dead") + self.kind
        for one in seen if (self.side.name, name) == ("RabbitMQ", "classic") else []:
            # After a restart, RabbitMQ also flags messages that it has never delivered.
            if self.has_restarted and one["application"]["n"] not in self.delivered:
                one["header"]["first_acquirer"] = True
            self.delivered.add(one["application"]["n"])
        return {name + " again" * any(not one["header"]["first_acquirer"] for one in seen): seen}

    @refusable
    def settle(self, outcome, fields):
        if self.unsettled:
            self.session.settle(self.unsettled.pop(0), outcome, **fields)

    def events_left_out(self, request):
        """RabbitMQ 4.2 sends no events for the bindings of a deleted exchange. TokkiMQ must send them, as 3.13 does."""
        if (self.side.name, *request) != ("RabbitMQ", "DELETE", "/exchanges/x"):
            return []
        names = {"source_name": "source", "routing_key": "routing_key", "destination_name": "destination"}
        rows = [row for row in self.api.get(f"/bindings/{self.vhost}") if row["source"] == "x"]
        return [("binding.deleted", {header: row[field] for header, field in names.items()}) for row in rows]

    @refusable
    def request(self, *request):
        left_out = self.events_left_out(request)
        status, body = self.session.request(*request)
        if left_out and status < 400:
            self.side.events_of(self.vhost).extend(left_out)
        if isinstance(body, dict) and "leader" in body:
            self.may_own_queues |= body["exclusive"]
            body |= {"leader": "a node", "replicas": len(body["replicas"])}
        return {"status": status, "body": body if status < 400 else None}
