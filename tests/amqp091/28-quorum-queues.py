# SPDX-License-Identifier: Apache-2.0
# Quorum queues: declared as in RabbitMQ's tutorials, and refused with its texts what they cannot do.
from harness import *

QUORUM = {"x-queue-type": "quorum"}


def declare(ch, name=None, **arguments):
    """A quorum queue of this test; the caller deletes it."""
    return ch.queue(name or unique(), exclusive=False, durable=True, arguments={**QUORUM, **arguments})


def refused(ch, text, name="", flags={"durable": True}, **arguments):
    ch.refused(
        406, f"PRECONDITION_FAILED - {text}", "queue.declare", queue=name, arguments={**QUORUM, **arguments}, **flags
    )


def inequivalent(name, arg, received, current):
    return f"inequivalent arg '{arg}' for queue '{name}' in vhost '/': received {received} but current is {current}"


@check
def messages_come_and_go(ch):
    name = declare(ch)
    for body in "one", "two", "three":
        ch.publish(key=name, body=body)
    ch.consume(name, "c")
    first, second, third = ch.deliveries(3)
    ch.ack(second.delivery_tag, multiple=True)
    ch.send("basic.reject", delivery_tag=third.delivery_tag, requeue=True)
    again = ch.delivery()
    eq((again.body, again.redelivered), (b"three", True))
    ch.ack(again.delivery_tag)
    ch.rpc("basic.cancel", consumer_tag="c")
    ch.publish(key=name, body="four")
    eq(until(lambda: ch.get(name)).body, b"four")
    eq(ch.rpc("queue.purge", queue=name).message_count, 0)
    eq(ch.rpc("queue.delete", queue=name).message_count, 0)


@check
def only_durable_shared_and_named(ch):
    for flags, said in (
        ({}, "non-durable"),
        ({"durable": True, "auto_delete": True}, "auto-delete"),
        ({"durable": True, "exclusive": True}, "exclusive-owner"),
        ({"exclusive": True, "auto_delete": True}, "auto-delete"),
        ({"exclusive": True}, "exclusive-owner"),
    ):
        name = unique()
        refused(ch, f"invalid property '{said}' for queue '{name}' in vhost '/'", name, flags)
    refused(ch, "Cannot declare a server-named queue for type rabbit_quorum_queue")


@check
def arguments_of_other_types(ch):
    for arg, value in {
        "x-max-priority": 5,
        "x-queue-mode": "lazy",
        "x-queue-version": 2,
        "x-queue-master-locator": "client-local",
        "x-max-age": "1D",
        "x-stream-max-segment-size-bytes": 1000,
        "x-initial-cluster-size": 1,
    }.items():
        name = unique()
        text = f"invalid arg '{arg}' for queue '{name}' in vhost '/' of queue type rabbit_quorum_queue"
        refused(ch, text, name, **{arg: value})
    of_quorum_queues = {"x-quorum-initial-group-size": 3, "x-max-in-memory-length": 5, "x-max-in-memory-bytes": 5}
    if not TOKKI:  # classic queues follow them, too
        of_quorum_queues |= {"x-delivery-limit": 5, "x-dead-letter-strategy": "at-least-once"}
    for arg, value in of_quorum_queues.items():
        name = unique()
        text = f"invalid arg '{arg}' for queue '{name}' in vhost '/' of queue type rabbit_classic_queue"
        refused(ch, text, name, **{arg: value, "x-queue-type": "classic"})


@check
def arguments_without_meaning_on_one_node(ch):
    for arg, value in {
        "x-quorum-initial-group-size": 3,
        "x-quorum-target-group-size": 5,
        "x-queue-leader-locator": "balanced",
        "x-max-in-memory-length": 0,
        "x-max-in-memory-bytes": 1000,
        "x-unknown": "what",
    }.items():
        name = declare(ch, **{arg: value})
        declare(ch, name, **{arg: value})
        ch.rpc("queue.delete", queue=name)
    for arg, value, why in (
        ("x-quorum-initial-group-size", 0, "{value_zero,0}"),
        ("x-quorum-initial-group-size", -1, "{value_negative,-1}"),
        ("x-quorum-initial-group-size", "3", '"expected integer, got longstr"'),
        ("x-max-in-memory-length", -1, "{value_negative,-1}"),
        ("x-queue-leader-locator", "nope", "invalid_queue_locator_arg"),
        ("x-queue-leader-locator", 5, "{unacceptable_type,signedint}"),
        ("x-expires", 0, "{value_zero,0}"),
    ):
        name = unique()
        refused(ch, f"invalid arg '{arg}' for queue '{name}' in vhost '/': {why}", name, **{arg: value})


@check
def redeclared(ch):
    name = declare(ch)
    declare(ch, name)
    # Arguments of other types are not compared.
    declare(ch, name, **{"x-max-priority": 5, "x-queue-mode": "lazy"})
    text = inequivalent(name, "x-queue-type", "'classic'", "'quorum'")
    refused(ch, text, name, **{"x-queue-type": "classic"})
    text = by_level(inequivalent(name, "x-queue-type", "none", "the value 'quorum' of type 'longstr'"), text)
    ch.refused(406, f"PRECONDITION_FAILED - {text}", "queue.declare", queue=name, durable=True)
    refused(ch, inequivalent(name, "durable", "'false'", "'true'"), name, {})
    refused(ch, inequivalent(name, "auto_delete", "'true'", "'false'"), name, {"durable": True, "auto_delete": True})
    text = inequivalent(name, "x-quorum-initial-group-size", "the value '3' of type 'signedint'", "none")
    refused(ch, text, name, **{"x-quorum-initial-group-size": 3})
    ch.rpc("queue.delete", queue=name)


@check
def a_classic_queue_redeclared_as_quorum(ch):
    name = ch.queue(unique(), exclusive=False, durable=True)
    types = by_level(("the value 'quorum' of type 'longstr'", "none"), ("'quorum'", "'classic'"))
    refused(ch, inequivalent(name, "x-queue-type", *types), name)
    # Arguments of other types are not compared.
    ch.queue(name, exclusive=False, durable=True, arguments={"x-max-in-memory-length": 5})
    ch.rpc("queue.delete", queue=name)


@check
def no_global_qos(ch):
    name = declare(ch)
    c = connect()
    limited = c.channel()
    limited.rpc("basic.qos", prefetch_count=5, global_=True)
    assert limited.get(name) is None
    text = f"NOT_IMPLEMENTED - queue '{name}' in vhost '/' does not support global qos"
    limited.kills(540, text, "basic.consume", queue=name)
    ch.rpc("basic.qos", prefetch_count=5, global_=True)
    ch.rpc("basic.qos", prefetch_count=0, global_=True)
    ch.consume(name)
    ch.rpc("queue.delete", queue=name)


@check
def exclusive_consumers_share_it(ch, other):
    name = declare(ch)
    ch.consume(name, "a", exclusive=True)
    other.consume(name, "b", exclusive=True)
    other.consume(name, "c")
    eq(ch.rpc("queue.declare", queue=name, passive=True).consumer_count, 3)
    ch.rpc("queue.delete", queue=name)


@check
def no_conditional_delete(ch):
    name = declare(ch)
    for flags, said in ({"if_unused": True}, "if-unused"), ({"if_empty": True}, "if-empty"):
        text = (
            f"NOT_IMPLEMENTED - cannot delete queue '{name}' in vhost '/'. queue.delete operations with {said} flag set "
            "are not supported by quorum queues"
        )
        connect().channel().kills(540, text, "queue.delete", queue=name, **flags)
    ch.rpc("queue.delete", queue=name)


main()
