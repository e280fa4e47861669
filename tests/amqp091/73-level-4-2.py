# SPDX-License-Identifier: Apache-2.0
# At compatibility level 4.2 TokkiMQ does what RabbitMQ 4.2 does: the same checks pass against both.
import os

from amqp10_client import Peer, Session
from codec import Tagged, content_frames, method_frame
from configured import Configured
from harness import PORT, TARGET, TOKKI, check, eq, main, only, skip, unique, until
from management import Api
from wire import connect

if TARGET == "rabbitmq3":
    skip("needs TokkiMQ or RabbitMQ 4")
broker = Configured("tokkimq.compatibility = 4.2") if TOKKI else None
port = broker.port if TOKKI else PORT
api = Api(broker.http_port() if TOKKI else int(os.environ["MANAGEMENT_PORT"]))


def channel():
    ch = connect(port=port).channel()
    ch.rpc("confirm.select")
    return ch


def quorum(ch, more=None):
    return ch.queue(unique(), exclusive=False, durable=True, arguments={"x-queue-type": "quorum", **(more or {})})


def fill(queue, bodies):
    """The first character of a body is its priority."""
    ch = channel()
    for number, body in enumerate(bodies.split(), 1):
        ch.publish("", queue, body, {"priority": int(body[0])} if body[0].isdigit() else None)
        ch.confirms(1, number)
    ch.c.end()


def shows(queue, **wanted):
    until(lambda: wanted.items() <= api.get(f"/queues/%2F/{queue}").items(), wanted, 30)


@check
def the_version_is_4_2():
    assert api.get("/overview")["rabbitmq_version"].startswith("4.2.")
    assert api.get("/definitions")["rabbit_version"].startswith("4.2.")
    assert Peer(port).sasl().open().opened.properties["version"].startswith("4.2.")


@check
def a_retry_through_a_ttl_queue_counts_its_rounds():
    ch, work, wait = channel(), unique(), unique()
    for name, more, target in (work, {"x-queue-type": "quorum"}, wait), (wait, {"x-message-ttl": 0}, work):
        arguments = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target, **more}
        ch.queue(name, exclusive=False, durable=True, arguments=arguments)
    fill(work, "job")
    ch.consume(work)
    seen = []
    for requeue in False, False, True, False, False:
        delivery = ch.delivery()
        seen.append((delivery.redelivered, delivery.props.get("headers", {}).get("x-delivery-count")))
        ch.send("basic.reject", delivery_tag=delivery.delivery_tag, requeue=requeue)
    eq(seen, [(False, None), (True, 1), (True, 2), (True, 1), (True, 3)])
    ch.c.end()


@check
def two_of_high_priority_go_for_each_normal_one():
    ch = channel()
    for bodies, order in (
        ("4a 0b nc 5a 9b 5c 7d 6e", "5a 9b 4a 5c 7d 0b 6e nc"),
        ("5a 5b 5c 5d 0a 5e 5f 0b 5g", "5a 5b 5c 5d 5e 0a 5f 5g 0b"),
    ):
        fetched, consumed = quorum(ch), quorum(ch)
        fill(fetched, bodies)
        fill(consumed, bodies)
        eq(ch.drain(fetched), order.split())
        ch.consume(consumed, no_ack=True)
        eq([got.body.decode() for got in ch.deliveries(len(order.split()))], order.split())


@check
def drop_head_drops_in_the_order_of_delivery():
    """The result is the same when all messages come in one read."""
    ch, bodies = channel(), "0a 0b 0c 0d 9a 9b 9c 9d 0e 9e".split()
    for is_at_once in False, True:
        dead = ch.queue()
        queue = quorum(ch, {"x-max-length": 3, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
        if is_at_once:
            publisher = channel()
            method = method_frame(publisher.number, "basic.publish", routing_key=queue)
            contents = (content_frames(publisher.number, body.encode(), {"priority": int(body[0])}) for body in bodies)
            publisher.c.write(b"".join(method + content for content in contents))
            publisher.confirms(len(bodies))
        else:
            fill(queue, " ".join(bodies))
        until(lambda: ch.count(dead) == 7, "the dead letters")
        eq((sorted(ch.drain(dead)), ch.drain(queue)), ("0a 0b 0c 9a 9b 9c 9d".split(), "9e 0d 0e".split()))


@check
def a_classic_queue_has_its_type_among_its_arguments():
    ch = channel()
    durable = ch.queue(unique(), exclusive=False, durable=True, arguments={"x-max-length": 3})
    shows(ch.queue(), arguments={"x-queue-type": "classic"})
    shows(durable, arguments={"x-queue-type": "classic", "x-max-length": 3})
    exported = [row["arguments"] for row in api.get("/definitions")["queues"] if row["name"] == durable]
    eq(exported, [{"x-queue-type": "classic", "x-max-length": 3}])
    ch.rpc("queue.declare", queue=durable, durable=True, arguments={"x-max-length": 3})
    other = {"x-max-length": 3, "x-queue-type": "quorum"}
    text = f"inequivalent arg 'x-queue-type' for queue '{durable}' in vhost '/': "
    text += "received 'quorum' but current is 'classic'"
    ch.refused(406, f"PRECONDITION_FAILED - {text}", "queue.declare", queue=durable, durable=True, arguments=other)


@check
def a_requeued_message_goes_before_those_of_high_priority():
    ch = channel()
    fill(queue := quorum(ch), "0a")
    got = ch.get(queue, no_ack=False)
    fill(queue, "9a 9b")
    ch.send("basic.nack", delivery_tag=got.delivery_tag, requeue=True)
    until(lambda: ch.count(queue) == 3)
    eq(ch.drain(queue), ["0a", "9a", "9b"])


@check
def the_delivery_limit_is_20_unless_it_is_set():
    ch = channel()
    dead = ch.queue()
    to_dead = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
    fill(queue := quorum(ch, to_dead), "poison")
    for count in range(21):
        got = until(lambda: ch.get(queue, no_ack=False))
        eq(got.props.get("headers", {}).get("x-delivery-count", 0), count)
        ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    eq(until(lambda: ch.get(dead)).props["headers"]["x-first-death-reason"], "delivery_limit")
    higher, without = quorum(ch, {"x-delivery-limit": 50}), quorum(ch, {"x-delivery-limit": -1})
    shows(queue, delivery_limit=20)
    shows(higher, delivery_limit=50)
    shows(without, delivery_limit="unlimited")


@check
def other_protocols_see_only_the_delivery_count():
    ch, session = channel(), Session(Peer(port).sasl().open())
    fill(queue := quorum(ch), "x")
    session.settle(session.receiver(f"/queues/{queue}", 1).get(), "released")
    got = until(lambda: ch.get(queue, no_ack=False))
    eq(got.props["headers"], {"x-delivery-count": 1})
    ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
    eq(session.receiver(f"/queues/{queue}").get().header.delivery_count or 0, 0)


@check
def a_release_counts_for_the_limit_and_not_in_the_header():
    ch, session = channel(), Session(Peer(port).sasl().open())
    dead = ch.queue()
    to_dead = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
    fill(queue := quorum(ch, {"x-delivery-limit": 3, **to_dead}), "x")
    link, seen = session.receiver(f"/queues/{queue}"), []
    for outcome, fields in ("released", {}), ("modified", {"failed": True}), ("modified", {}), ("released", {}):
        got = link.get()
        seen.append((got.header.delivery_count or 0, (got.annotations or {}).get("x-delivery-count", 0)))
        assert "x-tokki-releases" not in (got.annotations or {})
        session.settle(got, outcome, **fields)
    eq(seen, [(0, 0), (0, 1), (1, 2), (1, 3)])
    until(lambda: ch.get(dead), "the dead letter")


@check
def the_deaths_that_a_client_sends_are_forgotten():
    ch = channel()
    dead = ch.queue()
    queue = ch.queue(arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
    old = {"reason": "rejected", "count": 5, "time": Tagged("T", 1), "exchange": "", "routing-keys": ["k"]}
    sent = {"x-death": [{**old, "queue": queue}, {**old, "queue": "other"}], "x-first-death-queue": "other"}
    ch.publish("", queue, "x", {"headers": sent})
    ch.send("basic.reject", delivery_tag=until(lambda: ch.get(queue, no_ack=False)).delivery_tag, requeue=False)
    headers = until(lambda: ch.get(dead)).props["headers"]
    eq([(death["queue"], death["count"]) for death in headers["x-death"]], [(queue, 1)])
    eq(headers["x-first-death-queue"], queue)


@check
def dead_letters_that_wait_are_shown():
    ch = channel()
    safe = {"x-overflow": "reject-publish", "x-dead-letter-strategy": "at-least-once", "x-message-ttl": 1}
    queue = quorum(ch, {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "nowhere", **safe})
    fill(queue, "1abc 9abcde")
    shows(queue, messages=2, messages_dlx=2, message_bytes_dlx=10)
    ch.rpc("queue.delete", queue=queue)


@check
def ready_messages_are_counted_by_priority_and_as_returned():
    ch = channel()
    queue = quorum(ch)
    fill(queue, "9a 9b 9c 9d 1e 1f f g h")
    shows(queue, messages_ready_high=4, messages_ready_normal=5, messages_ready_returned=0)
    taken = [ch.get(queue, no_ack=False) for _ in range(3)]
    for one in taken[1:]:
        ch.send("basic.reject", delivery_tag=one.delivery_tag, requeue=True)
    shows(queue, messages_ready=8, messages_ready_high=1, messages_ready_normal=5, messages_ready_returned=2)
    ch.rpc("queue.delete", queue=queue)


@check
def returned_messages_are_counted_in_a_queue_that_takes_turns():
    if not TOKKI:
        skip("RabbitMQ has no such arguments")
    ch = channel()
    for more in {"x-message-group": "k"}, {"x-fair-by": "k"}, {"x-rate-limit": 1000, "x-rate-limit-by": "k"}:
        queue = quorum(ch, more)
        fill(queue, "a b c")
        ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=True)
        shows(queue, messages_ready=3, messages_ready_normal=2, messages_ready_returned=1)
        ch.rpc("queue.delete", queue=queue)


@check
def a_message_may_have_16_mib():
    ch = channel()
    ch.publish("", "nowhere", bytes(16 << 20))
    ch.confirms(1)
    ch.publish("", "nowhere", bytes((16 << 20) + 1))
    close = ch.wait("channel.close")
    assert close.reply_code == 406 and "16777216" in close.reply_text, close


@check
def a_direct_reply_stays_in_its_vhost():
    api.put(f"/vhosts/{(vhost := unique('v'))}")
    ch = channel()
    ch.consume("amq.rabbitmq.reply-to", no_ack=True)
    ch.publish("", queue := ch.queue(), "question", {"reply_to": "amq.rabbitmq.reply-to"})
    address = until(lambda: ch.get(queue)).props["reply_to"]
    for stranger in [connect(port=port, vhost=vhost).channel() for _ in range(2)]:  # on both worker threads
        stranger.publish("", address, "foreign")
        missing = f"NOT_FOUND - no queue '{address}' in vhost '{vhost}'"
        stranger.refused(404, missing, "queue.declare", queue=address, passive=True)
    channel().publish("", address, "own")
    eq(ch.delivery().body, b"own")
    if TOKKI:
        arguments = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": address, "x-message-ttl": 0}
        for sender, body in (stranger, "foreign letter"), (connect(port=port).channel(), "own letter"):
            sender.publish("", dying := sender.queue(arguments=arguments), body)
            sender.quiet(dying)
        eq(ch.delivery().body, b"own letter")
    api.delete(f"/vhosts/{vhost}")


@only("tokkimq")
def it_stops_cleanly():
    eq(broker.stop(), [])


main()
