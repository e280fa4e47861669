# SPDX-License-Identifier: Apache-2.0
# While the disk hangs, a consumer's acknowledgement confirms a message, unless something must outlive it. timeout: 120
import contextlib
import glob
import json
import os
import re
import subprocess

import amqp10_client
import codec
import mqtt_wire
import stomp_client
from broker import free_port
from durable import PERSISTENT, Node, Publisher, bodies
from harness import TOKKI, check, eq, main, skip, unique, until
from slow_disk import hung_disk

if not TOKKI:
    skip("RabbitMQ's syncs cannot be held up here")

# Kind 5 and version 1, for one message at the position 0 (src/core/record.h).
SETTLE_RECORD = re.compile(rb"\x05\x01\0\0.{32}\0{15}\x01", re.DOTALL)
# Kind 8 and version 1, for the first transaction.
COMMIT_RECORD = re.compile(rb"\x08\x01\0\0.{0,24}?\0{7}\x01", re.DOTALL)


def durable(ch, **arguments):
    return ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)


def ctl(node, *words):
    tool = os.path.join(os.path.dirname(node.broker.binary), "rabbitmqctl")
    subprocess.run([tool, "--data-dir", node.broker.data, *words], check=True, capture_output=True)


def consumer_of(node, queue, **options):
    ch = node.channel()
    ch.consume(queue, **options)
    return ch


def assert_unconfirmed(publisher, settler, queues):
    """Round trips through the queues come behind the settle, and then behind any confirm that it has caused."""
    for ch in (settler, publisher.ch):
        for queue in queues:
            ch.rpc("queue.declare", queue=queue, passive=True)
    publisher.ch.quiet()


@contextlib.contextmanager
def two_shards():
    with Node(["--shards", "2"], way="kill") as node:
        yield node, Publisher(node)


@check
def an_acknowledgement_confirms():
    kinds = [{}, {"x-queue-type": "quorum"}, {"x-max-priority": 3}, {"x-message-ttl": 3600_000, "x-max-length": 9}]
    with two_shards() as (node, publisher):
        queues = [durable(publisher.ch, **arguments) for arguments in kinds]
        consumer = consumer_of(node, queues[0])
        for queue in queues[1:]:
            consumer.consume(queue)
        with hung_disk(node.broker):
            for queue in queues:
                for body in (b"small", bytes(600_000)):
                    publisher.send(queue, body)
                    consumer.ack(consumer.delivery().delivery_tag)
                    publisher.confirm()


@check
def only_the_acknowledged_message_is_confirmed():
    with two_shards() as (node, publisher):
        queue = durable(publisher.ch)
        consumer = consumer_of(node, queue)
        with hung_disk(node.broker):
            publisher.send(queue, "kept", "done")
            consumer.ack(consumer.deliveries(2)[1].delivery_tag)
            confirm = publisher.ch.wait("basic.ack")
            eq((confirm.delivery_tag, confirm.multiple), (2, False))
            assert_unconfirmed(publisher, consumer, [queue])
        publisher.ch.confirms(1)
        assert bodies(node.again(), queue) in (["kept"], ["kept", "done"])


@check
def every_durable_queue_must_acknowledge():
    with two_shards() as (node, publisher):
        exchange, queues = publisher.ch.exchange(unique(), "fanout"), [durable(publisher.ch) for _ in range(2)]
        for queue in queues:
            publisher.ch.bind(queue, exchange)
        first, second = (consumer_of(node, queue) for queue in queues)
        with hung_disk(node.broker):
            publisher.send("", "both", exchange=exchange)
            first.ack(first.delivery().delivery_tag)
            assert_unconfirmed(publisher, first, queues)
            second.ack(second.delivery().delivery_tag)
            publisher.confirm()


def acknowledges(ch, delivery, results):
    ch.ack(delivery.delivery_tag)


def rejects(ch, delivery, results):
    ch.send("basic.reject", delivery_tag=delivery.delivery_tag, requeue=False)


def publishes_first(ch, delivery, results):
    ch.publish("", results, "result", PERSISTENT)
    ch.ack(delivery.delivery_tag)


def publishes_first_on_another_channel(ch, delivery, results):
    other = ch.c.channel(2)
    other.rpc("confirm.select")
    other.publish("", results, "result", PERSISTENT)
    ch.ack(delivery.delivery_tag)


def publishes_first_in_an_open_transaction(ch, delivery, results):
    other = ch.c.channel(2)
    other.rpc("tx.select")
    other.publish("", results, "result", PERSISTENT)
    ch.ack(delivery.delivery_tag)


def acknowledges_in_a_transaction(ch, delivery, results):
    ch.rpc("tx.select")
    ch.ack(delivery.delivery_tag)
    ch.send("tx.commit")


EXCLUDED = [
    (rejects, {}, {}),
    (publishes_first, {}, {}),
    (publishes_first_on_another_channel, {}, {}),
    (publishes_first_in_an_open_transaction, {}, {}),
    (acknowledges_in_a_transaction, {}, {}),
    (lambda *_: None, {}, {"no_ack": True}),
    (acknowledges, {"x-history": "1h"}, {}),
    (acknowledges, {"x-history": "1h", "x-message-ttl": 0}, {}),
    (acknowledges, {"x-message-deduplication": True}, {}),
    (acknowledges, {"x-message-group": "order"}, {}),
    (acknowledges, {"x-fair-by": "customer"}, {}),
    (acknowledges, {"x-rate-limit": 1000}, {}),
]


@check
def everything_else_waits_for_the_disk():
    with two_shards() as (node, publisher):
        for settle, arguments, options in EXCLUDED:
            queues = [durable(publisher.ch, **arguments), durable(publisher.ch)]
            consumer = consumer_of(node, queues[0], **options)
            with hung_disk(node.broker):
                publisher.send(queues[0], "job", headers={"x-deduplication-header": unique()})
                settle(consumer, consumer.delivery(), queues[1])
                assert_unconfirmed(publisher, consumer.c.channel(3), queues)
            publisher.confirm()


@check
def an_open_transaction_counts_only_until_its_end():
    with stomp_client.Server("", plugins="rabbitmq_stomp") as server:
        node = Node(own=server.broker)
        publisher = Publisher(node)
        for_stomp, for_amqp, results = (durable(publisher.ch) for _ in range(3))
        stomp = server.client().subscribe(f"/amq/queue/{for_stomp}", ack="client-individual")
        stomp.call("BEGIN", transaction="t")
        stomp.send("SEND", b"result", destination=f"/amq/queue/{results}", persistent="true", transaction="t")
        with hung_disk(server.broker):
            publisher.send(for_stomp, "job")
            stomp.send("ACK", id=stomp.message()["ack"])
            stomp.call("ABORT", transaction="t")
            assert_unconfirmed(publisher, publisher.ch, [for_stomp])
        publisher.confirm()
        consumer = consumer_of(node, for_amqp)
        other = consumer.c.channel(2)
        other.rpc("tx.select")
        other.publish("", results, "result", PERSISTENT)
        other.rpc("tx.rollback")
        with hung_disk(server.broker):
            publisher.send(for_stomp, "job")
            stomp.send("ACK", id=stomp.message()["ack"])
            publisher.confirm()
            publisher.send(for_amqp, "job")
            consumer.ack(consumer.delivery().delivery_tag)
            publisher.confirm()
        stomp.sock.close()
        node.forget()


def first_segment(node):
    with open(min(glob.glob(f"{node.broker.data}/**/segment-*", recursive=True)), "rb") as segment:
        return segment.read(1 << 20)


@check
def a_queue_with_priorities_writes_every_message():
    """Else the record of one priority could overtake an earlier message of another."""
    with Node(["--shards", "1"]) as node:
        publisher = Publisher(node)
        queue, jobs = durable(publisher.ch, **{"x-max-priority": 3}), [b"job %03d" % number for number in range(100)]
        consumer = consumer_of(node, queue)
        for job in jobs:
            publisher.send(queue, job)
            consumer.ack(consumer.delivery().delivery_tag)
            publisher.confirm()
        publisher.put(durable(publisher.ch), "a later one")
        log = first_segment(node)
        eq([job for job in jobs if job not in log], [])


@check
def a_stream_beside_the_queue_waits_for_the_disk():
    with two_shards() as (node, publisher):
        exchange = publisher.ch.exchange(unique(), "fanout")
        queues = [durable(publisher.ch), durable(publisher.ch, **{"x-queue-type": "stream"})]
        for queue in queues:
            publisher.ch.bind(queue, exchange)
        consumer = consumer_of(node, queues[0])
        with hung_disk(node.broker):
            publisher.send("", "both", exchange=exchange)
            consumer.ack(consumer.delivery().delivery_tag)
            assert_unconfirmed(publisher, consumer, queues)
        publisher.confirm()


@check
def a_result_for_a_stream_is_in_the_log_before_the_end_of_its_job():
    """The log is written in order, and a crash may keep any beginning of it."""
    with Node(["--shards", "1"]) as node:
        publisher = Publisher(node)
        jobs, results = durable(publisher.ch), durable(publisher.ch, **{"x-queue-type": "stream"})
        publisher.put(jobs, "job")
        worker = consumer_of(node, jobs)
        result = codec.method_frame(1, "basic.publish", exchange="", routing_key=results)
        result += codec.content_frames(1, b"the result")
        worker.c.write(result + codec.method_frame(1, "basic.ack", delivery_tag=worker.delivery().delivery_tag))
        until(lambda: worker.rpc("queue.declare", queue=results, passive=True).message_count == 1, "the result")
        publisher.put(results, "a later one")
        log = first_segment(node)
        assert 0 < log.find(b"the result") < SETTLE_RECORD.search(log).start()


@check
def a_result_for_a_stream_precedes_the_commit_on_another_channel():
    with Node(["--shards", "1"]) as node:
        publisher = Publisher(node)
        jobs, results = durable(publisher.ch), durable(publisher.ch, **{"x-queue-type": "stream"})
        publisher.put(jobs, "job")
        worker = consumer_of(node, jobs)
        worker.rpc("tx.select")
        worker.c.channel(2)
        worker.ack(worker.delivery().delivery_tag)
        result = codec.method_frame(2, "basic.publish", exchange="", routing_key=results)
        worker.c.write(result + codec.content_frames(2, b"the result") + codec.method_frame(1, "tx.commit"))
        worker.wait("tx.commit-ok")
        publisher.put(results, "a later one")
        log = first_segment(node)
        assert 0 < log.find(b"the result") < COMMIT_RECORD.search(log).start()


@check
def a_shovel_that_does_not_wait_for_confirms_confirms_nothing():
    with stomp_client.Server("", plugins="rabbitmq_shovel,rabbitmq_stomp") as server:
        node = Node(own=server.broker)
        publisher = Publisher(node)
        source, destination = durable(publisher.ch), publisher.ch.queue(unique(), exclusive=False)
        shovel = {"src-uri": "amqp://", "src-queue": source, "dest-uri": "amqp://", "dest-queue": destination}
        ctl(node, "set_parameter", "shovel", "s", json.dumps({**shovel, "ack-mode": "on-publish"}))
        consumer = consumer_of(node, destination, no_ack=True)
        publisher.put(source, "the shovel runs")
        consumer.delivery()
        with hung_disk(server.broker):
            publisher.send(source, "job")
            consumer.delivery()
            assert_unconfirmed(publisher, consumer, [destination, source])
        publisher.confirm()
        node.forget()


@check
def a_result_that_waits_for_a_paused_queue_is_not_safe():
    with two_shards() as (node, publisher):
        queues = [durable(publisher.ch), durable(publisher.ch)]
        consumer = consumer_of(node, queues[0])
        ctl(node, "pause_queue", queues[1], "--publishing")
        with hung_disk(node.broker):
            publisher.send(queues[0], "job")
            publishes_first_on_another_channel(consumer, consumer.delivery(), queues[1])
            assert_unconfirmed(publisher, consumer, queues)
        publisher.confirm()


@check
def other_protocols_acknowledge_too():
    mqtt_port = free_port()
    with stomp_client.Server(f"mqtt.listeners.tcp.1 = {mqtt_port}", plugins="rabbitmq_mqtt,rabbitmq_stomp") as server:
        node = Node(own=server.broker)
        publisher = Publisher(node)
        for_stomp, for_amqp10 = durable(publisher.ch), durable(publisher.ch)
        stomp = server.client().subscribe(f"/amq/queue/{for_stomp}", ack="client-individual")
        session = amqp10_client.session_at(server.broker)
        receiver = session.receiver(f"/queues/{for_amqp10}")
        mqtt = mqtt_wire.Client(mqtt_port, version=4).connect(id="lasting", clean=False, login=("guest", "guest"))
        mqtt.subscribe("jobs")
        with hung_disk(server.broker):
            publisher.send(for_stomp, "job")
            stomp.send("ACK", id=stomp.message()["ack"])
            publisher.confirm()
            publisher.send(for_amqp10, "job")
            session.settle(receiver.get())
            publisher.confirm()
            publisher.send("jobs", "job", exchange="amq.topic")
            mqtt.receive()
            publisher.confirm()
        for sock in (stomp.sock, session.peer.sock):
            sock.close()
        mqtt.drop()
        node.forget()


@check
def mqtt_waits_for_the_disk_with_qos_2():
    mqtt_port = free_port()
    with stomp_client.Server(f"mqtt.listeners.tcp.1 = {mqtt_port}", plugins="rabbitmq_mqtt,rabbitmq_stomp") as server:
        node = Node(own=server.broker)
        publisher = Publisher(node)
        jobs = durable(publisher.ch)
        publisher.ch.bind(jobs, "amq.topic", "jobs")
        consumer = consumer_of(node, jobs)
        mqtt = mqtt_wire.Client(mqtt_port, version=4).connect(id="sender", login=("guest", "guest"))
        with hung_disk(server.broker):
            for id, qos in enumerate((1, 2), 1):
                mqtt.write(mqtt.publish_packet("jobs", b"job", qos, id))
                consumer.ack(consumer.delivery().delivery_tag)
                consumer.rpc("queue.declare", queue=jobs, passive=True)
            eq(mqtt.wait(mqtt_wire.PUBACK).id, 1)
            mqtt.quiet()
        eq(mqtt.wait(mqtt_wire.PUBREC).id, 2)
        mqtt.drop()
        node.forget()


main()
