# SPDX-License-Identifier: Apache-2.0
# A message for thousands of queues takes several turns. Nothing overtakes it, and its confirm waits for all.
# timeout: 180
import codec
from attack import reset
from broker import rss_kib
from durable import PERSISTENT
from harness import check, connect, eq, memory_below, until
from mqtt_brokers import MqttNode, run
from mqtt_wire import PUBACK

QUEUES = [f"q{i}" for i in range(6000)]
SOME = QUEUES[::200]
node = MqttNode(options=["--shards=2"])


def channel():
    return connect(port=node.port).channel()


def method(name, **arguments):
    return codec.method_frame(1, name, **arguments)


def publish(key, body):
    head = method("basic.publish", exchange="amq.topic", routing_key=key)
    return head + codec.content_frames(1, body.encode(), PERSISTENT)


def bind(queue, key):
    return method("queue.bind", queue=queue, exchange="amq.topic", routing_key=key, nowait=True)


def some_have(*bodies):
    ch = channel()
    for queue in SOME:
        until(lambda: ch.count(queue) == len(bodies))
        eq([ch.get(queue).body.decode() for _ in bodies], list(bodies), queue)
    ch.c.end()


@check
def a_confirmed_one_is_in_all_queues_after_a_kill():
    ch = channel()
    ch.c.write(b"".join(method("queue.declare", queue=queue, durable=True, nowait=True) for queue in QUEUES))
    ch.c.write(b"".join([bind(queue, "all") for queue in QUEUES] + [bind(queue, "some") for queue in SOME]))
    ch.rpc("confirm.select")
    before = rss_kib(node.pid)
    ch.c.write(publish("all", "kept"))
    ch.wait("basic.ack")
    grown = rss_kib(node.pid) - before
    node.crash()
    ch = channel()
    ch.c.write(b"".join(method("queue.declare", queue=queue, passive=True) for queue in QUEUES))
    eq({ch.wait("queue.declare-ok").message_count for _ in QUEUES}, {1})
    ch.c.end()
    some_have("kept")
    memory_below(grown, 3 * len(QUEUES), "the growth in KiB by one message in each queue")


@check
def later_frames_do_not_overtake_it():
    frames = publish("all", "1") + publish("all", "2") + publish("some", "3")
    parks = b"".join(method("queue.purge", queue=queue, nowait=True) for queue in SOME)
    for sent in frames, parks + frames, method("tx.select") + frames + method("tx.commit"):
        ch = channel()
        ch.c.write(sent)
        eq({ch.count(queue) for queue in SOME}, {3})
        ch.c.end()
        some_have("1", "2", "3")


@check
def later_packets_of_mqtt_do_not_overtake_it():
    c = node.client()
    c.write(c.publish_packet("all", "1") + c.publish_packet("all", "2", 1, 7) + c.publish_packet("some", "3", 1, 8))
    eq([c.wait(PUBACK).id for _ in range(2)], [7, 8])
    c.publish("all", "4", qos=2)
    c.write(c.publish_packet("all", "5"))
    c.drop()
    some_have("1", "2", "3", "4", "5")


@check
def one_full_queue_refuses_it():
    ch = channel()
    ch.rpc("queue.declare", queue="full", exclusive=True, arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
    ch.c.write(bind("full", "all"))
    ch.rpc("confirm.select")
    ch.c.write(publish("all", "refused"))
    ch.wait("basic.nack")
    ch.c.end()
    some_have("refused")


@check
def it_is_completed_when_its_connection_breaks_or_the_node_stops():
    first, second = channel(), channel()
    for ch in first, second:
        ch.rpc("confirm.select")
    for ch in first, second:
        ch.c.write(publish("all", "cut") * 20)
    first.wait("basic.ack")
    reset(first.c)
    eq(node.halt(meanwhile=second.c.close), [])
    node.start()
    ch = channel()
    counts = {ch.drain(queue).count("cut") for queue in SOME}
    assert len(counts) == 1 and counts != {0}, counts
    ch.c.end()


run(node)
