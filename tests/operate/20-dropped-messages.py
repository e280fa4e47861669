# SPDX-License-Identifier: Apache-2.0
# The broker drops no message without counting and logging it, and a message that a client retries is not dropped.
import time

import metrics
from codec import Tagged
from configured import Configured
from harness import check, eq, main, unique, until
from management import Api
from wire import connect

broker = Configured(plugins="[rabbitmq_management,rabbitmq_prometheus].")
QUORUM = {"x-queue-type": "quorum"}


def channel():
    return connect(port=broker.port).channel()


def declare(ch, name=None, to=None, more=None):
    """A durable queue whose dead letters go to the queue `to`."""
    arguments = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": to} if to else {}
    return ch.queue(name or unique(), exclusive=False, durable=True, arguments={**arguments, **(more or {})})


def reject(ch, queue, requeue=False):
    ch.send("basic.reject", delivery_tag=until(lambda: ch.get(queue, no_ack=False)).delivery_tag, requeue=requeue)


def dropped():
    return Api(broker.http_port()).get("/nodes")[0]["messages_dropped"]


def expect_drop(before, reason, name):
    """One more message is counted for this reason and for no other, and the log names the object."""
    wanted = {**before, reason: before[reason] + 1}
    until(lambda: dropped() == wanted, reason)
    page = metrics.read(port=broker.http_port("metrics"))
    eq(page[f'tokkimq_messages_dropped_total{{reason="{reason}"}}'], wanted[reason])
    until(lambda: f"='{name}' vhost='/' reason={reason}".encode() in broker.log(), "the line in the log")


@check
def a_retry_with_the_old_headers_passes_its_delay_queues():
    ch, before = channel(), dropped()
    at_least_once = {**QUORUM, "x-overflow": "reject-publish", "x-dead-letter-strategy": "at-least-once"}
    for kind in {}, at_least_once:
        work = declare(ch)
        delay = {**kind, "x-message-ttl": 1}
        first = declare(ch, to=declare(ch, to=work, more=delay), more=delay)
        headers = {}
        for attempt in 1, 2, 3:
            ch.publish("", first, "task", {"headers": headers})
            headers = until(lambda: ch.get(work), f"attempt {attempt}").props["headers"]
            eq([death["count"] for death in headers["x-death"]], [attempt] * 2)
    eq(dropped(), before)


@check
def a_cycle_is_found_also_after_a_restart():
    ch, one, two = channel(), unique(), unique()
    declare(ch, one, to=two, more={"x-message-ttl": 1})
    declare(ch, two, to=one)
    old = {"queue": "elsewhere", "reason": "rejected", "count": 1, "time": Tagged("T", 1)}
    ch.publish("", one, "x", {"delivery_mode": 2, "headers": {"x-death": [old]}})
    until(lambda: ch.count(two) == 1)
    declare(ch)  # This waits for the disk. A stop before the letter is safe would keep its original, too.
    eq([ch.count(two), ch.count(one)], [1, 0])
    ch.c.end()
    eq(broker.halt(), [])
    broker.start()
    ch, before = channel(), dropped()
    broker.ctl("set_policy", "short", f"^{two}$", '{"max-length": 0}')
    expect_drop(before, "dead_letter_cycle", two)


@check
def a_dead_letter_that_nobody_takes():
    ch = channel()
    full = declare(ch, more={"x-max-length": 0, "x-overflow": "reject-publish"})
    for reason, target in ("dead_letter_unroutable", "missing"), ("dead_letter_refused", full):
        before, queue = dropped(), declare(ch, to=target)
        ch.publish("", queue, "x")
        reject(ch, queue)
        expect_drop(before, reason, queue)


@check
def a_delivery_limit_without_a_dead_letter_exchange():
    ch, before = channel(), dropped()
    queue = declare(ch, more={**QUORUM, "x-delivery-limit": 0})
    ch.publish("", queue, "x")
    reject(ch, queue, requeue=True)
    expect_drop(before, "delivery_limit", queue)


@check
def a_delayed_message_without_a_binding():
    ch, before = channel(), dropped()
    exchange = ch.exchange(unique("x"), "x-delayed-message", arguments={"x-delayed-type": "direct"})
    ch.publish(exchange, "key", "x", {"headers": {"x-delay": 200}})
    expect_drop(before, "delayed_undeliverable", exchange)


@check
def a_direct_reply_whose_requester_has_gone():
    asker, ch, before = channel(), channel(), dropped()["direct_reply"]
    requests = declare(ch)
    asker.consume("amq.rabbitmq.reply-to", no_ack=True)
    asker.publish("", requests, "?", {"reply_to": "amq.rabbitmq.reply-to"})
    address = until(lambda: ch.get(requests)).props["reply_to"]
    asker.close()
    ch.publish("", address, "!")
    until(lambda: dropped()["direct_reply"] == before + 1, "the count")
    until(lambda: b"reason=direct_reply" in broker.log(), "the line in the log")


@check
def a_flood_of_drops_makes_few_lines():
    ch, before = channel(), dropped()["dead_letter_unroutable"]
    queue = declare(ch, to="missing", more={"x-max-length": 0})
    for _ in range(2000):
        ch.publish("", queue, "x")
    until(lambda: dropped()["dead_letter_unroutable"] == before + 2000)
    assert broker.log().count(queue.encode()) < 200


@check
def a_quorum_queue_does_not_expire_while_a_message_is_unacknowledged():
    ch, api = channel(), Api(broker.http_port())
    queue = declare(ch, more=QUORUM)
    ch.publish("", queue, "x")
    got = until(lambda: ch.get(queue, no_ack=False))
    broker.ctl("set_policy", "brief", f"^{queue}$", '{"expires": 50}')
    time.sleep(0.5)  # Nothing tells that a queue has stayed.
    api.get(f"/queues/%2F/{queue}")
    ch.ack(got.delivery_tag)
    until(lambda: api.send("GET", f"/queues/%2F/{queue}")[0] == 404, "the queue expires")


@check
def it_stops_cleanly():
    eq(broker.stop(), [])


main()
