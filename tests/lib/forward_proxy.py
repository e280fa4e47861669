# SPDX-License-Identifier: Apache-2.0
"""A forward proxy on loopback that asks for a password."""
import base64
import contextlib
import socket
import socketserver
import threading
from urllib.parse import quote, urlsplit

USER, PASSWORD = "outbound", "pr0xy/s@cret"


class Relay(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError, ValueError):
            method, target, version = self.rfile.readline().decode().split()
            headers = list(iter(lambda: self.rfile.readline().decode().strip(), ""))
            if f"Proxy-Authorization: Basic {base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}" not in headers:
                self.wfile.write(b"HTTP/1.1 407 No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                return
            self.server.methods.append(method)
            with socket.create_connection(("127.0.0.1", self.server.target_port)) as back:
                if method == "CONNECT":
                    self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                else:
                    path = urlsplit(target)._replace(scheme="", netloc="").geturl()
                    kept = [line for line in headers if not line.startswith("Proxy-")]
                    lines = [f"{method} {path} {version}", *kept, "Connection: close", "", ""]
                    back.sendall("\r\n".join(lines).encode())
                threading.Thread(target=self.pass_requests, args=(back,), daemon=True).start()
                while data := back.recv(65536):
                    if method != "CONNECT":  # Only the first request of a connection would be rewritten.
                        data = data.replace(b"\r\nContent-Length:", b"\r\nConnection: close\r\nContent-Length:", 1)
                    self.wfile.write(data)
                self.connection.shutdown(socket.SHUT_RDWR)

    def pass_requests(self, back):
        with contextlib.suppress(OSError, ValueError):
            while data := self.rfile.read1(65536):
                back.sendall(data)
            back.shutdown(socket.SHUT_WR)


class ForwardProxy(socketserver.ThreadingTCPServer):
    """It sends every request to `target_port` on loopback, whatever the request names. So a test can name a closed
    port, which only the proxy seems to reach. `methods` has those of the requests that have passed."""

    daemon_threads, request_queue_size = True, 64

    def __init__(self, target_port):
        super().__init__(("127.0.0.1", 0), Relay)
        self.target_port, self.methods = target_port, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def url(self, password=PASSWORD):
        return f"http://{USER}:{quote(password, safe='')}@127.0.0.1:{self.server_address[1]}"


def assert_hides_password(text):
    assert PASSWORD[:5] not in text, text
