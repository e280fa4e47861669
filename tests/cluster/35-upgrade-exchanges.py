# SPDX-License-Identifier: Apache-2.0
# What exchanges kept on single nodes moves to all of them once the last old node is upgraded, also across a crash.
# timeout: 240
import os
import re
import subprocess

from cluster import Node
from exchange_state import (
    HOUR_MS,
    await_delayed,
    await_keys,
    await_replicas,
    declare_exchange,
    history,
    key,
    publish,
    taken,
)
from harness import check, eq, main, skip, until
from replicated import QUORUM

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if not re.search(r"\b0\.1[01]\.", subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout):
    skip("needs a build of 0.10 or 0.11")
nodes = a, b, c = [Node(name, binary=OLD, options=["--shards=2"]) for name in "abc"]
for node in b, c:
    node.join(a)
a.declare("jobs", QUORUM)
declare_exchange(a, "parked", "x-delayed-message", {"x-delayed-type": "fanout"})
declare_exchange(a, "once", "x-message-deduplication", {"x-cache-size": 1000}, "jobs")
declare_exchange(a, "recent", "x-recent-history", {})


def publish_to_all(node, body):
    publish(node, "parked", body, {"x-delay": HOUR_MS})
    publish(node, "once", body, key(body))


def upgrade(node):
    await_replicas(*(other for other in nodes if other.binary == OLD))
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()


@check
def old_and_new_nodes_serve_together():
    for node in nodes:
        publish_to_all(node, f"old {node.name}")
    upgrade(a)
    upgrade(b)
    for node in nodes:
        publish_to_all(node, f"mixed {node.name}")
    publish(b, "recent", "mixed")
    eq(len(set(taken(a, "jobs"))), 6)


@check
def the_state_moves_although_a_node_crashes_meanwhile():
    upgrade(c)
    a.power_off()
    a.start()
    for node in nodes:
        await_delayed("parked", 6, [node])
    await_keys(a, "once", 6)
    until(lambda: history(c, "recent") == ["mixed"], "the history of another node")


@check
def the_first_node_is_no_longer_needed():
    await_replicas(*nodes)
    a.wipe()
    await_delayed("parked", 6, [b, c])
    for node in nodes:
        for stage in "old", "mixed":
            publish(c, "once", "duplicate", key(f"{stage} {node.name}"))
    eq(taken(b, "jobs"), [])


main()
