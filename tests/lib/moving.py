# SPDX-License-Identifier: Apache-2.0
"""Two brokers with MQTT and streams, for the tests of import-from and export-to."""
import http.client
import http.server
import json
import os
import threading

import stream_client
from broker import free_port
from harness import TOKKI, skip
from links import Site, ctl, start_other, start_ours
from mqtt_wire import Client
from proton.utils import BlockingConnection
from stomp_client import dial


def start_with_plugins(*settings):
    broker = start_ours(starts=False)
    broker.mqtt_port, broker.stream_port = free_port(), free_port()
    with open(os.path.join(broker.directory, "move.conf"), "w") as file:
        file.write(f"mqtt.listeners.tcp.1 = {broker.mqtt_port}\nstream.listeners.tcp.1 = {broker.stream_port}\n")
        print(*settings, sep="\n", file=file)
    with open(os.path.join(broker.directory, "enabled_plugins"), "w") as plugins:
        plugins.write("[rabbitmq_mqtt, rabbitmq_stream_management, rabbitmq_shovel].")
    broker.options += ["--config", file.name]
    broker.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={plugins.name}"]
    broker.start()
    ctl(broker, "await_startup")
    return broker


def start_remote():
    """The runner's target."""
    if TOKKI:
        return start_with_plugins()
    if not {"ORACLE_MQTT_PORT", "ORACLE_STREAM_PORT"} <= os.environ.keys():
        skip("needs ORACLE_MQTT_PORT and ORACLE_STREAM_PORT")
    rabbit = start_other()
    rabbit.mqtt_port, rabbit.stream_port = (int(os.environ[f"ORACLE_{name}_PORT"]) for name in ("MQTT", "STREAM"))
    return rabbit


def relay_management(broker, edit):
    """Returns the port of a relay to its API. For each GET, `edit(path, status, body)` returns a status and a body."""

    class Relay(http.server.BaseHTTPRequestHandler):
        def relay(self):
            request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            headers = {name: self.headers[name] for name in ("Authorization", "Content-Type") if name in self.headers}
            connection = http.client.HTTPConnection("127.0.0.1", broker.http_port())
            connection.request(self.command, self.path, request, headers)
            answer = connection.getresponse()
            status, body = answer.status, answer.read()
            connection.close()
            if self.command == "GET":
                status, body = edit(self.path, status, body)
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_POST = do_DELETE = relay

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


class Move:
    """The move of a new vhost from `old` to `new`."""

    def __init__(self, command, ours, remote, vhost=None):
        self.command, self.ours, self.remote = command, ours, remote
        self.port = self.http_port = None  # Relays may stand in for these ports of the remote broker.
        source, target = (remote, ours) if command == "import-from" else (ours, remote)
        self.old = Site(source, vhost)
        self.new = Site(target, self.old.vhost)

    def run(self, *options, code=0, login="guest:guest"):
        uri = f"amqp://{login}@127.0.0.1:{self.port or self.remote.port}"
        url = f"http://127.0.0.1:{self.http_port or self.remote.http_port()}"
        return ctl(self.ours, self.command, uri, "--management", url, "-p", self.old.vhost, *options, code=code)

    def report(self, **options):
        """The brokers have MQTT, so retained messages always need attention."""
        return json.loads(self.run("--dry-run", "--formatter", "json", code=1, **options))


def named(report, part, words):
    """The sorted names in the findings that have these words, or None if there is no such finding."""
    found = [finding for finding in report[part] if words in finding["text"]]
    return sorted(each["name"] for finding in found for each in finding["objects"]) if found else None


def mqtt(site, client_id=None, **options):
    return Client(site.broker.mqtt_port).connect(client_id, login=(f"{site.vhost}:guest", "guest"), **options)


def amqp10(site):
    url = f"amqp://guest:guest@127.0.0.1:{site.broker.port}"
    return BlockingConnection(url, virtual_host=f"vhost:{site.vhost}", allowed_mechs="PLAIN", allow_insecure_mechs=True)


def streams(site):
    return stream_client.Client(dial(site.broker.stream_port)).greet().authenticate().open(site.vhost)
