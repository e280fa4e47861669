# SPDX-License-Identifier: Apache-2.0
# Declarations of a quorum queue with x-expires pass between an upgraded node and an older one.
# A delivery limit drops nothing early there.
import os

from cluster import Node, await_cluster
from harness import SLOWNESS, check, eq, main, skip, unique, until
from replicated import in_sync, shows, tool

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


@check
def a_delivery_that_outlasts_two_moves_of_the_leader_counts_once():
    name = unique()
    new.declare(name, {"x-queue-type": "quorum", "x-delivery-limit": 2})
    new.publish(name, "twice")
    with new.visit() as ch:
        ch.send("basic.reject", delivery_tag=ch.get(name, no_ack=False).delivery_tag, requeue=True)
        held = until(lambda: ch.get(name, no_ack=False), "the second delivery")
        for node in old, new:
            until(lambda: in_sync(new, name) == "ab", "the replicas")
            tool(new, "queues", "transfer_leadership", name, node.name)
            shows(new, name, leader=node.name)
        ch.send("basic.reject", delivery_tag=held.delivery_tag, requeue=True)
        eq(until(lambda: ch.get(name), "the third delivery").body, b"twice")


main()
