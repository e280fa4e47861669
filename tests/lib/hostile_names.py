# SPDX-License-Identifier: Apache-2.0
"""A private broker whose objects have escape codes, newlines and bidirectional controls in their names."""
import os
import re
import subprocess
from urllib.parse import quote

from harness import PATIENCE, connect, eq
from management import Api
from stomp_client import Server

# This part of a name is the same however it is escaped, so it shows that a name was printed.
MARK = "[31m]"
# AMQP drops newlines from the names of queues and exchanges, so these get the name without them.
PLAIN = f"a\x1b{MARK}\x7f\x9b\u202e\u2028z"
NAME = PLAIN + "\r\nforged"
V, Q = quote(NAME, safe=""), quote(PLAIN, safe="")
# This URI has no host, so shovels and federation links stay inside the broker.
URI = f"amqp:///{V}"
RAW = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e]|^forged", re.M)
# The boxes of pretty_table are drawn with these.
DRAWING = re.compile("\x1b(\\([0B]|\\[[01]m)")
PLUGINS = "rabbitmq_management,rabbitmq_shovel_management,rabbitmq_tracing,rabbitmq_federation_management"


def assert_plain(text, what):
    found = RAW.search(DRAWING.sub("", text))
    assert not found, f"{what!r} prints {found.string[max(found.start() - 80, 0):found.end() + 20]!r}"


class HostileNames:
    def __init__(self):
        self.broker = Server(plugins=PLUGINS).broker
        self.api = api = Api(self.broker.http_port())
        api.put(f"/vhosts/{V}", {"description": NAME, "tags": NAME})
        api.put(f"/users/{V}", {"password": "p", "tags": PLAIN})
        for user in V, "guest":
            api.put(f"/permissions/{V}/{user}", {"configure": f"{NAME}|.*", "write": ".*", "read": ".*"})
        api.put(f"/topic-permissions/{V}/{V}", {"exchange": NAME, "write": NAME, "read": NAME})
        api.put(f"/policies/{V}/{V}", {"pattern": f"{NAME}|a", "definition": {"dead-letter-exchange": NAME}})
        api.put(f"/operator-policies/{V}/{V}", {"pattern": NAME, "definition": {"max-length": 9}})
        api.put(f"/global-parameters/{V}", {"value": {NAME: NAME}})
        api.put("/cluster-name", {"name": NAME})
        for owner in "vhost", "user":
            api.put(f"/{owner}-limits/{V}/max-connections", {"value": 1000})
        shovel = {"src-uri": URI, "src-queue": PLAIN + "from", "dest-uri": URI, "dest-queue": PLAIN + "to"}
        api.put(f"/parameters/shovel/{V}/{V}", {"value": shovel})
        api.put(f"/parameters/federation-upstream/{V}/{V}", {"value": {"uri": URI, "queue": PLAIN + "up"}})
        api.put(f"/queues/{V}/{Q}down")
        api.put(f"/policies/{V}/link", {"pattern": "down$", "priority": 1, "definition": {"federation-upstream": NAME}})
        api.put(f"/exchanges/{V}/{Q}", {"type": "fanout", "arguments": {NAME: NAME}})
        api.put(f"/queues/{V}/{Q}", {"durable": True, "arguments": {NAME: NAME}})
        api.post(f"/bindings/{V}/e/{Q}/q/{Q}", {"routing_key": PLAIN, "arguments": {NAME: NAME}})
        self.definitions = api.get("/definitions")
        self.channels = []

    def restore(self):
        """Brings back the objects that were deleted."""
        self.api.post("/definitions", self.definitions)

    def use(self):
        """A new client consumes and publishes, and leaves messages in the queue."""
        ch = connect(port=self.broker.port, vhost=NAME, user=NAME, password="p").channel()
        ch.rpc("basic.qos", prefetch_count=1)
        ch.consume(PLAIN, NAME)
        for _ in range(5):
            ch.publish(PLAIN, NAME, PLAIN.encode(), {"headers": {NAME: NAME}, "type": NAME})
        ch.delivery()
        self.channels.append(ch)

    def start(self, tool, *words):
        """Files that the tool makes stay in the broker's directory, and the user's own settings are not read."""
        program = os.path.join(os.path.dirname(os.path.abspath(self.broker.binary)), tool)
        is_http = tool == "rabbitmqadmin"
        place = ["-H", self.api.host, "-P", str(self.api.port)] if is_http else ["--data-dir", self.broker.data]
        return subprocess.Popen(
            [*self.broker.wrapper, program, *place, *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd=self.broker.directory,
            env={**os.environ, "HOME": self.broker.directory},
        )

    def run(self, tool, *words, input_text=""):
        """Returns what the tool prints on both outputs, which must be plain."""
        with self.start(tool, *words) as process:
            try:
                text = process.communicate(input_text.encode(), 4 * PATIENCE)[0].decode()
            finally:
                process.kill()
        assert process.returncode >= 0 and not re.search("Sanitizer|runtime error:", text), (words, text)
        assert_plain(text, words)
        return text

    def stop(self):
        eq(self.broker.halt(), [])
        assert_plain(self.broker.log().decode(), "the log")
        self.broker.remove()
