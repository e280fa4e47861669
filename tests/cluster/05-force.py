# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Nodes that stopped last are gone: another one begins again without them, and who comes back later follows.
from cluster import Node
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b, c = Node("a"), Node("b"), Node("c")


def declare(node, name):
    connection = connect(port=node.port)
    channel = connection.channel()
    channel.queue(name, durable=True, exclusive=False)
    connection.end()


def queues(node):
    return sorted(node.ctl("-s", "list_queues", "name").split())


@check
def force_boot():
    b.join(a)
    c.join(a)
    declare(b, "on-b")
    declare(c, "on-c")
    eq(c.halt(), [])
    b.ctl("stop_app")
    eq(a.halt(), [])
    eq(b.ctl("force_boot"), "")
    b.ctl("start_app")
    eq(b.nodes(), ("abc", "b"))
    assert "on-b" in queues(b)
    declare(b, "later")


@check
def the_others_come_back():
    c.start()
    eq(c.nodes(), ("abc", "bc"))
    a.start()  # it had stopped last, and has data of its own
    for node in a, b, c:
        eq(node.nodes(), ("abc", "abc"))
        eq(queues(node), ["later", "on-b", "on-c"])


@check
def forgotten_offline():
    eq(c.halt(), [])
    assert "target node to be stopped" in b.ctl("forget_cluster_node", "--offline", a.name, code=64)
    eq(b.halt(), [])
    a.kill()
    place = "--data-dir", b.data
    assert "not in the cluster" in b.ctl(*place, "forget_cluster_node", "--offline", "nobody@localhost", code=69)
    code, out, error = b.tool(*place, "forget_cluster_node", "--offline", a.name)
    eq((code, out), (0, f"Removing node {a.name} from the cluster\n"))
    assert f"delayed messages that only {a.name} stores" in error, error
    b.start()
    eq(b.nodes(), ("bc", "b"))
    c.start()
    eq(c.nodes(), ("bc", "bc"))
    for node in b, c:
        eq(node.halt(), [])


main()
