# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Federated exchanges and queues, with the other broker as the upstream and as the downstream.
import os
from urllib.parse import quote

from harness import *
from links import *

ours, other = start_ours(), start_other()
ctl(ours, "set_cluster_name", "ours")


def both_ways():
    """Upstream and downstream."""
    return (Site(other), Site(ours)), (Site(ours), Site(other))


def listen(site, key="#"):
    site.ch.bind(site.queue("out"), site.ch.exchange("x", "topic", durable=True), key)
    return site


@check
def bindings_and_messages_of_an_exchange():
    for up, down in both_ways():
        listen(down, "a.*").set("federation-upstream", "up", uri=up.uri, expires=600000, message_ttl=500000)
        eq(down.federate("^x$")[0]["upstream_exchange"], "x")
        up.await_bindings("x", ["a.*"])
        (queue,) = until(lambda: up.api.get(f"/queues/{up.vhost}"))
        eq(queue["name"], f"federation: x -> {down.api.get('/cluster-name')['name']}:{down.vhost}:x")
        eq((queue["arguments"]["x-expires"], queue["arguments"]["x-message-ttl"]), (600000, 500000))
        up.fill("b", ["no"], "x")
        up.fill("a.1", ["yes"], "x", user_id="guest")
        (message,) = down.take("out", 1)
        eq(
            (message.body, message.exchange, message.routing_key, message.props.get("user_id")),
            (b"yes", "x", "a.1", None),
        )
        hop = {"uri": up.uri.replace("guest:guest@", ""), "exchange": "x", "redelivered": False, "vhost": up.vhost}
        eq(message.props["headers"]["x-received-from"], [{**hop, "cluster-name": up.api.get("/cluster-name")["name"]}])
        down.ch.bind(down.queue("second"), "x", "a.*")
        down.ch.rpc("queue.delete", queue="out")
        down.ch.bind("second", "x", "b")
        up.await_bindings("x", ["a.*", "b"])
        down.ch.rpc("queue.unbind", queue="second", exchange="x", routing_key="a.*")
        up.await_bindings("x", ["b"])
        down.api.delete(f"/policies/{down.vhost}/federate")
        down.links(0)
        until(lambda: up.names("queues") == [])
        up.await_bindings("x", [])


@check
def a_deleted_upstream_queue_is_declared_and_bound_again():
    up, down = Site(other), Site(ours)
    listen(down).set("federation-upstream", "up", uri=up.uri)
    down.federate("^x$")
    up.await_bindings("x", ["#"])
    (queue,) = until(lambda: up.names("queues"))
    up.ch.rpc("queue.delete", queue=queue)
    until(lambda: up.fill("a", ["again"], "x") or down.ch.count("out") > 0, "a message arrives")
    down.api.delete(f"/policies/{down.vhost}/federate")


@check
def a_ring_ends_by_hops_or_by_name():
    for hops, reached in ((1, 2), (2, 3), (9, 3)):
        ring = [listen(Site(broker)) for broker in (ours, other, ours)]
        for i, site in enumerate(ring):
            site.set("federation-upstream", "up", uri=ring[i - 1].uri, max_hops=hops)
            site.federate("^x$")
        for site in ring:
            site.await_bindings("x", ["#"] * (reached - 1))
        for i in (0, 1, 2, 0, 1, 2):  # a message that went too far would be in front of a later one
            ring[i].fill("k", [str(i)], "x")
            for step in range(reached):
                eq(ring[(i + step) % 3].bodies("out", 1), [str(i)])
        ring[1].api.delete(f"/policies/{ring[1].vhost}/federate")


@check
def what_changed_during_a_cut_is_caught_up():
    up, down, cable = Site(other), listen(Site(ours), "old"), Cable(other.port)
    down.ch.bind("out", "x", "kept")
    down.set("federation-upstream", "up", uri=up.uri_at(cable.port), reconnect_delay=0, bind_nowait=True)
    (link,) = down.federate("^x$")
    assert link["id"] not in ctl(ours, "federation_status", "--only-down")
    cable.cut()
    down.links(1, "error")
    assert link["id"] in ctl(ours, "federation_status", "--only-down")
    down.ch.rpc("queue.unbind", queue="out", exchange="x", routing_key="old")
    down.ch.bind("out", "x", "new")
    up.fill("kept", ["meanwhile"], "x")
    ctl(ours, "restart_federation_link", link["id"])
    eq(down.bodies("out", 1), ["meanwhile"])
    up.await_bindings("x", ["kept", "new"])
    counts = {"publish": 1, "confirm": 1, "return_unroutable": 0}
    until(lambda: down.links(1)[0]["local_channel"]["message_stats"].items() >= counts.items(),
          "the counts that collectors read")
    (running,) = down.links(1)
    channel = down.api.get(f"/channels/{quote(running['local_channel']['name'])}")
    eq(channel["connection_details"]["name"], running["local_connection"])
    eq(set(channel) - set(running["local_channel"]) - {"idle_since"}, {"consumer_details", "deliveries", "publishes"})
    assert "publish_details" in running["local_channel"]["message_stats"]
    assert running["local_connection"] in ctl(ours, "federation_status", "--formatter", "json")
    down.api.delete(f"/federation-links/vhost/{down.vhost}/{link['id']}/{link['node']}/restart")


def refusing_link(broker, bodies, **upstream):
    """Returns both sites and the cable of a link that is paused, because a full queue refuses the first of `bodies`."""
    up, down, cable = Site(other), listen(Site(broker), "old"), Cable(other.port)
    full = {"pattern": "^out$", "definition": {"max-length": 0, "overflow": "reject-publish"}}
    down.api.put(f"/policies/{down.vhost}/full", full)
    down.set("federation-upstream", "up", uri=up.uri_at(cable.port), **upstream)
    down.federate("^x$")
    up.fill("old", bodies, "x")
    until(lambda: down.links(1)[0]["blocked_status"] == "flow")
    return up, down, cable


def bind_and_send(up, down):
    for key in "abcd":
        down.ch.bind(down.queue("new"), "x", key)
    down.ch.rpc("queue.unbind", queue="new", exchange="x", routing_key="d")
    up.await_bindings("x", ["a", "b", "c", "old"])
    for key in "abc":
        up.fill(key, [key], "x")


@check
def a_paused_link_passes_bindings_on():
    with open(f"{ours.directory}/often.conf", "w") as file:
        file.write("federation.internal_exchange_check_interval = 100\n")
    with start_ours(options=["--config", file.name]) as broker:
        for mode, size in ("multiple", 1), ("single", 1), ("multiple", 8 << 20), ("single", 8 << 20):
            up, down, _ = refusing_link(broker, [bytes(size)] * 4, channel_use_mode=mode)
            bind_and_send(up, down)
            down.api.delete(f"/policies/{down.vhost}/full")
            eq((down.bodies("new", 3), down.ch.count("out")), (list("abc"), 4))
            down.api.delete(f"/vhosts/{down.vhost}")
        assert b"will reconnect: source" not in broker.log()


@check
def a_paused_link_reconnects_for_its_bindings_but_takes_no_deliveries():
    waits = os.environ.get("TOKKI_LONG_WAITS")
    up, down, cable = refusing_link(ours, numbers(3), expires=15000 if waits else 600000)
    (queue,) = until(lambda: up.names("queues"))
    cable.cut()
    bind_and_send(up, down)
    eq(down.links(1)[0]["error"], "the destination has not confirmed the oldest message yet")
    until(lambda: up.consumers(queue) == 0)
    if waits:
        up.queue("clock", x_expires=17000)
        until(lambda: "clock" in up.names("queues"))
        until(lambda: "clock" not in up.names("queues"), "more time than the link's queue may be unused", 17 + SLOW)
    down.api.delete(f"/policies/{down.vhost}/full")
    eq((down.bodies("new", 3), down.bodies("out", 4)), (list("abc"), ["0", *numbers(3)]))
    until(lambda: down.links(1)[0]["forwarded"] == 6)
    assert "error" not in down.links(1)[0]
    down.api.delete(f"/policies/{down.vhost}/federate")


@check
def a_refused_link_notices_that_its_upstream_queue_is_gone():
    up, down, _ = refusing_link(ours, numbers(3))
    (queue,) = until(lambda: up.names("queues"))
    until(lambda: down.links(1)[0]["blocked_status"] == "flow")
    up.ch.rpc("queue.delete", queue=queue)
    bind_and_send(up, down)
    down.api.delete(f"/policies/{down.vhost}/full")
    eq((down.bodies("new", 3), down.bodies("out", 1)), (list("abc"), ["0"]))
    down.api.delete(f"/policies/{down.vhost}/federate")


@check
def sets_patterns_and_a_local_upstream():
    up, down = Site(ours), listen(Site(ours))
    for name in ("east-1", "east-2", "west"):
        down.set("federation-upstream", name, uri=up.local, exchange=name, resource_cleanup_mode="never")
    down.federate("^x$", 3)
    eq(
        {link["upstream"] for link in down.federate("^x$", 2, federation_upstream_pattern="^east")},
        {"east-1", "east-2"},
    )
    down.federate("^x$", 0, federation_upstream_set="some")
    members = [{"upstream": "west", "exchange": "y", "trust-user-id": True}, {"upstream": "missing"}]
    down.api.put(f"/parameters/federation-upstream-set/{down.vhost}/some", {"value": members})
    down.links(1)
    up.fill("k", ["1"], "y", user_id="guest")
    eq(down.take("out", 1)[0].props["user_id"], "guest")
    eq(len(up.names("queues")), 4)


@check
def messages_of_a_queue_move_only_to_consumers():
    for up, down in both_ways():
        up.fill(up.queue("q"), numbers(500))
        down.queue("q")
        for site, upstream in ((down, up), (up, down)):
            site.set("federation-upstream", "up", uri=upstream.uri, prefetch_count=5)
            site.federate("^q$", federation_upstream="up")
        eq((up.consumers("q"), up.ch.count("q"), down.ch.get("q")), (0, 500, None))
        slow = down.channel()
        slow.rpc("basic.qos", prefetch_count=1)
        slow.consume("q")
        headers = slow.delivery().props["headers"]
        eq((headers["x-original-routing-key"], headers["x-received-from"][0]["visit-count"]), ("q", 1))
        until(lambda: up.consumers("q") == 0, "the link pauses")
        assert up.ch.count("q") > 400
        slow.c.end()
        eq(sorted(up.bodies("q", 500), key=int), numbers(500))
        for site in (up, down):
            site.api.delete(f"/policies/{site.vhost}/federate")


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
