# SPDX-License-Identifier: Apache-2.0
# A durable delayed exchange serves whenever a majority runs, and loses no confirmed message with a node or its disk.
# timeout: 240
import metrics
from backups import back_up, ctl, listing
from exchange_state import (
    HOUR_MS,
    await_bodies,
    await_delayed,
    await_replicas,
    critical,
    declare_exchange,
    is_confirmed,
    publish,
    taken,
    usage,
)
from harness import check, eq, main, until
from replicated import PERSISTENT, QUORUM, bodies, fill, numbers, three_nodes

nodes = a, b, c = three_nodes("--management-port=0", "--metrics-port=0")
a.declare("jobs", QUORUM)
declare_exchange(a, "later", "x-delayed-message", {"x-delayed-type": "fanout"}, "jobs")
declare_exchange(a, "parked", "x-delayed-message", {"x-delayed-type": "fanout"})
for node in nodes:
    publish(node, "parked", node.name, {"x-delay": HOUR_MS})


@check
def any_one_node_can_be_killed():
    for victim in nodes:
        others = [node for node in nodes if node is not victim]
        publish(victim, "later", f"before {victim.name}", {"x-delay": 1000})
        await_replicas(*nodes)
        victim.power_off()
        for node in others:
            publish(node, "later", f"without {victim.name} {node.name}", {"x-delay": 1})
        await_bodies(others[0], "jobs", [f"before {victim.name}", *(f"without {victim.name} {n.name}" for n in others)])
        await_delayed("parked", 3, others)
        until(lambda: "exchange 'parked' in vhost '/'" in critical(others[0]), "the check names the exchange")
        victim.start()


@check
def a_due_message_waits_for_a_queue_that_is_down_and_holds_up_no_other():
    c.declare("on-c")
    declare_exchange(a, "split", "x-delayed-message", {"x-delayed-type": "fanout"}, "on-c", "jobs")
    publish(a, "split", "at first", {"x-delay": 1})
    await_bodies(c, "on-c", ["at first"])
    await_delayed("split", 0, nodes)
    await_replicas(*nodes)
    eq(c.halt(), [])
    sent = [str(i) for i in range(5)]
    for body in sent:
        publish(b, "split", body, {"x-delay": 1})
    await_bodies(a, "jobs", sent)
    await_delayed("split", len(sent), [a, b])
    c.start()
    await_bodies(c, "on-c", sent)
    await_delayed("split", 0, nodes)


@check
def a_full_queue_does_not_hide_that_one_behind_a_history_is_down():
    c.declare("behind")
    a.declare("full", {"x-max-length": 1, "x-overflow": "reject-publish"})
    a.declare("healthy")
    fill(a, "full", [b"filler"])
    declare_exchange(a, "history", "x-recent-history", {}, "behind", "healthy")
    declare_exchange(a, "both", "x-delayed-message", {"x-delayed-type": "fanout"}, "full")
    with a.visit() as channel:
        channel.rpc("exchange.bind", source="both", destination="history")
    eq(c.halt(), [])
    publish(a, "both", "due", {"x-delay": 1})
    await_bodies(a, "healthy", ["due"])
    await_bodies(a, "full", ["filler", "due"])
    c.start()
    await_bodies(c, "behind", ["due"])
    await_delayed("both", 0, nodes)
    eq(taken(a, "healthy"), [])
    with a.visit() as channel:
        for exchange in "both", "history":
            channel.rpc("exchange.delete", exchange=exchange)


@check
def a_due_message_waits_for_room_in_a_queue_of_any_node():
    limit = {"x-max-length": 1, "x-overflow": "reject-publish"}
    queues = {"full-a": (a, limit), "full-b": (b, limit), "full-c": (c, {**QUORUM, **limit})}
    for name, (node, arguments) in queues.items():
        node.declare(name, arguments)
    declare_exchange(a, "crowded", "x-delayed-message", {"x-delayed-type": "fanout"}, *queues)
    fill(b, "", numbers(0, 4), {**PERSISTENT, "headers": {"x-delay": 1}}, "crowded")
    for name in queues:
        with a.visit() as channel:
            channel.consume(name, no_ack=True)
            eq(sorted(bodies(channel.deliveries(4))), numbers(0, 4))
    await_delayed("crowded", 0, nodes)
    with a.visit() as channel:
        eq([channel.count(name) for name in queues], [0, 0, 0])
        channel.rpc("exchange.delete", exchange="crowded")


@check
def a_backup_has_each_message_once_and_all_nodes_count_it():
    path = f"{a.directory}/backup"
    await_replicas(*nodes)
    back_up(a, path)
    eq([(row["type"], row["messages"]) for row in listing(path) if row["name"] == "parked"], [("delayed", 3)])
    ctl(b.data, "restore", path, "--queue", "^parked$")
    await_delayed("parked", 6, nodes)
    a.ctl("set_vhost_limits", '{"max-bytes": 1000000000}')
    for node in nodes:
        until(lambda: usage(node, "delayed") > 0, "the bytes of delayed messages")


@check
def without_a_majority_a_publish_is_refused_and_a_restart_of_all_loses_nothing():
    declare_exchange(a, "unused", "x-delayed-message", {"x-delayed-type": "fanout"})
    for node in b, c:
        node.power_off()
    with a.visit() as channel:
        channel.rpc("confirm.select")
        channel.publish("later", "", "alone", {**PERSISTENT, "headers": {"x-delay": 1}})
        eq(channel.wait("basic.ack", "basic.nack", patience=90).name, "basic.nack")
    assert not is_confirmed(a, "unused", "alone", {"x-delay": 1})
    port, name = a.http_port("metrics"), "tokkimq_replicated_queues_unavailable"
    until(lambda: metrics.read(port=port)[name] == 5, "the count of two quorum queues and three exchanges")
    a.power_off()
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
    await_delayed("parked", 6, nodes)


@check
def a_purge_and_a_limit_hold_through_any_node():
    c.ctl("purge_delayed", "parked")
    await_delayed("parked", 0, nodes)
    a.ctl("set_policy", "--apply-to", "exchanges", "small", "^parked$", '{"max-delayed-bytes": 100}')
    for node in nodes:
        until(lambda: not is_confirmed(node, "parked", "x" * 200, {"x-delay": HOUR_MS}), "a refusal")
    a.ctl("clear_policy", "small")


@check
def the_messages_outlast_the_disk_of_the_node_that_took_them():
    declare_exchange(a, "lasting", "x-delayed-message", {"x-delayed-type": "fanout"})
    publish(a, "lasting", "kept", {"x-delay": HOUR_MS})
    await_replicas(*nodes)
    a.wipe()
    b.ctl("forget_cluster_node", a.name)
    await_delayed("lasting", 1, [b, c])
    publish(c, "later", "afterwards", {"x-delay": 1})
    await_bodies(b, "jobs", ["afterwards"])


main()
