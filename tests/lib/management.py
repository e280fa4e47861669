# SPDX-License-Identifier: Apache-2.0
"""A client of the management API: one request each, answers as they are."""
import base64
import http.client
import json
import os
import string
from urllib.parse import quote


class Api:
    """Of the runner's broker, unless a port is named. `user` None: without a login."""

    def __init__(self, port=None, user="guest", password="guest", host="127.0.0.1", prefix="/api"):
        self.port = port or int(os.environ["MANAGEMENT_PORT"])
        self.host, self.user, self.password, self.prefix = host, user, password, prefix

    def as_user(self, user, password):
        return Api(self.port, user, password, self.host, self.prefix)

    def send(self, method, path, body=None, headers=()):
        """Returns status, headers and the body's bytes. `body` may be bytes, or anything that becomes JSON."""
        connection = http.client.HTTPConnection(self.host, self.port, timeout=60)
        headers = dict(headers)
        if self.user is not None:
            secret = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
            headers["Authorization"] = "Basic " + secret
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body).encode()
            headers.setdefault("Content-Type", "application/json")
        try:
            connection.request(method, quote(self.prefix + path, string.printable), body, headers)
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read()
        finally:
            connection.close()

    def call(self, method, path, body=None, status=None):
        """The JSON of the answer (None: it has no body), whose status must be this or, by default, any 2xx."""
        got, _, text = self.send(method, path, body)
        good = got == status if status else 200 <= got < 300
        assert good, f"{method} {path}: {got}, not {status or '2xx'}: {text[:500]!r}"
        return json.loads(text) if text else None

    def get(self, path, status=None):
        return self.call("GET", path, None, status)

    def put(self, path, body=None, status=None):
        return self.call("PUT", path, {} if body is None else body, status)

    def post(self, path, body=None, status=None):
        return self.call("POST", path, {} if body is None else body, status)

    def delete(self, path, status=None):
        return self.call("DELETE", path, None, status)
