# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# A client of one node uses queues that are on another: all methods, and what it is told when that node is gone.
from cluster import Node
from wire import Closed
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

PSEUDO = "amq.rabbitmq.reply-to"
FAILED_COMMIT = "PRECONDITION_FAILED - partial tx completion"
a, b = Node("a"), Node("b")
b.join(a)


def channel(node, number=1, **options):
    return connect(port=node.port, **options).channel(number)


here, there = channel(b), channel(a)


def is_known(name, text="no queue"):
    """To b, and its home can be reached."""
    ch = channel(b)
    ch.send("queue.declare", queue=name, passive=True)
    try:
        return ch.wait("queue.declare-ok")
    except Closed as closed:
        assert text in closed.how.reply_text, closed
        return None
    finally:
        ch.c.close()


def queue():
    """On a; known on b."""
    name = there.queue(unique(), exclusive=False, durable=True)
    until(lambda: is_known(name))
    return name


@check
def publish_get_purge_delete():
    name = queue()
    here.rpc("confirm.select")
    for i in range(100):
        here.publish("", name, f"{i}", {"delivery_mode": 2} if i % 2 else None)
    here.confirms(100)
    eq(here.count(name), 100)
    eq((here.get(name).body, there.get(name).body), (b"0", b"1"))
    got = here.get(name, no_ack=False)
    eq((got.body, got.message_count, got.redelivered), (b"2", 97, False))
    here.send("basic.nack", delivery_tag=got.delivery_tag, requeue=True)
    got = here.get(name, no_ack=False)
    eq((got.body, got.redelivered), (b"2", True))
    here.ack(got.delivery_tag)
    eq(here.rpc("queue.purge", queue=name).message_count, 97)
    here.publish("", name, "last")
    eq(here.rpc("queue.delete", queue=name).message_count, 1)
    text = f"NOT_FOUND - no queue '{name}' in vhost '/'"
    for other in channel(a), channel(b):
        other.refused(404, text, "queue.declare", queue=name, passive=True)
        other.c.end()


@check
def bodies_of_all_sizes():
    name = queue()
    ch = channel(b)
    bodies = [b"", b"x", b"y" * 10_000, b"z" * 300_000, bytes(range(256)) * 12_000]
    for body in bodies:
        ch.publish("", name, body, {"headers": {"size": len(body)}})
    ch.consume(name, no_ack=True)
    for body in bodies:
        got = ch.delivery()
        assert got.body == body and got.props == {"headers": {"size": len(body)}}, len(body)
    ch.c.end()


@check
def consumers_share_and_wait_for_acks():
    name = queue()
    one, two = channel(b), channel(a)
    one.rpc("basic.qos", prefetch_count=2)
    two.rpc("basic.qos", prefetch_count=2)
    one.consume(name, "one")
    two.consume(name, "two")
    for i in range(6):
        here.publish("", name, str(i))
    mine = one.deliveries(2)
    two.deliveries(2)
    one.quiet()
    one.ack(mine[1].delivery_tag, multiple=True)
    one.deliveries(2)
    eq(there.rpc("queue.declare", queue=name, passive=True).consumer_count, 2)
    one.c.end()
    two.ack(0, multiple=True)
    two.deliveries(2)
    there.rpc("queue.delete", queue=name)
    two.wait("basic.cancel")
    two.c.end()


@check
def a_limit_of_the_whole_channel():
    ch = channel(b)
    ch.rpc("basic.qos", prefetch_count=3, global_=True)
    names = [queue(), queue()]
    for name in names:
        for i in range(5):
            here.publish("", name, str(i))
        ch.consume(name)
    got = []
    while len(got) < 10:
        new = ch.deliveries(min(3, 10 - len(got)))
        ch.quiet()
        got += new
        ch.ack(new[-1].delivery_tag, multiple=True)
    ch.c.end()


@check
def transactions():
    name = queue()
    ch = channel(b)
    ch.rpc("tx.select")
    ch.publish("", name, "one", {"delivery_mode": 2})
    ch.rpc("tx.commit")
    eq(there.count(name), 1)
    assert ch.get(name, no_ack=False)
    ch.ack(1)
    ch.rpc("tx.rollback")
    ch.c.end()
    eq(there.count(name), 1)


@check
def question_and_answer():
    name = queue()
    asker = channel(b)
    asker.consume(PSEUDO, no_ack=True)
    asker.publish("", name, "question", {"reply_to": PSEUDO})
    reply_to = until(lambda: there.get(name)).props["reply_to"]
    there.rpc("queue.declare", queue=reply_to, passive=True)
    there.publish("", reply_to, "answer")
    eq(asker.delivery().body, b"answer")
    asker.c.end()
    other = channel(a)
    other.refused(404, f"NOT_FOUND - no queue '{reply_to}' in vhost '/'", "queue.declare", queue=reply_to, passive=True)
    other.c.end()


@check
def a_wrong_reply_address_breaks_no_link():
    """Each number of the address gets values that no requester has, as after a restart with fewer threads."""
    name, asker = queue(), channel(b)
    asker.consume(PSEUDO, no_ack=True)
    asker.publish("", name, "question", {"reply_to": PSEUDO})
    reply_to = until(lambda: there.get(name)).props["reply_to"]
    for start, digits in (0, 4), (4, 8), (12, 8), (20, 8):
        at = len(PSEUDO) + 1 + start
        for value in *range(6), 16**digits - 1:
            wrong = f"{reply_to[:at]}{value:0{digits}x}{reply_to[at + digits :]}"
            if wrong != reply_to:
                server = channel(a)
                server.publish("", wrong, "astray")
                server.refused(404, f"NOT_FOUND - no queue '{wrong}' in vhost '/'", "queue.declare", queue=wrong, passive=True)
                server.c.end()
    there.publish("", reply_to, "answer")
    eq(asker.delivery().body, b"answer")
    asker.c.end()
    assert b"invalid frame" not in b.log()


@check
def dead_letters_and_fanouts_go_there():
    target = queue()
    source = here.queue(unique(), durable=True, exclusive=False, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target})
    here.publish("", source, "dead")
    got = until(lambda: here.get(source, no_ack=False))
    here.send("basic.reject", delivery_tag=got.delivery_tag, requeue=False)
    until(lambda: there.count(target) == 1)
    here.exchange(unique("x"), "fanout", durable=True)
    for name in source, target:
        here.bind(name, "amq.fanout")
    here.publish("amq.fanout", "", "all")
    until(lambda: there.count(target) == 2 and there.count(source) == 1)


def begin_work(jobs, results):
    """Returns a worker on b that has taken a job, and has published its result and acknowledged it in a transaction."""
    a.publish(jobs, b"job")
    worker = channel(b)
    worker.consume(jobs)
    worker.rpc("tx.select")
    worker.publish("", results, "result")
    worker.ack(worker.delivery().delivery_tag)
    worker.quiet()
    return worker


@check
def the_deletion_of_its_queue_fails_no_commit():
    b.declare(results := unique("results"))
    for kind in "classic", "quorum":
        a.declare(jobs := unique(kind), {"x-queue-type": kind})
        worker = begin_work(jobs, results)
        channel(a).rpc("queue.delete", queue=jobs)
        worker.wait("basic.cancel")
        worker.rpc("tx.commit")
        eq(worker.drain(results), ["result"])


@check
def its_node_dies():
    name = queue()
    ch, consumer = channel(b), channel(b)
    ch.rpc("confirm.select")
    consumer.rpc("basic.qos", prefetch_count=5)
    consumer.consume(name, "tag")
    for i in range(20):
        ch.publish("", name, str(i), {"delivery_mode": 2})
    ch.confirms(20)
    consumer.deliveries(5)
    with a.visit() as local:
        transient = local.queue(unique("transient"), exclusive=False)
    source, worker = unique("source"), channel(b)
    b.declare(source)
    b.publish(source, b"order")
    worker.rpc("tx.select")
    worker.ack(worker.get(source, no_ack=False).delivery_tag)
    worker.publish("", name, "result")
    b.declare(results := unique("results"))
    early, late = (begin_work(queue(), results) for _ in range(2))
    a.kill()
    early.wait("basic.cancel")
    early.refused(406, FAILED_COMMIT, "tx.commit")
    # A failed commit must not acknowledge the order.
    worker.refused(406, FAILED_COMMIT, "tx.commit")
    eq(until(lambda: worker.get(source)).body, b"order")
    eq(consumer.wait("basic.cancel").consumer_tag, "tag")
    ch.publish("", name, "late")
    eq(ch.wait("basic.nack").delivery_tag, 21)
    text = f"NOT_FOUND - home node '{a.name}' of durable queue '{name}' in vhost '/' is down or inaccessible"
    consumer.refused(404, text, "basic.consume", queue=name)
    # It makes publishes fail too, so the operator has to find it.
    assert f"{transient}\tdown" in b.ctl("-s", "list_queues", "name", "state").splitlines()
    assert f"{name}\tclassic" in b.ctl("-s", "list_unresponsive_queues", "name", "type").splitlines()
    a.start()
    until(lambda: is_known(name, "is down or inaccessible"))
    eq(sorted(map(int, consumer.drain(name))), list(range(20)))
    # The jobs of these commits come again, so their results must not be published.
    late.refused(406, FAILED_COMMIT, "tx.commit")
    eq(consumer.drain(results), [])
    consumer.c.end()
    ch.c.end()


@check
def consumers_outlast_a_freeze_of_their_own_node():
    single = {"x-queue-type": "quorum", "x-quorum-initial-group-size": 1}
    queues = {unique("classic"): {}, unique("single"): single}
    local, latecomer, ended = channel(a), channel(b), channel(b)
    consumers = {name: channel(b) for name in queues}
    for name, arguments in queues.items():
        a.declare(name, arguments)
        a.publish(name, b"before")
        consumers[name].consume(name)
        eq(consumers[name].delivery().body, b"before")
    late = local.queue(unique("late"), exclusive=False)
    ended.consume(gone := local.queue(unique("gone"), exclusive=False, auto_delete=True))
    local.publish("", late, "late")
    b.declare(results := unique("results"))
    jobs = {unique("jobs"): arguments for arguments in queues.values()}
    workers = []
    for name, arguments in jobs.items():
        a.declare(name, arguments)
        a.publish(name, b"job")
        workers.append(getter := channel(b))
        getter.rpc("tx.select")
        getter.publish("", results, "result")
        getter.ack(getter.get(name, no_ack=False).delivery_tag)
        getter.quiet()
        workers.append(begin_work(name, results))
    b.freeze()
    try:
        for name in queues:
            until(lambda: local.count(name) == 1, "the end of the link", 60)
            a.publish(name, b"meanwhile")
        latecomer.send("basic.consume", queue=late, consumer_tag="late", no_ack=True)
        for name in jobs:
            until(lambda: local.count(name) == 2, "the return of the jobs")
        for worker in workers:
            worker.send("tx.commit")
    finally:
        b.thaw()
    for worker in workers:
        worker.closed(406, FAILED_COMMIT, "tx.commit")
    eq(latecomer.drain(results), [])
    for name, consumer in consumers.items():
        got = consumer.deliveries(2)
        eq([(each.body, each.redelivered) for each in got], [(b"before", True), (b"meanwhile", False)])
        consumer.ack(got[-1].delivery_tag, multiple=True)
        consumer.c.close()
        eq(local.count(name), 0)
    latecomer.wait("basic.consume-ok")
    eq(latecomer.delivery().body, b"late")
    # An auto-delete queue has ended with the link, so its consumer must be told.
    ended.wait("basic.cancel")
    assert not is_known(gone)


@check
def its_node_stops():
    eq(a.tool("enable", "rabbitmq_event_exchange", tool="rabbitmq-plugins")[0], 0)
    remote, local = channel(b), channel(a)
    kept, shared = (local.queue(unique(), exclusive=False, durable=True, auto_delete=True) for _ in range(2))
    for name in kept, shared:
        a.publish(name, b"kept")
        remote.consume(name)
    remote.deliveries(2)
    local.consume(shared)
    local.bind(local.queue("", exclusive=True), "amq.direct")
    events, keys = unique("events"), set()
    b.declare(events)
    remote.bind(events, "amq.rabbitmq.event", "#")
    eq(a.halt(), [])
    a.start()
    for name in kept, shared:
        until(lambda: is_known(name, "is down or inaccessible"))
        # Because b was frozen just before, its consumers may resume if none of its attempts to connect is refused.
        eq((remote.get(name) or remote.delivery()).body, b"kept")
        eq(remote.drain(name), [])
    while event := remote.get(events):
        keys.add(event.routing_key)
    eq({"connection.closed", "channel.closed", "consumer.deleted", "queue.deleted", "binding.deleted"} - keys, set())


main()
