# SPDX-License-Identifier: Apache-2.0
# Mirrored and quorum queues survive kill -9 of their leader, with all that clients were told.
# timeout: 120
import re

from harness import *
from replicated import *

a, b, c = three_nodes()
mirror(a, "ha", sync_mode="automatic")
LARGE = [bytes([i]) * size for i, size in enumerate((0, 9000, 300_000, 3_000_000))]


def consumer(node, queue, prefetch, **arguments):
    channel = node.connect().channel()
    channel.rpc("basic.qos", prefetch_count=prefetch)
    channel.consume(queue, arguments=arguments)
    return channel


# All of this happens while node a leads.
for name in ("plain", "working", "purged", "tx", "returned", "fan1", "fan2", "dead"):
    a.declare(name, QUORUM)
a.declare("expiring", {**QUORUM, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
for name in ("ha.plain", "ha.working", "ha.told"):
    a.declare(name)
a.declare("ha.priority", {"x-max-priority": 3})
with a.visit() as ch:
    ch.queue("ha.transient", exclusive=False)
    ch.bind("fan1", "amq.fanout")
    ch.bind("fan2", "amq.fanout")
for name in ("plain", "ha.plain", "working", "ha.working", "purged", "returned"):
    fill(b, name, numbers(0, 300))
fill(a, "ha.transient", numbers(0, 10), {})
fill(a, "", LARGE, exchange="amq.fanout")
for priority in (1, 3, 0, 2):
    fill(a, "ha.priority", [b"%d" % priority], {"priority": priority})

workers = [consumer(b, "working", 5), consumer(c, "ha.working", 5)]
for worker, name in zip(workers, ("working", "ha.working")):
    worker.ack(worker.deliveries(5)[1].delivery_tag, multiple=True)
    worker.deliveries(2)
    fill(a, name, [b"300"])  # its round has the acks, too
told = consumer(b, "ha.told", 1, **{"x-cancel-on-ha-failover": True})
with a.visit() as ch:
    ch.rpc("queue.purge", queue="purged")
    ch.rpc("tx.select")
    for _ in range(2):
        ch.send("basic.reject", delivery_tag=ch.get("returned", no_ack=False).delivery_tag, requeue=True)
        ch.rpc("tx.commit")
    ch.publish("", "expiring", b"late", {"expiration": "1500"})
    ch.publish("", "tx", b"committed")
    ch.rpc("tx.commit")
a.kill()


@check
def confirmed_messages_are_there_in_order():
    for name in ("plain", "ha.plain"):
        got = empty(c, name)
        eq(bodies(got), numbers(0, 300))
        eq([delivery for delivery in got if delivery.redelivered], [])
    eq(bodies(empty(b, "ha.transient")), numbers(0, 10))
    eq(bodies(empty(b, "ha.priority")), [b"3", b"2", b"1", b"0"])
    for name in ("fan1", "fan2"):
        assert bodies(empty(b, name)) == LARGE


@check
def consumers_go_on_and_keep_what_they_hold():
    for worker in workers:
        worker.ack(7, multiple=True)
        eq([(d.body, d.redelivered) for d in worker.deliveries(5)], [(body, False) for body in numbers(7, 12)])
        worker.c.end()


@check
def a_consumer_that_wants_to_know_is_cancelled():
    told.wait("basic.cancel")


@check
def purges_transactions_returns_and_times_hold():
    eq(empty(b, "purged"), [])
    eq(bodies(empty(b, "tx")), [b"committed"])
    eq([got.props["headers"]["x-delivery-count"] for got in empty(b, "returned")[:2]], [1, 1])
    eq(consumer(b, "dead", 1).delivery().body, b"late")


@check
def the_old_leader_catches_up_and_makes_a_majority():
    fill(b, "plain", numbers(300, 600))
    a.start()
    b.kill()
    eq(bodies(empty(a, "plain")), numbers(300, 600))
    b.start()


@check
def a_queues_own_ack_timeout_holds_on_every_node():
    a.declare("impatient", {**QUORUM, "x-consumer-timeout": 300})
    fill(a, "impatient", [b"x"])
    for node in (a, c):
        consumer(node, "impatient", 1).closed(406, re.compile("Timeout value used: 300 ms"), None)


@check
def deleting_a_queue_cancels_its_consumers_and_ends_all_copies():
    consumers = [consumer(node, "tx", 1) for node in (a, b, c)]
    with a.visit() as channel:
        channel.rpc("queue.delete", queue="tx")
    for channel in consumers:
        channel.wait("basic.cancel")


@check
def all_nodes_are_killed_at_once():
    eq(empty(a, "plain"), [])
    fill(a, "plain", numbers(0, 100))
    for node in (a, b, c):
        node.kill()
    for node in (a, b, c):
        node.start(wait=False)
    for node in (a, b, c):
        node.wait_ready()
    eq(bodies(empty(b, "plain")), numbers(0, 100))
    until(lambda: "ha.transient" not in a.ctl("list_bindings"), "the queue goes with its last copy")
    for node in (a, b, c):
        node.stop()


main()
