# SPDX-License-Identifier: Apache-2.0
# The parts of a cluster's backup are one state: a message that moves between nodes meanwhile is in one of them.
# timeout: 240
import json
import subprocess

import durable
from backups import SMALL_FILES, back_up, begin, ctl, finish, holding_up, largest, listing, restored
from harness import check, eq, main, until
from replicated import PERSISTENT, QUORUM, fill, shows, three_nodes

a, b, c = three_nodes("--log-segment-size=4MiB")


def as_a_node(node, method, path, body=None):
    """A request such as the coordinator of a backup sends."""
    command = [
        "curl",
        "-sSf",
        "--unix-socket",
        f"{node.data}/admin.sock",
        "-X",
        method,
        f"http://node/api/backup/{path}",
    ]
    return json.loads(subprocess.check_output([*command, *(["-d", json.dumps(body)] if body else [])]))


@check
def a_node_goes_on_when_the_coordinator_does_not():
    b.declare("paused")
    cluster = as_a_node(b, "GET", "part")["cluster"]
    order = {"cluster": cluster, "id": "1", "path": f"{b.directory}/part", "nodes": [b.name], "waits": True}
    as_a_node(b, "POST", "part", order)
    until(lambda: as_a_node(b, "GET", "part").get("is_ready"), "the checkpoint")
    fill(b, "paused", [b"before the pin"])
    as_a_node(b, "POST", "part/pin", order)
    fill(b, "paused", [b"behind the pin"])
    eq(as_a_node(b, "PUT", "part/pin", order), {"was_paused": False})
    until(lambda: as_a_node(b, "GET", "part")["state"] == "done", "the part's end")
    eq([row["messages"] for row in listing(order["path"])], [1])


@check
def a_restored_node_keeps_what_becomes_due_for_a_queue_of_another():
    path = f"{a.directory}/due"
    b.declare("elsewhere")
    a.declare("expiring", {"x-dead-letter-exchange": "amq.fanout"})
    with a.visit() as channel:
        channel.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        for exchange in "later", "amq.fanout":
            channel.bind("elsewhere", exchange)
    fill(a, "", [b"delayed"], {**PERSISTENT, "headers": {"x-delay": 3000}}, exchange="later")
    fill(a, "expiring", [b"expired"], {**PERSISTENT, "expiration": "3000"})
    back_up(a, path)
    waiting = sum(row["messages"] for row in listing(path) if row["node"] == a.name)  # both, unless the machine is slow
    with restored(path, "--from-node", a.name) as copy:
        channel = copy.channel()
        until(lambda: channel.count("elsewhere") == waiting, "the messages that were waiting")


@check
def messages_that_leave_a_node_which_is_late():
    path = f"{a.directory}/late"
    b.declare("to-reject", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "to-arrive"})
    b.declare("to-shovel", QUORUM)
    c.declare("to-arrive")
    shows(a, "to-shovel", online="abc")
    fill(b, "to-reject", [b"dead letter"])
    fill(b, "to-shovel", [b"shovelled"])
    back_up(a, path)
    earlier = as_a_node(c, "GET", "part")["id"]

    def has_gone_as_far_as_it_can(node):
        part = as_a_node(node, "GET", "part")
        return part["id"] != earlier and (part.get("is_ready") or part["state"] == "done")

    with holding_up(largest(f"{path}/{b.name}", "manifest.*")), b.visit() as channel:
        tool = begin(a.data, "backup", path)
        until(lambda: has_gone_as_far_as_it_can(c), "the part of c")
        channel.send("basic.reject", delivery_tag=channel.get("to-reject", no_ack=False).delivery_tag, requeue=False)
        shovel = {"src-uri": "amqp://", "src-queue": "to-shovel", "dest-uri": "amqp://", "dest-queue": "to-arrive"}
        b.ctl("set_parameter", "shovel", "late", json.dumps(shovel))
        until(lambda: channel.count("to-arrive") == 2, "both moves")
    finish(tool)
    with durable.Node(SMALL_FILES) as target:
        ctl(target.broker.data, "restore", path, "--queue", "^to-")
        found = {
            body for name in ("arrive", "reject", "shovel") for body in durable.bodies(target.channel(), f"to-{name}")
        }
        eq(found, {"dead letter", "shovelled"})


main()
