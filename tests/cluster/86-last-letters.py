# SPDX-License-Identifier: Apache-2.0
# The last dead letters of a deleted queue do not depend on one node, or on what its disk knows of the deletion.
# timeout: 120
from beyond import BACKLOG, OPTIONS
from harness import check, eq, main, until
from last_letters import KEPT, bind_target, unsent
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, in_sync, mirror, numbers, shows, three_nodes, tool
from slow_disk import hung_disk

a, b, c = three_nodes(*OPTIONS)
mirror(a, "mirrored", sync_mode="automatic")


def delete_with_unsent(queue, contents, props=PERSISTENT):
    """A consumer holds all messages, so the leader sends none before the deletion."""
    a.declare(queue, {**KEPT, **({} if queue.startswith("mirrored") else QUORUM)})
    until(lambda: in_sync(a, queue) == "abc", "the replicas")
    fill(a, queue, contents, props)
    with a.visit() as ch:
        ch.rpc("basic.qos", prefetch_count=len(contents))
        ch.consume(queue)
        ch.deliveries(len(contents))
        ch.rpc("queue.delete", queue=queue)


def arrive(queue, contents):
    target = bind_target(b, queue)
    with b.visit() as ch:
        until(lambda: ch.count(target) >= len(contents) and not unsent(b, queue), "the dead letters", 30)
    return bodies(empty(b, target))


@check
def without_a_fault_only_the_leader_sends():
    delete_with_unsent("calm", numbers(0, 5))
    eq(unsent(c, "calm"), {"a": 5})
    eq(sorted(arrive("calm", numbers(0, 5))), numbers(0, 5))


@check
def an_operator_discards_them_on_all_nodes():
    delete_with_unsent("discarded", numbers(0, 5))
    c.ctl("forget_deleted_queue", "discarded")
    until(lambda: not unsent(b, "discarded"), "the end of the letters")


@check
def a_deletion_keeps_its_count_when_the_leader_moves():
    for asked in a, b, c:
        a.declare(queue := f"moving-{asked.name[0]}", {**KEPT, **QUORUM})
        until(lambda: in_sync(a, queue) == "abc", "the replicas")
        fill(a, queue, numbers(0, 5))
        with asked.visit() as ch:
            ch.send("queue.delete", queue=queue)
            shows(a, queue, messages_ready=0)  # The deletion now waits for a target of its letters.
            tool(a, "queues", "transfer_leadership", queue, b.name)
            eq(sorted(arrive(queue, numbers(0, 5))), numbers(0, 5))
            eq(ch.wait("queue.delete-ok").message_count, 5)


@check
def a_node_crashes_before_its_disk_has_the_deletion():
    a.declare("alone", KEPT)
    fill(a, "alone", numbers(0, 5))
    a.declare("busy")
    ch = a.connect().channel()
    with hung_disk(a):
        ch.rpc("confirm.select")
        ch.publish("", "busy", b"Its sync holds back all later records.", PERSISTENT)
        assert "alone" in b.queues()
        ch.send("queue.delete", queue="alone")
        until(lambda: "alone" not in b.queues(), "the deletion")
        a.process.kill()
    a.power_off()
    a.start()
    until(lambda: a.nodes() == ("abc", "abc"), "the links")
    eq(set(arrive("alone", numbers(0, 5))), set(numbers(0, 5)))


@check
def the_leader_is_lost_for_good():
    delete_with_unsent("quorum", BACKLOG)
    delete_with_unsent("mirrored", numbers(0, 5), {})
    a.wipe()
    assert set(arrive("quorum", BACKLOG)) == set(BACKLOG)
    eq(set(arrive("mirrored", numbers(0, 5))), set(numbers(0, 5)))
    eq([unsent(b, "calm"), unsent(b, "discarded")], [{}, {}])


@check
def the_nodes_stop():
    eq([b.stop(), c.stop()], [[], []])


main()
