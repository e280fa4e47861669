# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Annotations of `modified` survive kill -9, checkpoints and failovers.
import shutil

from amqp10_client import *
from broker import TokkiMQ
from cluster import Node, await_cluster
from harness import *

if not TOKKI:
    skip("needs brokers of its own")


def fill(node, count):
    s = session_at(node)
    # Without a delivery limit, returned messages would go behind the others.
    s.sender(address := s.queue("quorum", delivery_limit=100)).put(*[b"%d" % i for i in range(count)])
    s.peer.close()
    return address


def annotate(node, address, count, old, new):
    """The first messages have the annotations named `old`, and get `new`. Each has its body as the value."""
    s = session_at(node)
    link = s.receiver(address, count)
    for i, got in enumerate([link.get() for _ in range(count)]):
        eq({name: got.annotations.get("x-opt-" + name) for name in old}, {name: i for name in old})
        s.settle(got, "modified", failed=i % 2 == 1, annotations=symbols({"x-opt-" + new: int(got.data)}))
    link.detach()
    s.sender(address).put(b"what came before this is safe, too")
    s.peer.close()


@check
def restarts():
    with TokkiMQ() as broker:
        address, names = fill(broker, 300), "abcde"
        for i, stop in enumerate([broker.kill, broker.halt, broker.kill, broker.halt]):
            annotate(broker, address, 300, names[:i], names[i])
            assert not stop()
            broker.start()
        annotate(broker, address, 300, "abcd", "e")


@check
def the_neighbours_of_a_settled_message_keep_theirs():
    with TokkiMQ() as broker:
        annotate(broker, address := fill(broker, 3), 3, "", "a")
        link = (s := session_at(broker)).receiver(address, 3)
        s.settle([link.get() for _ in range(3)][1])
        s.sender(address).put(b"the settle is safe, too")
        broker.kill()
        broker.start()
        link = session_at(broker).receiver(address, 2)
        eq([link.get().annotations["x-opt-a"] for _ in range(2)], [0, 2])


def failovers():
    a, b, c = nodes = [Node(name) for name in "abc"]
    b.join(a)
    await_cluster([a, b])
    annotate(b, address := fill(a, 10), 10, "", "a")
    c.join(a)
    await_cluster(nodes)
    eq(a.tool("add_member", name_of(address), c.name, "--membership", "voter", tool="rabbitmq-queues")[0], 0)
    annotate(a, address, 10, "a", "b")
    a.kill()
    annotate(c, address, 10, "ab", "c")
    for node in a, b:  # only the member that came late is left
        eq(c.tool("delete_member", name_of(address), node.name, tool="rabbitmq-queues")[0], 0)
    annotate(c, address, 10, "abc", "d")
    eq(b.halt() + c.halt(), [])


if shutil.which("etcd"):
    check(failovers)
else:
    leave_out("failovers need etcd")
main()
