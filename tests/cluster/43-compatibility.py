# SPDX-License-Identifier: Apache-2.0
# A compatibility level takes effect when all nodes have it, and every replica of a queue follows the queue's level.
# timeout: 120
from cluster import Node
from harness import check, eq, main, until
from management import Api
from replicated import QUORUM, bodies, empty, fill, numbers, shows, tool
from wire import connect

a, b, c = nodes = [Node(name, options=["--shards=2"], starts=False) for name in "abc"]
for node in nodes:
    node.configure(f"tokkimq.compatibility = {'3.13' if node is c else '4.2'}")
    node.start()
b.join(a)
c.join(a)


def await_level(level, *running):
    for node in running:
        until(lambda: Api(node.http_port()).get("/overview?columns=compatibility")["compatibility"] == level, level)


def declare_and_fill(queue):
    a.declare(queue, QUORUM)
    shows(a, queue, online="abc")
    fill(a, queue, [b"normal"], {"priority": 0})
    fill(a, queue, [b"high"], {"priority": 9})


@check
def one_node_with_the_lower_level_decides_also_while_it_is_down():
    await_level("3.13", a, b, c)
    a.await_log(f"configured=4.2 level=3.13 node='{c.name}'")
    declare_and_fill("old")
    eq(c.halt(), [])
    b.declare("without-c", QUORUM)
    shows(b, "without-c", compatibility="3.13")


@check
def the_level_takes_effect_with_the_last_node():
    c.configure("tokkimq.compatibility = 4.2")
    c.start()
    await_level("4.2", a, b, c)
    declare_and_fill("new")


@check
def a_direct_reply_through_another_node_stays_in_its_vhost():
    Api(b.http_port()).put("/vhosts/other")
    b.declare("asked")
    with a.visit() as asker, b.visit() as server:
        asker.consume("amq.rabbitmq.reply-to", no_ack=True)
        asker.publish("", "asked", "question", {"reply_to": "amq.rabbitmq.reply-to"})
        address = until(lambda: server.get("asked")).props["reply_to"]
        stranger = connect(port=b.port, vhost="other").channel()
        stranger.publish("", address, "foreign")
        missing = f"NOT_FOUND - no queue '{address}' in vhost 'other'"
        stranger.refused(404, missing, "queue.declare", queue=address, passive=True)
        stranger.c.close()
        server.publish("", address, "own")
        eq(asker.delivery().body, b"own")


@check
def a_replica_that_catches_up_learns_which_message_is_older():
    a.declare("aged", QUORUM)
    shows(a, "aged", online="abc")
    eq(b.halt(), [])
    fill(a, "aged", numbers(0, 6), {"priority": 9})
    fill(a, "aged", numbers(6, 9), {"priority": 0})
    b.start()
    shows(a, "aged", online="abc")
    tool(a, "queues", "delete_member", "aged", c.name)
    tool(a, "queues", "delete_member", "aged", a.name)
    shows(b, "aged", on="b")
    eq(bodies(empty(b, "aged")), numbers(0, 9))


@check
def the_next_leader_keeps_order_and_limit():
    for queue in "old", "new":
        shows(a, queue, online="abc")
    a.kill()
    for queue, limit, order in ("old", "unlimited", [b"normal", b"high"]), ("new", 20, [b"high", b"normal"]):
        until(lambda: Api(b.http_port()).get(f"/queues/%2F/{queue}").get("delivery_limit") == limit, queue, 60)
        eq(bodies(empty(b, queue)), order)


@check
def all_stop_cleanly():
    eq(b.stop() + c.stop(), [])


main()
