# SPDX-License-Identifier: Apache-2.0
"""A node with all protocols whose audit log goes to a file."""
import http.client
import json
import os
import socket

from broker import free_port
from cluster import Node
from harness import PATIENCE, unique, until
from management import Api

PLUGINS = "[rabbitmq_management,rabbitmq_mqtt,rabbitmq_stomp,rabbitmq_stream,rabbitmq_shovel,rabbitmq_tracing]."


class Audited(Node):
    def __init__(self, name="a", settings=""):
        super().__init__(name, options=["--shards=2"], starts=False)
        self.file, self.seen = f"{self.directory}/audit.log", 0
        self.ports = {protocol: free_port() for protocol in ("mqtt", "stomp", "stream")}
        with open(f"{self.directory}/plugins", "w") as file:
            file.write(PLUGINS)
        self.wrapper += [f"RABBITMQ_ENABLED_PLUGINS_FILE={self.directory}/plugins"]
        listeners = "".join(f"{protocol}.listeners.tcp.1 = {port}\n" for protocol, port in self.ports.items())
        self.configure(f"{listeners}log.audit.file = {self.file}\n{settings}")
        self.start()

    @property
    def api(self):
        return Api(self.http_port())

    def as_tool(self, method, path, body=None):
        """Sends a request through the socket of the tools, and returns its status."""
        connection = http.client.HTTPConnection("localhost")
        connection.sock = socket.socket(socket.AF_UNIX)
        try:
            connection.sock.settimeout(4 * PATIENCE)
            connection.sock.connect(os.path.join(self.data, "admin.sock"))
            connection.request(method, path, None if body is None else json.dumps(body))
            return connection.getresponse().status
        finally:
            connection.close()

    def records(self):
        """All of them, also after one rotation."""
        records = []
        for path in filter(os.path.exists, (f"{self.file}.0", self.file)):
            with open(path, "rb") as file:
                records += [json.loads(line) for line in file if line.endswith(b"\n")]
        return records

    def news(self):
        """The records since the last call. A recorded request marks their end, so none can come late."""
        mark = unique("mark")
        self.as_tool("DELETE", f"/api/global-parameters/{mark}")
        until(lambda: any(record["object"] == mark for record in self.records()[self.seen :]), "the mark")
        new = self.records()[self.seen :]
        end = [record["object"] for record in new].index(mark)
        self.seen += end + 1
        return new[:end]

    def actions(self, *fields):
        return [tuple(record[field] for field in ("action", *fields)) for record in self.news()]

    def add_user(self, name, tags="", rights=".*"):
        self.api.put(f"/users/{name}", {"password": name, "tags": tags})
        self.api.put(f"/permissions/%2F/{name}", dict.fromkeys(("configure", "write", "read"), rights))
        return self.api.as_user(name, name)
