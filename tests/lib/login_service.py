# SPDX-License-Identifier: Apache-2.0
"""A service as RabbitMQ's HTTP backend asks it. Its rules are functions of the questions' fields."""
import http.server
import ssl
import threading
import urllib.parse


class LoginService:
    """`answer(kind, fields)` gives the body of each answer; kind is user, vhost, resource or topic. What was asked is in `asked`.
    An answer may be a status with a body, which for a redirect is its location. `requests` also has methods and paths."""

    def __init__(self, answer, certificate=None, key=None):
        self.answer, self.asked, self.scheme = answer, [], "https" if certificate else "http"
        self.requests = []
        service = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True  # else the body waits 40 ms for the client to have its head

            def reply(self, query):
                kind = urllib.parse.urlsplit(self.path).path.rsplit("/", 1)[-1]
                fields = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
                service.asked.append((kind, fields))
                service.requests.append((self.command, urllib.parse.urlsplit(self.path).path, fields))
                status, body = 200, service.answer(kind, fields)
                if isinstance(body, tuple):
                    status, body = body
                self.send_response(status)
                if status // 100 == 3:
                    self.send_header("Location", body)
                self.send_header("Content-Length", str(len(body.encode())))
                self.end_headers()
                try:
                    self.wfile.write(body.encode())
                except OSError:
                    pass  # who asked has given up

            def do_GET(self):
                self.reply(urllib.parse.urlsplit(self.path).query)

            def do_POST(self):
                self.reply(self.rfile.read(int(self.headers["Content-Length"])).decode())

            def log_message(self, *arguments):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.server.socket.listen(1024)  # With the default of 5, a crowd's requests can time out before they arrive.
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, key)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.port = self.server.server_address[1]

    def settings(self):
        return "".join(f"auth_http.{kind}_path = {self.scheme}://127.0.0.1:{self.port}/auth/{kind}\n" for kind in ("user", "vhost", "resource", "topic"))

    def count(self, kind, **fields):
        """How often that was asked."""
        return sum(1 for k, f in self.asked if k == kind and fields.items() <= f.items())
