# SPDX-License-Identifier: Apache-2.0
# What `make cluster` starts: three nodes that are one, again after Ctrl-C.
import json
import os
import random
import signal
import socket
import subprocess
import tempfile

from broker import TESTS, answers
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

programs = os.path.dirname(os.environ["TOKKI_BIN"])
claims = []


def claim(port):
    """Tests hold the UDP port of each port that they use, also while nothing listens there (broker.free_port)."""
    claims.append(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    try:
        claims[-1].bind(("127.0.0.1", port))
    except OSError:
        return False
    return not answers(port)


def free_ports():
    """The first of three neighbours. All are below those that the kernel gives to clients."""
    while True:
        base = random.randrange(3000, 12000, 3)
        if all(claim(base + offset + i) for offset in (0, 10000, 20000) for i in range(3)):
            return base


def use(base, is_first):
    """A queue is made at the last node, and later found at each."""
    channels = [connect(port=base + i).channel() for i in range(3)]
    for channel in channels[2:] if is_first else channels:
        channel.queue("q", durable=True, exclusive=False, passive=not is_first)


def declare_at_once(base):
    """The first client that gets in meets a cluster."""
    until(lambda: answers(base + 1), "a node listens", 4 * PATIENCE)
    connect(port=base + 1).channel().queue("early", durable=True, exclusive=False, arguments={"x-queue-type": "quorum"})


def members():
    """How many each quorum queue has."""
    words = [f"{programs}/rabbitmqctl", "-n", "rabbit1@localhost", "list_queues", "--formatter", "json", "members"]
    return [len(row["members"]) for row in json.loads(subprocess.check_output(words)) if row["members"]]


@check
def three_nodes_are_one():
    with tempfile.TemporaryDirectory() as directory:
        base = free_ports()
        environment = {**os.environ, "BASE_PORT": str(base), "DIR": f"{directory}/nodes"}
        for is_first in True, False:
            script = subprocess.Popen([f"{TESTS}/../tools/run-cluster", programs], env=environment, text=True, stdout=subprocess.PIPE)
            try:
                if is_first:
                    declare_at_once(base)
                while "Ctrl-C" not in (line := script.stdout.readline()):
                    assert line, "it has ended"
                use(base, is_first)
                eq(members(), [3])
            finally:
                script.send_signal(signal.SIGINT)
                code = script.wait(PATIENCE)
                script.stdout.close()
            eq(code, 0)
            eq([answers(base + i) for i in range(3)], [False] * 3)


main()
