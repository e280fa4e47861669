# SPDX-License-Identifier: Apache-2.0
# Totals count a replicated message once, and a replica does not catch up during a disk alarm. timeout: 180
import json
import time

import metrics
from harness import check, eq, main, until
from management import Api
from replicated import QUORUM, fill, in_sync, mirror, numbers, shows, three_nodes, tool

nodes = a, b, c = three_nodes("--management-port=0")
QUEUES = {"quorum": QUORUM, "mirrored": {}, "stream": {"x-queue-type": "stream"}}


def summed(name):
    return sum(metrics.read(port=node.http_port("metrics"))[name] for node in nodes if node.alive())


def await_totals(node, ready, unacknowledged=0):
    api, wanted = Api(node.http_port()), [ready + unacknowledged, ready, unacknowledged]

    def totals():
        rows = api.get("/overview")["queue_totals"], api.get("/vhosts")[0], api.get("/vhosts/%2F")
        return [[row.get(key) for key in ("messages", "messages_ready", "messages_unacknowledged")] for row in rows]

    until(lambda: totals() == [wanted] * 3, f"totals of {wanted}")
    until(lambda: summed("rabbitmq_queue_messages") == ready + unacknowledged, "the same total in the metrics")


def deleted_queues():
    return Api(a.http_port()).get("/overview")["churn_rates"]["queue_deleted"]


def lengths(path):
    answer = Api(a.http_port()).get(path + "?lengths_age=600&lengths_incr=5")
    return answer.get("queue_totals", answer).get("messages_details", {})


@check
def each_message_counts_once():
    mirror(a, "mirrored", sync_mode="automatic")
    for name, arguments in QUEUES.items():
        a.declare(name, arguments)
        fill(b, name, numbers(0, 10))
    with c.visit() as channel:
        channel.get("quorum", no_ack=False)
        channel.ack(channel.get("mirrored", no_ack=False).delivery_tag)
        await_totals(b, 28, 1)
        until(lambda: summed("rabbitmq_queue_messages_acked_total") > 0, "the acknowledgement")
        eq([summed(f"rabbitmq_queue_messages_{what}_total") for what in ("published", "acked")], [30, 1])


@check
def also_with_another_leader():
    for name in "quorum", "mirrored":
        until(lambda: in_sync(a, name) == "abc", f"the replicas of {name}")
        tool(a, "queues", "transfer_leadership", name, b.name)
        shows(a, name, on="b")
    # The new leader has no samples of the past, and says from when on it has.
    until(lambda: lengths("/queues/%2F/quorum").get("samples", [{}])[0].get("sample") == 10, "its first sample")
    found = lengths("/queues/%2F/quorum")
    eq({one["sample"] for one in found["samples"] if one["timestamp"] >= found["complete_since"]}, {10})
    fill(a, "quorum", numbers(10, 12))
    await_totals(c, 31)


@check
def a_deleted_queue_counts_once():
    for name in QUEUES:
        a.ctl("delete_queue", name)
    await_totals(a, 0)
    until(lambda: deleted_queues() >= 3, "the count of the deletions")
    eq(deleted_queues(), 3)


@check
def a_node_that_is_low_on_disk_is_not_filled():
    a.declare("large", {**QUORUM, "x-quorum-initial-group-size": 1})
    a.declare("plain")
    for name in "large", "plain":
        fill(a, name, numbers(0, 50))
    c.ctl("set_disk_free_limit", "1000000GB")
    a.await_log("disk resource limit alarm set on node")
    until(lambda: Api(a.http_port()).get("/overview").get("seconds_to_disk_alarm") == 0, "the alarm of c on a")
    statuses = [json.loads(node.ctl("--formatter", "json", "status")) for node in (a, c)]
    eq([status.get("seconds_to_disk_alarm") == 0 for status in statuses], [False, True])
    for node in c, b:
        tool(a, "queues", "add_member", "large", node.name)
    mirror(a, "plain", sync_mode="automatic")
    a.await_log("a replica is paused")
    until(lambda: [in_sync(a, "large"), in_sync(a, "plain")] == ["ab", "ab"])


@check
def unless_the_queue_has_no_majority_without_it():
    before = int(time.time())
    b.kill()
    until(lambda: lengths("/overview").get("complete_since", 0) >= (before - 1) * 1000, "the loss of the past of b")
    until(lambda: "c" in in_sync(a, "large"))
    eq(a.take("large"), b"0")
    assert "c" not in in_sync(a, "plain")
    c.ctl("set_disk_free_limit", "1MB")
    until(lambda: "c" in in_sync(a, "plain"))


main()
