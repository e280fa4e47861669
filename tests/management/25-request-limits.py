# SPDX-License-Identifier: Apache-2.0
# What an HTTP request may take is bounded, and a client that meets a limit is told which. timeout: 120
import http.client
import json
import socket

from broker import TokkiMQ
from harness import PATIENCE, TOKKI, check, eq, main, skip, until
from management import Api

if not TOKKI:
    skip("RabbitMQ has other limits")

PUBLISH = "/exchanges/%2F/amq.direct/publish"
LOGIN = b"Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n"


def dial(port):
    return socket.create_connection(("127.0.0.1", port), PATIENCE)


def answer_on(sock):
    answer = http.client.HTTPResponse(sock)
    answer.begin()
    return answer.status, answer.read()


def scrape(sock):
    sock.sendall(b"GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n")
    return answer_on(sock)


def message(size):
    return {"routing_key": "k", "properties": {}, "payload": "x" * size, "payload_encoding": "string"}


@check
def too_many_values_are_refused_before_they_are_parsed():
    for path in PUBLISH, "/definitions":
        assert "too many JSON values" in Api().post(path, b'{"x":[' + b"{}," * 500_000 + b"{}]}", 400)["reason"]
    assert "too many JSON values" in Api().put("/vhosts/v", b'{"x":[' + b"[]," * 300_000 + b"[]]}", 400)["reason"]
    Api().post(PUBLISH, {**message(0), "payload": '{},\\"' * 500_000}, 200)


@check
def a_body_is_refused_by_its_content_length():
    with dial(Api().port) as sock:
        sock.sendall(b"PUT /api/vhosts/v HTTP/1.1\r\nHost: h\r\nContent-Length: 2000000\r\n" + LOGIN + b"\r\n")
        status, body = answer_on(sock)
    eq((status, json.loads(body)["reason"]), (400, "The body is longer than 1048576 bytes"))
    assert "longer than" in Api().put("/vhosts/v", bytes(8_000_000), 400)["reason"]  # a client that sends all first


@check
def a_head_of_any_length_gets_an_answer():
    def status(header, length):
        with dial(port) as sock:
            sock.sendall(b"GET /api/none HTTP/1.1\r\nHost: h\r\n%s: a=%s\r\n\r\n" % (header, b"x" * length))
            return answer_on(sock)[0]

    with TokkiMQ() as broker:
        port = broker.http_port()
        for header, limit in (b"X-Long", 32768), (b"Cookie", 16384):  # The library keeps cookies twice.
            statuses = [status(header, length) for length in range(limit - 1000, limit + 9000, 40)]
            eq((set(statuses), statuses), ({404, 431}, sorted(statuses)))


@check
def bodies_share_the_watermark():
    with TokkiMQ() as broker:
        api = Api(broker.http_port())
        broker.leave_room(-1 << 20)  # any watermark below 64 MiB leaves them 64 MiB
        limit = max(api.get("/nodes")[0]["mem_limit"], 64 << 20)
        assert "send it in parts" in api.post("/definitions", {"x": "x" * (limit // 3 + 1)}, 400)["reason"]
        quarter = {"x": "x" * (limit // 4)}
        with dial(api.port) as slow:
            slow.sendall(b"POST /api/definitions HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n" % limit + LOGIN)
            slow.sendall(b"\r\n" + bytes(limit // 4))
            until(lambda: unread_bytes(slow) == 0, "the broker has read it")
            assert "try again later" in api.post("/definitions", quarter, 503)["reason"]
            api.put("/vhosts/small")
        until(lambda: api.send("POST", "/definitions", quarter)[0] != 503, "room for it")


def unread_bytes(sock):
    """What the kernel still holds of this connection, at both ends."""
    port = f":{sock.getsockname()[1]:04X}"
    rows = [line.split() for name in ("tcp", "tcp6") for line in open(f"/proc/net/{name}")]
    ends = [row for row in rows if row[1].endswith(port) or row[2].endswith(port)]
    return sum(int(queue, 16) for row in ends for queue in row[4].split(":"))


@check
def idle_connections_to_the_metrics_keep_nobody_out():
    with TokkiMQ() as broker:
        socks = [dial(broker.http_port("metrics")) for _ in range(40)]
        for sock in socks[:16]:  # these requests stay under way, as their bodies do not come
            sock.sendall(b"GET /metrics HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n")
            assert b"100 Continue" in sock.recv(100)
        status, body = scrape(socks[16])
        assert status == 503 and b"too many scrapes under way" in body, (status, body)
        until(lambda: b"its port is at a limit" in broker.log(), "a line in the log")
        for sock in socks[:16]:
            sock.sendall(b"{}")
            eq((answer_on(sock)[0], scrape(sock)[0]), (200, 200))
        eq({scrape(sock)[0] for sock in socks[17:]}, {200})
        for sock in socks:
            sock.close()


@check
def a_connection_above_the_limit_is_told_so():
    with TokkiMQ() as broker:
        socks = [dial(broker.http_port("metrics")) for _ in range(501)]
        status, body = scrape(socks[-1])
        assert status == 503 and b"too many connections" in body, (status, body)
        for sock in socks:
            sock.close()


main()
