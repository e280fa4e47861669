# SPDX-License-Identifier: Apache-2.0
# Declarations of a quorum queue with x-expires pass between an upgraded node and an older one.
import os

from cluster import Node, await_cluster
from harness import SLOWNESS, check, eq, main, skip, unique, until

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
new, old = (Node(name, binary=OLD, options=["--shards=2"]) for name in "ab")
old.join(new)
eq(new.halt(), [])
new.binary = os.environ["TOKKI_BIN"]
new.start()
await_cluster([new, old])


@check
def redeclarations_through_the_older_node_keep_a_queue():
    """The leader decides, and one before 0.12.0 lets no declaration renew a quorum queue."""
    arguments = {"x-queue-type": "quorum", "x-expires": int(2000 * SLOWNESS)}
    kept, unused = unique(), unique()

    def has_expired():
        old.declare(kept, arguments)
        return unused not in new.queues()

    new.declare(kept, arguments)
    new.publish(kept, "waits")
    new.declare(unused, arguments)
    until(has_expired, "the end of the unused queue")
    with old.visit() as ch:
        eq(ch.drain(kept), ["waits"])


@check
def an_older_leader_answers_a_passive_declaration():
    name = unique()
    old.declare(name, {"x-queue-type": "quorum", "x-expires": 3_600_000})
    old.publish(name, "waits")
    with new.visit() as ch:
        eq(ch.rpc("queue.declare", queue=name, passive=True).message_count, 1)


main()
