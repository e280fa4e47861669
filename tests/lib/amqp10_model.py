# SPDX-License-Identifier: Apache-2.0
"""A client of AMQP 1.0 that does lawful things at random, checks each frame of the broker, and accounts for each message."""
import os
import random
import select

from amqp10_client import *

FRAME_MAX = 512
FROM_FIRST = symbols({"rabbitmq:stream-offset-spec": Described(Symbol("rabbitmq:stream-offset-spec"), "first")})


class Allowance:
    """A window or a credit. A lower limit binds the broker only when it has answered an echo."""

    def __init__(self, granted=0):
        self.count, self.limit, self.highest, self.is_asked = 0, granted, granted, False

    def grant(self, granted):
        self.limit = self.count + granted
        self.highest = max(self.highest, self.limit)

    def use(self):
        self.count += 1
        assert self.count <= self.highest, vars(self)

    def answered(self):
        assert self.is_asked, "nobody has asked for this flow"
        self.highest, self.is_asked = self.limit, False


class Record:
    """What the client knows of one message."""

    def __init__(self, address, body):
        self.address, self.body, self.holder = address, body, None
        self.is_accepted = self.was_seen = self.is_gone = False


class ModelLink:
    def __init__(self, session, address, **fields):
        self.session, self.model, self.chance, self.address = session, session.model, session.chance, address
        self.handle = min(set(range(99)) - set(session.links))
        self.is_leaving = False
        session.links[self.handle] = self
        session.send("attach", name=str(self.handle), handle=self.handle, **fields)

    def detach(self):
        self.is_leaving = True
        self.session.send("detach", handle=self.handle, closed=self.chance.random() < 0.5)


class ModelSender(ModelLink):
    def __init__(self, session, address):
        self.count, self.credit, self.rest, self.id, self.record = 2**32 - 3, 0, b"", None, None
        super().__init__(session, address, role=False, count=self.count, target=Fields("target", address=address))

    def on_flow(self, got):
        self.credit = got.credit - (self.count - got.count) % 2**32

    def act(self):
        if self.chance.random() < 0.03:
            self.detach()
        while not self.is_leaving and (self.rest or self.credit > 0) and self.chance.random() < 0.9:
            self.send_part({} if self.rest else self.begin_message())

    def begin_message(self):
        body = b"%d." % next(self.model.numbers) + self.chance.randbytes(self.chance.choice([0, 0, 0, 380, 1200]))
        self.record, self.id = Record(self.address, body), next(self.session.ids) % 2**32
        self.rest = message(body, header={"durable": self.chance.random() < 0.5})
        self.count, self.credit = self.count + 1, self.credit - 1
        return dict(id=self.id, tag=b"%d" % self.id, format=0)

    def send_part(self, fields):
        size, aborts = self.chance.choice([0, 7, 2000, 2000, 2000]), self.chance.random() < 0.03
        part, self.rest = self.rest[:size], b"" if aborts else self.rest[size:]
        if not self.rest and not aborts:
            self.model.records[self.record.body] = self.record
            fields["settled"] = self.chance.random() < 0.2
            if not fields["settled"]:
                self.session.unconfirmed[self.id] = self, self.record
        self.session.send("transfer", handle=self.handle, more=bool(self.rest), aborted=aborts, payload=part, **fields)
        self.session.next_out += 1


class ModelReceiver(ModelLink):
    def __init__(self, session, address, is_settled=False):
        self.is_settled, self.is_stream = is_settled, address in session.model.streams
        self.credit, self.parts, self.received, self.drains = Allowance(), [], 0, False
        source = Fields("source", address=address, filter=FROM_FIRST if self.is_stream else None)
        super().__init__(session, address, role=True, source=source, snd_mode=SETTLED if is_settled else UNSETTLED)

    def may_leave(self):
        """A link that gets settled messages must stop first (2.6.10), or it loses some."""
        return not self.is_settled or (self.credit.highest <= self.credit.count and not self.parts)

    def flow(self, credit, drain=False, echo=False):
        self.credit.grant(credit)
        self.credit.is_asked, self.drains = drain or echo, drain
        self.session.flow(handle=self.handle, count=self.credit.count, credit=credit, drain=drain, echo=echo)

    def act(self):
        if self.chance.random() < 0.1 and self.may_leave():
            self.detach()
        while not self.is_leaving and not self.credit.is_asked and self.chance.random() < 0.7:
            self.flow(self.chance.choice([0, 0, 1, 2, 5, 40]), self.chance.random() < 0.2, self.chance.random() < 0.2)

    def on_flow(self, got):
        if got.available is None:  # no answer: it says who is the single active consumer
            eq(got.count, self.credit.count)
            return
        if self.drains:
            eq(self.parts, [], "a drain has ended inside a message")
            self.credit.count = max(self.credit.count, self.credit.limit)
        left = max(self.credit.limit - self.credit.count, 0)
        eq((got.count, got.credit, bool(got.drain)), (self.credit.count, left, self.drains))
        self.credit.answered()

    def on_transfer(self, got):
        if not self.parts:
            self.credit.use()
            eq((got.id, got.settled), (next(self.session.broker_ids), self.is_settled))
        self.parts.append(got)
        assert got.id in (None, self.parts[0].id), got
        if not got.more:
            whole, self.parts = joined(self.parts), []
            self.on_message(whole, self.model.records[whole.data])

    def on_message(self, got, record):
        eq(record.address, self.address)
        if self.is_stream:
            eq(got.annotations["x-stream-offset"], self.received)
        elif not self.model.has_failed_over:
            assert not record.is_gone, "a message has come again after it was settled"
            assert not record.holder or record.holder.is_leaving, "two links have the same message"
            assert not (record.was_seen and got.header.first_acquirer), "a redelivery is not marked"
        self.received += 1
        record.was_seen, record.holder = True, self
        record.is_gone |= self.is_settled
        if not self.is_settled:
            self.session.unsettled[got.id] = self, record


class ModelSession:
    def __init__(self, model, channel):
        self.model, self.chance, self.channel = model, model.chance, channel
        self.next_out = self.chance.choice([0, 2**31 - 9, 2**32 - 9])
        self.ids, self.broker_ids = itertools.count(self.next_out), itertools.count()
        self.links, self.by_broker_handle, self.unsettled, self.unconfirmed = {}, {}, {}, {}
        self.window, self.is_leaving = Allowance(self.chance.choice([0, 1, 50])), False
        self.send("begin", next_outgoing_id=self.next_out, incoming_window=self.window.limit, outgoing_window=10**6)

    def send(self, kind, **fields):
        self.model.output += frame(kind, self.channel, **fields)

    def flow(self, **fields):
        ids = dict(next_in=self.window.count, next_out=self.next_out % 2**32)
        self.send("flow", **ids, in_window=max(self.window.limit - self.window.count, 0), out_window=10**6, **fields)

    def set_window(self, frames, echo=False):
        self.window.grant(frames)
        self.window.is_asked = echo
        self.flow(echo=echo)

    def receivers(self):
        return [link for link in self.links.values() if isinstance(link, ModelReceiver) and not link.is_leaving]

    def settle(self, first, last, outcome):
        self.send("disposition", role=True, first=first, last=last, settled=True, state=Fields(outcome))
        for link, record in [self.unsettled.pop(one) for one in range(first, last + 1) if one in self.unsettled]:
            if not link.is_leaving:
                record.holder = None
                record.is_gone |= outcome in ("accepted", "rejected")

    def end(self):
        for one in self, *self.links.values():
            one.is_leaving = True
        self.send("end")

    def act(self):
        pick, dice = self.chance.choice, self.chance.random()
        if dice < 0.01 and all(link.may_leave() for link in self.receivers()):
            self.end()
        elif dice < 0.05 and len(self.links) < 8:
            ModelSender(self, pick(self.model.addresses))
        elif dice < 0.15 and len(self.links) < 8:
            ModelReceiver(self, pick(self.model.addresses), self.model.has_settled_links and dice < 0.08)
        elif dice < 0.35 and not self.window.is_asked:
            self.set_window(pick([0, 1, 1, 2, 3, 50]), echo=pick([False, True]))
        elif dice < 0.5 and self.unsettled:
            ids = sorted(self.chance.choices(list(self.unsettled), k=2))
            self.settle(*ids, pick(["accepted", "accepted", "rejected", "released", "modified"]))
        elif links := [link for link in self.links.values() if not link.is_leaving]:
            pick(links).act()

    def on_attach(self, got):
        assert got.handle not in self.by_broker_handle, got
        self.by_broker_handle[got.handle] = self.links[int(got.name)]

    def on_detach(self, got):
        assert self.links.pop(self.by_broker_handle.pop(got.handle).handle).is_leaving, got

    def on_flow(self, got):
        eq(got.next_out, self.window.count)
        assert (self.next_out - got.next_in) % 2**32 < 10**6, got
        if got.handle is None:
            self.window.answered()
        else:
            self.by_broker_handle[got.handle].on_flow(got)

    def on_transfer(self, got):
        link = self.by_broker_handle[got.handle]
        assert not any(other.parts for other in self.receivers() if other is not link), "two messages are mixed"
        self.window.use()
        link.on_transfer(got)

    def on_disposition(self, got):
        assert got.role and got.settled and (got.state.kind == "accepted" or self.model.has_failed_over), got
        for i in range((got.last - got.first) % 2**32 + 1):
            self.unconfirmed.pop((got.first + i) % 2**32)[1].is_accepted = got.state.kind == "accepted"

    def is_quiet(self):
        asked = [self.window.is_asked] + [link.credit.is_asked or link.parts for link in self.receivers()]
        return not self.is_leaving and not any(asked) and all(link.is_leaving for link, _ in self.unconfirmed.values())


class Model:
    """After `has_failed_over` is set, messages may come twice or be rejected."""

    def __init__(self, port, queues, streams=(), has_settled_links=True):
        print("seed", seed := int(os.environ.get("TOKKI_SEED", random.randrange(10**9))))
        self.chance, self.peer = random.Random(seed), Peer(port).sasl().open(max_frame_size=FRAME_MAX)
        self.addresses, self.streams, self.has_settled_links = [*queues, *streams], streams, has_settled_links
        self.sessions, self.by_broker_channel, self.records = {}, {}, {}
        self.numbers, self.output, self.has_failed_over = itertools.count(), bytearray(), False

    def flush(self):
        self.peer.sock.sendall(self.output)
        self.output.clear()

    def read(self):
        got = self.peer.read()
        assert got.size <= FRAME_MAX and not getattr(got, "error", None), got
        if got.kind == "begin":
            assert got.channel not in self.by_broker_channel, got
            self.by_broker_channel[got.channel] = self.sessions[got.remote_channel]
        elif got.kind == "end":
            assert self.sessions.pop(self.by_broker_channel.pop(got.channel).channel).is_leaving, got
        else:
            getattr(self.by_broker_channel[got.channel], "on_" + got.kind)(got)

    def read_until(self, condition):
        self.flush()
        while not condition():
            self.read()

    def await_all(self, condition):
        self.read_until(lambda: all(map(condition, self.sessions.values())))

    def run(self, steps):
        for _ in range(steps):
            if (channel := self.chance.randrange(3)) not in self.sessions:
                self.sessions[channel] = ModelSession(self, channel)
            if not self.sessions[channel].is_leaving:
                self.sessions[channel].act()
            if self.chance.random() < 0.3:
                self.read_until(lambda: not self.peer.input and not select.select([self.peer.sock], [], [], 0)[0])
            if self.chance.random() < 0.05:
                self.catch_up()
        return self

    def catch_up(self):
        self.await_all(lambda session: not session.is_leaving and not session.window.is_asked)

    def end_sessions(self):
        """With open windows each question and each message must get its answer."""
        self.catch_up()
        for session in self.sessions.values():
            session.set_window(10**6)
        self.await_all(ModelSession.is_quiet)
        for session in self.sessions.values():
            for link in session.receivers():
                link.flow(0, echo=True)
        self.await_all(ModelSession.is_quiet)
        for session in self.sessions.values():
            session.end()
        self.read_until(lambda: not self.sessions)

    def finish(self):
        """One drain of each queue must bring all that is left."""
        self.end_sessions()
        session = self.sessions[0] = ModelSession(self, 0)
        session.set_window(10**6)
        for address in self.addresses:
            ModelReceiver(session, address, is_settled=True).flow(10**6, drain=True)
        self.read_until(session.is_quiet)
        lost = [one for one in self.records.values() if one.is_accepted and not one.is_gone]
        eq([(one.address, one.body.split(b".")[0], one.was_seen) for one in lost], [], "lost messages")
        self.peer.close()
