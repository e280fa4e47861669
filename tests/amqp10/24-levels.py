# SPDX-License-Identifier: Apache-2.0
# What receivers get at each compatibility level, and a deprecated form of filters.
import uuid
from unittest import mock

from amqp10_client import Receiver, name_of, session_at
from amqp10_codec import Described, Fields, message, symbols
from configured import Configured
from harness import connect, eq, main, only

ID = uuid.UUID(int=7)
OFFSET = "rabbitmq:stream-offset-spec"


@only("tokkimq")
def at_3_13_the_address_of_the_receiver_chooses_the_form():
    with Configured("tokkimq.compatibility = 3.13") as broker:
        s, ch = session_at(broker), connect(port=broker.port).channel()
        for prefix, wanted in ("/amq/queue/", (ID.urn, "/queue/a b")), ("/queues/", (ID, "/queues/a%20b")):
            ch.publish("", queue := name_of(s.queue()), "x", {"message_id": ID.urn, "reply_to": "a b"})
            got = s.receiver(prefix + queue).get().properties
            eq((got.id, got.reply_to), wanted)
        body = message(value="v") + message(footer={"x-f": 1})
        ch.publish("", name_of(queue := s.queue()), body, {"type": "amqp-1.0"})
        eq(s.receiver(queue).get().value, "v")


@only("tokkimq")
def at_4_2_a_dead_letter_tells_its_failed_deliveries():
    with Configured("tokkimq.compatibility = 4.2") as broker:
        s, ch = session_at(broker), connect(port=broker.port).channel()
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
