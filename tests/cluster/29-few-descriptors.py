# SPDX-License-Identifier: Apache-2.0
# A node whose clients have taken all descriptors still lets in other nodes and their etcd. timeout: 120
from cluster import Node
from harness import check, eq, main, until
from scarce import LOW_LIMIT, crowd


@check
def a_node_comes_back_to_one_that_is_full():
    full, other = Node("a", wrapper=LOW_LIMIT), Node("b")
    other.join(full)
    ch = full.connect().channel()
    ch.rpc("confirm.select")
    with crowd(full, full.port, full.far_port):
        other.power_off()
        other.start()
        other.declare("q", {"x-queue-type": "quorum"})  # This needs both members of etcd.
        ch.publish("", "q", "from the full node", {"delivery_mode": 2})
        ch.confirms(1)
        eq(other.take("q"), b"from the full node")
        until(lambda: full.nodes() == ("ab", "ab"), "both nodes run")


main()
