# SPDX-License-Identifier: Apache-2.0
# Consumers that do not read take a bounded amount of memory, wherever their queue is. timeout: 240
import socket

from cluster import Node
from harness import SANITIZED, TOKKI, check, eq, main, memory_below, skip, until
from management import Api
from replicated import QUORUM, fill, numbers, tool
from tenants import MIB

if not TOKKI:
    skip("starts TokkiMQ brokers")

nodes = a, b = [Node(name, options=["--shards=2", "--management-port=0"]) for name in "ab"]
b.join(a)
STREAM = {"x-queue-type": "stream"}
FIRST = {"x-stream-offset": "first"}
LARGE = 14 * MIB
CROWD = 44


def narrow_channel(node):
    channel = node.connect().channel()
    channel.c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)
    return channel


def leaves_the_rest_to_another(stalled, queue, at_most):
    """The stalled consumer has the higher priority, so it takes all that it can."""
    stalled.consume(queue, arguments={"x-priority": 1})
    fill(a, queue, [bytes([i]) * MIB for i in range(60)])
    with a.visit() as other:
        other.consume(queue)
        other.deliveries(60 - at_most)
    stalled.ack(stalled.deliveries(60)[-1].delivery_tag, multiple=True)


@check
def a_queue_of_another_shard():
    """The first two queues go to different shards, and an exclusive one keeps the connection where it is."""
    for name in "first", "second":
        a.declare(name)
    (stalled := narrow_channel(a)).queue(exclusive=True)
    for name in "first", "second":
        leaves_the_rest_to_another(stalled, name, 15)


@check
def a_queue_of_another_node():
    for name, arguments, limit in ("classic", {}, 0), ("quorum", QUORUM, 0), ("limited", {}, 100):
        a.declare(name, arguments)
        (stalled := narrow_channel(b)).rpc("basic.qos", prefetch_count=limit, global_=True)
        leaves_the_rest_to_another(stalled, name, 30)


@check
def a_stalled_consumer_goes_on_under_a_new_leader():
    a.declare("moving", QUORUM)
    fill(a, "moving", [number + bytes(MIB) for number in numbers(10, 70)])
    (stalled := narrow_channel(b)).consume("moving")
    seen = {stalled.delivery().body[:2]}
    tool(a, "upgrade", "drain")
    tool(a, "upgrade", "revive")
    while len(seen) < 60:
        seen.add(stalled.delivery().body[:2])
    stalled.c.end()


def used_mib(node):
    return Api(node.http_port()).get(f"/nodes/{node.name}")["mem_used"] // MIB


def crowd_waits(node, queue, arguments, count):
    """Many consumers of `node` stall on large messages of node a. Small messages of the same type pass meanwhile."""
    if SANITIZED:
        skip("a sanitizer takes the memory that this check counts on")
    start = FIRST if arguments is STREAM else {}
    for name, bodies in (queue + "-small", [bytes(1000)] * 100), (queue, [bytes([i]) * LARGE for i in range(count)]):
        a.declare(name, arguments)
        fill(a, name, bodies)
    for each in nodes:
        each.ctl("set_vm_memory_high_watermark", "absolute", "128MiB")
    for channel in (crowd := [narrow_channel(node) for _ in range(CROWD)]):
        channel.rpc("basic.qos", prefetch_count=1)
        channel.consume(queue, arguments=start)
    until(lambda: used_mib(node) > 140, "the memory to fill")
    with a.visit() as bystander:
        bystander.rpc("basic.qos", prefetch_count=1)
        bystander.consume(queue + "-small", arguments=start)
        for _ in range(100):
            bystander.ack(bystander.delivery().delivery_tag)
            memory_below(max(map(used_mib, nodes)), 420, "the memory in MiB")
    for channel in crowd[:-1]:
        channel.c.sock.close()
    eq(len(crowd[-1].delivery().body), LARGE)
    crowd[-1].c.end()
    a.ctl("delete_queue", queue)
    for each in nodes:
        each.ctl("set_vm_memory_high_watermark", "absolute", "4GB")


@check
def a_crowd_on_a_stream():
    crowd_waits(a, "stream", STREAM, 1)


@check
def a_crowd_on_another_node():
    crowd_waits(b, "remote", {}, CROWD)


@check
def a_crowd_on_a_queue():
    crowd_waits(a, "local", {}, CROWD)


@check
def the_nodes_stop():
    eq([node.stop() for node in nodes], [[], []])


main()
