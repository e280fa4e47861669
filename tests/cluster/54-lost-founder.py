# SPDX-License-Identifier: Apache-2.0
# A quorum queue or stream serves without the node that it was declared on, even if that node never learnt of it.
# timeout: 180
from harness import check, eq, main, until
from replicated import QUORUM, Api, await_all_in_sync, bodies, empty, in_sync, numbers, send, three_nodes

BALANCED = {"x-queue-leader-locator": "balanced"}
a, b, c = three_nodes("--management-port=0")


def declare_on_frozen(node, queues):
    """Only `node` leads no queue, so the locator chooses it before the others notice that it is frozen."""
    for other in (a, b):
        for i in range(len(queues) * 4):
            other.declare(f"ballast-{other.name[0]}-{i}")
    channels = {name: a.connect().channel() for name in queues}
    node.freeze()
    for name, arguments in queues.items():
        channels[name].send("queue.declare", queue=name, durable=True, arguments={**arguments, **BALANCED})
    until(lambda: set(queues) <= set(b.queues()), "the declarations")


@check
def the_other_nodes_found_its_group():
    declare_on_frozen(c, {"orders": QUORUM, "events": {"x-queue-type": "stream"}})
    c.kill()
    for name in ("orders", "events"):
        send(b, name, numbers(0, 20))
        eq(in_sync(a, name), "ab")
    c.start()
    await_all_in_sync(c, "orders", "events")
    eq(bodies(empty(c, "orders")), numbers(0, 20))


@check
def a_node_that_was_only_frozen_follows():
    declare_on_frozen(c, {"late": QUORUM})
    send(b, "late", numbers(0, 20))
    c.thaw()
    await_all_in_sync(c, "late")
    a.kill()
    send(c, "late", numbers(20, 40))
    eq(bodies(empty(c, "late")), numbers(0, 40))
    a.start()


@check
def a_queue_with_one_member_waits_for_its_node():
    declare_on_frozen(c, {"single": {**QUORUM, "x-quorum-initial-group-size": 1}, "triple": QUORUM})
    c.kill()
    send(b, "triple", [b"served"])
    eq(Api(b.http_port()).get("/queues/%2F/single")["state"], "down")
    c.start()
    send(b, "single", [b"late"])
    eq(in_sync(a, "single"), "c")


main()
