# SPDX-License-Identifier: Apache-2.0
# A node without a plain AMQP port has the distribution port 25672, and starts without it when that is taken.
# timeout: 120
import json
import os

from broker import answers
from certificates import Authority
from configured import Configured
from harness import PATIENCE, check, eq, main, until
from hosts import isolate, run

isolate()  # From here on port 25672 is this test's own.
run("ip", "link", "set", "lo", "up")
authority = Authority()
CERTIFICATE, KEY = authority.sign("server")


class OnlyTls(Configured):
    """It gets no --port, which would open a plain listener."""

    def __init__(self, port, conf="listeners.tcp = none", **variables):
        self.name = f"tls{os.getpid()}-{port}@localhost"
        conf += f"\nlisteners.ssl.1 = {port}\nssl_options.certfile = {CERTIFICATE}\nssl_options.keyfile = {KEY}\n"
        unknown = "[{rabbit, [{colour, blue}]}]."  # The search for the ports of listeners must pass over it.
        super().__init__(conf, unknown, plugins="[].", environment={"RABBITMQ_NODENAME": self.name, **variables})

    def command(self):
        words = super().command()
        at = words.index("--port")
        return words[:at] + words[at + 2 :]

    def wait_ready(self):
        until(lambda: b"startup complete" in self.log() or not self.alive(), "the start", 4 * PATIENCE)
        assert self.alive(), self.log()
        self.ctl("await_startup")

    def distribution_ports(self):
        rows = json.loads(self.diagnostics("listeners", "--formatter", "json"))["listeners"]
        return [row["port"] for row in rows if row["protocol"] == "clustering"]


@check
def the_first_node_gets_the_usual_port_and_the_second_starts_without():
    with OnlyTls(5671) as first, OnlyTls(5681) as second:
        eq([first.distribution_ports(), second.distribution_ports(), answers(5672)], [[25672], [], False])
        assert answers(25672)
        assert b"cannot listen on the distribution port" in second.log()


@check
def the_variables_choose_another():
    for variables, port in ({"RABBITMQ_DIST_PORT": "25000"}, 25000), ({"RABBITMQ_NODE_PORT": "5673"}, 25673):
        with OnlyTls(5671, **variables) as node:
            eq(node.distribution_ports(), [port])


@check
def a_plain_port_that_is_too_high_to_add_20000_gives_none():
    with OnlyTls(5671, "listeners.tcp.1 = 65000") as node:
        eq(node.distribution_ports(), [])
        assert b"this node has no distribution port" in node.log()


@check
def a_listener_that_is_configured_on_the_usual_port_keeps_it():
    with OnlyTls(25672) as node:
        eq([node.distribution_ports(), node.check()[0]], [[], 0])
        assert b"this node has no distribution port" in node.log()


main()
