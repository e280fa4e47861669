# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Peers that break the rules, read nothing or vanish change nothing for others, and leave nothing behind.
import random
import select

from amqp10_client import *
from harness import *
from stomp_client import Server

if not TOKKI:
    skip("starts TokkiMQ brokers")

BEGIN = dict(next_outgoing_id=0, incoming_window=9, outgoing_window=9)
FLOW = dict(next_in=0, in_window=9, next_out=0, out_window=9)


def raw(body, offset=2, kind=0):
    return struct.pack(">IBBH", len(body) + 8, offset, kind, 0) + body


@check
def frames_that_break_the_rules():
    deep = b"\x45"
    for _ in range(5000):
        deep = sized(0xD0, b"\0\0\0\1" + deep)
    for wrong, *answer in (
        (b"\xff" * 8, "close", "connection:framing-error"),
        (bytes(8), "close", "connection:framing-error"),
        (raw(b"", offset=200), "close", "connection:framing-error"),
        (raw(b"\0S\x13" + deep), "close", "decode-error"),
        (raw(b"\0S\x13\xd0\0\0\0\4\xff\xff\xff\xff"), "close", "decode-error"),
        (frame("flow", **FLOW, handle="text"), "close", "decode-error"),
        (frame("open", container_id="again"), "close", "illegal-state"),
        (frame("begin", **BEGIN), "close", "illegal-state"),
        (frame("begin", 64, **BEGIN), "close", "connection:framing-error"),
        (frame("flow", 7, **FLOW), "close", "illegal-state"),
        (frame("attach", name="n" * 2000, handle=1, role=True), "close", "decode-error"),
        (frame("attach", name="n", handle=0, role=True), "end", "session:handle-in-use"),
        (frame("attach", name="n", handle=2**31, role=True), "close", "connection:framing-error"),
        (frame("flow", **FLOW, handle=9), "end", "session:unattached-handle"),
        (frame("transfer", handle=9), "end", "session:unattached-handle"),
        (frame("transfer", handle=0, more=True), "close", "invalid-field"),
        (frame("transfer", handle=0, id=0, more=True) + frame("transfer", handle=0, id=1), "close", "invalid-field"),
        (frame("disposition", role=True, first=5, last=4, settled=True), "end", "invalid-field"),
        (frame("transfer", handle=0, id=0, tag=b"", settled=True, payload=b"text"), "detach", "decode-error"),
        (frame("transfer", handle=0, id=0, tag=b"", format=1), "detach", "not-implemented"),
    ):
        s = session_at(server.broker)
        s.sender("q")
        s.peer.sock.sendall(wrong)
        s.fails(*answer)
        s.peer.sock.close()


@check
def nothing_works_before_the_login():
    for early in frame("open", container_id="c"), HEADER, frame("response", response=b""), raw(bytes(9000), kind=1):
        Peer(sock=dial(server.broker.port, before=SASL_HEADER + early)).ends()


@check
def unfinished_messages_and_unread_responses_are_bounded():
    s = session_at(server.broker)
    for link in [s.sender("q") for _ in range(8)]:
        link.transfer(bytes(3_900_000), more=True)
    s.fails("close", "resource-limit-exceeded")
    s.peer.ends()
    s = session_at(server.broker)
    s.queue()
    s.pair[1].flow(0)
    for _ in range(300):
        s.pair[0].transfer(message(properties=dict(subject="GET", to="/"), value=None), settled=True)
    s.fails("detach", "resource-limit-exceeded")
    s.peer.close()


@check
def who_takes_nothing_gets_little():
    s = session_at(server.broker)
    s.sender(address := s.queue()).put(*[bytes(40_000)] * 800)
    for window in 1, 2**31 - 1:
        deaf = Session(Peer(server.broker.port).sasl().open(), window=window)
        deaf.receiver(address, 2**32 - 1).wait("transfer")
        assert s.count(address) > 100
        deaf.peer.sock.close()
        until(lambda: s.count(address) == 800)
    s.peer.close()


@check
def a_long_range_is_annotated_over_many_turns():
    s, count = session_at(server.broker), 3000
    out = s.sender(address := s.queue(delivery_limit=9))
    for _ in range(count):
        out.transfer(b"1", settled=True)
    link = s.receiver(address, count + 1)
    ids = [link.get().id for _ in range(count)]
    state = Fields("modified", annotations=symbols({"x-why": "later"}))
    s.send("disposition", role=True, first=ids[0], last=ids[-1], settled=False, state=state)
    s.peer.frames.append(first := s.peer.wait("transfer", "disposition"))
    eq(first.kind, "transfer", "the queue has had no turn:")
    eq([one.annotations["x-why"] for one in link.drain(count)], ["later"] * count)
    s.peer.close()


@check
def publishers_of_a_paused_queue_wait_and_others_go_on():
    s, stomp = session_at(server.broker), server.client()
    link = s.sender(address := s.queue())
    large = os.urandom(100_000)
    link.put(large, part=30_000)  # The next message of this size is made in place, and again after the wait.
    server.ctl("pause_queue", name_of(address), "--publishing")
    number = link.transfer(large[::-1], part=30_000)
    stomp.send("SEND", b"stomp", destination="/amq/queue/" + name_of(address), receipt="r")
    until(lambda: server.ctl("list_connections", "state").split().count("flow") == 2)
    server.ctl("resume_queue", name_of(address), "--publishing")
    eq(s.wait("disposition", first=number).state.kind, "accepted")
    stomp.wait("RECEIPT")
    eq(sorted(bodies(s.receiver(address, 0).drain())), sorted([large, large[::-1], b"stomp"]))
    stomp.disconnect()
    s.peer.close()


def random_frame(pick, ids):
    number = lambda: pick([0, 0, 1, 2, 3, 50, 2**31, 2**32 - 1])
    flag, handle, channel = lambda: pick([None, None, False, True]), pick([0, 1, 2, 3]), pick([0, 0, 0, 1])
    address = pick(["a", "b", "/queues/quorum", "/queues/stream", "/topic/t", "/management", None])
    ends = {end: Fields(end, address=address, dynamic=not address and flag()) for end in ("source", "target")}
    request = dict(subject=pick(["DELETE", "PUT", "GET"]), to=pick(["/queues/a", "/queues/b", "/exchanges/x"]))
    payload = message(value=pick([{}, bytes(2000)]), properties=request)
    state = Fields(pick(["accepted", "released", "rejected", "modified"]), annotations=symbols({"x-a": 1}))
    flow = dict(FLOW, in_window=number(), count=number(), credit=number(), drain=flag(), echo=flag())
    link = dict(ends, name=str(handle // 2), role=bool(handle % 2), count=0, snd_mode=pick([SETTLED, MIXED]))
    again = frame("detach", channel, handle=handle) + frame("attach", channel, handle=handle, **link)
    if handle % 2 == 0 and not flag():
        transfer = dict(handle=handle, id=next(ids[channel]), settled=flag())
        first = frame("transfer", channel, payload[:9], more=True, **transfer)
        return first + pick([frame("transfer", channel, payload[9:], aborted=flag(), **transfer)] * 9 + [again])
    disposition = dict(role=True, first=0, last=pick([None, 3, 50]), settled=flag(), state=state)
    return pick([frame("flow", channel, handle=handle, **flow), again, frame("disposition", channel, **disposition)])


@check
def random_conversations():
    print("seed", seed := int(os.environ.get("TOKKI_SEED", random.randrange(10**9))))
    chance, s = random.Random(seed), session_at(server.broker)
    for kind in "quorum", "stream":
        s.request("PUT", f"/queues/{kind}", {"arguments": {"x-queue-type": kind}})
    s.peer.close()
    for _ in range(int(os.environ.get("TOKKI_ROUNDS", 30))):
        peer = Peer(server.broker.port).sasl().open(max_frame_size=512)
        ids = itertools.count(), itertools.count()
        for s in Session(peer), Session(peer, 1):
            Sender(s, "a"), Receiver(s, "a"), Sender(s, "/queues/quorum"), Receiver(s, "/queues/quorum")
        with contextlib.suppress(ConnectionError):
            for _ in range(150):
                data = bytearray(random_frame(chance.choice, ids))
                if chance.random() < 0.01:
                    data[chance.randrange(4, len(data))] = chance.randrange(256)
                peer.sock.sendall(data)
                if select.select([peer.sock], [], [], 0)[0]:
                    peer.sock.recv(1 << 20)
        peer.sock.close()


@check
def nothing_is_left():
    until(lambda: server.ctl("list_connections") == "")
    eq(set(server.ctl("list_queues", "consumers", "messages_unacknowledged").split()), {"0"})


with Server("max_message_size = 4000000") as server:
    main()
