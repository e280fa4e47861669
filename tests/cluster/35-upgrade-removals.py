# SPDX-License-Identifier: Apache-2.0
# While an old node remains, an upgraded one names the delayed messages that the removal of any node would lose.
# timeout: 240
import os
import re
import subprocess

from cluster import Node
from exchange_state import HOUR_MS, declare_exchange, publish
from harness import check, eq, main, skip, until

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if not re.search(r"\b0\.1[01]\.", subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout):
    skip("needs a build of 0.10 or 0.11")
old = Node("a", binary=OLD, options=["--shards=1"])
new, leaver = (Node(name, options=["--shards=1"]) for name in "bc")
for node in new, leaver:
    node.join(old)
for node, exchange in (old, "old"), (leaver, "leaver"):
    declare_exchange(node, exchange, "x-delayed-message", {"x-delayed-type": "fanout"})
    publish(node, exchange, "later", {"x-delay": HOUR_MS})


def named(node, *words, tool="rabbitmqctl"):
    """Returns the exchanges of which a successful command warns."""
    code, out, error = node.tool(*words, tool=tool)
    assert code == 0, out + error
    return sorted(re.findall(r"stores the delayed messages of exchange '(\w+)'", out + error))


@check
def the_checks_cover_the_other_nodes():
    until(lambda: named(new, "cluster_status") == ["leaver", "old"], "both warnings")
    eq(named(new, "await_online_quorum_plus_one", tool="rabbitmq-upgrade"), ["leaver", "old"])


@check
def each_step_to_a_reset_warns():
    eq(named(leaver, "drain", tool="rabbitmq-upgrade"), ["leaver"])
    eq(named(leaver, "stop_app"), ["leaver"])
    leaver.await_log("a delayed exchange has no replicas")
    eq(named(leaver, "reset"), ["leaver"])
    eq(named(leaver, "force_reset"), [])


@check
def forgetting_an_old_node_warns():
    eq(old.halt(), [])
    eq(named(new, "forget_cluster_node", old.name), ["old"])
    eq(named(new, "cluster_status"), [])


main()
