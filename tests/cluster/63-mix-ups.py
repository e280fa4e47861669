# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# A node on the wrong data directory, or a copy that backs up to the original's place, destroys nothing.
import glob
import subprocess

from backups import back_up, backs_up, counts, ctl
from cluster import Node
from harness import check, eq, main, until
from replicated import bodies, empty, fill, numbers


def cluster_of(letters):
    nodes = [Node(letter, options=["--shards=1"]) for letter in letters]
    for node in nodes[1:]:
        node.join(nodes[0])
    return nodes


def halt(*nodes):
    for node in nodes:
        eq(node.halt(), [])


def swap(one, other):
    one.data, other.data = other.data, one.data


a, b, c = cluster_of("abc")


@check
def a_node_does_not_start_on_the_directory_of_another_member():
    for node in a, b, c:
        node.declare(node.name)
        fill(node, node.name, numbers(0, 10))
    for one, other in (b, c), (a, b):
        halt(one)
        other.power_off()
        swap(one, other)
        assert f"belongs to node {other.name}" in one.refused()
        assert f"belongs to node {one.name}" in other.refused()
        swap(one, other)
        for node in one, other:
            node.start(wait=False)
        for node in one, other:
            node.wait_ready()
    for node in a, b, c:
        eq(bodies(empty(node, node.name)), numbers(0, 10))


@check
def a_forced_node_of_another_cluster_keeps_no_member_out():
    halt(a, b, c)
    staging = cluster_of("ac")
    halt(*staging)
    for node in a, b, c:
        node.start(wait=False)
    for node in a, b, c:
        node.wait_ready()
    halt(c, b)
    foreign = staging[1]
    foreign.ctl("--data-dir", foreign.data, "force_boot")
    foreign.start()
    b.start()
    b.await_log("has the data of another cluster")
    halt(foreign)
    c.start()


@check
def a_second_cluster_does_not_hide_the_backup_of_the_first():
    path = f"{a.directory}/backup"
    back_up(a, path)
    others = cluster_of("de")
    assert "holds a backup of another cluster" in ctl(others[0].data, "backup", path, code=69)
    assert a.name in counts(path)
    halt(*others)


@check
def a_cluster_whose_nodes_were_all_replaced_keeps_its_backup_directory():
    old = cluster_of("fg")
    path = f"{old[0].directory}/backup"
    back_up(old[0], path)
    new = [Node(letter, options=["--shards=1"]) for letter in "hi"]
    for node in new:
        node.join(old[0])
    for node in old:
        halt(node)
        new[0].ctl("forget_cluster_node", node.name)
    new[0].declare("later")
    back_up(new[0], path)
    eq(counts(path), {"later": 0})
    halt(*new)


@check
def backups_go_on_after_a_lost_disk_and_keep_its_last_part():
    first, second, lost = nodes = cluster_of("jlm")
    path = f"{first.directory}/backup"
    lost.declare("only-there")
    fill(lost, "only-there", numbers(0, 10))
    back_up(first, path)
    lost.wipe()
    lost.start()
    lost.join(first)
    until(lambda: backs_up(second, path), "a backup")
    back_up(first, path)
    eq(counts(path), {"only-there": 0})
    (kept,) = glob.glob(f"{path}/{lost.name}.replaced-*")
    ctl(first.data, "restore", kept, "--queue", "only-there")
    eq(bodies(empty(first, "only-there")), numbers(0, 10))
    for node in nodes:
        node.wipe()
        node.start()
    for node in nodes[1:]:
        node.join(first)
    assert "a backup of another data directory" in ctl(first.data, "backup", path, code=69)
    halt(*nodes)


def with_backups(letter, is_scheduled):
    node = Node(letter, starts=False)
    node.place = f"{node.directory}/backups"
    node.settings = f"tokkimq.backup.place = {node.place}" if is_scheduled else ""
    node.configure(node.settings)
    node.start()
    node.declare("q")
    fill(node, "q", numbers(0, 10))
    back_up(node, node.place)
    return node


def copy_of(node, letter):
    copy = Node(letter, starts=False)
    copy.configure(node.settings)
    halt(node)
    subprocess.run(["cp", "-aT", "--sparse=always", node.data, copy.data], check=True)
    return copy


def is_refused(copy, original):
    fill(original, "q", numbers(10, 20))
    back_up(original, original.place)
    assert "runs on a copy of its data" in ctl(copy.data, "backup", original.place, code=69)
    eq(counts(original.place), {"q": 20})
    halt(copy, original)


@check
def a_copy_under_another_name_does_not_replace_later_backups():
    for is_scheduled in False, True:
        original = with_backups("o", is_scheduled)
        copy = copy_of(original, "k")
        copy.start()
        back_up(copy, original.place)  # So far it may be the same node, which has moved.
        original.start()
        is_refused(copy, original)


@check
def nor_does_a_restored_node():
    original, copy = with_backups("o", False), Node("k", starts=False)
    ctl(copy.data, "restore", original.place)
    copy.start()
    back_up(copy, original.place)
    is_refused(copy, original)


@check
def a_node_that_keeps_changing_its_name_goes_on_with_its_backups():
    for is_scheduled in False, True:
        node = with_backups("o", is_scheduled)
        for count, letter in enumerate("xy", 11):
            halt(node)
            node.name = letter + node.name[1:]
            node.start()
            fill(node, "q", [b"more"])
            back_up(node, node.place)
            eq(counts(node.place), {"q": count})
        halt(node)


main()
