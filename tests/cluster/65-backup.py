# SPDX-License-Identifier: Apache-2.0
# One command backs up each queue of a cluster once, from its leader, and what is restored is in no cluster.
# timeout: 240
import json
import shutil
from pathlib import Path

import durable
import streams
from backups import back_up, begin, counts, ctl, interrupt_restore, listing, restored
from damage import flip
from harness import check, eq, main
from management import Api
from replicated import QUORUM, bodies, empty, fill, mirror, send, shows, three_nodes, tool

a, b, c = nodes = three_nodes("--log-segment-size=4MiB")
PATH = f"{a.directory}/backup"
BODIES = streams.entries(0, 300, 10_000)
HOMES = {"plain-a": a, "plain-c": c, "quorum-a": a, "quorum-b": b, "mirrored": c, "log": b}

mirror(a, "mirrored")
for name, home in HOMES.items():
    home.declare(name, QUORUM if "quorum" in name else streams.STREAM if name == "log" else None)
    if "plain" not in name:
        shows(a, name, **({"synchronised_slave_nodes": "ab"} if name == "mirrored" else {"online": "abc"}))
    fill(home, name, BODIES if name != "log" else BODIES[:10])
LENGTHS = {name: 10 if name == "log" else len(BODIES) for name in HOMES}


def holders():
    rows = listing(PATH)
    eq(sorted((row["name"], row["messages"]) for row in rows), sorted(LENGTHS.items()))
    return {row["name"]: row["node"] for row in rows}


@check
def each_queue_once_from_its_leader():
    figures = back_up(b, PATH)
    eq(holders(), {name: home.name for name, home in HOMES.items()})
    payload = 10_000 * sum(LENGTHS.values())
    assert payload < figures["bytes"] < 1.3 * payload, f"{figures['bytes']} bytes for {payload}: replicas were copied"
    tool(a, "queues", "transfer_leadership", "quorum-b", c.name)
    shows(a, "quorum-b", on="c")
    assert back_up(a, PATH)["bytes_copied"] < 0.4 * payload
    eq(holders()["quorum-b"], c.name)
    eq(len(list(Path(PATH).glob("*/manifest.*"))), 3)


@check
def one_part_says_that_others_have_messages():
    def warnings(data, *words):
        done = begin(data, *words)
        said = done.communicate()[1]
        eq(done.returncode, 0, said)
        return said

    part = f"{PATH}/{a.name}"
    eq(warnings("nowhere", "verify-backup", PATH), "")
    assert f"only the part of node {a.name}" in warnings("nowhere", "verify-backup", part)
    assert f"only the part of node {a.name}" in warnings(f"{a.directory}/part", "restore", part)


@check
def a_restored_node_is_alone_and_has_the_messages_of_the_queues_that_it_led():
    assert "--from-node" in ctl(f"{a.directory}/new", "restore", PATH, code=64)
    with restored(PATH, "--from-node", c.name) as copy:
        for _ in range(2):
            rows = json.loads(ctl(copy.broker.data, "list_queues", "--formatter", "json", "name", "messages"))
            led = dict.fromkeys(["plain-c", "quorum-b", "mirrored"], 300)
            eq({row["name"]: row["messages"] for row in rows}, {**dict.fromkeys(HOMES, 0), **led})
            copy.again()
        for name in "plain-c", "quorum-b", "mirrored":
            durable.Publisher(copy).put(name, "new")
            assert bodies(durable.take(copy.channel(), name)) == [*BODIES, b"new"]
        for name in "plain-a", "quorum-a", "log":
            durable.Publisher(copy).put(name, "new")
        channel = copy.again()
        eq([durable.bodies(channel, name) for name in ("plain-a", "quorum-a")], [["new"], ["new"]])
        eq([body for _, body in streams.read(channel, "log", "first", 1)], [b"new"])


@check
def damage_costs_what_it_hit():
    def damage(path):
        files = Path(path, c.name).glob("[sc][eo]*")
        for file, at in [(file, file.read_bytes().find(b"<7>")) for file in files]:
            if at >= 0:
                flip(file, at + 100, 3)

    harmed = f"{a.directory}/harmed"
    shutil.copytree(PATH, harmed)
    damage(harmed)
    assert "in vhost '/': 1 of 300 messages are lost" in ctl("nowhere", "verify-backup", harmed, code=65)
    back_up(a, harmed, "--verify")
    eq(counts(harmed), LENGTHS)
    shutil.rmtree(f"{harmed}/{b.name}")
    assert "'log' in vhost '/': all messages are lost" in ctl("nowhere", "verify-backup", harmed, code=65)
    with restored(harmed, "--from-node", a.name, "--recover") as copy:
        assert bodies(durable.take(copy.channel(), "plain-a")) == BODIES


@check
def a_node_that_is_down_and_one_that_comes_back_from_its_backup():
    local = f"{a.directory}/local"
    back_up(c, local, "--local")
    eq(counts(local), {**LENGTHS, "plain-a": 0})
    assert "the backup of one node" in a.ctl("backup", local, code=69)
    before = set(Path(PATH).glob("*/manifest.*"))
    c.wipe()
    for name in "quorum-b", "mirrored":
        send(a, name, [b"while c is down"])
    assert "queue 'plain-c' in vhost '/' had no leader" in a.ctl("backup", PATH, code=69)
    eq(set(Path(PATH).glob("*/manifest.*")), before)
    eq(holders()["plain-c"], c.name)

    # It has its old name, ports and cookie, and the others still look for it.
    ctl(c.data, "restore", local)
    c.start()
    eq(c.nodes(), ("c", "c"))
    fill(c, "quorum-a", [b"only here"])
    assert bodies(empty(c, "quorum-a")) == [*BODIES, b"only here"]
    assert bodies(empty(a, "quorum-a")) == BODIES
    eq(a.nodes(), ("abc", "ab"))
    Api(a.http_port()).post("/queues/%2F/plain-c/fork", {"destination": "forked"}, 503)
    assert "forked" not in c.queues()
    assert "queue 'plain-c' in vhost '/' had no leader" in a.ctl("backup", PATH, code=69)
    eq(c.halt(), [])


@check
def a_backup_counts_only_with_all_its_parts():
    a.ctl("forget_cluster_node", c.name)
    mixed = f"{a.directory}/mixed"
    shutil.copytree(PATH, mixed)
    shutil.copytree(PATH, f"{a.directory}/old")
    back_up(a, mixed)
    eq(counts(mixed)["quorum-a"], 0)

    # The coordinator has died when only one node had written its part: both backups are there, and the old one counts.
    shutil.rmtree(f"{mixed}/{b.name}")
    assert f"the part of node {b.name} is missing" in ctl("nowhere", "verify-backup", mixed, code=65)
    shutil.copytree(f"{a.directory}/old", mixed, dirs_exist_ok=True)
    eq(counts(mixed), LENGTHS)
    Path(mixed, "tokkimq.cluster-backup").unlink()  # as when only the parts were copied together
    eq(counts(mixed), LENGTHS)


@check
def queues_come_back_into_the_cluster():
    b.ctl("restore", PATH, "--queue", "plain-c|quorum-a|log")
    for name in "plain-c", "quorum-a":
        assert bodies(empty(a, name)) == BODIES
    with a.visit() as channel:
        assert [body for _, body in streams.read(channel, "log", "first", 20)] == 2 * BODIES[:10]


@check
def an_interrupted_restore_goes_on_through_another_node():
    def interrupt(name):
        interrupt_restore(a.data, 2, PATH, "--queue", name)

    def finish(name):
        b.ctl("restore", PATH, "--queue", name)
        assert bodies(empty(a, name)) == BODIES

    # Only the receipts in the follower can tell what has arrived.
    for name in "quorum-a", "plain-c":
        with a.visit() as channel:
            channel.rpc("queue.delete", queue=name)
        a.declare(name, {**(QUORUM if "quorum" in name else {}), "x-max-length": 10, "x-overflow": "drop-head"})
    shows(a, "quorum-a", online="ab")
    interrupt("quorum-a")
    tool(a, "queues", "transfer_leadership", "quorum-a", b.name)
    shows(a, "quorum-a", on="b")
    finish("quorum-a")

    interrupt("plain-c")
    mirror(a, "plain-c", sync_mode="automatic")
    shows(a, "plain-c", synchronised_slave_nodes="b")
    finish("plain-c")


@check
def a_new_leader_knows_that_a_purge_has_taken_what_was_restored():
    # The second time the restore has begun anew before the leader changes.
    for leader, letter, begins_anew in (a, "a", False), (b, "b", True):
        interrupt_restore(a.data, 2, PATH, "--queue", "quorum-a")
        a.ctl("purge_queue", "quorum-a")
        if begins_anew:
            interrupt_restore(a.data, 1, PATH, "--queue", "quorum-a")
        tool(a, "queues", "transfer_leadership", "quorum-a", leader.name)
        shows(a, "quorum-a", on=letter)
        a.ctl("restore", PATH, "--queue", "quorum-a")
        eq([BODIES.index(body) for body in bodies(empty(a, "quorum-a"))], list(range(len(BODIES))))


main()
