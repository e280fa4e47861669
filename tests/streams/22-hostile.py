# SPDX-License-Identifier: Apache-2.0
# The stream protocol: bad frames, silent and greedy peers cost only their own connection.
import random

from harness import *
from replicated import numbers
from stream_client import *


@check
def nothing_works_before_the_login():
    for c in server.raw(), server.raw().greet(), server.raw().greet().authenticate():
        c.send("create", pack("I", 1), "early", {})
        c.closed(UNKNOWN_FRAME)
    for command, fields in ("open", (pack("I", 1), "/")), ("tune", (pack("II", 0, 0),)):
        c = server.raw().greet()
        c.send(command, *fields)
        c.closed(UNKNOWN_FRAME)


@check
def sizes_are_refused_before_their_bytes_come():
    for c, head in (
        (server.raw(), b"GET / HTTP/1.1\r\n"),
        (server.raw(), pack("IH", 70_000, KEYS["publish"])),
        (server.client(), pack("IH", 2**21, KEYS["create"])),
        (server.client(), pack("IH", 2**32 - 1, KEYS["publish"])),
    ):
        c.sock.sendall(head)
        c.closed(TOO_LARGE)


@check
def a_malformed_batch_stores_nothing():
    owner = server.client()
    stream, good = owner.declare(owner.create()), pack("Q", 1) + entry(b"good")
    for items in [good, good[:-1]], [good + b"x"], [good, pack("Q", 2) + sub_batch([])], pack("I", 2**31) + good:
        c = server.client()
        c.declare(stream)
        c.send("publish", b"\0", items)
        c.closed(UNKNOWN_FRAME)
    owner.send_entries([pack("BHII", 0x90, 1, 2**31, 1) + b"x"], first_id=3)
    eq(owner.errors(), [(3, PRECONDITION)])
    eq(owner.stats(stream)["first_chunk_id"], -1)


@check
def long_names():
    c, long = server.client(), "n" * 30_000
    stream = c.create()
    c.create(long, PRECONDITION)
    c.create(code=PRECONDITION, max_age=long)
    c.create_super_stream([long], code=PRECONDITION)
    c.create_super_stream([str(i) for i in range(1001)], code=PRECONDITION)
    c.declare(long, code=NO_STREAM)
    c.join(stream, long, code=PRECONDITION)
    c.subscribe(stream, **{long: ""})
    c.subscribe(stream, subscription=1, code=PRECONDITION, **{f"filter.{i}": i for i in range(1025)})
    c.store(stream, long, 1)
    eq((c.stored(stream, long), c.metadata(long)[0]), (None, NO_STREAM))
    server.client(vhost=long, code=BAD_VHOST)
    server.raw().greet().authenticate(long, code=BAD_LOGIN)


@check
def a_publisher_far_beyond_its_credits_gets_all_confirms():
    c = server.client()
    stream = c.declare(c.create())
    ids = sum((c.send_entries([entry(b"")] * count) for count in [70_000] + [100] * 50), [])
    assert c.confirms(len(ids)) == ids
    eq(c.stats(stream)["committed_offset"], len(ids) - 1)


@check
def a_consumer_that_does_not_read_holds_little():
    c, sleeper = server.client(), server.client()
    stream, bodies = c.declare(c.create()), [os.urandom(100_000) for _ in range(5)]
    for _ in range(80):
        c.publish(bodies)
    sleeper.subscribe(stream, credit=65535)
    c.subscribe(stream)
    c.take(400)
    assert max(row["send_pend"] for row in server.api().get("/connections")) < 2_000_000
    assert sleeper.take(400) == bodies * 80


@check
def a_member_that_never_answers_loses_its_turn():
    mute, next_one = server.client(), server.client()
    stream = mute.create()
    mute.join(stream)
    next_one.join(stream)
    next_one.turn(True)
    mute.closed(PRECONDITION)


@check
def random_commands_and_sudden_ends():
    seed = int(os.environ.get("TOKKI_SEED", time.time_ns()))
    print("seed", seed)
    chance, one = random.Random(seed), pack("I", 1)

    def any_frame():
        stream, number = chance.choice(["r-0", "r-1"]), pack("B", chance.randrange(3))
        group = {"single_active_consumer": "true", "name": "g", "super_stream": "r"}
        rare = [("delete", one, stream), ("delete_super_stream", one, "r")]
        usual = [
            ("create_super_stream", one, "r", ["r-0", "r-1"], ["0", "1"], {}),
            ("create", one, stream, {}),
            ("declare_publisher", one, number, chance.choice([None, "p"]), stream),
            ("delete_publisher", one, number),
            ("publish", number, [pack("Q", 1) + entry(bytes(chance.choice([1, 5000])))]),
            ("subscribe", one, number, stream, start("first"), pack("H", 1), chance.choice([{}, group])),
            ("consumer_update", pack("IH", chance.randrange(4), OK), start("first")),
            ("unsubscribe", one, number),
            ("credit", number, pack("H", 2)),
            ("store_offset", "name", stream, pack("Q", 1)),
            ("resolve_offset", one, stream, start(("time", 0))),
        ]
        return frame(*chance.choice(rare + usual * 4))

    for _ in range(10):
        crowd = [server.client() for _ in range(4)]
        for c in crowd:
            c.sock.sendall(b"".join(any_frame() for _ in range(100)))
        crowd[0].send("close", one, pack("H", OK), "")
        crowd[0].closed()
        for c in crowd:
            c.drop()
    until(lambda: server.broker.status()["consumers"] == 0, "the end of all consumers")
    c = server.client()
    c.subscribe(c.declare(c.create()))
    c.publish(numbers(0, 3))
    eq(c.take(3), numbers(0, 3))


SETTINGS = "stream.request_timeout = 1000", "stream.initial_credits = 200", "stream.credits_required_for_unblocking = 50"
with Server(*SETTINGS) as server:
    main()
