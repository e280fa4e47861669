# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Credit, drain and outcomes work with queues of other nodes, and links outlive the leader of a quorum queue.
import shutil

from amqp10_client import *
from amqp10_model import Model
from cluster import Node, await_cluster
from harness import *

if not TOKKI or not shutil.which("etcd"):
    skip("needs TokkiMQ and etcd")

a, b, c = nodes = [Node(name) for name in "abc"]
b.join(a)
c.join(a)
await_cluster(nodes)
home, s = session_at(a), session_at(b)
BARE = message(b"1", properties={"subject": "s"})


@check
def credit_and_drain():
    for kind in "classic", "quorum":
        s.sender(address := home.queue(kind)).put(*[BARE] * 5)
        eq(s.request("GET", address)[1]["leader"], a.name)
        link = s.receiver(address, 1)
        assert link.get().payload.endswith(BARE)
        eq(link.flow(0, echo=True).wait("flow").available, 4)
        eq([len(link.drain(3)) for _ in range(3)], [3, 1, 0])
        link.detach()
        until(lambda: s.count(address) == 5)


@check
def modified_and_released():
    s.sender(address := home.queue("quorum")).put(BARE)
    link = s.receiver(address)
    s.settle(link.get(), "modified", failed=True, annotations=symbols({"x-opt-why": "later"}))
    s.settle(link.get(), "released")
    got = link.get()
    eq((got.annotations["x-opt-why"], got.header.delivery_count), ("later", 1))
    link.detach()


@check
def receivers_are_told_who_is_active():
    address = home.queue("quorum", single_active_consumer=True)
    first, second = s.receiver(address), s.receiver(address)
    eq(activity(first, second), [True, False])
    first.detach()
    eq(activity(second), [True])
    second.detach()


@check
def a_rejection_names_the_full_queue():
    for kind in "classic", "quorum":
        address = home.queue(kind, max_length=Typed("long", 0), overflow="reject-publish")
        eq(s.sender(address).outcome(b"1").error.info, {"queue": name_of(address), "reason": "maxlen"})


@check
def random_conversations():
    for _ in range(int(os.environ.get("TOKKI_ROUNDS", 1))):
        queues = [home.queue(), s.queue()] + [one.queue("quorum", delivery_limit=10**6) for one in (home, s)]
        Model(b.port, queues, [home.queue("stream")]).run(3000).finish()


@check
def links_go_on_after_a_failover():
    out = s.sender(address := home.queue("quorum")).put(BARE, b"2", b"3")
    eq(sorted(s.request("GET", address)[1]["replicas"]), [node.name for node in nodes])
    links = [session_at(node).receiver(address, 0) for node in (b, c)]
    single = s.receiver(address := home.queue("quorum", single_active_consumer=True))
    home.sender(address).put(b"1")
    eq(activity(single), [True])
    stranded = s.sender(plain := home.queue())
    queues = [home.queue("quorum", delivery_limit=10**6) for _ in range(3)]
    model = Model(b.port, queues, has_settled_links=False).run(1000)
    home.sender(other := home.queue("quorum")).put(b"5")
    draining = s.receiver(other, 0)
    a.freeze()
    draining.flow(9, drain=True)
    s.sender(None)  # a round trip
    a.kill()
    eq(stranded.outcome(b"1").error.info, {"queue": name_of(plain), "reason": "unavailable"})
    model.has_failed_over = True
    model.run(1000).finish()
    s.sender(address).put(b"2")  # Each queue has an election of its own, and a delivery shows that this one's is over.
    eq(bodies([single.get(), single.get()]), [b"1", b"2"])
    eq(single.flow(1, echo=True).wait("flow").properties["rabbitmq:active"], True)
    draining.wait("flow", credit=0)
    eq(set(bodies(draining.arrived())), {b"5"})
    assert links[0].flow(1).get().payload.endswith(BARE)
    eq(links[1].flow(1).get().data, b"2")
    out.put(b"4")
    eq(bodies(links[0].drain()), [b"3", b"4"])
    for one in s, *(link.session for link in links):
        one.peer.close()
    eq(b.halt() + c.halt(), [])


main()
