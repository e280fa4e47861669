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
def quorum_status_names_a_replica_that_is_behind():
    def warnings():
        code, _, said = b.tool("quorum_status", "quorum", tool="rabbitmq-queues")
        eq(code, 0, said)
        return said

    a.declare("quorum", {"x-queue-type": "quorum"})
    until(lambda: warnings() == "", "all replicas in sync")
    c.kill()
    a.publish("quorum", b"not on c")
    until(lambda: f"the replica on {c.name} is not in sync" in warnings(), "the warning")
    assert b.name not in warnings()
    a.ctl("delete_queue", "quorum")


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
    # A mirror is in sync at once only if its queue is empty.
    for name in "mirrored.behind", "mirrored.whole":
        a.declare(name)
    a.publish("mirrored.behind", b"only on a")
    a.ctl("set_policy", "mirrored", "^mirrored", '{"ha-mode": "all"}')
    until(lambda: b.ctl("list_queues", "synchronised_slave_pids").count(b.name) == 1, "the mirror in sync")
    until(lambda: b.ctl("list_queues", "slave_pids").count(b.name) == 2, "both mirrors")
    a.kill()
    c.kill()
    refusal = b.ctl("forget_cluster_node", a.name, code=69)
    assert "no majority" in refusal, refusal
    assert "Confirmed messages that it has not received are then lost" in refusal, refusal
    code, _, warnings = b.tool("forget_cluster_node", c.name)
    eq(code, 0, warnings)
    for said in refusal, warnings:
        assert f"queue 'mirrored.behind' in vhost '/'. Resetting or forgetting {a.name} loses" in said, said
        assert "mirrored.whole" not in said, said
    eq(b.nodes(), ("b", "b"))
    declare(b, "alone")
    c.remove()
    eq(b.halt(), [])
    b.start()
    assert "alone" in queues(b)


main()
