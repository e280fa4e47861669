# SPDX-License-Identifier: Apache-2.0
# A traced message is followed through queues, nodes, the disk and a crash.
from beyond import *


def life(site, text):
    return [(row["event"], row["queue"]) for row in site.api.get(f"/biography/%2F/{text}")]


@scenario
def biography_of_a_dead_letter(site):
    last = site.declare()
    retry = site.declare({"x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": last})
    ch, name = site.channel(), unique(site.kind)
    site.ctl("trace_messages", "queue", name)
    queue = site.declare({"x-dead-letter-exchange": "", "x-dead-letter-routing-key": retry}, name)
    for key in (f"{queue}.*", "other"):
        ch.rpc("queue.bind", queue=queue, exchange="amq.topic", routing_key=key)
    ch.publish("amq.topic", f"{queue}.x", "a", {**PERSISTENT, "message_id": queue, "correlation_id": retry, "headers": {queue: 7}})
    ch.consume(queue)
    for requeue in (True, False):
        ch.send("basic.nack", delivery_tag=ch.delivery().delivery_tag, requeue=requeue)
    until(lambda: ("enqueued", last) in life(site, queue))
    first = [(event, queue) for event in ("enqueued", "delivered", "requeued", "delivered", "rejected")]
    for text in (queue, retry, f"{queue}=7"):
        eq(life(site, text), [("published", ""), *first, ("enqueued", retry), ("expired", retry), ("enqueued", last)])
    details = site.api.get(f"/biography/%2F/{queue}")[0]["details"]
    eq((details["user"], details["bindings"], details["queues"]), ("guest", [f"amq.topic ({queue}.*) {queue}"], [queue]))
    site.fill(last, [b"b"], untraced=queue)
    eq(life(site, f"untraced={queue}"), [])
    yield
    ch = site.channel()
    ch.ack(ch.get(last, no_ack=False).delivery_tag)
    until(lambda: {("delivered", last), ("acknowledged", last)} <= set(life(site, queue)))
    site.ctl("untrace_messages", "queue", queue)


@scenario
def biography_of_a_paged_message(site):
    queue = site.declare()
    site.fill(queue, BACKLOG[:300])
    site.ctl("trace_messages", "user", "guest")
    site.fill(queue, [b"a"], paged=queue)
    site.ctl("trace_messages", "user", "guest", "--sample", str(2**62))
    site.fill(queue, BACKLOG, paged=queue)
    site.ctl("purge_queue", queue)
    site.ctl("untrace_messages", "user", "guest")
    eq(life(site, f"paged={queue}"), [("published", ""), ("enqueued", queue), ("purged", queue)])


@scenario
def biography_of_messages_that_an_operator_removes(site):
    source, target = site.declare(), site.declare()
    site.ctl("trace_messages", "user", "guest")
    for body in "first", "second":
        site.fill(source, [body.encode()], **{body: source})
    site.ctl("delete_messages", source, "--filter", "body=first")
    site.ctl("move_messages", source, target)
    site.ctl("delete_queue", target)
    site.ctl("untrace_messages", "user", "guest")
    eq(life(site, f"first={source}")[1:], [("enqueued", source), ("deleted", source)])
    events = [("enqueued", source), ("enqueued", target), ("moved", source), ("queue_deleted", target)]
    eq(sorted(row for row in life(site, f"second={source}") if row[1]), sorted(events))
