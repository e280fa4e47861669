# SPDX-License-Identifier: Apache-2.0
# Listings show what a load balancer says of its clients, and the paths that proxies send are served.
import socket
import struct

import amqp10_client
from broker import free_port
from configured import Configured
from harness import TOKKI, check, connect, eq, main, skip, until
from management import Api
from websocket_client import WebSocket

if not TOKKI:
    skip("starts TokkiMQ brokers")

COLUMNS = "name", "host", "port", "ssl", "ssl_protocol", "ssl_key_exchange", "ssl_cipher", "ssl_hash"
stomp_port, web_port, mqtt_port = free_port(), free_port(), free_port()
broker = Configured(
    f"proxy_protocol = true\nloopback_users = none\nstomp.proxy_protocol = true\nstomp.listeners.tcp.1 = {stomp_port}\n"
    f"web_stomp.tcp.port = {web_port}\nmanagement.path_prefix = /mq\n"
    f"mqtt.proxy_protocol = true\nmqtt.listeners.tcp.1 = {mqtt_port}",
    plugins="[rabbitmq_management,rabbitmq_stomp,rabbitmq_web_stomp,rabbitmq_mqtt].",
    starts=False,
)


def extension(kind, value):
    return struct.pack(">BH", kind, len(value)) + value


def header(client_port, extensions):
    rest = bytes([10, 1, 2, 3, 10, 9, 9, 9]) + struct.pack(">HH", client_port, 443) + extensions
    return b"\r\n\r\n\0\r\nQUIT\n\x21\x11" + struct.pack(">H", len(rest)) + rest


def tls(version, suite, flags=1):
    details = extension(0x21, version) + extension(0x22, b"anna") + extension(0x23, suite)
    return extension(0x05, b"id") + extension(0x20, bytes([flags, 0, 0, 0, 0]) + details)


def dial(port, first):
    link = socket.create_connection(("127.0.0.1", port))
    link.sendall(first)
    return link


def shown(client_port):
    rows = until(lambda: [row for row in api.get("/connections") if row["peer_port"] == client_port and row["vhost"]])
    return [rows[0][column] for column in COLUMNS]


@check
def each_protocol_shows_the_balancers_address_and_tls():
    modern = tls(b"TLSv1.3", b"TLS_AES_128_GCM_SHA256")
    amqp = connect(port=broker.port, before=header(4000, modern))
    amqp.channel().queue()  # The connection may move to its queue's thread.
    amqp10 = amqp10_client.Peer(sock=dial(broker.port, header(4001, modern)))
    amqp10.sasl(), amqp10.open()
    stomp = dial(stomp_port, header(4002, modern) + b"CONNECT\nlogin:guest\npasscode:guest\n\n\0")
    for port in 4000, 4001, 4002:
        name = f"10.1.2.3:{port} -> 10.9.9.9:443"
        eq(shown(port), [name, "10.9.9.9", 443, True, "tlsv1.3", "any", "aes_128_gcm", "aead"])
        assert name.encode() in broker.log()
    amqp.end(), amqp10.close(), stomp.close()


@check
def other_headers_show_what_they_have():
    plain = [False, None, None, None, None]
    for port, (first, wanted) in enumerate((
        (tls(b"TLSv1.2", b"ECDHE-RSA-AES256-SHA384"), [True, "tlsv1.2", "ecdhe_rsa", "aes_256_cbc", "sha384"]),
        (tls(b"<b>", b""), [True, "unknown", "unknown", "unknown", "unknown"]),
        (tls(b"TLSv1.2", b"", flags=0), plain),
        (tls(b"TLSv1.2", b"")[:-1], plain),
    ), 5000):
        client = connect(port=broker.port, before=header(port, first))
        eq(shown(port)[3:], wanted)
        client.end()
    client = connect(port=broker.port, before=b"PROXY TCP6 2001:db8::1 2001:db8::2 6000 5671\r\n")
    eq(shown(6000), ["[2001:db8::1]:6000 -> [2001:db8::2]:5671", "2001:db8::2", 5671, *plain])
    client.end()


@check
def the_listeners_port_chooses_the_vhost_of_mqtt():
    api.put("/vhosts/listener"), api.put("/vhosts/balancer")
    api.put("/global-parameters/mqtt_port_to_vhost_mapping", {"value": {mqtt_port: "listener", 443: "balancer"}})
    login = b"\0\4MQTT\4\xc2\0\0\0\1c\0\5guest\0\5guest"
    with dial(mqtt_port, header(7000, b"") + bytes([0x10, len(login)]) + login) as link:
        eq(link.recv(4), b"\x20\2\0\0")
        eq([row["vhost"] for row in api.get("/connections") if row["peer_port"] == 7000], ["listener"])


@check
def a_path_may_end_in_a_slash_or_be_a_whole_url():
    for path, status in ("/ws/", 101), ("/ws/?a=/b", 101), ("http://x/ws", 101), ("/ws/x", 404), ("/", 404):
        eq(WebSocket(dial(web_port, b""), path=path).status, status, path)
    eq(Api(broker.http_port(), prefix="http://x/mq/api").get("/whoami")["name"], "guest")


with broker:
    broker.start()
    api = Api(broker.http_port(), prefix="/mq/api")
    main()
