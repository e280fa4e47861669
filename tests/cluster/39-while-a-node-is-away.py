# SPDX-License-Identifier: Apache-2.0
# timeout: 500
# Clients go on through the other nodes while one is away, and its return undoes nothing.
import os
import socket
import time

import mqtt_wire
import stomp_client
from harness import PATIENCE, check, eq, main, until
from hosts import Network
from replicated import QUORUM, bodies, empty, fill, numbers, send, tool

network = Network()
a, b, c = network.cluster("abc", options=["--shards", "2"])


def mqtt(node, name, **options):
    return mqtt_wire.Client(1883, host=node.address).connect(name, login=("guest", "guest"), **options)


def await_all_voters():
    for node in a, b, c:
        tool(node, "upgrade", "await_online_quorum_plus_one")


def await_count(node, queue, count):
    with node.visit() as channel:
        until(lambda: channel.count(queue) == count, f"{count} messages in {queue}")


def begin_stomp_work(source, target):
    a.publish(source, b"order")
    worker = stomp_client.Client(socket.create_connection((a.address, 61613), PATIENCE)).login()
    order = worker.subscribe(f"/amq/queue/{source}", ack="client").message()
    worker.send("BEGIN", transaction="t")
    worker.send("ACK", id=order["ack"], transaction="t")
    worker.send("SEND", b"result", destination=f"/amq/queue/{target}", transaction="t")
    return worker


@check
def late_changes_spare_mqtt_sessions_that_have_moved():
    for node in a, c:
        tool(node, "plugins", "enable", "rabbitmq_mqtt")
    sessions = {"clean": {}, "lasting": {"clean": False, "session_expiry": 600}}
    old = [mqtt(c, name, **options) for name, options in sessions.items()]
    await_all_voters()
    network.cut([c], [a, b])
    for client in old:
        client.drop()
    until(lambda: a.tool("add_vhost", "apart")[0] == 0, "the majority", 60)
    new = [mqtt(a, name, **options).subscribe(name) for name, options in sessions.items()]
    network.heal()
    # The changes of one node keep their order, so the late ones come before this one.
    until(lambda: c.tool("add_vhost", "back")[0] == 0, "the node's return", 60)
    for client in new:
        client.publish(client.id, "still here")
        client.gets("still here")
        client.disconnect()


@check
def late_changes_spare_what_a_client_has_retained_since_it_moved():
    def retained(node, topic):
        reader = mqtt(node, "reader").subscribe(topic)
        payload = reader.receive().payload
        reader.disconnect()
        return payload

    for node in a, c:
        tool(node, "plugins", "enable", "rabbitmq_mqtt")
    dying, talking = mqtt(c, "dying", will=("state/dying", "offline", 1, True, {})), mqtt(c, "talking")
    await_all_voters()
    network.cut([c], [a, b])
    dying.drop()
    talking.publish("state/talking", "old", qos=0, retain=True)
    until(lambda: a.tool("add_vhost", "moved")[0] == 0, "the majority", 60)
    moved = [mqtt(a, name) for name in ("dying", "talking")]
    for client in moved:
        client.publish(f"state/{client.id}", "online", retain=True)
    network.heal()
    until(lambda: c.tool("add_vhost", "healed")[0] == 0, "the node's return", 60)
    eq([retained(node, f"state/{client.id}") for node in (a, c) for client in moved], [b"online"] * 4)
    for client in moved:
        client.disconnect()


@check
def wills_reach_a_node_that_falls_silent_at_that_moment():
    for node in a, c:
        tool(node, "plugins", "enable", "rabbitmq_mqtt")
    c.declare("wills")
    with c.visit() as channel:
        channel.bind("wills", "amq.topic", "silent")
    await_all_voters()
    for done in range(3):  # The link ends at a random moment of the second in which the will's first wait does.
        client = mqtt(a, f"silent-{done}", will=("silent", "gone", 1, False, {}))
        send(a, "wills", [b"the link's silence counts from this confirm"])
        network.cut([c], [a, b])
        client.drop()
        time.sleep(7.3)
        network.heal()
        until(lambda: c.tool("add_vhost", f"heard-{done}")[0] == 0, "the node's return", 60)
        await_count(c, "wills", 2 * done + 2)
        await_all_voters()


@check
def a_node_catches_up_with_new_vhosts_and_all_that_is_in_them_at_once():
    await_all_voters()
    c.freeze()
    until(lambda: a.tool("add_vhost", "without-c")[0] == 0, "the majority", 60)
    names = [f"new-{number}" for number in range(8)]  # Some of their sessions belong to each thread.
    for name in names:
        a.ctl("add_vhost", name)
        a.ctl("set_permissions", "-p", name, "guest", ".*", ".*", ".*")
        a.ctl("set_policy", "-p", name, "p", ".*", '{"max-length": 9}')
        client = mqtt_wire.Client(1883, host=a.address)
        client.connect(name, login=(f"{name}:guest", "guest"), clean=False, session_expiry=600).subscribe("t")
        client.publish("t", name, retain=True)
        client.gets(name)
        client.disconnect()
    c.thaw()
    until(lambda: c.tool("add_vhost", "with-c")[0] == 0, "the node's return", 60)
    for name in names:
        assert name in c.ctl("list_queues", "-p", name)
        a.ctl("delete_vhost", name)


@check
def a_stomp_commit_acknowledges_only_with_its_messages():
    tool(a, "plugins", "enable", "rabbitmq_stomp")
    a.declare("orders", QUORUM)
    b.declare("results")
    worker = begin_stomp_work("orders", "results")
    worker.call("COMMIT", transaction="t")
    worker.disconnect()
    eq(a.take("results"), b"result")
    await_all_voters()
    worker = begin_stomp_work("orders", "results")
    b.power_off()
    worker.send("COMMIT", transaction="t", receipt="r")
    worker.wait("ERROR")
    worker.sock.close()
    b.start()
    await_count(a, "orders", 1)


@check
def a_crash_frees_transient_names_and_mqtt_topics():
    kinds = {"own": {}, "auto": {"exclusive": False, "auto_delete": True}, "plain": {"exclusive": False}}
    old, new = c.connect().channel(), a.connect().channel()
    for name, options in kinds.items():
        old.queue(name, **options)
    for node in a, c:
        tool(node, "plugins", "enable", "rabbitmq_mqtt")
    subscriber, publisher = mqtt(c, "gone").subscribe("news", 1), mqtt(a, "stays")
    new.consume("plain")
    await_all_voters()
    c.power_off()
    try:
        new.wait("basic.cancel")
        until(lambda: a.tool("add_vhost", "crashed")[0] == 0, "the majority", 60)
        for name, options in kinds.items():
            new.queue(name, **options)
            new.publish("", name, "newer")
        until(lambda: publisher.publish("news") < 0x80, "an accepted publish")
    finally:
        subscriber.drop()
        c.start()
    eq([new.drain(name) for name in kinds], [["newer"]] * len(kinds))


@check
def dead_letters_wait_for_the_links_of_a_starting_node():
    a.declare("letters")
    c.declare("dying", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "letters"})
    fill(c, "dying", numbers(0, 5))
    eq(c.halt(), [])
    a.ctl("set_policy", "short", "^dying$", '{"max-length": 0}')
    c.start()
    await_count(a, "letters", 5)
    eq(bodies(empty(a, "letters")), numbers(0, 5))


@check
def transient_queues_end_with_a_stop_of_their_node():
    def announced():
        return (a.log() + b.log()).count(b"transient queues of a node that was stopped")

    c.declare("outlives-stops")
    c.publish("outlives-stops", b"kept")
    for stop, start in (c.halt, c.start), (lambda: c.ctl("stop_app"), lambda: c.ctl("start_app")):
        await_all_voters()
        with c.visit() as channel:
            channel.queue("ends-with-a-stop", exclusive=False)
        before = announced()
        stop()
        until(lambda: "ends-with-a-stop" not in a.queues(), "the end of the queue")
        until(lambda: announced() > before, "the stop as its reason")
        start()
    eq(c.take("outlives-stops"), b"kept")


@check
def the_old_disk_of_a_replaced_node_starts_only_on_request():
    def swap_disks():
        os.rename(c.data, f"{c.data}.spare")
        os.rename(f"{c.data}.other", c.data)
        os.rename(f"{c.data}.spare", f"{c.data}.other")

    c.declare("local")
    c.publish("local", b"old")
    eq(c.halt(), [])
    os.rename(c.data, f"{c.data}.other")
    c.start()
    c.join(a)
    c.publish("local", b"new")
    eq(c.halt(), [])
    swap_disks()
    assert "has run with a new data directory" in c.refused()
    swap_disks()
    c.start()
    eq(c.take("local"), b"new")
    eq(c.halt(), [])
    swap_disks()
    os.remove(f"{c.data}/cluster.stamp")
    c.start()
    eq(c.take("local"), b"old")


main()
