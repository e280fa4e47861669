# SPDX-License-Identifier: Apache-2.0
# Shovels with keys that 0.11 lacks, such as those of a migration, run on upgraded nodes. timeout: 240
import concurrent.futures
import os
import subprocess

import streams
from cluster import Node, await_cluster
from harness import check, eq, main, skip, until
from links import Site, keys
from moving import Move, named, start_with_plugins

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if "0.11." not in subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout:
    skip("needs a build of 0.11")
# A hash of its name places a shovel, so some of these would be placed on an old node.
NAMES = [f"q{n}" for n in range(8)]
new, old, last = nodes = [Node(name, options=["--shards=2", "--management-port=0"], binary=OLD) for name in "abc"]
remote = start_with_plugins()


def upgrade(node):
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()
    await_cluster(nodes)


def await_shovels(site, allowed):
    def each_runs_once():
        rows = site.api.get(f"/shovels/{site.vhost}")
        states = [(row["name"], row["state"], row["node"] in allowed) for row in rows]
        return states == [(name, "running", True) for name in NAMES]

    until(each_runs_once, "one running instance of each shovel")


old.join(new)
last.join(new)
begun = Move("import-from", new, remote)
for stream in NAMES:
    begun.old.queue(stream, x_queue_type="stream")
begun.run("--follow")
upgrade(new)


@check
def a_shovel_with_a_consumer_name_runs_on_the_upgraded_node():
    site = Site(new, "named")
    for name in NAMES:
        site.fill(site.queue(name), [name])
        site.shovel(name, src_uri=site.local, src_queue=name, src_consumer_name="reader",
                    dest_uri=site.local, dest_queue=site.queue("out"))
    eq(sorted(site.bodies("out", len(NAMES))), NAMES)
    await_shovels(site, [new.name])


@check
def a_shovel_with_an_offset_over_amqp10_runs_on_the_upgraded_node():
    site, source = Site(new), Site(remote)
    source.fill(source.queue("in", x_queue_type="stream"), ["a"])
    uri = f"amqp://guest:guest@127.0.0.1:{remote.port}?hostname=vhost:{source.vhost}"
    for name in NAMES:
        site.shovel(name, src_protocol="amqp10", src_uri=uri, src_address="/queues/in",
                    src_consumer_args={"x-stream-offset": "first"}, dest_uri=site.local, dest_queue=site.queue("out"))
    eq(site.bodies("out", len(NAMES)), ["a"] * len(NAMES))
    await_shovels(site, [new.name])
    site.api.delete(f"/vhosts/{site.vhost}")


@check
def a_shovel_with_a_long_address_runs_on_the_upgraded_node():
    site, source = Site(new), Site(remote)
    source.fill(source.queue("가" * 28), ["a"])
    uri = f"amqp://guest:guest@127.0.0.1:{remote.port}?hostname=vhost:{source.vhost}"
    for name in NAMES:
        site.shovel(name, src_protocol="amqp10", src_uri=uri, src_address="/queues/" + "%EA%B0%80" * 28,
                    dest_uri=site.local, dest_queue=site.queue("out"))
    eq(site.bodies("out", 1), ["a"])
    await_shovels(site, [new.name])
    site.api.delete(f"/vhosts/{site.vhost}")


@check
def queues_on_an_old_node_are_imported():
    move = Move("import-from", new, remote)
    on_old_node = Site(old, move.old.vhost)
    for number, name in enumerate(NAMES):
        for site in on_old_node, move.old:
            site.queue(name, x_queue_type=("classic", "quorum")[number % 2])
        move.old.fill(name, ["a", "b"])
    move.run()
    eq([move.new.bodies(name, 2) for name in NAMES], [["a", "b"]] * len(NAMES))
    eq([move.old.ch.count(name) for name in NAMES], [0] * len(NAMES))


@check
def a_backlog_with_equal_keys_waits_for_the_upgrade():
    site, source = Site(new, "equal"), Site(remote)
    Site(old, site.vhost).queue("q", x_message_deduplication=True)
    source.fill(source.queue("q"), NAMES, headers={"x-deduplication-header": "same"})
    site.shovel(migration="queue", src_uri=source.uri, src_queue="q", dest_uri=site.local, dest_protocol="local",
                dest_queue="q", src_predeclared=True, dest_predeclared=True, dest_keep_address=True)
    site.status(reason="Finish the upgrade")
    eq(source.ch.count("q"), len(NAMES))


@check
def unsafe_moves_are_refused_before_anything_changes():
    old.binary = os.environ["TOKKI_BIN"]  # The new tools are installed, but the node has not been restarted.
    for node, command, queue_type, options, what in (
        (new, "import-from", "classic", ["--follow"], "--follow"),
        (new, "import-from", "stream", [], "the copy of a stream"),
        (new, "export-to", "quorum", [], "export-to"),
        (old, "import-from", "classic", [], "import-from"),
    ):
        move, reason = Move(command, node, remote), f"{what} needs version 0.12.0 on all nodes"
        move.old.fill(move.old.queue("q", x_queue_type=queue_type), ["a"])
        assert reason in move.run(*options, code=69)
        eq(named(move.report(), "limits", reason), [])
        eq(move.new.api.get(f"/queues/{move.new.vhost}"), [])
        move.run("--no-messages")
        eq(move.new.ch.count("q"), 0)


@check
def the_node_refuses_the_shovels_of_unsafe_moves():
    site = Site(new)
    path = f"/parameters/shovel/{site.vhost}/tokkimq.migration"
    inbound = dict(src_uri=Site(remote).uri, dest_uri=site.local, dest_protocol="local")
    for value in (
        dict(inbound, migration="forwarding", management={"uri": f"http://127.0.0.1:{remote.http_port()}"}),
        dict(inbound, migration="queue", src_queue="q", src_consumer_args={"x-stream-offset": "first"}),
        dict(migration="queue", src_queue="q", src_uri=site.local, src_protocol="local", dest_uri=inbound["src_uri"]),
    ):
        status, _, body = site.api.send("PUT", path, {"value": keys(value)})
        eq((status, b"0.12.0 on all nodes" in body), (400, True))


@check
def the_upgraded_cluster_follows_and_runs_each_shovel_once():
    upgrade(old)
    await_shovels(Site(new, "named"), [new.name, old.name])
    upgrade(last)
    move = Move("import-from", new, remote)
    until(lambda: named(move.report(), "limits", "Finish the upgrade") is None, "the end of the upgrade")
    await_shovels(Site(new, "named"), [node.name for node in nodes])
    move.old.fill(move.old.queue("q"), ["a"])
    move.run("--follow")
    eq(move.new.bodies("q", 1), ["a"])


@check
def the_backlog_with_equal_keys_arrives_after_the_upgrade():
    Site(new, "equal").expect_with_duplicates("q", NAMES)


@check
def stream_copies_that_the_old_release_began_are_taken_over_without_duplicates():
    def running():
        rows = begun.new.api.get(f"/shovels/{begun.new.vhost}")
        return [row["state"] for row in rows] == ["running"] * len(NAMES)

    def publish():
        sent.append(str(len(sent)))
        for stream in NAMES:
            begun.old.fill(stream, sent[-1:])

    until(running, "all copies")
    sent = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        publish()
        command = pool.submit(begun.run, "--follow", "--no-definitions")
        while not command.done():
            publish()
        command.result()
    publish()
    for stream in NAMES:
        channel = begun.new.channel()
        streams.subscribe(channel, stream, "first")
        eq([body.decode() for _, body in streams.receive(channel, len(sent))], sent, stream)


main()
