# SPDX-License-Identifier: Apache-2.0
# Neither an undo nor a target that is down doubles a dead letter, and an undo says when another replica may help.
# timeout: 120
import time
from concurrent.futures import ThreadPoolExecutor

from harness import check, eq, main, until
from management import Api
from replicated import (PERSISTENT, QUORUM, await_all_in_sync, bodies, empty, fill, in_sync, mirror, numbers, shows,
                        three_nodes, tool)

a, b, c = three_nodes()
started = time.monotonic()
COUNT = 3000
AT_LEAST_ONCE = {**QUORUM, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}


def reject_all(channel, queue):
    channel.rpc("basic.qos", prefetch_count=COUNT)
    tag = channel.consume(queue)
    last = channel.deliveries(COUNT)[-1].delivery_tag
    channel.rpc("basic.cancel", consumer_tag=tag)
    channel.send("basic.nack", delivery_tag=last, multiple=True, requeue=False)


@check
def an_undo_does_not_restore_what_the_deletion_has_dead_lettered():
    mirror(a, "mirrored", sync_mode="automatic")
    for queue, arguments in ("quorum", QUORUM), ("strict", AT_LEAST_ONCE), ("mirrored", {}):
        target = "dead-" + queue
        with b.visit() as channel:  # A deletion does not wait long for a slow disk, so the target needs none.
            channel.queue(target, durable=False, exclusive=False)
        a.declare(queue, {**arguments, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": target})
        await_all_in_sync(a, queue)
        fill(a, queue, [bytes(5000)] * COUNT + [b"kept"])
        with a.visit() as channel:
            reject_all(channel, queue)
            channel.rpc("queue.delete", queue=queue)
            eq(channel.count(target), COUNT)
        c.ctl("undelete_queue", queue)
        restored = bodies(empty(c, queue))
        eq((len(restored), restored[-1]), (1, b"kept"))


@check
def two_undos_at_once_lose_nothing():
    for turn in range(3):
        queue = f"twice-{turn}"
        a.declare(queue, QUORUM)
        await_all_in_sync(a, queue)
        fill(a, queue, numbers(0, COUNT))
        a.ctl("delete_queue", queue)
        with ThreadPoolExecutor() as pool:
            codes = [code for code, _, _ in pool.map(lambda node: node.tool("undelete_queue", queue), (a, b, c))]
        assert 0 in codes, codes
        eq(set(bodies(empty(a, queue))), set(numbers(0, COUNT)))


def kept_by(node, queue):
    return [(row["node"], row["messages"]) for row in Api(node.http_port()).get(f"/deleted-queues/%2F/{queue}")]


def restore_the_red_half(queue):
    """Returns the node that has restored it, and another one."""
    a.declare(queue, QUORUM)
    await_all_in_sync(a, queue)
    fill(a, queue, numbers(0, 5), {**PERSISTENT, "headers": {"colour": "red"}})
    fill(a, queue, numbers(5, 10))
    a.ctl("delete_queue", queue)
    a.ctl("undelete_queue", queue, "--filter", "header.colour=red")
    eq(bodies(empty(a, queue)), numbers(0, 5))
    [(name, messages)] = kept_by(a, queue)
    eq(messages, 5)
    return sorted((a, b, c), key=lambda node: node.name != name)[:2]


@check
def an_undo_continues_where_it_began_also_after_a_restart():
    first, other = restore_the_red_half("halves")
    first.power_off()
    first.start()
    until(lambda: kept_by(other, "halves") == [(first.name, 5)], "the remaining half")
    other.ctl("undelete_queue", "halves")
    eq(bodies(empty(a, "halves")), numbers(5, 10))
    eq(kept_by(other, "halves"), [])


@check
def another_replica_finishes_the_undo_of_a_failed_node():
    first, other = restore_the_red_half("orphan")
    first.power_off()
    until(lambda: other.tool("-q", "list_queues", "name", "state")[1].count("orphan\trunning"), "a leader")
    code, _, said = other.tool("undelete_queue", "orphan")
    restored = bodies(empty(other, "orphan"))
    first.start()
    assert code == 0 and "come again" in said, (code, said)
    eq(restored, numbers(0, 10))


@check
def a_leader_that_has_missed_a_purge_points_to_the_other_replicas():
    a.declare("purged", QUORUM)
    await_all_in_sync(a, "purged")
    fill(a, "purged", numbers(0, 10))
    c.power_off()
    a.ctl("purge_queue", "purged")
    c.start()
    await_all_in_sync(a, "purged")
    tool(a, "queues", "transfer_leadership", "purged", c.name)
    code, _, said = a.tool("undelete_queue", "purged")
    assert code != 0 and "transfer_leadership" in said, said
    tool(a, "queues", "transfer_leadership", "purged", a.name)
    a.ctl("undelete_queue", "purged")
    eq(bodies(empty(a, "purged")), numbers(0, 10))


@check
def the_other_targets_get_each_letter_once_while_one_is_down():
    b.declare("down")
    b.declare("leaderless", {**QUORUM, "x-quorum-initial-group-size": 2})
    until(lambda: len(in_sync(a, "leaderless")) == 2, "both replicas")
    absent = "down", "leaderless"
    with a.visit() as channel:
        for target in absent:
            a.declare("beside-" + target)
            exchange = channel.exchange(target, "fanout")
            channel.bind(target, exchange)
            channel.bind("beside-" + target, exchange)
            arguments = {**AT_LEAST_ONCE, "x-quorum-initial-group-size": 1, "x-dead-letter-exchange": exchange}
            a.declare("to-" + target, arguments)
            fill(a, "to-" + target, numbers(0, COUNT))
        b.power_off()
        shows(a, "leaderless", state="minority")
        # Dead letters wait 15 s for a leader, and in a node's first 30 s also for a link. Then they are refused.
        time.sleep(max(16, started + 31 - time.monotonic()))
        for target in absent:
            reject_all(channel, "to-" + target)
            shows(a, "to-" + target, messages_dlx=COUNT)
        b.start()
        for target in absent:
            shows(a, "to-" + target, messages_dlx=0, messages=0)
            eq(sorted(bodies(empty(a, "beside-" + target))), sorted(numbers(0, COUNT)))
            eq(set(bodies(empty(a, target))), set(numbers(0, COUNT)))


main()
