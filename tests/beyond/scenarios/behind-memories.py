# SPDX-License-Identifier: Apache-2.0
# A deduplication or recent-history exchange routes a message a moment after its publisher has done so.
import itertools

import codec
from beyond import scenario
from harness import eq, unique, until
from replicated import PERSISTENT, numbers

KINDS = "x-message-deduplication", "x-recent-history"
AT_LEAST_ONCE = {"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}
NOT_KEPT = {"x-recent-history-no-store": True}


def declare(ch, kind, name=None, **arguments):
    arguments["x-cache-size"] = 9
    return ch.exchange(name or unique("x"), kind, durable=True, auto_delete=False, arguments=arguments)


def chain(ch, *exchanges):
    for source, destination in zip(exchanges, exchanges[1:]):
        ch.rpc("exchange.bind", source=source, destination=destination)


def keyed(key, **headers):
    return {**PERSISTENT, "headers": {"x-deduplication-header": key, **headers}}


def as_dead_letters(site, ch, exchange):
    """This function and the next return the exchange and the routing key that lead to `exchange`."""
    return "", site.declare({**AT_LEAST_ONCE, "x-dead-letter-exchange": exchange, "x-message-ttl": 0})


def as_due_messages(site, ch, exchange):
    delayed = declare(ch, "x-delayed-message", **{"x-delayed-type": "fanout"})
    chain(ch, delayed, exchange)
    return delayed, ""


class Crowd:
    """A healthy queue is bound to each of some exchanges in a row, and a full one to the last."""

    def __init__(self, site, ch, origin, kinds):
        self.exchanges = [declare(ch, kind) for kind in kinds]
        self.healthy = [site.declare() for _ in kinds]
        self.full = site.declare({"x-max-length": 1, "x-overflow": "reject-publish"})
        chain(ch, *self.exchanges)
        for queue, exchange in [*zip(self.healthy, self.exchanges), (self.full, self.exchanges[-1])]:
            ch.bind(queue, exchange)
        site.fill(self.full, [b"filler"])
        self.delay = {"x-delay": 1} if origin is as_due_messages else {}
        self.address = origin(site, ch, self.exchanges[0])


@scenario
def retries_for_a_full_queue_give_no_other_queue_or_history_a_second_copy(site):
    ch = site.channel()
    ch.rpc("confirm.select")
    crowds = [Crowd(site, ch, origin, kinds) for origin in (as_dead_letters, as_due_messages)
              for kinds in (KINDS[:1], KINDS[1:], KINDS, KINDS[::-1])]
    for crowd in crowds:
        ch.publish(*crowd.address, b"retried", keyed("one", **crowd.delay))
    until(lambda: all(ch.count(queue) for crowd in crowds for queue in crowd.healthy), "the first tries")
    for body in b"filler", b"retried":
        for crowd in crowds:
            eq(until(lambda: ch.get(crowd.full), "a retry").body, body)
    for crowd in crowds:
        for queue in crowd.healthy:
            site.expect(queue, [b"retried"])
    late = site.declare()
    for crowd in crowds[1::4]:
        ch.bind(late, crowd.exchanges[0])
    until(lambda: ch.count(late) >= 2, "the histories")
    site.expect(late, 2 * [b"retried"])

    publisher = site.channel()
    publisher.rpc("confirm.select")
    for number, crowd in enumerate(crowds[::4], 1):
        publisher.publish(crowd.exchanges[0], "", b"duplicate", keyed("one"))
        publisher.confirms(1, number)
        eq((ch.count(crowd.full), ch.count(crowd.healthy[0])), (0, 0))


@scenario
def a_queue_that_replaces_the_full_one_gets_the_message_behind_an_exchange_that_had_no_queue(site):
    ch, ways = site.channel(), []
    ch.rpc("confirm.select")
    origins = as_dead_letters, as_due_messages
    for origin, first_kind, empty_is_first in itertools.product(origins, ("fanout", KINDS[0]), (False, True)):
        front, plain, empty = declare(ch, first_kind), declare(ch, "fanout"), declare(ch, KINDS[0])
        for exchange in (empty, plain) if empty_is_first else (plain, empty):
            chain(ch, front, exchange)
        full = site.declare({"x-max-length": 0, "x-overflow": "reject-publish"})
        ch.bind(full, plain)
        ways.append((origin(site, ch, front), {"x-delay": 1} if origin is as_due_messages else {}, empty, full))
    witness = Crowd(site, ch, as_dead_letters, KINDS[:1])
    for address, delay, _, _ in ways:
        ch.publish(*address, b"waits", keyed("one", **delay))
    ch.publish(*witness.address, b"witness", keyed("one"))
    until(lambda: ch.count(witness.healthy[0]), "the first try")
    for _ in b"filler", b"witness":
        until(lambda: ch.get(witness.full), "a retry")
    new = site.declare()
    for _, _, empty, full in ways:
        ch.bind(new, empty)
        ch.rpc("queue.delete", queue=full)
    until(lambda: ch.count(new) >= len(ways), "the waiting messages")


@scenario
def an_exchange_without_a_queue_does_not_take_the_next_try_for_a_duplicate(site):
    ch = site.channel()
    ch.rpc("confirm.select")
    for first_kind, depth in itertools.product(("fanout", KINDS[0]), (1, 2)):
        front, empty = declare(ch, first_kind), [declare(ch, KINDS[0]) for _ in range(depth)]
        full, new = site.declare({"x-max-length": 1, "x-overflow": "reject-publish"}), site.declare()
        chain(ch, front, *empty)
        ch.bind(full, front)
        site.fill(full, [b"filler"])
        ch.publish(front, "", b"refused", keyed("one"), mandatory=True)
        ch.wait("basic.nack")
        ch.bind(new, empty[-1])
        ch.rpc("queue.delete", queue=full)
        for body in b"again", b"duplicate":
            ch.publish(front, "", body, keyed("one"), mandatory=True)
            ch.wait("basic.ack")
        site.expect(new, [b"again"])


@scenario
def a_key_is_free_again_after_a_nack(site):
    """In a cluster, a claim that is not released holds up the next try for 10 s. Here claims leave the memory."""
    ch, answers = site.channel(), []
    ch.rpc("confirm.select")
    crowd = Crowd(site, ch, lambda _site, _ch, exchange: (exchange, ""), KINDS[:1])

    def has_tried_often():
        ch.publish(*crowd.address, b"refused", keyed("one"))
        answers.append(ch.wait("basic.ack", "basic.nack").name)
        return len(answers) == 10

    until(has_tried_often, "ten answers")
    eq(set(answers), {"basic.nack"})


class Cut:
    """The way from `front` through an exchange to `queue` is taken away for a moment, while messages are on it."""

    def __init__(self, site, kind, deletes):
        self.site, self.ch, self.kind, self.deletes = site, site.channel(), kind, deletes
        self.queue, self.front, self.memory = site.declare(), declare(self.ch, "fanout"), declare(self.ch, kind)
        chain(self.ch, self.front, self.memory)
        self.ch.bind(self.queue, self.memory)

    def interrupt(self):
        if self.deletes:
            self.ch.rpc("exchange.delete", exchange=self.memory)
            chain(self.ch, self.front, declare(self.ch, self.kind, self.memory))
        else:
            self.ch.rpc("queue.unbind", queue=self.queue, exchange=self.memory)
        self.ch.bind(self.queue, self.memory)

    def publish(self, exchange, key):
        """Notes the messages that got an ack, and no return. No history keeps them for the new binding."""
        ch, sent, returned = self.site.channel(), numbers(0, 600), set()
        ch.rpc("confirm.select")
        method = codec.method_frame(ch.number, "basic.publish", exchange=exchange, routing_key=key, mandatory=True)
        ch.c.write(b"".join(method + codec.content_frames(ch.number, body, keyed(body, **NOT_KEPT), ch.c.frame_max)
                            for body in sent))
        self.interrupt()
        open_tags, confirmed = set(range(1, len(sent) + 1)), set()
        while open_tags:
            answer = ch.wait("basic.ack", "basic.nack", "basic.return")
            if answer.name == "basic.return":
                returned.add(answer.body)
                continue
            last = answer.delivery_tag
            tags = {tag for tag in open_tags if tag <= last} if answer.multiple else {last}
            open_tags -= tags
            confirmed |= {sent[tag - 1] for tag in tags if answer.name == "basic.ack"}
        self.promised = confirmed - returned

    def await_promised(self):
        self.ch.consume(self.queue, no_ack=True)
        while self.promised:
            self.promised.discard(self.ch.delivery().body)


def cuts(site):
    return [Cut(site, kind, deletes) for kind in KINDS for deletes in (False, True)]


@scenario
def a_mandatory_message_whose_queue_is_unbound_on_its_way_is_not_confirmed(site):
    for cut in cuts(site):
        cut.publish(cut.front, "")
        cut.await_promised()


@scenario
def a_dead_letter_whose_queue_is_unbound_on_its_way_is_retried(site):
    every = cuts(site)
    for cut in every:
        cut.publish(*as_dead_letters(site, cut.ch, cut.front))
    for cut in every:
        cut.await_promised()


@scenario
def a_publishers_retry_reaches_only_the_queue_that_refused(site):
    def offer(key, **flags):
        ch.publish(exchange, "", key, keyed(key), **flags)
        return ch.wait("basic.ack", "basic.nack").name == "basic.ack"

    ch = site.channel()
    exchange, history = (declare(ch, kind) for kind in KINDS)
    near, behind = site.declare(), site.declare()
    full = site.declare({"x-max-length": 1, "x-overflow": "reject-publish"})
    chain(ch, exchange, history)
    for queue, source in (near, exchange), (full, exchange), (behind, history):
        ch.bind(queue, source)
    ch.rpc("confirm.select")
    eq([offer(key) for key in "abbcbd"], [True] + [False] * 5)
    eq(until(lambda: ch.get(full), "the first message").body, b"a")
    eq([offer("b"), offer("b")], [True, True])
    site.expect(full, [b"b"])
    ch.rpc("queue.delete", queue=full)
    assert offer("c", mandatory=True)
    assert all(offer(key) for key in "123456789d")  # Nine keys push "d" out of the cache.
    for queue in near, behind:
        site.expect(queue, [key.encode() for key in "abcd123456789d"])
