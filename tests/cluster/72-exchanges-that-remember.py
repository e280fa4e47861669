# SPDX-License-Identifier: Apache-2.0
# Deduplication and recent-history exchanges have one memory for the cluster, and route without a majority, too.
# timeout: 240
from backups import back_up, ctl, listing, restored
from exchange_state import (
    await_keys,
    await_replicas,
    critical,
    declare_exchange,
    history,
    is_confirmed,
    key,
    publish,
    taken,
    usage,
)
from harness import check, eq, main, unique, until
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, three_nodes
from tenants import Tenant

nodes = a, b, c = three_nodes("--management-port=0")
a.declare("jobs", QUORUM)
a.declare("on-a")
declare_exchange(a, "once", "x-message-deduplication", {"x-cache-size": 10000}, "jobs")
declare_exchange(a, "recent", "x-recent-history", {"x-recent-history-length": 3})


@check
def the_same_messages_through_all_nodes_at_once_arrive_once():
    sent = [str(i) for i in range(300)]
    channels = [node.connect().channel() for node in nodes]
    for channel in channels:
        channel.rpc("confirm.select")
    for body in sent:
        for channel in channels:
            channel.publish("once", "", body, {"headers": key(body)})
    for channel in channels:
        channel.confirms(len(sent))
        channel.c.end()
    eq(sorted(bodies(empty(b, "jobs"))), sorted(body.encode() for body in sent))


@check
def a_key_counts_only_once_the_queues_have_its_message():
    a.declare("short", {"x-max-length": 1, "x-overflow": "reject-publish"})
    declare_exchange(a, "picky", "x-message-deduplication", {"x-cache-size": 2}, "short")
    assert is_confirmed(a, "picky", "1", key("1"))
    assert not is_confirmed(b, "picky", "2", key("2"))
    eq(taken(a, "short"), ["1"])
    assert is_confirmed(c, "picky", "2", key("2"))
    eq(taken(a, "short"), ["2"])


@check
def keys_end_with_the_size_and_the_ttl():
    for node, value, arrives in (a, "2", False), (b, "3", True), (c, "1", True), (a, "3", False):
        assert is_confirmed(node, "picky", value, key(value))
        eq(taken(a, "short"), [value] * arrives)
    publish(a, "picky", "brief", key("brief", **{"x-cache-ttl": 50}))
    eq(taken(a, "short"), ["brief"])
    until(lambda: is_confirmed(b, "picky", "again", key("brief")) and taken(a, "short"), "the end of the key")


@check
def a_binding_through_any_node_gets_the_history_of_all():
    for i, node in enumerate(nodes * 2):
        publish(node, "recent", str(i))
    publish(b, "recent", "passing", {"x-recent-history-no-store": True})
    for node in nodes:
        eq(history(node, "recent"), ["3", "4", "5"])
    fill(b, "k", [b"x" * 300_000], {"content_type": "text/plain"}, exchange="recent")
    with c.visit() as channel:
        channel.bind(queue := channel.queue(), "recent")
        last = [channel.get(queue) for _ in range(3)][-1]
    eq((last.exchange, last.routing_key, last.props), ("recent", "k", {"content_type": "text/plain"}))
    eq(last.body, b"x" * 300_000)


@check
def transient_exchanges_have_one_memory_too():
    with a.visit() as channel:
        channel.bind("on-a", channel.exchange("brief", "x-message-deduplication", arguments={"x-cache-size": 10}))
        channel.exchange("latest", "x-recent-history")
        for node in nodes:
            publish(node, "brief", node.name, key("k"))
            publish(node, "latest", node.name)
        eq((taken(a, "on-a"), history(b, "latest")), ([a.name], [node.name for node in nodes]))


@check
def any_one_node_can_be_killed():
    for victim in nodes:
        first, second = (node for node in nodes if node is not victim)
        await_replicas(*nodes)
        publish(victim, "once", "before", key(victim.name))
        publish(victim, "recent", victim.name)
        victim.power_off()
        first.declare(unique())  # The metadata has a majority again.
        for node in first, second:
            publish(node, "once", "duplicate", key(victim.name))
            publish(node, "once", "new", key(f"without {victim.name}"))
            publish(node, "recent", node.name)
        eq(taken(first, "jobs"), ["before", "new"])
        eq(history(second, "recent"), [victim.name, first.name, second.name])
        until(lambda: "exchange 'once' in vhost '/'" in critical(first), "the check names the exchange")
        victim.start()


@check
def without_a_majority_they_route_and_a_restart_of_all_forgets_nothing():
    declare_exchange(a, "unused", "x-message-deduplication", {"x-cache-size": 10}, "on-a")
    with a.visit() as channel:
        channel.bind("on-a", "picky")
        channel.rpc("queue.unbind", queue="short", exchange="picky", routing_key="short")
        channel.bind("on-a", "recent")
    last = history(a, "recent")[-2:]
    await_replicas(*nodes)
    for node in b, c:
        node.power_off()
    with a.visit() as channel:
        channel.rpc("confirm.select")
        for exchange in "picky", "unused":
            channel.publish(exchange, "", exchange, {**PERSISTENT, "headers": key("alone")})
        channel.publish("recent", "", "recent", PERSISTENT)
        channel.confirms(3)
    assert {"picky", "recent", "unused"} <= set(taken(a, "on-a"))
    a.power_off()
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
    await_replicas(*nodes)
    publish(b, "once", "duplicate", key("7"))
    assert "duplicate" not in taken(b, "jobs")
    assert set(last) <= set(history(c, "recent"))
    await_keys(a, "unused", 1)
    taken(a, "on-a")
    publish(c, "unused", "duplicate", key("alone"))
    eq(taken(a, "on-a"), [])


@check
def a_backup_keeps_the_memory_and_a_restore_of_queues_leaves_it_out():
    path = f"{a.directory}/backup"
    back_up(a, path)
    (row,) = (row for row in listing(path) if row["name"] == "once")
    eq((row["type"], row["messages"]), ("memory", 306))
    ctl(b.data, "restore", path, "--queue", "^(once|jobs)$")
    eq(taken(a, "jobs"), [])
    with restored(path, "--from-node", row["node"]) as copy:
        channel = copy.channel()
        channel.rpc("confirm.select")
        for value in "7", "unknown":
            channel.publish("once", "", value, {"headers": key(value)})
        channel.confirms(2)
        eq(channel.drain("jobs"), ["unknown"])


@check
def expired_keys_and_values_leave_every_replica():
    tenant = Tenant(a, 2**24)
    keys = tenant.exchange("x-message-deduplication", {"x-cache-size": 1000, "x-cache-ttl": 1000})
    values = tenant.exchange("x-lvc", {})
    for node in nodes:
        channel = tenant.channel(node=node)
        for exchange in keys, values:
            channel.publish(exchange, node.name, "value", {"expiration": "1000", "headers": key(node.name)})
        channel.confirms(2)
    for node in nodes:
        tenant.await_usage(node, exchanges=0)


@check
def the_memory_counts_for_max_bytes_and_ends_with_its_exchange_or_vhost():
    a.ctl("set_vhost_limits", '{"max-bytes": 1000000000}')
    for node in nodes:
        until(lambda: usage(node, "exchanges") > 0, "the bytes of the memory")
    with b.visit() as channel:
        for exchange in "once", "recent", "picky", "unused", "brief", "latest":
            channel.rpc("exchange.delete", exchange=exchange)
    for node in nodes:
        until(lambda: usage(node, "exchanges") == 0, "the end of the memory")
    for _ in range(2):
        declare_exchange(a, "once", "x-message-deduplication", {"x-cache-size": 10}, "on-a")
        declare_exchange(a, "recent", "x-recent-history", {})
        taken(a, "on-a")
        publish(c, "once", "anew", key("7"))
        eq((taken(a, "on-a"), history(b, "recent")), (["anew"], []))
        publish(c, "recent", "old")
        b.ctl("delete_vhost", "/")
        b.ctl("add_vhost", "/")
        b.ctl("set_permissions", "guest", ".*", ".*", ".*")
        a.declare("on-a")
    for node in nodes:
        eq(node.halt(), [])


main()
