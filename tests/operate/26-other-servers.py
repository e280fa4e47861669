# SPDX-License-Identifier: Apache-2.0
# Keys that name another server: definitions over HTTPS, the Kubernetes API and the journal.
# timeout: 120
import http.server
import json
import os
import socket
import ssl
import struct
import subprocess
import threading
import types

from certificates import Authority
from configured import Configured
from harness import PATIENCE, TOKKI, check, eq, lacks, main, skip, until

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE, KEY = authority.sign("server")


class Handler(http.server.BaseHTTPRequestHandler):
    """A page of the server is a text, or a tuple with the place to which it has moved."""

    def do_GET(self):
        self.server.asked.append((self.path, self.headers["Authorization"]))
        page = self.server.pages.get(self.path)
        body = page.encode() if isinstance(page, str) else b""
        self.send_response(302 if isinstance(page, tuple) else 200 if page else 404)
        if isinstance(page, tuple):
            self.send_header("Location", page[0])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


def serve(pages):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATE, KEY)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.pages, server.asked = pages, []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def downloading(server, path, *options):
    lines = ["import_backend = https", f"https.url = https://127.0.0.1:{server.server_port}{path}", *options]
    return Configured("".join(f"definitions.{line}\n" for line in lines), starts=False)


@check
def definitions_come_over_https():
    server = serve({"/old?token=sesame": ("/new",), "/new": '{"vhosts": [{"name": "shop"}]}', "/page": "<html>"})
    trust = f"tls.cacertfile = {authority.file}"
    checking = trust, "tls.crl_check = peer"
    with downloading(server, "/old?token=sesame", *checking, f"tls.crl_file = {authority.revocation_list()}") as broker:
        code, said = broker.check()
        eq((code, server.asked), (0, []), said)
        broker.start()
        assert "shop" in broker.ctl("list_vhosts")
        assert "sesame" not in said + broker.ctl("environment") + broker.log().decode()
    for path, options, reason in (
        ("/absent?token=sesame", [trust], "the status 404"),
        ("/page", [trust], "is not a JSON object"),
        ("/new", [], "cannot download"),
        ("/new", [*checking, f"tls.crl_file = {authority.revocation_list(CERTIFICATE)}"], "cannot download"),
        ("/new", [trust, "tls.versions.1 = tlsv1.2", "tls.ciphers.1 = AES128-SHA"], "cannot download"),
    ):
        with downloading(server, path, *options) as broker:
            said = broker.refused()
            assert reason in said and "sesame" not in said, said


@check
def a_start_that_waits_for_its_definitions_says_so_and_can_be_stopped():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(3 * PATIENCE)
        with downloading(types.SimpleNamespace(server_port=silent.getsockname()[1]), "/?token=sesame") as broker:
            broker.start(wait=False)
            with silent.accept()[0]:
                until(lambda: b"downloading the definitions" in broker.log(), "the log line")
                broker.process.terminate()
                eq(broker.process.wait(PATIENCE), 0)
            assert b"sesame" not in broker.log()


@check
def pods_that_are_named_by_address_are_the_endpoints_of_a_service():
    path = "/api/v1/namespaces/shop/endpoints/mq"
    server = serve({path: json.dumps({"subsets": [{"notReadyAddresses": [{"ip": "127.0.0.1"}]}]})})
    with Configured(options=["--node-name", "pod@127.0.0.1"], starts=False) as broker:
        keys = {"address_type": "ip", "host": "127.0.0.1", "port": server.server_port, "service_name": "old",
                "cert_path": authority.file, "token_path": broker.write("token", "first\n"),
                "namespace_path": broker.write("namespace", "shop")}
        broker.write("rabbitmq.conf", "cluster_formation.peer_discovery_backend = k8s\n" +
                     "".join(f"cluster_formation.k8s.{key} = {value}\n" for key, value in keys.items()))
        broker.environment["K8S_SERVICE_NAME"] = "mq"
        broker.start()
        eq(server.asked[0], (path, "Bearer first"))
        broker.write("token", "second")
        server.pages[path] = json.dumps({"subsets": [{"addresses": [{"ip": "127.0.0.10"}, {"ip": "127.0.0.1"}]},
                                                     {"notReadyAddresses": [{"ip": "127.0.0.9"}]}]})
        eq(broker.diagnostics("discover_peers").split(), ["pod@127.0.0.1", "pod@127.0.0.9", "pod@127.0.0.10"])
        eq(server.asked[-1], (path, "Bearer second"))


@check
def the_journal_gets_the_log():
    conf = 'log.journald = true\nlog.journald.fields = SYSLOG_IDENTIFIER="shop" level PROCESS=syslog_pid mfa\n'
    with Configured(conf, starts=False) as broker, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal:
        journal.bind(os.path.join(broker.directory, "journal"))
        journal.settimeout(2 * PATIENCE)
        # The broker gets a /run of its own, so it cannot reach the journal of the machine.
        script = ("mount -t tmpfs none /run && mkdir -p /run/systemd/journal && "
                  f'ln -s {journal.getsockname()} /run/systemd/journal/socket && exec "$@"')
        broker.wrapper = ["unshare", "--mount", "sh", "-c", script, "-"]
        if subprocess.run([*broker.wrapper, "true"], capture_output=True).returncode != 0:
            lacks("needs the right to mount")
        broker.start(wait=False)
        while b"Server startup complete" not in (datagram := journal.recv(1 << 16)):
            continue
        head, rest = datagram.split(b"MESSAGE\n", 1)
        eq(head.decode().split(), ["PRIORITY=6", "SYSLOG_IDENTIFIER=shop", "LEVEL=info", f"PROCESS={broker.pid}"])
        eq((struct.unpack("<Q", rest[:8])[0], rest[-1:]), (len(rest) - 9, b"\n"))


main()
