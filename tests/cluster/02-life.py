# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Nodes of a cluster stop, start, crash and get lost, and what is declared stays.
from cluster import Node
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b, c = Node("a"), Node("b"), Node("c")


def declare(node, name):
    connection = connect(port=node.port)
    connection.channel().queue(name, durable=True, exclusive=False)
    connection.end()


def queues(node):
    return sorted(node.ctl("-s", "list_queues", "name").split())


@check
def a_queue_is_everywhere():
    b.join(a)
    c.join(a)
    declare(a, "on-a")
    declare(b, "on-b")
    for node in a, b, c:
        eq(queues(node), ["on-a", "on-b"])


@check
def down_to_the_last_one_and_up_again():
    eq(a.halt(), [])
    eq(b.nodes(), ("abc", "bc"))
    eq(c.halt(), [])
    declare(b, "of-the-last")
    eq(b.halt(), [])
    b.start()
    a.start()
    c.start()
    eq(c.nodes(), ("abc", "abc"))
    assert "of-the-last" in queues(a), queues(a)


@check
def who_is_first_waits():
    for node in c, b, a:
        eq(node.halt(), [])
    b.start(wait=False)
    a.start()
    b.wait_ready()
    c.start()
    eq(b.nodes(), ("abc", "abc"))


@check
def a_crash():
    c.kill()
    eq(a.nodes(), ("abc", "ab"))
    declare(b, "during-the-crash")
    c.start()
    assert "during-the-crash" in queues(c)


@check
def who_lost_his_disk_joins_under_his_old_name():
    c.wipe()
    c.start()
    eq(c.nodes(), ("c", "c"))
    c.join(a)
    eq(c.nodes(), ("abc", "abc"))
    assert "during-the-crash" in queues(c)


@check
def the_survivor_goes_on_alone_when_the_others_are_forgotten():
    a.kill()
    c.kill()
    assert "no majority" in b.ctl("forget_cluster_node", a.name, code=69)
    b.ctl("forget_cluster_node", c.name)
    eq(b.nodes(), ("b", "b"))
    declare(b, "alone")
    c.remove()
    eq(b.halt(), [])
    b.start()
    assert "alone" in queues(b)


main()
