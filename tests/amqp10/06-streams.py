# SPDX-License-Identifier: Apache-2.0
# Streams as sources: offsets, filters by value, by property and by SQL.
from amqp10_client import *
from harness import *

OFFSET = "rabbitmq:stream-offset-spec"
s = Session()
stream = s.queue("stream")
SENT = [
    message(
        b"%d" % i,
        properties={"subject": f"order {i}"},
        application={"n": i, "color": color},
        annotations={"x-stream-filter-value": color},
    )
    for i, color in enumerate(["red", "green", "blue"] * 2)
]
s.sender(stream).put(*SENT)


def key_of(descriptor):
    """RabbitMQ knows an SQL filter only under the key "sql-filter"."""
    return Symbol(descriptor.removeprefix("amqp:"))


def source(filters, address=stream):
    filters = {OFFSET: "first"} | filters
    return Fields("source", address=address, filter={key_of(k): Described(k, v) for k, v in filters.items()})


def read(filters, address=stream, **fields):
    link = s.receiver(None, 0, source=source(filters, address), **fields)
    eq(set(link.attach.source.filter), {OFFSET, *map(key_of, filters)} - ({"unknown"} if is_at_least(4, 1) else set()))
    return [int(one.data) for one in link.drain()]


@check
def offsets():
    for spec, first in ("first", 0), (Typed("ulong", 4), 4), ("last", 5), ("next", 6), (Typed("timestamp", 1000), 0):
        eq(read({OFFSET: spec, "unknown": 1}), list(range(first, 6)), spec)
    eq(len(read({}, snd_mode=SETTLED)), 6)


@check
def messages_keep_their_bytes():
    got = s.receiver(None, 1, source=source({OFFSET: Typed("ulong", 2)})).get()
    eq((got.annotations["x-stream-offset"], got.annotations["x-stream-filter-value"]), (2, "blue"))
    assert got.payload.endswith(SENT[2][SENT[2].index(b"\0Ss") :])


@check
def by_filter_value():
    filters = {"rabbitmq:stream-filter": ["red", "blue"], "rabbitmq:stream-match-unfiltered": False}
    link = s.receiver(None, source=source(filters))
    eq([int(link.get().data) for _ in range(4)], [0, 2, 3, 5])


@since(4, 2)
def by_property_and_by_sql():
    eq(read({"amqp:properties-filter": symbols({"subject": "&s: 4"})}), [4])
    eq(read({"amqp:application-properties-filter": {"color": "&p:re", "n": Typed("long", 3)}}), [3])
    eq(read({"amqp:sql-filter": "p.subject LIKE 'order%' AND (n % 2 = 1 OR color IN ('red'))"}), [0, 1, 3, 5])


@since(4, 2)
def sql_counts_characters_and_has_exact_integers():
    sent = [message(b"%d" % i, application={"n": Typed("ulong", 2**64 - 2 + i), "t": "%a"[i]}) for i in range(2)]
    s.sender(address := s.queue("stream")).put(*sent)
    for sql in f"n = {2**64 - 2}", "n * n % 2 = 0", "t LIKE 'ü%' ESCAPE 'ü'", f"t IN ('%', '{'ü' * 4082}')":
        eq(read({"amqp:sql-filter": sql}, address), [0], sql[:30])


@since(4, 2)
def filters_of_values_of_other_types():
    values = [3, 3.0, Typed("timestamp", 3), "3", b"3", True, None]
    sent = [message(b"%d" % i, application={"v": value, "a.v": 1}) for i, value in enumerate(values)]
    s.sender(address := s.queue("stream")).put(*sent, b"7")
    for sql, found in (
        ("v <> 3", [3, 4, 5]),
        ("NOT v > 2", [3, 4, 5]),
        ("v > FALSE", []),
        ("+v = v", [0, 1, 2]),
        ("[a.v] = 3", []),
    ):
        eq(read({"amqp:sql-filter": sql}, address), found, sql)
    for value, found in (Typed("float", 3), [0, 1, 2]), (b"3", [3, 4]), (Symbol("&p:3"), []), (None, list(range(7))):
        eq(read({"amqp:application-properties-filter": {"v": value}}, address), found, value)


@check
def an_empty_filter_value_counts_as_none():
    sent = [message(b"%d" % i, annotations={"x-stream-filter-value": value}) for i, value in enumerate(["", "red"])]
    s.sender(address := s.queue("stream")).put(*sent)
    eq(read({"rabbitmq:stream-filter": "red", "rabbitmq:stream-match-unfiltered": True}, address), [0, 1])


@only("tokkimq")
def wrong_filters_are_refused():
    Receiver(s, None, source=source({"amqp:sql-filter": "done = true"}))
    s.fails("detach", "invalid-field", "upper case")
    Receiver(s, None, source=source({"amqp:sql-filter": "n = "}))
    s.fails("detach", "invalid-field", "a value is missing")
    bloated = source({})
    bloated.filter = {Raw(encode([None] * 30_000)): Described("rabbitmq:stream-offset-spec", "first")}
    Receiver(s, None, source=bloated)
    s.fails("detach", "invalid-field", "too many values")


@since(4, 2)
def messages_that_are_filtered_out_take_no_credit(ch):
    ch.rpc("confirm.select")
    for address in s.queue("stream"), s.queue("stream"):
        for i in range(3000):
            ch.publish("", name_of(address), b"%d" % i, {"headers": {"n": i}})
        until(lambda: s.count(address) == 3000)
        link = s.receiver(None, 1, source=source({"amqp:sql-filter": "n IN (1500, 1501, 1502, 2999)"}, address))
        eq([link.get().data, bodies(link.drain(1)), bodies(link.drain())], [b"1500", [b"1501"], [b"1502", b"2999"]])


@since(4, 2)
def costly_filters_pause_and_go_on():
    costly = " OR ".join(["text LIKE '%" + "a" * 200 + "b'", *(f"f{i}" for i in range(80)), "n = 9", "n = 39"])
    others = {f"g{i}": None for i in range(500)} | {"text": "a" * 600}
    for address in s.queue("stream"), s.queue("stream"):
        s.sender(address).put(*(message(b"%d" % i, application=others | {"n": i}) for i in range(40)))
        link = s.receiver(None, 0, source=source({"amqp:sql-filter": costly}, address))
        eq(bodies(link.drain()), [b"9", b"39"])


main()
