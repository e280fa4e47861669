# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Peers that send nonsense, read nothing or vanish change nothing for others, and leave nothing behind.
import contextlib
import random
import select
import socket
import struct

from harness import *
from management import Api
from stomp_client import Client, Server, dial, frame
from websocket_client import PING, WebSocket, ws_frame


def others_are_served():
    bystander.publish("/queue/bystander", b"still here")
    eq(bystander.message().body, b"still here")


@check
def broken_and_oversized_frames():
    for wrong, detail in [
        (b"SEND\nno colon\n\n\0", "name:value"),
        (b"SEND\0", "name:value"),
        (b"SEND\na:\\t\n\n\0", "backslash"),
        (b"SEND\ncontent-length:-1\n\n\0", "not a number"),
        (b"SEND\ncontent-length:1\n\nab\0", "No NUL"),
        (b"SEND\ncontent-length:999999999999\n\n", "max_frame_size"),
        (b"SEND\n\n" + b"x" * 4200000, "max_frame_size"),
        (b"SEND\n" + b"a:b\n" * 129 + b"\n\0", "128 headers"),
        (b"S" * 70000, "64 KiB"),
    ]:
        client = server.client()
        client.sock.sendall(wrong)
        client.error("Invalid frame", detail)
        client.ends()
    stranger = server.raw()
    stranger.sock.sendall(b"SEND\ncontent-length:70000\n\n")
    stranger.error("Invalid frame", "max_frame_size")
    for header in "login", "passcode", "host":
        stranger = server.raw()
        stranger.send("CONNECT", **{"login": "guest", "passcode": "guest", header: "x" * 60000})
        stranger.error("Bad CONNECT")


@check
def who_never_logs_in_is_dropped():
    with Server("stomp.login_timeout = 200") as impatient:
        for sock in dial(impatient.port, before=b"CONN"), dial(impatient.web_port, before=b"GET /"):
            Client(sock).ends()


@check
def a_subscriber_that_reads_nothing_leaves_messages_in_the_queue():
    for client in server.client(), Client(server.websocket()).login():
        name = unique()
        client.subscribe(f"/queue/{name}")
        bystander.publish(f"/queue/{name}", *[b"x" * 50000] * 800)
        assert server.amqp().count(name) > 0
        others_are_served()
        assert set(client.bodies(800)) == {b"x" * 50000}


@check
def who_reads_no_answers_is_not_read():
    web = Client(server.websocket()).login().sock
    floods = (server.client().sock, frame("FOO", receipt="r" * 60000)), (web.sock, ws_frame(PING, b"p" * 125) * 500)
    for sock, data in floods:
        sent = 0
        with contextlib.suppress(ConnectionError):
            while select.select([], [sock], [], 0.5)[1]:
                sent += sock.send(data[sent % len(data) :])
                assert sent < 200 << 20
        others_are_served()
    web.close()


@check
def transactions_are_bounded():
    client = server.client()
    client.sock.sendall(b"".join(frame("BEGIN", transaction=i) for i in range(1025)))
    client.error("Bad transaction", "Too many")
    client = server.client()
    client.sock.sendall(frame("BEGIN", transaction=1) + frame("SEND", destination="/topic/t", transaction=1) * 65537)
    client.error("Bad transaction", "65,536 frames")


@check
def acks_that_name_another_subscription_do_not_disturb_a_cumulative_one():
    name = unique()
    bystander.publish(f"/queue/{name}", *[b"x"] * 100)
    client = server.client().subscribe(f"/queue/{name}", ack="client", prefetch_count=60)
    for i in range(99):
        id = client.message()["ack"]
        if i % 2:
            client.send("ACK", id="other" + id)
    client.call("ACK", id=client.message()["ack"])
    client.disconnect()
    eq(server.amqp().count(name), 0)


@check
def random_frames_and_resets_leave_nothing():
    seed = int(os.environ.get("TOKKI_SEED", time.time_ns() % 10**6))
    print("seed", seed)
    pick = random.Random(seed).choice
    commands = "SEND SEND SEND SUBSCRIBE SUBSCRIBE UNSUBSCRIBE ACK NACK BEGIN COMMIT ABORT".split()
    for _ in range(150):
        sock = dial(pick([server.port, server.web_port]))
        client = Client(sock if sock.getpeername()[1] == server.port else WebSocket(sock)).login()
        values = {
            "destination": ["/topic/#", "/topic/a", "/queue/a", "/queue/b", "/queue/" + "%" * 255, "/topic/" + "k" * 256],
            "id": [*range(6), ":" * 253, *(f"T_9@@{client.connected['session']}@@{i}" for i in (1, 2, 2**63 - 1))],
            "transaction": [None, None, "t"],
            "receipt": [None, ""],
            "ack": [None, "client", "client-individual"],
            "reply_to": [None, None, "/temp-queue/a", "r" * 256],
            "delivery_mode": [None, 2],
        }
        frames = [frame(pick(commands), b"x", **{k: pick(v) for k, v in values.items()}) for _ in range(40)]
        client.sock.sendall(b"".join(frames)[: pick(range(3000, 12000))])
        select.select([sock], [], [], pick([0, 0.05]))
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", pick([0, 1]), 0))
        client.sock.close()
    api = Api(server.broker.http_port())
    until(lambda: len(api.get("/protocols/stomp/connections")) == 1, "only the bystander is connected")
    until(lambda: not any(queue["auto_delete"] for queue in api.get("/queues")), "temporary queues are gone")
    others_are_served()


if not TOKKI:
    skip("TokkiMQ's own limits")
with Server() as server:
    bystander = server.client().subscribe("/queue/bystander")
    main()
