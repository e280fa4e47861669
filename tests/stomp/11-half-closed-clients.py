# SPDX-License-Identifier: Apache-2.0
# A client of any protocol that shuts down its sending side, as netcat does, still gets its answers.
import base64
import contextlib
import socket

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
from broker import free_port
from certificates import Authority
from harness import check, connect, eq, main, unique, until
from stomp_client import dial
from websocket_client import WebSocket

PLAIN = {name: free_port() for name in ("mqtt", "stream")}
SECURE = {name: free_port() for name in ("amqp", "mqtt", "stomp", "stream", "http")}


@contextlib.contextmanager
def last_words(sock):
    """What the block writes arrives together with the end of the input."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    yield
    socket.socket.shutdown(sock, socket.SHUT_WR)  # The method of a TLS socket would also stop decrypting.


def ways(protocol):
    return (PLAIN[protocol], None), (SECURE[protocol], authority.client())


def durable_queue():
    ch = server.amqp()
    name = ch.queue(unique(), exclusive=False, durable=True)
    ch.bind(name, "amq.topic", name)
    return name


@check
def amqp091():
    for port, tls in ways("amqp"):
        ch, name = connect(port=port, tls=tls).channel(), unique()
        with last_words(ch.c.sock):
            ch.send("confirm.select")
            ch.send("queue.declare", queue=name, durable=True)
            ch.publish("", name, "last", {"delivery_mode": 2})
        ch.confirms(1)
        ch.c.drops()
        ch = connect(port=port, tls=tls).channel()
        ch.queue()
        eq(ch.drain(name), ["last"])
        with last_words(ch.c.sock):
            ch.c.send("connection.close", reply_code=200, reply_text="bye")
        ch.c.wait(0, "connection.close-ok")
        ch.c.drops()


@check
def amqp10():
    for way in ways("amqp"):
        session = amqp10_client.Session(amqp10_client.Peer(sock=dial(*way)).sasl().open())
        sender = session.sender(session.queue("quorum"))
        with last_words(session.peer.sock):
            sender.transfer(b"last")
        eq(session.wait("disposition").state.kind, "accepted")


@check
def mqtt():
    for port, tls in ways("mqtt"):
        client, topic = mqtt_wire.Client(port, tls=tls), durable_queue()
        with last_words(client.socket):
            client.write(client.connect_packet(unique()) + client.publish_packet(topic, "last", 1))
        eq(client.wait(mqtt_wire.PUBACK).reason, 0)
        client.ends()


@check
def stomp():
    for way in *ways("stomp"), (server.web_port, None):
        sock = dial(*way)
        client = stomp_client.Client(WebSocket(sock) if way[0] == server.web_port else sock)
        with last_words(sock):
            client.send("CONNECT")
            client.send("SEND", destination=f"/queue/{unique()}", persistent="true", receipt="sent")
            client.send("DISCONNECT", receipt="left")
        eq([client.wait("RECEIPT")["receipt-id"] for _ in range(2)], ["sent", "left"])
        client.ends()


@check
def stream():
    for way in ways("stream"):
        client = stream_client.Client(sock := dial(*way)).greet().authenticate().open()
        client.declare(client.create())
        with last_words(sock):
            ids = client.send_entries([stream_client.entry(b"last")])
        eq(client.confirms(1), ids)


@check
def http():
    login = base64.b64encode(b"guest:guest").decode()
    for way in ways("http"):
        for request, status in (f"PUT /api/vhosts/{unique()}", b"201"), ("GET /api/overview", b"200"):
            with last_words(sock := dial(*way)):
                sock.sendall(f"{request} HTTP/1.1\r\nHost: a\r\nAuthorization: Basic {login}\r\n\r\n".encode())
            eq(sock.makefile("rb").read().split()[1:2], [status], request)


@check
def its_deliveries_go_back():
    name = durable_queue()
    client = server.client().subscribe(f"/queue/{name}", ack="client")
    with last_words(client.sock):
        client.send("SEND", destination=f"/queue/{name}", persistent="true", receipt="sent")
    client.wait("RECEIPT")
    ch = server.amqp()
    until(lambda: ch.get(name), "the message is back")


authority = Authority()
files = dict(zip(("certfile", "keyfile"), authority.sign("localhost")))
settings = [
    *(f"{group}.{key} = {path}" for group in ("ssl_options", "management.ssl") for key, path in files.items()),
    *(f"{name}.listeners.tcp.1 = {port}" for name, port in PLAIN.items()),
    *(f"{name}.listeners.ssl.1 = {SECURE[name]}" for name in ("mqtt", "stomp", "stream")),
    f"listeners.ssl.1 = {SECURE['amqp']}",
    f"management.ssl.port = {SECURE['http']}",
    "management.tcp.port = 0",
]
plugins = "rabbitmq_management,rabbitmq_mqtt,rabbitmq_web_stomp,rabbitmq_stream"
with stomp_client.Server(*settings, plugins=plugins) as server:
    PLAIN |= {"amqp": server.broker.port, "stomp": server.port, "http": server.broker.http_port()}
    main()
