# SPDX-License-Identifier: Apache-2.0
# The checks before maintenance name what only one node has, and a witness is no replica of a delayed message.
# timeout: 240
from concurrent.futures import ThreadPoolExecutor

from broker import free_port
from cluster import Node
from exchange_state import HOUR_MS, await_replicas, critical, declare_exchange, is_confirmed, key, publish, taken
from harness import check, eq, main, until
from management import Api
from mqtt_wire import Client
from replicated import fill, numbers

MQTT_PORT = free_port()
a, b, w = Node("a", starts=False), Node("b"), Node("w", options=["--witness"])
a.configure(f"mqtt.listeners.tcp.1 = {MQTT_PORT}")
with open(f"{a.directory}/enabled_plugins", "w") as file:
    file.write("[rabbitmq_management,rabbitmq_mqtt].")
a.wrapper += ["env", f"RABBITMQ_ENABLED_PLUGINS_FILE={a.directory}/enabled_plugins"]
a.start()
declare_exchange(a, "parked", "x-delayed-message", {"x-delayed-type": "fanout"})
for node in b, w:
    node.join(a)


def unreplicated(node):
    answer = Api(node.http_port()).get("/health/checks/node-is-quorum-critical")
    return {row["kind"]: row["count"] for row in answer.get("unreplicated", [])}


@check
def the_check_passes_and_warns_of_what_only_the_node_has():
    await_replicas(a, b)
    eq(unreplicated(a), {})
    with a.visit() as channel:
        channel.exchange("brief", "x-delayed-message", arguments={"x-delayed-type": "fanout"})
    publish(a, "brief", "waits", {"x-delay": HOUR_MS})
    Client(MQTT_PORT, 4).connect("lasting", clean=False).subscribe("topic", 1)
    a.declare("source")
    fill(a, "source", numbers(0, 1000))
    Api(a.http_port()).post("/queues/%2F/source/jobs", {"action": "delete", "rate": 1})
    eq(unreplicated(a), {"delayed_exchanges": 1, "mqtt_queues": 1, "jobs": 1})
    eq(unreplicated(b), {})
    code, _, warnings = a.tool("await_online_quorum_plus_one", tool="rabbitmq-upgrade")
    eq(code, 0)
    assert f"Warning: if node {a.name} is stopped, 1 running job(s) would end unfinished" in warnings, warnings


@check
def one_node_and_the_witness_deduplicate_but_confirm_no_delayed_message():
    b.declare("on-b")
    declare_exchange(a, "once", "x-message-deduplication", {"x-cache-size": 10}, "on-b")
    declare_exchange(a, "unused", "x-delayed-message", {"x-delayed-type": "fanout"})
    publish(a, "once", "first", key("k"))
    await_replicas(a, b)
    publish(a, "parked", "on two disks", {"x-delay": HOUR_MS})
    a.power_off()
    with ThreadPoolExecutor() as pool:
        answers = pool.map(lambda name: is_confirmed(b, name, "on one disk", {"x-delay": 1}), ["parked", "unused"])
        eq(list(answers), [False, False])
    publish(b, "once", "duplicate", key("k"))
    eq(taken(b, "on-b"), ["first"])
    a.start()
    for exchange in "parked", "unused":
        publish(b, exchange, "on two disks again", {"x-delay": HOUR_MS})
    until(lambda: "exchange 'parked' in vhost '/'" in critical(a), "the check names the exchange")


main()
