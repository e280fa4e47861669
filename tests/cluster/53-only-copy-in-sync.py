# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# The only replica in sync is reset or loses its disk, while another replica with messages is down.
import time

from cluster import Node
from harness import check, eq, main
from replicated import bodies, empty, fill, mirror, numbers, shows

# The cluster keeps its majority without a and b.
nodes = a, b, c, d, e = [Node(letter, options=["--shards=1"]) for letter in "abcde"]
for node in nodes[1:]:
    node.join(a)
POLICIES = {"default": {}, "careful": {"promote_on_failure": "when-synced"}}


def stop_one_after_the_other(mirror_node, leader):
    mirror_node.ctl("stop_app")
    for name in POLICIES:
        shows(c, name, synchronised_slave_nodes="")
    leader.ctl("stop_app")


@check
def a_new_disk_waits_for_the_mirror():
    for name, keys in POLICIES.items():
        mirror(a, name, mode="nodes", params=[a.name, b.name], sync_mode="automatic", **keys)
        a.declare(name)
        fill(a, name, numbers(0, 10))
        shows(c, name, on="a", synchronised_slave_nodes="b")
    stop_one_after_the_other(b, a)
    a.wipe()
    a.start()
    a.join(c)
    time.sleep(8)  # A claim to the lead must stand for 5 s.
    b.ctl("start_app")
    for name in POLICIES:
        shows(c, name, on="b", state="running", synchronised_slave_nodes="a")
        eq(bodies(empty(c, name)), numbers(0, 10))


@check
def a_reset_names_the_queues_that_lose_messages():
    stop_one_after_the_other(a, b)
    code, _, said = b.tool("reset")
    eq(code, 0, said)
    assert f"all messages of queue 'default' in vhost '/'. Resetting or forgetting {b.name} loses" in said, said


main()
