# SPDX-License-Identifier: Apache-2.0
# Without etcd what is declared keeps working, and changes fail. A frozen node misses no change. timeout: 200
import signal

from harness import *
from hosts import Network
from traffic import Traffic, declare

PENDING = re.compile("no majority of the cluster's nodes answers node 'rabbit@[ab]'")
hosts = a, b, c = Network().cluster("abc")


def channel(host):
    return host.connect().channel()


def queues(host):
    return sorted(host.ctl("-s", "list_queues", "name").split())


def set_up(ch):
    """What an application does after each connect."""
    ch.bind(ch.queue("kept", durable=True, exclusive=False), ch.exchange("x", durable=True), "key")


@check
def a_frozen_node_knows_what_was_declared_meanwhile():
    """Its clients' requests are the first thing that it finds when it wakes up."""
    waiting = [channel(c) for _ in range(4)]
    c.freeze()
    try:
        declare(a, "kept")
        channel(a).exchange("new")
        for ch in waiting:
            ch.send("exchange.declare", exchange="new", type="direct", passive=True)
    finally:
        c.thaw()
    for ch in waiting:
        ch.wait("exchange.declare-ok")


@check
def a_node_whose_etcd_lags_asks_before_it_answers_404():
    asking, publishing, other = channel(c), channel(c), channel(c)
    publishing.rpc("confirm.select")
    c.freeze_etcd()
    try:
        channel(a).exchange("newer")
        asking.send("exchange.declare", exchange="newer", type="direct", passive=True)
        publishing.publish("newer", "", b"x")
        other.rpc("exchange.declare", exchange="new", type="direct", passive=True)
    finally:
        c.signal_etcd(signal.SIGCONT)
    asking.wait("exchange.declare-ok")
    publishing.confirms(1)


@check
def changes_wait_and_fail_while_messages_flow():
    global doomed_subscriber
    doomed_subscriber = channel(c)
    set_up(channel(a))
    Traffic(["kept"], publishers=hosts, consumers=hosts).finish()  # all links are back after the freeze
    traffic = Traffic([declare(a, "busy")], publishers=hosts, consumers=[b])
    a.api.put("/vhosts/limited")
    a.api.put("/vhost-limits/limited/max-queues", {"value": 2})
    owner = channel(a)
    owner.consume(owner.queue("owned-auto-delete", auto_delete=True))
    owner.queue("owned")
    doomed_subscriber.bind(doomed_subscriber.queue("named-on-c"), "x", "on-c")
    local = {"x-queue-leader-locator": "client-local"}
    doomed_subscriber.bind(doomed_subscriber.queue("shared-on-c", exclusive=False, arguments=local), "x", "shared")
    changes = [
        (channel(a), "queue.declare", {"queue": "late", "durable": True}),
        (channel(a), "queue.declare", {"queue": "late-exclusive", "exclusive": True}),
        (channel(a), "queue.delete", {"queue": declare(a, "doomed")}),
        (channel(b), "queue.delete", {"queue": "doomed"}),
        (channel(a), "queue.bind", {"queue": "kept", "exchange": "x", "routing_key": "new"}),
    ]
    for host in hosts:
        host.freeze_etcd()
    for ch, method, arguments in changes:
        ch.send(method, **arguments)
    owner.c.send("connection.close", reply_code=200, reply_text="bye")
    assert "No majority" in a.api.put("/vhosts/late", status=503)["reason"]
    for ch, method, _ in changes:
        ch.c.closes(541, PENDING, method)
    owner.c.wait(0, "connection.close-ok")
    traffic.finish(undisturbed=True)


@check
def an_application_can_reconnect():
    until(lambda: b"no majority" in b.log(), "the warning")
    set_up(channel(b))
    channel(a).kills(541, PENDING, "queue.declare", queue="refused")
    channel(a).kills(541, PENDING, "queue.declare", queue="doomed", durable=True)
    assert "No majority" in a.tool("add_user", "late", "password")[2]


@check
def subscribers_and_reply_queues_need_no_etcd():
    subscriber, publisher = channel(a), channel(c)
    publisher.rpc("confirm.select")
    subscriber.bind(queue := subscriber.queue(), "x", "news")
    for exchange, key in ("x", "news"), ("", queue):
        publisher.publish(exchange, key, b"during the outage", mandatory=True)
        publisher.wait("basic.ack")
        eq(subscriber.get(queue).body, b"during the outage")
    subscriber.rpc("queue.unbind", queue=queue, exchange="x", routing_key="news")
    publisher.publish("x", "news", b"unbound", mandatory=True)
    publisher.wait("basic.return")
    subscriber.rpc("queue.delete", queue=queue)
    publisher.publish("", queue, b"deleted", mandatory=True)
    publisher.wait("basic.return")


@check
def a_tenant_gets_reply_queues_up_to_its_limit():
    tenants = [host.connect(vhost="limited").channel() for host in hosts]
    for tenant in tenants[:2]:
        tenant.queue()
    tenants[2].refused(406, re.compile("queue limit"), "queue.declare", queue="", exclusive=True)


@check
def the_exclusive_queues_of_a_dead_node_stop_failing_publishes():
    def answer(key):
        publisher.publish("x", key, b"news")
        return publisher.wait("basic.ack", "basic.nack").name

    subscriber, publisher = channel(a), channel(b)
    publisher.rpc("confirm.select")
    subscriber.bind(queue := subscriber.queue(), "x", "on-c")
    doomed_subscriber.bind(doomed_subscriber.queue(), "x", "on-c")
    c.power_off()
    until(lambda: answer("on-c") == "basic.nack", "a refusal while the node may only be cut off")
    until(lambda: answer("on-c") == "basic.ack", "a confirm", 6 * PATIENCE)
    assert subscriber.count(queue) > 0
    eq(answer("shared"), "basic.nack")
    subscriber.c.close()


@check
def all_nodes_agree_when_etcd_is_back():
    for host in a, b:
        host.signal_etcd(signal.SIGCONT)
    c.start()
    declare(a, "after")
    for host in hosts:
        until(lambda: [q for q in queues(host) if q != "late"] == ["after", "busy", "kept"], "the queues")
    eq(queues(a), queues(b))
    for host in hosts:
        eq(host.halt(), [])


main()
