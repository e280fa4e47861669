# SPDX-License-Identifier: Apache-2.0
# Credit, drain, echo, session windows, and messages of many frames.
from amqp10_client import *
from harness import *


def filled(count):
    """One session with several queues, so that some are on another shard than the connection."""
    s = Session()
    for kind in "classic", "classic", "quorum", "quorum":
        s.sender(address := s.queue(kind)).put(*(b"%d" % i for i in range(count)))
        yield s, address


@check
def credit_is_used_exactly():
    for s, address in filled(5):
        link = s.receiver(address, 2)
        eq(bodies([link.get(), link.get()]), [b"0", b"1"])
        state = link.flow(0, echo=True).wait("flow")
        eq((state.count, state.credit, state.available, link.arrived()), (link.count % 2**32, 0, 3, []))
        eq(bodies(link.drain(1)), [b"2"])
        eq(bodies(link.drain(10)), [b"3", b"4"])
        eq(link.drain(), [])


@check
def credit_that_is_taken_back_leaves_messages_to_others():
    for s, address in filled(0):
        paused = s.receiver(address, 100)
        paused.flow(100, echo=True).wait("flow")
        paused.flow(0, echo=True).wait("flow", credit=0)
        s.sender(address).put(b"1", b"2")
        eq((bodies(s.receiver(address, 0).drain()), paused.arrived()), ([b"1", b"2"], []))


@check
def a_waiting_consumer_drains_nothing_and_priorities_count():
    s = Session()
    s.sender(address := s.queue("quorum", single_active_consumer=True)).put(b"1")
    active, waiting = s.receiver(address, 0), s.receiver(address, 0)
    eq((waiting.drain(), bodies(active.drain())), ([], [b"1"]))
    s.receiver(address := s.queue())
    high = s.receiver(address, properties=symbols({"rabbitmq:priority": Typed("int", 5)}))
    high.flow(9, echo=True).wait("flow")
    s.sender(address).put(b"1", b"2")
    eq(bodies([high.get(), high.get()]), [b"1", b"2"])


@only("tokkimq")
def a_drain_does_not_wait_for_the_group_of_another_consumer():
    s = Session()
    s.sender(address := s.queue(message_group="key")).put(*[message(b"1", application={"key": "a"})] * 2)
    owner, other = s.receiver(address, 0), s.receiver(address, 0)
    eq((len(owner.drain(1)), other.drain()), (1, []))


@check
def the_session_window_counts_frames():
    s, body = Session(), os.urandom(1200)
    s.sender(address := s.queue()).put(body, body)
    narrow = Session(Peer().sasl().open(max_frame_size=512), window=1)
    link, payload = narrow.receiver(address), b""
    while payload.count(body) < 2:
        part = link.wait("transfer")
        narrow.sender(None)  # a round trip
        eq((part.size <= 512, [f for f in narrow.peer.frames if f.kind == "transfer"]), (True, []))
        payload, narrow.next_in = payload + part.payload, narrow.next_in + 1
        narrow.flow()


@since(4, 2)
def credit_is_taken_back_in_the_middle_of_a_message():
    s, body = Session(), os.urandom(1200)
    s.sender(address := s.queue()).put(body)
    narrow = Session(Peer().sasl().open(max_frame_size=512), window=1)
    link = narrow.receiver(address, 1)
    first = link.wait("transfer")
    narrow.next_in, narrow.window = narrow.next_in + 1, 100
    link.flow(0)
    narrow.sender(None)  # a round trip
    narrow.peer.frames.insert(0, first)
    eq(link.get().data, body)


@check
def a_message_is_finished_before_that_of_another_link_begins():
    s, narrow = Session(), Session(Peer().sasl().open(max_frame_size=512), window=0)
    for _ in range(3):
        s.sender(address := s.queue()).put(*[bytes(700)] * 3)
        narrow.receiver(address)
    narrow.window, handles = 1, []
    for _ in range(18):
        narrow.flow()
        handles.append(narrow.wait("transfer").handle)
        narrow.next_in += 1
    eq(handles[0::2], handles[1::2])


@only("tokkimq")
def a_flow_without_credit_only_asks():
    s = Session()
    link = s.receiver(s.queue(), 7)
    s.flow(handle=link.handle, echo=True)
    eq(link.wait("flow").credit, 7)


@check
def small_and_large_messages_keep_their_order():
    s, sent = Session(), [os.urandom(size) for size in [1] * 20 + [900, 2, 900, 900, 3]]
    for mode in SETTLED, UNSETTLED:
        s.sender(address := s.queue()).put(*sent)
        link = s.receiver(address, snd_mode=mode)
        eq([link.get().data for _ in sent], sent)


@check
def large_messages_go_in_parts():
    s = Session(Peer().sasl().open(max_frame_size=20000))
    for size in 0, 19_900, 19_990, 300_000, 5_000_000:
        sent = message(os.urandom(size), properties={"id": "m"}, footer={"x-sum": 7})
        s.sender(address := s.queue()).put(sent, part=70_000 if size else 3)
        got = s.receiver(address).get()
        assert got.payload.endswith(sent) and max(got.parts) <= 20000, size


@check
def frames_are_as_large_as_the_client_allows():
    """Some clients, such as rhea, do not reopen the session window within a message."""
    s, body = Session(), os.urandom(1_000_000)
    for limit, frames in (None, 1), (2**32 - 1, 1), (300_000, 4):
        s.sender(address := s.queue()).put(body)
        narrow = Session(Peer().sasl().open(max_frame_size=limit), window=frames)
        assert narrow.receiver(address).get().data == body


@check
def large_messages_of_one_size_arrive_whole():
    """From the second one on, TokkiMQ leaves the body where its frames were gathered, unless the properties are large."""
    s = Session()
    sender, receiver = s.sender(address := s.queue()), s.receiver(address)
    for size in 40_000, 256 * 1024, 256 * 1024 + 1:
        for note in "short", "short", "long" * 1500, "long" * 1500, "short":
            sent = message(os.urandom(size), properties={"subject": "s"}, application={"note": note})
            sender.put(sent, part=30_000)
            assert receiver.get().payload.endswith(sent), (size, len(note))


@only("tokkimq")
def an_aborted_message_is_dropped():
    s = Session()
    link = s.sender(address := s.queue())
    link.transfer(b"half", more=True)
    s.send("transfer", handle=link.handle, aborted=True)
    link.put(b"whole")
    eq(bodies(s.receiver(address, 0).drain()), [b"whole"])


@check
def senders_get_new_credit_and_numbers_wrap():
    s = Session(first_id=2**32 - 9)
    link, open_ids = s.sender(address := s.queue(), count=2**32 - 5), set()
    for _ in range(link.credit):
        open_ids.add(link.transfer(b"1"))
    while open_ids:
        got = s.wait("disposition")
        for i in range(((got.first if got.last is None else got.last) - got.first) % 2**32 + 1):
            open_ids.remove((got.first + i) % 2**32)
    assert link.wait("flow").credit > 0
    link.detach()  # Otherwise the deletion detaches it, before or after the response.
    eq(s.request("DELETE", address), (200, {"message_count": link.credit}))


@check
def a_receiver_limits_the_size():
    s = Session()
    s.sender(address := s.queue()).put(bytes(2000))
    (other := Session()).receiver(address, max_size=Typed("ulong", 1000))
    other.fails(by_target("end", "detach"), "link:message-size-exceeded")
    eq(s.receiver(address).get().data, bytes(2000))


@only("tokkimq")  # and RabbitMQ 4.3
def receivers_are_told_who_is_active():
    s = Session()
    first = s.receiver(address := s.queue("quorum", single_active_consumer=True))
    second = Session().receiver(address)
    eq(activity(first, second), [True, False])
    s.sender(address).put(b"1")
    got = first.flow(5).get()
    high = Session().receiver(address, properties=symbols({"rabbitmq:priority": Typed("int", 5)}))
    eq(activity(high), [False])
    s.settle(got)
    eq(activity(first, high), [False, True])
    first.detach()
    high.session.peer.close()
    eq(activity(second), [True])


main()
