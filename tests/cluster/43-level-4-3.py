# SPDX-License-Identifier: Apache-2.0
# The rules of level 4.3 hold for clients of other nodes, and over a failover.
# timeout: 120
import time

from amqp10_client import Symbol, Typed, session_at
from cluster import Node
from harness import check, eq, main, until
from replicated import QUORUM, bodies, empty, fill, shows
from wire import connect

a, b, c = nodes = [Node(name, options=["--shards=2"], starts=False) for name in "abc"]
for node in nodes:
    node.configure("tokkimq.compatibility = 4.3")
    node.start()
b.join(a)
c.join(a)


def declare(node, queue, content, arguments=None):
    node.declare(queue, QUORUM | (arguments or {}))
    shows(node, queue, online="abc", compatibility="4.3")
    fill(node, queue, content)
    return queue


def give_back(queue, *methods):
    with b.visit() as ch:
        for method in methods:
            ch.send(method, delivery_tag=until(lambda: ch.get(queue, no_ack=False)).delivery_tag, requeue=True)


@check
def a_requeue_through_another_node_goes_to_the_back():
    give_back(declare(a, "unlimited", [b"bad", b"good"], {"x-delivery-limit": -1}), "basic.reject", "basic.nack")
    eq(bodies(empty(b, "unlimited")), [b"good", b"bad"])


@check
def a_link_of_another_node_times_out_and_goes_on():
    s = session_at(b)
    declare(a, "single", [b"1"], {"x-consumer-timeout": 100, "x-single-active-consumer": True})
    got = (first := s.receiver("/queues/single")).get()
    eq(s.receiver("/queues/single").get().data, b"1")
    s.settle(got)
    eq(first.get().data, b"1")
    s.peer.close()


@check
def everything_holds_when_a_node_is_lost():
    give_back(declare(a, "counted", [b"4"]), "basic.nack", "basic.reject", "basic.nack")
    for priority in 0, 30, 7:
        fill(a, "counted", [b"%d" % priority], {"priority": priority})
    s, due = session_at(b), Typed("timestamp", int(time.time() + 1000) * 1000)
    got = s.receiver("/queues/" + declare(a, "retried", [b"1"]), 1).get()
    s.settle(got, "modified", annotations={Symbol("x-opt-delivery-time"): due})
    shows(a, "retried", messages_delayed=1)
    fill(a, "retried", [b"its confirm commits the retry"])
    slow, lost = connect(port=b.port).channel(), connect(port=a.port).channel()
    tag = slow.consume(declare(a, "slow", [b"1"]))
    lost.consume(declare(b, "waits", [b"1"], {"x-consumer-disconnected-timeout": 10**6}))
    lost.consume(declare(b, "returns", [b"1"]))
    slow.delivery(), lost.deliveries(2)
    a.kill()

    shows(b, "waits", messages_delayed=1, messages_ready=0)
    shows(b, "returns", messages_ready=1)
    eq(empty(b, "returns")[0].props["headers"], {"x-acquired-count": 1})
    shows(b, "retried", messages_delayed=1, messages_ready=1)
    eq(bodies(counted := empty(b, "counted")), [b"30", b"7", b"4", b"0"])
    eq(counted[2].props["headers"], {"x-acquired-count": 3, "x-delivery-count": 1})
    shows(b, "slow", messages_unacknowledged=1, consumers=1)
    b.ctl("set_policy", "impatient", "^slow$", '{"consumer-timeout": 100}')
    slow.c.channel(2)  # A new channel makes its thread plan the next look by the new timeout.
    eq(slow.wait("basic.cancel").consumer_tag, tag)
    slow.ack(1)
    slow.quiet("slow")
    shows(b, "slow", messages_ready=1, consumers=0)


@check
def all_stop_cleanly():
    eq(b.stop() + c.stop(), [])


main()
