# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A join that cannot work says why, and leaves the node, its cluster and the other cluster as they were.
from harness import check, eq, main
from hosts import Host, Network

network = Network()
a, b = (Host(letter, options=["--shards", "1"]) for letter in "ab")
OTHER_COOKIE = "RABBITMQ_ERLANG_COOKIE=the cookie of another cluster"


def refusal(node, other):
    """Tries the join, and checks that the node keeps its queue and both keep their lists of nodes."""
    before = node.nodes(), other.nodes()
    node.ctl("stop_app")
    text = node.ctl("join_cluster", other.name, code=69)
    node.ctl("start_app")
    eq((node.nodes(), other.nodes()), before)
    assert "kept" in node.queues()
    return text


@check
def another_cookie_on_the_same_machine():
    b.declare("kept")
    other = Host("c", options=["--shards", "1"], starts=False)
    other.name, other.port, other.far_port = "hare@b", 5673, 25673
    other.on_host, other.address, other.wrapper = b.on_host, b.address, [*b.on_host, "env", OTHER_COOKIE]
    other.start()
    assert "the Erlang cookie does not match" in refusal(b, other)
    assert b"begins a cluster" not in other.log()
    eq(other.stop(), [])


@check
def another_cookie_on_another_machine():
    other = Host("d", options=["--shards", "1"], starts=False)
    other.wrapper.append(OTHER_COOKIE)
    other.start()
    assert "the Erlang cookie does not match" in refusal(b, other)
    eq(other.stop(), [])


@check
def a_name_that_leads_the_others_elsewhere():
    node = Host("e", options=["--shards", "1"], starts=False)
    node.name = "rabbit@localhost"
    node.start()
    node.declare("kept")
    text = refusal(node, a)
    assert f"node {a.name} cannot connect to node {node.name} at localhost" in text, text
    eq(node.stop(), [])


@check
def a_single_node_that_cannot_be_reached_stays_single():
    """The tools find it on this machine although its name does not resolve. A cluster of one would need that name."""
    other = Host("g", options=["--shards", "1"], starts=False)
    other.name, other.port, other.far_port = "hare@unknown", 5673, 25673
    other.on_host, other.address, other.wrapper = b.on_host, b.address, [*b.on_host, "env"]
    other.start()
    text = refusal(b, other)
    assert f"node {b.name} cannot connect to node {other.name} at unknown" in text, text
    eq(other.halt(), [])
    other.name = "hare@renamed"
    other.start()
    eq(other.stop(), [])


@check
def a_member_that_is_refused_stays_in_its_cluster():
    b.join(a)
    b.declare("kept")
    witness = Host("f", options=["--shards", "1", "--witness"])
    assert "it is a witness" in refusal(b, witness)
    eq(witness.stop(), [])


main()
