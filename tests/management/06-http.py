# SPDX-License-Identifier: Apache-2.0
# What HTTP itself has to keep: CORS, headers, ETags, paths, and clients that are slow, wrong or malicious.
import socket

from broker import TokkiMQ
from harness import *
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

api = Api()


def raw(port, text):
    """The answer to these bytes; b"": the connection was closed without one."""
    with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as s:
        s.sendall(text)
        answer = b""
        while more := s.recv(65536):
            answer += more
            if b"\r\n\r\n" in answer:
                break
        return answer


@check
def definitions_have_an_etag():
    status, headers, body = api.send("GET", "/definitions?download=all.json")
    eq((status, headers["Content-Disposition"]), (200, "attachment; filename=all.json"))
    assert b'"guest"' in body

    def is_unchanged():
        tag = api.send("GET", "/definitions")[1]["ETag"]
        status, _, body = api.send("GET", "/definitions", None, {"If-None-Match": tag})
        return (status, body) == (304, b"")

    until(is_unchanged, "a moment in which no other test makes a user")


@check
def every_operation_is_explained():
    status, headers, page = api.as_user(None, "").send("GET", "/index.html")
    eq((status, headers["Content-Type"]), (200, "text/html; charset=utf-8"))
    for text in (b"GET /api/queues/{vhost}/{name}", b"administrator", b"why they grow"):
        assert text in page, text
    assert b"/api/node/end" not in page


@check
def pages_from_elsewhere():
    page = {"Origin": "http://page.example"}
    assert not api.send("GET", "/whoami", None, page)[1]["Access-Control-Allow-Origin"]
    config = os.path.join(TokkiMQ(starts=False).directory, "rabbitmq.conf")
    with open(config, "w") as file:
        file.write(
            "management.cors.allow_origins.1 = http://page.example\nmanagement.path_prefix = /broker\n"
            "management.headers.frame_options = DENY\nmanagement.http.max_body_size = 1000\n"
        )
    with TokkiMQ(options=["--config", config]) as own:
        until(lambda: b"startup complete" in own.log())
        other = Api(own.http_port(), prefix="/broker/api")
        status, headers, _ = other.as_user(None, "").send("OPTIONS", "/whoami", None, dict(page, **{"Access-Control-Request-Method": "GET"}))
        eq((status, headers["Access-Control-Allow-Origin"], headers["Allow"]), (200, "http://page.example", "HEAD, OPTIONS, GET"))
        eq(other.send("GET", "/whoami", None, page)[1]["X-Frame-Options"], "DENY")
        assert not other.send("GET", "/whoami", None, {"Origin": "http://evil.example"})[1]["Access-Control-Allow-Origin"]
        assert raw(own.http_port(), b"GET /broker/api/nope HTTP/1.0\r\n\r\n").startswith(b"HTTP/1.1 404")
        eq(other.send("PUT", "/vhosts/v", b"x" * 1001)[0], 400)


@check
def mistakes_cost_nothing():
    for text, status in {
        b"GET /api/../../etc/passwd HTTP/1.1\r\nHost: x\r\n\r\n": b"404",
        b"GET /api/queues/%2F/%zz%00 HTTP/1.1\r\nHost: x\r\n\r\n": b"401",
        b"BREW /api/overview HTTP/1.1\r\nHost: x\r\n\r\n": b"405",
        b"GET /api/overview HTTP/1.1\r\nHost: x\r\nAuthorization: Basic !!!\r\n\r\n": b"401",
        b"GET /api/overview HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer x\r\n\r\n": b"401",
    }.items():
        answer = raw(api.port, text)
        assert answer.startswith(b"HTTP/1.1 " + status), (text, answer)
    raw(api.port, b"\x16\x03\x01\x00\xa5\x01\x00\x00\xa1\x03\x03\r\n\r\n")  # TLS
    eq(api.send("PUT", "/vhosts/v", b"[" * 100000)[0], 400)
    eq(api.send("PUT", "/vhosts/v", b'{"a":"\xff\xfe"}')[0], 400)
    eq(api.send("PUT", "/vhosts/v", b"x" * 5000000)[0], 400)
    eq(api.get("/whoami")["name"], "guest")


@check
def slow_clients_disturb_nobody():
    slow = [socket.create_connection(("127.0.0.1", api.port)) for _ in range(200)]
    for s in slow:
        s.sendall(b"PUT /api/vhosts/x HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n")
    eq(api.get("/whoami")["name"], "guest")
    api.put("/users/guest2", {"password": "p", "tags": ""})
    api.delete("/users/guest2")
    for s in slow:
        s.close()


main()
