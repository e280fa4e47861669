#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
# timeout: 900
"""A shop moves from RabbitMQ to three nodes and back, under traffic and by docs/move-in.md.

usage: shop_test.py [3|4]      Without a version of RabbitMQ, it runs with both.

After each application has moved, every receiver must have every message. Duplicates and client errors are accepted
only around the kill -9 of a node. As the dry run says, durable queues may also repeat what was forwarded while a
subscriber left RabbitMQ.
"""
import atexit
import os
import pathlib
import subprocess
import sys

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(TESTS / "lib"))

import shop  # noqa: E402
from broker import Oracle  # noqa: E402
from harness import eq, skip, until  # noqa: E402
from links import ctl, ctl_command  # noqa: E402
from management import Api  # noqa: E402
from mqtt_brokers import MqttNode  # noqa: E402

LEVELS = {"3": "3.13", "4": "4.2"}
PATIENCE_S = 60


class Accounts:
    def __init__(self, applications):
        self.applications = applications
        self.receivers = [application for application in applications if application.sender]
        self.excused = {receiver: range(0) for receiver in self.receivers}

    def await_all(self, more):
        """Waits until each receiver has all that was sent, and so many new messages. Returns these numbers."""
        goals = {receiver: receiver.sender.sent + more for receiver in self.receivers}
        missing = {}

        def is_complete():
            missing.clear()
            for receiver, goal in goals.items():
                got = set(receiver.got)
                first = min(got, default=goal - 1) if receiver.is_subscriber else 0
                if lacking := set(range(first, goal)) - got:
                    errors = receiver.errors[-1:] + receiver.sender.errors[-1:]
                    missing[receiver.name] = sorted(lacking)[:10], f"{receiver.sender.sent} sent", errors
            return not missing

        until(is_complete, missing, PATIENCE_S)
        return goals

    def check(self, step, more=3):
        self.await_all(more)
        eq({each.name: each.errors[:3] for each in self.applications if each.errors}, {}, step)
        for receiver in self.receivers:
            twice = [n for n, count in dict(receiver.got).items() if count > 1 and n not in self.excused[receiver]]
            eq(twice, [], f"duplicates at {receiver.name} after: {step}")
        print("ok -", step, flush=True)

    def excuse_neighbours(self, subscriber):
        """RabbitMQ may nack the messages that the subscriber has just missed, so durable queues get them again."""
        missed = range(max(subscriber.got), subscriber.sender.sent + 3)
        for receiver in self.receivers:
            if receiver.sender is subscriber.sender and not receiver.is_subscriber:
                self.excused[receiver] = {*self.excused[receiver], *missed}

    def crash(self, node):
        """A stream's shovel stores its offset only now and then, so some earlier messages may come again."""
        before = self.await_all(1)
        node.power_off()
        node.start()
        after = self.await_all(20)
        self.excused = {receiver: range(before[receiver] - 50, receiver.sender.sent) for receiver in after}
        for application in self.applications:
            application.errors.clear()


def move_all(accounts, endpoint, after_pricing=lambda: None):
    for application in accounts.applications:
        application.stop()
        if application.name in ("audit", "alarm") and not endpoint.is_rabbitmq:
            accounts.excuse_neighbours(application)
        application.start(endpoint)
        accounts.check(f"{application.name} has moved")
        if application.name == "pricing":
            after_pricing()


def finish(node, command, apis):
    ctl(node, *command, "--no-definitions")
    ctl(node, command[0], "--stop")
    for api in apis:
        for kind in "queues", "exchanges", "parameters":
            until(lambda: not [row for row in api.get(f"/{kind}") if "migration" in str(row)], f"no {kind} of the move")


def show_warnings(nodes):
    for node in nodes:
        log = node.log().decode(errors="replace")
        lines = [line for line in log.splitlines() if "[warn" in line and ("Shovel" in line or "forwarded" in line)]
        print(*lines[-10:], sep="\n")


def run(version):
    os.environ["ORACLE_PLUGINS"] = "rabbitmq_amqp1_0"
    rabbitmq = Oracle(f"rabbitmq{version}", ["HTTP", "MQTT", "STREAM"])
    atexit.register(rabbitmq.stop)
    queue_prefix = "/amq/queue/" if version == "3" else "/queues/"
    old = shop.Endpoint(rabbitmq.port, int(os.environ["ORACLE_MQTT_PORT"]), queue_prefix, is_rabbitmq=True)
    nodes = [MqttNode(f"tokkimq.compatibility = {LEVELS[version]}", name, ["--shards=2"]) for name in "abc"]
    for node in nodes[1:]:
        node.join(nodes[0])
    management = f"http://127.0.0.1:{rabbitmq.http_port()}"
    addresses = [f"amqp://guest:guest@127.0.0.1:{rabbitmq.port}/", "--management", management]

    atexit.register(show_warnings, nodes)
    shop.declare(old)
    accounts = Accounts(shop.applications())
    for application in accounts.receivers:
        application.start(old)
    old_api = Api(rabbitmq.http_port())
    until(lambda: any("logger" in row["destination"] and row["source"] for row in old_api.get("/bindings")))
    for application in accounts.applications:
        if not application.sender:
            application.start(old)
    accounts.check("the shop runs on RabbitMQ")

    command, api = ["import-from", *addresses], Api(nodes[0].http_port())
    with subprocess.Popen(ctl_command(nodes[0], *command, "--follow"), stdout=subprocess.DEVNULL) as tool:
        # An HTTP login could fail here, because the import replaces the password hash.
        until(lambda: "shovel" in ctl(nodes[0], "list_parameters"), "the first shovel", PATIENCE_S)
        tool.kill()
    ctl(nodes[0], *command, "--follow")
    victim = next(node for node in nodes if node.name == api.get("/shovels")[0]["node"])
    node = next(node for node in nodes if node is not victim)
    apis = old_api, Api(node.http_port())
    move_all(accounts, shop.Endpoint(node.port, node.mqtt_port, "/queues/"), lambda: accounts.crash(victim))
    finish(node, command, apis)
    accounts.check("the shop runs on TokkiMQ")

    command = ["export-to", *addresses]
    old_api.delete("/queues/%2F/clicks")
    ctl(node, *command, "--follow")
    move_all(accounts, old)
    finish(node, command, apis)
    for sender in {receiver.sender for receiver in accounts.receivers}:
        sender.stop()
    accounts.check(f"the shop is back; {sum(each.sent for each in accounts.applications)} messages were sent", more=0)


if len(sys.argv) > 1:
    run(sys.argv[1])
else:
    for major in LEVELS:
        if subprocess.call([TESTS.parent / "tools/rabbitmq", major, "install"]) != 0:
            skip("RabbitMQ cannot be installed")
        subprocess.run([sys.executable, __file__, major], check=True)
