# SPDX-License-Identifier: Apache-2.0
# The scenarios on queues that leave memory. One start replays the log, the next reads a checkpoint.
from beyond import *
from cluster import Node

node = Node("a", options=["--shards=2", *OPTIONS])
finish = begin(Site("paged", node, node))


@check
def the_node_is_killed():
    kill(node)
    node.start()
    eq(node.halt(), [])
    node.start()


finish()


@check
def the_node_stops():
    eq(node.stop(), [])


main()
