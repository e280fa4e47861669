# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Messages that have left their queue, and wait for credit or for the session window, come to no harm.
from amqp10_client import *
from harness import *
from stomp_client import Server

if not TOKKI:
    skip("starts TokkiMQ brokers")

BODIES = [b"%d" % i for i in range(10)]


def filled(kind="classic", **arguments):
    s.sender(address := s.queue(kind, **arguments)).put(*BODIES).detach()
    return address


def narrow_sessions():
    """Several, so that some are on the shard of a queue and some are not."""
    for peer in [Peer(server.broker.port).sasl().open() for _ in range(4)]:
        yield Session(peer, window=1)
        peer.close()


@check
def what_was_never_sent_does_not_count_for_the_delivery_limit():
    for narrow in narrow_sessions():
        narrow.receiver(address := filled("quorum", delivery_limit=0)).get()
        narrow.send("end")
        narrow.wait("end")
        left = s.receiver(address, 0, snd_mode=SETTLED).drain()
        eq([(one.data, one.header.first_acquirer) for one in left], [(body, True) for body in BODIES[1:]])


@check
def a_settled_link_that_stops_before_it_detaches_loses_nothing():
    for narrow in narrow_sessions():
        link = narrow.receiver(address := filled(), snd_mode=SETTLED)
        got, narrow.window = [link.get()], 100
        link.flow(0, echo=True).wait("flow")
        got += link.arrived()
        link.detach()
        eq(bodies(got + s.receiver(address, 0, snd_mode=SETTLED).drain()), BODIES)


@check
def links_share_a_small_window():
    for narrow in narrow_sessions():
        narrow.window, handles = 0, set()
        for _ in range(3):  # a dynamic queue is on the shard of its connection
            link = narrow.receiver(None, source=Fields("source", dynamic=True))
            narrow.sender(link.attach.source.address).put(*BODIES)
        narrow.window = 1
        for _ in range(6):
            narrow.flow()
            handles.add(narrow.wait("transfer").handle)
            narrow.next_in += 1
        eq(len(handles), 3)


with Server() as server:
    s = session_at(server.broker)
    main()
