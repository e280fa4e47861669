# SPDX-License-Identifier: Apache-2.0
# A stream's replica remembers over further starts that --recover has dropped data, so a resumed restore skips no entry.
# timeout: 180
import re
from pathlib import Path

import streams
from backups import SMALL_FILES, back_up, interrupt_restore
from cluster import Node
from damage import flip
from harness import check, eq, main, until
from replicated import in_sync, shows, tool

ENTRIES = streams.entries(0, 25, 100_000)
source, a, b, c = [Node(letter, options=SMALL_FILES) for letter in "sabc"]
PATH = f"{source.directory}/backup"
with source.visit() as channel:
    for name in "alone", "pair":
        streams.append(channel, streams.declare(channel, name), ENTRIES)
back_up(source, PATH)
source.halt()
b.join(a)
c.join(a)


def begin_restore(name, replicas):
    a.declare(name, {"x-queue-type": "stream", "x-initial-cluster-size": 1})
    if "b" in replicas:
        tool(a, "streams", "add_replica", name, b.name)
    until(lambda: in_sync(a, name) == replicas, "the replicas")
    interrupt_restore(a.data, 2, PATH, "--queue", name)


def lose_an_entry(node):
    """The node is stopped. It starts with --recover, and stops again."""
    pattern = re.escape(ENTRIES[3][:100])
    hits = [(file, hit) for file in Path(node.data).glob("s*-*") for hit in re.finditer(pattern, file.read_bytes())]
    assert hits, "the entry is in no file"
    for file, hit in hits:
        flip(file, hit.end() - 1, 0xFF)
    node.options.append("--recover")
    node.start()
    node.halt()
    node.options.remove("--recover")


def finish_restore(node, name):
    """Returns the last entries that the stream has then."""
    node.ctl("restore", PATH, "--queue", name)
    with node.visit() as channel:
        streams.append(channel, name, [b"new"])
        ((last, _),) = streams.read(channel, name, "last", 1)
        return [body for _, body in streams.read(channel, name, last - len(ENTRIES), len(ENTRIES))]


@check
def a_damaged_follower_is_copied_again_before_it_leads():
    begin_restore("pair", "ab")
    b.halt()
    a.halt()
    lose_an_entry(b)
    a.start()
    b.start()
    with a.visit() as channel:
        channel.count("pair")
    until(lambda: a.tool("transfer_leadership", "pair", b.name, tool="rabbitmq-streams")[0] == 0, "the move", 60)
    shows(b, "pair", on="b")
    assert finish_restore(b, "pair") == ENTRIES


@check
def the_only_replica_makes_the_restore_begin_anew():
    begin_restore("alone", "a")
    a.halt()
    lose_an_entry(a)
    a.start()
    assert finish_restore(a, "alone") == ENTRIES


@check
def the_nodes_stop():
    eq([node.stop() for node in (a, b, c)], [[], [], []])


main()
