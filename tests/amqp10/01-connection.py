# SPDX-License-Identifier: Apache-2.0
# Protocol headers, SASL, open and close, idle timeouts, sessions.
import contextlib

from amqp10_client import *
from harness import *


@check
def open_tells_limits_and_capabilities():
    peer = Peer().sasl().open(hostname="vhost:/")
    eq(sorted(peer.mechanisms), ["AMQPLAIN", "ANONYMOUS", "PLAIN"])
    eq((peer.opened.max_frame_size, peer.opened.channel_max, peer.opened.idle_time_out), (131072, 63, 30000))
    eq(sorted(peer.opened.offered), ["ANONYMOUS-RELAY", "LINK_PAIR_V1_0"])
    properties = peer.opened.properties
    eq((properties["product"], properties["version"][:2]), ("RabbitMQ", "4."))
    assert "@" in properties["node"] and peer.opened.container_id
    peer.close()


@check
def sasl_is_mandatory():
    peer = Peer()
    peer.sock.sendall(HEADER)
    eq(peer.take(8), SASL_HEADER)
    peer.ends()


@check
def logins():
    Peer().sasl("ANONYMOUS", b"").open().close()
    peer = Peer().sasl(response=b"\0nobody\0wrong")
    eq(peer.wait("outcome").code, 1)
    peer.ends()


@only("tokkimq")
def plain_without_an_initial_response_gets_a_challenge():
    peer = Peer().sasl(response=None)
    peer.wait("challenge")
    peer.send("response", response=b"\0guest\0guest")
    peer.open().close()


@only("tokkimq")
def a_refused_open_is_answered_before_the_close():
    Peer().sasl().open(max_frame_size=511).fails("close", "frame-size-too-small")
    Peer().sasl().open(idle_time_out=1).fails("close", "not-allowed", "idle-time-out")


@check
def a_missing_vhost_gets_no_open():
    with contextlib.suppress(EOFError, ConnectionResetError):
        assert not Peer().sasl().open(hostname="vhost:nowhere").opened


@check
def a_whole_handshake_in_one_write():
    peer = Peer()
    login = frame("init", mechanism=Symbol("PLAIN"), response=b"\0guest\0guest")
    peer.sock.sendall(SASL_HEADER + login + HEADER + frame("open", container_id="c"))
    eq((peer.take(8), peer.wait("outcome").code, peer.take(8)), (SASL_HEADER, 0, HEADER))
    peer.close()


@check
def empty_frames_keep_it_alive():
    peer = Peer().sasl().open(idle_time_out=1000)
    eq(peer.read(), None)
    peer.sock.sendall(b"\0\0\0\x08\2\0\0\0")
    peer.close()


@check
def sessions_end_alone_and_their_channel_is_free_again():
    first = Session()
    second = Session(first.peer, 5)
    address = second.queue()
    first.send("end")
    eq(first.wait("end").error, None)
    Session(first.peer).sender(address).put(b"1")
    eq(second.receiver(address).get().data, b"1")


@check
def the_newest_session_or_link_ends_and_another_begins():
    first = Session()
    queue = first.queue()
    for _ in range(2):
        newest = Session(first.peer, 1)
        newest.sender(queue).detach()
        newest.sender(queue).put(b"x")
        newest.send("end")
        newest.wait("end")
        first.sender(queue).put(b"x")
    eq(first.count(queue), 4)


@check
def the_end_of_a_link_session_or_connection_requeues():
    for end in Link.detach, lambda link: link.session.send("end"), lambda link: link.session.peer.sock.close():
        s = Session()
        s.sender(address := s.queue()).put(b"1")
        link = Session().receiver(address)
        eq(link.get().header.first_acquirer, True)
        end(link)
        assert not s.receiver(address).get().header.first_acquirer


@check
def a_detach_settles_nothing():
    s = Session()
    s.sender(address := s.queue()).put(b"1")
    (link := s.receiver(address)).get()
    link.detach()
    until(lambda: s.count(address) == 1)
    eq([f for f in s.peer.frames if f.kind == "disposition"], [])


main()
