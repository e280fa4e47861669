# SPDX-License-Identifier: Apache-2.0
"""The rows of bench/growth for what a client of AMQP 0-9-1 can make large."""
from collections.abc import Callable
from functools import partial
from typing import Any

from growth_node import Amqp, Node, Row, method, publish

Table = dict[str, Any]


def declare(c: Amqp, n: int, **flags: Any) -> None:
    c.run(method("queue.declare", queue=f"q{i}", **flags) for i in range(n))


def queues(node: Node, n: int, **flags: Any) -> None:
    c = node.amqp()
    with node.phase("add"):
        declare(c, n, **flags)
    with node.phase("find"):
        declare(c, n, passive=True)
    with node.phase("remove"):
        c.run(method("queue.delete", queue=f"q{i}") for i in range(n))


def exclusive_queues(node: Node, n: int) -> None:
    c = node.amqp()
    with node.phase("add"):
        declare(c, n, exclusive=True)
    with node.phase("find"):
        c.run(publish("", f"q{i}") for i in range(n))
    with node.phase("drop"):
        c.close()


def generated_queues(node: Node, n: int) -> None:
    """A cluster shares these without etcd. The messages come through the other node."""
    publisher, c = node.add_node(), node.amqp()

    def declare_and_bind() -> list[str]:
        answers = c.ask([method("queue.declare", exclusive=True)] * n, "queue.declare-ok", n)
        names = [answer[1 : 1 + answer[0]].decode() for answer in answers]
        c.run(method("queue.bind", queue=name, exchange="amq.direct", routing_key=name) for name in names)
        return names

    with node.phase("add"):
        names = declare_and_bind()
    with node.phase("find"):
        publisher.run(publish("amq.direct", name) for name in names)
    c.ask([method("basic.get", queue=names[-1], no_ack=True)], "basic.get-ok")
    with node.phase("remove"):
        c.run(method("queue.delete", queue=name) for name in names)
    declare_and_bind()
    with node.phase("drop"):
        c.close()


def vhost_contents(node: Node, n: int) -> None:
    node.api("PUT", "/vhosts/v", {})
    c = node.amqp("v")
    with node.phase("add"):
        declare(c, n)
        c.run(method("queue.bind", queue=f"q{i}", exchange="amq.direct", routing_key=f"k{i}") for i in range(n))
    with node.phase("find"):
        node.api("GET", "/queues/v?page=1&page_size=100")
    c.close()
    with node.phase("drop"):
        node.api("DELETE", "/vhosts/v")


def exchanges(node: Node, n: int, kind: str) -> None:
    c = node.amqp()
    with node.phase("add"):
        c.run(method("exchange.declare", exchange=f"x{i}", type=kind) for i in range(n))
    with node.phase("find"):
        c.run(publish(f"x{i % n}", "") for i in range(2 * n))
    with node.phase("remove"):
        c.run(method("exchange.delete", exchange=f"x{i}") for i in range(n))


def bindings(node: Node, n: int, kind: str, binding: Callable[[int], Table], messages: Callable[[int], int]) -> None:
    """Binding `i` leads to queue `i` unless it says something else. Message `i` has its key and its headers."""
    c = node.amqp()
    all_bindings: list[Table] = [{"queue": f"q{i}", "exchange": "x", **binding(i)} for i in range(n)]
    declare(c, n)
    c.run([method("exchange.declare", exchange="x", type=kind)])
    with node.phase("add"):
        c.run(method("queue.bind", **each) for each in all_bindings)
    with node.phase("find"):
        some = all_bindings[: messages(n)]
        c.run(publish("x", each.get("routing_key", ""), headers=each.get("arguments")) for each in some)
    with node.phase("remove"):
        c.run(method("queue.unbind", **each) for each in all_bindings)
    c.run(method("queue.bind", **each) for each in all_bindings)
    with node.phase("drop"):
        c.run([method("exchange.delete", exchange="x")])


def bindings_row(
    kind: str, binding: Callable[[int], Table], messages: Callable[[int], int] = lambda n: n, size: int = 10_000
) -> Row:
    return Row(f"bindings of one `{kind}` exchange", size, lambda node, n: bindings(node, n, kind, binding, messages))


def jms_selector(i: int) -> Table:
    """The arguments are also the headers of a message, and `id` makes that match."""
    return {"arguments": {"rjms_erlang_selector": f"{{'=',{{'ident',<<\"id\">>}},{i}}}.", "id": i}}


def bindings_to_one(node: Node, n: int, to: str) -> None:
    c = node.amqp()
    ends = {"queue": "q0", "exchange": "amq.topic"} if to == "queue" else {"destination": "x", "source": "amq.topic"}
    binds = [method(f"{to}.bind", 1, **ends, routing_key=f"a.{i}.*") for i in range(n)]
    declare(c, 1)
    c.run([method("exchange.declare", exchange="x", type="fanout")])
    with node.phase("add"):
        c.run(binds)
    with node.phase("find"):
        c.run(publish("amq.topic", f"a.{i}.b") for i in range(n))
    with node.phase("remove"):
        c.run(method(f"{to}.unbind", 1, **ends, routing_key=f"a.{i}.*") for i in range(n))
    c.run(binds)
    with node.phase("drop"):
        c.run([method("queue.delete", queue="q0"), method("exchange.delete", exchange="x")])


def connections(node: Node, n: int) -> None:
    with node.phase("add"):
        everyone = [node.amqp() for _ in range(n)]
    with node.phase("find"):
        for c in everyone:
            c.run([publish("", "nowhere")])
    with node.phase("remove"):
        for c in everyone:
            c.close()


def channels(node: Node, n: int) -> None:
    c = node.amqp()
    opens = [method("channel.open", i + 2) for i in range(n)]
    with node.phase("add"):
        c.ask(opens, "channel.open-ok", n)
    with node.phase("find"):
        for i in range(n):  # each publish is a read of its own
            c.run([publish("", "nowhere", i + 2)])
    with node.phase("remove"):
        c.ask((method("channel.close", i + 2) for i in range(n)), "channel.close-ok", n)
    c.ask(opens, "channel.open-ok", n)
    with node.phase("drop"):
        c.close()


def consumers(node: Node, n: int, are_spread: bool, arguments: Callable[[int], Table] = lambda _: {}) -> None:
    c = node.amqp()
    names = [f"q{i if are_spread else 0}" for i in range(n)]
    starts = [
        method("basic.consume", queue=name, consumer_tag=f"c{i}", no_ack=True, arguments=arguments(i))
        for i, name in enumerate(names)
    ]
    declare(c, n if are_spread else 1)
    with node.phase("add"):
        c.run(starts)
    with node.phase("find"):
        c.ask((publish("", name) for name in names), "basic.deliver", n)
    with node.phase("remove"):
        c.run(method("basic.cancel", consumer_tag=f"c{i}") for i in reversed(range(n)))
    c.run(starts)
    with node.phase("drop"):
        c.close()


def messages(node: Node, n: int, arguments: Table, properties: Callable[[int], Table] = lambda _: {}) -> None:
    c = node.amqp()
    fill = [publish("", "q0", **properties(i)) for i in range(n)]
    declare(c, 1, durable=True, arguments=arguments)
    with node.phase("add"):
        c.run(fill)
    with node.phase("find"):
        c.ask([method("basic.consume", queue="q0", consumer_tag="c")], "basic.deliver", n)
    c.run([method("basic.cancel", consumer_tag="c")])
    with node.phase("remove"):  # every second one goes back, from the newest to the oldest
        c.run(method("basic.reject", delivery_tag=tag, requeue=tag % 2 == 0) for tag in range(n, 0, -1))
    with node.phase("drop"):
        c.run([method("queue.purge", queue="q0")])


def delayed_messages(node: Node, n: int) -> None:
    c = node.amqp()
    c.run([method("exchange.declare", exchange="x", type="x-delayed-message", arguments={"x-delayed-type": "direct"})])
    with node.phase("add"):
        c.run(publish("x", "", headers={"x-delay": 10**7 + i * 7919 % 10**6}) for i in range(n))
    with node.phase("drop"):
        c.run([method("exchange.delete", exchange="x")])


def exchange_keys(node: Node, n: int) -> None:
    c = node.amqp()
    keys = [publish("x", "", headers={"x-deduplication-header": str(i)}) for i in range(2 * n)]
    c.run([method("exchange.declare", exchange="x", type="x-message-deduplication", arguments={"x-cache-size": n})])
    for phase in ("add", "find"):
        with node.phase(phase):
            c.run(keys[:n])
    with node.phase("remove"):  # each new key takes the place of an old one
        c.run(keys[n:])
    with node.phase("drop"):
        c.run([method("exchange.delete", exchange="x")])


def transaction(node: Node, n: int) -> None:
    c = node.amqp()
    declare(c, 1)
    c.run([method("tx.select")])
    with node.phase("add"):
        c.run(publish("", "q0") for _ in range(n))
    with node.phase("drop"):
        c.run([method("tx.commit")])


def messages_row(title: str, arguments: Table, properties: Callable[[int], Table] = lambda _: {}) -> Row:
    return Row(title, 10_000, lambda node, n: messages(node, n, arguments, properties))


ROWS = {
    "queues": Row("queues", 10_000, queues),
    "durable-queues": Row("durable queues", 1000, partial(queues, durable=True)),
    "exclusive-queues": Row("exclusive queues of a connection", 10_000, exclusive_queues),
    "generated-queues": Row("the same with generated names and a binding, on two nodes", 1000, generated_queues),
    "vhost-contents": Row("bound queues of a vhost", 10_000, vhost_contents),
    "exchanges": Row("exchanges", 10_000, partial(exchanges, kind="direct")),
    "history-exchanges": Row("`x-recent-history` exchanges", 1000, partial(exchanges, kind="x-recent-history")),
    "direct": bindings_row("direct", lambda i: {"routing_key": f"k{i}"}),
    "fanout": bindings_row("fanout", lambda _: {}, lambda _: 1),
    "topic": bindings_row("topic", lambda i: {"routing_key": f"a.{i}.#"}),
    "headers": bindings_row("headers", lambda i: {"arguments": {"id": i}}),
    "consistent-hash": bindings_row("x-consistent-hash", lambda i: {"routing_key": str(i % 7 + 1)}, lambda _: 100),
    "modulus-hash": bindings_row("x-modulus-hash", lambda i: {"routing_key": f"k{i}"}),
    "random": bindings_row("x-random", lambda _: {}),
    "jms-topic": bindings_row("x-jms-topic", jms_selector, lambda _: 100, 2000),
    "weights": bindings_row("x-consistent-hash", lambda i: {"queue": "q0", "routing_key": str(i + 1)}, size=1000)
    ._replace(title="weights of one queue in an `x-consistent-hash` exchange"),
    "queue-bindings": Row("bindings to one queue", 10_000, partial(bindings_to_one, to="queue")),
    "exchange-bindings": Row("bindings to one exchange", 10_000, partial(bindings_to_one, to="exchange")),
    "connections": Row("connections", 200, connections),
    "channels": Row("channels of a connection", 1000, channels),
    "consumers": Row("consumers of a channel, each of its own queue", 2000, partial(consumers, are_spread=True), 2),
    "queue-consumers": Row("consumers of one queue", 2000, partial(consumers, are_spread=False)),
    "consumer-priorities": Row(
        "consumer priorities of one queue",
        2000,
        partial(consumers, are_spread=False, arguments=lambda i: {"x-priority": -i}),
    ),
    "messages": messages_row("ready and unacknowledged messages", {}),
    "quorum-messages": messages_row("the same in a quorum queue", {"x-queue-type": "quorum"}),
    "expirations": messages_row("messages that expire", {}, lambda i: {"expiration": str(10**7 + i * 7919 % 10**6)}),
    "deduplication": messages_row(
        "deduplication keys",
        {"x-message-deduplication": True},
        lambda i: {"headers": {"x-deduplication-header": str(i)}},
    ),
    "exchange-keys": Row("keys of an `x-message-deduplication` exchange", 10_000, exchange_keys),
    "message-groups": messages_row(
        "message groups", {"x-message-group": "group"}, lambda i: {"headers": {"group": str(i)}}
    ),
    "delayed": Row("delayed messages", 10_000, delayed_messages),
    "transaction": Row("publishes of a transaction", 10_000, transaction),
}
