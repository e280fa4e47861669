# SPDX-License-Identifier: Apache-2.0
# STOMP over WebSocket: the handshake, how frames lie in messages, control frames, wrong frames.
from harness import *
from stomp_client import Client, Server, frame
from websocket_client import *


def subscriber():
    topic, ws = f"/topic/{unique()}", server.websocket()
    return Client(ws).login().subscribe(topic), ws, topic


@check
def handshakes():
    for offered, chosen in ("v10.stomp, v12.stomp", "v12.stomp"), ("chat,v11.stomp", "v11.stomp"), (None, None):
        ws = server.websocket(offered, path="/ws?token=1", headers={"Origin": "http://anywhere"})
        eq((ws.status, ws.headers.get("sec-websocket-protocol")), (101, chosen))
        Client(ws).login().send("DISCONNECT")
        Client(ws).ends()
        eq(ws.close_code, 1000)
    eq(server.websocket(path="/other").status, 404)
    eq(server.websocket(headers={"Upgrade": None, "Connection": None}).status, 426)
    eq(server.websocket(headers={"Sec-WebSocket-Key": None}).status, 400)
    eq(server.websocket(headers={"Cookie": "x" * 20000}).status, 431)


@check
def each_frame_is_one_text_message():
    client, ws, topic = subscriber()
    bodies = [b"", b"a", "토끼".encode() * 100000, b"b" * 65400, b"c"]
    ws.sendall(b"".join(frame("SEND", body, destination=topic) for body in bodies))
    for body in bodies:
        message = ws.recv()
        assert ws.opcode == TEXT and message.split(b"\n\n", 1)[1] == body + b"\0\n"


@only("tokkimq")
def what_is_not_utf8_comes_as_a_binary_message():
    client, ws, topic = subscriber()
    for body in b"\xff", b"a\xed\x86", b"\x86a", b"a" * 262143 + b"\xedb":
        client.send("SEND", body, destination=topic)
        assert (client.message().body, ws.opcode) == (body, BINARY)


@check
def fragments_with_a_ping_between():
    client, ws, topic = subscriber()
    data = frame("SEND", b"x" * 3000, destination=topic)
    ws.sock.sendall(ws_frame(TEXT, data[:5], final=False) + ws_frame(PING, b"hi"))
    eq(ws.frame(), (PONG, b"hi"))
    parts = [ws_frame(CONTINUATION, bytes([byte]), final=False) for byte in data[5:]]
    ws.sock.sendall(b"".join(parts) + ws_frame(CONTINUATION))
    eq(client.message().body, b"x" * 3000)


@check
def pongs_do_not_break_into_long_messages():
    client, ws, topic = subscriber()
    server.client().publish(topic, *[b"x" * 2000000] * 6)
    for _ in range(6):
        ws.sock.sendall(ws_frame(PING))
        assert client.message().body == b"x" * 2000000


@only("tokkimq")
def what_comes_with_the_request_and_before_the_close_is_handled():
    queue = f"/queue/{unique()}"
    early = ws_frame(TEXT, frame("CONNECT") + frame("SEND", b"last", destination=queue)) + ws_frame(CLOSE, b"\3\xe8")
    ws = server.websocket(early=early)
    eq(server.client().subscribe(queue).message().body, b"last")
    Client(ws).ends()
    eq(ws.close_code, 1000)


@check
def wrong_frames_close_with_their_code():
    for wrong, code in [
        (ws_frame(TEXT, b"\n", masked=False), 1002),
        (ws_frame(CONTINUATION, b"\n"), 1002),
        (ws_frame(3), 1002),
        (ws_frame(PING, b"x" * 126), by_target(1002, 0)),
        (ws_frame(TEXT, b"\xff"), 1007),
    ]:
        client, ws, _ = subscriber()
        ws.sock.sendall(wrong)
        client.ends()
        eq(ws.close_code, code, wrong[:2])


@check
def messages_are_compressed_in_both_directions():
    topic, ws = f"/topic/{unique()}", server.websocket(headers=DEFLATE_OFFER)
    client = Client(ws).login().subscribe(topic)
    for body in b"", b"a" * 2_000_000, os.urandom(100_000).hex().encode():
        packed = deflated(frame("SEND", body, destination=topic))
        parts = ws_frame(TEXT | COMPRESSED, packed[:9], False), ws_frame(PING), ws_frame(CONTINUATION, packed[9:])
        ws.sock.sendall(b"".join(parts) + ws_frame(TEXT, frame("SEND", b"plain", destination=topic)))
        assert client.bodies(2) == [body, b"plain"]
    assert ws.payload_bytes < 200_000


@only("tokkimq")
def offers_of_compression():
    plain = "permessage-deflate; client_no_context_takeover; server_no_context_takeover"
    for offer, answer in (
        ("x-other, permessage-deflate; unknown, permessage-deflate", plain),
        ('permessage-deflate; server_max_window_bits="10"', f"{plain}; server_max_window_bits=10"),
        ("permessage-deflate; server_max_window_bits=8", None),
    ):
        eq(server.websocket(headers={"Sec-WebSocket-Extensions": offer}).headers.get("sec-websocket-extensions"), answer)


@only("tokkimq")
def compressed_input_is_checked():
    client = Client(ws := server.websocket(headers=DEFLATE_OFFER)).login()
    ws.sock.sendall(ws_frame(BINARY | COMPRESSED, b"\xff" * 9))
    client.ends()
    eq(ws.close_code, 1007)
    client = Client(ws := server.websocket(headers=DEFLATE_OFFER))
    ws.sock.sendall(ws_frame(BINARY | COMPRESSED, deflated(b"SEND\n\n" + b"a" * 10_000_000)))
    client.error("Invalid frame", "max_frame_size")
    with Server("web_stomp.ws_opts.compress = false") as plain:
        assert "sec-websocket-extensions" not in plain.websocket(headers=DEFLATE_OFFER).headers
    with Server("web_stomp.ws_opts.max_frame_size = 999") as small:
        ws = small.websocket(headers=DEFLATE_OFFER)
        ws.sock.sendall(ws_frame(BINARY | COMPRESSED, deflated(b"\n" * 1000)))
        Client(ws).ends()
        eq(ws.close_code, 1009)


with Server() as server:
    if not server.web_port:
        skip("needs ORACLE_WEB_STOMP_PORT")
    main()
