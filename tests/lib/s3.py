# SPDX-License-Identifier: Apache-2.0
"""A real S3 server on loopback, and a proxy in front of it that adds faults.

Importing this module removes the user's AWS_* variables, so that no test can reach a real account."""
import atexit
import contextlib
import hashlib
import hmac
import http.client
import http.server
import os
import re
import shutil
import ssl
import subprocess
import tempfile
import threading
import time
from urllib.parse import parse_qsl, quote

from broker import TESTS, free_port
from harness import skip, unique, until

PACKAGE = "minio-server=2025.01.20.14.49.07"
BUCKET, KEY_ID, SECRET = "backups", "tester", "s3cret/of+the-store"

for variable in [name for name in os.environ if name.startswith(("AWS_", "MINIO_"))]:
    del os.environ[variable]


def exchange(port, method, target, body, headers):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request(method, target, body or None, headers)
        answer = connection.getresponse()
        return answer.status, dict(answer.getheaders()), answer.read()


class Store:
    """MinIO with one bucket. Programs that start from now on reach it through `proxy`, by their variables."""

    def __init__(self):
        found = subprocess.run([f"{TESTS}/../tools/install-conda", PACKAGE], stdout=subprocess.PIPE, text=True)
        if found.returncode != 0:
            skip(f"{PACKAGE} cannot be installed from conda-forge")
        self.port, self.directory = free_port(), tempfile.mkdtemp(prefix="tokkimq-s3-")
        variables = {f"MINIO_{name}": "off" for name in ("UPDATE", "BROWSER", "CALLHOME_ENABLE")}
        variables |= {"MINIO_ROOT_USER": KEY_ID, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_CI_CD": "1"}
        command = [f"{found.stdout.strip()}/minio", "server", "--quiet", "--address", f"127.0.0.1:{self.port}", "data"]
        self.process = subprocess.Popen(command, cwd=self.directory, env={**variables, "HOME": self.directory},
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        atexit.register(self.remove)
        until(self.makes_bucket, "the start of MinIO", 60)
        self.proxy = Proxy(self)
        os.environ.update(AWS_ENDPOINT_URL=self.proxy.url, AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET)

    def remove(self):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def crash(self):
        """kill -9, and a new start."""
        with open(f"/proc/{self.process.pid}/environ") as file:
            variables = dict(item.split("=", 1) for item in file.read().split("\0") if item)
        self.process.kill()
        self.process.wait()
        self.process = subprocess.Popen(self.process.args, cwd=self.directory, env=variables,
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        until(self.makes_bucket, "the start of MinIO", 60)

    def makes_bucket(self):
        with contextlib.suppress(OSError):
            return self.ask("PUT", f"/{BUCKET}")[0] in (200, 409)

    def ask(self, method, path, body=b"", query=()):
        """A request that the test signs itself. Returns status, headers and body."""
        now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
        text = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(query))
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now}
        names, scope = ";".join(headers), f"{now[:8]}/us-east-1/s3/aws4_request"
        request = "\n".join([method, path, text, *(f"{k}:{v}" for k, v in headers.items()), "", names, digest])
        key = f"AWS4{SECRET}".encode()
        signed = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
        for part in *scope.split("/"), signed:
            key = hmac.digest(key, part.encode(), "sha256")
        proof = f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
        return exchange(self.port, method, f"{path}?{text}", body, {**headers, "Authorization": proof})

    def place(self):
        return f"s3://{BUCKET}/site/{unique('p')}"

    def objects(self, place, kind=""):
        """The sizes by name, of up to 1000 objects."""
        query = [("list-type", "2"), ("prefix", f"{place.split('/', 3)[3]}/{kind}")]
        page = self.ask("GET", f"/{BUCKET}/", query=query)[2].decode()
        return {name: int(size) for name, size in re.findall(r"/([^/<]+)</Key>.*?<Size>(\d+)", page)}

    def object(self, method, place, name, body=b""):
        status, _, answer = self.ask(method, f"{place.removeprefix('s3:/')}/{name}", body)
        assert status < 300, answer
        return answer


def error(status, code, headers=()):
    text = f'<?xml version="1.0"?>\n <Error><Code>{code}</Code><Message>The proxy&apos;s fault.</Message></Error>'
    return status, dict(headers), text.encode()


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def forward(self):
        headers = {name: value for name, value in self.headers.items() if name != "Expect"}
        return exchange(self.server.store.port, self.command, self.path, self.body, headers)

    def sign_anew(self, *more):
        """Forwards it without its conditions, and with more parameters."""
        path, _, query = self.path.partition("?")
        return self.server.store.ask(self.command, path, self.body, [*parse_qsl(query), *more])

    def is_for(self, method, kind):
        return self.command == method and self.path.rpartition("/")[2].startswith(kind)

    def serve(self):
        length = int(self.headers.get("Content-Length", 0))
        self.body, self.is_cut = self.rfile.read(length), False
        if len(self.body) < length:
            raise ConnectionError("the client has gone")
        status, headers, body = self.server.fault(self) or self.forward()
        self.server.seen.append((self.command, length, len(body)))
        self.send_response(status)
        for name in headers.keys() & {"ETag", "Retry-After"}:
            self.send_header(name, headers[name])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if self.is_cut else body)
        self.close_connection = self.is_cut

    do_GET = do_PUT = do_DELETE = serve  # noqa: N815

    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            super().handle()

    def log_message(self, *_):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    """`seen` has the method and the sizes of both bodies for each request. `tls` is a certificate and its key."""

    request_queue_size = 64

    def __init__(self, store, tls=None):
        super().__init__(("127.0.0.1", 0), Request)
        self.store, self.fault, self.seen = store, lambda _: None, []
        self.url = f"{'https://localhost' if tls else 'http://127.0.0.1'}:{self.server_port}"
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @contextlib.contextmanager
    def faulty(self, fault):
        """`fault` gets each Request. It returns an answer or None, or cuts the connection with an OSError."""
        before, self.fault = self.fault, fault
        try:
            yield
        finally:
            self.fault = before

    @contextlib.contextmanager
    def holding(self, method, kind):
        """Such requests wait until the block ends. The function says whether one does."""
        arrived, released = threading.Event(), threading.Event()

        def hold(request):
            if request.is_for(method, kind):
                arrived.set()
                released.wait()

        try:
            with self.faulty(hold):
                yield arrived.is_set
        finally:
            released.set()

    def downloaded(self):
        return sum(size for _, _, size in self.seen)
