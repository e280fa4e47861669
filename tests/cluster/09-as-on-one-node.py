# SPDX-License-Identifier: Apache-2.0
# What works on one node also works when a request, a queue or a subscriber is on another. timeout: 120
import amqp10_client
import codec
from cluster import await_cluster
from harness import SLOWNESS, check, eq, unique, until
from mqtt_accounting import resume
from mqtt_brokers import MqttNode, run

a, b, c = (MqttNode(name=name, options=["--shards=2"]) for name in "abc")
b.join(a)
c.join(a)
await_cluster([a, b, c])


@check
def a_redeclaration_keeps_a_quorum_queue_from_expiring_and_a_passive_one_does_not():
    arguments = {"x-queue-type": "quorum", "x-expires": int(2000 * SLOWNESS)}
    kept, watched = unique(), unique()

    def has_expired():
        b.declare(kept, arguments)
        with b.visit() as ch:
            ch.send("queue.declare", queue=watched, passive=True)
            return ch.wait("queue.declare-ok", "channel.close").name == "channel.close"

    a.declare(kept, arguments)
    a.publish(kept, "waits")
    a.declare(watched, arguments)
    until(has_expired, "the end of the watched queue")
    with b.visit() as ch:
        eq(ch.drain(kept), ["waits"])


@check
def a_close_that_crosses_a_late_refusal_is_answered():
    """Another node has to answer the purge, so the close has arrived when the declaration is refused."""
    b.declare(name := unique())
    with a.visit() as ch:
        ch.c.write(
            codec.method_frame(1, "queue.purge", queue=name)
            + codec.method_frame(1, "queue.declare", queue="missing", passive=True)
            + codec.method_frame(1, "channel.close", reply_code=200, reply_text="bye")
        )
        ch.wait("channel.close")
        ch.send("channel.close-ok")
        ch.wait("channel.close-ok")
        ch.open()


@check
def a_responder_finds_the_exclusive_queue_of_a_requester_on_another_node():
    responder = amqp10_client.Session(amqp10_client.Peer(a.port).sasl().open())
    with b.visit() as ch:
        for name in ch.queue(exclusive=True), ch.queue(unique(), exclusive=True):
            eq([responder.request(method, f"/queues/{name}")[0] for method in ("GET", "DELETE")], [200, 400])
    responder.peer.close()


@check
def a_drain_waits_for_the_replicas_of_a_queue_with_message_groups():
    s = amqp10_client.Session(amqp10_client.Peer(a.port).sasl().open())
    address = s.queue("quorum", message_group="key")
    s.sender(address).put(*[amqp10_client.message(b"1", application={"key": "a"})] * 2)
    owner, other = s.receiver(address, 0), s.receiver(address, 0)
    eq((len(owner.drain(1)), other.drain()), (1, []))
    s.peer.close()


@check
def a_message_from_a_queue_of_another_node_has_its_expiry():
    b.lasting("roamer").subscribe("news").disconnect()
    b.client().publish("news", "young", expiry=1000)
    props = a.lasting("roamer").receive().props
    assert 0 < props.get("expiry", 0) <= 1000, props


@check
def a_will_waits_for_the_links_of_a_node_that_starts():
    b.lasting("heir").subscribe("will").disconnect()
    lost = a.lasting("lost", will=("will", "gone", 1, False, {}))
    a.power_off()
    lost.drop()
    b.freeze()
    try:
        a.start()
        resume(a, "latecomer").ping()
    finally:
        b.thaw()
    resume(b, "heir").gets("gone")


run(c, b, a)
