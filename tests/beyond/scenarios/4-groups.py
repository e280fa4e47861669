# SPDX-License-Identifier: Apache-2.0
# One consumer at a time has a group, in order, and other groups do not wait for it.
from beyond import *

GROUPS = {"x-message-group": "k"}


def worker(site, queue, prefetch=0, no_ack=False):
    ch = site.channel()
    ch.rpc("basic.qos", prefetch_count=prefetch)
    ch.consume(queue, no_ack=no_ack)
    return ch


@scenario
def groups_pass_a_busy_one(site):
    queue = site.declare(GROUPS)
    site.fill(queue, BACKLOG, k="long")
    site.fill(queue, numbers(0, 3), k=7)
    yield
    first = worker(site, queue, prefetch=2)
    eq(bodies(first.deliveries(2)), BACKLOG[:2])
    second = worker(site, queue)
    eq(bodies(second.deliveries(3)), numbers(0, 3))
    second.quiet(queue)
    first.close()
    assert bodies(second.deliveries(len(BACKLOG))) == BACKLOG


@scenario
def groups_are_shared_with_a_newcomer(site):
    queue = site.declare(GROUPS)
    for key in "abab":
        site.fill(queue, [key], k=key)
    first = worker(site, queue, prefetch=2)
    last = first.deliveries(2)[-1]
    second = worker(site, queue, prefetch=2)
    second.quiet(queue)
    first.ack(last.delivery_tag, multiple=True)
    eq({first.delivery().body, second.delivery().body}, {b"a", b"b"})


@scenario
def groups_wait_for_a_retry(site):
    queue = site.declare({**GROUPS, "x-delayed-retry-type": "all", "x-delayed-retry-min": 50})
    site.fill(queue, numbers(0, 2), k="a")
    ch = worker(site, queue, prefetch=1)
    ch.send("basic.reject", delivery_tag=ch.delivery().delivery_tag, requeue=True)
    again = ch.delivery()
    ch.ack(again.delivery_tag)
    eq([again.body, ch.delivery().body], numbers(0, 2))


@scenario
def groups_stay_with_a_consumer_without_acks(site):
    queue, ch = site.declare(GROUPS), site.channel()
    for tag in "xy":
        ch.consume(queue, tag, no_ack=True)
    for body in numbers(0, 40) * 3:
        ch.publish("", queue, body, {"headers": {"k": body.decode()}})
    pairs = {(message.body, message.consumer_tag) for message in ch.deliveries(120)}
    eq((len(pairs), len({tag for _, tag in pairs})), (40, 2))
