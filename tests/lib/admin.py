# SPDX-License-Identifier: Apache-2.0
"""An administrator: adds users, permissions, limits and vhosts to a broker of its own (TokkiMQ) or to RabbitMQ's."""
import atexit
import json
import os
import shutil
import socket
import subprocess
import tempfile

import wire
from broker import TokkiMQ, rabbitmq_command
from harness import TARGET, TOKKI, skip, unique

PASSWORD = "p"


class Control:
    """A test build of TokkiMQ takes commands by a socket (src/server/node/control.c)."""

    def __init__(self, options=()):
        self.directory = tempfile.mkdtemp(prefix="tokkimq-control-")
        atexit.register(shutil.rmtree, self.directory, ignore_errors=True)
        path = os.environ["TOKKI_CONTROL"] = os.path.join(self.directory, "control")
        self.broker = TokkiMQ(options=options)
        atexit.register(self.stop)
        self.port = self.broker.port
        wire.connect(port=self.port).end()  # now the node runs
        if not os.path.exists(path):
            self.stop()
            skip("needs a test build")
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(path)
        self.answers = self.socket.makefile("r")

    def stop(self):
        if self.broker:
            broker, self.broker = self.broker, None
            complaints = broker.stop()
            assert not complaints, complaints

    def ask(self, *words):
        self.socket.sendall("\t".join(map(str, words)).encode() + b"\n")
        return self.answers.readline().strip()

    def run(self, *words):
        answer = self.ask(*words)
        assert answer == "ok", f"{words}: {answer}"

    def put_user(self, name, tag=""):
        self.run("put_user", name, PASSWORD, tag)

    def trace(self, vhost, on):
        tool = os.path.join(os.path.dirname(self.broker.binary), "rabbitmqctl")
        words = [tool, "--data-dir", self.broker.data, "trace_on" if on else "trace_off", "-p", vhost]
        subprocess.run(words, check=True, capture_output=True, timeout=60)

    def __getattr__(self, name):
        return lambda *words: self.run(name, *words)


class Ctl:
    """rabbitmqctl of the oracle."""

    def __init__(self, options=()):
        self.script = rabbitmq_command(TARGET)
        self.port = wire.PORT

    def run(self, *words):
        result = subprocess.run(
            [*self.script, "ctl", *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
        assert result.returncode == 0, f"{words}: {result.stdout}{result.stderr}"

    def put_user(self, name, tag=""):
        self.run("add_user", name, PASSWORD)
        if tag:
            self.run("set_user_tags", name, tag)

    def delete_user(self, name):
        self.run("delete_user", name)

    def permit(self, vhost, user, *patterns):
        self.run("set_permissions", "-p", vhost, user, *patterns)

    def permit_topic(self, vhost, user, exchange, *patterns):
        self.run("set_topic_permissions", "-p", vhost, user, exchange, *patterns)

    def add_vhost(self, name):
        self.run("add_vhost", name)

    def delete_vhost(self, name):
        self.run("delete_vhost", name)

    def limit_user(self, name, limit, number):
        self.run("set_user_limits", name, json.dumps({limit: number}))

    def trace(self, vhost, on):
        self.run("trace_on" if on else "trace_off", "-p", vhost)

    def limit_vhost(self, name, limit, number):
        self.run("set_vhost_limits", "-p", name, json.dumps({limit: number}))


admin = Control() if TOKKI else Ctl()


def log_in(user="guest", vhost="/", **options):
    password = "guest" if user == "guest" else PASSWORD
    return wire.connect(port=admin.port, user=user, password=password, vhost=vhost, **options)


def opening(user, vhost):
    """A connection that has asked to open the vhost."""
    c = wire.Connection(port=admin.port)
    c.start()
    c.start_ok(user=user, password=PASSWORD)
    c.tune_ok(c.wait(0, "connection.tune"))
    c.send("connection.open", virtual_host=vhost)
    return c


def new_user(*patterns, vhost="/", tag=""):
    """A new user, with these permissions in the vhost; none at all without patterns."""
    name = unique("user")
    admin.put_user(name, tag)
    if patterns:
        admin.permit(vhost, name, *patterns)
    return name
