# SPDX-License-Identifier: Apache-2.0
"""One broker's side of a run: does the steps, and tells what came back with the broker's own names taken out."""
import collections
import os
import re
import time

import codec
import wire
from codec import Tagged
from steps import Drop, OneWrite, Raw, Seen, Sleep

GENERATED = re.compile(r"amq\.(gen|ctag)-[A-Za-z0-9_-]{20,24}")
REPLY_TO = re.compile(r"amq\.rabbitmq\.reply-to\.[A-Za-z0-9+/=._-]+")
ADDRESS = re.compile(r"127\.0\.0\.1:\d+")
FIRST_LOOK = 40  # channels from this number on are the tester's own: each looks at the length of a queue
SETTLING = ("basic.ack", "basic.nack", "basic.reject")


def decoded(raw_props):
    """RabbitMQ writes the number of an expiration anew."""
    props = codec.decode_properties(raw_props, typed=True)
    if "expiration" in props:
        props["expiration"] = int(props["expiration"])
    return props


def without_chance(raw_props):
    """The properties of a dead letter without times, and without the order of headers and earlier deaths."""
    props = decoded(raw_props)
    headers = props.pop("headers")
    deaths = headers.get("x-death")
    if deaths and deaths.tag == "A":
        for death in deaths.value:
            if death.tag == "F":
                death.value = sorted((name, value) for name, value in death.value.items() if name != "time")
        deaths.value[1:] = sorted(deaths.value[1:], key=lambda death: repr(death).lower())  # The tag L may become l.
    return sorted(headers.items()), sorted(props.items())


def is_level_4_2():
    return os.environ.get("TOKKI_TEST_LEVEL") == "4.2"


def without_encoding(raw_props):
    """RabbitMQ encodes the properties of a message anew, with sorted headers and a plain number as the expiration."""
    props = decoded(raw_props)
    return sorted(props.pop("headers", {}).items()), sorted(props.items())


class Client(wire.Connection):
    """A connection that answers what must be answered and keeps all else for the player."""

    def __init__(self, broker, port):
        super().__init__(port=port)
        self.handshake()
        self.broker = broker
        self.open, self.ended = set(), False
        self.flows, self.lengths = collections.Counter(), {}

    def push(self, raw):
        """Writes; what the broker does not take any more is no difference, its close is."""
        try:
            if not self.ended:
                self.write(raw)
        except OSError:
            pass

    def ensure(self, channel):
        if channel and channel not in self.open:
            self.push(codec.method_frame(channel, "channel.open"))
            self.open.add(channel)

    def read_until(self, done):
        deadline = time.monotonic() + wire.PATIENCE
        while not self.ended and not done():
            try:
                method = self.next_method(deadline)
            except (wire.Closed, ConnectionError):
                method = wire.Method("end of the stream", 0, {})
            except TimeoutError:
                raise TimeoutError(f"{self.broker} does not answer; it said {self.methods}") from None
            if not self.is_ours(method):
                self.methods.append(method)

    def is_ours(self, method):
        """Keeps the state of channels, and takes what the tester itself has asked for."""
        name, channel = method.name, method.channel
        if name == "channel.flow-ok" and self.flows[channel]:
            self.flows[channel] -= 1
            return True
        if name in ("channel.close", "channel.close-ok"):
            self.open.discard(channel)
            self.flows[channel] = 0
        if name in ("channel.close", "connection.close"):
            self.push(codec.method_frame(channel, name + "-ok"))
        if name in ("connection.close", "connection.close-ok", "end of the stream"):
            self.ended = True
        if channel < FIRST_LOOK:
            return name == "channel.open-ok"
        if name == "queue.declare-ok":
            self.lengths[channel] = (method.message_count, method.consumer_count)
        elif name == "channel.close":
            self.lengths[channel] = (method.reply_code, method.reply_text)
        return True


class Player:
    """Plays programs, one after the other, on the broker at `port`."""

    def __init__(self, name, port):
        self.name, self.port = name, port
        self.begin("")

    def begin(self, suffix):
        self.suffix, self.clients = suffix, {}
        self.queues = {}  # name: the connection that saw it last
        self.declared = {"queue": set(), "exchange": set()}  # names, whatever came of it
        self.seen = {"queue": [], "consumer": [], "reply-to": []}
        self.aliases = {}  # generated names in order of appearance
        self.hops = 0  # queues that may send a message on
        self.unsettled = collections.defaultdict(list)  # (connection, channel): delivery tags
        self.consumers = collections.defaultdict(set)  # (connection, channel): tags of those that got deliveries
        self.confirmed = collections.defaultdict(set)  # (connection, channel): tags

    # -- steps to bytes
    def client(self, number):
        client = self.clients.get(number)
        if client is None or client.ended:
            if client:
                client.close()
            for key in [key for key in self.unsettled if key[0] == number]:
                del self.unsettled[key]
            client = self.clients[number] = Client(self.name, self.port)
        return client

    def real(self, value, key=None):
        """A step's value as this broker knows it; `key`: connection and channel."""
        if isinstance(value, Seen):
            things = self.unsettled[key] if value.kind == "delivery" else self.seen[value.kind]
            return (
                things[value.index % len(things)] if things else 1 if value.kind == "delivery" else "none" + self.suffix
            )
        if isinstance(value, str):
            return value.replace("~", self.suffix)
        if isinstance(value, Tagged):
            return Tagged(value.tag, self.real(value.value)) if value.tag in "SFA" else value
        if isinstance(value, dict):
            return {self.real(k): self.real(v) for k, v in value.items()}
        return [self.real(item) for item in value] if isinstance(value, list) else value

    def encode(self, call):
        key = (call.connection, call.channel)
        args = {name: self.real(value, key) for name, value in call.args.items()}
        if call.method in SETTLING:
            tag, multiple = args["delivery_tag"], args.get("multiple")
            self.unsettled[key] = [
                t for t in self.unsettled[key] if t != tag and not (multiple and (t < tag or not tag))
            ]
        if call.method in ("queue.declare", "exchange.declare"):
            kind = call.method.split(".")[0]
            self.declared[kind].add(args.get(kind, "").translate({10: None, 13: None}))
            self.hops += "x-dead-letter-exchange" in args.get("arguments", {})
        if call.method.startswith("basic.recover"):
            self.unsettled[key] = []
        raw = codec.method_frame(call.channel, call.method, **args)
        if call.method == "basic.publish":
            raw += codec.content_frames(call.channel, codec.octets(call.body), self.real(call.props))
        return raw

    def do(self, step):
        if isinstance(step, Sleep):
            return
        if isinstance(step, Drop):
            if step.connection in self.clients:
                self.clients[step.connection].close()
                self.clients[step.connection].ended = True
            return
        client = self.client(step.connection)
        if isinstance(step, Raw):
            client.ensure(step.channel)
            client.push(step.raw)
            return
        calls = step.calls if isinstance(step, OneWrite) else [step]
        for call in calls:
            client.ensure(call.channel)
        client.push(b"".join(self.encode(call) for call in calls))
        for call in calls:
            self.wait_for_answer(client, call)

    def wait_for_answer(self, client, call):
        """Of methods behind which nothing may follow at once: RabbitMQ is not at rest then, or the answer looks like the
        tester's own."""
        answers = {name: (name + "-ok", "channel.close") for name in ("channel.close", "channel.flow", "tx.commit")}
        if call.method == "connection.close":
            client.read_until(lambda: False)
        elif call.method in answers:
            names = answers[call.method]
            client.read_until(lambda: any(m.channel == call.channel and m.name in names for m in client.methods))

    # -- rest: everything that the steps lead to has happened and arrived
    def rest(self):
        """Returns the queues' lengths and numbers of consumers. One look may set off a delivery, so there are two; and a
        dead letter gets one queue further with each."""
        for _ in range(2 + self.hops):
            self.round_trip()
            lengths = self.look_at_queues()
        self.round_trip()
        return lengths

    def living(self):
        return {number: client for number, client in self.clients.items() if not client.ended}

    def round_trip(self):
        """On every channel."""
        for client in self.living().values():
            channels = [channel for channel in client.open if channel < FIRST_LOOK]
            client.flows.update(channels)
            client.push(b"".join(codec.method_frame(channel, "channel.flow", active=True) for channel in channels))
        for client in self.living().values():
            client.read_until(lambda: not any(client.flows.values()))

    def look_at_queues(self):
        """All queues that the program has declared, each seen by the connection that may see it."""
        living, asked, lengths = self.living(), [], {}
        writes = collections.defaultdict(bytes)
        if not living:
            return lengths
        for channel, (queue, number) in enumerate(sorted(self.queues.items()), FIRST_LOOK):
            client = living.get(number) or living[min(living)]
            client.ensure(channel)
            client.lengths.pop(channel, None)
            writes[client] += codec.method_frame(channel, "queue.declare", queue=queue, passive=True)
            asked.append((client, channel, queue))
        for client, raw in writes.items():
            client.push(raw)
        for client, channel, queue in asked:
            client.read_until(lambda: channel in client.lengths)
            length = client.lengths.get(channel)
            if length and length[0] == 404:
                del self.queues[queue]
            elif length:
                lengths[self.plain(queue)] = tuple(map(self.plain, length))
        return lengths

    # -- what came back
    def plain(self, value):
        """Without the names that differ from broker to broker and from run to run."""
        if isinstance(value, str):
            value = GENERATED.sub(lambda m: self.aliases.setdefault(m[0], f"<{m[1]} {len(self.aliases)}>"), value)
            return ADDRESS.sub("<address>", REPLY_TO.sub("<reply-to>", value.replace(self.suffix, "~")))
        if isinstance(value, dict):
            return {self.plain(k): self.plain(v) for k, v in value.items()}
        return [self.plain(item) for item in value] if isinstance(value, list) else value

    def note(self, key, method):
        """Remembers what later steps may name."""
        if method.name in ("channel.close", "channel.close-ok"):
            self.unsettled[key] = []
            self.confirmed[key] = set()
        elif method.name == "queue.declare-ok":
            self.queues[method.queue] = key[0]
            if method.queue.startswith("amq.gen-") and method.queue not in self.seen["queue"]:
                self.seen["queue"].append(method.queue)
        elif method.name == "basic.consume-ok" and method.consumer_tag.startswith("amq.ctag-"):
            self.seen["consumer"].append(method.consumer_tag)
        elif method.name in ("basic.deliver", "basic.get-ok"):
            self.unsettled[key].append(method.delivery_tag)
            self.consumers[key].add(getattr(method, "consumer_tag", None))

    def content(self, method):
        """Properties as they came, but for generated names; a long body as its hash."""
        reply_to = method.props.get("reply_to", "")
        if isinstance(reply_to, str) and REPLY_TO.fullmatch(reply_to):
            if reply_to not in self.seen["reply-to"]:
                self.seen["reply-to"].append(reply_to)
            props = repr(self.plain(method.props))
        elif b"x-death" in method.raw_props:
            props = self.plain(repr(without_chance(method.raw_props)))
        elif method.raw_props:
            props = self.plain(repr(without_encoding(method.raw_props)))
        else:
            props = ""
        props = re.sub(r"\bL:", "l:", props)  # RabbitMQ writes the type tag l for L.
        return props, method.body.decode("latin1") if len(method.body) < 200 else hash(method.body)

    def take(self):
        """{(connection, channel): [(method, arguments, properties, body)]}, confirms as sets of tags: they may be coalesced."""
        events = collections.defaultdict(list)
        for number, client in sorted(self.clients.items()):
            methods, client.methods = client.methods, []
            for method in methods:
                key = (number, method.channel)
                self.note(key, method)
                if client.ended and method.name in ("basic.ack", "basic.nack", "basic.deliver"):
                    continue  # how many of them overtook the end is chance
                if method.name in ("basic.ack", "basic.nack"):
                    tag = method.delivery_tag
                    tags = set(range(1 if method.multiple else tag, tag + 1)) - self.confirmed[key]
                    self.confirmed[key] |= tags
                    events.setdefault((*key, method.name), set()).update(tags)
                    continue
                args = {field: getattr(method, field) for _, field in codec.FIELDS.get(method.name, [])}
                content = self.content(method) if method.name in codec.CONTENT else ("", "")
                events[key].append((method.name, self.plain(args), *content))
        return dict(events)

    def end(self):
        """Ends the connections and removes what the program has declared."""
        for client in self.living().values():
            client.push(codec.method_frame(0, "connection.close", reply_code=200))
            client.read_until(lambda: False)
        for client in self.clients.values():
            client.close()
        self.clean()

    def clean(self):
        """Removes what the program may have declared; each on a channel of its own, since some may not be deleted."""
        cleaner = Client(self.name, self.port)
        methods = [("queue.delete", {"queue": name}) for name in {*self.queues, *self.declared["queue"]}]
        methods += [("exchange.delete", {"exchange": name}) for name in self.declared["exchange"]]
        for channel, (method, args) in enumerate(methods, 1):
            cleaner.ensure(channel)
            cleaner.push(codec.method_frame(channel, method, **args))
        cleaner.push(codec.method_frame(0, "connection.close", reply_code=200))
        cleaner.read_until(lambda: False)
        cleaner.close()
