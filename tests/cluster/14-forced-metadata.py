# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# Waiting nodes name the node that stopped last.
# force_boot takes the newest metadata that it reaches, and the messages of the queues that it lacks are saved.
from pathlib import Path

import streams
from cluster import Node
from harness import TOKKI, check, eq, main, skip
from replicated import bodies, empty, fill, send

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b, c = (Node(letter, options=["--shards", "1"]) for letter in "abc")
QUORUM = {"x-queue-type": "quorum"}
BACKLOG = [b"%d" % i + bytes(1 << 20) for i in range(36)]  # These need two files.


def force(node):
    node.ctl("--data-dir", node.data, "force_boot")


def given_up(node):
    lines = node.log()[node.log_begin:].decode().splitlines()
    return [line.split("queue=")[1].strip("'") for line in lines if "a queue is given up" in line]


@check
def waiting_nodes_name_the_one_that_stopped_last():
    b.join(a)
    c.join(a)
    c.declare("capped")
    a.ctl("set_policy", "cap", "^capped$", '{"max-length": 1}')
    eq(a.halt(), [])
    b.declare("without-a", QUORUM)
    send(b, "without-a", [b"kept"])
    eq(b.halt(), [])
    c.ctl("clear_policy", "cap")
    send(c, "capped", [b"first", b"second"])
    c.declare("only-on-c")
    fill(c, "only-on-c", BACKLOG)
    c.declare("stream-on-c", {"x-queue-type": "stream", "x-initial-cluster-size": 1})
    send(c, "stream-on-c", [b"first", b"second"])
    eq(c.halt(), [])
    a.start(wait=False)
    a.await_log(f"waits_for='{b.name}, {c.name}'")
    b.start(wait=False)
    for node in a, b:
        node.await_log(f"waits_for='{c.name}'")
    said = a.ctl("status", "--timeout", "1", code=75)
    warning, error = said.split("Error:")
    assert f"waits for {c.name};" in warning and f"waits for {c.name};" in error, said


@check
def a_forced_node_takes_the_snapshot_of_one_that_stopped_later():
    force(a)
    for node in a, b:
        node.wait_ready()
    eq(a.take("without-a"), b"kept")
    eq(given_up(a) + given_up(b), [])
    eq([file for node in (a, b) for file in Path(node.data).glob("given-up-*")], [])


@check
def a_node_that_was_not_reached_saves_what_it_gives_up():
    c.start()
    eq(sorted(given_up(c)), ["only-on-c", "stream-on-c"])
    eq(c.queues(), ["capped", "without-a"])
    eq(bodies(empty(a, "capped")), [b"second"])
    files = sorted(Path(c.data).glob("given-up-*"))
    eq(len(files), 2)
    a.ctl("clear_policy", "cap")
    for file in files:
        assert f"file='{file}'" in c.log().decode()
        a.ctl("restore", str(file), "--queue", ".")
    assert bodies(empty(a, "only-on-c")) == BACKLOG
    eq(bodies(empty(a, "capped")), [b"first", b"second"])
    with b.visit() as channel:
        eq([body for _, body in streams.read(channel, "stream-on-c", "first", 2)], [b"first", b"second"])


@check
def a_node_that_crashed_later_starts_first():
    eq(a.halt(), [])
    b.declare("before-the-crash")
    b.publish("before-the-crash", b"kept")
    b.power_off()
    c.power_off()
    b.start(wait=False)
    b.await_log("this node waits for")
    a.ctl("--data-dir", a.data, "forget_cluster_node", "--offline", c.name)
    a.start()
    b.wait_ready()
    eq(a.take("before-the-crash"), b"kept")
    eq(b.nodes(), ("ab", "ab"))
    eq(a.stop() + b.stop(), [])


main()
