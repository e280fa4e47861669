# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A client writes many retained messages and DISCONNECT, and leaves. In a cluster its connection is far behind then.
from harness import SANITIZED, check, eq
from mqtt_brokers import MqttNode, run
from mqtt_wire import DISCONNECT, packet, raw

COUNT = 800 if SANITIZED else 4000  # A node waits only 3 s for them, however slow it is.
a, b, c = (MqttNode(name=name, options=["--shards=2"]) for name in "abc")
b.join(a)
c.join(a)
b.api.put("/topic-permissions/%2F/guest", {"exchange": "amq.topic", "write": "^(?!forbidden)", "read": ".*"})


def watch(id):
    return a.client().subscribe(f"{id}/#", 0)


def with_will(node, id):
    return node.client(id, will=(f"{id}/will", "false", 0, False, {}))


def burst(client):
    return b"".join(client.publish_packet(f"{client.id}/{i % 100}", i, retain=True) for i in range(COUNT))


def write_and_leave(node, id):
    client = with_will(node, id)
    client.write(burst(client) + packet(DISCONNECT))
    client.drop()


def has_all_and_no_will(watcher, id):
    for i in range(COUNT):
        eq(watcher.receive().payload, raw(i))
    reader = watch(id)
    eq(sorted(int(reader.receive().payload) for _ in range(100)), list(range(COUNT - 100, COUNT)))
    b.client(id).disconnect()  # A will would be published before this.
    a.client().publish(f"{id}/end", "end")
    watcher.gets("end")


@check
def a_stop_waits_for_them():
    watcher = watch("stop")
    write_and_leave(b, "stop")
    eq(b.halt(), [])
    b.start()
    has_all_and_no_will(watcher, "stop")


@check
def a_drain_waits_for_them():
    watcher = watch("drain")
    write_and_leave(b, "drain")
    b.api.call("POST", f"/nodes/{b.name}/drain")
    b.api.call("POST", f"/nodes/{b.name}/revive")
    has_all_and_no_will(watcher, "drain")


@check
def a_new_connection_waits_for_them():
    for id, node in ("here", b), ("there", c):
        watcher = watch(id)
        write_and_leave(b, id)
        node.client(id).disconnect()
        has_all_and_no_will(watcher, id)


@check
def a_connection_that_hurries_retains_only_what_it_may():
    watcher, client = watch("mixed"), with_will(b, "mixed")
    rest = [
        client.publish_packet("mixed/alias", "old", retain=True, alias=1),
        client.publish_packet("mixed/gone", "old", retain=True),
        client.publish_packet("mixed/plain", "not retained"),
        client.publish_packet("", "aliased", retain=True, alias=1),
        client.publish_packet("mixed/gone", "", retain=True),
        client.publish_packet("mixed/large", bytes(200_000), retain=True),
        client.publish_packet("mixed/large", "small", retain=True),
        client.publish_packet("forbidden", "refused", retain=True),
        client.publish_packet("mixed/late", "behind the refusal", retain=True),
    ]
    client.write(burst(client) + b"".join(rest))
    b.client("mixed").disconnect()
    client.ends(0x87)
    while watcher.receive().topic != "mixed/will":
        pass
    reader = watch("mixed").subscribe("forbidden", 0)
    kept = [reader.receive().payload for _ in range(102)]
    eq(sorted(payload for payload in kept if not payload.isdigit()), [b"aliased", b"small"])
    reader.quiet()


@check
def a_client_that_stays_is_told_of_the_stop_and_has_its_will():
    watcher, client = a.client().subscribe("stays/will", 0), with_will(b, "stays")
    client.write(burst(client))
    eq(b.halt(), [])
    client.ends(0x8B)
    b.start()
    watcher.gets("false")


run(c, b, a)
