# SPDX-License-Identifier: Apache-2.0
# x-recent-history: a fanout that gives its last messages to whoever is bound later. A RabbitMQ needs the plugin
# rabbitmq_recent_history_exchange.
from harness import *

KIND = "x-recent-history"


def declare(ch, **arguments):
    return ch.exchange(unique("x"), KIND, arguments=arguments)


connection = connect()
try:
    declare(connection.channel())
except Closed:
    skip("this RabbitMQ lacks the plugin")
connection.close()


def put(ch, exchange, bodies, first=1, **props):
    if first == 1:
        ch.rpc("confirm.select")
    for body in bodies:
        ch.publish(exchange, "key", str(body), props)
    ch.confirms(len(bodies), first)


def wait_for(ch, queue, bodies):
    until(lambda: ch.count(queue) >= len(bodies), f"{len(bodies)} messages")
    eq(ch.drain(queue), [str(body) for body in bodies])


@check
def twenty_messages(ch):
    exchange, before, after = declare(ch), ch.queue(), ch.queue()
    ch.bind(before, exchange)
    put(ch, exchange, range(50))
    ch.bind(after, exchange, "another key")
    wait_for(ch, before, range(50))
    wait_for(ch, after, range(30, 50))
    put(ch, exchange, [50], 51)
    wait_for(ch, after, [50])
    wait_for(ch, before, [50])
    ch.rpc("exchange.delete", exchange=exchange)


@only("tokkimq")
def more_than_are_sent_at_once(ch):
    """RabbitMQ stores the whole history anew for each message, and would need many minutes."""
    exchange, queue = declare(ch, **{"x-recent-history-length": 20_000}), ch.queue()
    put(ch, exchange, range(20_010))
    ch.bind(queue, exchange)
    until(lambda: ch.count(queue) == 20_000)
    eq([ch.get(queue).body for _ in range(3)], [b"10", b"11", b"12"])
    ch.rpc("exchange.delete", exchange=exchange)


@check
def as_many_as_it_is_told(ch):
    exchange, queue = declare(ch, **{"x-recent-history-length": 3}), ch.queue()
    put(ch, exchange, range(10))
    ch.bind(queue, exchange)
    wait_for(ch, queue, [7, 8, 9])
    ch.bind(queue, exchange)  # it is bound already
    ch.bind(queue, exchange, "once more")
    wait_for(ch, queue, [7, 8, 9])
    ch.rpc("exchange.delete", exchange=exchange)


@check
def some_are_not_kept(ch):
    exchange, first, queue = declare(ch), ch.queue(), ch.queue()
    ch.bind(first, exchange)
    put(ch, exchange, [1])
    put(ch, exchange, [2], 2, headers={"x-recent-history-no-store": True})
    put(ch, exchange, [3], 3, headers={"x-recent-history-no-store": False})
    ch.bind(queue, exchange)
    wait_for(ch, queue, [1, 3])
    wait_for(ch, first, [1, 2, 3])
    ch.rpc("exchange.delete", exchange=exchange)


@check
def an_exchange_is_bound(ch):
    exchange, second, queue = declare(ch), ch.exchange(unique(), "direct"), ch.queue()
    ch.bind(queue, second, "key")
    put(ch, exchange, range(5))
    ch.rpc("exchange.bind", destination=second, source=exchange)
    until(lambda: ch.count(queue) == 5)
    eq(sorted(ch.drain(queue)), list("01234"))  # RabbitMQ sends the last one first
    ch.rpc("exchange.delete", exchange=exchange)
    ch.rpc("exchange.delete", exchange=second)


@check
def properties_and_large_bodies(ch):
    exchange, queue = declare(ch), ch.queue()
    ch.rpc("confirm.select")
    for i in range(3):
        ch.publish(exchange, "k", bytes([i]) * 700_000, {"message_id": str(i), "headers": {"n": i}})
    ch.confirms(3)
    ch.bind(queue, exchange)
    until(lambda: ch.count(queue) == 3)
    for i in range(3):
        got = ch.get(queue)
        eq((got.exchange, got.routing_key, got.props["message_id"]), (exchange, "k", str(i)))
        assert got.body == bytes([i]) * 700_000
    ch.rpc("exchange.delete", exchange=exchange)


@only("tokkimq")
def bound_while_others_publish(ch):
    """Each queue gets every message from some one on, and none twice. Messages that are published during the bind may
    come before the history, so the order is broken in one place at most (docs/exchanges.md)."""
    exchange = declare(ch, **{"x-recent-history-length": 5})
    others = [connect().channel() for _ in range(3)]
    for other in others:
        other.rpc("confirm.select")
    queues = []
    for i in range(200):
        for n, other in enumerate(others):
            other.publish(exchange, "", f"{n}:{i}")
        if i % 20 == 10:
            queues.append(ch.queue())
            ch.bind(queues[-1], exchange)
    for other in others:
        other.confirms(200)
    for queue in queues:
        got = [tuple(map(int, body.split(":"))) for body in ch.drain(queue)]
        for n in range(3):
            mine = [i for who, i in got if who == n]
            eq(sorted(mine), list(range(200 - len(mine), 200)), f"{queue} from {n}")
            assert sum(a > b for a, b in zip(mine, mine[1:])) <= 1, f"{queue} from {n}: {mine}"
        assert len(got) >= 5
    for other in others:
        other.c.close()
    ch.rpc("exchange.delete", exchange=exchange)


@check
def a_returned_message_is_remembered(ch):
    exchange, front = declare(ch), ch.exchange(unique(), "fanout")
    ch.rpc("exchange.bind", source=front, destination=exchange)
    ch.rpc("confirm.select")
    for body, to, headers in ("a", exchange, {}), ("b", front, {}), ("c", exchange, {"BCC": ["k"]}):
        ch.publish(to, "", body, {"headers": headers}, mandatory=True)
        eq(ch.wait("basic.return").body, body.encode())
    ch.confirms(3)
    queue = ch.queue()
    ch.bind(queue, exchange)
    ch.consume(queue, no_ack=True)
    eq([delivery.body for delivery in ch.deliveries(3)], [b"a", b"b", b"c"])
    for name in front, exchange:
        ch.rpc("exchange.delete", exchange=name)


@check
def lengths_that_are_refused(ch):
    for value, shown in (0, "0"), (-1, "-1"), ("5", '<<"5">>'), (2.5, "2.5"), (True, "true"), (None, "undefined"):
        ch.refused(
            406,
            f"PRECONDITION_FAILED - Invalid argument {shown}, 'x-recent-history-length' must be a positive integer",
            "exchange.declare",
            exchange=unique(),
            type=KIND,
            arguments={"x-recent-history-length": value},
        )


main()
