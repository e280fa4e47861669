# SPDX-License-Identifier: Apache-2.0
# Open transactions, leases and consumers' own timeouts outlast a planned move and a crash of the leader.
# timeout: 150
import re

import amqp10_client
from harness import check, eq, main, until
from management import Api
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, in_sync, mirror, numbers, three_nodes

a, b, c = three_nodes()
mirror(a, "ha", sync_mode="automatic")
api = Api(b.http_port())


def declare(name, count):
    """Node a leads it, and the other two are in sync."""
    a.declare(name, {} if name.startswith("ha") else QUORUM)
    fill(a, name, numbers(0, count))
    until(lambda: in_sync(a, name) == "abc", f"the replicas of {name}")
    return name


def await_claims(queue):
    """A new leader adds a consumer only when it has taken all claims."""
    session = amqp10_client.session_at(b)
    session.receiver("/queues/" + queue, 0).detach()
    session.peer.close()


def move(queues):
    for queue in queues:
        until(lambda: api.send("PUT", f"/queues/%2F/{queue}/leader", {"node": b.name})[0] == 204, "the move")


def crash(queues):
    a.kill()


def hold(channel, queue, count, **options):
    channel.rpc("basic.qos", prefetch_count=count)
    channel.consume(queue, **options)
    channel.deliveries(count)
    return channel


def transaction(name, node, end):
    """It is open while the leader changes. Like the next one, it yields its queue at that point."""
    channel = hold(node.connect().channel(), queue := declare(name, 4), 2)
    channel.rpc("tx.select")
    channel.ack(1)
    channel.publish("", queue, b"result", PERSISTENT)
    channel.quiet(queue)
    yield queue
    channel.quiet(queue)
    eq(channel.count(queue), 2)
    channel.rpc(end)
    if end == "tx.rollback":
        channel.ack(2)
        channel.rpc("tx.commit")
    eq(channel.delivery().body, b"2")
    channel.quiet(queue)
    channel.c.end()
    eq(bodies(empty(b, queue)), [b"0", b"2", b"3"] if end == "tx.rollback" else [b"1", b"2", b"3", b"result"])


def await_timeout(channel):
    """A new channel makes its worker thread look at the timeouts, and then at all channels of the connection."""

    def is_closed():
        channel.c.channel(99).close()
        return any(method.name == "channel.close" for method in channel.c.methods)

    until(is_closed, "the timeout")
    channel.closed(406, re.compile(".*timed out.*"), ...)


def timeouts(name, node):
    """The queue gets its short timeout last, so that it cannot strike early on a slow machine."""
    queue, connection = declare(name, 4), node.connect()
    helped, patient, leased, unprotected = (connection.channel(number) for number in range(1, 5))

    def ack_in_a_transaction(channel):
        channel.rpc("tx.select")
        channel.ack(1)
        channel.quiet(queue)

    ack_in_a_transaction(hold(helped, queue, 1))
    api.put(f"/queues/%2F/{queue}/lease", {"seconds": 3600})
    ack_in_a_transaction(hold(patient, queue, 1, arguments={"x-consumer-timeout": 3_600_000}))
    hold(leased, queue, 1).rpc("queue.declare", queue="amq.lease.1.3600000", passive=True)
    hold(unprotected, queue, 1)
    yield queue
    definition = {"consumer-timeout": 100, **({"ha-mode": "all"} if name.startswith("ha") else {})}
    api.put(f"/policies/%2F/{name}", {"pattern": f"^{name}$", "definition": definition, "priority": 1})
    await_timeout(unprotected)
    for channel in helped, patient:
        channel.rpc("tx.rollback")
    for _ in range(2):  # The second round outlasts the timeout of a delivery that a rollback has opened again.
        unprotected.consume(queue)
        await_timeout(unprotected)
    for channel in helped, patient, leased:
        channel.quiet(queue)
    connection.end()


def run(change, nodes):
    stories = []
    for kind in "quorum", "ha":
        for node in nodes:
            name = f"{kind}-{change.__name__}-{node.name[0]}"
            stories += [transaction(f"{name}-{end}", node, end) for end in ("tx.commit", "tx.rollback")]
            stories.append(timeouts(name, node))
    queues = [next(story) for story in stories]
    change(queues)
    for queue, story in zip(queues, stories):
        await_claims(queue)
        eq(list(story), [])


@check
def they_outlast_a_move():
    run(move, (a, b, c))


@check
def they_outlast_a_crash():
    run(crash, (b, c))


main()
