# SPDX-License-Identifier: Apache-2.0
# What the broker notes for itself is in no entry that a stream client gets, and in no listing.
import io
import re

import amqp10_codec
from codec import Tagged
from harness import check, eq, main
from stream_client import Server, pack


def annotations_of(encoded):
    file = io.BytesIO(encoded)
    while isinstance(section := amqp10_codec.decode(file), amqp10_codec.Fields):
        pass
    return section.value


def reader_of(stream):
    ch = server.amqp()
    ch.rpc("basic.qos", prefetch_count=10)
    ch.consume(stream, arguments={"x-stream-offset": "first"})
    return ch


@check
def entries_have_only_public_annotations():
    client = server.client()
    ch, entries = reader_of(stream := client.create()), []
    sent = [{"trace": {"id": "1"}}, {}, {"list": ["long" * 100]}, {"x-mqtt-qos2": Tagged("l", 7)}]
    for headers in sent:
        ch.publish("", stream, b"body", {"delivery_mode": 2, "headers": headers | {"x-mqtt-topic": "own"}})
    eq(ch.deliveries(len(sent))[0].props["headers"]["trace"], {"id": "1"})
    client.subscribe(stream)
    while len(entries) < len(sent):
        entries += client.chunk().messages
    for encoded in entries:
        eq(annotations_of(encoded), {"x-exchange": "", "x-routing-key": stream, "x-mqtt-topic": "own"})
        assert encoded.endswith(b"body"), encoded


@check
def the_header_x_basic_type_is_an_annotation_unless_there_is_a_type():
    client, ch = server.client(), server.amqp()
    client.subscribe(stream := client.create())
    for props in {}, {"type": "property"}:
        ch.publish("", stream, b"", props | {"headers": {"x-basic-type": "header"}})
        eq(annotations_of(client.chunk().messages[0])["x-basic-type"], props.get("type", "header"))


@check
def an_annotation_of_a_stream_client_sets_no_properties():
    client = server.client()
    sent = amqp10_codec.message(b"a", annotations={"x-opt-basic-properties": b"\x80\0\3a/b"}, application={"n": 1})
    client.subscribe(stream := client.declare(client.create()))
    client.send_entries([pack("I", len(sent)) + sent])
    eq(client.chunk().messages, [sent])
    eq(reader_of(stream).delivery().props, {"headers": {"n": 1, "x-stream-offset": 0}})


@check
def an_entry_that_imitates_the_broker_sets_no_properties():
    client, public = server.client(), {"x-exchange": "", "x-routing-key": "key"}
    private = {"x-opt-basic-properties": b"\x80\0\3a/b", "x-mqtt-retain": True}
    sent = amqp10_codec.message(b"a", annotations=public | private, application={"n": 1})
    size = pack("I", int.from_bytes(sent[4:8], "big") - 3)  # The broker gives its first key a length of one byte.
    sent = sent[:4] + size + sent[8:].replace(b"\xb3\0\0\0", b"\xa3", 1)
    entry, ch = pack("I", len(sent)) + sent, reader_of(stream := client.declare(client.create()))
    client.send_entries([entry, pack("BHII", 0x80, 1, len(entry), len(entry)) + entry])
    client.send_entries([entry], 0, 7, "red")
    eq([got.props for got in ch.deliveries(3)], [{"headers": {"n": 1, "x-stream-offset": at}} for at in range(3)])
    client.subscribe(stream)
    eq(annotations_of(client.chunk().messages[0]), public)


@check
def a_subscription_is_listed_once_with_its_own_properties():
    client, ch = server.client(), server.amqp()
    stream = client.declare(client.create())
    for subscription in range(2):
        client.join(stream, subscription=subscription)
    client.turn(True)
    client.publish([b"a"])
    client.chunk()
    queue = server.api().get(f"/queues/%2F/{stream}")
    rows = sorted(queue["consumer_details"], key=lambda row: row["consumer_tag"])
    eq((queue["consumers"], [row["activity_status"] for row in rows]), (2, ["single_active", "waiting"]))
    eq([rows[0][name] for name in ("consumer_tag", "ack_required", "prefetch_count")], ["stream.subid-0", False, 0])
    eq(rows[0]["arguments"], {"single-active-consumer": "true", "name": "group"})
    ch.rpc("basic.qos", prefetch_count=1)
    ch.refused(406, re.compile(".*reserved.*"), "basic.consume", queue=stream, arguments={"x-stream-group": "group"})


@check
def an_entry_without_a_routing_key_takes_its_first_further_key():
    c, ch = server.client(), server.amqp()
    sent = amqp10_codec.message(b"x", annotations={"x-cc": ["first", "second"]})
    stream = c.declare(c.create())
    c.send_entries([pack("I", len(sent)) + sent])
    c.confirms(1)
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume(stream, arguments={"x-stream-offset": "first"})
    eq(ch.delivery().routing_key, "first")


with Server("stream.heartbeat = 0") as server:
    main()
