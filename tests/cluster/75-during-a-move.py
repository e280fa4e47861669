# SPDX-License-Identifier: Apache-2.0
# Requests that arrive during a planned move of a leader have the same effect as at any other time.
# timeout: 180
import concurrent.futures
import itertools

from cluster import Node
from harness import check, eq, main, unique, until
from management import Api
from replicated import in_sync, mirror
from stream_client import OK, Server

servers = [Server(broker=Node(letter, starts=False), shards=2) for letter in "abc"]
a, b, c = nodes = [server.broker for server in servers]
b.join(a)
c.join(a)
mirror(a, "ha", sync_mode="automatic")
pool = concurrent.futures.ThreadPoolExecutor(8)


def begin_move(name, node):
    """Returns a future of the HTTP status."""
    api = Api(a.http_port())
    return pool.submit(lambda: api.send("PUT", f"/queues/%2F/{name}/leader", {"node": node.name})[0])


def await_replicas(name):
    until(lambda: in_sync(a, name) == "abc", "all replicas")


def repeat_during_moves(request):
    """Repeats request(client, stream) through each node, while the leader goes round all nodes. A request that begins
    early waits for the whole move, so other round trips come in between."""
    for server in servers:
        client, stream = server.client(), servers[0].client().create()
        await_replicas(stream)
        for node in b, c, a:
            move = begin_move(stream, node)
            while not move.done():
                request(client, stream)
                for _ in range(50):
                    client.metadata(stream)
            eq(move.result() // 100, 2)
        client.drop()


@check
def a_stream_names_a_leader():
    repeat_during_moves(lambda client, stream: eq(client.metadata(stream)[0], OK))


@check
def a_stream_answers_queries():
    repeat_during_moves(lambda client, stream: client.stats(stream))


@check
def a_stream_takes_subscriptions():
    def subscribe(client, stream):
        client.subscribe(stream)
        client.unsubscribe()

    repeat_during_moves(subscribe)


@check
def a_stream_takes_publishers():
    ids = itertools.count(1)

    def publish(client, stream):
        client.declare(stream, name="writer")
        for number in itertools.islice(ids, 2):
            client.publish([b"x"], first_id=number)
        eq(client.sequence(stream, "writer"), number)
        client.ask("delete_publisher", b"\0")

    repeat_during_moves(publish)


def consumed_queue(*channels):
    """An auto-delete queue that node a leads, with a consumer on each channel."""
    with a.visit() as channel:
        name = channel.queue(unique("ha"), exclusive=False, auto_delete=True)
    await_replicas(name)
    for channel in channels:
        channel.consume(name, name)
    return name


def cancel_during_moves(node, stays):
    """Returns each queue's answer to a passive declare that directly follows the cancel. The cancels are spread over
    the stages of the moves by a growing number of round trips."""
    clock, answers = node.connect().channel(), []
    others = [c.connect().channel()] if stays else []
    for round_trips in 0, 2, 8, 32, 128, 512, 1024:
        channel = node.connect().channel()
        name = consumed_queue(channel, *others)
        move = begin_move(name, b)
        for _ in itertools.takewhile(lambda _: not move.done(), range(round_trips)):
            clock.rpc("basic.qos", prefetch_count=1)
        channel.rpc("basic.cancel", consumer_tag=name)
        channel.send("queue.declare", queue=name, passive=True)
        answers.append(channel.wait("queue.declare-ok", "channel.close").name)
        move.result()
    return set(answers)


@check
def an_auto_delete_queue_ends_with_its_last_consumer():
    for node in nodes:
        eq(cancel_during_moves(node, stays=False), {"channel.close"}, node.name)


@check
def an_auto_delete_queue_stays_for_another_consumer():
    eq(cancel_during_moves(a, stays=True), {"queue.declare-ok"})


@check
def the_nodes_stop():
    eq([node.stop() for node in nodes], [[], [], []])


main()
