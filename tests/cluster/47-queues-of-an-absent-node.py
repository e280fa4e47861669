# SPDX-License-Identifier: Apache-2.0
# timeout: 400
# The exclusive and auto-delete queues of a node that a majority has lost end after 15 s, or after 60 s of silence.
# Its other transient queues end only if its process has.
# It waits for these times, so it runs only with TOKKI_LONG_WAITS=1, as in `make torture-cluster`.
import os

from harness import check, eq, main, skip, until
from hosts import Network

if not os.environ.get("TOKKI_LONG_WAITS"):
    skip("waits for more than a minute: make torture-cluster")

network = Network()
a, b, c = network.cluster("abc", options=["--shards", "2"])


def subscribe():
    """Declares each kind of queue on c. Returns the channel, and the names of those that are to end."""
    channel = c.connect().channel()
    names = [channel.queue(), "exclusive", "auto-delete"]
    channel.queue("exclusive", exclusive=True)
    channel.queue("auto-delete", exclusive=False, auto_delete=True)
    for name in names:
        channel.bind(name, "amq.fanout")
        channel.consume(name, name)
    channel.queue("transient", exclusive=False)
    channel.queue("durable", exclusive=False, durable=True, auto_delete=True)
    return channel, names


def answer(node):
    with node.visit() as channel:
        channel.rpc("confirm.select")
        channel.publish("amq.fanout", "", "news")
        return channel.wait("basic.ack", "basic.nack").name


def await_end(seconds):
    for node in a, b:
        until(lambda: node.ctl("-s", "list_bindings", "source_name").split() == [], "the end of the queues", seconds)
        eq(answer(node), "basic.ack")
        eq(node.queues(), ["durable"])


@check
def those_of_a_crashed_node_end():
    old, _ = subscribe()
    session = old.queue("mqtt-subscription-cleanqos1", exclusive=True)
    with a.visit() as channel:
        channel.bind("transient", "amq.fanout")
    c.kill()
    until(lambda: session not in a.queues(), "the end of the MQTT session's queue", 50)
    assert "exclusive" in a.queues(), "the session's queue has not ended before the others"
    await_end(50)
    with a.visit() as channel:
        channel.queue("transient", exclusive=False)
        c.start()
        channel.publish("", "transient", "newer")
        eq(channel.get("transient").body, b"newer")
        channel.rpc("queue.delete", queue="transient")


@check
def a_node_that_was_cut_off_tells_its_clients_and_spares_newer_queues():
    old, names = subscribe()
    on_majority = b.connect().channel()
    on_majority.queue("bystander", exclusive=True)
    doubtful = c.connect().channel()
    network.cut([c], [a, b])
    # This request finds no majority, and must not reach the newer queue of that name later.
    doubtful.send("queue.unbind", queue="auto-delete", exchange="amq.fanout", routing_key="")
    until(lambda: a.ctl("-s", "list_bindings", "source_name").split() == [], "the end of the queues", 120)
    on_majority.queue("exclusive", exclusive=True)
    on_majority.queue("auto-delete", exclusive=False, auto_delete=True)
    for name in names[1:]:
        on_majority.bind(name, "amq.fanout")
    network.heal()
    until(lambda: c.tool("add_vhost", "back")[0] == 0, "the node's return", 60)
    eq(sorted(old.wait("basic.cancel").consumer_tag for _ in names), sorted(names))
    old.c.end()
    until(lambda: answer(c) == "basic.ack", "the links", 60)
    for name in names[1:]:
        eq(on_majority.get(name).body, b"news")
    for node in a, b, c:
        eq(node.queues(), ["auto-delete", "bystander", "durable", "exclusive", "transient"])


@check
def a_durable_auto_delete_queue_waits_for_consumers_that_were_cut_off():
    consumer, local = c.connect().channel(), a.connect().channel()
    for name in "resumed", "abandoned":
        local.queue(name, exclusive=False, durable=True, auto_delete=True)
        a.publish(name, b"kept")
        consumer.consume(name)
    network.cut([c], [a, b])
    until(lambda: local.count("resumed") == local.count("abandoned") == 1, "the end of the link", 60)
    local.rpc("basic.cancel", consumer_tag=local.consume("resumed"))
    until(lambda: "resumed" not in a.queues(), "the end of the queue whose consumer has left")
    assert "abandoned" in a.queues()
    network.heal()
    until(lambda: "abandoned" not in a.queues(), "the end of the other queue", 120)


@check
def the_next_leader_of_such_a_queue_waits_as_long():
    a.ctl("set_policy", "ha", "^ha", '{"ha-mode": "all", "ha-sync-mode": "automatic"}')
    consumer = a.connect().channel()
    for name in "ha.durable", "ha.transient":
        consumer.consume(consumer.queue(name, exclusive=False, durable=name == "ha.durable", auto_delete=True))
        a.publish(name, b"kept")
    until(lambda: a.ctl("list_queues", "synchronised_slave_pids").count(b.name) == 2, "the mirrors")
    a.kill()
    until(lambda: "ha.transient" not in b.queues(), "the end of the transient queue", 60)
    eq(b.connect().channel().drain("ha.durable"), ["kept"])
    until(lambda: "ha.durable" not in b.queues(), "the end of the durable queue", 120)
    a.start()


main()
