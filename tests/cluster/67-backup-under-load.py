# SPDX-License-Identifier: Apache-2.0
# Backups of a cluster under load, with kill -9 of a node. Each is restored and accounted for by message number.
# timeout: 240
import json
import random

import durable
from backups import SMALL_FILES, as_a_node, backs_up, begin, ctl
from harness import check, eq, main, until
from replicated import QUORUM, shows, three_nodes
from traffic import Traffic

a, b, c = three_nodes("--log-segment-size=4MiB")
PATH = f"{a.directory}/backup"
SHOVEL = {"src-uri": "amqp://", "src-queue": "moving", "dest-uri": "amqp://", "dest-queue": "moved"}
dice = random.Random(durable.SEED)
print("seed", durable.SEED)

a.declare("moved")
b.declare("moving")
c.declare("quorum", QUORUM)
shows(a, "quorum", online="abc")
b.ctl("set_parameter", "shovel", "mover", json.dumps(SHOVEL))
traffic = Traffic(["moving", "quorum"], publishers=[b], consumers=[])


def confirmed_under_load():
    """All that is confirmed, once both queues have confirmed more."""
    before = traffic.confirmed.copy()
    until(lambda: len({queue for queue, _, _ in traffic.confirmed.copy() - before}) == 2, "some load", 60)
    return traffic.confirmed.copy()


def back_up_under_load():
    """Returns what the backup must hold."""
    promised = confirmed_under_load()
    return backs_up(a, PATH) and promised


def account(promised):
    """Only a message that was moving may be there twice."""
    with durable.Node(SMALL_FILES) as target:
        ctl(target.broker.data, "restore", PATH, "--queue", ".")
        found = {name: durable.bodies(target.channel(), name) for name in ("moving", "moved", "quorum")}
    eq(len(set(found["quorum"])), len(found["quorum"]))
    holds = {"moving": {*found["moving"], *found["moved"]}, "quorum": set(found["quorum"])}
    lost = [(queue, number) for queue, node, number in promised if f"{node} {number}" not in holds[queue]]
    assert not lost, f"{len(lost)} of {len(promised)} are lost: {sorted(lost)[:5]}"


def kill_during_a_backup(victim):
    """Before its pin, or while it copies. Returns what the new backup must hold, or False if there is none."""
    promised, earlier, figure = confirmed_under_load(), as_a_node(victim, "GET", "part"), dice.choice(["id", "bytes"])

    def has_come():
        part = as_a_node(victim, "GET", "part")
        return tool.poll() is not None or (part.get("id") != earlier.get("id") and part.get(figure))

    tool = begin(a.data, "backup", PATH, "--rate", "1MB")
    until(has_come, "the moment", 60)
    victim.power_off()
    print(tool.communicate()[1], end="")
    victim.start()
    until(lambda: all(as_a_node(node, "GET", "part")["state"] != "running" for node in (b, c)), "the parts' end", 60)
    return tool.returncode == 0 and promised


@check
def one_whole_backup_is_left_whichever_node_dies():
    for victim in c, a:
        previous = until(back_up_under_load, "a backup", 60)
        account(kill_during_a_backup(victim) or previous)
    promised = until(back_up_under_load, "a backup", 60)
    traffic.end(traffic.stop_publishing, traffic.publishers)
    eq(traffic.errors, [])
    account(promised)


main()
