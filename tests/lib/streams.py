# SPDX-License-Identifier: Apache-2.0
"""Streams over AMQP 0-9-1."""
import threading
from pathlib import Path

import wire
from durable import FILLER

STREAM = {"x-queue-type": "stream"}


def arguments_of(**more):
    """`max_age` is x-max-age; `segment` the size of a segment."""
    names = {"segment": "stream_max_segment_size_bytes"}
    return {**STREAM, **{"x-" + names.get(key, key).replace("_", "-"): value for key, value in more.items()}}


def declare(ch, name, **more):
    ch.queue(name, exclusive=False, durable=True, arguments=arguments_of(**more))
    return name


def append(ch, name, bodies, props=None):
    """All are confirmed, on a channel of their own."""
    own = ch.c.channel(99)
    own.rpc("confirm.select")
    for body in bodies:
        own.publish("", name, body, props)
    own.confirms(len(bodies))
    own.close()


def subscribe(ch, name, offset=None, prefetch=1000, **more):
    arguments = {"x-stream-" + key.replace("_", "-"): value for key, value in more.items()}
    if offset is not None:
        arguments["x-stream-offset"] = offset
    ch.rpc("basic.qos", prefetch_count=prefetch)
    return ch.consume(name, arguments=arguments)


def offset_of(delivery):
    return delivery.props["headers"]["x-stream-offset"]


def receive(ch, count):
    """Pairs of offset and body."""
    found = []
    while len(found) < count:
        found += ch.deliveries(min(count - len(found), 500))
        ch.ack(found[-1].delivery_tag, multiple=True)
    return [(offset_of(delivery), delivery.body) for delivery in found]


def read(ch, name, offset, count, **more):
    """On a connection of its own, to the broker of `ch`."""
    connection = wire.connect(port=ch.c.sock.getpeername()[1])
    try:
        own = connection.channel()
        subscribe(own, name, offset, min(count, 1000) or 1, **more)
        return receive(own, count)
    finally:
        connection.close()


def entry(number, size=1000):
    return (b"<%d>" % number + FILLER[number % 1000 :])[:size]


def entries(first, end, size=1000):
    return [entry(number, size) for number in range(first, end)]


def files(broker):
    return sorted(Path(broker.data).glob("stream-*"))


class Appender(threading.Thread):
    """Publishes entries with rising numbers until it is stopped or its broker goes, and notes which were confirmed."""

    def __init__(self, port, name, first=0, sizes=(1000,)):
        super().__init__(daemon=True)
        self.port, self.name, self.next, self.sizes = port, name, first, sizes
        self.confirmed, self.stops, self.error = set(), False, None
        self.start()

    def body(self, number):
        return entry(number, self.sizes[number % len(self.sizes)])

    def run(self):
        try:
            ch = wire.connect(port=self.port).channel()
            ch.rpc("confirm.select")
            base = self.next - 1
            while not self.stops:
                self.burst(ch, base)
            ch.c.close()
        except (wire.Closed, OSError):
            pass
        except Exception as error:
            self.error = error

    def burst(self, ch, base):
        waiting = set(range(self.next, self.next + 5))
        self.next += 5
        for number in sorted(waiting):
            ch.publish("", self.name, self.body(number))
        while waiting:
            answer = ch.wait("basic.ack", "basic.nack", patience=60)
            last = base + answer.delivery_tag
            answered = {n for n in waiting if n == last or (answer.multiple and n < last)}
            waiting -= answered
            if answer.name == "basic.ack":
                self.confirmed |= answered

    def end(self):
        self.stops = True
        self.join()
        assert not self.error, self.error

    def numbers_in(self, found):
        """They are whole, in order and there once, at offsets without a gap."""
        numbers = [int(body[1 : body.index(b">")]) for _, body in found]
        assert numbers == sorted(set(numbers)), "out of order, or twice"
        assert [body for _, body in found] == [self.body(number) for number in numbers], "another body"
        assert all(offset == found[0][0] + i for i, (offset, _) in enumerate(found)), "a gap in the offsets"
        return numbers
