# SPDX-License-Identifier: Apache-2.0
# Two nodes lose their link, and the third reaches both: replicated queues serve on all three. timeout: 120
from harness import check, eq, main, until
from hosts import Network
from replicated import QUORUM, bodies, empty, mirror, send

network = Network()
a, b, c = hosts = network.cluster("abc")


def count_in_sync(host, queue):
    return sum(row["synchronised"] for row in host.api.get(f"/queues/%2F/{queue}/replicas"))


@check
def the_leaders_move_to_the_node_that_reaches_both():
    mirror(a, "mirrored", sync_mode="automatic")
    queues = {"quorum": (a, QUORUM), "mirrored": (c, {})}
    for name, (host, arguments) in queues.items():
        host.declare(name, arguments)
        until(lambda: count_in_sync(host, name) == 3, "three replicas")
    network.cut([a], [c])
    for name in queues:
        for host in hosts:
            send(host, name, [host.name.encode()])
        until(lambda: b.api.get(f"/queues/%2F/{name}")["node"] == b.name, "the leader on b")
        eq(set(bodies(empty(a, name))), {host.name.encode() for host in hosts})


main()
