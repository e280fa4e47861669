# SPDX-License-Identifier: Apache-2.0
# Every kind of destination, and how messages cross to AMQP 0-9-1 and back.
from codec import Tagged
from harness import *
from stomp_client import Server, frame


def exists(queue):
    try:
        return server.amqp().count(queue) >= 0
    except Closed:
        return False


@check
def clients_need_not_agree_on_arguments_that_rabbitmq_ignores():
    more = {"x_queue_mode": "lazy", "x_overflow": "reject-publish"}
    for first, second in (more, {}), ({}, more):
        subscriber = server.client().subscribe(destination := f"/queue/{unique()}", **first)
        server.client().publish(destination, b"1", **second)
        eq(subscriber.message().body, b"1")


@check
def a_queue_is_declared_once_with_its_arguments():
    name, client, ch = unique(), server.client(), server.amqp()
    client.publish(f"/queue/{name}%2Fx", b"1", x_max_length=2, x_dead_letter_exchange="x")
    client.publish(f"/queue/{name}%2Fx", b"2", b"3")
    ch.queue(f"{name}/x", exclusive=False, durable=True, arguments={"x-max-length": 2, "x-dead-letter-exchange": "x"})
    got = client.subscribe(f"/amq/queue/{name}%2Fx", id="s").message()
    eq((got.body, got["destination"], got["subscription"]), (b"2", f"/queue/{name}%2Fx", "s"))
    eq(got["message-id"], f"T_s@@{client.connected['session']}@@1")
    other = server.client()
    other.send("SEND", destination=f"/queue/{name}%2Fx")
    other.error("precondition_failed", "inequivalent arg")


@check
def an_auto_delete_queue_can_be_subscribed_to_again_at_once():
    if not TOKKI:
        skip("RabbitMQ declares a queue only once for each connection")
    for durable in ["false", "true"] * 6:  # The outcome depends on the shards of the client and the queue.
        terms = {"destination": f"/queue/{unique()}", "id": 1, "durable": durable, "auto_delete": "true"}
        client = server.client()
        client.sock.sendall((frame("SUBSCRIBE", **terms) + frame("UNSUBSCRIBE", id=1)) * 3)
        client.subscribe(**terms).publish(terms["destination"], b"a")
        eq(client.bodies(1), [b"a"])


@check
def a_bare_name_is_a_queue_and_it_may_be_a_quorum_queue():
    name = unique()
    client = server.client().subscribe(name, x_queue_type="quorum", ack="client")
    client.publish(name, b"a")
    eq(client.message()["destination"], f"/queue/{name}")


@check
def topics_and_exchanges_reach_every_subscriber():
    key = unique()
    first, second = server.client().subscribe(f"/topic/{key}.*"), server.client().subscribe(f"/topic/{key}.#")
    first.publish(f"/topic/{key}.a.b", b"deep")
    first.publish(f"/exchange/amq.topic/{key}.a", b"flat")
    eq(second.bodies(2), [b"deep", b"flat"])
    eq(first.message()["destination"], f"/topic/{key}.a")
    for destination in "/exchange/amq.fanout", f"/exchange/amq.direct/{key}":
        first.subscribe(destination, id=None).publish(destination, b"x")
        got = first.message()
        eq((got["destination"], got.get("subscription")), (destination, None))
        first.call("UNSUBSCRIBE", destination=destination)


@check
def a_durable_subscription_whose_queue_was_deleted_works_again():
    name = unique()
    durable = {"durable": "true", "auto_delete": "false", "x_queue_name": name}
    server.client().subscribe(f"/topic/{name}", **durable).disconnect()
    server.amqp().rpc("queue.delete", queue=name)
    client = server.client().subscribe(f"/topic/{name}", **durable)
    client.publish(f"/topic/{name}", b"new")
    eq(client.bodies(1), [b"new"])


@check
def a_durable_subscription_collects_until_it_is_deleted():
    durable = {"durable": "true", "auto_delete": "false"}
    queue = "stomp-subscription-gEcUF2j2rfrNYilAmbA5tg"
    server.client().subscribe("/topic/dur", **durable).disconnect()
    assert exists(queue)
    server.client().publish("/topic/dur", b"meanwhile")
    client = server.client().subscribe("/topic/dur", **durable)
    eq(client.message().body, b"meanwhile")
    client.call("UNSUBSCRIBE", id=1, **durable)
    assert not exists(queue)


@check
def a_named_subscription_queue_goes_with_its_subscriber():
    name = unique()
    client = server.client().subscribe("/topic/a", x_queue_name=name, durable="true")
    assert exists(name)
    client.sock.close()
    until(lambda: not exists(name))


@check
def the_subscriber_hears_when_its_queue_is_deleted():
    name = unique()
    client = server.client().subscribe(f"/queue/{name}")
    server.amqp().rpc("queue.delete", queue=name)
    eq(client.error("Server cancelled subscription", "delivered for \"id='1'\".")["subscription"], "1")
    client.disconnect()


@check
def replies_come_through_a_temporary_queue():
    queue, caller = f"/queue/{unique()}", server.client()
    caller.publish(queue, b"1", b"2", reply_to="/temp-queue/answers")
    worker = server.client().subscribe(queue)
    (address,) = {worker.message()["reply-to"] for _ in range(2)}
    assert address.startswith("/reply-queue/amq.gen-")
    worker.publish(address, b"done")
    got = caller.message()
    eq((got.body, got["subscription"]), (b"done", "/temp-queue/answers"))


@only("tokkimq", "rabbitmq3")
def direct_reply_to():
    queue, caller = f"/queue/{unique()}", server.client().subscribe("/amq/queue/amq.rabbitmq.reply-to")
    worker = server.client().subscribe(queue)
    caller.publish(queue, b"?", reply_to="amq.rabbitmq.reply-to")
    worker.publish(worker.message()["reply-to"], b"!")
    eq(caller.message().body, b"!")


@check
def properties_cross_in_both_directions():
    same = dict(content_type="a/b", content_encoding="e", correlation_id="c", expiration="900000", type="t")
    same |= dict(user_id="guest", app_id="app", priority=3, timestamp=5, reply_to="/topic/r")
    headers = same | dict(persistent="true", amqp_message_id="m", own="1")
    props = same | dict(delivery_mode=2, message_id="m", headers={"own": "1"})
    ch, key = server.amqp(), unique()
    queue, client = ch.queue(), server.client().subscribe(f"/topic/{key}")
    client.send("SEND", b"there", destination=f"/amq/queue/{queue}", **headers)
    eq(until(lambda: ch.get(queue)).props, props)
    ch.publish("amq.topic", key, b"back" * 50000, props | {"headers": {"own": Tagged("I", 1), "table": {"a": 1}}})
    got = client.message()
    eq({name: got.get(name.replace("_", "-")) for name in headers}, {k: str(v) for k, v in headers.items()})
    assert "table" not in got and got.body == b"back" * 50000


@only("tokkimq")
def a_publisher_cannot_forge_headers_or_frames():
    key = unique()
    client = server.client().subscribe(f"/topic/{key}")
    forged = {"content-length": "9", "subscription": "2", "user-id": "root", "a\0ck": "x", "x": "\0ERROR\n\n"}
    server.amqp().publish("amq.topic", key, b"", {"headers": forged | {"long": ":" * 100000}})
    got = client.message()
    eq(set(got), {"subscription", "destination", "message-id", "redelivered", "x", "long"})
    eq((got["subscription"], got["x"]), ("1", "ERROR\n\n"))


@only("tokkimq")
def a_byte_array_that_is_text_becomes_a_header():
    client = server.client().subscribe(f"/topic/{(key := unique())}")
    server.amqp().publish("amq.topic", key, b"", {"headers": {"a": Tagged("x", b"text"), "b": Tagged("x", b"\xff")}})
    got = client.message()
    eq((got.get("a"), got.get("b")), ("text", None))


@only("tokkimq")
def a_delayed_exchange_takes_its_first_message():
    name = server.amqp().exchange(unique(), "x-delayed-message", arguments={"x-delayed-type": "fanout"})
    client = server.client().subscribe(f"/exchange/{name}")
    client.publish(f"/exchange/{name}", b"much later", x_delay=3600000)
    client.publish(f"/exchange/{name}", b"soon", x_delay=10)
    eq(client.message().body, b"soon")


@only("tokkimq", "rabbitmq4")
def the_consumer_with_the_higher_priority_is_served():
    queue = f"/queue/{unique()}"
    client = server.client().subscribe(queue, id="low", x_priority=-1).subscribe(queue, id="high", x_priority=5)
    client.publish(queue, b"1", b"2")
    eq([client.message()["subscription"] for _ in range(2)], ["high", "high"])


@only("tokkimq", "rabbitmq4")
def a_stream_is_read_from_an_offset_and_with_a_filter():
    stream, writer = f"/queue/{unique()}", server.client()
    for colour in "red", "green", "blue", None:
        writer.publish(stream, b"x", persistent="true", x_queue_type="stream", x_stream_filter_value=colour)
    for offset, more, wanted in (
        ("first", {}, "0123"),
        ("offset=2", {}, "23"),
        ("timestamp=1000000000", {}, "0123"),
        ("first", {"x_stream_filter": "red,blue"}, "02"),
        ("first", {"x_stream_filter": "green", "x_stream_match_unfiltered": "true"}, "13"),
    ):
        reader = server.client().subscribe("/amq" + stream, ack="client", prefetch_count=9, x_stream_offset=offset, **more)
        eq("".join(reader.message()["x-stream-offset"] for _ in wanted), wanted)
    if TOKKI:
        writer.send("SUBSCRIBE", destination=stream, id=1, x_stream_offset="offset=x")
        writer.error("Invalid header", "x-stream-offset")


@only("tokkimq")
def a_refused_subscription_deletes_only_a_queue_that_it_has_created():
    for kind, is_old in ("classic", False), ("quorum", False), ("classic", True):
        name, client = unique(), server.client()
        if is_old:
            server.amqp().queue(name, exclusive=False, durable=True, arguments={"x-queue-type": kind})
        terms = {"durable": "true", "auto_delete": "false", "x_queue_name": name, "x_queue_type": kind}
        client.send("SUBSCRIBE", destination="/exchange/absent/a", id=1, **terms)
        client.error("not_found", "no exchange")
        eq(exists(name), is_old, kind)


with Server() as server:
    main()
