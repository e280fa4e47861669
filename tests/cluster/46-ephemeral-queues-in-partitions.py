# SPDX-License-Identifier: Apache-2.0
# Two nodes that cannot reach each other learn of each other's exclusive queues through etcd or a third node.
# timeout: 300
from harness import check, eq, main, unique, until
from hosts import Network, run

network = Network()
# The first node leads etcd until the last check restarts it.
b, a, c = network.cluster("bac")
firewalls = []


def subscribe():
    channel = a.connect().channel()
    channel.bind(channel.queue(), exchange := channel.exchange(unique("x"), "fanout"))
    return channel, exchange


def answer_on_c(exchange):
    with c.visit() as channel:
        channel.exchange(exchange, passive=True)
        channel.rpc("confirm.select")
        channel.publish(exchange, mandatory=True)
        return channel.wait("basic.return", "basic.ack", "basic.nack").name


def is_linked(node, other):
    """Each of two nodes opens a link of its own, at its own time."""
    lines = [line for line in node.log().decode().splitlines() if f"available here node='{other.name}'" in line]
    return bool(lines) and "remote node is linked" in lines[-1]


def refuse_connections(one, other):
    """Waits until both have lost their links. Returns the name of the firewall's table."""
    until(lambda: is_linked(one, other) and is_linked(other, one), "both links", 60)
    table = f"ip {unique('refusal').replace('-', '_')}"
    hosts = f"{{ {one.address}, {other.address} }}"
    rule = f"ip saddr {hosts} ip daddr {hosts} meta l4proto tcp reject with tcp reset"
    chain = f"chain forward {{ type filter hook forward priority -1; {rule}; }}"
    run("nft", "-f", "-", script=f"table {table} {{ {chain}; }}")
    until(lambda: not is_linked(one, other) and not is_linked(other, one), "the end of both links", 60)
    return table


@check
def a_queue_that_ends_meanwhile_ends_there_too():
    channel, exchange = subscribe()
    eq(answer_on_c(exchange), "basic.ack")
    network.cut([a], [c])
    channel.c.end()
    until(lambda: c.ctl("-s", "list_bindings", "source_name").split() == [], "the end of the binding", 60)
    eq(answer_on_c(exchange), "basic.return")
    network.heal()
    channel, exchange = subscribe()
    until(lambda: answer_on_c(exchange) == "basic.ack", "the link", 60)
    channel.c.end()


@check
def a_firewall_that_refuses_is_not_taken_for_a_stopped_node():
    firewalls.append(refuse_connections(a, c))
    _, exchange = subscribe()
    until(lambda: answer_on_c(exchange) == "basic.nack", "the binding on the other node", 60)


@check
def a_node_that_was_taken_for_stopped_learns_the_queue_from_a_third_one():
    since = len(b.log())
    firewall = refuse_connections(b, c)
    until(lambda: b.log()[since:].count(b"inter-node connection closed") >= 2, "the end of both directions", 60)
    _, exchange = subscribe()
    run("nft", f"delete table {firewall}")
    until(lambda: exchange in c.ctl("-s", "list_bindings", "source_name").split(), "the binding on the other node", 60)
    eq(answer_on_c(exchange), "basic.nack")


@check
def a_node_that_starts_without_reaching_the_home_refuses_messages_for_its_queue():
    for firewall in firewalls:
        run("nft", f"delete table {firewall}")
    _, exchange = subscribe()
    until(lambda: answer_on_c(exchange) == "basic.ack", "the link", 60)
    channel, exchange = subscribe()
    network.cut([a], [b, c])
    # Each of the two starts again, so that the second gets the queue from a node that has only a copy itself.
    for node in c, b, c:
        node.kill()
        node.start()
        eq(answer_on_c(exchange), "basic.nack")
    network.heal()
    until(lambda: answer_on_c(exchange) == "basic.ack", "the link", 60)
    channel.c.end()
    until(lambda: answer_on_c(exchange) == "basic.return", "the end of the queue", 60)


main()
