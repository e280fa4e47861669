# SPDX-License-Identifier: Apache-2.0
# alter_queue in a cluster: clients on other nodes notice nothing, and a converted queue survives its node.
# timeout: 150
from concurrent.futures import ThreadPoolExecutor

from harness import check, eq, main, until
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, in_sync, mirror, numbers, shows, three_nodes, tool

TRANSIENT = {"delivery_mode": 1}
a, b, c = three_nodes()
mirror(a, "ha", sync_mode="automatic")


@check
def clients_go_on_through_each_change():
    def change():
        b.ctl("alter_queue", "busy", "--type", "quorum")
        eq(in_sync(a, "busy"), "abc")
        c.ctl("alter_queue", "busy", '{"x-max-priority": 4}', "--type", "classic")
        until(lambda: in_sync(a, "busy") == "a", "a single replica")
        a.ctl("alter_queue", "busy", '{"x-max-priority": null, "x-single-active-consumer": true}', "--type", "quorum")

    a.declare("busy")
    with b.visit() as publisher, c.visit() as consumer, ThreadPoolExecutor() as pool:
        publisher.bind("busy", "amq.fanout")
        publisher.rpc("confirm.select")
        consumer.consume("busy")
        changes, count = pool.submit(change), 0
        while not changes.done():
            for body in numbers(count, count + 5):
                publisher.publish("amq.fanout", "", body, TRANSIENT)
            publisher.confirms(5, count + 1)
            eq(bodies(consumer.deliveries(5)), numbers(count, count + 5))
            count += 5
            consumer.ack(count - 2, multiple=True)
        changes.result()
        consumer.queue("busy", exclusive=False, durable=True)
    until(lambda: a.ctl("list_queues", "-s", "messages_ready").split() == ["2"], "the requeued messages")
    eq(bodies(empty(b, "busy")), numbers(count - 2, count))


@check
def a_message_group_keeps_its_consumer():
    a.declare("grouped", {"x-message-group": "key"})
    fill(a, "grouped", numbers(0, 2), {"headers": {"key": "same"}})
    with b.visit() as holder, c.visit() as other:
        held = holder.get("grouped", no_ack=False)
        a.ctl("alter_queue", "grouped", "--type", "quorum")
        fill(a, "grouped", [b"free"], {"headers": {"key": "another"}})
        other.consume("grouped")
        eq(other.delivery().body, b"free")
        holder.ack(held.delivery_tag)
        eq(other.delivery().body, b"1")


@check
def the_next_leader_knows_the_deliveries_from_before_the_conversion():
    def hold(channel, queue):
        """Opens deliveries of a get, of a cancelled consumer and of a live one. A transaction has acknowledged one."""
        channel.rpc("tx.select")
        channel.rpc("basic.qos", prefetch_count=2)
        held = [channel.get(queue, no_ack=False)]
        channel.consume(queue, tag="cancelled")
        held += channel.deliveries(2)
        channel.rpc("basic.cancel", consumer_tag="cancelled")
        channel.consume(queue)
        held += channel.deliveries(2)
        channel.ack(held[3].delivery_tag)
        channel.count(queue)
        return held

    def convert(queue):
        c.ctl("alter_queue", queue, "--type", "quorum")

    for queue, replicate in ("open", convert), ("mirrored", lambda queue: mirror(c, queue, sync_mode="automatic")):
        a.declare(queue, {"x-max-priority": 2} if queue == "mirrored" else {})
        fill(a, queue, numbers(0, 15), {**PERSISTENT, "priority": 1})
        with a.visit() as local, b.visit() as on_next_leader, c.visit() as on_third:
            channels = [(channel, hold(channel, queue)) for channel in (local, on_next_leader, on_third)]
            replicate(queue)
            until(lambda: in_sync(a, queue) == "abc", "three replicas")
            tool(a, "queues", "transfer_leadership", queue, b.name)
            shows(a, queue, on="b")
            for channel, held in channels:
                channel.ack(held[-1].delivery_tag, multiple=True)
                channel.rpc("tx.commit")
            for channel, _ in channels:
                channel.quiet()
        eq(empty(b, queue), [])


@check
def converted_queues_survive_their_node():
    for queue in "to.plain", "ha.to":
        a.declare(queue)
        fill(b, queue, numbers(0, 300), TRANSIENT)
    c.ctl("alter_queue", "--pattern", "to", "--type", "quorum")
    a.declare("ha.ranked")
    until(lambda: in_sync(a, "ha.ranked") == "abc", "three mirrors")
    a.declare("absent")
    fill(b, "absent", [b"old"])
    fill(b, "ha.ranked", [b"old"])
    c.ctl("alter_queue", "ha.ranked", '{"x-max-priority": 3}')
    fill(b, "ha.ranked", [b"3"], {**PERSISTENT, "priority": 3})
    for node in a, b, c:
        node.kill()
    for node in b, c:
        node.start(wait=False)
    for node in b, c:
        node.wait_ready()
    for queue in "to.plain", "ha.to":
        shows(b, queue, type="quorum", state="running")
        c.declare(queue, QUORUM)
        eq(bodies(empty(c, queue)), numbers(0, 300))


@check
def a_node_that_was_down_follows():
    assert "while it is down" in b.ctl("alter_queue", "absent", "--type", "quorum", code=69)
    b.ctl("alter_queue", "--pattern", "absent|ranked", '{"x-max-priority": 9}')
    fill(c, "ha.ranked", [b"9"], {**PERSISTENT, "priority": 9})
    a.start()
    a.declare("absent")
    fill(a, "absent", [b"9"], {"priority": 9})
    eq(bodies(empty(a, "absent")), [b"9", b"old"])
    until(lambda: in_sync(b, "ha.ranked") == "abc", "three mirrors")
    mirror(a, "ha", mode="nodes", params=[a.name])
    shows(a, "ha.ranked", on="a")
    eq(bodies(empty(a, "ha.ranked")), [b"9", b"3", b"old"])


@check
def a_conversion_says_when_only_one_node_has_the_messages():
    for queue in "lone", "unfinished":
        a.declare(queue)
        fill(a, queue, [b"kept"])
    for node in b, c:
        node.ctl("set_disk_free_limit", "1000000GB")  # Their replicas take no messages during the alarm.
    until(lambda: len(a.status()["alarms"]) == 2, "both alarms")
    with ThreadPoolExecutor() as pool:
        conversion = pool.submit(c.tool, "alter_queue", "unfinished", "--type", "quorum")
        until(lambda: "unfinished\tquorum" in b.ctl("list_queues", "name", "type"), "the new type")
        a.kill()
        for code, out, error in conversion.result(), c.tool("alter_queue", "unfinished", "--type", "quorum"):
            assert code != 0 and "went down before another one had all messages" in error, (code, out, error)
    a.start()
    for node in b, c:
        node.ctl("set_disk_free_limit", "50MB")
    assert "warning" not in c.ctl("alter_queue", "unfinished", "--type", "quorum")
    eq(in_sync(a, "unfinished"), "abc")
    eq(b.halt() + c.halt(), [])
    assert "only one node has its messages" in a.ctl("alter_queue", "lone", "--type", "quorum")


main()
