# SPDX-License-Identifier: Apache-2.0
# The stream protocol on three nodes: metadata, readers of replicas, groups, the tools, and a lost leader.
# timeout: 120
import json

from cluster import Node
from harness import *
from replicated import numbers, shows, tool
from stream_client import *

if not TOKKI:
    skip("starts three nodes of TokkiMQ")

servers = a, b, c = [Server(broker=Node(letter, starts=False), shards=2) for letter in "abc"]
for each in b, c:
    each.broker.join(a.broker)


def placed(client, stream, leader, *replicas):
    wanted = OK, ("127.0.0.1", leader.port), sorted(("127.0.0.1", each.port) for each in replicas)
    until(lambda: client.metadata(stream) == wanted, f"metadata {wanted}")


def roles(server, stream):
    return {row["node"][0]: row["role"] for row in json.loads(server.streams("stream_status", stream, "--formatter", "json"))}


@check
def any_node_serves_any_stream():
    stream, writer, reader = a.client().create(initial_cluster_size=1), b.client(), c.client()
    placed(reader, stream, a)
    bodies = [os.urandom(size) for size in [100, 50_000, 700_000] * 4]
    reader.subscribe(writer.declare(stream))
    writer.publish(bodies)
    assert reader.take(12) == bodies
    reader.store(stream, "name", 4)
    eq(reader.stored(stream, "name"), 4)
    eq(reader.ask("resolve_offset", stream, start(("time", 1))).number("HQ"), (4, 0))
    eq([row["node"] for row in a.api().get("/stream/consumers")], [c.broker.name])
    a.client().ask("delete", stream)
    for client in writer, reader:
        client.lost(stream)


@check
def tools_move_replicas_and_leaders():
    client = a.client()
    stream = client.declare(client.create(initial_cluster_size=1))
    c.streams("add_replica", stream, b.broker.name)
    c.streams("grow", c.broker.name, "all")
    placed(client, stream, a, b, c)
    c.streams("restart_stream", stream, "--preferred-leader-node", b.broker.name)
    client.publish([b"it follows the leader"])
    c.streams("delete_replica", stream, a.broker.name)
    placed(client, stream, b, c)
    until(lambda: roles(a, stream) == {"b": "writer", "c": "replica"})
    client.ask("delete", stream)
    for partition in client.partitions(client.create_super_stream("012", "spread", queue_leader_locator="client-local")):
        placed(client, partition, a, b, c)
    rows = json.loads(tool(a.broker, "queues", "rebalance", "stream", "--formatter", "json"))
    eq([row["Number of streams"] for row in rows], [1, 1, 1])
    client.ask("delete_super_stream", "spread")


@check
def the_leaders_of_a_super_stream_are_spread():
    client = a.client()
    partitions = client.partitions(name := client.create_super_stream("012"))
    until(lambda: len({client.metadata(partition)[1] for partition in partitions} - {None}) == 3)
    client.ask("delete_super_stream", name)


@check
def a_named_publisher_loses_and_repeats_nothing_with_its_leader():
    stream, writer, reader = a.client().create(), b.client(), c.client()
    placed(writer, stream, a, b, c)
    first, second = a.client(), b.client()
    for member in first, second:
        member.join(stream, credit=0)
    first.turn(True)
    reader.subscribe(writer.declare(stream, name="writer"))
    writer.publish(numbers(0, 100), first_id=0)
    for i in range(100, 2000, 10):
        writer.send_entries([entry(body) for body in numbers(i, i + 10)], first_id=i)
        if i == 1000:
            a.broker.kill()
    second.lost(stream)
    assert sorted(writer.confirms(1900)) == list(range(100, 2000))
    writer = b.client()
    until(lambda: (found := writer.metadata(stream))[0] == OK and found[1][1] != a.port, "a new leader")
    writer.declare(stream, name="writer")
    writer.publish(numbers(100, 2000), first_id=100)
    assert reader.take(2000) == numbers(0, 2000)
    second.join(stream)
    second.turn(True, 1999)
    eq(second.take(1)[-1], b"1999")
    eq(roles(b, stream)["a"], "down")
    shows(b.broker, stream, members="abc", online="bc")


@check
def the_others_stop_cleanly():
    eq(c.broker.stop() + b.broker.stop(), [])


main()
