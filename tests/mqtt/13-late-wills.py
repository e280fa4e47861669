# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A will reaches the queues that were down when its client left, and is retained when the majority is back.
from harness import check, eq, until
from mqtt_brokers import MqttNode, run
from replicated import in_sync

a, b, c = (MqttNode("", name, options=["--shards=2"]) for name in "abc")
b.join(a)
c.join(a)


def with_will(id, topic, retain=False):
    return a.client(id, will=(topic, id, 1, retain, {}))


def retained(topic):
    reader = c.client().subscribe(topic)
    payload = reader.receive().payload
    reader.disconnect()
    return payload


@check
def a_subscriber_whose_node_restarts_gets_the_wills_of_clients_that_stay_away():
    c.lasting("sleeper").subscribe("restart/#").disconnect()
    live = b.client().subscribe("restart/#")
    gone, back = with_will("gone", "restart/gone"), with_will("back", "restart/back")
    eq(c.halt(), [])
    for client in back, gone:
        client.drop()
        live.gets(client.id)
    back = b.client("back")
    b.await_log("its client came back while a node was down")
    c.start()
    sleeper = c.lasting("sleeper")
    sleeper.gets("gone")
    sleeper.quiet()
    live.quiet()


@check
def wills_outlast_the_loss_of_the_majority():
    a.client().publish("minority/state", "online", retain=True)
    a.declare("wills", {"x-queue-type": "quorum"})
    with a.visit() as channel:
        channel.bind("wills", "amq.topic", "minority.#")
    until(lambda: in_sync(a, "wills") == "abc", "all replicas")
    live = a.client().subscribe("minority/#")
    live.gets("online")
    plain, retaining = with_will("plain", "minority/plain"), with_will("retaining", "minority/state", retain=True)
    for node in b, c:
        node.power_off()
    until(lambda: a.tool("add_vhost", "probe")[0] != 0, "the loss of the majority")
    for client in plain, retaining:
        client.drop()
        live.gets(client.id)
    for node in b, c:
        node.start(wait=False)
    for node in b, c:
        node.wait_ready()
    until(lambda: "wills\t2" in a.tool("list_queues", "name", "messages")[1], "both wills", 60)
    eq({a.take("wills") for _ in range(2)}, {b"plain", b"retaining"})
    until(lambda: retained("minority/state") == b"retaining", "the retained will")
    live.quiet()


@check
def a_stop_keeps_a_will_for_the_queues_that_it_has_not_reached():
    for node, name in (a, "near"), (c, "far"):
        node.lasting(name).subscribe("stop/#").disconnect()
    client = with_will("stopped", "stop/stopped")
    eq(c.halt() + a.halt(), [])
    client.drop()
    a.start()
    c.start()
    for node, name in (c, "far"), (a, "near"):
        subscriber = node.lasting(name)
        subscriber.gets("stopped")
        subscriber.quiet()


def leave_will_for_c(id):
    """Returns when the will waits for the subscriber on c, which is down, and has reached the one on b."""
    c.lasting(f"{id}-far").subscribe(f"{id}/#").disconnect()
    near = b.lasting(f"{id}-near").subscribe(f"{id}/#")
    client = with_will(id, f"{id}/will")
    eq(c.halt(), [])
    client.drop()
    near.gets(id)
    a.ctl("add_vhost", id)  # This gives the session's record time to be agreed.
    return near


@check
def a_will_that_waits_outlives_a_stop_or_crash_of_its_node():
    for id, end in ("halted", a.halt), ("killed", a.power_off):
        near = leave_will_for_c(id)
        end()
        for node in c, a:
            node.start(wait=False)
        for node in c, a:
            node.wait_ready()
        far = c.lasting(f"{id}-far")
        far.gets(id)
        far.quiet()
        if id == "halted":  # A crash may come before the record says which queues have the will.
            near.quiet()


@check
def a_session_that_has_ended_is_not_resumed_for_its_will():
    leave_will_for_c("ended")
    assert not a.lasting("ended").connack.present
    c.start()
    c.lasting("ended-far").quiet()


run(c, b, a)
