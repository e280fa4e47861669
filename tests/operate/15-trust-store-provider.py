# SPDX-License-Identifier: Apache-2.0
# The trust store follows the list of certificates on a web server, and keeps what it has while that server fails.
import http.server
import json
import shutil
import ssl
import tempfile
import threading
from pathlib import Path

from broker import free_port
from certificates import Authority
from configured import Configured, assert_refused
from harness import TOKKI, check, eq, main, skip, until
from management import Api
from wire import Closed, connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority, stranger, port = Authority(), Authority("stranger"), free_port()
CERTIFICATE, KEY = authority.sign("server")
CLIENTS = {name: stranger.sign(name) for name in ("ann", "bob", "local")}
pages = {f"/store/{name}.pem": Path(files[0]).read_text() for name, files in CLIENTS.items()}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = pages.get(self.path, "").encode()
        self.send_response(200 if body else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(CERTIFICATE, KEY)
server.socket = context.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
directory = tempfile.TemporaryDirectory()
shutil.copy(CLIENTS["local"][0], directory.name)
CONF = f"""
listeners.ssl.default = {port}
ssl_options.certfile = {CERTIFICATE}
ssl_options.keyfile = {KEY}
trust_store.directory = {directory.name}
trust_store.providers.1 = http
trust_store.url = https://localhost:{server.server_port}/store/
"""
TRUSTING = f"{CONF}trust_store.ssl_options.cacertfile = {authority.file}\n"


def offer(*names):
    pages["/store/"] = json.dumps({"certificates": [7, *({"id": name, "path": f"/{name}.pem"} for name in names)]})


def admits(name):
    try:
        connect(port=port, tls=authority.client(*CLIENTS[name])).close()
        return True
    except (Closed, OSError):
        return False


def admitted():
    return [name for name in CLIENTS if admits(name)]


@check
def a_command_refreshes_it():
    offer("missing", "ann")
    with Configured(TRUSTING + "trust_store.refresh_interval = 0\n") as broker:
        eq(admitted(), ["ann"])
        offer("bob")
        broker.ctl("refresh_trust_store")
        eq(admitted(), ["bob"])
        assert "bob\t0x" in broker.ctl("list_trust_store_certificates")
        for pages["/store/"], cause in ("", "status 404"), ("<html>", "no JSON object"):
            assert cause in broker.ctl("refresh_trust_store", code=69)
            eq(admitted(), ["bob"])


@check
def it_refreshes_itself_beside_a_directory():
    offer("ann")
    terms = "[{rabbitmq_trust_store, [{refresh_interval, {seconds, 1}}]}]."
    with Configured(TRUSTING + "trust_store.providers.2 = file\n", terms=terms) as broker:
        eq(admitted(), ["ann", "local"])
        offer("bob")
        until(lambda: "bob\t" in broker.ctl("list_trust_store_certificates"))
        # This check makes the listeners look for changes now, and not only within 10 s.
        Api(broker.http_port()).get("/health/checks/certificate-expiration/1/days")
        eq(admitted(), ["bob", "local"])


@check
def an_untrusted_server_admits_nobody():
    offer("ann")
    with Configured(CONF):
        eq(admitted(), [])


@check
def the_provider_needs_an_address():
    assert_refused("'trust_store.url'", "trust_store.providers.1 = http\n")


main()
