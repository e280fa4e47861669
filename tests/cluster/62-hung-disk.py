# SPDX-License-Identifier: Apache-2.0
# The disk of a leader hangs: its queues move, the node says so, and a drain that cannot move them fails.
# timeout: 200
import contextlib

import streams
from harness import check, eq, main, until
from management import Api
from replicated import QUORUM, fill, listed, mirror, send, three_nodes, tool
from slow_disk import hung_disk

a, b, c = nodes = three_nodes("--management-port=0")
mirror(a, "mirrored", sync_mode="automatic")
QUEUES = {"quorum": QUORUM, "stream": streams.STREAM, "mirrored": {}, "idle": QUORUM}


def leader_of(name):
    return listed(b, "leader")[name]["leader"]


def health(node, name):
    return Api(node.http_port()).send("GET", f"/health/checks/{name}")[0]


@check
def an_acknowledgement_on_another_node_confirms_nothing():
    a.declare("plain")
    with a.visit() as publisher, b.visit() as consumer:
        publisher.rpc("confirm.select")
        consumer.consume("plain")
        with hung_disk(a):
            publisher.publish("", "plain", "job", {"delivery_mode": 2})
            consumer.ack(consumer.delivery().delivery_tag)
            for channel in consumer, publisher:
                channel.rpc("queue.declare", queue="plain", passive=True)
            publisher.quiet()
        publisher.confirms(1)


@check
def the_leaders_disk_confirms_nothing_for_a_quorum_queue_with_a_consumer():
    a.declare("replicated", QUORUM)
    a.publish("replicated", "the replicas are in sync")
    with a.visit() as publisher, a.visit() as consumer:
        exchange = publisher.exchange("both", "fanout")
        for queue in "plain", "replicated":
            publisher.bind(queue, exchange)
        publisher.rpc("confirm.select")
        consumer.consume("replicated")
        consumer.delivery()
        with hung_disk(b), hung_disk(c):
            publisher.publish(exchange, "", "both", {"delivery_mode": 2})
            publisher.publish("", "plain", "behind it", {"delivery_mode": 2})
            confirm = publisher.wait("basic.ack")
            eq((confirm.delivery_tag, confirm.multiple), (2, False))
        publisher.confirms(1)
        for queue in "plain", "replicated":
            publisher.rpc("queue.delete", queue=queue)


@check
def queues_leave_a_disk_that_hangs():
    for name, arguments in QUEUES.items():
        a.declare(name, arguments)
        fill(a, name, [b"m"])
    until(lambda: a.tool("check_if_node_is_mirror_sync_critical", tool="rabbitmq-queues")[0] == 0, "mirrors in sync")
    with hung_disk(a):
        for name in ("quorum", "stream", "mirrored"):
            send(b, name, [b"m"])
        until(lambda: leader_of("idle") in (b.name, c.name), "the move of the idle queue", 30)
        a.await_log("has not finished a write")
        assert f"path={a.data}".encode() in a.log()
        for name in "local-alarms", "alarms", "is-in-service":
            until(lambda: health(a, name) == 503, f"the failure of {name}")
        assert "Unresponsive disk alarm" in "".join(a.tool("check_local_alarms", tool="rabbitmq-diagnostics")[1:])
    until(lambda: health(a, "local-alarms") == 200, "a working disk")
    a.await_log("answers again")


@check
def a_drain_moves_a_queue_off_such_a_disk_or_fails():
    def is_led_by_a():
        return b.tool("transfer_leadership", "quorum", a.name, tool="rabbitmq-queues")[0] == 0

    until(is_led_by_a, "the return of the queue", 60)
    send(b, "quorum", [b"m"])
    with contextlib.ExitStack() as leader_hangs:
        # The followers hang first, or the queue might move before they do.
        with hung_disk(b), hung_disk(c):
            leader_hangs.enter_context(hung_disk(a))
            connection = a.connect()
            connection.channel().publish("", "quorum", b"waits for all three disks", {"delivery_mode": 2})
            until(lambda: health(a, "local-alarms") == 503, "a hung disk", 30)
            assert "still leads" in tool(a, "upgrade", "drain", code=69)
        until(lambda: a.tool("drain", tool="rabbitmq-upgrade")[0] == 0, "a drain that works", 60)
        until(lambda: leader_of("quorum") in (b.name, c.name), "another leader")
        send(b, "quorum", [b"m"])


@check
def all_nodes_stop_cleanly():
    for node in nodes:
        eq(node.stop(), [])


main()
