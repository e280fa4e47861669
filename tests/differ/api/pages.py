# SPDX-License-Identifier: Apache-2.0
"""Compares the routes beside the API: the page, its login, and the addresses that lead elsewhere."""
import itertools
import subprocess
from urllib.parse import urljoin

from management import Api

# The running RabbitMQ names them. Those with a pattern are the API's, and the one for its files.
LIST_ADDRESSES = """
[{_, _, Routes}] = rabbit_mgmt_dispatcher:build_dispatcher([]),
[io:format("/~s~n", [lists:join("/", Parts)])
 || {Parts, _, _, _} <- Routes, lists:all(fun is_binary/1, Parts),
    not (length(Parts) > 1 andalso hd(Parts) == <<"api">>)],
ok."""
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
REQUESTS = [("GET", None), ("PUT", b""), ("DELETE", None), ("POST", b""), ("POST", b"access_token=wrong"),
            ("POST", b"preferred_auth_mechanism=basic")]


def list_addresses(rabbitmq):
    done = subprocess.run([*rabbitmq.script, "ctl", "eval", LIST_ADDRESSES], capture_output=True, text=True, check=True)
    addresses = sorted({line for line in done.stdout.splitlines() if line.startswith("/")})
    assert "/login" in addresses, done.stdout
    return addresses


def visit(port, user, method, address, body):
    """Returns where a browser ends after the redirects: the status, and the type of a page that it shows."""
    api = Api(port, user, prefix="")
    for _ in range(5):
        status, headers, _ = api.send(method, address, body, FORM if body is not None else {})
        if status not in (301, 302, 303):
            return f"{status} {headers.get_content_type()}" if status == 200 else str(status)
        method, address, body = "GET", urljoin(address, headers["Location"]), None
    return "endless redirects"


def compare(ports, addresses):
    for address, (method, body), user in itertools.product(addresses, REQUESTS, ("guest", None)):
        theirs, ours = (visit(port, user, method, address, body) for port in ports)
        if theirs != ours:
            yield f"{method} page {address} status {theirs} against {ours}", "", f"as {user}, with {body}"
