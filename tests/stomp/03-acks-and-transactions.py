# SPDX-License-Identifier: Apache-2.0
# Acknowledgements, prefetch, transactions and receipts.
from harness import *
from stomp_client import Server, frame


def consuming(count, client=None, **headers):
    """A subscriber of a new queue with the messages "0", "1" ..., and the queue's name."""
    name, client = unique(), client or server.client()
    client.publish(f"/queue/{name}", *(b"%d" % i for i in range(count)))
    return client.subscribe(f"/queue/{name}", id=name, **headers), name


def holds(queue, *bodies):
    ch = server.amqp()
    until(lambda: ch.count(queue) >= len(bodies))
    eq(ch.drain(queue), list(bodies))


@check
def a_nack_attaches_headers():
    if not TOKKI:
        skip("RabbitMQ cannot attach headers")
    client, _ = consuming(1, ack="client")
    client.call("NACK", id=client.message()["ack"], set_x_reason="no stock", x_death="ignored")
    again = client.message()
    eq((again["x-reason"], again.get("x-death")), ("no stock", None))
    client.send("NACK", id=again["ack"], set_x_death="forged")
    client.error("precondition_failed", "the broker uses it")


@check
def a_subscription_to_a_stream_goes_on_after_its_acks():
    if not TOKKI:
        skip("RabbitMQ tracks no offsets")
    stream = server.amqp().queue(unique(), exclusive=False, durable=True, arguments={"x-queue-type": "stream"})
    server.client().publish(f"/amq/queue/{stream}", b"0", b"1")
    for offset in "01":
        client = server.client()
        client.subscribe(f"/amq/queue/{stream}", ack="client", prefetch_count=9, x_stream_automatic_offset_tracking="true")
        first = client.message()
        eq(first["x-stream-offset"], offset)
        client.call("ACK", id=first["ack"])
        client.call("UNSUBSCRIBE", id="1")


@check
def acks_are_single_or_cumulative_in_every_version():
    for version in "1.0", "1.1", "1.2":
        for mode, left in ("client", ["2"]), ("client-individual", ["0", "2"]):
            client, queue = consuming(3, server.client(accept_version=version), ack=mode)
            second = [client.message() for _ in range(3)][1]
            eq("ack" in second, version == "1.2")
            client.call("ACK", id=second.get("ack"), message_id=second["message-id"])
            client.disconnect()
            holds(queue, *left)


@check
def a_cumulative_ack_and_other_subscriptions():
    client, first = consuming(1, ack="client")
    client.message()
    _, second = consuming(40, client, ack="client")
    client.call("ACK", id=[client.message() for _ in range(40)][-2]["ack"])
    client.disconnect()
    holds(second, "39")
    holds(first, *by_target([], ["0"]))


@check
def nack_requeues_unless_told_and_prefetch_holds_the_rest():
    client, queue = consuming(3, ack="client-individual", prefetch_count=1)
    client.call("NACK", id=client.message()["ack"])
    again = client.message()
    eq((again.body, again["redelivered"], server.amqp().count(queue)), (b"0", "true", 2))
    client.call("NACK", id=again["ack"], requeue="false")
    eq(client.message().body, b"1")


@check
def a_second_ack_is_refused():
    client, _ = consuming(1, ack="client")
    client.sock.sendall(frame("ACK", id=client.message()["ack"]) * 2)
    client.error("precondition_failed", "unknown delivery tag 1")


@only("tokkimq")
def an_ack_counts_after_unsubscribe_but_not_on_another_connection():
    old, queue = consuming(1, ack="client")
    stale = old.message()
    old.disconnect()
    client = server.client().subscribe(f"/queue/{queue}", id=stale["subscription"], ack="client")
    fresh = client.message()
    client.send("ACK", id=stale["ack"])
    client.error("Subscription not found")
    client.call("UNSUBSCRIBE", id=fresh["subscription"])
    client.call("ACK", id=fresh["ack"])
    client.disconnect()
    holds(queue)


@check
def only_committed_transactions_count():
    client, queue = consuming(3, ack="client-individual")
    target = unique()
    client.publish(f"/queue/{target}", b"before")
    for name in "aborted", "committed", "open":
        client.call("BEGIN", transaction=name)
        client.call("ACK", id=client.message()["ack"], transaction=name)
        client.send("SEND", name.encode(), destination=f"/queue/{target}", transaction=name, receipt=name)
    client.call("ABORT", transaction="aborted")
    holds(target, "before")
    client.send("COMMIT", transaction="committed")
    eq(client.wait("RECEIPT")["receipt-id"], "committed")
    client.disconnect()
    holds(target, "committed")
    holds(queue, "0", "2")


@only("tokkimq")
def a_commit_with_one_bad_message_applies_nothing():
    client, queue = server.client(), unique()
    client.call("BEGIN", transaction="t")
    for destination in f"/queue/{queue}", "/exchange/no":
        client.send("SEND", destination=destination, transaction="t")
    client.send("COMMIT", transaction="t", receipt="r")
    eq(client.error("not_found")["receipt-id"], "r")
    holds(queue)


@only("tokkimq")
def receipts_keep_their_order_and_a_rejected_message_gets_an_error():
    client, full, roomy = server.client(), f"/queue/{unique()}", f"/queue/{unique()}"
    client.publish(full, b"fits", x_max_length=1, x_overflow="reject-publish")
    targets = [roomy, full, "/topic/nobody"] * 100
    frames = [frame("SEND", destination=to, persistent="true", receipt=i) for i, to in enumerate(targets)]
    frames += [frame("BEGIN", transaction="t"), frame("SEND", destination=full, transaction="t")]
    frames += [frame("COMMIT", transaction="t", receipt=300), frame("DISCONNECT", receipt=301)]
    client.sock.sendall(b"".join(frames))
    for i, to in enumerate(targets + [full, None]):
        got = client.read()
        eq((got.command, got["receipt-id"]), ("ERROR" if to == full else "RECEIPT", str(i)))
    client.ends()


@only("tokkimq")
def a_commit_that_a_full_queue_fails_keeps_its_job():
    (client, jobs), full = consuming(1, ack="client"), f"/queue/{unique()}"
    job = client.message()
    client.publish(full, b"fits", x_max_length=1, x_overflow="reject-publish")
    client.call("BEGIN", transaction="t")
    client.send("ACK", id=job["ack"], transaction="t")
    client.send("SEND", destination=full, transaction="t")
    client.send("COMMIT", transaction="t", receipt="r")
    eq(client.read().command, "ERROR")
    client.disconnect()
    holds(jobs, "0")


with Server() as server:
    main()
