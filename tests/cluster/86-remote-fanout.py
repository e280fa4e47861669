# SPDX-License-Identifier: Apache-2.0
# Many queues of another node, and their remote consumers, share one message. Each queue answers for itself.
# timeout: 240
import os
import time

from broker import rss_kib, written
from cluster import await_cluster
from durable import FILLER, PERSISTENT
from harness import check, eq, main, memory_below, unique, until
from replicated import await_all_in_sync, bodies, empty, fill, mirror, numbers, three_nodes

nodes = a, b, c = three_nodes("--queue-memory=1MiB", "--log-segment-size=4MiB")
STARTED = time.monotonic()
# They are copied into a frame, sent from their block, and sent in pieces.
BODIES = [b"", b"small", *(FILLER[at:at + 50_000] for at in range(20)), FILLER * 2]
BYTES = sum(map(len, BODIES))


def bind_queues(exchange, homes, prefix="q", **arguments):
    names = []
    for home in homes:
        with home.visit() as ch:
            ch.exchange(exchange, "fanout", durable=True)
            names.append(ch.queue(unique(prefix), exclusive=False, durable=True, arguments=arguments))
            ch.bind(names[-1], exchange)
    return names


def commit(node, _, messages, props, exchange):
    with node.visit() as ch:
        ch.rpc("tx.select")
        for body in messages:
            ch.publish(exchange, "", body, props)
        ch.rpc("tx.commit")


def receive_all(ch, queues, sent):
    waiting = {queue: list(sent) for queue in queues}
    for _ in range(len(queues) * len(sent)):
        message = ch.delivery()
        assert message.body == waiting[message.consumer_tag].pop(0)
        ch.ack(message.delivery_tag)


def subscribe(ch, queues):
    for queue in queues:
        ch.rpc("basic.consume", queue=queue, consumer_tag=queue)


@check
def remote_consumers_share_a_large_message():
    exchange = unique()
    queues = bind_queues(exchange, [b] * 60)
    with a.visit() as ch:
        subscribe(ch, queues)
        for size, count in (2_000_000, 1), (100_000, 20):
            sent = [os.urandom(size) for _ in range(count)]
            before = rss_kib(a.pid, "VmHWM")
            fill(c, "", sent, PERSISTENT, exchange)
            with a.visit() as behind_the_deliveries:
                until(lambda: not any(map(behind_the_deliveries.count, queues)))
            receive_all(ch, queues, sent)
            memory_below(rss_kib(a.pid, "VmHWM") - before, 32 << 10, f"the growth in KiB at {size}")


@check
def similar_messages_are_not_confused_however_many_they_are():
    exchange = unique()
    queues = bind_queues(exchange, [b] * 3)
    differ_inside = [bytes(half) + mark + bytes(half) for half in (6000, 400_000) for mark in (b"a", b"b", b"a", b"c")]
    with a.visit() as ch:
        subscribe(ch, queues)
        for sent in differ_inside, [number + bytes(8200) for number in numbers(0, 2500)], differ_inside:
            fill(b, "", sent, {}, exchange)
            receive_all(ch, queues, sent)


@check
def the_body_is_written_once_and_outlives_a_crash():
    exchange = unique()
    queues = bind_queues(exchange, [b, c] * 40 + [a])
    for publish, props in (fill, PERSISTENT), (commit, PERSISTENT), (fill, {}):
        before = written(b), written(c)
        publish(a, "", BODIES, props, exchange)
        for node, count in zip((b, c), before):
            assert written(node) - count < 10 * BYTES, (publish, props, written(node) - count)
    b.kill()
    b.start()
    await_cluster(nodes)
    for home, index, rounds in (b, 0, 2), (c, 1, 3), (b, 78, 2), (c, 79, 3), (a, 80, 3):
        assert bodies(empty(home, queues[index])) == BODIES * rounds, index


@check
def replicated_queues_and_single_publishes_keep_their_order_beside_it():
    exchange = unique()
    mirror(a, "mirrored")
    replicated = bind_queues(exchange, [b], "mirrored") + bind_queues(exchange, [c], **{"x-queue-type": "quorum"})
    queues = bind_queues(exchange, [c, c, c])
    await_all_in_sync(a, *replicated)
    with a.visit() as ch:
        ch.rpc("confirm.select")
        for number in range(200):
            ch.publish("" if number % 2 else exchange, queues[0], b"%d" % number, PERSISTENT)
        ch.confirms(200)
    eq(bodies(empty(c, queues[0])), numbers(0, 200))
    for queue in queues[1:] + replicated:
        eq(bodies(empty(c, queue)), numbers(0, 200)[::2])


@check
def a_deleted_queue_does_not_repeat_its_letters_while_one_target_is_down():
    exchange = unique()
    healthy, absent = bind_queues(exchange, [a, b])
    (source,) = bind_queues(unique(), [a], **{"x-dead-letter-on-delete": True, "x-dead-letter-exchange": exchange})
    fill(a, source, numbers(0, 5))
    time.sleep(max(0, STARTED + 30 - time.monotonic()))  # Until then, a node sends no letter while it lacks a link.
    b.kill()
    with a.visit() as ch:
        ch.rpc("queue.delete", queue=source)
        time.sleep(7)  # The letters are retried every two seconds.
        b.start()
        await_cluster(nodes)
        until(lambda: ch.count(absent) == 5 and ch.count(healthy) >= 5)
        assert ch.count(healthy) <= 10, ch.count(healthy)


@check
def one_full_queue_or_absent_node_causes_a_nack():
    exchange = unique()
    queues = bind_queues(exchange, [c, c], **{"x-max-length": 1, "x-overflow": "reject-publish"})
    with a.visit() as ch:
        def answer():
            ch.publish(exchange, "", "x", PERSISTENT)
            return ch.wait("basic.ack", "basic.nack").name

        ch.rpc("confirm.select")
        eq(answer(), "basic.ack")
        for queue in queues:
            eq(ch.drain(queue), ["x"])
            eq(answer(), "basic.nack")
        for queue in queues:
            ch.rpc("queue.delete", queue=queue)
        queues = bind_queues(exchange, [b, b, c, c])
        until(lambda: answer() == "basic.ack", "the link to the restarted node")
        counts = [ch.count(queue) + 1 for queue in queues[:2]]
        c.kill()
        eq(answer(), "basic.nack")
        eq([ch.count(queue) for queue in queues[:2]], counts)
    c.start()


main()
