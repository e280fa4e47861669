# SPDX-License-Identifier: Apache-2.0
# During an upgrade, a node of 0.11 must understand the shovel offsets that an upgraded node exports. timeout: 180
import os
import subprocess

from cluster import Node
from harness import check, eq, main, skip, until
from links import Site

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if "0.11." not in subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout:
    skip("needs a build of 0.11")
new, old = (Node(name, options=["--shards=1", "--management-port=0"], binary=OLD) for name in "ab")


def upgrade(node):
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()
    until(lambda: new.nodes() == old.nodes() == ("ab", "ab"), "both nodes")


@check
def an_old_node_imports_the_offset_from_an_upgraded_one():
    old.join(new)
    upgrade(new)
    site = Site(new)
    definitions, offsets = f"/definitions/{site.vhost}", f"/parameters/shovel-offset/{site.vhost}"
    site.fill(site.queue("in", x_queue_type="stream"), ["a"])
    site.shovel(src_uri=site.local, src_queue="in", dest_uri=site.local, dest_queue=site.queue("out"),
                src_consumer_args={"x-stream-offset": "first"})
    eq(site.bodies("out", 1), ["a"])
    until(lambda: [row["value"]["offset"] for row in site.api.get(offsets)] == [1], "the stored offset")
    export = site.api.get(definitions)
    site.delete_shovel()
    until(lambda: not site.api.get(offsets), "no offset")
    site.fill("in", ["b"])
    Site(old, site.vhost).api.post(definitions, export)
    eq(site.bodies("out", 1), ["b"])
    upgrade(old)
    until(lambda: ["stream_offset" in row for row in site.api.get(definitions)["parameters"]] == [True], "the new form")


main()
