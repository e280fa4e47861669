# SPDX-License-Identifier: Apache-2.0
"""Several brokers on this machine, each with a name and ports of its own, and the tools for them."""
import atexit
import json
import os
import subprocess

from broker import TokkiMQ, free_port

TOOLS_PATIENCE = 60 * float(os.environ.get("TOKKI_TEST_PATIENCE", "15")) / 15


class Node(TokkiMQ):
    """`name` is a letter; the node is called by `.name`."""

    on_host = ()  # the words that run a command on its host (hosts.py)

    def __init__(self, name, **options):
        self.name = f"{name}{os.getpid()}@localhost"
        self.far_port = free_port()
        wrapper = ["env", f"RABBITMQ_NODENAME={self.name}", f"RABBITMQ_DIST_PORT={self.far_port}"]
        super().__init__(wrapper=wrapper, **options)
        atexit.register(self.remove)

    def tool(self, *words, tool="rabbitmqctl", **variables):
        """Returns code, stdout and stderr."""
        done = subprocess.run(
            [*self.on_host, os.path.join(os.path.dirname(self.binary), tool), "-n", self.name, *words],
            capture_output=True,
            text=True,
            timeout=TOOLS_PATIENCE,
            env={**os.environ, "RABBITMQ_NODENAME": "", **variables},
        )
        return done.returncode, done.stdout, done.stderr

    def ctl(self, *words, code=0):
        """What it says: on stdout, or when it fails, as it has to with a `code`, on stderr."""
        got, out, error = self.tool(*words)
        assert got == code, f"{self.name} {words}: {got}, not {code}: {out}{error}"
        return error if code else out

    def status(self):
        return json.loads(self.ctl("--formatter", "json", "cluster_status"))

    def join(self, other, *options):
        self.ctl("stop_app")
        self.ctl("join_cluster", *options, other.name)
        self.ctl("start_app")

    def nodes(self):
        """Letters of those that are in its cluster, and of those that run."""
        status = self.status()
        return tuple("".join(sorted(name[0] for name in status[key])) for key in ("disk_nodes", "running_nodes"))
