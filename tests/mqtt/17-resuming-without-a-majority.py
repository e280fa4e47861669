# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# Persistent sessions are resumed at their last node while etcd is down, and that node remembers what they did.
import signal
import time

from harness import PATIENCE, check, eq, until
from mqtt_brokers import MqttNode, run
from mqtt_wire import PUBCOMP, PUBREC, PUBREL, Client

UNAVAILABLE, TAKEN_OVER = 0x88, 0x8E
SHORT_EXPIRY_S = 25
nodes = a, b, c = [MqttNode(name=name, options=["--shards=2"]) for name in "abc"]
b.join(a)
c.join(a)
reader, clients = a.client().subscribe("will/#"), {}


def will_of(name):
    return f"will/{name}", name, 1, False, {}


for name, version, filter, qos in ("v3", 4, "v3", 1), ("v5", 5, "v5", 2), ("member", 5, "$share/g/jobs", 1):
    b.lasting(name, version).subscribe(filter, qos).disconnect()
exact, receiver = b.lasting("exact"), b.lasting("v5")
eq(exact.publish("v5", "first", 2), 0)  # The first use of QoS 2 declares a queue for each side.
receiver.gets("first")
receiver.ping()
receiver.disconnect()
eq(exact.publish("v5", "before", 2), 0)
exact.disconnect()
c.lasting("crashed").subscribe("crashed").disconnect()
leaver, dropped = (c.lasting(name, will=will_of(name)).subscribe(name) for name in ("leaver", "dropped"))
clean_leaver, clean_dropped = (c.client(name, will=will_of(name)) for name in ("clean-leaver", "clean-dropped"))
ended = c.lasting("ended").subscribe("ended")
b.lasting("early").subscribe("early").disconnect()
# These sessions have not used QoS 2 yet, so they have no queue for its packet ids.
meter, first_reader = b.lasting("meter", 4), a.lasting("first-reader").subscribe("readings", 2)
b.lasting("late-reader").subscribe("readings", 2).disconnect()
b.lasting("late-meter").subscribe("unused").disconnect()
delayed = b.lasting("delayed", will=("will/delayed", "delayed", 1, False, {"delay": 3})).subscribe("delayed")
c.lasting("brief", session_expiry=SHORT_EXPIRY_S).subscribe("brief").disconnect()
brief_would_end = time.monotonic() + SHORT_EXPIRY_S


def resume(node, name, version=5, **options):
    clients[name] = node.lasting(name, version, **options)
    assert clients[name].connack.present, name
    return clients[name]


@check
def a_session_resumes_at_its_last_node_with_its_messages():
    for node in nodes:
        node.freeze_etcd()
    meter.write(meter.publish_packet("readings", "early", 2, 7))
    eq(clean_leaver.publish("readings", "unhindered", 2), 0)
    early = Client(b.mqtt_port)
    early.socket.settimeout(3 * PATIENCE)
    assert early.connect("early", clean=False, session_expiry=600).connack.present
    for node in nodes:
        until(lambda: node.tool("add_vhost", "refused")[0] != 0, "the loss of the majority", 3 * PATIENCE)
    resume(c, "brief", session_expiry=600)
    for topic in "v3", "jobs":
        eq(a.client().publish(topic, "waiting"), 0)
    eq(resume(b, "exact").publish("v5", "waiting", 2), 0)
    resume(b, "v5").gets("before")
    for name, version, filter, qos in ("v3", 4, "v3", 1), ("v5", 5, "v5", 2), ("member", 5, "$share/g/jobs", 1):
        client = clients.get(name) or resume(b, name, version)
        client.gets("waiting")
        client.subscribe(filter, qos)  # Most clients do that after each CONNECT.
        eq(c.client().publish(filter.removeprefix("$share/g/"), "live"), 0)
        client.gets("live")


@check
def the_first_messages_with_qos_2_flow_and_resends_are_recognised():
    eq(meter.wait(PUBREC).id, 7)
    meter.drop()
    again = resume(b, "meter", 4)
    for payload, is_resend in ("early", True), ("early", False):  # The second one is a new message.
        again.write(again.publish_packet("readings", payload, 2, 7, dup=is_resend))
        eq(again.wait(PUBREC).id, 7)
        again.ack(PUBREL, 7)
        eq(again.wait(PUBCOMP).id, 7)
    for payload in "one", "another":  # The same id and the DUP flag do not make a resend of another message.
        late = resume(b, "late-meter")
        late.write(late.publish_packet("readings", payload, 2, 1, dup=True))
        eq(late.wait(PUBREC).reason, 0)
    for client in first_reader, resume(b, "late-reader"):
        got = [(one.payload, one.qos) for one in (client.receive() for _ in range(5))]
        eq(got, [(payload, 1) for payload in (b"unhindered", b"early", b"early", b"one", b"another")])
        client.quiet()


@check
def another_node_refuses_it_and_its_own_node_takes_it_over():
    old = clients["v5"]
    Client(a.mqtt_port).connect("v5", UNAVAILABLE, clean=False, session_expiry=600)
    resume(b, "v5", will=will_of("v5"))
    old.ends(TAKEN_OVER)


@check
def a_crash_keeps_the_wills_and_sessions_of_the_outage():
    leaver.disconnect()
    dropped.drop()
    reader.gets("dropped")
    clean_leaver.disconnect()
    ended.disconnect(session_expiry=0)
    clean_dropped.drop()
    reader.gets("clean-dropped")
    time.sleep(max(0, brief_would_end - time.monotonic()) + 1)
    eq(a.client().publish("brief", "kept"), 0)
    resume(c, "leaver").disconnect()  # Each of these waits until the record before it is on the disk.
    resume(c, "dropped").disconnect()
    resume(c, "crashed", will=will_of("crashed"))
    newcomers = {name: c.client(name, will=will_of(name)) for name in ("new", "new-leaver", "new-dropped", "mover")}
    newcomers["new-leaver"].disconnect()
    newcomers["new-dropped"].drop()
    reader.gets("new-dropped")
    for name in "new-leaver", "new-dropped":  # Each CONNACK waits until the earlier will is gone from the disk.
        c.client(name)
    c.power_off()
    for node in a, b:
        node.signal_etcd(signal.SIGCONT)
    until(lambda: a.tool("add_vhost", "without-c")[0] == 0, "the majority", 3 * PATIENCE)
    clients["mover"] = a.client("mover")  # This CONNACK waits until the cluster has the record.
    c.start()
    eq({reader.receive().payload for _ in range(2)}, {b"crashed", b"new"})
    resume(c, "brief").gets("kept")
    assert not c.lasting("ended").connack.present
    reader.quiet()


@check
def qos_2_is_stored_again_when_the_majority_is_back():
    until(lambda: b.tool("add_vhost", "with-b")[0] == 0 and a.tool("add_vhost", "with-a")[0] == 0, "the majority")
    packet = clients["meter"].publish_packet("readings", "stored", 2, 8, dup=True)
    for node in b, a:
        resume(node, "meter", 4).write(packet)
        eq(clients["meter"].wait(PUBREC).id, 8)
    message = first_reader.receive()
    eq((message.payload, message.qos), (b"stored", 2))
    first_reader.quiet()


@check
def the_other_nodes_learn_of_the_connections_and_wills():
    time.sleep(3)  # A session looks for the majority once a second, and nothing shows when it has found it.
    old = clients["v3"]
    resume(a, "v3", 4)
    eq(old.file.read(), b"")
    b.power_off()
    until(lambda: a.tool("add_vhost", "without-b")[0] == 0, "the majority", 3 * PATIENCE)
    until(lambda: b"link to a node is down" in a.log().rpartition(b"remote node is linked")[2], "the loss of b")
    Client(a.mqtt_port).connect("delayed", UNAVAILABLE, clean=False, session_expiry=600)
    reader.gets("delayed")  # The refused CONNECT has not cancelled it.
    a.ctl("forget_cluster_node", b.name)
    reader.gets("v5")


run(c, a)
