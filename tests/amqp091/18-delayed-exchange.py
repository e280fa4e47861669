# SPDX-License-Identifier: Apache-2.0
# The exchange type x-delayed-message: the header x-delay keeps a message at its exchange, which routes it later.
from harness import *

if not TOKKI:
    skip("a plugin that RabbitMQ does not come with")

STEP = int(300 * SLOWNESS)  # Messages that all become due during one pause come in the order of their publishing.
LONG = int(1000 * SLOWNESS)  # A check has to act within this time.


def declare(ch, kind="direct", **more):
    name = unique("delayed")
    ch.rpc("exchange.declare", exchange=name, type="x-delayed-message", arguments={"x-delayed-type": kind}, **more)
    return name


def later(ms, **headers):
    return {"headers": {"x-delay": ms, **headers}}


@check
def each_at_its_time(ch):
    exchange, queue = declare(ch), ch.queue()
    ch.bind(queue, exchange, "k")
    ch.consume(queue, no_ack=True)
    raw = b""
    for wait in 3 * STEP, STEP, 2 * STEP, 0:  # in one write: the last must not come when the first is due
        raw += codec.method_frame(1, "basic.publish", exchange=exchange, routing_key="k")
        raw += codec.content_frames(1, b"%d" % wait, later(wait) if wait else {})
    sent = time.monotonic()
    ch.c.write(raw)
    for wait in 0, STEP, 2 * STEP, 3 * STEP:
        m = ch.delivery()
        assert time.monotonic() - sent >= wait / 1000, f"{wait} came after {time.monotonic() - sent} s"
        eq((m.body, m.exchange, m.routing_key, m.redelivered), (b"%d" % wait, exchange, "k", False))
        eq(m.props.get("headers", {}).get("x-delay", 0), -wait)
    ch.rpc("exchange.delete", exchange=exchange)


@check
def a_due_message_waits_for_room_in_a_full_queue_and_no_queue_gets_it_twice(ch):
    exchange, free, dead = declare(ch, "fanout"), ch.queue(), ch.queue()
    full = ch.queue(arguments={"x-max-length": 2, "x-overflow": "reject-publish"})
    to_dead = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
    overflowing = ch.queue(arguments={"x-max-length": 2, "x-overflow": "reject-publish-dlx", **to_dead})
    for queue in free, full, overflowing:
        ch.bind(queue, exchange, "")
    sent = [b"%d" % i for i in range(6)]
    for body in sent:
        ch.publish(exchange, "", body, later(1))
    until(lambda: [ch.count(queue) for queue in (free, full, dead)] == [6, 2, 4], "the messages that fit")
    ch.consume(full, no_ack=True)
    eq(sorted(m.body for m in ch.deliveries(6)), sent)
    eq([ch.count(queue) for queue in (free, overflowing, dead)], [6, 2, 4])
    ch.rpc("exchange.delete", exchange=exchange)


@check
def so_it_does_behind_an_exchange_that_remembers(ch):
    """There are several, so that some are on the thread of their queue."""
    queues = [ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"}) for _ in range(8)]
    exchange, free = declare(ch, "fanout", auto_delete=True), ch.queue()
    ch.bind(free, exchange, "")
    for queue, kind in zip(queues, 4 * ("x-message-deduplication", "x-recent-history")):
        between = ch.exchange(unique("x"), kind, auto_delete=True, arguments={"x-cache-size": 9})
        ch.bind(queue, between, "")
        ch.publish("", queue, "filler")
        own = declare(ch, "fanout", auto_delete=True)
        ch.rpc("exchange.bind", destination=between, source=own)
        ch.publish(own, "", "due", later(1))
    ch.publish(exchange, "", "last", later(STEP))
    until(lambda: ch.count(free) == 1, "a later message")
    for queue in queues:
        ch.consume(queue, no_ack=True)
    eq(sorted(m.body for m in ch.deliveries(16)), 8 * [b"due"] + 8 * [b"filler"])


@check
def the_wait_for_room_behind_such_an_exchange_does_not_grow(ch):
    """If the pause doubled with each refusal, the last message would wait for a minute."""
    exchange, full = declare(ch, "fanout", auto_delete=True), ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    between = ch.exchange(unique("x"), "x-recent-history", auto_delete=True)
    ch.bind(full, between, "")
    ch.rpc("exchange.bind", destination=between, source=exchange)
    sent = [b"%d" % i for i in range(8)]
    for body in sent:
        ch.publish(exchange, "", body, later(1))
    eq(sorted(until(lambda: ch.get(full), "the next message").body for _ in sent), sent)


@check
def a_due_message_outlives_the_full_queue_that_it_waits_for(ch):
    for has_sibling in False, True:
        exchange, new, sibling = declare(ch, "fanout"), ch.queue(), ch.queue()
        old = ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
        for queue in [old] + has_sibling * [sibling]:
            ch.bind(queue, exchange, "")
        for body in "fits", "waits":
            ch.publish(exchange, "", body, later(1))
        until(lambda: (ch.count(old), ch.count(sibling)) == (1, 2 * has_sibling), "the messages that fit")
        ch.quiet(old)  # By then the second one is usually due, too.
        ch.bind(new, exchange, "")
        ch.rpc("queue.delete", queue=old)
        until(lambda: ch.count(new) == 1, "the waiting message")
        eq(ch.count(sibling), 2 * has_sibling)
        ch.rpc("exchange.delete", exchange=exchange)


@check
def routed_by_the_bindings_of_then(ch):
    exchange, early, late = declare(ch, "topic"), ch.queue(), ch.queue()
    ch.bind(early, exchange, "a.*")
    ch.publish(exchange, "a.b", "x", later(LONG))
    ch.rpc("queue.unbind", queue=early, exchange=exchange, routing_key="a.*")
    ch.bind(late, exchange, "#")
    until(lambda: ch.count(late) == 1)
    eq((ch.count(early), ch.get(late).body), (0, b"x"))
    ch.rpc("exchange.delete", exchange=exchange)


@check
def all_types(ch):
    exchange, queue = declare(ch, "headers"), ch.queue()
    ch.bind(queue, exchange, **{"x-match": "all", "a": 1})
    ch.publish(exchange, "", "no", later(100, a=2))
    ch.publish(exchange, "", "yes", later(100, a=1))
    until(lambda: ch.count(queue) == 1)
    eq(ch.get(queue).body, b"yes")
    ch.rpc("exchange.delete", exchange=exchange)
    exchange, other = declare(ch, "fanout"), ch.queue()
    for each in queue, other:
        ch.bind(each, exchange)
    ch.publish(exchange, "", "x", later(100))
    for each in queue, other:
        until(lambda: ch.count(each) == 1)
    ch.rpc("exchange.delete", exchange=exchange)


@check
def no_delay_is_at_once(ch):
    exchange, queue = declare(ch), ch.queue()
    ch.bind(queue, exchange, "k")
    for delay in 0, -5, 2**32, "soon":
        ch.publish(exchange, "k", "x", later(delay))
        eq(ch.count(queue), 1)
        eq(ch.get(queue).body, b"x")
    ch.rpc("exchange.delete", exchange=exchange)


@check
def copies_are_for_later_too(ch):
    exchange, queues = declare(ch), [ch.queue() for _ in range(3)]
    for key, queue in zip("abc", queues):
        ch.bind(queue, exchange, key)
    ch.publish(exchange, "a", "x", later(100, CC=["b"], BCC=["c"]))
    for queue in queues:
        until(lambda: ch.count(queue) == 1)
        eq(ch.get(queue).props["headers"], {"x-delay": -100, "CC": ["b"]})
    ch.rpc("exchange.delete", exchange=exchange)


@check
def expiration_begins_in_the_queue(ch):
    exchange, queue = declare(ch), ch.queue()
    ch.bind(queue, exchange, "k")
    ch.publish(exchange, "k", "x", {**later(LONG), "expiration": str(LONG)})
    until(lambda: ch.count(queue) == 1)
    until(lambda: ch.count(queue) == 0)
    ch.rpc("exchange.delete", exchange=exchange)


@check
def confirms_and_transactions(ch, ch2):
    exchange, queue = declare(ch), ch.queue()
    ch.bind(queue, exchange, "k")
    ch.rpc("confirm.select")
    for n in range(100):
        ch.publish(exchange, "k", str(n), later(1500), mandatory=True)
    ch.confirms(100)
    eq(ch.count(queue), 0)
    ch2.rpc("tx.select")
    ch2.publish(exchange, "k", "100", later(200))
    ch2.rpc("tx.commit")
    until(lambda: ch.count(queue) == 101)
    eq(sorted(map(int, ch.drain(queue))), list(range(101)))
    ch.rpc("exchange.delete", exchange=exchange)


@check
def a_new_exchange_has_nothing_of_the_old_one(ch):
    exchange, queue = declare(ch), ch.queue()
    ch.publish(exchange, "k", "old", later(200))
    eq(ch.rpc("exchange.delete", exchange=exchange).name, "exchange.delete-ok")
    ch.rpc("exchange.declare", exchange=exchange, type="x-delayed-message", arguments={"x-delayed-type": "direct"})
    ch.bind(queue, exchange, "k")
    ch.publish(exchange, "k", "new", later(300))
    until(lambda: ch.count(queue) == 1)
    eq(ch.get(queue).body, b"new")
    ch.rpc("exchange.delete", exchange=exchange)


@check
def without_a_type(ch):
    text = "PRECONDITION_FAILED - Invalid argument, 'x-delayed-type' must be an existing exchange type"
    for arguments in {}, {"x-delayed-type": "what"}, {"x-delayed-type": "x-delayed-message"}, {"x-delayed-type": 1}:
        ch.refused(406, text, "exchange.declare", exchange=unique(), type="x-delayed-message", arguments=arguments)


@check
def its_queue_is_nobodys(ch):
    """Whatever its name is: clients do not reach it."""
    exchange, queue = declare(ch), ch.queue()
    ch.bind(queue, exchange, "k")
    ch.publish(exchange, "k", "x", later(500))
    ch.rpc("confirm.select")
    for number in range(1, 200):
        ch.publish("", f"amq.delayed-{number}", "y")
    ch.confirms(199)
    until(lambda: ch.count(queue) == 1)
    eq(ch.drain(queue), ["x"])
    ch.rpc("exchange.delete", exchange=exchange)


main()
