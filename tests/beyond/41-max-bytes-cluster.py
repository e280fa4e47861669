# SPDX-License-Identifier: Apache-2.0
# max-bytes holds on each node. A vhost that is full on one node is blocked on all, and its replicas go on.
import amqp10_client
from cluster import Node
from harness import check, eq, main, until
from tenants import KIB, Tenant, fill, offer, resume

home, other = (Node(letter, options=["--shards=2"]) for letter in "ab")
other.join(home)


def await_blocked(tenant, node):
    """The other node's word takes a moment."""
    channel = tenant.channel(node=node)
    until(lambda: offer(channel, "", "nowhere", b"") == "blocked", "the block")
    return channel


@check
def publishers_of_other_nodes_are_blocked():
    tenant, neighbour = Tenant(other), Tenant(other, None)
    publisher, queue = tenant.channel(), tenant.queue(node=home)
    confirmed = fill(publisher, "", queue)
    eq([tenant.usage(node)["limit_reached"] for node in (home, other)], [True, False])
    eq(tenant.usage(other)["bytes"], 0)
    eq(offer(neighbour.channel(), "", neighbour.queue(node=home), b"goes on"), "ack")
    consumer = tenant.channel(None)
    consumer.consume(queue, no_ack=True)
    consumer.deliveries(confirmed + 1)
    resume(publisher)


@check
def an_amqp10_worker_drains_the_queue_that_fills_another_node():
    tenant = Tenant(other)
    publisher, jobs, results = tenant.channel(), tenant.queue(node=home), tenant.queue({"x-queue-type": "quorum"})
    session = amqp10_client.session_at(other, hostname=f"vhost:{tenant.name}")
    link = session.sender(f"/queues/{results}")
    confirmed = fill(publisher, "", jobs)
    link.wait("flow", credit=0)
    link.transfer(bytes(100 * KIB), settled=True)
    link.put(bytes(100 * KIB))
    receiver = session.receiver(f"/queues/{jobs}", confirmed)
    for _ in range(confirmed):
        session.settle(receiver.get())
    resume(publisher)
    eq(publisher.count(results), 2)


@check
def replicas_count_and_go_on():
    tenant = Tenant(home)
    publisher = tenant.channel()
    queues = [tenant.queue({"x-queue-type": kind}) for kind in ("quorum", "stream")]
    for queue in queues:
        eq(offer(publisher, "", queue, bytes(100 * KIB)), "ack")
    until(lambda: min(tenant.usage(other)[kind] for kind in ("queues", "streams")) > 100 * KIB, "the replicas")
    classic = tenant.queue()
    fill(publisher, "", classic)
    policy = {"pattern": classic, "definition": {"ha-mode": "all", "ha-sync-mode": "automatic"}}
    tenant.api.put(f"/policies/{tenant.name}/mirror", policy)
    tenant.await_usage(other, bytes=tenant.usage(home)["bytes"], limit_reached=True)
    tenant.channel(None).drain(classic)
    resume(publisher)
    until(lambda: tenant.usage(other)["bytes"] < 300 * KIB, "the replica's bytes to go")


@check
def a_node_that_starts_learns_of_it_and_one_that_is_gone_blocks_nobody():
    tenant = Tenant(other)
    fill(tenant.channel(), "", tenant.queue(node=home))
    eq(other.halt(), [])
    other.start()
    publisher = await_blocked(tenant, other)
    home.kill()
    resume(publisher)


main()
