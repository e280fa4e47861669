# SPDX-License-Identifier: Apache-2.0
# A node that was down sends the last dead letters when it is back. The deletions here wait for 10 and 15 s.
# timeout: 150
from beyond import BACKLOG, OPTIONS
from harness import check, eq, main, until
from last_letters import KEPT, RULES, bind_target, unsent
from management import Api
from replicated import QUORUM, empty, fill, in_sync, numbers, shows, three_nodes

a, b, c = three_nodes(*OPTIONS)
api = Api(b.http_port())


def letters(queue, count):
    target = bind_target(b, queue)
    with b.visit() as ch:
        until(lambda: ch.count(target) >= count and not unsent(b, queue), "the dead letters", 30)
    return {(one.body, one.props["headers"]["x-last-death-reason"]) for one in empty(b, target)}


@check
def the_node_is_killed():
    """It has the only replica in sync of one queue, and leads another one that has begun to expire."""
    a.declare("unsynced")
    fill(a, "unsynced", BACKLOG)
    rules = {**RULES, "ha-mode": "all", "ha-promote-on-failure": "when-synced"}
    api.put("/policies/%2F/save", {"pattern": "^unsynced$", "apply-to": "classic_queues", "definition": rules})
    shows(b, "unsynced", slave_nodes="bc")
    a.declare("expiring", {**QUORUM, **KEPT})
    until(lambda: in_sync(a, "expiring") == "abc", "the replicas")
    fill(a, "expiring", numbers(0, 5))
    api.put("/policies/%2F/expire", {"pattern": "^expiring$", "definition": {"expires": 1}})
    a.await_log("a dead letter has no queue to go to")
    a.power_off()


@check
def a_queue_is_deleted_while_its_node_is_down():
    b.connect().channel().send("queue.delete", queue="unsynced")
    until(lambda: not b.queues(), "both deletions", 60)
    api.delete("/policies/%2F/save")
    a.start()
    eq(unsent(a, "unsynced"), {"a": len(BACKLOG)})


@check
def all_nodes_restart():
    for node in a, b, c:
        node.power_off()
    for node in a, b, c:
        node.start(wait=False)
    for node in a, b, c:
        node.wait_ready()
    until(lambda: b.nodes() == ("abc", "abc"), "the links")
    assert letters("unsynced", len(BACKLOG)) == {(body, "queue_deleted") for body in BACKLOG}


@check
def the_next_leader_knows_the_reason():
    eq(letters("expiring", 5), {(body, "queue_expired") for body in numbers(0, 5)})


@check
def the_nodes_stop():
    eq([node.stop() for node in (a, b, c)], [[], [], []])


main()
