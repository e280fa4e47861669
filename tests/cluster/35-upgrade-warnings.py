# SPDX-License-Identifier: Apache-2.0
# The check before maintenance warns of delayed messages that have no replicas because an old node remains.
# timeout: 120
import os
import re
import subprocess

from cluster import Node
from exchange_state import HOUR_MS, declare_exchange, publish
from harness import check, eq, main, skip, until

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if not re.search(r"\b0\.1[01]\.", subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout):
    skip("needs a build of 0.10 or 0.11")
a, b = (Node(name, binary=OLD, options=["--shards=2"]) for name in "ab")


def upgrade(node):
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()


def warns(node):
    return "1 durable delayed exchange" in node.tool("check_if_node_is_quorum_critical", tool="rabbitmq-queues")[2]


@check
def the_warning_lasts_until_the_last_node_is_upgraded():
    declare_exchange(a, "parked", "x-delayed-message", {"x-delayed-type": "fanout"})
    publish(a, "parked", "later", {"x-delay": HOUR_MS})
    b.join(a)
    upgrade(a)
    until(lambda: warns(a), "the warning")
    eq(a.tool("check_if_node_is_quorum_critical", tool="rabbitmq-queues")[0], 69)
    assert any(f"Only {a.name} stores" in warning for warning in a.status()["warnings"])
    upgrade(b)
    until(lambda: not warns(a), "the end of the warning")


main()
