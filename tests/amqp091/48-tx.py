# SPDX-License-Identifier: Apache-2.0
# tx: publishes and acks wait for commit; rollback drops publishes and restores acks; modes do not mix.
import contextlib

from harness import *


@check
def publishes_wait_for_commit(ch, ch2):
    queue = ch.queue()
    ch.rpc("tx.select")
    for i in range(3):
        ch.publish("", queue, str(i))
    ch.quiet(queue)
    eq(ch2.count(queue), 0)
    ch.rpc("tx.commit")
    eq(ch2.drain(queue), ["0", "1", "2"])


@check
def rollback_drops_publishes(ch):
    queue = ch.queue()
    ch.rpc("tx.select")
    ch.publish("", queue, "dropped")
    ch.rpc("tx.rollback")
    ch.publish("", queue, "kept")
    ch.rpc("tx.commit")
    eq(ch.drain(queue), ["kept"])


@check
def acks_wait_for_commit(ch):
    queue = ch.queue()
    ch.publish("", queue, "x")
    until(lambda: ch.get(queue, no_ack=False))
    ch.rpc("tx.select")
    ch.ack(1)
    ch2 = ch.c.channel(2)
    ch.close()
    eq(ch2.drain(queue), ["x"])


@check
def acks_of_a_committed_transaction_hold(ch, ch2):
    queue = ch.queue()
    ch.publish("", queue, "x")
    until(lambda: ch.get(queue, no_ack=False))
    ch.rpc("tx.select")
    ch.ack(1)
    ch.rpc("tx.commit")
    ch.close()
    eq(ch2.drain(queue), [])


@check
def rollback_restores_acks(ch):
    queue = ch.queue()
    for i in range(3):
        ch.publish("", queue, str(i))
    ch.rpc("tx.select")
    for _ in range(3):
        until(lambda: ch.get(queue, no_ack=False))
    ch.ack(2)
    ch.send("basic.nack", delivery_tag=3, requeue=True)
    ch.rpc("tx.rollback")
    eq(ch.count(queue), 0)
    ch.ack(2)
    ch.ack(1)
    ch.ack(3)
    ch.rpc("tx.commit")
    ch2 = ch.c.channel(2)
    ch.close()
    eq(ch2.drain(queue), [])


@check
def acked_twice_in_one_transaction(ch):
    queue = ch.queue()
    ch.publish("", queue, "x")
    ch.rpc("tx.select")
    until(lambda: ch.get(queue, no_ack=False))
    ch.ack(1)
    ch.refused(406, "PRECONDITION_FAILED - unknown delivery tag 1", "basic.ack", delivery_tag=1)


@check
def nacks_wait_for_commit(ch):
    queue = ch.queue()
    ch.publish("", queue, "x")
    ch.rpc("tx.select")
    until(lambda: ch.get(queue, no_ack=False))
    ch.send("basic.nack", delivery_tag=1, requeue=True)
    ch.quiet(queue)
    eq(ch.count(queue), 0)
    ch.rpc("tx.commit")
    eq(until(lambda: ch.get(queue)).redelivered, True)


@check
def select_twice_and_empty_commits(ch):
    queue = ch.queue()
    ch.rpc("tx.select")
    ch.publish("", queue, "x")
    ch.rpc("tx.select")
    ch.rpc("tx.commit")
    ch.rpc("tx.commit")
    ch.rpc("tx.rollback")
    eq(ch.drain(queue), ["x"])


@check
def commit_and_rollback_without_select(ch):
    for method in "tx.commit", "tx.rollback":
        ch.refused(406, "PRECONDITION_FAILED - channel is not transactional", method)


@check
def modes_do_not_mix(ch):
    ch.rpc("confirm.select")
    ch.refused(406, "PRECONDITION_FAILED - cannot switch from confirm to tx mode", "tx.select")
    ch.rpc("tx.select")
    ch.refused(406, "PRECONDITION_FAILED - cannot switch from tx to confirm mode", "confirm.select")


@check
def mandatory_returns_at_commit(ch):
    ch.rpc("tx.select")
    ch.publish("", "nowhere", "x", mandatory=True)
    ch.send("tx.commit")
    order = [ch.wait().name, ch.wait().name]
    eq(order, ["basic.return", "tx.commit-ok"])


@check
def missing_exchange_closes_at_the_publish(ch):
    ch.rpc("tx.select")
    ch.publish("nope", "k", "x")
    ch.closed(404, "NOT_FOUND - no exchange 'nope' in vhost '/'", "basic.publish")


@check
def close_is_a_rollback(ch, ch2):
    queue = ch.queue()
    ch.rpc("tx.select")
    ch.publish("", queue, "x")
    ch.close()
    eq(ch2.count(queue), 0)


@check
def to_many_queues(ch):
    exchange = ch.exchange(unique(), "fanout")
    queues = [ch.queue() for _ in range(10)]
    for queue in queues:
        ch.bind(queue, exchange)
    ch.rpc("tx.select")
    for i in range(100):
        ch.publish(exchange, "", str(i))
    ch.rpc("tx.commit")
    for queue in queues:
        eq(ch.drain(queue), [str(i) for i in range(100)])


@check
def deliveries_go_on_inside(ch):
    queue = ch.queue()
    ch.rpc("tx.select")
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(queue)
    other = ch.c.channel(2)
    for i in range(2):
        other.publish("", queue, str(i))
    eq(ch.delivery().body, b"0")
    ch.ack(1)
    ch.quiet(queue)
    ch.rpc("tx.commit")
    eq(ch.delivery().body, b"1")


# RabbitMQ hands out after each step of the commit, TokkiMQ after all: the older one goes first.
@check
def published_and_returned_in_one_commit(ch, ch2):
    queue = ch.queue()
    ch.publish("", queue, "old")
    ch.rpc("tx.select")
    until(lambda: ch.get(queue, no_ack=False))
    ch.publish("", queue, "new")
    ch.send("basic.nack", delivery_tag=1, requeue=True)
    ch2.consume(queue, no_ack=True)
    ch.rpc("tx.commit")
    eq([m.body for m in ch2.deliveries(2)], by_target([b"new", b"old"], [b"old", b"new"]))


@check
def the_bindings_at_the_publish_count(ch):
    exchange = ch.exchange(unique("e"), "fanout")
    quorum = ch.queue(unique("q"), exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
    queues = [ch.queue(), quorum, ch.queue()]
    ch.rpc("tx.select")
    for queue in queues:
        ch.rpc("queue.bind", queue=queue, exchange=exchange)
        ch.publish(exchange, "", "x", mandatory=True)
    for queue in queues[:2]:
        ch.rpc("queue.unbind", queue=queue, exchange=exchange)
    ch.publish(exchange, "", "x")
    ch.rpc("tx.commit")
    eq([ch.count(queue) for queue in queues], [3, 2, 2])
    ch.rpc("queue.delete", queue=quorum)


@check
def the_exchange_may_go_before_the_commit(ch):
    exchange, queue, other = ch.exchange(unique("e")), ch.queue(), ch.queue()
    ch.bind(queue, exchange, "a")
    ch.bind(other, exchange, "b")
    ch.rpc("tx.select")
    ch.publish(exchange, "a", "one", mandatory=True)
    ch.publish(exchange, "nobody", "returned", mandatory=True)
    ch.publish("", queue, "two")
    ch.publish(exchange, "a", "three", {"headers": {"BCC": ["b"]}})
    ch.rpc("exchange.delete", exchange=exchange)
    ch.rpc("tx.commit")
    eq(ch.wait("basic.return").body, b"returned")
    eq([ch.drain(queue), ch.drain(other)], [["one", "two", "three"], ["three"]])
    ch.publish(exchange, "a", "too late")
    ch.closed(404, f"NOT_FOUND - no exchange '{exchange}' in vhost '/'", "basic.publish")


@check
def a_message_without_a_queue_is_routed_at_the_commit(ch):
    exchange, queue = ch.exchange(unique("e"), "fanout"), ch.queue(unique("q"))
    ch.rpc("tx.select")
    ch.publish(exchange, "", "had no queue")
    ch.rpc("queue.bind", queue=queue, exchange=exchange)
    ch.rpc("tx.commit")
    eq(ch.count(queue), by_target(0, 1))
    survivor = ch.queue()
    ch.bind(survivor, exchange, "")
    ch.publish(exchange, "", "loses its queue")
    ch.rpc("queue.delete", queue=queue)
    ch.rpc("queue.bind", queue=ch.queue(queue), exchange=exchange)
    if not TOKKI:
        return ch.refused(406, "PRECONDITION_FAILED - partial tx completion", "tx.commit")
    ch.rpc("tx.commit")
    eq([ch.drain(queue), ch.drain(survivor)], [["loses its queue"]] * 2)


@check
def a_full_queue_fails_the_commit(ch):
    queue = ch.queue(arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
    ch.rpc("tx.select")
    ch.publish("", queue, "x")
    ch.refused(406, "PRECONDITION_FAILED - partial tx completion", "tx.commit")


@check
def a_failed_commit_keeps_the_job_whose_result_was_refused(ch):
    """The queues are declared by other connections, so that some are on other threads."""
    limit = {"x-max-length": 0, "x-overflow": "reject-publish"}
    for number in range(4):
        with contextlib.closing(connect()) as one, contextlib.closing(connect()) as other:
            jobs = one.channel().queue(unique("jobs"), durable=True, exclusive=False)
            full = other.channel().queue(unique("full"), durable=True, exclusive=False, arguments=limit)
        worker = ch.c.channel(2 + number)
        worker.publish("", jobs, "job", {"delivery_mode": 2})
        job = worker.get(jobs, no_ack=False)
        worker.rpc("tx.select")
        worker.ack(job.delivery_tag)
        worker.publish("", full, "result")
        worker.refused(406, "PRECONDITION_FAILED - partial tx completion", "tx.commit")
        until(lambda: ch.count(jobs) == by_target(0, 1), "the job's return")


@check
def methods_behind_a_commit(ch):
    queue = ch.queue(durable=True)
    ch.rpc("tx.select")
    ch.publish("", queue, "x", {"delivery_mode": 2})
    ch.send("tx.commit")
    if not TOKKI:
        return ch.kills(
            504, "CHANNEL_ERROR - unexpected command while processing 'tx.commit'", "basic.get", queue=queue
        )
    eq(ch.get(queue).body, b"x")


main()
