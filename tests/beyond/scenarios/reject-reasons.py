# SPDX-License-Identifier: Apache-2.0
# A consumer attaches headers to a delivery. Redeliveries and the dead letter have them.
import re

from beyond import BACKLOG, scenario
from harness import eq, until
from replicated import empty, numbers


def attach(ch, name, **arguments):
    ch.rpc("queue.declare", queue=f"amq.header.{name}", passive=True, arguments=arguments)


@scenario
def attached_headers_reach_the_dead_letter(site):
    failed, ch = site.declare(), site.channel()
    queue = site.declare({"x-dead-letter-exchange": "", "x-dead-letter-routing-key": failed})
    site.fill(queue, numbers(0, 2), own="kept")
    ch.get(queue, no_ack=False)
    attach(ch, "1.x-reason=first", **{"x-attempts": 1})
    ch.send("basic.reject", delivery_tag=1, requeue=True)
    ch.close()
    site.fill(queue, [b"2"])
    yield
    ch = site.channel()
    ch.consume(queue)
    (first,) = [one for one in ch.deliveries(3) if one.body == b"0"]
    eq(first.props["headers"]["x-reason"], "first")
    attach(ch, f"{first.delivery_tag}.x-reason=no user: id=7.1")
    ch.send("basic.nack", delivery_tag=3, multiple=True, requeue=False)
    until(lambda: ch.count(failed) == 3, "the dead letters")
    counted = site.api.get(f"/queues/%2F/{failed}/dead-letter-reasons")
    eq({row["reason"]: row["messages"] for row in counted["reasons"]}, {"no user: id=7.1": 1, "rejected": 2})
    site.ctl("delete_messages", failed, "--filter", "death_reason=rejected")
    (letter,) = empty(site.node, failed)
    eq([letter.props["headers"][name] for name in ("x-reason", "x-attempts", "own")], ["no user: id=7.1", 1, "kept"])


@scenario
def attached_headers_come_with_a_retry(site):
    queue, ch = site.declare({"x-delayed-retry-type": "all", "x-delayed-retry-min": 1}), site.channel()
    site.fill(queue, [b"job"])
    ch.consume(queue)
    attach(ch, ch.delivery().delivery_tag, **{"x-step": 2})
    ch.send("basic.reject", delivery_tag=1, requeue=True)
    eq(ch.delivery().props["headers"]["x-step"], 2)
    ch.close()


@scenario
def attached_headers_cannot_steer(site):
    queue, ch = site.declare({"x-fair-by": "x-tenant"}), site.channel()
    site.fill(queue, [b"job"])
    wrong = [(f"1.{name}=1", {}, "the broker uses it") for name in ("x-death", "x-cc", "x-delay", "x-tenant")]
    wrong += [("1", {"BCC": ["q"]}, "'x-'"), ("1", {"x-long": "x" * 4096}, "4096 bytes")]
    wrong += [("2.x-a=b", {}, "unknown delivery tag 2"), ("1.x-a", {}, "NAME=TEXT"), ("", {}, "NAME=TEXT")]
    for name, arguments, cause in wrong:
        until(lambda: ch.get(queue, no_ack=False), "the message")
        text = re.compile(f".*{cause}.*")
        ch.refused(406, text, "queue.declare", queue=f"amq.header.{name}", passive=True, arguments=arguments)


@scenario
def jobs_keep_attached_headers(site):
    queue, target, ch = site.declare(), site.declare(), site.channel()
    site.fill(queue, BACKLOG[:300])
    ch.consume(queue)
    ch.deliveries(300)
    for tag in 1, 200:
        attach(ch, f"{tag}.x-reason={tag}")
    ch.close()
    site.fill(queue, [b"last"])
    yield
    site.ctl("fork_queue", queue, fork := f"{queue}.fork")
    site.ctl("move_messages", queue, target, "--filter", "header.x-reason=1")
    site.channel().rpc("queue.delete", queue=queue)
    site.ctl("undelete_queue", queue)
    for name, tags in (fork, [1, 200]), (target, [1]), (queue, [200]):
        reasons = {one.props["headers"].get("x-reason"): one.body for one in empty(site.node, name)}
        reasons.pop(None, None)
        eq(reasons, {str(tag): BACKLOG[tag - 1] for tag in tags})
