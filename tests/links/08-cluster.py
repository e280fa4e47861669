# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# In a cluster a bridge runs on one node, and on another when that is killed; the link of a queue runs at its home.
from cluster import Node
from harness import *
from links import *

other = start_other()
first, *rest = [Node(letter) for letter in "abc"]
for node in rest:
    node.join(first)
nodes = {node.name: node for node in (first, *rest)}


@check
def a_queue_is_federated_at_its_home():
    there, home = Site(other), Site(rest[0])
    home.queue("q")
    elsewhere = Site(first, home.vhost)
    elsewhere.set("federation-upstream", "up", uri=there.uri)
    (link,) = elsewhere.federate("^q$")
    eq(link["node"], rest[0].name)
    first.ctl("restart_federation_link", link["id"])
    there.fill("q", numbers(10))
    eq(elsewhere.bodies("q", 10), numbers(10))


@check
def bridges_move_when_their_node_goes():
    there, here = Site(other), Site(first)
    for i in range(8):
        here.ch.exchange(f"x{i}", durable=True)
    here.set("federation-upstream", "up", uri=there.uri)
    here.federate("^x", 8)
    runner = nodes[here.shovel(src_uri=there.uri, src_queue="in", dest_uri=there.uri, dest_queue="out")["node"]]
    here = Site(next(node for node in nodes.values() if node is not runner), here.vhost)
    runner.kill()
    until(lambda: here.status(state="running")["node"] != runner.name)
    there.fill("in", numbers(10))
    eq(there.bodies("out", 10), numbers(10))
    here.links(8)
    runner.start()
    here.status(state="running", node=runner.name)
    here.links(8)
    until(lambda: there.consumers("in") == 1)


@check
def a_link_that_moves_goes_on_with_the_queue_of_a_former_cluster_name():
    there, here, cable = Site(other), Site(first), Cable(other.port)
    here.ch.exchange("x", "fanout", durable=True)
    here.set("federation-upstream", "up", uri=there.uri_at(cable.port), reconnect_delay=1)
    here.federate("^x$")
    runner = nodes[here.await_claims()[0]["node"]]
    here = Site(next(node for node in nodes.values() if node is not runner), here.vhost)
    here.ch.bind(here.queue("out"), "x")
    there.await_bindings("x", [""])
    with cable.unplugged():
        there.fill("", numbers(20), "x")
        here.broker.ctl("set_cluster_name", "renamed")
        runner.kill()
    here.expect_with_duplicates("out", numbers(20))
    until(lambda: there.names("queues") == [f"federation: x -> renamed:{here.vhost}:x"], "only the new queue")
    runner.start()


@check
def an_upstream_keeps_its_queue_from_a_link_on_another_node():
    there, here = Site(other), Site(first)
    here.set("federation-upstream", "up", uri=there.uri)
    exchanges = [here.ch.exchange(f"kept{i}", durable=True) for i in range(6)]
    here.set("federation-upstream", "keeper", uri=there.uri, resource_cleanup_mode="never")
    here.federate("^kept", 2 * len(exchanges))
    here.await_claims(2 * len(exchanges))
    here.api.delete(f"/policies/{here.vhost}/federate")
    vetoes = lambda: sum(node.log().count(b"resource-cleanup-mode never may use it") for node in nodes.values())
    until(lambda: vetoes() >= len(exchanges) or len(there.names("queues")) < len(exchanges), "the cleanups")
    eq(len(there.names("queues")), len(exchanges))


@check
def bridges_follow_the_leaders_of_replicated_queues():
    leader, there = rest[0], Site(other)
    home = Site(leader)
    for name in ("q", "in", "out"):
        home.queue(name, x_queue_type="quorum")
        home.fill(name, ["0"])  # confirmed, so a majority has the queue
    here = Site(first, home.vhost)
    here.set("federation-upstream", "up", uri=there.uri)
    here.federate("^q$")
    here.fill("in", numbers(1500))
    for name in "stu":  # so that some run on a node that stays
        here.shovel(name, src_uri=here.local, src_queue="in", dest_uri=here.local, dest_queue="out", prefetch_count=5)
    leader.kill()
    there.fill("q", numbers(10, 1500))
    missing = set(numbers(1510))
    for name in ("q", "out"):
        here.ch.consume(name, no_ack=True)
    while missing:
        missing.discard(here.ch.deliveries(1)[0].body.decode())
    leader.start()


@check
def all_stop_cleanly():
    eq([complaint for broker in (*nodes.values(), other) for complaint in broker.stop()], [])


main()
