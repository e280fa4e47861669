# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# A shovel to an HTTP server: signed, in order, retried, and acknowledged only after a 2xx.
import base64
import hmac
import http.server
import os
import queue
import ssl
import threading
import time

from certificates import Authority
from cluster import Node
from harness import *
from links import *

ours = start_ours()


class Hook(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.server.posts.put((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response_only(self.server.answers.get())
        self.send_header("Content-Length", "0")
        self.end_headers()


class Server(http.server.ThreadingHTTPServer):
    def __init__(self, certificate=None):
        super().__init__(("127.0.0.1", 0), Hook)
        self.posts, self.answers = queue.Queue(), queue.Queue()
        self.url = f"http{'s' if certificate else ''}://127.0.0.1:{self.server_port}/sesame"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def answer(self, status):
        self.answers.put(status)
        return self.posts.get(timeout=SLOW)

    def shovel(self, site, **more):
        site.shovel(src_uri=site.local, src_queue="in", dest_protocol="http", dest_uri=self.url, **more)


@check
def signed_and_retried_in_order():
    here, server = Site(ours), Server()
    server.shovel(here, dest_secret="whsec_" + base64.b64encode(b"the key").decode())
    here.fill(
        "in", ["a\0b", "", "c" * 2000000], content_type="text/plain", headers={"n": 7, "evil": "x\r\nInjected: 1"}
    )
    first, _ = server.answer(503)
    assert "sesame" not in str(here.status(reason="HTTP status 503", forwarded=0))
    headers, body = server.answer(204)
    eq((body, headers["Webhook-Id"]), (b"a\0b", first["Webhook-Id"]))
    signed = f"{headers['Webhook-Id']}.{headers['Webhook-Timestamp']}.".encode() + body
    eq(headers["Webhook-Signature"], "v1," + base64.b64encode(hmac.digest(b"the key", signed, "sha256")).decode())
    eq(
        [headers[name] for name in ("Content-Type", "Amqp-Routing-Key", "Amqp-Header-n", "Injected")],
        ["text/plain", "in", "7", None],
    )
    eq([len(server.answer(200)[1]) for _ in range(2)], [0, 2000000])
    assert "reason" not in here.status(forwarded=3)


@check
def the_last_attempt_makes_a_dead_letter():
    here, server = Site(ours), Server()
    here.queue("in", x_dead_letter_exchange="", x_dead_letter_routing_key=here.queue("dead"))
    server.shovel(here, dest_max_attempts=2)
    here.fill("in", ["bad", "good"])
    eq([server.answer(status)[1] for status in (400, 400, 200)], [b"bad", b"bad", b"good"])
    eq(here.bodies("dead", 1), ["bad"])


@check
def a_stream_shovel_that_changes_its_node_repeats_nothing():
    if "TOKKI_LONG_WAITS" not in os.environ:
        skip("a busy machine may miss the time for a handover; set TOKKI_LONG_WAITS")
    with Node("a") as first, Node("b") as second, Node("c") as third:
        second.join(first)
        here, server, names = Site(first), Server(), numbers(24)
        here.fill(here.queue("in", x_queue_type="stream"), ["before"])
        for name in names:
            server.shovel(here, name=name, src_consumer_args={"x-stream-offset": "first"})
            eq(server.answer(200)[1], b"before")
        here.fill("in", ["during"])
        third.join(first)
        until(lambda: third.name in [row["node"] for row in here.api.get("/shovels")], "a successor")
        time.sleep(0.5)  # The predecessors are still waiting for these answers.
        eq({server.answer(200)[1] for _ in names}, {b"during"})
        here.fill("in", ["after"])
        eq({server.answer(200)[1] for _ in names}, {b"after"})


@check
def https_and_a_server_that_hangs():
    authority = Authority()
    here, server = Site(ours), Server(authority.sign("localhost"))
    server.shovel(here, dest_cacertfile=authority.file)
    here.fill("in", ["1"])
    server.posts.get(timeout=SLOW)
    here.delete_shovel()
    eq(here.bodies("in", 1), ["1"])


@check
def all_stop_cleanly():
    eq(ours.stop(), [])


main()
