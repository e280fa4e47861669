# SPDX-License-Identifier: Apache-2.0
# Consumers that do not read hold up only their own vhost, if that has max-bytes. timeout: 240
import socket

from harness import SANITIZED, check, eq, main, skip, until
from mqtt_brokers import MqttNode
from replicated import QUORUM
from tenants import KIB, MIB, PERSISTENT, Tenant, offer, resume

if SANITIZED:
    skip("a sanitizer takes the memory that these checks count on")

nodes = a, b = [MqttNode("vm_memory_high_watermark.absolute = 256MiB", name) for name in "ab"]
b.join(a)
tenant, bystander = Tenant(a, 4096 * MIB), Tenant(a, None)
CROWD = 48


def fill(queue, count, size):
    channel = tenant.channel()
    for number in range(count):
        channel.publish("", queue, bytes(size), PERSISTENT)
        channel.confirms(1, number + 1)
    channel.c.end()


def consumer(node, queue, arguments=None):
    channel = tenant.channel(None, node)
    channel.c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)
    channel.rpc("basic.qos", prefetch_count=10_000)
    channel.consume(queue, arguments=arguments or {})
    return channel


def others_are_served(node):
    until(lambda: tenant.usage(node)["limit_reached"], "the vhost to stall")
    channel = bystander.channel(node=node)
    channel.consume(queue := bystander.queue(), no_ack=True)
    publisher = bystander.channel(node=node)
    for _ in range(20):
        eq(offer(publisher, "", queue, bytes(MIB)), "ack")
        channel.delivery()
    eq([each["mem_alarm"] for each in a.api.get("/nodes")], [False, False])


def crowd_stalls(arguments, count, size, start=None, crowded_nodes=nodes):
    """The queue is on node a. Once the crowd has gone, a consumer that came during the pause gets every message."""
    fill(queue := tenant.queue(arguments), count, size)
    for node in crowded_nodes:
        crowd = [consumer(node, queue, start) for _ in range(CROWD)]
        try:
            others_are_served(node)
            late = consumer(node, queue, start)
        finally:
            for channel in crowd:
                channel.c.sock.close()
        for _ in range(count):
            eq(len(late.delivery().body), size)
        late.c.end()
    a.api.delete(f"/queues/{tenant.name}/{queue}")


@check
def large_messages():
    crowd_stalls({}, CROWD, 8 * MIB)


@check
def smaller_messages_of_a_quorum_queue():
    """Only the window of remote consumers lets so few of them hold that much."""
    crowd_stalls({**QUORUM, "x-quorum-initial-group-size": 1}, 2500, 200 * KIB, crowded_nodes=[b])


@check
def a_queue_with_message_groups():
    crowd_stalls({"x-message-group": "group"}, CROWD, 8 * MIB)


@check
def a_stream():
    crowd_stalls({"x-queue-type": "stream"}, 4, 8 * MIB, {"x-stream-offset": "first"})


@check
def a_stall_ends_with_its_node():
    fill(queue := tenant.queue(), 20, 12 * MIB)
    crowd = [consumer(b, queue) for _ in range(20)]
    others_are_served(b)
    eq(offer(publisher := tenant.channel(), "", queue, b"last"), "blocked")
    late = consumer(a, queue)
    b.crash()
    resume(publisher)
    eq(len(late.deliveries(21)), 21)
    for channel in *crowd, late:
        channel.c.sock.close()


@check
def the_nodes_stop():
    eq([node.stop() for node in nodes], [[], []])


main()
