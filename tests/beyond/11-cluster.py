# SPDX-License-Identifier: Apache-2.0
# The scenarios through another node: replicated queues fail over, the others wait for their node.
# timeout: 180
from beyond import *
from replicated import mirror, three_nodes

a, b, c = three_nodes(*OPTIONS)
mirror(a, "mirrored", sync_mode="automatic")
finish_quorum, finish_mirrored, finish_far = (begin(Site(kind, a, b)) for kind in ("quorum", "mirrored", "far"))


def await_leaders(*kinds):
    def are_served():
        rows = Api(b.http_port()).get("/queues?columns=name,messages")
        return all("messages" in row for row in rows if row["name"].startswith(kinds))

    until(are_served, "leaders", 30)


@check
def the_node_is_killed():
    kill(a)
    await_leaders("quorum", "mirrored")


finish_quorum()
finish_mirrored()


@check
def the_node_comes_back():
    a.start()
    await_leaders("far")


finish_far()


@check
def a_rewind_says_where_else_to_look():
    def lead(node):
        until(lambda: b.tool("transfer_leadership", "young", node.name, tool="rabbitmq-queues")[0] == 0, "the move", 30)

    def rewind():
        code, out, warnings = b.tool("rewind_queue", "young", "--from", "1h")
        eq(code, 0, warnings)
        return out, warnings

    b.declare("young", {"x-queue-type": "quorum", "x-history": "1h", "x-quorum-initial-group-size": 1})
    b.publish("young", b"once")
    with b.visit() as channel:
        channel.ack(channel.get("young", no_ack=False).delivery_tag)
    until(lambda: Api(b.http_port()).get("/queues/%2F/young").get("messages_history") == 1)
    eq(b.tool("add_member", "young", c.name, tool="rabbitmq-queues")[0], 0)
    lead(c)
    out, warnings = rewind()
    assert "0 messages done" in out and "transfer_leadership" in warnings, (out, warnings)
    lead(b)
    out, warnings = rewind()
    assert "1 messages done" in out and not warnings, (out, warnings)


@check
def the_nodes_stop():
    eq([node.stop() for node in (a, b, c)], [[], [], []])


main()
