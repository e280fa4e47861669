# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# The shovels of a migration serve clients of both brokers once, over few connections, and keep what a message has.
import os
import time
import uuid

from codec import Tagged
from forwarding import FORWARDING, OUTBOX, TAP, await_binding, forward, subscribe
from harness import TARGET, TOKKI, check, eq, main, skip, until
from links import Cable, Site, keys, numbers, start_other, start_ours
from moving import amqp10
from proton import Message, symbol, ulong

ours, other = start_ours(), start_other()
# The nack of a full queue does not show which queue has failed, so each classic one gets the message again.
COPIES = 2
# The confirm of a message for a full queue takes seconds, so such messages are published without one.
PERSISTENT = {"delivery_mode": 2}


def sites():
    there = Site(other)
    return Site(ours, there.vhost), there


def ends(old, new):
    if new.broker is ours:
        return {"src_uri": old.uri, "dest_uri": new.local, "dest_protocol": "local"}
    return {"src_uri": old.local, "src_protocol": "local", "dest_uri": new.uri}


def move(old, new, queue, role="queue", **more):
    here = new if new.broker is ours else old
    here.set("shovel", queue, **{"migration": role, "src_queue": queue, **ends(old, new), **more})


@check
def subscribers_and_work_queues_get_each_message_once():
    here, there = sites()
    subscribers = [site.channel() for site in (here, there)]
    for site, channel in zip((here, there), subscribers):
        channel.bind(site.queue("work"), channel.exchange("news", "topic", durable=True), "#")
        queue = channel.queue(exclusive=True)
        channel.bind(queue, "news", "sport.*")
        channel.bind(queue, "amq.headers", "by-header", league=1)
        channel.consume(queue, no_ack=True)
    forward(here, there)
    move(there, here, "work", "followed-queue")
    here.status(FORWARDING, ready=True)
    for site, first in (here, 0), (there, 100):
        site.fill("sport.chess", numbers(50, first), "news")
        site.fill("weather", numbers(50, first + 50), "news")
        for channel in subscribers:
            got = [(m.exchange, m.routing_key, m.body.decode()) for m in channel.deliveries(50)]
            eq(got, [("news", "sport.chess", n) for n in numbers(50, first)])
        site.fill("", ["headers"], "amq.headers", headers={"league": 1})
        eq([channel.delivery().body for channel in subscribers], [b"headers"] * 2)
    forward(here, there, "forwarding-end")
    until(lambda: here.names("parameters/shovel") == ["work"], "the end of the forwarding")
    eq(sorted(here.bodies("work", 200)), sorted(numbers(200)))
    for site, channel in zip((here, there), subscribers):
        channel.quiet()
        eq([name for name in site.names("queues") + site.names("exchanges") if "migration" in name], [])


@check
def requests_follow_the_server_and_replies_find_the_caller():
    here, there = sites()
    here.queue("rpc"), there.queue("rpc")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    for serving, calling in (there, here), (here, there):
        server, caller = serving.channel(), calling.channel()
        server.consume("rpc", no_ack=True)
        move(there, here, "rpc", "followed-queue")
        here.status("rpc", reversed=serving is there, state="running")
        for address in caller.queue(exclusive=True), "amq.rabbitmq.reply-to":
            caller.consume(address, no_ack=True)
            caller.publish("", "rpc", "question", {"reply_to": address})
            server.publish("", server.delivery().props["reply_to"], "answer", {"correlation_id": "7"}, mandatory=True)
            reply = caller.delivery()
            eq((reply.body, reply.props), (b"answer", {"correlation_id": "7"}))
        for exchange in "", "amq.direct":
            server.publish(exchange, "nobody", "lost", mandatory=True)
            eq(server.wait("basic.return").body, b"lost")
        server.c.end()
    here.delete_shovel("rpc")
    eq([name for name in there.names("exchanges") if "migration" in name], [])


@check
def a_request_does_not_overtake_the_binding_for_its_reply():
    here, there = sites()
    here.queue("rpc"), there.queue("rpc")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    for serving, calling, queue in (there, here, OUTBOX), (here, there, TAP):
        server = subscribe(serving, "amq.topic", queue)
        server.consume("rpc", no_ack=True)
        await_binding(calling, queue, queue)
        move(there, here, "rpc", "followed-queue")
        for exchange, key in [("", "rpc"), ("amq.topic", queue)] * 2:
            caller = subscribe(calling, "amq.direct", address := str(uuid.uuid4()))
            caller.publish(exchange, key, "question", {"reply_to": address})
            server.publish("amq.direct", server.delivery().props["reply_to"], "answer")
            eq(caller.delivery().body, b"answer")
        server.c.end()


@check
def messages_that_rabbitmq_cannot_convert_pass_the_tap():
    if TARGET != "rabbitmq4":
        skip("only RabbitMQ 4 fails to convert them")
    here, there = sites()
    here.ch.bind(here.queue("near"), "amq.direct", "k")
    here.ch.bind(here.queue("copied"), "amq.direct", "cc")
    server = subscribe(there, "amq.direct", "rpc")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    here.fill("rpc", ["question"], "amq.direct", reply_to=here.queue("replies"))
    connection, exotic, nested = amqp10(there), {"inferred": True, "properties": {"id": uuid.uuid4()}}, [{"a": 1}]
    sender = connection.create_sender("/exchanges/amq.direct/k")
    for body in numbers(100):
        sender.send(Message(body.encode(), annotations={symbol("x-cc"): ["cc"]}, **exotic))
        there.fill("k", [f"plain {body}"], "amq.direct", headers={"nested": nested})
    connection.create_sender("/queues/" + server.delivery().props["reply_to"]).send(Message(b"answer", **exotic))
    connection.close()
    there.fill("cc", numbers(2100, 100), "amq.direct")
    until(lambda: here.ch.count("copied") >= 2100, patience=60)
    forward(here, there, "forwarding-end")
    until(lambda: here.names("parameters/shovel") == [], "the end of the forwarding")
    got = {m.body.decode(): m.props.get("headers", {}).get("nested") for m in here.take("near", 200)}
    eq(got, dict.fromkeys(numbers(100)) | {f"plain {body}": nested for body in numbers(100)})
    eq((here.bodies("replies", 1), here.ch.count("copied")), (["answer"], 2200))


@check
def a_user_id_comes_back_and_cannot_be_forged():
    here, there = sites()
    there.api.put("/users/mover", {"password": "guest", "tags": ""})
    there.api.put(f"/permissions/{there.vhost}/mover", dict.fromkeys(("configure", "write", "read"), ".*"))
    there.uri = there.uri.replace("guest:", "mover:")
    near, far = (subscribe(site, "amq.direct", "k") for site in (here, there))
    forward(here, there)
    here.status(FORWARDING, ready=True)
    props = {"user_id": "guest", "headers": {"b": 1, "a": "2"}}
    near.publish("amq.direct", "k", "true", props)
    eq(near.delivery().props, props)
    headers = far.delivery().props["headers"]
    headers["x-tokki-seal"] = Tagged("x", headers["x-tokki-seal"])
    for body, changed, user in ("true", {}, "guest"), ("false", {}, None), ("true", {"b": 2}, None):
        far.publish("amq.direct", "k", body, {"headers": headers | changed})
        eq(near.delivery().props.get("user_id"), user)


@check
def an_idle_followed_queue_has_no_consumer_of_the_move():
    here, there = sites()
    here.queue("q"), there.queue("q")
    move(there, here, "q", "followed-queue")
    here.status("q", state="running")
    there.fill("q", ["moves"])
    until(lambda: here.ch.count("q") == 1 and there.consumers("q") == 0)
    there.ch.consume("q", exclusive=True)
    eq(there.ch.delivery().body, b"moves")


@check
def a_deleted_forwarding_diverts_nothing():
    here, there = sites()
    forward(here, there, login="guest:wrong")
    assert "wrong" not in here.status(FORWARDING, reason="401")["reason"]
    forward(here, there)
    here.status(FORWARDING, ready=True)
    here.ch.bind(here.queue("late"), "amq.direct", "k")
    there.ch.bind(there.ch.queue(exclusive=True), "amq.direct", "k")
    await_binding(there, TAP, "k")
    await_binding(here, OUTBOX, "k")
    here.delete_shovel(FORWARDING)
    here.fill("k", ["stays"], "amq.direct")
    eq(here.bodies("late", 1), ["stays"])


@check
def a_full_queue_of_the_other_broker_gets_its_messages_later():
    here, there = sites()
    limit = {"max-length": 3, "overflow": "reject-publish"}
    there.api.put(f"/policies/{there.vhost}/limit", {"pattern": "^small", "definition": limit})
    there.fill(there.queue("small-full"), ["old"] * 3)
    there.ch.bind("small-full", "amq.topic", "sport.*")
    there.ch.bind(there.queue("small-unrelated"), "amq.topic", "weather.*")
    subscribers = [subscribe(site, "amq.topic", "#") for site in (here, there)]
    forward(here, there)
    here.status(FORWARDING, ready=True)
    for key, body in ("sport.chess", "1"), ("sport.golf", "2"), ("news", "3"):
        here.ch.publish("amq.topic", key, body, PERSISTENT)
        for channel, is_proven in zip(subscribers, (not TOKKI, False)):
            copies = 1 if key == "news" or is_proven else COPIES
            eq([m.body.decode() for m in channel.deliveries(copies)], [body] * copies)
    here.status(FORWARDING + ".out", forwarded=1, pending=2)
    until(lambda: here.api.get(f"/queues/{here.vhost}/{OUTBOX}").get("messages") == 2, "the outbox keeps them")
    late = [(m.routing_key, m.body) for m in there.take("small-full", 5)[3:]]
    eq(sorted(late), [("sport.chess", b"1"), ("sport.golf", b"2")])
    here.status(FORWARDING + ".out", forwarded=3, pending=0)
    here.fill("news", ["last"], "amq.topic")
    eq([channel.delivery().body for channel in subscribers], [b"last"] * 2)
    eq([there.ch.count(queue) for queue in ("small-full", "small-unrelated")], [0, 0])


@check
def a_full_queue_behind_an_alternate_that_only_the_other_broker_has_gets_its_message():
    here, there = sites()
    there.fill(there.queue("full", x_max_length=1, x_overflow="reject-publish"), ["first"])
    there.ch.bind("full", "amq.fanout")
    there.ch.exchange("inner", arguments={"alternate-exchange": "amq.fanout"})
    there.ch.rpc("exchange.bind", source="amq.direct", destination="inner", routing_key="k")
    subscriber = subscribe(there, "amq.direct", "k")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    here.ch.publish("amq.direct", "k", "second", PERSISTENT)
    eq(subscriber.delivery().body, b"second")
    eq(there.bodies("full", 2), ["first", "second"])


@check
def a_refusing_queue_that_is_deleted_ends_the_retries():
    here, there = sites()
    there.ch.bind(there.queue("leaves", x_max_length=0, x_overflow="reject-publish"), "amq.headers", league=1)
    subscriber = subscribe(there, "amq.headers", "")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    here.ch.publish("amq.headers", "", "once", {"headers": {"league": 1}, **PERSISTENT})
    eq([m.body for m in subscriber.deliveries(COPIES)], [b"once"] * COPIES)
    there.ch.rpc("queue.delete", queue="leaves")
    here.status(FORWARDING + ".out", forwarded=1, pending=0)
    subscriber.quiet()


@check
def subscribers_that_leave_rabbitmq_cause_no_loss():
    if TOKKI:
        skip("only RabbitMQ nacks for a queue that is being deleted")
    here, there = sites()
    there.ch.bind(there.queue("work"), "amq.fanout")
    staying = subscribe(there, "amq.fanout", "")
    leaving = [subscribe(there, "amq.fanout", "") for _ in range(10)]
    forward(here, there)
    here.status(FORWARDING, ready=True)
    for turn, channel in enumerate(leaving):
        for body in numbers(100, 100 * turn):
            here.ch.publish("amq.fanout", "", body, {"delivery_mode": 2})
        channel.deliveries(100 * turn + 1)
        channel.c.close()
    here.status(FORWARDING + ".out", forwarded=1000, pending=0)
    eq([m.body.decode() for m in staying.deliveries(1000)], numbers(1000))
    staying.quiet()
    got = there.bodies("work", there.ch.count("work"))
    print(f"{len(got) - 1000} messages were nacked and came twice")
    eq((list(dict.fromkeys(got)), [body for body in got if got.count(body) > COPIES]), (numbers(1000), []))


@check
def only_a_queue_that_proves_to_have_a_nacked_message_is_spared():
    if TOKKI:
        skip("only RabbitMQ gives evidence")
    here, there = sites()
    there.ch.bind(there.queue("full", x_max_length=0, x_overflow="reject-publish"), "amq.topic", "nacked.*")
    there.ch.bind(there.queue("large"), "amq.topic", "nacked.large")
    there.ch.bind(there.queue("silent", x_queue_type="quorum"), "amq.topic", "nacked.small")
    there.ch.bind(there.queue("confirms", x_queue_type="quorum"), "amq.topic", "#")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    for key in "before", "nacked.small", "nacked.large", "after":
        here.fill(key, ["x" * 5000 if "large" in key else "x"], "amq.topic")
    here.status(FORWARDING + ".out", forwarded=2, pending=2)
    there.ch.rpc("queue.delete", queue="full")
    here.status(FORWARDING + ".out", forwarded=4, pending=0)
    eq([there.ch.count(queue) for queue in ("large", "silent", "confirms")], [2, 2, 4])


@check
def a_message_whose_exchange_the_other_broker_has_deleted_is_routed_here():
    here, there = sites()
    for site in here, there:
        site.ch.bind(site.queue("work"), site.ch.exchange("news", "direct", durable=True), "copy")
    there.ch.bind(there.ch.queue(exclusive=True), "news", "k")
    cable = Cable(other.port)
    there.uri = there.uri_at(cable.port)
    forward(here, there)
    here.status(FORWARDING, ready=True)
    here.status(FORWARDING + ".out", state="running")
    cable.flows.clear()
    here.fill("k", ["kept"], "news", headers={"CC": ["copy"]})
    there.ch.rpc("exchange.delete", exchange="news")
    cable.flows.set()
    got = here.take("work", 1)[0]
    eq((got.exchange, got.routing_key, got.props["headers"]), ("news", "k", {"CC": ["copy"]}))


@check
def a_retry_for_the_tap_keeps_its_address():
    here, there = sites()
    limit = {"max-length": 100, "overflow": "reject-publish"}
    there.api.put(f"/operator-policies/{there.vhost}/limit", {"pattern": "tap", "definition": limit})
    there.ch.bind(there.queue("full", x_max_length=0, x_overflow="reject-publish"), "amq.direct", "k")
    subscriber = subscribe(here, "amq.direct", "k")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    here.ch.publish("amq.direct", "k", "either queue may have refused it", PERSISTENT)
    got = [(m.exchange, m.routing_key, m.props.get("headers") or {}) for m in subscriber.deliveries(2)]
    eq(got, [("amq.direct", "k", {})] * 2)
    there.ch.rpc("queue.delete", queue="full")
    here.status(FORWARDING + ".out", pending=0)


@check
def a_full_queue_of_this_broker_causes_no_loss_and_no_duplicate():
    here, there = sites()
    here.fill(here.queue("full", x_max_length=1, x_overflow="reject-publish"), ["first"])
    here.ch.bind("full", "amq.direct", "k")
    subscriber = subscribe(here, "amq.direct", "k")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    there.fill("k", ["second"], "amq.direct")
    eq(subscriber.delivery().body, b"second")
    here.status(FORWARDING + ".in", pending=1)
    eq(here.bodies("full", 2), ["first", "second"])
    here.status(FORWARDING + ".in", pending=0)
    subscriber.quiet()


@check
def queues_share_connections_and_fail_alone():
    here, there = sites()
    for queue in numbers(12):
        here.queue(queue), there.queue(queue)
        move(there, here, queue, src_uri=there.uri + "?channel_max=8", detect_amqp10=False)
    for queue in numbers(12):
        here.status(queue, state="running")
    for site, count in (there, 2), (here, 1):
        until(lambda: len(site.api.get(f"/vhosts/{site.vhost}/connections")) == count + 1, "few connections")
    there.ch.rpc("queue.delete", queue="0")
    here.status("0", reason="NOT_FOUND")
    there.fill("1", numbers(2000))
    eq(here.bodies("1", 2000), numbers(2000))


@check
def shovels_that_wait_for_amqp10_keep_their_channels():
    if not TOKKI:
        skip("counts events of a TokkiMQ")
    here, there = sites()
    queues = numbers(40)
    for queue in queues:
        here.queue(queue), there.queue(queue)
        there.ch.bind(queue, "amq.fanout")
        move(there, here, queue)
    for queue in queues:
        here.status(queue, state="running")

    def opened():
        return there.api.get("/overview")["churn_rates"]["channel_created"]

    before = opened()
    there.fill("", ["first"], "amq.fanout")
    for queue in queues:
        eq(here.bodies(queue, 1), ["first"])
    # Each shovel switches three times. Statistics lag, so its first channel and a few others may count as well.
    until(lambda: opened() >= before + 2 * len(queues), "the statistics")
    assert opened() - before <= 7 * len(queues)


@check
def retry_counts_go_on():
    here, there = sites()
    for site in there, here:
        site.queue("q", x_dead_letter_exchange="")
        if site is there:
            there.fill("q", ["job"])
        else:
            move(there, here, "q")
        site.ch.send("basic.reject", delivery_tag=until(lambda: site.ch.get("q", no_ack=False)).delivery_tag)
        until(lambda: site.ch.count("q") == 1)
    eq(here.ch.get("q").props["headers"]["x-death"][0]["count"], 2)


@check
def dead_letters_of_both_protocols_can_be_read_after_the_way_back():
    if TARGET == "rabbitmq3":
        skip("needs the addresses of RabbitMQ 4")
    here, there = sites()
    there.queue("q")
    # A letter for a stream gets a hidden header at every compatibility level.
    for queue in here.queue("q"), here.queue("log", x_queue_type="stream"):
        here.ch.bind(queue, "amq.fanout")
    here.queue("dies", x_dead_letter_exchange="amq.fanout", x_message_ttl=0)
    here.fill("dies", ["plain"], headers={"nested": [1]})
    old, new = amqp10(here), amqp10(there)
    sender = old.create_sender("/queues/dies")
    for _ in range(2):
        sender.send(Message(b"own", inferred=True, subject="kept", ttl=600))
    move(here, there, "q")
    here.status("q", forwarded=3)
    plain, own = (there.ch.get("q").props["headers"] for _ in range(2))
    [death] = new.create_receiver("/queues/q").receive().annotations["x-opt-deaths"]
    order = "ttl queue reason count first-time last-time exchange routing-keys".split()
    eq((plain.get("nested"), own["x-death"][0]["count"], list(death)), ([1], 1, order))
    old.close(), new.close()


@check
def each_protocol_keeps_its_fields_there_and_back():
    if TARGET == "rabbitmq3":
        skip("needs the addresses of RabbitMQ 4")
    nested = {"limits": [1, {"soft": 2}]}
    typed = [
        Message(body=b"data", inferred=True, id=uuid.uuid4(), subject="created", properties={"kind": symbol("a")}),
        Message(body="value", id=ulong(7), group_id="g", group_sequence=3, creation_time=1700000000.5),
    ]
    fields = "body id subject properties group_sequence creation_time".split()
    here, there = sites()
    connection = amqp10(there)
    for queue in "classic", "quorum":
        here.queue(queue, x_queue_type=queue), there.queue(queue, x_queue_type=queue)
        sender = connection.create_sender(f"/queues/{queue}")
        for message in typed:
            sender.send(message)
        there.fill(queue, ["plain"], headers=nested)
        for old, new in (there, here), (here, there):
            move(old, new, queue)
            here.status(queue, forwarded=3, converted=0)
            here.delete_shovel(queue)
        receiver = connection.create_receiver(f"/queues/{queue}", name=f"reader of {queue}", credit=0)
        for message in typed:
            got = receiver.receive()
            eq([repr(getattr(got, field)) for field in fields[2:]], [repr(getattr(message, f)) for f in fields[2:]])
            eq((got.body, got.id), (message.body, message.id))
            receiver.accept()
        receiver.close()
        eq(there.take(queue, 1)[0].props["headers"]["limits"], nested["limits"])
    connection.close()


@check
def a_classic_backlog_of_both_protocols_keeps_all_fields():
    if TARGET == "rabbitmq3":
        skip("needs the addresses of RabbitMQ 4")
    here, there = sites()
    here.queue("q"), there.queue("q")
    nested = {"limits": [1, {"soft": 2}]}
    own_fields = {"reply_to": "/exchanges/a/b"}, {"properties": {"x-a": 1}}, {"group_id": "g" * 300}
    old, new = amqp10(there), amqp10(here)
    sender = old.create_sender("/queues/q")
    for count, fields in zip((1100, 2, 0), own_fields):
        there.fill("q", numbers(count), headers=nested)
        sender.send(Message(b"own", inferred=True, **fields))
    move(there, here, "q", detect_amqp10=True)
    here.status("q", forwarded=1105, converted=0, unchecked=0)
    receiver = new.create_receiver("/queues/q", credit=0)
    for count, fields in zip((1100, 2, 0), own_fields):
        for body in numbers(count):
            plain = here.ch.get("q")
            eq((plain.body.decode(), plain.props["headers"]), (body, nested))
        got = receiver.receive()
        eq({name: getattr(got, name) for name in fields}, fields)
    old.close(), new.close()


@check
def a_message_that_loses_its_user_keeps_its_other_fields():
    here, there = sites()
    here.queue("q"), there.queue("q")
    there.api.put("/users/mover", {"password": "guest", "tags": ""})
    there.api.put(f"/permissions/{there.vhost}/mover", dict.fromkeys(("configure", "write", "read"), ".*"))
    old, new = amqp10(here), amqp10(there)
    sender = old.create_sender("/queues/q")
    sender.send(Message(b"a", inferred=True, user_id=b"guest", subject="kept", properties={"k": 1}))
    sender.send(Message(b"b", inferred=True, group_id="g", properties={"k": 2}))
    move(here, there, "q", dest_uri=there.uri.replace("guest:", "mover:"))
    receiver = new.create_receiver("/amq/queue/q" if TARGET == "rabbitmq3" else "/queues/q")
    got = [(m.user_id, m.subject, m.group_id, m.properties) for m in (receiver.receive(), receiver.receive())]
    eq(got, [(b"", "kept", None, {"k": 1}), (b"", None, "g", {"k": 2})])
    old.close(), new.close()


@check
def a_message_that_the_other_broker_routes_keeps_its_fields():
    here, there = sites()
    here.ch.bind(here.queue("late"), "amq.direct", "k")
    there.ch.bind(there.ch.queue(exclusive=True), "amq.direct", "k")
    forward(here, there)
    here.status(FORWARDING, ready=True)
    connection = amqp10(here)
    connection.create_sender("/exchanges/amq.direct/k").send(Message("value", subject="created"))
    got = connection.create_receiver("/queues/late").receive()
    eq((got.body, got.subject), ("value", "created"))
    here.status(FORWARDING + ".in", forwarded=1)
    connection.close()


@check
def conversions_are_counted():
    if TARGET == "rabbitmq3":
        skip("needs the addresses of RabbitMQ 4")
    here, there = sites()
    for site in here, there:
        site.queue("q", x_queue_type="quorum", x_delivery_limit=1)
    connection = amqp10(there)
    sender = connection.create_sender("/queues/q")
    sender.send(Message("a value shows its protocol"))
    sender.send(Message(b"data does not", inferred=True, subject="lost"))
    connection.close()
    move(there, here, "q")
    here.status("q", forwarded=2, converted=1, unchecked=1)


@check
def a_probe_does_not_use_up_the_last_delivery():
    here, there = sites()
    for site in here, there:
        site.queue("q", x_queue_type="quorum", x_delivery_limit=10)
    there.fill("q", ["worn"])
    for _ in range(10):
        tag = until(lambda: there.ch.get("q", no_ack=False)).delivery_tag
        there.ch.send("basic.reject", delivery_tag=tag, requeue=True)
    there.fill("q", ["fresh"])
    move(there, here, "q", detect_amqp10=True)
    until(lambda: here.ch.count("q"))
    eq(here.ch.get("q").body, b"worn")


@check
def a_shovel_that_stops_returns_no_last_delivery():
    here, there = sites()

    def stop_midway(old, new, limit):
        queue, bodies = str(uuid.uuid4()), numbers(2000)
        for site in old, new:
            site.queue(queue, x_queue_type="quorum", x_delivery_limit=limit)
        old.fill(queue, bodies)
        if limit:
            holder = old.channel()
            holder.consume(queue)
            holder.deliveries(len(bodies))
            holder.c.end()
            until(lambda: old.ch.count(queue) == len(bodies))
        move(old, new, queue)
        until(lambda: new.ch.count(queue))
        here.delete_shovel(queue)
        until(lambda: old.ch.count(queue) + new.ch.count(queue) == len(bodies), f"all messages, with limit {limit}")

    stop_midway(there, here, 0)
    stop_midway(there, here, 1)
    stop_midway(here, there, 0)


@check
def an_export_that_stops_at_a_full_queue_uses_up_no_delivery():
    here, there = sites()
    there.queue("q", x_max_length=5, x_overflow="reject-publish")
    here.fill(here.queue("q", x_queue_type="quorum", x_delivery_limit=0), numbers(100))
    move(here, there, "q")
    here.status("q", forwarded=5, blocked_status="flow")
    here.delete_shovel("q")
    until(lambda: here.ch.count("q") == 95, "the messages that have not moved")
    eq(there.ch.drain("q") + here.ch.drain("q"), numbers(100))


@check
def a_shovel_that_is_deleted_over_amqp10_leaves_nothing():
    if TARGET == "rabbitmq3":
        skip("needs the addresses of RabbitMQ 4")
    here, there = sites()
    there.queue("q", x_max_length=1, x_overflow="reject-publish")
    connection = amqp10(here)
    sender = connection.create_sender("/queues/" + here.queue("q"))
    for body in "fits", "waits":
        sender.send(Message(body))
    connection.close()
    move(here, there, "q")
    here.status("q", forwarded=1, blocked_status="flow")
    here.delete_shovel("q")
    eq([name for name in there.names("exchanges") if "migration" in name], [])


@check
def a_slow_broker_causes_no_duplicate():
    if "TOKKI_LONG_WAITS" not in os.environ:
        skip("outwaits the patience of an ordinary shovel; set TOKKI_LONG_WAITS")
    here, there = sites()
    cable = Cable(other.port)
    here.queue("q"), there.queue("q")
    move(here, there, "q", dest_uri=there.uri_at(cable.port))
    here.status("q", state="running")
    cable.flows.clear()
    here.fill("q", ["once"])
    here.status("q", pending=1)
    move(here, there, "q")
    time.sleep(6)
    cable.flows.set()
    here.fill("q", ["next"])
    eq(there.bodies("q", 2), ["once", "next"])


@check
def only_administrators_migrate():
    here, there = sites()
    here.api.put("/users/maker", {"password": "p", "tags": "policymaker"})
    here.api.put(f"/permissions/{here.vhost}/maker", dict.fromkeys(("configure", "write", "read"), ".*"))
    value = keys({"migration": "queue", "src_queue": "q", **ends(there, here)})
    here.api.as_user("maker", "p").put(f"/parameters/shovel/{here.vhost}/s", {"value": value}, 400)
    assert "'management'" in here.set("shovel", FORWARDING, 400, migration="forwarding", **ends(there, here))["reason"]


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
