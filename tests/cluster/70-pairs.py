# SPDX-License-Identifier: Apache-2.0
# Each action of an operator meets each fault, on real nodes under load. timeout: 7200
# TOKKI_PAIRS is a regular expression for "action+fault"; `make torture` sets it to "." for all of them.
import contextlib
import itertools
import json
import os
import random
import re
import signal
import subprocess
import threading
import time

import history
from harness import check, eq, main, skip, until
from history import Clients, Delivery, History
from host_disk import HostDisk
from hosts import Host, Network, run
from replicated import QUORUM, empty, mirror

WANTED = os.environ.get("TOKKI_PAIRS") or skip("takes half an hour: make torture-cluster runs it")
NEW, OLD = os.environ["TOKKI_BIN"], os.environ.get("TOKKI_OLD_BIN")
PEERS = "\n".join(f"cluster_formation.classic_config.nodes.{x} = rabbit@{x}" for x in "abc")
PATIENCE = 90

history.PACE_S = 0.05
network = Network()
seed = int(os.environ.get("TOKKI_SEED") or random.randrange(10**9))
dice = random.Random(seed)
print(f"TOKKI_SEED={seed}")
*members, spare = everybody = [Host(x, PEERS, starts=False, options=["--shards=2"]) for x in "abcd"]
disks = {host: HostDisk(host) for host in everybody}


def insist(host, *words, tool="rabbitmqctl", or_says="$^"):
    """An operator repeats a command until it works."""

    def works():
        with contextlib.suppress(subprocess.TimeoutExpired):
            code, out, error = host.tool(*words, tool=tool)
            return code == 0 or re.search(or_says, out + error) or time.sleep(1)

    until(works, f"{host.name}: {' '.join(words)}", 3 * PATIENCE)


def start(*hosts):
    for host in hosts:
        host.start(wait=False)


def await_service(*hosts):
    until(lambda: all(host.serves() for host in hosts), "the nodes serve", 3 * PATIENCE)


def add_spare(by):
    start(spare)
    await_service(spare)
    insist(by, "add_member", "quorum", spare.name, tool="rabbitmq-queues", or_says="already")


def remove_spare(by):
    if spare.alive():
        spare.kill()
    insist(by, "forget_cluster_node", spare.name, or_says="not_a_cluster_node|not in the cluster")
    disks[spare].erase()


# ---- actions: the fault comes after the first yield, while the action goes on; after the second all is repaired ----
# `node` is a member other than the fault's victim, and `by` is the third one.


def nothing(node, by):
    yield
    yield


def stop(node, by):
    eq(node.halt(), [])
    yield
    start(node)
    await_service(node)
    yield


def drain(node, by):
    yield
    node.tool("drain", tool="rabbitmq-upgrade")
    insist(node, "revive", tool="rabbitmq-upgrade")
    yield


def join(node, by):
    yield
    add_spare(by)
    yield
    remove_spare(by)


def forget(node, by):
    add_spare(by)
    yield
    remove_spare(by)
    yield


def reset(node, by):
    add_spare(by)
    yield
    insist(spare, "stop_app")
    insist(spare, "reset")
    yield
    remove_spare(by)


def add_member(node, by):
    start(spare)
    await_service(spare)
    yield
    insist(by, "add_member", "quorum", spare.name, tool="rabbitmq-queues", or_says="already")
    yield
    remove_spare(by)


def delete_member(node, by):
    add_spare(by)
    yield
    insist(by, "delete_member", "quorum", spare.name, tool="rabbitmq-queues", or_says="not a member|not_a_member")
    yield
    remove_spare(by)


def import_definitions(node, by):
    names = [f"imported{i}" for i in range(20)]
    queues = [{"name": n, "vhost": "/", "durable": True, "auto_delete": False, "arguments": QUORUM} for n in names]
    with open(path := f"{by.directory}/definitions.json", "w") as file:
        json.dump({"queues": queues}, file)
    yield
    insist(by, "import_definitions", path)
    yield
    for host in members:
        until(lambda: set(names) <= set(host.queues()), f"{host.name} has all that was imported", PATIENCE)
    for name in names:
        insist(by, "delete_queue", name)


def policy(node, by):
    keys = {"ha-mode": "exactly", "ha-params": 3, "ha-sync-mode": "automatic", "ha-promote-on-failure": "when-synced"}
    yield
    insist(by, "set_policy", "--priority", "1", "change", "^(mirrored|quorum)$", json.dumps(keys))
    yield
    insist(by, "clear_policy", "change")


def upgrade(node, by):
    """It is the last node of the old release (form_cluster)."""
    eq(node.halt(), [])
    node.binary = NEW
    yield
    start(node)
    await_service(node)
    yield


# ---- faults: each yields the nodes that must serve while it lasts, and then repairs ----


def crash(victim, others):
    victim.kill()
    yield others
    start(victim)


def cut(victim, others):
    network.cut([victim], [*others, spare])
    yield others
    network.heal()


def hung_disk(victim, others):
    disks[victim].hang()
    try:
        yield others
    finally:
        disks[victim].resume()


def full_disk(victim, others):
    disks[victim].fill()
    yield []  # The disk alarm of one node stops the publishers of all.
    disks[victim].free()
    if not victim.alive():
        start(victim)


def lost_disk(victim, others):
    victim.kill()
    disks[victim].erase()
    yield others
    start(victim)


def old_disk(victim, others):
    """Its snapshot is from before the action."""
    victim.kill()
    disks[victim].restore_snapshot()
    start(victim)
    yield others


def power_cut(victim, others):
    disks[victim].cut_power()
    yield others
    start(victim)


def power_cut_everywhere(victim, others):
    for host in members:
        disks[host].cut_power()
    yield []
    start(*members)


def old_disk_after_power_cut(victim, others):
    for host in members:
        disks[host].cut_power()
    disks[victim].restore_snapshot()
    start(victim, others[0])
    yield [victim, others[0]]
    start(others[1])


def etcd_killed(victim, others):
    victim.signal_etcd(signal.SIGKILL)
    yield members


def etcd_frozen(victim, others):
    victim.freeze_etcd()
    yield others
    victim.signal_etcd(signal.SIGCONT)


def lossy_link(victim, others):
    rule = f"ip daddr {victim.address} ip saddr {{ {others[0].address}, {others[1].address} }}"
    chain = f"type filter hook forward priority -1; {rule} numgen random mod 100 < 25 drop;"
    run("nft", "-f", "-", script=f"table ip lossy {{ chain forward {{ {chain} }}; }}")
    yield others
    run("nft", "delete table ip lossy")


def crash_while_stopping(victim, others):
    victim.process.terminate()
    time.sleep(dice.uniform(0, 1))
    yield from crash(victim, others)


def crash_while_starting(victim, others):
    eq(victim.halt(), [])
    start(victim)
    time.sleep(dice.uniform(0.2, 3))
    yield from crash(victim, others)


ACTIONS = [stop, drain, join, forget, reset, add_member, delete_member, import_definitions, policy, upgrade]
FAULTS = [crash, cut, hung_disk, full_disk, lost_disk, old_disk]
SINGLE_FAULTS = [
    *(power_cut, power_cut_everywhere, old_disk_after_power_cut, etcd_killed, etcd_frozen, lossy_link),
    *(crash_while_stopping, crash_while_starting),
]


# ---- one pair ----


def form_cluster(old_node):
    for host in everybody:
        if host.alive():
            host.kill()
        disks[host].erase()
        host.binary = OLD if host is old_node else NEW
    start(old_node or members[0])
    start(*(host for host in members if not host.alive()))
    await_service(*members)
    mirror(members[0], "mirrored", sync_mode="automatic", promote_on_failure="when-synced")
    dice.choice(members).declare("quorum", QUORUM)
    dice.choice(members).declare("mirrored")
    await_whole()


def is_whole():
    with contextlib.suppress(OSError, AssertionError, KeyError):
        rows = {row["name"]: row for row in members[0].api.get("/queues")}
        names = {host.name for host in members}
        mirrors = {rows["mirrored"]["node"], *rows["mirrored"]["synchronised_slave_nodes"]}
        return names <= set(rows["quorum"]["online"]) and len(mirrors) >= len(members)
    return False


def await_whole():
    until(lambda: is_whole() or time.sleep(0.5), "each member has a replica of each queue", PATIENCE)


def await_confirms(clients, hosts, queues=("quorum", "mirrored")):
    """Returns the seconds that it took."""
    began, now = time.monotonic(), next(clients.numbers)
    wanted = list(itertools.product(queues, hosts))
    until(lambda: all(clients.newest[source] > now for source in wanted), "new confirms", PATIENCE)
    return time.monotonic() - began


def take_rest(queue):
    """False: a session that has ended has not given its messages back yet."""
    now = time.monotonic()
    queue.deliveries += [Delivery(int(d.body), d.redelivered, now) for d in empty(members[0], queue.queue)]
    return f"{queue.queue}\t0\n" in members[0].ctl("list_queues")


def try_pair(action, fault):
    """Returns how long confirms took to resume once a majority of whole nodes was up."""
    victim, node, by = dice.sample(members, len(members))
    if action is upgrade:  # Only the first node founds a cluster, and a new cluster admits no old node.
        node, (victim, by) = members[0], dice.sample(members[1:], 2)
    form_cluster(node if action is upgrade else None)
    queues = [History("quorum"), History("mirrored")]
    clients = Clients(queues, members)
    try:
        await_confirms(clients, members)
        if "old_disk" in fault.__name__:
            disks[victim].take_snapshot()
            await_confirms(clients, members)
        acting, failing, outcome = action(node, by), fault(victim, [node, by]), []
        next(acting)
        operator = threading.Thread(target=lambda: outcome.append(next(acting)), daemon=True)
        operator.start()
        time.sleep(dice.uniform(0, 0.3))
        serving = next(failing)
        operator.join(20)  # With the spare node and the victim away, an action may have to wait for the repair.
        seconds = await_confirms(clients, serving, ["quorum"]) if outcome else None
        time.sleep(0 if serving else 5)
        next(failing, None)
        operator.join()
        assert outcome, "the action has failed"
        await_service(*members)
        next(acting, None)
        await_confirms(clients, members)
        await_whole()
    finally:
        clients.end()
    for queue in queues:
        until(lambda: take_rest(queue), "the last unacknowledged messages")
        eq({kind: found for kind, found in queue.verdict().items() if found}, {}, queue.queue)
    return seconds


@check
def nothing_confirmed_is_lost_and_a_majority_serves():
    pairs = [*itertools.product(ACTIONS, FAULTS), *itertools.product([nothing], SINGLE_FAULTS)]
    for action, fault in pairs:
        name = f"{action.__name__}+{fault.__name__}"
        # The old release gives up its vote when it stops, so a lost disk leaves etcd without a majority for good.
        if not re.search(WANTED, name) or (action is upgrade and (not OLD or fault is lost_disk)):
            continue
        # The node that is removed is a voter until then, so a lost disk can leave only two of four.
        if action in (forget, reset) and fault is lost_disk:
            continue
        try:
            seconds = try_pair(action, fault)
        except BaseException:
            print(name, "has failed", *(f"--- {h.name}\n{h.log()[-6000:].decode()}" for h in everybody), sep="\n")
            raise
        resumed = "the action waited for the repair" if seconds is None else f"confirms after {seconds:.1f} s"
        print(time.strftime("%T"), f"{name}: {resumed}", flush=True)


main()
