# SPDX-License-Identifier: Apache-2.0
# A node that replaces another from its backup gets the backlog of its federated exchanges, whatever its own name is.
# timeout: 120
import os
import shutil
import tempfile
import time

import links
from backups import back_up, ctl
from cluster import Node
from harness import TOKKI, check, eq, main, skip, until
from management import Api
from standby import Site, Standby

if not TOKKI:
    skip("RabbitMQ has no such backup")

upstream = links.start_ours()


def cluster_name(node):
    return Api(node.http_port()).get("/cluster-name")["name"]


def enable_federation(node):
    with open(node.plugins, "w") as file:
        file.write("[rabbitmq_management,rabbitmq_federation,rabbitmq_federation_management].")
    return node


def federate(node):
    """Returns the sites of the upstream and of `node`."""
    up, down = links.Site(upstream), links.Site(node)
    down.ch.bind(down.queue("out"), down.ch.exchange("x", "fanout", durable=True))
    down.set("federation-upstream", "up", uri=up.uri)
    down.federate("^x$")
    up.await_bindings("x", [""])
    return up, down


def check_backlog_arrives(up, down, successor):
    eq(links.Site(successor, down.vhost).bodies("out", 2), ["first", "second"])
    eq(len(up.names("queues")), 1)


def await_own_claim(copy, vhost):
    site = links.Site(copy, vhost)
    (link,) = site.links(1)
    until(lambda: (site.claim(link) or {}).get("cluster") == cluster_name(copy), "the copy's own claim")


@check
def a_restore_under_another_node_name():
    with Node("old") as old, Node("new", starts=False) as new, Node("plain", starts=False) as plain:
        path = os.path.join(old.directory, "backup")
        back_up(old, path)
        ctl(plain.data, "restore", path)
        plain.start()
        eq(cluster_name(plain), plain.name)

        up, down = federate(old)
        back_up(old, path)
        old.halt()
        up.fill("", ["first", "second"], "x")
        ctl(new.data, "restore", path)
        new.start()
        check_backlog_arrives(up, down, new)

        new.halt()
        new.configure("cluster_name = chosen")
        new.start()
        eq(cluster_name(new), "chosen")


@check
def a_renamed_copy_leaves_the_backlog_to_its_original():
    with Node("old") as old, Node("old", starts=False) as restored, Node("clone", starts=False) as clone:
        up, down = federate(old)
        down.await_claims()
        back_up(old, path := os.path.join(old.directory, "backup"))
        old.halt()
        up.fill("", ["first", "second"], "x")
        ctl(restored.data, "restore", path)
        restored.configure("cluster_name = restored")
        shutil.copytree(old.data, clone.data, dirs_exist_ok=True)
        for copy in restored, clone:
            copy.start()
            await_own_claim(copy, down.vhost)
            copy.halt()
        old.start()
        eq(links.Site(old, down.vhost).bodies("out", 2), ["first", "second"])


@check
def a_copy_that_ends_its_link_leaves_the_queue_to_its_original():
    with Node("old") as old, Node("old", starts=False) as restored, Node("clone", starts=False) as clone:
        up, down = federate(old)
        (queue,) = up.names("queues")
        back_up(old, path := os.path.join(old.directory, "backup"))
        old.halt()
        ctl(restored.data, "restore", path)
        shutil.copytree(old.data, clone.data, dirs_exist_ok=True)
        clone.configure(f"cluster_name = {old.name}")
        for copy in restored, clone:
            copy.start()
            site = links.Site(copy, down.vhost)
            site.links(1)
            site.api.delete(f"/policies/{site.vhost}/federate")
            until(lambda: b"with the same name has used it" in copy.log() or not up.names("queues"), "the cleanup")
            eq(up.names("queues"), [queue])
            copy.halt()


@check
def a_promoted_standby():
    with tempfile.TemporaryDirectory() as place:
        old = enable_federation(Site(place=place, starts=False))
        old.start()
        with old, enable_federation(Standby(place, starts=False)) as standby:
            up, down = federate(old)
            moment = time.time()
            back_up(old, place)
            old.halt()
            up.fill("", ["first", "second"], "x")
            standby.start()
            standby.await_newer(moment)
            standby.ctl("promote")
            check_backlog_arrives(up, down, standby)


@check
def a_renamed_standby_leaves_the_backlog_to_its_original():
    with tempfile.TemporaryDirectory() as place:
        old = enable_federation(Site("a", place=place, starts=False))
        old.start()
        with old, enable_federation(Standby(place, "a", starts=False)) as standby:
            up, down = federate(old)
            down.await_claims()
            (queue,) = up.names("queues")
            moment = time.time()
            back_up(old, place)
            old.halt()
            up.fill("", ["first", "second"], "x")
            with open(f"{standby.directory}/rabbitmq.conf", "a") as file:
                print("cluster_name = promoted", file=file)
            standby.start()
            standby.await_newer(moment)
            standby.ctl("promote")
            await_own_claim(standby, down.vhost)
            eq(cluster_name(standby), "promoted")
            eq(up.ch.rpc("queue.declare", queue=queue, passive=True).message_count, 2)


main()
