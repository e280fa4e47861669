# SPDX-License-Identifier: Apache-2.0
# A cluster in operation: a fourth node joins under load, alarms block everywhere, a node is drained. timeout: 200
from harness import *
from hosts import Host, Network
from traffic import Traffic, declare

network = Network()
hosts = network.cluster("abc")
a, b, c = hosts


def homes(host, locator, count):
    """The nodes that get new queues."""
    names = [declare(host, unique(), **{"x-queue-leader-locator": locator}) for _ in range(count)]
    return {host.api.get(f"/queues/%2F/{name}")["node"] for name in names}


@check
def a_fourth_node_disturbs_nobody():
    queues = [declare(host, host.name) for host in hosts]
    traffic = Traffic(queues, publishers=hosts, consumers=hosts)
    traffic.flows()
    d = Host("d")
    joining = threading.Thread(target=d.join, args=[b])
    joining.start()
    declaring, exchanges = a.connect().channel(), []
    while joining.is_alive():
        exchanges.append(declaring.exchange(unique("x")))
        traffic.flows()
    hosts.append(d)
    eq(d.nodes(), ("abcd", "abcd"))
    traffic.finish(undisturbed=True)
    assert set(exchanges) <= set(d.ctl("-s", "list_exchanges", "name").split())
    Traffic(queues, publishers=[d], consumers=[d]).finish(undisturbed=True)


@check
def an_alarm_blocks_publishers_everywhere():
    c.ctl("set_disk_free_limit", "1000000GB")
    channels = [host.connect().channel() for host in hosts]
    for host, channel in zip(hosts, channels):
        until(lambda: host.api.send("GET", "/health/checks/alarms")[0] == 503, "the alarm")
        channel.rpc("confirm.select")
        channel.publish("", host.name, "held")
        channel.c.wait(0, "connection.blocked")
    eq(a.api.get("/health/checks/alarms", 503)["alarms"], [{"node": c.name, "resource": "disk"}])
    a.api.get("/health/checks/local-alarms", 200)
    eq([a.tool(word, tool="rabbitmq-diagnostics")[0] for word in ("check_alarms", "check_local_alarms")], [69, 0])
    assert f"alarm on node {c.name}" in a.tool("alarms", tool="rabbitmq-diagnostics")[1]
    c.ctl("set_disk_free_limit", "1MB")
    for channel in channels:
        channel.c.wait(0, "connection.unblocked")
        channel.confirms(1)
        channel.c.end()


@check
def a_drained_node_gets_no_new_queues():
    eq(c.tool("drain", tool="rabbitmq-upgrade")[0], 0)
    eq(a.status()["maintenance_status"][c.name], "marked for maintenance")
    eq([node["name"] for node in a.api.get("/nodes") if node["being_drained"]], [c.name])
    eq(homes(a, "balanced", 12), {host.name for host in hosts} - {c.name})
    c.api.put("/queues/%2F/client-local", {"durable": True})
    assert c.api.get("/queues/%2F/client-local")["node"] != c.name
    eq(a.connect().channel().count(c.name), 1, "its queues stay in use:")


@check
def revive_or_a_restart_ends_that():
    eq(c.tool("revive", tool="rabbitmq-upgrade")[0], 0)
    eq(homes(a, "balanced", 1), {c.name})
    eq(c.tool("drain", tool="rabbitmq-upgrade")[0], 0)
    eq(c.halt(), [])
    c.start()
    eq(homes(a, "balanced", 1), {c.name})
    network.assert_no_other_ports()


main()
