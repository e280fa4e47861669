# SPDX-License-Identifier: Apache-2.0
# The stream protocol: publishing, consuming, offsets, filters and single active consumers.
import gzip

import streams
from harness import *
from replicated import numbers
from stream_client import *


def filled(*chunks):
    c = server.client()
    stream = c.declare(c.create())
    for body in chunks:
        c.publish([body])
    return c, stream


@check
def entries_of_all_sizes_come_back_in_order():
    for _ in range(3):  # streams on each shard
        c, stream = filled()
        batches = [numbers(0, 3000), [b""], [os.urandom(900_000)], [os.urandom(5000) for _ in range(400)]]
        for bodies in batches:
            c.publish(bodies)
        c.subscribe(stream, credit=1)
        assert c.take(3402) == sum(batches, [])


@check
def a_stored_offset_does_not_let_retention_remove_the_newest_messages():
    c = server.client()
    stream = c.declare(c.create(stream_max_segment_size_bytes=5000, max_length_bytes=100))
    for letter in b"a", b"b":
        c.publish([letter * 6000])
    until(lambda: c.stats(stream)["first_chunk_id"] == 1, "retention")
    c.store(stream, "reader", 1)
    until(lambda: c.stored(stream, "reader") == 1, "the stored offset")
    if TOKKI:
        until(lambda: any(b"reader" in path.read_bytes() for path in streams.files(server.broker)), "its file")
    c.quiet(stream)
    eq(c.stats(stream)["first_chunk_id"], 1)
    c.subscribe(stream, "last")
    eq(c.take(1), [b"b" * 6000])


@check
def readers_that_overtake_each_other_get_all_entries():
    """TokkiMQ gives readers at the same place one delivery, and hands its file reads to the one that is ahead."""
    c, stream = filled()
    sent = [os.urandom(20_000) for _ in range(600)]
    for at in range(0, len(sent), 3):
        c.publish(sent[at : at + 3])
    readers = {server.client(): [] for _ in range(3)}
    for reader in readers:
        reader.subscribe(stream, credit=1)
    late = server.client()
    for turn, (reader, got) in enumerate(list(readers.items()) * 40):
        got += reader.take(min(len(sent) - len(got), 1 + turn * 7 % 50))
        if turn == 10:
            late.subscribe(stream, where=301, credit=1)
    assert all(got == sent for got in readers.values())
    assert late.take(300)[-299:] == sent[301:]


@check
def ids_of_publishers_and_subscriptions():
    c, stream = filled()
    c.declare(stream, 0, code=PRECONDITION)
    c.declare(stream, 255, "name")
    c.declare(stream, 2, "name", PRECONDITION)
    c.declare(stream, 2, "n" * 300, PRECONDITION)
    c.ask("delete_publisher", b"\xff")
    c.ask("delete_publisher", b"\xff", code=NO_PUBLISHER)
    c.send_entries([entry(b"a"), entry(b"b")], 255, first_id=5)
    eq(c.errors(), [(5, NO_PUBLISHER), (6, NO_PUBLISHER)])
    c.subscribe(stream, subscription=255)
    c.subscribe(stream, subscription=255, code=SUBSCRIPTION_EXISTS)
    c.unsubscribe(255)
    c.credit(1, 255)
    eq(c.wait(KEYS["credit"] | RESPONSE).number("HB"), (NO_SUBSCRIPTION, 255))


@check
def duplicates_are_confirmed_and_dropped():
    c, stream = filled()
    eq(c.sequence(stream, "name"), 0)
    c.declare(stream, 1, "name")
    c.publish([b"a", b"b"], 1, first_id=10)
    c.publish([b"again", b"c"], 1, first_id=11)
    eq(c.sequence(stream, "name"), 12)
    c.subscribe(stream)
    eq(c.take(3), [b"a", b"b", b"c"])


@check
def the_highest_publishing_id_is_a_sequence_too():
    c, stream = filled()
    c.declare(stream, 1, "name")
    c.publish([b"last"], 1, first_id=2**64 - 1)
    eq(c.sequence(stream, "name"), 2**64 - 1)


@check
def an_evicted_offset_is_logged():
    if not TOKKI:
        skip("RabbitMQ evicts no offset")
    c, stream = filled(b"x")
    c.store(stream, "monthly-report", 0)
    c.sock.sendall(b"".join(frame("store_offset", f"pod-{n}", stream, pack("Q", 0)) for n in range(65536)))
    line = f"stream='{stream}' vhost='/' consumer='monthly-report'".encode()
    until(lambda: line in server.broker.log(), "the warning")


@check
def sub_entry_batches_pass_through():
    c, stream = filled()
    batches = [sub_batch(numbers(0, 10), compression, gzip.compress if compression else bytes) for compression in range(5)]
    c.confirms(len(c.send_entries(batches)))
    c.publish([b"behind"])
    c.subscribe(stream)
    eq((c.take(5), c.chunk().offset), (batches, 50))


@check
def one_chunk_for_each_credit():
    c, stream = filled(b"a", b"b", b"c", b"d")
    c.ask("command_versions", [pack("HHH", KEYS["deliver"], 1, 2)])
    c.subscribe(stream, credit=1)
    eq(c.chunk().committed, 3)
    c.quiet(stream)
    c.credit(2)
    eq([c.chunk().offset, c.chunk().offset], [1, 2])
    c.quiet(stream)


@check
def where_consumers_begin():
    c, stream = filled(b"a", b"b")
    between = int(time.time() * 1000) + 20
    until(lambda: time.time() * 1000 > between + 20)
    for body in b"c", b"d":
        c.publish([body])
    starts = {"first": 0, 1: 1, ("time", 1): 0, ("time", between): 2, "last": 3, "next": 4, 99: 4, ("time", 2 * between): 4}
    for i, (where, offset) in enumerate(starts.items()):
        c.subscribe(stream, where, i, credit=1)
        if TOKKI:  # RabbitMQ has it from 4.3 on
            eq(c.ask("resolve_offset", stream, start(where), {}).number("HQ"), (4, offset), where)
    c.publish([b"e"])
    eq({chunk.subscription: chunk.offset for chunk in (c.chunk() for _ in starts)}, dict(enumerate(starts.values())))


@check
def statistics():
    c, stream = filled()
    for first, last in (-1, -1), (0, 0), (0, 1):
        stats = c.stats(stream)
        eq((stats["first_chunk_id"], stats["committed_chunk_id"]), (first, last))
        c.publish([b"x"])


@check
def stored_offsets():
    c, stream = filled(b"a")
    eq(c.stored(stream, "name"), None)
    for offset in 7, 0:
        c.store(stream, "name", offset)
        until(lambda: c.stored(stream, "name") == offset)
    c.store("missing", "name", 1)
    c.ask("query_offset", "name", "missing", code=NO_STREAM)
    c.publish([b"b"])
    c.subscribe(stream)
    eq(c.take(2), [b"a", b"b"])


@check
def filters():
    c, stream = filled(b"none")
    for value in "red", "green", "blue":
        c.publish([value.encode()], filter_value=value)
    c.subscribe(stream, **{"filter.0": "red", "filter.1": "blue"})
    eq(c.take(2), [b"red", b"blue"])
    c.subscribe(stream, subscription=1, match_unfiltered="true", **{"filter.0": "blue"})
    eq(c.take(2), [b"none", b"blue"])


@only("tokkimq")
def large_batches_of_one_read_are_filtered_each_by_itself():
    c, stream = filled()
    batches = [[pack("Q", 1) + encode(value) + entry(value.encode())] * 100 for value in ("red", "blue")]
    c.sock.sendall(b"".join(frame("publish", b"\0", batch, version=2) for batch in batches))
    c.subscribe(stream, **{"filter.0": "blue"})
    eq(set(c.take(100)), {b"blue"})


@check
def amqp_has_the_same_log():
    (c, stream), ch = filled(b"by 5552"), server.amqp()
    ch.rpc("basic.qos", prefetch_count=10)
    ch.rpc("basic.consume", queue=stream, arguments={"x-stream-offset": "first"})
    eq(ch.wait("basic.deliver").body, b"by 5552")
    c.subscribe(stream, "next")
    ch.publish("", stream, b"by 5672")
    assert c.take(1)[0].endswith(b"by 5672")


@check
def single_active_consumer():
    (c, stream), second, third = filled(b"a", b"b"), server.client(), server.client()
    c.subscribe(stream, single_active_consumer="true", code=PRECONDITION)
    for each in c, second, third:
        each.join(stream)
        each.stats(stream)  # RabbitMQ answers before it has added the member
    c.turn(True)
    eq(c.take(2), [b"a", b"b"])
    second.quiet(stream)
    c.unsubscribe()
    second.turn(True, 1)
    eq(second.take(1), [b"b"])
    third.quiet(stream)
    second.drop()
    third.turn(True, "last")
    eq(third.take(1), [b"b"])


@check
def partitions_are_shared_out_after_the_last_reader_has_answered():
    first, second = server.client(), server.client()
    name = first.create_super_stream("01")
    for i in 0, 1:
        first.join(f"{name}-{i}", subscription=i, super_stream=name)
        eq(first.turn(True), i)
    for i in 0, 1:
        second.join(f"{name}-{i}", subscription=i, super_stream=name)
    stream = second.declare(f"{name}-1")
    second.quiet(stream)
    eq((first.turn(False), second.turn(True)), (1, 1))
    second.publish([b"x"])
    eq(second.take(1), [b"x"])
    first.quiet(stream)
    second.drop()
    eq((first.turn(True, "first"), first.take(1)), (1, [b"x"]))


with Server() as server:
    main()
