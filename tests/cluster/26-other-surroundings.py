# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# Nodes come back with other distribution ports or another cookie: they find each other, or say what keeps them apart.
import glob
import os

from broker import free_port
from cluster import Node
from harness import check, eq, main, until
from replicated import QUORUM, await_all_in_sync, bodies, empty, fill, numbers

os.environ.update(ERL_EPMD_PORT=str(free_port()), TOKKI_PORT_MAPPER="true")


def start_afar(node):
    """Removes the note by which the others would find it on this machine without a port."""
    node.start()
    for place in "/run/tokkimq", "/run/user/*/tokkimq", "/tmp/tokkimq-[0-9]*":
        for note in glob.glob(f"{place}/{node.name}"):
            os.unlink(note)


def start_together(*nodes):
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        until(lambda node=node: b"startup complete" in node.log()[node.log_begin :], "the start", 120)


a, b, c = nodes = [Node(letter, starts=False) for letter in "abc"]
for node in nodes:
    node.name = node.name.replace("localhost", "127.0.0.1")
    node.start()
b.join(a)
c.join(a)
a.declare("q", QUORUM)
await_all_in_sync(a, "q")


@check
def all_ports_change_during_a_stop_of_the_cluster():
    fill(a, "q", numbers(0, 10))
    for node in nodes:
        eq(node.halt(), [])
        node.far_port = free_port()
    start_afar(c)
    start_together(a, b)
    await_all_in_sync(a, "q")
    eq(bodies(empty(b, "q")), numbers(0, 10))


@check
def both_others_change_their_ports_while_a_voter_is_down():
    eq(a.halt(), [])
    for node in b, c:
        eq(node.halt(), [])
        node.far_port = free_port()
        start_together(node)
    start_together(a)
    await_all_in_sync(a, "q")


@check
def after_a_crash_of_all_the_log_asks_for_the_former_ports():
    ports = [node.far_port for node in nodes]
    for node in nodes:
        node.power_off()
    for node in nodes:
        node.far_port = free_port()
        node.start(wait=False)
    a.await_log(f"change the ports one node at a time port={a.far_port} former_port={ports[0]}")
    for node, port in zip(nodes, ports, strict=True):
        node.power_off()
        node.far_port = port
    start_together(*nodes)
    await_all_in_sync(a, "q")


@check
def the_log_names_another_cookie():
    eq(a.halt(), [])
    a.wrapper = ["RABBITMQ_ERLANG_COOKIE=the cookie of another cluster"]
    a.start(wait=False)
    a.await_log("cannot rejoin its cluster, because the Erlang cookie does not match")


main()
