# SPDX-License-Identifier: Apache-2.0
# The link to one node is slow: a burst for its replica stops no other queue, and is not refused. timeout: 240
import concurrent.futures
import os
import time

import streams
from harness import check, eq, main, until
from hosts import Network
from replicated import PERSISTENT, QUORUM, mirror, send

BODY = os.urandom(20_000)
network = Network()
a, b, c = hosts = network.cluster("abc", options=["--shards=1"])


def count_in_sync(queue):
    return sum(row["synchronised"] for row in a.api.get(f"/queues/%2F/{queue}/replicas"))


def declare(queue, arguments):
    a.declare(queue, arguments)
    until(lambda: count_in_sync(queue) == 3, "three replicas")


def burst(queue, count):
    """Returns the kinds of confirms."""
    with a.visit() as channel:
        channel.rpc("confirm.select")
        for _ in range(count):
            channel.publish("", queue, BODY, PERSISTENT)
        answers, confirmed = set(), 0
        while confirmed < count:
            answer = channel.wait("basic.ack", "basic.nack", patience=90)
            answers.add(answer.name)
            confirmed = answer.delivery_tag
        return answers


@check
def a_mirrored_queue_waits_for_its_slow_mirror_while_other_queues_deliver():
    mirror(a, "mirrored", sync_mode="automatic")
    declare("mirrored", {})
    declare("other", QUORUM)
    with network.slow(c, 4), concurrent.futures.ThreadPoolExecutor(1) as thread, a.visit() as consumer:
        consumer.consume("other", no_ack=True)
        answers = thread.submit(burst, "mirrored", 600)
        until(lambda: a.api.get("/queues/%2F/mirrored")["messages"] > 300, "the burst")
        for number in range(8):
            send(a, "other", [b"%d" % number])
            eq(consumer.delivery().body, b"%d" % number)
        assert not answers.done()
        eq((answers.result(), count_in_sync("mirrored")), ({"basic.ack"}, 3))


@check
def a_drain_waits_for_the_backlog_of_a_slow_mirror():
    """The backlog takes longer than a drain or a publisher waits for a new leader. Confirms bring new publishes."""
    window, sent, confirmed = 200, 0, 0
    mirror(a, "drained", sync_mode="automatic")
    declare("drained", {})
    with network.slow(c, 2), concurrent.futures.ThreadPoolExecutor(1) as thread, b.visit() as channel:
        channel.rpc("confirm.select")
        send(b, "drained", [BODY] * 2)
        drain = None
        while confirmed < sent or not drain:
            if confirmed < window:
                for sent in range(sent + 1, confirmed + window + 1):
                    channel.publish("", "drained", BODY, PERSISTENT)
            drain = drain or thread.submit(a.tool, "drain", tool="rabbitmq-upgrade")
            answer = channel.wait("basic.ack", "basic.nack", patience=90)
            eq(answer.name, "basic.ack")
            confirmed = answer.delivery_tag
        eq(drain.result()[0], 0)
        eq(channel.count("drained"), sent + 2)
    eq(a.tool("revive", tool="rabbitmq-upgrade")[0], 0)
    eq(count_in_sync("drained"), 3)


@check
def a_majority_confirms_without_the_slow_replica():
    for queue, arguments in ("quorum", QUORUM), ("stream", streams.STREAM):
        declare(queue, arguments)
        with network.slow(c, 4):
            eq((burst(queue, 2000), count_in_sync(queue)), ({"basic.ack"}, 2))
        until(lambda: count_in_sync(queue) == 3, "the replica catches up", 60)


@check
def a_replica_that_falls_behind_a_steady_flow_is_left_behind_and_gets_no_leaders():
    queues = [f"steady{number}" for number in range(4)]
    idle = [f"idle{number}" for number in range(6)]
    for queue in queues + idle:
        declare(queue, QUORUM)
    with network.slow(c, 2):
        began = time.monotonic()
        with a.visit() as channel:
            channel.rpc("confirm.select")
            for number in range(1200):  # This is about twice what the link carries, for twelve seconds.
                channel.publish("", queues[number % 4], BODY[:5000], PERSISTENT)
                time.sleep(max(0.0, began + number / 100 - time.monotonic()))
            eq([count_in_sync(queue) for queue in queues], [2] * 4)
            channel.confirms(1200)
        eq(a.tool("drain", tool="rabbitmq-upgrade")[0], 0)
        eq({b.api.get(f"/queues/%2F/{queue}")["leader"] for queue in idle}, {b.name})
    eq(a.tool("revive", tool="rabbitmq-upgrade")[0], 0)
    for queue in queues + idle:
        a.api.delete(f"/queues/%2F/{queue}")


@check
def a_publisher_to_a_third_node_does_not_wait():
    b.declare("near")
    c.declare("far")
    send(a, "near", [b"first"])
    with concurrent.futures.ThreadPoolExecutor(1) as thread, network.slow(c, 1):
        channel = a.connect().channel()  # Its close would wait behind the burst.
        answers = thread.submit(burst, "far", 1000)
        until(lambda: c.api.get("/queues/%2F/far")["messages"] > 20, "a full link")
        channel.rpc("confirm.select")
        for number in range(1, 101):
            channel.publish("", "near", "small", PERSISTENT)
            channel.confirms(1, first=number)
        assert not answers.done()


@check
def publishes_wait_without_a_nack_while_the_majority_catches_up():
    declare("needed", QUORUM)
    with network.slow(c, 8):
        eq((burst("needed", 1300), count_in_sync("needed")), ({"basic.ack"}, 2))
        b.kill()
        eq(burst("needed", 5), {"basic.ack"})


main()
