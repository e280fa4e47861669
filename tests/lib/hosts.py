# SPDX-License-Identifier: Apache-2.0
"""Nodes on hosts of their own (network namespaces), and what can happen to hosts: cut links, a freeze, a clock step.

    network = Network()                 # first thing in the file: it runs the test again, inside new namespaces
    a, b, c = network.cluster("abc")    # rabbit@a, rabbit@b, rabbit@c, each on the default ports
    network.cut([a], [b, c])
    network.heal()

The test is the router between the hosts, so its own clients reach every host at all times. Its firewall lets only the
ports 4369 and 25672 pass from host to host. The kernel removes all processes and devices when the test ends."""
import atexit
import contextlib
import os
import string
import subprocess
import sys
import tempfile

from broker import TokkiMQ, answers
from cluster import Node
from fake_clock import FakeClock
from harness import TOKKI, lacks, skip
from management import Api
from wire import connect

ISOLATE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
FIREWALL = """
table ip hosts {
    set cut { type ipv4_addr . ipv4_addr; }
    set forbidden { type inet_service; flags dynamic; }
    chain forward {
        type filter hook forward priority 0; policy drop;
        ip saddr . ip daddr @cut drop
        tcp dport { 4369, 25672 } accept
        tcp sport { 4369, 25672 } accept
        meta l4proto tcp add @forbidden { tcp dport }
    }
}"""
# Nodes of one machine find each other by notes in /run and /tmp, and would bypass the network.
BOOT = """set -e; hostname {letter}; mkdir -p /tmp/tokkimq-0
mount -t tmpfs -o mode=755 none /run; mount -t tmpfs -o mode=755 none /tmp/tokkimq-0; echo up; exec sleep infinity"""


def run(*command, script=None):
    return subprocess.run(command, input=script, text=True, check=True, stdout=subprocess.PIPE).stdout


def address_of(letter, last=2):
    return f"10.0.{string.ascii_lowercase.index(letter) + 1}.{last}"


def isolate():
    if not TOKKI:
        skip("starts TokkiMQ brokers")
    if os.environ.get("TOKKI_TEST_ISOLATED"):
        return
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    probe = subprocess.run([*ISOLATE, "nft", "-f", "-"], input=FIREWALL, text=True, capture_output=True)
    if probe.returncode != 0:
        lacks(f"needs root, network namespaces and nftables: {probe.stderr.strip()}")
    os.environ["TOKKI_TEST_ISOLATED"] = "1"
    os.execvp(ISOLATE[0], [*ISOLATE, sys.executable, *sys.argv])


class Network:
    """The router and its firewall. One for a test file."""

    def __init__(self):
        isolate()
        run("ip", "link", "set", "lo", "up")
        run("sysctl", "-qw", "net.ipv4.ip_forward=1")
        run("nft", "-f", "-", script=FIREWALL)
        self.names = tempfile.NamedTemporaryFile("w")
        self.names.write("127.0.0.1 localhost\n" + "".join(f"{address_of(x)} {x}\n" for x in string.ascii_lowercase))
        self.names.flush()
        run("mount", "--bind", self.names.name, "/etc/hosts")

    def cluster(self, letters, **options):
        """A host for each letter, all joined to the first. `options` are those of Host."""
        first, *others = hosts = [Host(letter, **options) for letter in letters]
        for host in others:
            host.join(first)
        return hosts

    def cut(self, some, others, both_ways=True):
        """Drops all packets between two groups of hosts, without a word to the sender."""
        pairs = [(x, y) for x in some for y in others]
        pairs += [(y, x) for x, y in pairs if both_ways]
        run("nft", "add element ip hosts cut {" + ", ".join(f"{x.address} . {y.address}" for x, y in pairs) + "}")

    @contextlib.contextmanager
    def slow(self, host, mbit_per_s):
        """Limits the rate at which the host receives."""
        device = f"to-{host.name[-1]}"
        run(*f"tc qdisc add dev {device} root tbf rate {mbit_per_s}mbit burst 32k latency 100ms".split())
        try:
            yield
        finally:
            run("tc", "qdisc", "del", "dev", device, "root")

    def heal(self):
        run("nft", "flush set ip hosts cut")

    def assert_no_other_ports(self):
        """No host has tried a port of another host that the firewall blocks."""
        tried = run("nft", "list set ip hosts forbidden")
        assert "elements" not in tried, tried


class Host(Node):
    """A host called `letter` that runs the node rabbit@letter. `settings`: lines for rabbitmq.conf. With `has_clock`
    its `clock` can be set. The tools (`ctl`, `status`) run on the host."""

    def __init__(self, letter, settings="", has_clock=False, starts=True, wait=True, **options):
        TokkiMQ.__init__(self, port=5672, starts=False, **options)
        atexit.register(self.remove)
        self.name, self.address, self.far_port = f"rabbit@{letter}", address_of(letter), 25672
        self.api = Api(15672, host=self.address)
        self.boot(letter)
        self.configure(settings)
        self.wrapper = [*self.on_host, "env"]
        self.wrapper += ["TOKKI_MANAGEMENT_PORT=15672", "TOKKI_METRICS_PORT=15692"]
        if has_clock:
            self.clock = FakeClock(self)
            self.wrapper += self.clock.variables
        if starts:
            self.start(wait)

    def boot(self, letter):
        command = ["unshare", "--net", "--mount", "--uts", "sh", "-c", BOOT.format(letter=letter)]
        self.init = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert self.init.stdout.readline() == b"up\n"
        self.on_host = ["nsenter", "--target", str(self.init.pid), "--net", "--mount", "--uts"]
        router, device = address_of(letter, 1), f"to-{letter}"
        outside = f"link add {device} up type veth peer name eth0 netns {self.init.pid}\naddr add {router}/24 dev {device}"
        inside = f"link set lo up\nlink set eth0 up\naddr add {self.address}/24 dev eth0\nroute add default via {router}"
        run("ip", "-batch", "-", script=outside)
        run(*self.on_host, "ip", "-batch", "-", script=inside)

    def serves(self):
        """Does its AMQP listener accept connections?"""
        return answers(self.port, self.address)

    def connect(self, **options):
        return connect(self.address, self.port, **options)

    def nodes(self):
        """Letters of the nodes in its cluster, and of those that run."""
        status = self.status()
        return tuple("".join(sorted(name[-1] for name in status[key])) for key in ("disk_nodes", "running_nodes"))
