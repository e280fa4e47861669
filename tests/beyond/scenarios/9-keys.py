# SPDX-License-Identifier: Apache-2.0
# x-last-value-key, x-deduplication-window and x-lvc keep their promises through a kill -9 of the queue's node.
import time

from beyond import BACKLOG, scenario
from codec import Tagged
from harness import eq, skip, unique, until
from replicated import PERSISTENT, fill, numbers

LAST = {"x-last-value-key": "k"}
ONCE = {"x-deduplication-window": 3_600_000}
REMOVE = {"x-last-value-remove": True}


def send(site, key, messages, exchange=""):
    """Publishes pairs of a body and its properties, and waits until the queue has committed them."""
    ch = site.channel()
    ch.rpc("tx.select")
    for body, properties in messages:
        ch.publish(exchange, key, body, {**PERSISTENT, **properties})
    ch.rpc("tx.commit")


def with_id(*contents):
    return [(body, {"message_id": body[:8].decode()}) for body in contents]


@scenario
def last_values_in_a_backlog(site):
    queue = site.declare(LAST)
    send(site, queue, [(body, {"headers": {"k": i}}) for i, body in enumerate(BACKLOG)])
    site.fill(queue, numbers(0, 300), k=3)
    site.fill(queue, [b"no key", b"no key"])
    yield
    site.fill(queue, [b"new"], k=700)
    site.fill(queue, [b"never delivered"], k=1500, **REMOVE)
    kept = [body for i, body in enumerate(BACKLOG) if i not in (3, 700, 1500)]
    site.expect(queue, kept + numbers(299, 300) + [b"no key", b"no key", b"new"])


@scenario
def delayed_messages_are_rescheduled_and_cancelled(site):
    queue, later = site.declare(LAST), {"x-opt-delivery-time": Tagged("l", int(time.time() + 3600) * 1000)}
    site.fill(queue, [b"ready"], k="postponed")
    for key in "postponed", "advanced", "cancelled":
        site.fill(queue, [b"first", b"second"], k=key, **later)
    yield
    site.fill(queue, [b"now"], k="advanced")
    site.fill(queue, [b""], k="cancelled", **REMOVE)
    site.expect(queue, [b"now"])
    eq(site.api.get(f"/queues/%2F/{queue}")["messages_delayed"], 1)


def hold_outdated_values(site, ch, arguments=None):
    """Returns a queue of which `ch` holds three values. Only one is current, and no successor is left."""
    queue = site.declare(LAST | (arguments or {}))
    for key in "replaced", "removed", "current":
        site.fill(queue, [key.encode()], k=key)
        until(lambda: ch.get(queue, no_ack=False), "a message")
    site.fill(queue, [b"newer"], k="replaced")
    site.expect(queue, [b"newer"])
    site.fill(queue, [b""], k="removed", **REMOVE)
    until(lambda: site.api.get(f"/queues/%2F/{queue}")["messages_unacknowledged"] == 3, "three held values")
    return queue


def expect_only_the_current_value(site, queue):
    ch = site.channel()
    eq(until(lambda: ch.get(queue), "the requeue").body, b"current")
    site.expect(queue, [])


@scenario
def an_outdated_value_stays_only_while_it_is_held(site):
    ch = site.channel()
    queue = hold_outdated_values(site, ch)
    ch.close()
    expect_only_the_current_value(site, queue)


@scenario
def a_held_value_is_still_outdated_after_a_crash(site):
    connections = [node.connect() for node in (site.home, site.node)]
    queues = [hold_outdated_values(site, connection.channel()) for connection in connections]
    yield
    for connection, queue in zip(connections, queues):
        connection.close()
        expect_only_the_current_value(site, queue)


def letters_to(target):
    return {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target}


@scenario
def a_rejected_outdated_value_is_no_dead_letter(site):
    target, ch = site.declare(), site.channel()
    hold_outdated_values(site, ch, letters_to(target))
    ch.send("basic.nack", delivery_tag=0, multiple=True, requeue=False)
    expect_only_the_current_value(site, target)


@scenario
def a_deleted_queue_sends_no_outdated_value(site):
    target, ch = site.declare(), site.channel()
    queue = hold_outdated_values(site, ch, letters_to(target) | {"x-dead-letter-on-delete": True})
    ch.rpc("queue.delete", queue=queue)
    expect_only_the_current_value(site, target)


@scenario
def a_crash_in_its_last_delivery_drops_an_outdated_value(site):
    if site.kind in ("quorum", "mirrored"):
        skip("a replicated queue does not count a first delivery in advance")
    target, connection = site.declare(), site.home.connect()
    letters = letters_to(target) | {"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}
    queue = hold_outdated_values(site, connection.channel(), letters | {"x-delivery-limit": 0})
    yield
    connection.close()
    ch = site.channel()
    eq(until(lambda: ch.get(target), "the dead letter").body, b"current")
    site.expect(queue, [])


@scenario
def a_fork_has_no_outdated_value(site):
    site.ctl("fork_queue", hold_outdated_values(site, site.channel()), fork := unique("fork"))
    site.expect(fork, [b"current"])


@scenario
def undo_brings_no_outdated_value_back(site):
    ch = site.channel()
    early, late = (hold_outdated_values(site, ch) for _ in range(2))
    for queue in early, late:
        ch.rpc("queue.delete", queue=queue)
    site.ctl("undelete_queue", early)
    site.expect(early, [b"current"])
    yield
    site.ctl("undelete_queue", late)
    site.expect(late, [b"current"])


@scenario
def a_waiting_dead_letter_is_not_replaced(site):
    target, ch = unique(site.kind), site.channel()
    letters = letters_to(target)
    queue = site.declare(LAST | letters | {"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"})
    site.fill(queue, [b"rejected"], k=1)
    held = until(lambda: ch.get(queue, no_ack=False), "a message")
    ch.send("basic.reject", delivery_tag=held.delivery_tag, requeue=False)
    ch.count(queue)
    site.fill(queue, [b""], k=1, **REMOVE)
    site.fill(queue, [b"newer"], k=1)
    yield
    site.node.declare(target, {})
    site.expect(queue, [b"newer"])
    ch = site.channel()
    eq(until(lambda: ch.get(target), "the dead letter").body, b"rejected")


@scenario
def a_replacement_needs_no_room_of_its_own(site):
    for overflow in "drop-head", "reject-publish":
        queue = site.declare({**LAST, "x-max-length": 2, "x-max-length-bytes": 10, "x-overflow": overflow})
        site.fill(queue, [b"other"], k=1)
        site.fill(queue, [b"value"] * 200 + [b"final"], k=2)
        site.expect(queue, [b"other", b"final"])


@scenario
def a_limit_of_bytes_knows_which_values_have_left_a_page(site):
    contents = [body.ljust(10 if i % 4 else 8000) for i, body in enumerate(numbers(0, 1280))]
    limit = {"x-max-length-bytes": sum(map(len, contents))}
    queues = [site.declare(LAST | limit | {"x-overflow": overflow}) for overflow in ("drop-head", "reject-publish")]
    for queue in queues:
        send(site, queue, [(body, {"headers": {"k": i}}) for i, body in enumerate(contents)])
        send(site, queue, [(b"", {"headers": {"k": i, **REMOVE}}) for i in range(0, 1280, 4)])
        site.fill(queue, contents[::4])
    yield
    for queue in queues:
        site.expect(queue, [body for i, body in enumerate(contents) if i % 4] + contents[::4])


@scenario
def a_transient_value_is_stored_in_place_of_a_persistent_one(site):
    queue = site.declare(LAST)
    site.fill(queue, [b"persistent"], k=1)
    send(site, queue, [(b"transient", {"delivery_mode": 1, "headers": {"k": 1}})])
    site.fill(queue, [b"other"], k=2)
    yield
    site.expect(queue, [b"transient", b"other"])


@scenario
def ids_outlive_their_messages(site):
    queue = site.declare(ONCE)
    send(site, queue, with_id(*BACKLOG, BACKLOG[0]))
    site.expect(queue, BACKLOG)
    site.fill(queue, [b"waits", b"repeated"], **{"x-deduplication-header": 7})
    yield
    send(site, queue, with_id(*BACKLOG, b"new"))
    site.fill(queue, [b"repeated"], **{"x-deduplication-header": 7})
    site.expect(queue, [b"waits", b"new"])


@scenario
def a_repeated_removal_spares_a_later_value(site):
    queue, removal = site.declare({**LAST, **ONCE}), {"x-deduplication-header": "removal", **REMOVE}
    site.fill(queue, [b""], k=1, **removal)
    site.fill(queue, [b"later"], k=1)
    yield
    site.fill(queue, [b""], k=1, **removal)
    site.expect(queue, [b"later"])


@scenario
def undo_is_no_duplicate_and_replaces_nothing(site):
    queue = site.declare({**LAST, **ONCE})
    site.fill(queue, [b"purged"], k=1, **{"x-deduplication-header": 1})
    site.api.delete(f"/queues/%2F/{queue}/contents")
    site.fill(queue, [b"newer"], k=1)
    site.ctl("undelete_queue", queue)
    yield
    site.expect(queue, [b"newer", b"purged"])


@scenario
def a_new_binding_gets_the_last_value(site):
    queue, ch = site.declare(), site.channel()
    ch.rpc("exchange.declare", exchange=queue, type="x-lvc", durable=True)
    fill(site.home, "large", BACKLOG[-3:], exchange=queue)
    fill(site.node, "small", [b"old"], exchange=queue)
    fill(site.home, "small", [b"last"], exchange=queue)
    yield
    ch = site.channel()
    for key in "small", "unused", "large":
        ch.bind(queue, queue, key)
    fill(site.node, "small", [b"live"], exchange=queue)
    site.expect(queue, [b"last", BACKLOG[-1], b"live"])


@scenario
def the_times_of_a_last_value_count_from_its_publish(site):
    queue, clock, ch = site.declare(), site.declare(), site.channel()
    ch.rpc("exchange.declare", exchange=queue, type="x-lvc", durable=True)
    soon, late = ({"headers": {"x-opt-delivery-delay": delay}} for delay in (200, 3_600_000))
    values = {"expired": {"expiration": "200"}, "due": soon, "due and expired": soon | {"expiration": "50"}}
    values |= {"delayed": late, "alive": {"expiration": "3600000"}}
    for key, properties in values.items():
        fill(site.node, key, [key.encode()], PERSISTENT | properties, exchange=queue)
    site.fill(clock, [b""], **{"x-opt-delivery-delay": 400})
    yield
    ch = site.channel()
    until(lambda: ch.get(clock), "the end of the short times")
    ch.consume(queue, no_ack=True)
    for key in values:
        ch.bind(queue, queue, key)
    eq([delivery.body for delivery in ch.deliveries(2)], [b"due", b"alive"])


@scenario
def a_recent_history_does_not_repeat_a_delay(site):
    queue, clock, ch = site.declare(), site.declare(), site.channel()
    ch.rpc("exchange.declare", exchange=queue, type="x-recent-history")
    for body, delay in (b"delayed", 3_600_000), (b"due", 300):
        fill(site.node, "", [body], {"headers": {"x-opt-delivery-delay": delay}}, exchange=queue)
    fill(site.node, "", [b"plain"], {}, exchange=queue)
    site.fill(clock, [b""], **{"x-opt-delivery-delay": 400})
    until(lambda: ch.get(clock), "the end of the short delay")
    ch.consume(queue, no_ack=True)
    ch.bind(queue, queue, "")
    eq([delivery.body for delivery in ch.deliveries(2)], [b"due", b"plain"])


@scenario
def a_replaced_retry_frees_its_group(site):
    retries = {"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000}
    queue, ch = site.declare({**LAST, **retries, "x-message-group": "k"}), site.channel()
    site.fill(queue, [b"failed"], k=1)
    ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=True)
    until(lambda: site.api.get(f"/queues/%2F/{queue}").get("messages_delayed") == 1, "the delayed retry")
    site.fill(queue, [b"newer"], k=1)
    site.expect(queue, [b"newer"])


@scenario
def an_outdated_value_gets_no_delayed_retry(site):
    retries = {"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000}
    for more in {}, {"x-message-group": "k"}:
        queue, ch = site.declare(LAST | retries | more), site.channel()
        site.fill(queue, [b"outdated"], k=1)
        site.fill(queue, [b"current"], k=2)
        tags = [until(lambda: ch.get(queue, no_ack=False), "a message").delivery_tag for _ in range(2)]
        site.fill(queue, [b"newer"], k=1)
        ch.send("basic.nack", delivery_tag=tags[-1], multiple=True, requeue=True)
        rows = until(lambda: site.api.get(f"/queues/%2F/{queue}/delayed")["messages"], "the delayed retry")
        eq([row["payload"] for row in rows], ["current"])
        site.expect(queue, [b"newer"])
