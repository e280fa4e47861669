# SPDX-License-Identifier: Apache-2.0
# A consumer whose node stays up keeps its deliveries, prefetch, place and groups when the leader moves or dies.
# timeout: 150
import amqp10_client
import stomp_client
from broker import free_port
from cluster import Node
from harness import check, eq, main, until
from management import Api
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, mirror, numbers

STOMP_PORT = free_port()

a, c = (Node(letter, options=["--shards=2"]) for letter in "ac")
b = Node("b", options=["--shards=2"], starts=False)
b.configure(f"stomp.listeners.tcp.1 = {STOMP_PORT}")
with open(f"{b.directory}/enabled_plugins", "w") as file:
    file.write("[rabbitmq_management,rabbitmq_stomp].")
b.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={b.directory}/enabled_plugins"]
b.start()
b.join(a)
c.join(a)
mirror(a, "ha", sync_mode="automatic")


def declare(name, count, **arguments):
    """Node a leads it, and the other two are in sync."""
    is_mirrored = name.startswith("ha")
    a.declare(
        name, {**({} if is_mirrored else QUORUM), **{"x-" + k.replace("_", "-"): v for k, v in arguments.items()}}
    )
    fill(a, name, numbers(0, count))
    until(lambda: sum(row["synchronised"] for row in Api(a.http_port()).get(f"/queues/%2F/{name}/replicas")) == 3)
    return name


def consumer(node, queue, prefetch, **options):
    channel = node.connect().channel()
    channel.rpc("basic.qos", prefetch_count=prefetch)
    channel.consume(queue, **options)
    return channel


def move(queue, *nodes):
    """In the end the last of the nodes leads, and has taken all claims: only then does it add a new consumer."""
    for node in nodes:
        until(lambda: node.tool("transfer_leadership", queue, node.name, tool="rabbitmq-queues")[0] == 0, "the move")
        await_claims(node, queue)


def await_claims(node, queue):
    session = amqp10_client.session_at(node)
    session.receiver("/queues/" + queue, 0).detach()
    session.peer.close()


def reject(channel, tag, requeue):
    channel.send("basic.reject", delivery_tag=tag, requeue=requeue)


@check
def a_move_redelivers_nothing():
    for queue in declare("moved", 9), declare("ha.moved", 9, max_priority=2):
        workers = []
        for first, node in (0, a), (2, b):
            workers.append(consumer(node, queue, 2))
            eq(bodies(workers[-1].deliveries(2)), numbers(first, first + 2))
        getter = c.connect().channel()
        got = getter.get(queue, no_ack=False)
        cancelled = consumer(c, queue, 1, tag="gone")
        eq(cancelled.delivery().body, b"5")
        cancelled.rpc("basic.cancel", consumer_tag="gone")
        move(queue, b, c, a, b)
        eq(getter.count(queue), 3)
        for worker, body in zip(workers, (b"6", b"7")):
            worker.quiet(queue)
            worker.ack(1)
            eq(worker.delivery().body, body)
            worker.quiet(queue)
        getter.ack(got.delivery_tag)
        cancelled.ack(1)
        for channel in *workers, getter, cancelled:
            channel.c.end()
        eq(bodies(empty(c, queue)), [b"1", b"3", b"6", b"7", b"8"])


@check
def more_deliveries_than_one_claim_carries():
    worker = consumer(c, queue := declare("many", 5000), 0)
    worker.deliveries(5000)
    move(queue, b)
    worker.ack(4999, multiple=True)
    worker.quiet(queue)
    worker.c.end()
    eq(bodies(empty(c, queue)), [b"4999"])


@check
def the_active_consumer_and_the_line_behind_it_stay():
    for name in "single", "ha.single":
        queue = declare(name, 0, single_active_consumer=True)
        line = [consumer(node, queue, 1) for node in (c, a, b, c)]
        move(queue, b, a, b)
        fill(a, queue, [b"job"])
        for channel in line:
            eq(channel.delivery().body, b"job")
            channel.c.end()


@check
def groups_stay_with_their_consumers():
    queue = declare("groups", 0, message_group="k")
    owner = consumer(c, queue, 10)
    fill(a, queue, [b"first"], {**PERSISTENT, "headers": {"k": "x"}})
    eq(owner.delivery().body, b"first")
    other = consumer(b, queue, 10, arguments={"x-priority": 5})
    move(queue, b)
    fill(a, queue, [b"second"], {**PERSISTENT, "headers": {"k": "x"}})
    fill(a, queue, [b"free"], {**PERSISTENT, "headers": {"k": "y"}})
    eq(other.delivery().body, b"free")
    other.c.end()
    owner.c.end()


@check
def a_move_does_not_count_as_a_delivery():
    worker = consumer(c, queue := declare("counted", 1, delivery_limit=10), 1)
    for count, nodes in enumerate(([], [b], [c, a], []), 1):
        tag = worker.delivery().delivery_tag
        move(queue, *nodes)
        reject(worker, tag, True)
        got = worker.delivery()
        eq(got.props["headers"]["x-delivery-count"], count)
        worker.c.methods.insert(0, got)
    worker.c.end()


@check
def a_late_claim_is_refused():
    queue = declare("late", 2, single_active_consumer=True)
    rejecting, waiting = consumer(c, queue, 2), consumer(b, queue, 2)
    rejecting.deliveries(2)
    transacted = consumer(c, other := declare("late.tx", 1), 1)
    transacted.delivery()
    transacted.rpc("tx.select")
    fill(a, other, [b"1"])
    getter = c.connect().channel()
    getter.rpc("tx.select")
    getter.ack(getter.get(other, no_ack=False).delivery_tag)
    c.declare("results")
    for worker in transacted, getter:
        worker.publish("", "results", "doubled")
        worker.quiet()
    c.freeze()
    try:
        eq([(d.body, d.redelivered) for d in waiting.deliveries(2)], [(b"0", True), (b"1", True)])
        move(queue, b)
        move(other, b)
        getter.send("tx.commit")
    finally:
        c.thaw()
    getter.closed(406, "PRECONDITION_FAILED - partial tx completion", "tx.commit")
    until(lambda: Api(b.http_port()).get(f"/queues/%2F/{queue}")["consumers"] == 2, "the return of the consumer")
    reject(rejecting, 1, False)
    rejecting.quiet(queue)
    transacted.ack(1)
    transacted.refused(406, "PRECONDITION_FAILED - partial tx completion", "tx.commit")
    waiting.c.end()
    eq(bodies(rejecting.deliveries(2)), [b"0", b"1"])
    rejecting.c.end()
    eq(sorted(bodies(empty(b, other))), [b"0", b"1"])
    eq(empty(c, "results"), [])


@check
def a_crash_redelivers_only_what_the_dead_node_held():
    dead_letters = declare("dead", 0)
    queue = declare("crash", 9, dead_letter_exchange="", dead_letter_routing_key=dead_letters)
    move(dead_letters, b)
    lost = consumer(a, queue, 1)
    eq(lost.delivery().body, b"0")
    worker = consumer(b, queue, 4, tag="w")
    eq(bodies(worker.deliveries(4)), numbers(1, 5))
    worker.rpc("basic.cancel", consumer_tag="w")
    transacted = c.connect().channel()
    transacted.rpc("tx.select")
    eq([transacted.get(queue, no_ack=False).body for _ in range(2)], numbers(5, 7))
    told = consumer(c, declare("ha.told", 1), 1, arguments={"x-cancel-on-ha-failover": True})
    told.delivery()
    told.rpc("tx.select")
    busy = consumer(c, declare("ha.busy", 4), 2)
    busy.deliveries(2)
    stomp = stomp_client.Client(stomp_client.dial(STOMP_PORT)).login()
    stomp.subscribe("/amq/queue/" + declare("stomp", 2), ack="client-individual", **{"prefetch-count": "1"})
    held = stomp.message()
    a.declare("plain")
    fill(a, "plain", [b"job"])
    b.declare("plain.results")
    loser = stomp_client.Client(stomp_client.dial(STOMP_PORT)).login()
    loser.subscribe("/amq/queue/plain", ack="client").send("BEGIN", transaction="t")
    loser.send("SEND", b"doubled", destination="/amq/queue/plain.results", transaction="t")
    loser.call("ACK", id=loser.message()["ack"], transaction="t")
    loser.call("UNSUBSCRIBE", id="1")
    session = amqp10_client.session_at(b)
    link = session.receiver("/queues/" + declare("amqp10", 2), 1)
    transfer = link.get()

    # These settles are under way: the leader never reads them.
    a.freeze()
    worker.ack(1)
    reject(worker, 2, False)
    reject(worker, 3, True)
    busy.ack(1)
    transacted.ack(1)
    transacted.send("tx.commit")
    for channel in worker, busy:
        channel.quiet()
    a.kill()

    transacted.wait("tx.commit-ok")
    transacted.ack(2)
    transacted.rpc("tx.commit")
    eq(consumer(c, dead_letters, 1).delivery().body, b"2")
    eq(sorted(bodies(empty(c, queue))), [b"0", b"3", b"7", b"8"])
    worker.ack(4)
    worker.c.end()
    eq(empty(c, queue), [])
    eq(busy.delivery().body, b"2")
    busy.quiet("ha.busy")

    told.wait("basic.cancel")
    eq(consumer(b, "ha.told", 1).delivery().redelivered, True)
    told.ack(1)
    told.refused(406, "PRECONDITION_FAILED - partial tx completion", "tx.commit")

    loser.send("COMMIT", transaction="t")
    loser.error("precondition_failed", "partial tx completion")
    eq(empty(b, "plain.results"), [])

    stomp.send("ACK", id=held["ack"])
    eq(stomp.message().body, b"1")
    session.settle(transfer, "accepted")
    eq(link.flow(1).get().data, b"1")


@check
def the_nodes_stop_cleanly():
    for node in b, c:
        node.stop()


main()
