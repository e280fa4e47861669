# SPDX-License-Identifier: Apache-2.0
# The scenarios through another node: replicated queues fail over, the others wait for their node.
# timeout: 180
from beyond import *
from replicated import QUORUM, fill, in_sync, mirror, three_nodes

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


def lead(queue, node):
    until(lambda: b.tool("transfer_leadership", queue, node.name, tool="rabbitmq-queues")[0] == 0, "the move", 30)


def rewind(queue, *words):
    """Returns the number of messages, and the warnings."""
    b.declare("rewound")
    code, out, warnings = b.tool("rewind_queue", queue, "--destination", "rewound", *(words or ("--from", "1h")))
    eq(code, 0, warnings)
    return int(re.findall(r"(\d+) messages done", out)[-1]), warnings


def work_off(queue, count, published=0):
    fill(b, queue, numbers(0, published))
    with b.visit() as channel:
        channel.rpc("tx.select")
        for _ in range(count):
            channel.ack(channel.get(queue, no_ack=False).delivery_tag)
        channel.rpc("tx.commit")


@check
def a_rewind_says_where_else_to_look():
    b.declare("young", {**QUORUM, "x-history": "1h", "x-quorum-initial-group-size": 1})
    work_off("young", 1, published=1)
    eq(b.tool("add_member", "young", c.name, tool="rabbitmq-queues")[0], 0)
    lead("young", c)
    work_off("young", 2, published=2)
    count, warnings = rewind("young")
    assert count == 2 and "lacks 1 message" in warnings and b.name in warnings and "transfer_leadership" in warnings, warnings
    lead("young", b)
    eq(rewind("young"), (3, ""))
    lead("young", c)
    eq(b.tool("delete_member", "young", b.name, tool="rabbitmq-queues")[0], 0)
    assert "went with the removed" in rewind("young")[1]


@check
def only_a_rewind_of_what_its_leader_has_missed_warns():
    def await_replicas(queue):
        until(lambda: in_sync(b, queue) == ("bc" if queue == "missed" else "abc"), f"the replicas of {queue}")

    mirror(b, "missed", mode="nodes", params=[b.name, c.name], sync_mode="automatic")
    for queue, arguments in ("missed", {"x-max-priority": 2}), ("quiet", QUORUM), ("kept", QUORUM):
        b.declare(queue, {**arguments, "x-history": "1h"})
        await_replicas(queue)
        work_off(queue, 2, published=4)
    with b.visit() as channel:  # The history of this queue has a gap on all replicas.
        channel.send("basic.reject", delivery_tag=channel.get("quiet", no_ack=False).delivery_tag, requeue=False)
    work_off("quiet", 1)
    eq(c.halt(), [])
    work_off("missed", 5, published=3)
    eq(rewind("kept"), (2, ""), "a leader that has missed nothing needs no other node")
    c.start()
    for queue in "missed", "quiet":
        await_replicas(queue)
        lead(queue, c)
    eq(rewind("quiet"), (3, ""))
    eq(rewind("missed", "--from", "50m", "--to", "40m"), (0, ""))
    count, warnings = rewind("missed")
    assert count == 2 and "lacks 5 message" in warnings, (count, warnings)
    api = Api(a.http_port())
    job = api.post("/queues/%2F/missed/rewind", {"from": 0, "destination": "rewound"}, 201)
    until(lambda: "lacks 5 message" in api.get(f"/jobs/{job['id']}")["warning"], "the warning in the API")
    eq(b.halt(), [])
    code, _, warnings = c.tool("rewind_queue", "missed", "--from", "1h")
    assert "may be incomplete" in warnings and b.name in warnings, (code, warnings)
    b.start()


@check
def the_nodes_stop():
    eq([node.stop() for node in (a, b, c)], [[], [], []])


main()
