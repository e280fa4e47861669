# SPDX-License-Identifier: Apache-2.0
# A shovel keeps to the credit, window and frame size of a scripted AMQP 1.0 server, and understands its outcomes.
import contextlib
import socket

from amqp10_client import HEADER, Peer
from amqp10_codec import Fields, Typed, frame, message
from harness import PATIENCE, check, eq, main
from links import Site, numbers, start_ours

ours = start_ours()
WIDE = 2**31 - 1


def serve(here, side, **shovel):
    """Returns the server's end of the attached link. The shovel's other end is the queue "q"."""
    local = "src" if side == "dest" else "dest"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        uri = f"amqp://127.0.0.1:{listener.getsockname()[1]}?sasl=none"
        shovel |= {f"{side}_protocol": "amqp10", f"{side}_uri": uri, f"{side}_address": "a"}
        here.shovel(state=None, **shovel, **{f"{local}_uri": here.local, f"{local}_queue": here.queue("q")})
        server = Peer(sock=listener.accept()[0])
    server.sock.settimeout(PATIENCE)
    eq(server.take(8), HEADER)
    server.sock.sendall(HEADER)
    server.send("open", container_id="server", max_frame_size=65536)
    server.wait("begin")
    windows = {"incoming_window": WIDE, "outgoing_window": WIDE}
    server.send("begin", remote_channel=Typed("ushort", 0), next_outgoing_id=0, **windows)
    termini = {end: Fields(end, address="a") for end in ("source", "target")}
    server.send("attach", name=server.wait("attach").name, handle=0, role=side == "dest", count=0, **termini)
    return server


def allow(server, frames, messages):
    """Both numbers count from the beginning."""
    server.send("flow", next_in=0, in_window=frames, next_out=0, out_window=WIDE, handle=0, count=0, credit=messages)


def gets_no_more(here, server):
    here.api.delete(f"/parameters/shovel/{here.vhost}/s")
    with contextlib.suppress(EOFError):  # A shovel that cannot send the rest leaves without a close.
        server.wait("close")
    eq([got.id for got in server.frames if got.kind == "transfer"], [])
    server.sock.close()


@check
def a_presettled_message_fills_its_frames_and_goes_on_when_the_window_opens():
    here = Site(ours)
    server = serve(here, "dest", ack_mode="on-publish")
    allow(server, frames=2, messages=1)
    here.fill("q", [bytes(200_000)])
    frames = [server.wait("transfer") for _ in range(2)]
    allow(server, frames=4, messages=1)
    frames += [server.wait("transfer") for _ in range(2)]
    eq([(got.settled, bool(got.more)) for got in frames], [(True, True)] * 3 + [(True, False)])
    assert b"".join(got.payload for got in frames).endswith(bytes(200_000))
    assert max(got.size for got in frames) <= 65536
    gets_no_more(here, server)


@check
def the_window_and_the_credit_each_stop_it():
    for frames, messages in (2, 9), (9, 2):
        here = Site(ours)
        here.fill(here.queue("q"), numbers(5))
        server = serve(here, "dest", ack_mode="on-publish")
        allow(server, frames, messages)
        eq([server.wait("transfer").id for _ in range(2)], [0, 1])
        gets_no_more(here, server)


@check
def each_outcome_counts_once():
    here = Site(ours)
    server = serve(here, "dest")
    allow(server, WIDE, 100)
    here.fill("q", numbers(3))
    server.wait("transfer", id=2)
    server.send("disposition", role=True, first=1, settled=False, state=Fields("released"))
    eq(server.wait("disposition", first=1).settled, True)
    server.send("disposition", role=True, first=2**32 - 5, last=2, settled=True, state=Fields("accepted"))
    assert server.wait("transfer", id=3).payload.endswith(b"1")
    here.status(forwarded=2, pending=1)
    server.send("disposition", role=True, first=0, last=1000, settled=True, state=Fields("accepted"))
    here.status(forwarded=3, pending=0)
    server.frames.clear()
    gets_no_more(here, server)


@check
def a_source_may_exceed_its_credit_as_rabbitmq_3_does():
    here = Site(ours)
    server = serve(here, "src", src_prefetch_count=2)
    server.wait("flow", credit=2)
    transfers = (frame("transfer", handle=0, id=i, tag=b"%d" % i, payload=message(data=b"%d" % i)) for i in range(4))
    server.sock.sendall(b"".join(transfers))
    eq(here.bodies("q", 4), numbers(4))
    assert server.wait("flow", count=4).credit in (1, 2)
    gets_no_more(here, server)


@check
def it_stops_cleanly():
    eq(ours.stop(), [])


main()
