# SPDX-License-Identifier: Apache-2.0
# Exclusive queues with generated names are shared without etcd, and work like all others. timeout: 240
import signal

from cluster import Node
from harness import check, eq, main, unique, until

a, b, c = nodes = [Node(letter, options=["--shards=2"]) for letter in "abc"]
b.join(a)
c.join(a)


def subscribe(node, exchange="amq.fanout", key=""):
    channel = node.connect().channel()
    channel.bind(queue := channel.queue(), exchange, key)
    return channel, queue


def answer_to_publish(node, exchange, key=""):
    with node.visit() as channel:
        channel.rpc("confirm.select")
        channel.publish(exchange, key, node.name.encode(), mandatory=True)
        if (answer := channel.wait("basic.return", "basic.ack", "basic.nack")).name == "basic.return":
            channel.wait("basic.ack")
        return answer.name


def is_routed(node, exchange, key=""):
    return answer_to_publish(node, exchange, key) != "basic.return"


def reaches(channel, queue, exchange, senders=nodes):
    """There is no waiting: whatever was answered holds on every node."""
    for node in senders:
        assert is_routed(node, exchange), f"{node.name} does not route to {queue}"
        eq(channel.get(queue).body, node.name.encode())


def new_exchange(kind="fanout", **flags):
    with b.visit() as channel:
        channel.exchange(name := unique("x"), kind, **flags)
    return name


def is_gone(exchange):
    return exchange not in c.ctl("-s", "list_exchanges", "name").split()


@check
def every_node_routes_to_it_until_it_is_unbound_or_ends():
    channel, queue = subscribe(a)
    reaches(channel, queue, "amq.fanout")
    assert is_routed(c, "", queue)
    eq([node.queues() for node in nodes], [[queue]] * 3)
    with b.visit() as other:
        other.send("queue.declare", queue=queue, passive=True)
        eq(other.wait("channel.close").reply_code, 405)
    channel.rpc("queue.unbind", queue=queue, exchange="amq.fanout")
    channel.bind(queue, "amq.direct")
    channel.c.end()
    for node in nodes:
        until(lambda: not any(is_routed(node, name) for name in ("amq.fanout", "amq.direct")), "no bindings")
        until(lambda: node.queues() == [], "the end of the queue")


@check
def it_needs_no_answer_from_etcd():
    """On a busy machine a node may be late, and the change then waits for etcd. So this tries several times."""

    def works_while_etcd_is_stopped():
        channel = a.connect().channel()
        for node in nodes:
            node.freeze_etcd()
        try:
            channel.send("queue.declare", exclusive=True)
            queue = channel.wait("queue.declare-ok", patience=1).queue
            channel.send("queue.bind", queue=queue, exchange="amq.fanout")
            channel.wait("queue.bind-ok", patience=1)
            return True
        except TimeoutError:
            return False
        finally:
            for node in nodes:
                node.signal_etcd(signal.SIGCONT)
            channel.c.close()

    until(works_while_etcd_is_stopped, "a declare and a bind without etcd", 60)
    until(lambda: a.queues() == [], "the end of the queues")


@check
def its_binding_keeps_an_exchange_in_use_and_ends_with_it():
    channel, queue = subscribe(a, exchange := new_exchange())
    text = f"PRECONDITION_FAILED - exchange '{exchange}' in vhost '/' in use"
    with c.visit() as other:
        other.refused(406, text, "exchange.delete", exchange=exchange, if_unused=True)
    with c.visit() as other:
        other.rpc("exchange.delete", exchange=exchange)
        other.exchange(exchange, "fanout")
    eq([is_routed(node, exchange) for node in nodes], [False] * 3)
    channel.c.end()


@check
def exchanges_that_act_on_their_bindings_still_do():
    channel, queue = subscribe(a)
    channel.bind(queue, passing := new_exchange(auto_delete=True))
    with a.visit() as publisher:
        publisher.rpc("confirm.select")
        publisher.publish(history := new_exchange("x-recent-history"), body=b"earlier")
        publisher.confirms(1)
    channel.bind(queue, history)
    until(lambda: channel.count(queue) == 1, "the history")
    eq(channel.get(queue).body, b"earlier")
    for exchange in "amq.fanout", passing, history:
        reaches(channel, queue, exchange)
    channel.c.end()
    until(lambda: is_gone(passing), "the end of the auto-delete exchange")
    until(lambda: c.queues() == [], "the end of the queue")


@check
def a_limit_of_queues_counts_them():
    channel, _ = subscribe(a)
    a.ctl("set_vhost_limits", '{"max-queues": 1}')
    with b.visit() as other:
        other.send("queue.declare", exclusive=True)
        eq(other.wait("channel.close").reply_code, 406)
    a.ctl("clear_vhost_limits")
    channel.c.end()


@check
def a_node_that_starts_knows_them_before_its_first_client():
    before = subscribe(a, first := new_exchange())
    c.kill()
    meanwhile = subscribe(b, second := new_exchange())
    c.start()
    reaches(*before, first, [c])
    reaches(*meanwhile, second, [c])
    for channel, _ in before, meanwhile:
        channel.c.end()


@check
def a_frozen_node_finds_what_it_has_missed():
    def is_confirmed(node):
        """On a slow machine the freeze outlasts the links, and messages get a nack until those are back."""
        answer = answer_to_publish(node, exchange)
        assert answer != "basic.return", f"{node.name} does not route to {queue}"
        return answer == "basic.ack"

    exchange = new_exchange()
    c.freeze()
    try:
        channel, queue = subscribe(a, exchange)
    finally:
        c.thaw()
    for node in nodes:
        until(lambda: is_confirmed(node), f"a confirm on {node.name}")
        assert node.name in channel.drain(queue)
    channel.c.end()
    until(lambda: not is_routed(c, exchange), "the end of the binding")


@check
def they_end_when_their_node_stops():
    subscribe(b, exchange := new_exchange())
    eq(b.halt(), [])
    for node in a, c:
        until(lambda: not is_routed(node, exchange), "the end of the binding")
    b.start()


@check
def they_end_when_their_node_starts_again_or_is_forgotten():
    subscribe(b)
    b.kill()
    b.start()
    for node in nodes:
        until(lambda: node.queues() == [], "the end of the queue")
    subscribe(c)
    c.power_off()
    until(lambda: a.nodes()[1] == "ab", "two running nodes")
    a.ctl("forget_cluster_node", c.name)
    for node in a, b:
        until(lambda: node.queues() == [], "the end of the queue")


@check
def without_a_majority_a_bind_is_refused():
    channel, queue = subscribe(a)
    b.power_off()
    channel.send("queue.bind", queue=queue, exchange="amq.direct")
    close = channel.c.wait(0, "connection.close", patience=90)
    eq(close.reply_code, 541)
    assert "no majority" in close.reply_text, close
    eq(a.stop(), [])


main()
