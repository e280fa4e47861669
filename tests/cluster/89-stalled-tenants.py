# SPDX-License-Identifier: Apache-2.0
# Consumers that do not read hold up only their own vhost, if that has max-bytes. timeout: 240
import contextlib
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


def fill(key, count, size, exchange=""):
    channel = tenant.channel()
    for number in range(count):
        channel.publish(exchange, key, (b"%d" % number).ljust(size), PERSISTENT)
        channel.confirms(1, number + 1)
    channel.c.end()


def narrow_channel(node):
    channel = tenant.channel(None, node)
    channel.c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)
    return channel


def consumer(node, queue, arguments=None):
    (channel := narrow_channel(node)).rpc("basic.qos", prefetch_count=10_000)
    channel.consume(queue, arguments=arguments or {})
    return channel


def unread_mib():
    """The node also counts the beginning of a large message, of which a socket takes up to 4 MiB."""
    unsent = [each.get("send_pend", 0) for each in a.api.get("/connections")]
    return sum(each + 4 * MIB * (each > 2 * MIB) for each in unsent) // MIB


@contextlib.contextmanager
def stalled(node, sockets):
    """Waits until the clients have stalled their vhost, checks that another vhost is served, and then closes them."""
    try:
        until(lambda: unread_mib() >= 60, "the vhost to stall")
        (channel := bystander.channel(node=node)).consume(queue := bystander.queue(), no_ack=True)
        publisher = bystander.channel(node=node)
        for _ in range(20):
            eq(offer(publisher, "", queue, bytes(MIB)), "ack")
            channel.delivery()
        eq([each["mem_alarm"] for each in a.api.get("/nodes")], [False, False])
        yield
    finally:
        for sock in sockets:
            sock.close()


def crowd_stalls(arguments, count, size, start=None, crowded_nodes=nodes):
    """The queue is on node a. Once the crowd has gone, a consumer that came during the pause gets every message."""
    fill(queue := tenant.queue(arguments), count, size)
    for node in crowded_nodes:
        with stalled(node, [consumer(node, queue, start).c.sock for _ in range(CROWD)]):
            late = consumer(node, queue, start)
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
    crowd_stalls({**QUORUM, "x-quorum-initial-group-size": 1}, 5000, 100 * KIB, crowded_nodes=[b])


@check
def a_queue_with_message_groups():
    crowd_stalls({"x-message-group": "group"}, CROWD, 8 * MIB, crowded_nodes=[b])


@check
def a_stream():
    crowd_stalls({"x-queue-type": "stream"}, 4, 8 * MIB, {"x-stream-offset": "first"})


@check
def a_pause_loses_no_message_of_other_queues():
    fill(jobs := tenant.queue(), CROWD, 7 * MIB)
    publisher = tenant.channel()
    with stalled(a, [consumer(a, jobs).c.sock for _ in range(CROWD)]):
        cases = ({"x-max-length": 100}, {}), ({"x-message-ttl": 600_000}, {}), ({}, {"expiration": "600000"})
        for arguments, properties in cases:
            reader = consumer(a, queue := tenant.queue(arguments))
            publisher.publish("", queue, bytes(MIB), properties)
            eq(len(reader.delivery().body), MIB)
        fill(queue := tenant.queue(), 1, MIB)
        eq(len(reader.get(queue, no_ack=True).body), MIB)
        fill(queue := tenant.queue({"x-expires": 5000}), 1, MIB)
        reader.send("basic.get", queue=queue)
        unused = tenant.queue({"x-expires": 5500})
        until(lambda: unused not in a.ctl("list_queues", "-p", tenant.name), "a later queue to expire")
        assert unread_mib() >= 60, "the stall has ended too early"
    eq(len(reader.wait("basic.get-ok").body), MIB)


@check
def one_message_for_many_remote_queues():
    crowd = []
    for _ in range(CROWD):
        crowd.append(channel := consumer(b, queue := tenant.queue()))
        channel.bind(queue, "amq.fanout", "")
    fill("", 1, 12 * MIB, "amq.fanout")
    with stalled(b, [channel.c.sock for channel in crowd[1:]]):
        pass
    eq(len(crowd[0].delivery().body), 12 * MIB)


@check
def the_next_messages_of_many_paused_queues_leave_memory():
    for arguments in {}, {"x-fair-by": "group"}:
        queues = [tenant.queue(arguments) for _ in range(CROWD)]
        crowd = [consumer(a, queue) for queue in queues]
        for queue in queues:
            fill(queue, 1, 8 * MIB)
        with stalled(a, [channel.c.sock for channel in crowd[:-1]]):
            pass
        eq(len(crowd[-1].delivery().body), 8 * MIB)
        for queue in queues:
            a.api.delete(f"/queues/{tenant.name}/{queue}")


@check
def mqtt_subscribers_block_the_publishers_of_their_vhost():
    login = f"{tenant.name}:guest", "guest"
    crowd = [b.client(login=login).subscribe("news", 0) for _ in range(150)]
    for client in crowd:
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)
        client.file.close()
    publisher = tenant.channel()
    assert "blocked" in (offer(publisher, "amq.topic", "news", bytes(100 * KIB)) for _ in range(1000))
    with stalled(b, [client.socket for client in crowd]):
        pass
    resume(publisher)


@check
def a_stall_by_unread_gets_ends_with_its_node():
    fill(queue := tenant.queue(), 32, 12 * MIB)
    for channel in (crowd := [narrow_channel(b) for _ in range(32)]):
        channel.send("basic.get", queue=queue)
    with stalled(b, [channel.c.sock for channel in crowd]):
        late = consumer(a, queue)
        b.crash()
        for _ in range(32):
            eq(len(late.delivery().body), 12 * MIB)


@check
def the_nodes_stop():
    eq([node.stop() for node in nodes], [[], []])


main()
