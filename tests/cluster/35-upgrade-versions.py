# SPDX-License-Identifier: Apache-2.0
# What a cluster knows about the versions of its nodes during and after an upgrade from 0.7.0. timeout: 300
import os
import subprocess

from cluster import Node
from harness import check, eq, main, skip, until
from replicated import QUORUM, shows

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if "0.7." not in subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout:
    skip("needs a build of 0.7")
a, b, c, stranger = (Node(name, binary=OLD) for name in "abcs")
STREAM = {"x-queue-type": "stream"}
a.declare("stored", QUORUM)
a.publish("stored", b"1")


def upgrade(node):
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()


@check
def an_old_node_joins_while_another_old_one_remains():
    b.join(a)
    upgrade(a)
    c.join(a)
    until(lambda: a.nodes() == ("abc", "abc"), "three running nodes")


@check
def older_features_stay_usable_while_an_old_node_is_down():
    eq(c.halt(), [])
    upgrade(a)
    a.declare("events", STREAM)


@check
def nothing_of_rabbitmq_4_is_declared_while_an_old_node_remains():
    a.configure("tokkimq.compatibility = 4.2")
    upgrade(a)
    a.declare("plain", QUORUM)
    shows(a, "plain", compatibility="3.13")
    with a.visit() as channel:
        text = "exchange type 'x-jms-topic' needs TokkiMQ 0.8.0 or later on all nodes of the cluster"
        channel.refused(406, f"PRECONDITION_FAILED - {text}", "exchange.declare", exchange="jms", type="x-jms-topic")


@check
def an_upgraded_cluster_refuses_an_old_node_also_after_a_restart_without_one_node():
    upgrade(b)
    c.binary = os.environ["TOKKI_BIN"]
    c.start()
    for node in (a, b, c):
        node.kill()
    a.start(wait=False)
    b.start()
    a.wait_ready()
    stranger.ctl("stop_app")
    code, _, error = stranger.tool("join_cluster", a.name)
    assert code != 0 and "older than 0.10.0" in error and "upgrade it before it joins" in error, error
    eq(a.nodes()[0], "abc")


@check
def a_queue_of_the_old_version_has_not_grown():
    shows(b, "stored", members="a")


main()
