# SPDX-License-Identifier: Apache-2.0
# With x-dead-letter-on-delete a queue's messages go to its dead-letter exchange, however the queue ends.
import itertools

from beyond import BACKLOG, before_the_kill, scenario
from harness import eq, unique, until
from replicated import PERSISTENT, empty, numbers


def into(target, exchange=""):
    return {"x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": target, "x-dead-letter-on-delete": True}


def unsent(site, queue):
    rows = site.api.get(f"/deleted-queues/%2F/{queue}")
    return sum(row["messages"] for row in rows if row["state"] == "dead-lettering")


def letters(site, queue, target, count):
    """Returns the sorted pairs of body and reason, when all have come."""
    ch = site.channel()
    until(lambda: ch.count(target) >= count and not unsent(site, queue), "the dead letters")
    return sorted((one.body, one.props["headers"]["x-last-death-reason"]) for one in empty(site.node, target))


def deleted(contents):
    return sorted((body, "queue_deleted") for body in contents)


@scenario
def deletion_dead_letters_messages_in_every_state(site):
    target, ch = site.declare(), site.channel()
    queue = site.declare(into(target))
    site.fill(queue, [b"purged"])
    ch.rpc("queue.purge", queue=queue)
    site.fill(queue, [b"acked", b"rejected", b"held", *BACKLOG])
    site.fill(queue, [b"delayed"], **{"x-opt-delivery-delay": 3_600_000})
    for _ in range(3):
        ch.get(queue, no_ack=False)
    ch.ack(1)
    ch.send("basic.reject", delivery_tag=2, requeue=False)
    eq(ch.rpc("queue.delete", queue=queue).message_count, len(BACKLOG))
    wanted = sorted([(b"rejected", "rejected"), *deleted([b"held", b"delayed", *BACKLOG])])
    assert letters(site, queue, target, len(wanted)) == wanted


@scenario
def unused_queues_dead_letter_their_messages(site):
    target, ch = site.declare(), site.channel()
    queue = site.declare(into(target))
    site.fill(queue, [b"old"])
    expiry = {"pattern": f"^{queue}$", "priority": 1, "definition": {"expires": 1}}
    site.api.put(f"/operator-policies/%2F/{queue}", expiry)
    eq(letters(site, queue, target, 1), [(b"old", "queue_expired")])
    for name, kind in (("", "exclusive"), (unique(site.kind), "exclusive"), (unique(site.kind), "auto_delete")):
        ch = site.channel()
        queue = ch.rpc("queue.declare", queue=name, durable=True, arguments=into(target), **{kind: True}).queue
        site.fill(queue, numbers(0, 3))
        ch.rpc("basic.qos", prefetch_count=1)
        ch.consume(queue)
        ch.ack(ch.delivery().delivery_tag)
        ch.c.end()
        eq(letters(site, queue, target, 2), deleted(numbers(1, 3)))


def confirmed_until_the_end(site, queue):
    """Publishes while another connection deletes the queue. Returns the messages that got an ack, and no return."""
    ch, deleter, confirmed, returned = site.channel(), site.channel(), set(), set()
    ch.rpc("confirm.select")
    for first in itertools.count(1, 3):
        if first == 7:
            deleter.send("queue.delete", queue=queue)
        open_tags = set(range(first, first + 3))
        for tag in sorted(open_tags):
            ch.publish("", queue, b"%d" % tag, PERSISTENT, mandatory=True)
        while open_tags:
            answer = ch.wait("basic.ack", "basic.nack", "basic.return")
            if answer.name == "basic.return":
                returned.add(answer.body)
                continue
            tags = {t for t in open_tags if t == answer.delivery_tag or (answer.multiple and t < answer.delivery_tag)}
            open_tags -= tags
            confirmed |= {b"%d" % tag for tag in tags if answer.name == "basic.ack"}
        if returned:
            deleter.wait("queue.delete-ok")
            return confirmed - returned


@scenario
def a_publish_that_meets_the_deletion_is_dead_lettered_or_refused(site):
    target = site.declare()
    for _ in range(4):
        queue = site.declare(into(target))
        confirmed = confirmed_until_the_end(site, queue)
        eq(confirmed - {body for body, _ in letters(site, queue, target, 6)}, set())


@scenario
def undo_keeps_no_message_that_was_dead_lettered(site):
    target = site.declare()
    queue = site.declare(into(target))
    site.fill(queue, numbers(0, 10))
    site.channel().rpc("queue.delete", queue=queue)
    eq(letters(site, queue, target, 10), deleted(numbers(0, 10)))
    eq(sum(row["messages"] for row in site.api.get(f"/deleted-queues/%2F/{queue}")), 0)


@scenario
def dead_letters_wait_for_a_queue_behind_an_exchange_that_remembers(site):
    ch = site.channel()
    for kind, arguments in ("x-message-deduplication", {"x-cache-size": 9}), ("x-recent-history", {}):
        target, exchange = site.declare(), ch.exchange(unique("x"), kind, durable=True, arguments=arguments)
        queue = site.declare({**into("", exchange), "x-dead-letter-strategy": "at-least-once",
                              "x-overflow": "reject-publish"})
        site.fill(queue, numbers(0, 30))
        tags = [ch.get(queue, no_ack=False).delivery_tag for _ in range(30)]
        ch.send("basic.nack", delivery_tag=tags[-1], multiple=True, requeue=False)
        ch.quiet(queue)
        ch.bind(target, exchange)
        eq({body for body, _ in letters(site, queue, target, 30)}, set(numbers(0, 30)))


@scenario
def a_message_stays_while_no_queue_is_behind_a_delayed_exchange(site):
    ch, target, plain = site.channel(), site.declare(), site.declare()
    exchange = ch.exchange(unique("x"), "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
    queue = site.declare({**into("", exchange), "x-dead-letter-strategy": "at-least-once",
                          "x-overflow": "reject-publish"})
    for source in queue, plain:
        site.fill(source, [b"kept"], **{"x-delay": 1})
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=False)
    ch.quiet(queue)
    assert "no queue accepted" in site.ctl("move_messages", plain, exchange, "--to-exchange", code=69)
    ch.bind(target, exchange)
    eq(letters(site, queue, target, 1), [(b"kept", "rejected")])
    site.expect(plain, [b"kept"])


@scenario
def retries_for_a_full_target_do_not_flood_the_others(site):
    """The full queue takes one letter at each retry, so there are several rounds."""
    ch, healthy = site.channel(), site.declare()
    full = site.declare({"x-max-length": 1, "x-overflow": "reject-publish"})
    exchange = ch.exchange(unique("x"), "fanout", durable=True)
    queue = site.declare({**into("", exchange), "x-dead-letter-strategy": "at-least-once",
                          "x-overflow": "reject-publish"})
    for target in healthy, full:
        ch.bind(target, exchange)
    site.fill(queue, numbers(0, 3))
    tags = [ch.get(queue, no_ack=False).delivery_tag for _ in range(3)]
    ch.send("basic.nack", delivery_tag=tags[-1], multiple=True, requeue=False)
    taken = set()
    until(lambda: ch.count(healthy) >= 3, "the first try")
    while len(taken) < 3:
        taken.add(until(lambda: ch.get(full), "a retry").body)
    site.channel().rpc("queue.delete", queue=queue)
    copies = [body for body, _ in letters(site, queue, healthy, 3)]
    eq({body for body in copies if copies.count(body) <= 2}, set(numbers(0, 3)))


@scenario
def last_dead_letters_outlive_their_node(site):
    """The exchange routes nothing until the node is killed. A replicated queue has not ended by then."""
    target, ch = site.declare(), site.channel()
    queue = site.declare({**into(target, "amq.direct"), "x-dead-letter-strategy": "at-least-once"})
    site.fill(queue, BACKLOG)

    @before_the_kill
    def delete():
        ch.send("queue.delete", queue=queue)
        if site.kind in ("quorum", "mirrored"):
            until(lambda: site.api.get(f"/queues/%2F/{queue}")["messages_ready"] == 0, "the end to begin")
        else:
            ch.wait("queue.delete-ok")
            site.ctl("undelete_queue", queue)
            eq(unsent(site, queue), len(BACKLOG))

    yield
    site.channel().bind(target, "amq.direct", target)
    assert letters(site, queue, target, len(BACKLOG)) == deleted(BACKLOG)
