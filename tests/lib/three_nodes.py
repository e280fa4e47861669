# SPDX-License-Identifier: Apache-2.0
"""The mode `tests/run --three-nodes`: each TokkiMQ that the runner or a test starts is the first node of a cluster.

The three nodes have the same command and configuration, and so the same ports, on 127.0.0.1, .2 and .3. They start,
stop and are killed together. A test's connections to 127.0.0.1 go to the three addresses in turn, and a named queue is
placed on any node. Other programs that a test starts, such as the tools, reach the first node."""
import atexit
import collections
import http.client
import itertools
import json
import os
import shutil
import signal
import socket
import threading
import time
from urllib.parse import quote

import broker

ADDRESSES = "127.0.0.1", "127.0.0.2", "127.0.0.3"
# Clients must not be able to cause these between healthy nodes. The nodes recover from them, so no check would notice.
NEVER_LOGGED = "the remote node sent an invalid frame", "an MQTT session is taken from a node"
SETTINGS = """
queue_leader_locator = random
distribution.listener.interface = 127.0.0.1
cluster_formation.discovery_retry_interval = 50
cluster_formation.discovery_retry_limit = unlimited
cluster_formation.target_cluster_size_hint = 3
"""
# Only a replicated queue has a leader that can move, and a mirrored queue keeps the rules of a classic one.
MIRROR_ALL = """
default_policies.operator.mirrors.vhost_pattern = .*
default_policies.operator.mirrors.apply_to = classic_queues
default_policies.operator.mirrors.classic_queues.ha_mode = all
default_policies.operator.mirrors.classic_queues.ha_sync_mode = automatic
"""
_clusters = itertools.count(1)


def move_interval():
    """The seconds between two moves of a leader, or 0."""
    return float(os.environ.get("TOKKI_TEST_MOVE_LEADERS", "0"))


def affordable(count):
    """How many of so many queues a test declares one by one. Each takes a cluster several syncs on each node."""
    return min(count, 100) if "TOKKI_TEST_THREE_NODES" in os.environ else count


def note(event):
    """Counts an event for the runner's summary. All processes of a run append to one file."""
    with open(os.environ["TOKKI_TEST_THREE_NODES"], "a") as events:
        events.write(event + "\n")


def summary():
    with open(os.environ["TOKKI_TEST_THREE_NODES"]) as events:
        counts = collections.Counter(events.read().split())
    connections = " + ".join(str(counts[address]) for address in ADDRESSES)
    return f"three nodes: {connections} connections, {counts['move']} moves of leaders"


class AdminSocket(http.client.HTTPConnection):
    """The API as the tools reach it. It needs no user, and a test may have changed those."""

    def __init__(self, node):
        super().__init__("localhost")
        self.path = os.path.join(node.data, "admin.sock")

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(broker.SLOW)
        self.sock.connect(self.path)

    def ask(self, method, path, body=None):
        """Returns the answer's JSON, True for an empty answer, or None if the node refuses or is down."""
        try:
            self.request(method, "/api" + path, body and json.dumps(body), {"Content-Type": "application/json"})
            answer = self.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException):
            return None
        finally:
            self.close()
        return json.loads(text or "true") if answer.status < 300 else None


class Mover(threading.Thread):
    """Moves the leaders of replicated queues to the next node, once in each interval. It takes the newest queues,
    because the running check uses them, and earlier checks may have left thousands."""

    QUEUES_MAX = 12

    def __init__(self, node, names):
        super().__init__(daemon=True)
        self.node, self.names, self.has_ended, self.first_seen = node, names, threading.Event(), {}
        self.start()

    def leaders(self):
        rows = AdminSocket(self.node).ask("GET", "/queues?columns=vhost,name,node,type,slave_nodes") or []
        found = {(r["vhost"], r["name"]): r.get("node") for r in rows if r["type"] != "classic" or r.get("slave_nodes")}
        self.first_seen = {queue: self.first_seen.get(queue, time.monotonic()) for queue in found}
        newest = sorted(found, key=self.first_seen.get, reverse=True)[: self.QUEUES_MAX]
        return {queue: found[queue] for queue in newest if found[queue] in self.names}

    def move(self, queue, leader):
        """The node may refuse: the test can have deleted the queue, or a replica is not in sync yet."""
        successor = self.names[self.names.index(leader) - 1]
        path = "/".join(quote(part, safe="") for part in queue)
        if AdminSocket(self.node).ask("PUT", f"/queues/{path}/leader", {"node": successor}):
            note("move")

    def run(self):
        next_round = time.monotonic()
        while not self.has_ended.wait(next_round - time.monotonic()):
            next_round = time.monotonic() + move_interval()
            moves = [threading.Thread(target=self.move, args=item, daemon=True) for item in self.leaders().items()]
            for move in moves:
                move.start()
            for move in moves:
                move.join()


class OtherNode(broker.TokkiMQ):
    """The second or third node. Its cluster gives it the command."""

    company_class = broker.Alone

    def __init__(self, binary):
        super().__init__(binary, starts=False)
        self.words = []
        atexit.register(self.remove)

    def command(self):
        return self.words


class Cluster(broker.Alone):
    """The two other nodes of the broker `first`."""

    def __init__(self, first):
        super().__init__(first)
        self.others, self.names, self.mover = [], [], None

    def prepare(self):
        """This waits for the first start, since a subclass of TokkiMQ sets its name after it has made its company."""
        self.others = [OtherNode(self.first.binary) for _ in ADDRESSES[1:]]
        names = [f"{letter}{os.getpid()}-{next(_clusters)}@localhost" for letter in "xyz"]
        self.names = [getattr(self.first, "name", names[0]), *names[1:]]
        self.distribution_ports = [broker.free_port() for _ in ADDRESSES]
        self.management_port = broker.free_port()
        self.settings = os.path.join(self.first.directory, "three-nodes.d")
        os.mkdir(self.settings)
        if level := os.environ.get("RABBITMQ_CONFIG_FILES"):
            shutil.copytree(level, self.settings, dirs_exist_ok=True)
        with open(os.path.join(self.settings, "three-nodes.conf"), "w") as file:
            file.write(SETTINGS + (MIRROR_ALL if move_interval() else ""))
            for i, name in enumerate(self.names, 1):
                print(f"cluster_formation.classic_config.nodes.{i} = {name}", file=file)

    def command_of(self, index, node):
        """The first node's command, for this node. Where the API may have any port, all nodes get the same."""
        words = [node.data if word == self.first.data else word for word in self.first.command()]
        words = [f"--management-port={self.management_port}" if w == "--management-port=0" else w for w in words]
        variables = [
            f"RABBITMQ_NODENAME={self.names[index]}",
            f"RABBITMQ_DIST_PORT={self.distribution_ports[index]}",
            f"RABBITMQ_CONFIG_FILES={self.settings}",
            f"TOKKI_MANAGEMENT_PORT={self.management_port}",
        ]
        if index > 0 and "TOKKI_CONTROL" in os.environ:
            variables.append(f"TOKKI_CONTROL={node.directory}/control")
        program = words.index(self.first.binary)
        return [*words[:program], "env", *variables, *words[program:], "--address", ADDRESSES[index]]

    def start(self):
        if not self.others:
            self.prepare()
        for index, node in enumerate(self.others, 1):
            if not node.alive():
                node.words = self.command_of(index, node)
                node.start(wait=False)
        return self.command_of(0, self.first)

    def is_ready(self, node):
        assert node.alive(), "a node did not start:\n" + node.log()[-3000:].decode(errors="replace")
        log = node.log()[node.log_begin :]
        return b"startup complete" in log and log.count(b"node is linked") >= len(self.others)

    def await_links(self):
        deadline = time.monotonic() + 3 * broker.SLOW
        for node in self.first, *self.others:
            while not self.is_ready(node):
                assert time.monotonic() < deadline, "no cluster:\n" + node.log()[-3000:].decode(errors="replace")
                time.sleep(0.1)

    def wait_ready(self):
        try:
            self.await_links()
        except AssertionError:
            self.first.remove()  # A constructor that fails leaves nobody who could end the nodes.
            raise
        if move_interval() and not self.mover:
            self.mover = Mover(self.first, self.names)

    def stop_moves(self):
        if self.mover:
            self.mover.has_ended.set()
            self.mover = None

    def kill(self):
        self.stop_moves()
        for node in self.others:
            node.kill()

    def begin_halt(self):
        self.stop_moves()
        for node in self.others:
            node.process.send_signal(signal.SIGTERM)

    def end_halt(self, patience):
        named = zip(self.names[1:], self.others)
        complaints = [f"{name}: {complaint}" for name, node in named for complaint in node.await_end(patience)]
        logs = self.first.all_logs()
        return complaints + [f"a node has logged that {line}" for line in NEVER_LOGGED if line.encode() in logs]

    def remove(self):
        self.stop_moves()
        for node in self.others:
            node.remove()


def listeners(port):
    """The nodes' addresses that listen on the port. The kernel lists the sockets that listen before all others."""
    with open("/proc/net/tcp") as table:
        rows = (line.split() for line in itertools.islice(table, 1, None))
        bound = {row[1] for row in itertools.takewhile(lambda row: row[3] == "0A", rows)}
    return [a for a in ADDRESSES if f"{socket.inet_aton(a)[::-1].hex().upper()}:{port:04X}" in bound]


def spread_connections():
    """Does a load balancer's work inside this process. A proxy would hide resets and full buffers from the tests, and
    client libraries are reached only through the socket class."""
    turns = collections.defaultdict(itertools.count)

    def next_node(address):
        if isinstance(address, tuple) and address[0] in (ADDRESSES[0], "localhost"):
            if len(nodes := listeners(address[1])) > 1:
                address = nodes[next(turns[address[1]]) % len(nodes)], address[1]
                note(address[0])
        return address

    def spread(connect):
        return lambda self, address: connect(self, next_node(address))

    socket.socket.connect = spread(socket.socket.connect)
    socket.socket.connect_ex = spread(socket.socket.connect_ex)


def surround_brokers():
    """Each TokkiMQ that this process makes from now on has two other nodes."""
    broker.TokkiMQ.company_class = Cluster
