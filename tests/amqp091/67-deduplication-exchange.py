# SPDX-License-Identifier: Apache-2.0
# x-message-deduplication as an exchange type: a fanout that takes no x-deduplication-header twice, whoever sends it.
# RabbitMQ has it by the plugin rabbitmq_message_deduplication, which no release brings along.
from harness import *

KIND = "x-message-deduplication"


def declare(ch, size=1000, queues=1, **arguments):
    exchange = ch.exchange(unique("x"), KIND, auto_delete=True, arguments={"x-cache-size": size, **arguments})
    names = [ch.queue() for _ in range(queues)]
    for name in names:
        ch.bind(name, exchange, "any")
    return exchange, names


connection = connect()
try:
    declare(connection.channel())
except Closed:
    skip("this RabbitMQ lacks the plugin")
connection.close()


class Sender:
    """Publishes with confirms: each message is confirmed before the next one."""

    def __init__(self, ch, exchange):
        self.ch, self.exchange, self.sent = ch, exchange, 0
        ch.rpc("confirm.select")

    def put(self, body, value=None, key="", ttl=None, **props):
        headers = {"x-deduplication-header": value, "x-cache-ttl": ttl}
        props["headers"] = {name: what for name, what in headers.items() if what is not None}
        self.ch.publish(self.exchange, key, body, props)
        self.sent += 1
        self.ch.confirms(1, self.sent)


@check
def the_second_one_is_confirmed_and_dropped(ch):
    exchange, queues = declare(ch, queues=3)
    sender = Sender(ch, exchange)
    sender.put("1", "a")
    sender.put("2", "a", key="other")
    sender.put("3", 7)
    sender.put("4", "7")
    for queue in queues:
        eq(ch.drain(queue), ["1", "3", "4"])
    sender.put("5", "a")  # also when the first one is long gone
    eq(ch.count(queues[0]), 0)


@check
def without_the_header_all_go_through(ch):
    exchange, (queue,) = declare(ch)
    sender = Sender(ch, exchange)
    for i in range(5):
        sender.put(str(i))
    eq(ch.drain(queue), list("01234"))


@check
def as_many_keys_as_it_may(ch):
    exchange, (queue,) = declare(ch, size=300)
    sender = Sender(ch, exchange)
    for value in range(600):
        sender.put("x", value)
    ch.drain(queue)
    sender.put("the last one", 599)
    if TOKKI:  # RabbitMQ forgets any, not the oldest
        sender.put("not old enough", 301)
        eq(ch.count(queue), 0)
        sender.put("long gone", 0)
        eq(ch.drain(queue), ["long gone"])


@check
def for_some_time(ch):
    exchange, (queue,) = declare(ch, **{"x-cache-ttl": 60000})
    sender = Sender(ch, exchange)
    sender.put("1", "short", ttl=1)
    sender.put("2", "long")
    threading.Event().wait(0.02)
    sender.put("3", "short")
    sender.put("4", "long")
    sender.put("5", "short")
    eq(ch.drain(queue), ["1", "2", "3"])


@check
def from_many_connections(ch):
    """Each value once, whatever shard its publishers are on; large bodies too."""
    exchange, queues = declare(ch, queues=2)
    connections = [connect() for _ in range(6)]
    senders = [Sender(c.channel(), exchange) for c in connections]
    for i in range(60):
        for sender in senders:
            body = b"%d:" % i + bytes(300_000 if i % 20 == 0 else 10)
            sender.ch.publish(exchange, "", body, {"headers": {"x-deduplication-header": i}})
    for sender in senders:
        sender.ch.confirms(60, 1)
    for queue in queues:
        got = []
        while message := ch.get(queue):
            got.append(int(message.body.split(b":")[0]))
        eq(sorted(got), list(range(60)))
    for other in connections:
        other.close()


@check
def without_confirms(ch, ch2):
    exchange, (queue,) = declare(ch)
    for i in range(100):
        ch2.publish(exchange, "", str(i), {"headers": {"x-deduplication-header": i // 2}})
    until(lambda: ch.count(queue) == 50)
    eq(ch.drain(queue), [str(i) for i in range(0, 100, 2)])


@check
def behind_another_exchange(ch):
    """And beside queues that have their message without it."""
    exchange, (queue,) = declare(ch)
    first, plain = ch.exchange(unique(), "topic", auto_delete=True), ch.queue()
    ch.rpc("exchange.bind", destination=exchange, source=first, routing_key="a.#")
    ch.bind(plain, first, "#")
    sender = Sender(ch, first)
    sender.put("1", "v", key="a.b")
    sender.put("2", "v", key="a.c")
    sender.put("3", "w", key="b")
    eq((ch.drain(queue), ch.drain(plain)), (["1"], ["1", "2", "3"]))


@check
def each_exchange_of_a_chain_remembers(ch):
    second, (queue,) = declare(ch)
    first, third = (ch.exchange(unique("x"), "x-recent-history") for _ in range(2))
    ch.rpc("exchange.bind", source=first, destination=second)
    ch.rpc("exchange.bind", source=second, destination=third)
    sender = Sender(ch, first)
    for body, value in ("a", 1), ("duplicate", 1), ("b", 2):
        sender.put(body, value)
    eq(ch.drain(queue), ["a", "b"])
    late = ch.queue()
    ch.bind(late, third)
    until(lambda: ch.count(late) == 2)
    eq(ch.drain(late), ["a", "b"])
    for name in first, third:
        ch.rpc("exchange.delete", exchange=name)


@check
def a_cycle_gives_a_queue_one_copy(ch):
    (first, (queue,)), (second, _) = declare(ch), declare(ch)
    ch.rpc("exchange.bind", source=first, destination=second)
    ch.rpc("exchange.bind", source=second, destination=first)
    Sender(ch, first).put("without a key")
    eq(ch.drain(queue), ["without a key"])
    ch.rpc("exchange.delete", exchange=first)


@check
def a_mandatory_one_with_nobody_behind(ch):
    exchange = ch.exchange(unique(), KIND, arguments={"x-cache-size": 9})
    ch.publish(exchange, "", "x", {"headers": {"x-deduplication-header": 1}}, mandatory=True)
    eq(ch.wait("basic.return").reply_code, 312)
    ch.rpc("exchange.delete", exchange=exchange)


@only("tokkimq")
def refused_ones_do_not_count(ch):
    """RabbitMQ's plugin remembers them: who tries again gets a confirm for a message that is nowhere."""
    exchange = ch.exchange(unique(), KIND, auto_delete=True, arguments={"x-cache-size": 9})
    queue = ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    ch.bind(queue, exchange)
    sender = Sender(ch, exchange)
    sender.put("1", "a")
    ch.publish(exchange, "", "2", {"headers": {"x-deduplication-header": "b"}})
    eq(ch.wait("basic.nack").delivery_tag, 2)
    sender.sent += 1
    eq(ch.drain(queue), ["1"])
    sender.put("3", "b")
    eq(ch.drain(queue), ["3"])


@only("tokkimq")
def transactions(ch, ch2):
    exchange, (queue,) = declare(ch)
    ch2.rpc("tx.select")
    for i in range(4):
        ch2.publish(exchange, "", str(i), {"headers": {"x-deduplication-header": i // 2}})
    eq(ch.count(queue), 0)
    ch2.rpc("tx.commit")
    until(lambda: ch.count(queue) == 2)


@only("tokkimq")
def arguments_that_are_refused(ch):
    size = "Missing or invalid argument, 'x-cache-size' must be an integer greater than 0"
    for arguments, text in (
        ({}, size),
        ({"x-cache-size": 0}, size),
        ({"x-cache-size": "many"}, size),
        ({"x-cache-size": 1, "x-cache-ttl": -1}, "Invalid argument, 'x-cache-ttl' must be an integer greater than 0"),
        (
            {"x-cache-size": "1", "x-cache-persistence": "tape"},
            "Invalid argument, 'x-cache-persistence' must be either 'disk' or 'memory'",
        ),
    ):
        ch.refused(
            406, "PRECONDITION_FAILED - " + text, "exchange.declare", exchange=unique(), type=KIND, arguments=arguments
        )


@check
def a_refusal_passes_back_through_a_chain(ch):
    chain = [declare(ch, queues=0)[0] for _ in range(5)]
    for source, destination in zip(chain, chain[1:]):
        ch.rpc("exchange.bind", source=source, destination=destination)
    queue = ch.queue(arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    ch.bind(queue, chain[-1])
    sender = Sender(ch, chain[0])
    sender.put("1", "a")
    ch.publish(chain[0], "", "refused", {"headers": {"x-deduplication-header": "b"}})
    ch.wait("basic.nack")
    sender.sent += 1
    eq(ch.drain(queue), ["1"])
    sender.put("2", "b")
    for sender.exchange in chain:
        sender.put("duplicate", "b")
    eq(ch.drain(queue), ["2"])


@check
def paths_that_meet_behind_it_give_a_queue_one_copy(ch):
    (first, (queue,)), (second, _) = declare(ch), declare(ch)
    ch.rpc("exchange.bind", source=first, destination=second)
    ch.bind(queue, second)
    Sender(ch, first).put("1", "a")
    eq(ch.drain(queue), ["1"])


def fanout_to(ch, *destinations):
    front = ch.exchange(unique("x"), "fanout", auto_delete=True)
    for destination in destinations:
        ch.rpc("exchange.bind", source=front, destination=destination)
    return front


@check
def a_queue_that_is_also_reached_around_it_gets_one_copy(ch):
    exchange, (both, behind) = declare(ch, queues=2)
    sender = Sender(ch, fanout_to(ch, exchange))
    ch.bind(both, sender.exchange)
    large = "x" * 600000
    for body, value in ("1", "a"), ("2", "a"), (large, "b"):
        sender.put(body, value, delivery_mode=2)
    eq((ch.drain(both), ch.drain(behind)), (["1", "2", large], ["1", large]))


@check
def a_queue_behind_two_gets_what_either_lets_pass(ch):
    (left, (both, of_left)), (right, (of_right,)) = declare(ch, queues=2), declare(ch)
    ch.bind(both, right)
    front = fanout_to(ch, left, right)
    sender = Sender(ch, front)
    steps = (left, "l"), (right, "r"), (front, "l"), (front, "r"), (front, "new"), (front, "new"), (right, "new")
    for number, (sender.exchange, value) in enumerate(steps):
        sender.put(str(number), value)
    eq(["".join(ch.drain(queue)) for queue in (both, of_left, of_right)], ["01234", "034", "124"])
    for number in range(200):
        ch.publish(front, "", str(number), {"headers": {"x-deduplication-header": number // 2}})
    ch.confirms(200, sender.sent + 1)
    for queue in both, of_left, of_right:
        eq(ch.drain(queue), [str(number) for number in range(0, 200, 2)])


@check
def a_history_remembers_where_paths_meet(ch):
    exchange, (queue,) = declare(ch)
    history = ch.exchange(unique("x"), "x-recent-history", auto_delete=True)
    ch.rpc("exchange.bind", source=exchange, destination=history)
    ch.bind(queue, history)
    Sender(ch, exchange).put("1", "a")
    eq(ch.drain(queue), ["1"])
    ch.bind(queue, late := fanout_to(ch))
    ch.rpc("exchange.bind", source=history, destination=late)
    eq(until(lambda: ch.drain(queue)), ["1"])


@check
def equal_keys_that_enter_a_cycle_at_both_ends_are_confirmed(ch):
    (first, (queue,)), (second, _) = declare(ch), declare(ch)
    ch.rpc("exchange.bind", source=first, destination=second)
    ch.rpc("exchange.bind", source=second, destination=first)
    ch.rpc("confirm.select")
    for key in range(100):
        for exchange in first, second:
            ch.publish(exchange, "", str(key), {"headers": {"x-deduplication-header": key}})
    ch.confirms(200, 1)
    eq(set(ch.drain(queue)), set(map(str, range(100))))
    ch.rpc("exchange.delete", exchange=first)


@check
def a_dead_letter_in_a_cycle_is_remembered(ch):
    history = ch.exchange(unique("x"), "x-recent-history", auto_delete=True)
    queue, watcher, late = ch.queue(arguments={"x-message-ttl": 0, "x-dead-letter-exchange": history}), ch.queue(), ch.queue()
    ch.bind(queue, history)
    ch.bind(watcher, history)
    ch.publish("", queue, "1")
    eq(until(lambda: ch.drain(watcher)), ["1"])
    ch.bind(late, history)
    eq(until(lambda: ch.drain(late)), ["1"])


@check
def a_history_that_is_bound_to_it_is_deduplicated(ch):
    history = ch.exchange(unique("x"), "x-recent-history", auto_delete=True)
    exchange, (queue,) = declare(ch)
    sender = Sender(ch, history)
    for body, value in ("a", 1), ("duplicate", 1), ("b", 2):
        sender.put(body, value)
    ch.rpc("exchange.bind", source=history, destination=exchange)
    until(lambda: ch.count(queue) >= 2)
    eq(ch.drain(queue), ["a", "b"])


@check
def a_cycle_of_dead_letters_ends(ch):
    exchange, (watcher,) = declare(ch)
    queue = ch.queue(arguments={"x-message-ttl": 0, "x-dead-letter-exchange": exchange})
    ch.bind(queue, exchange)
    for body in "123":
        ch.publish("", queue, body)
        eq(until(lambda: ch.get(watcher)).body.decode(), body)


main()
