# SPDX-License-Identifier: Apache-2.0
# The answer to an attach, several volatile queues, and conversions that keep what the publisher sent.
import time

from amqp10_client import SETTLED, Session, name_of, session_at, since
from amqp10_codec import Described, Fields, Raw, Symbol, message, symbol_array, symbols
from codec import Tagged
from configured import Configured
from harness import by_level, check, connect, eq, main, only, unique, until


@since(4, 2)
def the_answer_to_an_attach_names_outcomes_and_capabilities():
    s = Session()
    source = Fields("source", address=s.queue("stream"), timeout=60, capabilities=symbol_array("queue"))
    got = s.receiver(None, source=source).attach
    eq((got.source.default_outcome.kind, len(got.source.outcomes)), ("released", 4))
    eq((got.source.capabilities, got.source.timeout), (["queue"], 60))
    eq(got.offer, ["AMQP_FILTEX_PROP_V1_0", "AMQP_FILTEX_SQL_V1_0"])
    got = s.sender(None, target=Fields("target", dynamic=True, capabilities=symbol_array("temporary-queue"))).attach
    eq(got.target.node_properties["lifetime-policy"], Described("amqp:delete-on-close:list", []))


@since(4, 2)
def a_session_has_several_volatile_queues():
    s, volatile = Session(), symbol_array("rabbitmq:volatile-queue")
    source = Fields("source", dynamic=True, expiry_policy=Symbol("link-detach"), capabilities=volatile)
    links = [s.receiver(None, source=source, snd_mode=SETTLED) for _ in range(3)]
    links.pop().detach()
    for link in links:
        s.sender(link.attach.source.address).put(link.name.encode())
        eq(link.get().data, link.name.encode())


def expect_joined_data(s, ch):
    for parts in [b"a", b"", b"bc"], [b"a" * 150_000, b"b" * 200_000]:
        sent = Raw(message(properties={"subject": "s"}) + b"".join(map(message, parts)) + message(footer={"x-f": 1}))
        s.sender(queue := s.queue("quorum")).put(sent, sent)
        got = ch.get(name_of(queue))
        assert got.body == b"".join(parts) and "type" not in got.props, got.props
        link = s.receiver(queue)
        s.settle(first := link.get(), "modified", annotations=symbols({"x-opt-why": "busy"}))
        assert first.payload.endswith(sent) and link.get().payload.endswith(sent)
        link = s.receiver(stream := s.queue("stream"))
        ch.consume(name_of(stream))
        s.sender(stream).put(sent)
        assert ch.delivery().body == b"".join(parts) and link.get().payload.endswith(sent)


@only("tokkimq")
def level_4_2_joins_data_sections_only_for_other_protocols():
    with Configured("tokkimq.compatibility = 4.2\n") as broker:
        ch = connect(port=broker.port).channel()
        ch.rpc("basic.qos", prefetch_count=10)
        expect_joined_data(s := session_at(broker), ch)
        s.peer.close()
        ch.c.end()


@check
def a_repeated_death_has_its_last_time():
    s = Session()
    s.sender(queue := s.queue(dead_letter_exchange="")).put(message(b"a", properties={"subject": "s"}))
    s.settle((link := s.receiver(queue)).get(), "rejected")
    first_ms = (got := link.get()).annotations["x-opt-deaths"][0]["first-time"]
    until(lambda: time.time() * 1000 > first_ms + 1100, "the next second")
    s.settle(got, "rejected")
    [death] = link.get().annotations["x-opt-deaths"]
    assert death["first-time"] == first_ms < death["last-time"], death


@check
def a_dead_letter_keeps_its_deaths_when_it_is_published_again(ch):
    s = Session()
    dead, again = s.queue(), s.queue()
    s.sender(s.queue(message_ttl=0, dead_letter_exchange="", dead_letter_routing_key=name_of(dead))).put(b"a")
    letter = s.receiver(dead).get()
    eq(letter.header.first_acquirer, by_level(True, False))
    s.sender(again).put(Raw(letter.payload), Raw(letter.payload))
    [death] = ch.get(name_of(again)).props["headers"]["x-death"]
    eq((death["reason"], death["count"], "time" in death), ("expired", 1, True))
    got = s.receiver(again).get()
    eq((got.header.first_acquirer, got.annotations["x-opt-deaths"]), (True, letter.annotations["x-opt-deaths"]))


@only("tokkimq")
def sections_in_the_headers_of_rabbitmq_3(ch):
    s = Session()
    link = s.receiver(queue := s.queue())
    headers = {"x-amqp-1.0-app-properties": message(application={"n": 1}), "x-amqp-1.0-footer": b"malformed"}
    for user, subject in (None, "s"), (b"somebody else", None):
        headers["x-amqp-1.0-properties"] = message(properties={"subject": "s", "user": user})
        tagged = {name: Tagged("S", value) for name, value in headers.items()}
        ch.publish("", name_of(queue), b"a", {"message_id": "m", "headers": tagged})
        got = link.get()
        eq((got.properties.subject, got.properties.user, got.application), (subject, None, {"n": 1}))
        eq(set(got.annotations), {"x-exchange", "x-routing-key"})


@check
def conversions_follow_the_level(ch):
    s = Session()
    link = s.receiver("/topic/" + (key := unique()))
    ch.publish("amq.topic", key, b"a", {"message_id": "m", "headers": {"x-correlation-id": "own"}})
    got = link.get()
    eq((got.properties.subject, got.properties.correlation_id), (by_level(key, None), None))
    s.sender(queue := s.queue()).put(Raw(message(b"a", properties={"reply_to": "/queue/answers"}) + message(b"b")))
    props = ch.get(name_of(queue)).props
    eq((props["reply_to"], props.get("type")), by_level(("answers", "amqp-1.0"), ("/queue/answers", None)))


@check
def an_empty_key_of_version_1_stands_for_the_subject():
    s = Session()
    link = s.receiver("/topic/" + (key := unique()))
    s.sender("/exchange/amq.topic/").put(message(b"a", properties={"subject": key}))
    eq(link.get().data, b"a")


main()
