# SPDX-License-Identifier: Apache-2.0
# Dead letters: what a queue gives up goes to its dead-letter exchange, with its history in x-death.
from harness import *


def dead_letter_queue(ch, key=None, **arguments):
    """A queue with a dead-letter exchange, and the queue that gets the dead letters."""
    exchange = ch.exchange(unique("dlx"), "topic", auto_delete=True)
    dead = ch.queue()
    ch.bind(dead, exchange, "#")
    arguments["x-dead-letter-exchange"] = exchange
    if key is not None:
        arguments["x-dead-letter-routing-key"] = key
    return ch.queue(unique(), arguments=arguments), dead


def wait_for(ch, queue):
    until(lambda: ch.count(queue) > 0)
    return ch.get(queue)


def plain(deaths):
    """x-death without its times."""
    for death in deaths:
        assert abs(death.pop("time") - time.time()) < 100
    return deaths


def first_death(queue, reason, exchange=""):
    headers = {"x-first-death-queue": queue, "x-first-death-reason": reason, "x-first-death-exchange": exchange}
    headers |= {"x-last-death-queue": queue, "x-last-death-reason": reason, "x-last-death-exchange": exchange}
    return headers


@check
def rejected(ch):
    queue, dead = dead_letter_queue(ch)
    ch.publish("", queue, "body", {"headers": {"a": 1}, "delivery_mode": 2, "expiration": "100000"})
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    got = wait_for(ch, dead)
    eq((got.body, got.routing_key, got.redelivered), (b"body", queue, False))
    headers = got.props.pop("headers")
    eq(got.props, {"delivery_mode": 2})
    eq(
        plain(headers.pop("x-death")),
        [
            {
                "count": 1,
                "exchange": "",
                "queue": queue,
                "reason": "rejected",
                "routing-keys": [queue],
                "original-expiration": "100000",
            }
        ],
    )
    eq(headers, {"a": 1} | first_death(queue, "rejected"))
    eq(ch.count(queue), 0)


@check
def nacked_with_many_others(ch):
    queue, dead = dead_letter_queue(ch)
    for i in range(1000):
        ch.publish("", queue, str(i))
    ch.consume(queue)
    ch.deliveries(1000)
    ch.send("basic.nack", delivery_tag=1000, multiple=True, requeue=False)
    until(lambda: ch.count(dead) == 1000)
    eq([int(body) for body in ch.drain(dead)], list(range(1000)))


@check
def expired(ch):
    queue, dead = dead_letter_queue(ch, **{"x-message-ttl": 50})
    ch.publish("amq.direct", "nowhere", "x")
    ch.publish("", queue, "x")
    got = wait_for(ch, dead)
    eq(plain(got.props["headers"]["x-death"])[0]["reason"], "expired")
    eq(got.props["headers"]["x-first-death-reason"], "expired")


@check
def expired_at_once(ch):
    queue, dead = dead_letter_queue(ch)
    ch.publish("", queue, "x", {"expiration": "0"})
    eq(plain(wait_for(ch, dead).props["headers"]["x-death"])[0]["original-expiration"], "0")


@check
def too_many(ch):
    queue, dead = dead_letter_queue(ch, **{"x-max-length": 2})
    for i in range(5):
        ch.publish("", queue, str(i))
    until(lambda: ch.count(dead) == 3)
    eq(ch.drain(dead), ["0", "1", "2"])
    eq(ch.drain(queue), ["3", "4"])


@check
def refused(ch):
    queue, dead = dead_letter_queue(ch, **{"x-max-length": 1, "x-overflow": "reject-publish-dlx"})
    ch.rpc("confirm.select")
    for i in range(3):
        ch.publish("", queue, str(i))
    until(lambda: ch.count(dead) == 2)
    eq(ch.drain(dead), ["1", "2"])
    eq(ch.drain(queue), ["0"])


@check
def another_key(ch):
    queue, dead = dead_letter_queue(ch, key="other")
    ch.publish("", queue, "x", {"headers": {"CC": ["copy"]}})
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    got = wait_for(ch, dead)
    eq(got.routing_key, "other")
    eq(plain(got.props["headers"]["x-death"])[0]["routing-keys"], [queue, "copy"])
    assert "CC" in got.props["headers"], got.props


@check
def all_its_keys(ch):
    exchange = ch.exchange(unique("dlx"), "direct", auto_delete=True)
    copies = ch.queue()
    ch.bind(copies, exchange, "copy")
    queue = ch.queue(arguments={"x-dead-letter-exchange": exchange})
    ch.publish("", queue, "x", {"headers": {"CC": ["copy"]}})
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    eq(wait_for(ch, copies).routing_key, queue)


@check
def bcc_keys_route_it_and_stay_hidden(ch):
    first, second = (ch.exchange(unique("dlx"), "direct", auto_delete=True) for _ in range(2))
    queue = ch.queue(arguments={"x-dead-letter-exchange": first})
    middle = ch.queue(arguments={"x-dead-letter-exchange": second})
    last, other = ch.queue(), ch.queue()
    ch.bind(middle, first, "secret")
    ch.bind(other, first, "other")
    ch.bind(last, second, "secret")
    for key in "other", "secret":
        ch.publish("", queue, key, {"headers": {"BCC": [key]}})
    for source in queue, queue, middle:
        got = until(lambda: ch.get(source, no_ack=False))
        assert "BCC" not in got.props.get("headers", {})
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=False)
    eq(wait_for(ch, other).body, b"other")
    got = wait_for(ch, last)
    eq(got.body, b"secret")
    assert not TOKKI or "secret" not in str(got.props), got.props


@check
def history_grows(ch):
    """Rejected again and again on a way in a circle: the latest death stands first, and each is counted."""
    one, other = unique(), unique()
    ch.queue(one, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": other})
    ch.queue(other, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": one})
    ch.publish("", one, "x")
    for queue in (one, other) * 3:
        until(lambda: ch.count(queue) > 0)
        got = ch.get(queue, no_ack=False)
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=False)
    headers = wait_for(ch, one).props["headers"]
    eq([(d["queue"], d["count"], d["exchange"]) for d in headers["x-death"]], [(other, 3, ""), (one, 3, "")])
    eq(headers["x-first-death-queue"], one)


@check
def a_history_that_is_none(ch):
    """Clients that publish a message once more may turn x-death into a text: it begins anew, what died first stays."""
    queue, dead = dead_letter_queue(ch)
    ch.publish("", queue, "x", {"headers": {"x-death": "[...]", "x-first-death-queue": "q"}})
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    headers = wait_for(ch, dead).props["headers"]
    eq([death["count"] for death in headers["x-death"]], [1])
    first = by_target((queue, True), by_level(("q", False), (queue, True)))
    eq((headers["x-first-death-queue"], "x-first-death-reason" in headers), first)
    ch.publish("", queue, "x", {"headers": {"x-death": "[...]"}})
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    eq(wait_for(ch, dead).props["headers"].get("x-first-death-queue"), queue)


@check
def a_cycle_without_a_reject_ends(ch):
    one, other = unique(), unique()
    ch.queue(one, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": other, "x-message-ttl": 20})
    ch.queue(other, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": one, "x-message-ttl": 20})
    ch.publish("", one, "x")

    def is_in_none():
        """For longer than it would be on its way."""
        end = time.monotonic() + 0.2
        while time.monotonic() < end:
            if ch.count(one) + ch.count(other) > 0:
                return False
        return True

    until(is_in_none, "the end of the message")


@check
def a_queue_may_be_its_own_target(ch):
    queue = unique()
    ch.queue(queue, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue})
    ch.publish("", queue, "x")
    for count in range(1, 4):
        ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
        until(lambda: ch.count(queue) == 1)
    eq(ch.get(queue).props["headers"]["x-death"][0]["count"], 3)


@check
def without_the_exchange_it_is_gone(ch):
    queue = ch.queue(arguments={"x-dead-letter-exchange": unique("missing")})
    ch.publish("", queue, "x")
    ch.publish("", queue, "y")
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    eq(ch.count(queue), 1)
    eq(ch.rpc("queue.purge", queue=queue).message_count, 1)


@check
def at_least_once(ch):
    """Nobody takes the letter: with this strategy it waits until somebody does."""
    die_at_least_once(ch, "quorum")


@check
def at_least_once_from_a_classic_queue(ch):
    if TOKKI:  # RabbitMQ refuses the argument
        die_at_least_once(ch, "classic")


def die_at_least_once(ch, type_of_queue):
    key = unique()
    arguments = {
        "x-queue-type": type_of_queue,
        "x-overflow": "reject-publish",
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": key,
        "x-dead-letter-strategy": "at-least-once",
        "x-max-length": 2,
    }
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    for body in "ab":
        ch.publish("", queue, body)
    until(lambda: ch.count(queue) == 2)
    for _ in "ab":
        ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    if TOKKI:  # letters that nobody takes count; RabbitMQ tells publishers of it some time later
        ch.rpc("confirm.select")
        ch.publish("", queue, "c")
        ch.wait("basic.nack")
        ch.queue(key, arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
        until(lambda: ch.count(key) == 1)
        eq(ch.get(key).body, b"a")
        until(lambda: ch.count(key) == 1)
        eq(ch.get(key).body, b"b")
    ch.rpc("queue.delete", queue=queue)


@check
def unroutable_letters_do_not_hold_up_later_ones(ch):
    exchange, target = ch.exchange(unique(), "direct"), ch.queue(unique())
    arguments = {"x-queue-type": "quorum", "x-overflow": "reject-publish", "x-dead-letter-exchange": exchange,
                 "x-dead-letter-strategy": "at-least-once", "x-message-ttl": 0}
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    entry = ch.exchange(unique(), "fanout")
    ch.bind(queue, entry)
    ch.bind(target, exchange, "known")
    ch.consume(target, no_ack=True)
    for number in range(30):
        ch.publish(entry, "unknown", str(number))
    for number in range(40):  # Each would take seconds if it waited for the retries.
        ch.publish(entry, "known", str(number))
        eq(ch.delivery().body, b"%d" % number)
    if TOKKI:  # RabbitMQ retries after three minutes.
        ch.bind(target, exchange, "unknown")
        eq([delivery.body for delivery in ch.deliveries(30)], [b"%d" % number for number in range(30)])
    ch.rpc("queue.delete", queue=queue)


@check
def purged_or_deleted_is_no_death(ch):
    queue, dead = dead_letter_queue(ch)
    for _ in range(2):
        ch.publish("", queue, "x")
        ch.rpc("queue.purge", queue=queue)
    ch.publish("", queue, "x")
    ch.rpc("queue.delete", queue=queue)
    time.sleep(0.1)
    eq(ch.count(dead), 0)


@check
def large_bodies(ch):
    queue, dead = dead_letter_queue(ch)
    for size in 0, 1, 100_000, 2_000_000:
        body = bytes(i % 251 for i in range(1000)) * (size // 1000) + b"x" * (size % 1000)
        ch.publish("", queue, body)
        ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
        assert wait_for(ch, dead).body == body, size


@check
def arguments(ch):
    invalid = "PRECONDITION_FAILED - invalid arg '%s' for queue 'q' in vhost '/': %s"
    ch.refused(
        406,
        invalid % ("x-dead-letter-routing-key", "routing_key_but_no_dlx_defined"),
        "queue.declare",
        queue="q",
        arguments={"x-dead-letter-routing-key": "k"},
    )
    ch.refused(
        406,
        "PRECONDITION_FAILED - invalid type 'signedint' for arg 'x-dead-letter-exchange' in queue 'q' in vhost '/'",
        "queue.declare",
        queue="q",
        arguments={"x-dead-letter-exchange": 1},
    )


@check
def a_message_without_time_and_room_dies_of_the_length(ch):
    for limit, value, reason in ("length", 0, "maxlen"), ("length-bytes", 3, "maxlen"), ("length", 1, "expired"):
        queue, dead = dead_letter_queue(ch, **{"x-message-ttl": 0, f"x-max-{limit}": value})
        ch.publish("", queue, "four")
        eq(wait_for(ch, dead).props["headers"]["x-first-death-reason"], reason)


@check
def one_nack_dead_letters_by_priority(c, ch, ch2):
    getter, sent = c.channel(3), ["1a", "5a", "0a", "1b", "5b"]
    for taker in ch, ch2, getter:
        queue, dead = dead_letter_queue(ch, **{"x-max-priority": 5})
        if taker is not getter:
            taker.consume(queue)
        for body in sent:
            taker.publish("", queue, body, {"priority": int(body[0])})
            assert taker.get(queue, no_ack=False) if taker is getter else taker.delivery()
        if taker is ch2:
            taker.rpc("tx.select")
            taker.send("basic.nack", delivery_tag=5, multiple=True, requeue=False)
            taker.rpc("tx.rollback")
        taker.send("basic.nack", delivery_tag=5, multiple=True, requeue=False)
        if taker is ch2:
            taker.rpc("tx.commit")
        until(lambda: ch.count(dead) == 5)
        eq(ch.drain(dead), sent if taker is getter else ["5a", "5b", "1a", "1b", "0a"])


@check
def a_dead_letter_does_not_overtake_in_its_own_priority_queue(ch, other):
    other.rpc("basic.qos", prefetch_count=1)
    for _ in range(4):  # Some of these queues are on another thread than their consumer.
        queue = ch.queue(unique(), exclusive=False, arguments={"x-max-priority": 5, "x-dead-letter-exchange": ""})
        ch.publish("", queue, "high", {"priority": 5})
        ch.publish("", queue, "low")
        until(lambda: ch.count(queue) == 2)
        other.consume(queue)
        other.send("basic.reject", delivery_tag=other.deliveries(1)[0].delivery_tag, requeue=False)
        eq(other.deliveries(1)[0].body, b"low")
        ch.rpc("queue.delete", queue=queue)


main()
