# SPDX-License-Identifier: Apache-2.0
# A message that meets the deletion of its queue is not dropped where it would have been kept a moment earlier.
# timeout: 120
from harness import check, eq, main, unique, until
from management import Api
from replicated import PERSISTENT, QUORUM, await_all_in_sync, bodies, empty, fill, mirror, numbers, shows, three_nodes

a, b, c = three_nodes()
COUNT = 3000
AT_LEAST_ONCE = {**QUORUM, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}


def delete_amid_letters(node, target, arguments):
    """Deletes a queue of `node` while dead letters flow into it, and declares it again. Returns its last count."""
    source = unique("source")
    node.declare(target, arguments)
    if arguments:
        await_all_in_sync(a, target)
    a.declare(source, {**AT_LEAST_ONCE, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": target})
    fill(a, source, numbers(0, COUNT))
    with a.visit() as worker, node.visit() as operator:
        worker.consume(source)
        for delivery in worker.deliveries(COUNT):
            if delivery.delivery_tag == 300:
                operator.send("queue.delete", queue=target)
            worker.send("basic.reject", delivery_tag=delivery.delivery_tag, requeue=False)
        deleted = operator.wait("queue.delete-ok").message_count
        node.declare(target, arguments)
        shows(a, source, messages=0, messages_dlx=0)
        return deleted


def kept_for_undo(node, queue):
    return sum(row["messages"] for row in Api(node.http_port()).get(f"/deleted-queues/%2F/{queue}"))


@check
def an_at_least_once_letter_is_in_the_deleted_queue_or_is_sent_again():
    for node, arguments in (a, {}), (b, {}), (b, QUORUM):
        target = unique("target")
        deleted = delete_amid_letters(node, target, arguments)
        # A quorum queue counts first, as in RabbitMQ, and takes messages until its replicas agree on the deletion.
        with node.visit() as channel:
            until(lambda: max(deleted, kept_for_undo(node, target)) + channel.count(target) >= COUNT,
                  f"all dead letters for {node.name} {arguments}")


@check
def a_shovel_leaves_at_its_source_what_the_deleted_queue_has_not_got():
    for node in a, b:
        source, target = unique("source"), unique("target")
        a.declare(source)
        node.declare(target)
        fill(a, source, numbers(0, 10 * COUNT))
        shovel = {"src-uri": "amqp://", "src-queue": source, "dest-uri": "amqp://", "dest-queue": target}
        with node.visit() as operator:
            Api(a.http_port()).put(f"/parameters/shovel/%2F/{source}", {"value": {**shovel, "reconnect-delay": 1}})
            while operator.count(target) == 0:
                pass
            deleted = operator.rpc("queue.delete", queue=target).message_count
            node.declare(target)
            until(lambda: deleted + operator.count(target) >= 10 * COUNT, f"all messages for {node.name}")


@check
def the_other_queues_get_a_due_message_once():
    for name in "leaves", "stays":
        b.declare(name)
    with a.visit() as channel:
        channel.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        for name in "leaves", "stays":
            channel.bind(name, "later")
        for number, body in enumerate(numbers(0, COUNT)):
            channel.publish("later", "", body, {**PERSISTENT, "headers": {"x-delay": 1000 + number // 2}})
        until(lambda: channel.count("leaves") > 0, "the first due message")
        channel.rpc("queue.delete", queue="leaves")
        until(lambda: channel.count("stays") >= COUNT, "the last due message")
    eq(sorted(bodies(empty(a, "stays"))), sorted(numbers(0, COUNT)))


def confirmed_beside_if_empty(node, prefix):
    """Sends a deletion with if-empty and 20 messages together. Returns the number of acks; None if the queue stays."""
    queue, acked = prefix + unique("q"), 0
    node.declare(queue)
    if prefix == "mirrored":
        await_all_in_sync(a, queue)
    with node.visit() as operator, a.visit() as publisher:
        publisher.rpc("confirm.select")
        operator.send("queue.delete", queue=queue, if_empty=True)
        for body in numbers(0, 20):
            publisher.publish("", queue, body, PERSISTENT, mandatory=True)
        open_tags = set(range(1, 21))
        while open_tags:
            answer = publisher.wait("basic.ack", "basic.nack", "basic.return")
            if answer.name == "basic.return":
                acked -= 1
                continue
            tags = {t for t in open_tags if t == answer.delivery_tag or (answer.multiple and t < answer.delivery_tag)}
            open_tags -= tags
            acked += len(tags) * (answer.name == "basic.ack")
        return acked if operator.wait("queue.delete-ok", "channel.close").name == "queue.delete-ok" else None


@check
def a_deletion_with_if_empty_drops_no_confirmed_message():
    mirror(a, "mirrored", sync_mode="automatic")
    for node, prefix in (a, "plain"), (b, "plain"), (a, "mirrored"), (b, "mirrored"):
        outcomes = {confirmed_beside_if_empty(node, prefix) for _ in range(8)}
        eq(outcomes - {None, 0}, set(), f"{prefix} on {node.name}")


main()
