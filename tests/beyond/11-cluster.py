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
def the_nodes_stop():
    eq([node.stop() for node in (a, b, c)], [[], [], []])


main()
