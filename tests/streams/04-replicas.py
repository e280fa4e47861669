# SPDX-License-Identifier: Apache-2.0
# Streams on three nodes: each copy can be read, survives the leader, catches up from files, and ends up the same.
# timeout: 180
from harness import *
from replicated import *
from streams import *

if not TOKKI:
    skip("starts three nodes of TokkiMQ")

nodes = a, b, c = three_nodes()


def all_of(node, name, count, offset="first"):
    with node.visit() as ch:
        return read(ch, name, offset, count)


def leader_of(name, asked=a):
    return next(node for node in nodes if node.name == Api(asked.http_port()).get(f"/queues/%2F/{name}")["node"])


@check
def a_node_without_a_copy_uses_the_leaders():
    a.declare("alone", arguments_of(initial_cluster_size=1))
    shows(b, "alone", members="a")
    fill(b, "alone", entries(0, 50))
    eq(all_of(c, "alone", 40, 10), list(enumerate(entries(10, 50), 10)))
    with c.visit() as ch:
        ch.rpc("queue.delete", queue="alone")


@check
def a_copy_that_retention_has_left_behind_begins_afresh():
    a.declare("short", arguments_of(segment=100_000, max_length_bytes=500_000))
    fill(a, "short", entries(0, 10, 50_000))
    c.halt()
    fill(b, "short", entries(10, 60, 50_000))
    until(lambda: all_of(a, "short", 1)[0][0] > 20, "retention")
    c.start()
    b.halt()
    fill(a, "short", entries(60, 61, 50_000))  # c is needed for this
    assert all_of(c, "short", 6, 55) == list(enumerate(entries(55, 61, 50_000), 55))
    b.start()
    with c.visit() as ch:
        ch.rpc("queue.delete", queue="short")
    until(lambda: not any(files(node) for node in nodes), "all nodes remove their files")


@check
def a_node_that_is_low_on_disk_is_not_filled():
    a.declare("large", arguments_of(initial_cluster_size=1))
    fill(a, "large", entries(0, 50))
    c.ctl("set_disk_free_limit", "1000000GB")
    a.await_log("disk resource limit alarm set on node")
    for node in c, b:
        tool(a, "streams", "add_replica", "large", node.name)
    a.await_log("a replica is paused")
    until(lambda: in_sync(a, "large") == "ab")
    c.ctl("set_disk_free_limit", "1MB")
    until(lambda: in_sync(a, "large") == "abc")
    eq(all_of(c, "large", 50), list(enumerate(entries(0, 50))))
    a.ctl("delete_queue", "large")


@check
def what_only_the_old_leader_had_is_cut_off():
    a.declare("cut", STREAM)
    a.declare("witness")
    fill(a, "cut", [b"committed"])
    ch = a.connect().channel()
    subscribe(ch, "cut")
    for node in b, c:
        node.freeze()
    ch.publish("", "cut", b"never confirmed")
    for _ in range(2):
        append(ch, "witness", [b"the log has what came before"], PERSISTENT)
    ch.quiet("witness")
    for node in nodes:
        node.kill()
    b.start(wait=False)
    c.start()
    b.wait_ready()
    fill(b, "cut", [b"of the next leader"])
    a.start()  # It rescues its message first, and declares a queue for that.
    until(lambda: all(row["synchronised"] for row in Api(b.http_port()).get("/queues/%2F/cut/replicas")), "a is in sync", 60)
    c.halt()
    fill(b, "cut", [b"a is needed"])
    eq(all_of(a, "cut", 3), list(enumerate([b"committed", b"of the next leader", b"a is needed"])))
    c.start()


@check
def leaders_die_under_load():
    a.declare("s", arguments_of(segment=50_000))
    confirmed, first = set(), 0
    for _ in range(int(os.environ.get("TOKKI_STREAM_ROUNDS", "2"))):
        leader = leader_of("s")
        other = nodes[nodes.index(leader) - 1]
        appender = Appender(other.port, "s", first)
        for step in leader.kill, leader.start, appender.end:
            goal = len(appender.confirmed) + 150
            until(lambda: len(appender.confirmed) > goal, "confirms", patience=60)
            step()
        confirmed, first = confirmed | appender.confirmed, appender.next
    with a.visit() as ch:
        count = ch.count("s")
    found = all_of(a, "s", count)
    eq(confirmed - set(appender.numbers_in(found)), set(), "lost")
    assert all_of(b, "s", count) == found == all_of(c, "s", count)


@check
def a_reader_of_a_copy_does_not_notice_that_the_leader_goes():
    a.declare("calm", STREAM)
    until(lambda: in_sync(b, "calm") == "abc", "the replicas")  # A declaration does not wait long for a slow one.
    b.declare("calm", STREAM)  # With this answer b knows what the leader knows.
    with b.visit() as ch:
        subscribe(ch, "calm")
        fill(c, "calm", [b"before"])
        a.stop()
        fill(c, "calm", [b"after"])
        eq(receive(ch, 2), [(0, b"before"), (1, b"after")])
    for node in b, c:
        node.stop()


main()
