# SPDX-License-Identifier: Apache-2.0
"""A client of AMQP 1.0 that sends anything. Frames wait until a check asks for their kind."""
import contextlib
import functools
import io
import itertools

from amqp10_codec import *
from harness import PORT, TOKKI, check, eq, unique
from stomp_client import dial

SASL_HEADER, HEADER = b"AMQP\3\1\0\0", b"AMQP\0\1\0\0"
UNSETTLED, SETTLED, MIXED = (Typed("ubyte", mode) for mode in range(3))
ENDS = "detach", "end", "close"


class Peer:
    def __init__(self, port=None, sock=None):
        self.sock, self.input, self.frames = sock or dial(port or PORT), bytearray(), []

    def take(self, count):
        while len(self.input) < count:
            if not (data := self.sock.recv(1 << 18)):
                raise EOFError("the broker has closed the connection")
            self.input += data
        taken = bytes(self.input[:count])
        del self.input[:count]
        return taken

    def send(self, kind, channel=0, **fields):
        self.sock.sendall(frame(kind, channel, **fields))

    def read(self):
        """None: an empty frame."""
        size, _, _, channel = struct.unpack(">IBBH", self.take(8))
        if size == 8:
            return None
        body = io.BytesIO(self.take(size - 8))
        got = decode(body)
        got.channel, got.size, got.payload = channel, size, body.read()
        return got

    def wait(self, *kinds, **fields):
        for i in itertools.count():
            while i == len(self.frames):
                self.frames += filter(None, [self.read()])
            got = self.frames[i]
            if got.kind in kinds and all(getattr(got, name) == value for name, value in fields.items()):
                return self.frames.pop(i)
            assert got.kind not in ENDS or not got.error, f"waiting for {kinds}: {got}"

    def sasl(self, mechanism="PLAIN", response=b"\0guest\0guest"):
        self.sock.sendall(SASL_HEADER)
        eq(self.take(8), SASL_HEADER)
        self.mechanisms = self.wait("mechanisms").names
        self.send("init", mechanism=Symbol(mechanism), response=response)
        return self

    def open(self, **fields):
        eq(self.wait("outcome").code, 0)
        self.sock.sendall(HEADER + frame("open", **{"container_id": "test", **fields}))
        eq(self.take(8), HEADER)
        self.opened = self.wait("open")
        return self

    def fails(self, kind, condition, text=""):
        got = self.wait(*ENDS)
        eq((got.kind, got.error and got.error.condition), (kind, "amqp:" + condition), got)
        assert text in (got.error.description or ""), got

    def ends(self):
        with contextlib.suppress(ConnectionResetError):
            while self.sock.recv(65536):
                pass
        self.sock.close()

    def close(self):
        self.send("close")
        eq(self.wait("close").error, None)
        self.sock.close()


class Session:
    def __init__(self, peer=None, channel=0, window=2**31 - 1, first_id=0):
        self.peer, self.channel, self.window = peer or Peer().sasl().open(), channel, window
        self.handles, self.next_id, self.next_out, self.pair = itertools.count(), first_id, first_id, None
        self.send("begin", next_outgoing_id=first_id, incoming_window=window, outgoing_window=2**31 - 1)
        self.begun = self.peer.wait("begin", remote_channel=channel)
        self.next_in, self.fails = self.begun.next_outgoing_id, self.peer.fails

    def send(self, kind, **fields):
        self.peer.send(kind, self.channel, **fields)

    def wait(self, kind, **fields):
        return self.peer.wait(kind, channel=self.begun.channel, **fields)

    def flow(self, **fields):
        ids = dict(next_in=self.next_in % 2**32, next_out=self.next_out % 2**32)
        self.send("flow", **ids, in_window=self.window, out_window=2**31 - 1, **fields)

    def sender(self, address, **fields):
        return Sender(self, address, **fields).attached()

    def receiver(self, address, credit=100, **fields):
        return Receiver(self, address, **fields).attached().flow(credit)

    def settle(self, first, outcome="accepted", last=None, **fields):
        state = Fields(outcome, **fields)
        self.send("disposition", role=True, first=first.id, last=last and last.id, settled=True, state=state)

    def ask(self, method, path, body=None):
        """Sends a request to the management node, and returns its id."""
        if not self.pair:
            both = dict(name="pair", snd_mode=SETTLED, rcv_mode=UNSETTLED, properties=symbols({"paired": True}))
            both |= {end: Fields(end, address="/management") for end in ("source", "target")}
            self.pair = self.sender(None, **both), self.receiver(None, 10**6, **both)
        properties = dict(id=unique(), subject=method, to=path, reply_to="$me")
        self.pair[0].transfer(message(properties=properties, value=body), settled=True)
        return properties["id"]

    def request(self, *request):
        """Returns the status and the body of the response."""
        asked, got = self.ask(*request), self.pair[1].get()
        eq(got.properties.correlation_id, asked)
        return int(got.properties.subject), got.value

    def queue(self, kind="classic", **arguments):
        """The address of a new queue. In names of arguments "_" stands for "-"."""
        arguments = {"x-" + name.replace("_", "-"): value for name, value in dict(arguments, queue_type=kind).items()}
        address = "/queues/" + unique()
        status, body = self.request("PUT", address, {"durable": True, "arguments": arguments})
        eq(status, 201, body)
        return address

    def count(self, address):
        return self.request("GET", address)[1]["message_count"]


class Link:
    def __init__(self, session, **fields):
        self.session, self.handle, self.name = session, next(session.handles), fields.pop("name", unique("link"))
        session.send("attach", **{"name": self.name, "handle": self.handle, **fields})

    def attached(self):
        self.attach = self.session.wait("attach", name=self.name)
        self.count = self.attach.count
        return self

    def wait(self, kind, **fields):
        return self.session.wait(kind, handle=self.attach.handle, **fields)

    def detach(self):
        self.session.send("detach", handle=self.handle, closed=True)
        eq(self.wait("detach").error, None)


class Sender(Link):
    def __init__(self, session, address, **fields):
        ends = dict(source=Fields("source"), target=Fields("target", address=address))
        super().__init__(session, **dict(ends, role=False, count=0, snd_mode=MIXED) | fields)

    def attached(self):
        self.credit = super().attached().wait("flow").credit
        return self

    def transfer(self, payload, part=100_000, settled=False, **fields):
        """Plain bytes become a data section. Returns the delivery-id."""
        session, payload = self.session, payload if isinstance(payload, Raw) else message(payload)
        number, session.next_id = session.next_id % 2**32, session.next_id + 1
        first = dict(id=number, tag=b"%d" % number, format=0, settled=settled)
        for at in range(0, len(payload), part):
            own = {"more": at + part < len(payload), **({} if at else first), **fields}
            session.send("transfer", handle=self.handle, payload=payload[at : at + part], **own)
            session.next_out += 1
        return number

    def use_up_credit(self):
        """Advances the delivery-count. During an alarm, later messages then do not count as being in transit."""
        self.session.flow(handle=self.handle, count=10**6, credit=0)
        return self

    def outcome(self, payload, **fields):
        return self.session.wait("disposition", role=True, first=self.transfer(payload, **fields), settled=True).state

    def put(self, *payloads, **fields):
        for payload in payloads:
            eq(self.outcome(payload, **fields).kind, "accepted")
        return self


def joined(parts):
    """The first transfer of a message, with the sizes of its `parts`, and its sections as attributes."""
    got = parts[0]
    got.parts, got.payload = [part.size for part in parts], b"".join(part.payload for part in parts)
    file, names = io.BytesIO(got.payload), {code: name for name, code in SECTIONS.items()}
    while file.tell() < len(got.payload):
        one = decode(file)
        vars(got).update({one.kind: one} if isinstance(one, Fields) else {names[one.descriptor]: one.value})
    return got


class Receiver(Link):
    def __init__(self, session, address, **fields):
        ends = dict(source=Fields("source", address=address), target=Fields("target"))
        super().__init__(session, **dict(ends, role=True, snd_mode=UNSETTLED) | fields)

    def flow(self, credit, **fields):
        self.session.flow(handle=self.handle, count=self.count % 2**32, credit=credit, **fields)
        return self

    def get(self):
        parts = [self.wait("transfer")]
        while parts[-1].more:
            parts.append(self.wait("transfer"))
        self.count += 1
        self.session.next_in += len(parts)
        return joined(parts)

    def arrived(self):
        wanted, frames = ("transfer", self.attach.handle), self.session.peer.frames
        return [self.get() for f in list(frames) if (f.kind, getattr(f, "handle", None)) == wanted and not f.more]

    def drain(self, credit=1000):
        """All messages that the queue has now, up to the credit."""
        end = (self.count + credit) % 2**32
        self.flow(credit, drain=True).wait("flow", count=end, credit=0)
        messages, self.count = self.arrived(), end
        return messages


@functools.cache
def is_at_least(*version):
    """Does the target claim this version of RabbitMQ, or a later one?"""
    if TOKKI:
        return True
    (peer := Peer().sasl().open()).close()
    return tuple(map(int, peer.opened.properties["version"].split(".")[:2])) >= version


def since(*version):
    """A check for TokkiMQ, and for RabbitMQ from this version on."""
    return check if is_at_least(*version) else lambda function: function


def session_at(broker, user="guest", password="guest", **fields):
    return Session(Peer(broker.port).sasl(response=f"\0{user}\0{password}".encode()).open(**fields))


def activity(*links):
    """What the next flow of each link says."""
    return [link.wait("flow").properties["rabbitmq:active"] for link in links]


def bodies(messages):
    return [one.data for one in messages]


def name_of(address):
    return address.removeprefix("/queues/")
