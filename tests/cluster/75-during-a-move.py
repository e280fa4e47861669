# SPDX-License-Identifier: Apache-2.0
# Requests that arrive during a planned move of a leader have the same effect as at any other time.
# timeout: 180
import concurrent.futures
import itertools

from cluster import Node
from harness import check, eq, main, unique, until
from management import Api
from replicated import QUORUM, empty, fill, in_sync, mirror, numbers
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


@check
def jobs_and_moves_wait_for_each_other():
    for name in "source", "target":
        a.declare(name, QUORUM)
        await_replicas(name)
    api = Api(c.http_port())
    for node in b, c, a:
        fill(a, "source", numbers(0, 10))
        move = begin_move("source", node)
        eq(len(api.get("/queues/%2F/source/browse")["messages"]), 10)
        job = api.post("/queues/%2F/source/jobs", {"action": "move", "destination": "target", "rate": 20}, 201)
        until(lambda: api.get(f"/jobs/{job['id']}")["state"] != "running", "the end of the job")
        eq([message.body for message in empty(a, "target")], numbers(0, 10))
        eq(move.result(), 204)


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


def move_round(name):
    for node in b, c, a:
        eq(begin_move(name, node).result() // 100, 2)


@check
def the_members_of_a_group_keep_their_turn_and_their_order():
    writer = servers[0].client()
    await_replicas(stream := writer.declare(writer.create()))
    members = [server.client() for server in reversed(servers)]
    for member in members:
        member.join(stream)
    for number, active in enumerate(members):
        active.turn(True, number)
        move_round(stream)
        writer.publish([b"%d" % number])
        eq(active.take(1), [b"%d" % number])
        for member in members:
            member.quiet(stream)
        active.unsubscribe()


@check
def a_new_leader_waits_for_the_answer_of_a_member_whose_turn_ends():
    first, second = servers[1].client(), servers[2].client()
    name = servers[0].client().create_super_stream("01", queue_leader_locator="client-local")
    await_replicas(stream := f"{name}-1")
    begin_move(stream, a).result()
    first.join(stream, super_stream=name)
    first.turn(True)
    second.join(stream, super_stream=name)
    move_round(stream)
    second.quiet(stream)
    first.turn(False)
    second.turn(True)
    first.quiet(stream)


@check
def only_messages_that_were_delivered_get_the_redelivered_flag():
    a.declare(name := unique(), QUORUM)
    await_replicas(name)
    fill(a, name, numbers(0, 300))
    with a.visit() as channel:  # The leader announces more deliveries than this consumer takes.
        channel.rpc("basic.qos", prefetch_count=100)
        channel.consume(name)
        channel.deliveries(100)
    move_round(name)
    eq([delivery.redelivered for delivery in empty(b, name)], [True] * 100 + [False] * 200)


@check
def a_move_that_directly_follows_another_redelivers_nothing():
    a.declare(name := unique(), QUORUM)
    await_replicas(name)
    fill(a, name, numbers(0, 30))
    channels = [node.connect().channel() for node in nodes]
    for channel in channels:
        channel.rpc("basic.qos", prefetch_count=10)
        channel.consume(name)
        channel.deliveries(10)

    def compete(node):
        while sum(each.log().count(b"leads the queue now queue='%s'" % name.encode()) for each in nodes) < 12:
            begin_move(name, node).result()

    list(pool.map(compete, nodes))
    for node, channel in zip(nodes, channels):
        assert b"has not told a queue's new leader in time" not in node.log()
        channel.quiet(name)


def reject_during_moves(source, target, is_transactional):
    """Both queues move at once, as in a drain. Returns how many messages were rejected."""
    channel, count = c.connect().channel(), 0
    channel.consume(source)
    channel.deliveries(600)
    if is_transactional:
        channel.rpc("tx.select")
    for node in b, c, a:
        moves = [begin_move(name, node) for name in (target, source)]
        for _ in range(200):
            channel.send("basic.reject", delivery_tag=(count := count + 1), requeue=False)
            if is_transactional:
                channel.rpc("tx.commit")
            if not concurrent.futures.wait(moves, timeout=0.002).not_done:
                break
        eq([move.result() // 100 for move in moves], [2, 2])
    channel.quiet(source)
    return count


@check
def each_rejected_message_is_dead_lettered_once():
    safely = {**QUORUM, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}
    for (prefix, arguments), is_transactional in itertools.product([("q", safely), ("ha", {})], [False, True]):
        a.declare(target := unique(), QUORUM)
        route = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target}
        a.declare(source := unique(prefix), arguments | route)
        await_replicas(source)
        await_replicas(target)
        fill(a, source, numbers(0, 600))
        count = reject_during_moves(source, target, is_transactional)
        with a.visit() as channel:
            until(lambda: channel.count(target) >= count, "the dead letters")
        eq(sorted(int(letter.body) for letter in empty(a, target)), list(range(count)), source)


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
