# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Clients with clean sessions connect, publish and subscribe while etcd is down.
# Their ids are unique again when it is back.
import itertools
import signal
import time

from harness import PATIENCE, check, eq, main, until
from mqtt_brokers import MqttNode
from mqtt_wire import DISCONNECT, SUBACK, UNSUBACK, UNSUBSCRIBE, Client, binary, packet, u16

NO_SUBSCRIBERS, FAILED, NOT_AUTHORIZED, UNAVAILABLE, TAKEN_OVER = 0x10, 0x83, 0x87, 0x88, 0x8E
nodes = a, b, c = [MqttNode(name=name, options=["--shards=2"]) for name in "abc"]
b.join(a)
c.join(a)
reader = a.client("reader").subscribe("data")
a.lasting("keeper").subscribe("kept").disconnect()
listener = a.lasting("listener").subscribe("other")
clients = {name: a.client(name) for name in ("stayer", "mover", "double", "hasty")}
EARLY = {"brief": c, "early": c, "hasty": a}
a.api.put("/users/strict", {"password": "secret", "tags": ""})
a.api.put("/permissions/%2F/strict", dict.fromkeys(("configure", "write", "read"), "^amq.topic$|-strictqos[01]$"))
a.api.put("/operator-policies/%2F/limit", {"pattern": "^mqtt-.*qos[01]$", "definition": {"max-length": 500}})
a.client().publish("state", "on", retain=True)
earlier = [b.client(version=version).subscribe("old/#").subscribe("steady") for version in (4, 5)]
earlier.append(c.client().subscribe("old/#").subscribe("steady"))
unserved = b.client().subscribe("unserved")
first_filter, slow = c.client(), a.client(receive_max=1).subscribe("backlog").subscribe("options")
subscribers, idle, first_of_returner = [], b.client("idle"), a.client("returner")


def is_open(client):
    try:
        client.ping()
    except (AssertionError, ConnectionError, EOFError):
        return False
    return True


def will_of(text):
    return "data", text, 1, False, {}


def begin_connect(node, name, **options):
    client = Client(node.mqtt_port)
    client.socket.settimeout(3 * PATIENCE)
    client.write(client.connect_packet(name, **options))
    return client


@check
def before_the_loss_is_noticed_clean_sessions_begin_and_others_leave_no_trace():
    """The last checks look for the traces: a will, a closed listener, and the end of the kept session."""
    for node in nodes:
        node.freeze_etcd()
    refused = [begin_connect(b, "listener", clean=False, session_expiry=600), begin_connect(a, "keeper")]
    clients["hasty"].write(packet(DISCONNECT))
    for client in earlier[1], first_filter:
        client.write(client.subscribe_packet({"first": 1}))
    earlier[2].write(packet(UNSUBSCRIBE, u16(9) + b"\0" + binary("old/#"), 2))
    early = {name: begin_connect(node, name, will=will_of(name)) for name, node in EARLY.items()}
    for client in refused:
        eq(client.read().reason, UNAVAILABLE)
    for name, client in early.items():
        eq(client.read().reason, 0, name)
    early.pop("brief").disconnect()
    clients.update(early)
    eq([client.wait(SUBACK).payload for client in (earlier[1], first_filter)], [b"\1"] * 2)
    eq(earlier[2].wait(UNSUBACK).payload, b"\0")
    eq(clients["early"].publish("first", "at once"), 0)
    for client in earlier[1], first_filter:
        client.gets("at once")
    assert is_open(listener)


@check
def new_clients_publish():
    for node in nodes:
        until(lambda: node.tool("add_vhost", "refused")[0] != 0, "the loss of the majority", 3 * PATIENCE)
    for version, qos in (4, 1), (5, 1), (5, 2):
        client = b.client(version=version)
        eq(client.publish("data", "reading", qos) or 0, 0)
        reader.gets("reading")
        client.disconnect()
    eq(b.client().publish("kept", "during the outage"), 0)


@check
def new_clients_subscribe():
    for node, version, name in (a, 4, None), (b, 5, None), (c, 5, "가" * 76), (c, 5, "가" * 75 + "나"):
        subscribers.append(node.client(name, version=version).subscribe("news/+").subscribe("flash", 0))
        subscribers[-1].subscribe("state").gets("on")
        subscribers[-1].unsubscribe("state")
    for node in nodes:
        for topic in "state", "flash", "news/1":
            node.client().publish(topic, topic)
        for client in subscribers:
            eq({client.receive().payload for _ in range(2)}, {b"flash", b"news/1"})
    eq([queue.get("operator_policy") for queue in a.queues_with(subscribers[0].id).values()], ["limit"] * 2)


@check
def earlier_subscribers_change_their_subscriptions():
    for client in earlier:
        client.unsubscribe("old/#")
        client.subscribe("steady").subscribe("old/again").subscribe("fast", 0).subscribe("state").gets("on")
        client.subscribe("brief").unsubscribe("brief")
    expect_only_the_present_subscriptions(earlier)


def expect_only_the_present_subscriptions(readers):
    for node in nodes:
        publisher = node.client()
        for topic in "old/gone", "brief", "old/again", "fast", "steady":
            publisher.publish(topic, topic)
        for client in readers:
            eq(sorted(client.receive().topic for _ in range(3)), ["fast", "old/again", "steady"])
            client.quiet()


@check
def so_does_one_that_has_never_had_a_delivery():
    unserved.unsubscribe("unserved")
    eq(b.client().publish("unserved", "dropped"), 0)
    unserved.subscribe("state").gets("on")
    unserved.quiet()


@check
def the_messages_from_before_an_unsubscribe_are_still_delivered():
    publisher = b.client()
    for number in range(3):
        publisher.publish("backlog", number)
    slow.unsubscribe("backlog")
    slow.subscribe("backlog", 2, ids=[7]).gets(0, 1, 2)
    publisher.publish("backlog", "exact", 2)
    message = slow.receive()
    eq((message.payload, message.qos, message.props), (b"exact", 2, {"ids": [7]}))
    slow.quiet()


@check
def a_client_whose_subscription_cannot_change_is_told_to_connect_again():
    slow.subscribe("options", 0, granted=FAILED).ends(FAILED)
    strict = a.client("strict", login=("strict", "secret")).subscribe("new", granted=FAILED)
    assert "no majority" in strict.suback.props["text"]
    strict.ends(FAILED)


@check
def only_a_user_who_may_delete_its_queue_takes_a_session_over():
    idle.subscribe("private")
    b.client("idle", login=("strict", "secret"), reason=NOT_AUTHORIZED)


@check
def clients_come_back_to_any_node():
    for name, node in ("stayer", a), ("mover", b):
        clients[name].disconnect()
        clients[name] = node.client(name, will=will_of(name))
        eq(clients[name].publish("data", "back"), 0)
        reader.gets("back")


@check
def a_will_is_published():
    c.client(will=will_of("gone")).drop()
    reader.gets("gone")


@check
def a_persistent_session_is_neither_begun_nor_moved_nor_ended():
    for name in "keeper", "listener":
        Client(b.mqtt_port).connect(name, UNAVAILABLE, clean=False, session_expiry=600)
        for node in a, b:
            for options in {"clean": False}, {"session_expiry": 600}, {}:
                Client(node.mqtt_port).connect(name, UNAVAILABLE, **options)
    assert is_open(listener)
    Client(c.mqtt_port).connect("newcomer", UNAVAILABLE, clean=False, session_expiry=600)


@check
def each_id_has_one_connection_when_etcd_is_back():
    orders = {f"twin{i}": order for i, order in enumerate(itertools.permutations(nodes, 2))} | {"returner": (b, a)}
    firsts = [order[0].client(name) for name, order in orders.items()]
    time.sleep(0.01)  # The nodes compare milliseconds.
    twins = [(first, orders[first.id][1].client(first.id)) for first in firsts]
    doubles = [clients["double"], c.client("double", will=will_of("double"))]
    for node in nodes:
        node.signal_etcd(signal.SIGCONT)
    for older, newer in *twins, doubles:
        until(lambda: not (is_open(older) and is_open(newer)), "the end of one connection", 6 * PATIENCE)
        assert is_open(newer), newer.id
    clients["double"] = doubles[1]


@check
def the_sessions_of_the_outage_are_like_any_other():
    for node in nodes:
        until(lambda: node.tool("add_vhost", "allowed")[0] == 0, "the majority", 3 * PATIENCE)
    for name, client in clients.items():
        assert is_open(client), name
        client.subscribe(name)
        eq(c.client().publish(name, "hello"), 0)
        client.gets("hello")
    for name in "stayer", "double":  # Only these two are known to have their records by now.
        b.client(name)
        clients[name].ends(TAKEN_OVER)
        reader.gets(name)


@check
def the_subscriptions_of_the_outage_last_and_end_like_any_other():
    for client in subscribers:
        client.subscribe("later")
    for topic in "news/2", "later":
        eq(a.client().publish(topic, topic), 0)
        for client in subscribers:
            client.gets(topic)
    for client in subscribers:
        client.disconnect()
    for node in nodes:
        until(lambda: node.client().publish("news/3", "unheard") == NO_SUBSCRIBERS, "the end of the queues")
    a.client("strict", login=("strict", "secret")).subscribe("new")
    a.client("idle", login=("strict", "secret"), reason=NOT_AUTHORIZED)


@check
def the_bindings_of_ended_subscriptions_are_removed():
    for node in nodes:
        until(lambda: node.client().publish("old/gone") == NO_SUBSCRIBERS, "the end of the bindings")
    expect_only_the_present_subscriptions(earlier)
    for client in earlier:
        client.unsubscribe("old/again")
        client.subscribe("old/#")
    c.client().publish("old/again", "once")
    for client in earlier:
        client.gets("once")
        client.quiet()
        client.disconnect()
    until(lambda: not any(a.queues_with(client.id) for client in earlier), "the end of the queues")


@check
def the_refused_clients_have_changed_nothing():
    a.lasting("keeper").gets("during the outage")
    assert is_open(listener)
    reader.quiet()


@check
def a_clean_start_that_is_refused_for_a_silent_node_keeps_the_session():
    c.lasting("sleeper").subscribe("dreams").disconnect()
    eq(a.client().publish("dreams", "confirmed"), 0)
    begin = len(a.log())
    c.freeze()
    try:
        until(lambda: b"link to a node is down" in a.log()[begin:], "the silence", 3 * PATIENCE)
        eq(begin_connect(a, "sleeper").read().reason, UNAVAILABLE)
    finally:
        c.thaw()
    time.sleep(8)  # A session retries what has failed after 5 s.
    until(lambda: b"remote node is linked" in a.log()[begin:], "the node's return", 3 * PATIENCE)
    a.lasting("sleeper").gets("confirmed")
    for node in nodes:
        eq(node.halt(), [])


main()
