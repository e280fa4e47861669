# SPDX-License-Identifier: Apache-2.0
# In a cluster only the node that was asked records an action, and any node searches all records. timeout: 120
import os
import pwd
import subprocess

from audited import Audited
from cluster import Node
from harness import check, eq, main, skip, until
from replicated import QUORUM

a, b = Audited("a"), Audited("b")
b.join(a)


def search(node, words):
    answer = node.api.get(f"/audit?search={words}")
    return [(record["node"], record["action"]) for record in answer["records"]], answer["missing_nodes"]


@check
def a_join_is_recorded_where_the_tool_has_asked():
    eq(b.actions(), [("node.stop",), ("cluster.join",), ("node.start",)])
    eq(a.actions(), [])


@check
def only_the_node_that_was_asked_writes_a_record():
    for name, arguments in ("classic", {}), ("quorum", QUORUM):
        a.declare(name, arguments)
        a.publish(name, b"m")
        eq(a.actions("object"), [("queue.declare", name)])
        b.api.get(f"/queues/%2F/{name}/browse")
        b.api.post(f"/queues/%2F/{name}/get", {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"})
        b.ctl("purge_queue", name)
        with b.visit() as channel:
            for _ in range(2):
                channel.bind(name, "amq.direct")
            channel.rpc("queue.purge", queue=name)
            channel.rpc("queue.delete", queue=name)
        expected = "browse", "get", "purge", "bind", "purge", "delete"
        eq(b.actions("object"), [(f"queue.{verb}", name) for verb in expected])
    b.api.delete("/reset")
    b.api.delete("/connections/username/guest")
    b.ctl("add_vhost", "v")
    eq(b.actions(), [("statistics.reset",), ("connection.close",), ("vhost.set",)])
    eq(a.actions(), [])


@check
def the_end_of_a_job_names_the_account_of_its_tool():
    a.declare("worked")
    a.news()
    for node in a, b:  # The queue's node runs the job.
        node.ctl("copy_messages", "worked", "amq.direct", "--to-exchange")
        users = {record["action"]: record["user"] for record in a.news() + b.news()}
        eq(users, dict.fromkeys(["job.start", "job.end"], pwd.getpwuid(os.getuid()).pw_name))


@check
def each_node_finds_the_records_of_all():
    for node in a, b:
        eq(search(node, "quorum+queue.de"), ([(b.name, "queue.delete"), (a.name, "queue.declare")], []))


@check
def a_node_of_an_older_release_is_named():
    old = os.environ.get("TOKKI_OLD_BIN", "")
    if not old or "0.11." not in subprocess.run([old, "--version"], capture_output=True, text=True).stdout:
        skip("needs a build of 0.11 in TOKKI_OLD_BIN")
    first, new = Node("o", binary=old), Audited("n")
    new.join(first)
    until(lambda: search(new, "cluster.join")[1] == [{"node": first.name, "reason": "too_old"}], "the old node's name")
    eq(search(new, "cluster.join")[0], [(new.name, "cluster.join")])
    for node in first, new:
        node.kill()


@check
def a_node_that_is_down_is_named():
    b.kill()
    eq(search(a, "quorum+queue.de"), ([(a.name, "queue.declare")], [{"node": b.name, "reason": "down"}]))


main()
