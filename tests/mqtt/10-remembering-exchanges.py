# SPDX-License-Identifier: Apache-2.0
# QoS 2 and transactions lose nothing in a crash when an exchange that remembers is on the way. timeout: 120
from harness import check, eq, unique
from mqtt_brokers import MqttNode, run
from mqtt_wire import PUBREC
from three_nodes import affordable

# So many copies take the exchange several turns.
QUEUES, MESSAGES = affordable(400), 250
KINDS = {"x-recent-history": {}, "x-message-deduplication": {"x-cache-size": 10}}
b = MqttNode()


def fan_out(ch, kind, queue_count, **arguments):
    """Returns a topic that leads through such an exchange, and the queues behind it."""
    topic = ch.exchange(unique(), kind, durable=True, arguments=KINDS[kind])
    ch.rpc("exchange.bind", source="amq.topic", destination=topic, routing_key=topic)
    queues = [ch.queue(unique(), exclusive=False, durable=True, arguments=arguments) for _ in range(queue_count)]
    for queue in queues:
        ch.bind(queue, topic, topic)
    return topic, queues


def least_count(queues):
    with b.visit() as ch:
        least = min(ch.count(queue) for queue in queues)
        for queue in queues:
            ch.rpc("queue.delete", queue=queue)
    return least


@check
def no_packet_id_is_stored_before_its_message():
    """The broker is killed when it has stored the packet ids. It takes a retry of these as a duplicate."""
    ch = b.connect().channel()
    topic, queues = fan_out(ch, "x-recent-history", QUEUES)
    b.declare(states := f"mqtt-subscription-{topic}qos2")
    ch.consume(states)
    c, ids = b.lasting(topic), range(1, MESSAGES + 1)
    c.write(b"".join(c.publish_packet(topic, "m", 2, number) for number in ids))
    ch.deliveries(1)
    b.publish(states + "-nowhere", "a round trip, in which the state reaches the disk")
    b.crash()
    c = b.lasting(topic)
    c.write(b"".join(c.publish_packet(topic, "m", 2, number, dup=True) for number in ids))
    eq({c.wait(PUBREC).reason for _ in ids}, {0})
    c.disconnect()
    assert least_count(queues) >= MESSAGES


@check
def commit_ok_waits_for_the_queues_behind_the_exchange():
    ch = b.connect().channel()
    exchange, queues = fan_out(ch, "x-message-deduplication", QUEUES)
    ch.rpc("tx.select")
    for number in range(MESSAGES):
        ch.publish(exchange, exchange, "m", {"delivery_mode": 2, "headers": {"x-deduplication-header": number}})
    ch.rpc("tx.commit")
    b.crash()
    eq(least_count(queues), MESSAGES)


@check
def a_full_queue_behind_the_exchange_refuses_one_message_and_keeps_the_client():
    with b.visit() as ch:
        topic, (queue,) = fan_out(ch, "x-recent-history", 1, **{"x-max-length": 1, "x-overflow": "reject-publish"})
    c = b.lasting(topic)
    c.write(c.publish_packet(topic, "taken", 2, 1) + c.publish_packet(topic, "refused", 2, 2))
    eq([c.wait(PUBREC).reason for _ in range(2)], [0, 0x97])
    eq(b.take(queue), b"taken")
    c.write(c.publish_packet(topic, "refused", 2, 2))
    eq(c.wait(PUBREC).reason, 0)
    eq(b.take(queue), b"refused")
    c.disconnect()


run(b)
