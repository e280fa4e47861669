# SPDX-License-Identifier: Apache-2.0
# What receivers get at each compatibility level, and a deprecated form of filters.
import contextlib
import time
import uuid
from unittest import mock

from amqp10_client import Receiver, name_of, session_at
from amqp10_codec import Described, Fields, Raw, message, symbols
from codec import decode_properties
from configured import Configured
from harness import connect, eq, main, only, until

ID = uuid.UUID(int=7)
OFFSET = "rabbitmq:stream-offset-spec"


@contextlib.contextmanager
def clients_at(level):
    """Yields a session and a channel. They end first, so that the broker's stop does not wait for them."""
    with Configured(f"tokkimq.compatibility = {level}") as broker:
        s, ch = session_at(broker), connect(port=broker.port).channel()
        yield s, ch
        s.peer.sock.close()
        ch.c.end()


def read_stream(session, address):
    source = Fields("source", address=address, filter=symbols({OFFSET: Described(OFFSET, "first")}))
    return session.receiver(None, source=source).get()


@only("tokkimq")
def at_3_13_the_address_of_the_receiver_chooses_the_form():
    with clients_at("3.13") as (s, ch):
        for prefix, wanted in ("/amq/queue/", (ID.urn, "/queue/a b")), ("/queues/", (ID, "/queues/a%20b")):
            ch.publish("", queue := name_of(s.queue()), "x", {"message_id": ID.urn, "reply_to": "a b"})
            got = s.receiver(prefix + queue).get().properties
            eq((got.id, got.reply_to), wanted)
        body = message(value="v") + message(footer={"x-f": 1})
        ch.publish("", name_of(queue := s.queue()), body, {"type": "amqp-1.0"})
        eq(s.receiver(queue).get().value, "v")


@only("tokkimq")
def at_4_2_a_dead_letter_tells_its_failed_deliveries():
    with clients_at("4.2") as (s, ch):
        letters = s.receiver(target := s.queue())
        for strategy in "at-most-once", "at-least-once":
            rules = {"queue-type": "quorum", "delivery-limit": 2, "overflow": "reject-publish"}
            rules |= {"dead-letter-exchange": "", "dead-letter-routing-key": name_of(target)}
            arguments = {f"x-{key}": value for key, value in rules.items()} | {"x-dead-letter-strategy": strategy}
            link = s.receiver("/queues/" + ch.queue(strategy, exclusive=False, durable=True, arguments=arguments))
            for outcomes, count in ("rejected", 1), ("modified rejected", 2), ("modified released modified", 2):
                ch.publish("", strategy, "x")
                for outcome in outcomes.split():
                    s.settle(link.get(), outcome, **({"failed": True} if outcome == "modified" else {}))
                eq(letters.get().header.delivery_count, count, outcomes)
            for has_failed in False, True:
                ch.publish("", strategy, "x")
                s.settle(link.get(), "modified", failed=has_failed, undeliverable=True)
                eq(letters.get().header.delivery_count or 0, int(has_failed))


@only("tokkimq")
def at_3_13_an_entry_has_its_key_as_the_subject():
    with clients_at("3.13") as (s, ch):
        ch.bind(stream := name_of(s.queue("stream")), "amq.topic", "a.b")
        ch.publish("amq.topic", "a.b", "x", {"message_id": "m", "app_id": "shop"})
        got = read_stream(s, f"/amq/queue/{stream}").properties
        eq((got.id, got.subject, got.group), ("m", "a.b", "shop"))


@only("tokkimq")
def deaths_have_milliseconds():
    def dies_twice():
        ch.publish("", name_of(queue := s.queue(dead_letter_exchange="")), "x")
        s.settle((link := s.receiver(queue)).get(), "rejected")
        [first] = (got := link.get()).annotations["x-opt-deaths"]
        until(lambda: time.time() * 1000 > first["first-time"] + 5, "a later millisecond")
        s.settle(got, "rejected")
        [second] = link.get().annotations["x-opt-deaths"]
        eq((first["last-time"], second["first-time"]), (first["first-time"],) * 2)
        return 0 < second["first-time"] % 1000 < second["last-time"] % 1000

    def dies_into_a_stream():
        stream = s.queue("stream")
        s.sender(s.queue(message_ttl=0, dead_letter_exchange="", dead_letter_routing_key=name_of(stream))).put(b"x")
        return read_stream(s, stream).annotations["x-opt-deaths"][0]["first-time"] % 1000 > 0

    for level, shows_milliseconds in ("4.2", dies_twice), ("3.13", dies_into_a_stream):
        with clients_at(level) as (s, ch):
            until(shows_milliseconds, "a death that is not at a whole second")


@only("tokkimq")
def at_4_2_conversions_leave_nothing_out():
    with clients_at("4.2") as (s, ch):
        body = message(value="v") + message(footer={"x-f": 1})
        s.sender(stream := s.queue("stream")).put(Raw(sent := message(application={"b": b"ab"}) + body))
        assert read_stream(s, stream).payload.endswith(sent)
        headers = {"x-death": [{"queue": "q"}], "x-reply-to-topic": "a.b"}
        ch.publish("", name_of(stream), "x", {"headers": {"x-basic-type": "order"}})
        ch.rpc("basic.qos", prefetch_count=2)
        ch.consume(name_of(stream), arguments={"x-stream-offset": "first"})
        first, second = ch.deliveries(2)
        tag = decode_properties(first.raw_props, typed=True)["headers"]["b"].tag
        eq((first.body, tag, second.props.get("type")), (body, "S", "order"))
        ch.bind(name_of(queue := s.queue()), "amq.topic", "k")
        ch.publish("amq.topic", "k", body, {"type": "amqp-1.0", "headers": headers})
        got = s.receiver(queue).get().annotations
        eq({name: got.get(name) for name in [*headers, "x-basic-type"]}, headers | {"x-basic-type": "amqp-1.0"})


@only("tokkimq")
def filters_without_a_descriptor_can_be_forbidden():
    with Configured("deprecated_features.permit.amqp_filter_set_bug = false") as broker:
        s = session_at(broker)
        s.sender(stream := s.queue("stream")).put(b"x")
        source = Fields("source", address=stream, filter=symbols({OFFSET: Described(OFFSET, "first")}))
        eq(s.receiver(None, source=source).get().data, b"x")
        Receiver(s, None, source=Fields("source", address=stream, filter=symbols({OFFSET: "first"})))
        s.fails("detach", "invalid-field", "amqp_filter_set_bug")


@only("tokkimq")
def a_waiting_dead_letter_keeps_its_count_over_a_restart():
    with Configured("tokkimq.compatibility = 4.2") as broker:
        s, ch = session_at(broker), connect(port=broker.port).channel()
        rules = {"queue-type": "quorum", "delivery-limit": 2, "overflow": "reject-publish"}
        rules |= {"dead-letter-exchange": "amq.fanout", "dead-letter-strategy": "at-least-once"}
        ch.queue("work", exclusive=False, durable=True, arguments={f"x-{key}": value for key, value in rules.items()})
        link = s.receiver("/queues/work")
        counts = {b"modified rejected": 2, b"modified released modified": 2, b"modified modified": 3}
        for outcomes in counts:
            ch.publish("", "work", outcomes)
            for outcome in outcomes.decode().split():
                s.settle(link.get(), outcome, **({"failed": True} if outcome == "modified" else {}))
        link.get()  # The stop is the last message's third failure.
        for _ in range(2):
            assert not broker.halt()
            broker.start()
        s, ch = session_at(broker), connect(port=broker.port).channel()
        letters = s.receiver(target := s.queue())
        ch.bind(name_of(target), "amq.fanout")
        # When all nodes of a cluster stop at once, the replicas may miss the last settles and counts.
        while broker.company.others and (left := ch.get("work", no_ack=False)):
            print("still in the queue:", left.body)
            ch.send("basic.reject", delivery_tag=left.delivery_tag, requeue=False)
            counts[left.body] = mock.ANY
        eq({got.data: got.header.delivery_count for got in [letters.get() for _ in counts]}, counts)


@only("tokkimq")
def at_3_13_a_key_brings_the_headers_of_the_plugin_back():
    with Configured("tokkimq.compatibility = 3.13\namqp1_0.convert_app_props_to_amqp091_headers = false") as broker:
        s, ch = session_at(broker), connect(port=broker.port).channel()
        s.sender(queue := s.queue()).put(message(b"x", properties={"subject": "s"}, application={"n": 1}))
        props = ch.get(name_of(queue)).props
        eq(sorted(props["headers"]), ["x-amqp-1.0-app-properties", "x-amqp-1.0-properties"])
        eq(props["type"], "binary")
        ch.publish("", name_of(queue := s.queue()), "x", props)
        eq(s.receiver(queue).get().properties.subject, "s")


main()
