# SPDX-License-Identifier: Apache-2.0
# A command follows --formatter csv and --escape-formulas, or says that it does not.
import csv

from configured import Configured, run_tool
from harness import TOKKI, check, eq, main, skip
from wire import connect

if not TOKKI:
    skip("starts a TokkiMQ broker")

CSV = "--formatter=csv"
GUARD = "--escape-formulas"

broker = Configured(environment={"RABBITMQ_LOGS": "-stderr"})
setup = connect(port=broker.port).channel()
for name, kind in ("=q", "quorum"), ("=s", "stream"):
    setup.rpc("queue.declare", queue=name, durable=True, arguments={"x-queue-type": kind})


def ctl(*words, code=0):
    return run_tool("tokkictl", "--data-dir", broker.data, *words, code=code)


def table(*words):
    """Every field must be quoted, and every row as long as the first."""
    lines = ctl(*words, CSV).splitlines()
    rows = list(csv.reader(lines))
    eq(lines, [",".join('"' + field.replace('"', '""') + '"' for field in row) for row in rows])
    assert len({len(row) for row in rows}) <= 1, rows
    return rows


@check
def tables_that_are_otherwise_boxes_or_sentences():
    for words, first_titles in (
        (["quorum_status", "=q"], ["Node Name", "Raft State"]),
        (["stream_status", "=s"], ["role", "node", "epoch", "offset"]),
        (["rebalance", "all"], ["Node name"]),
        (["listeners"], ["node", "protocol", "interface", "port", "purpose"]),
        (["os_env"], ["variable", "value"]),
    ):
        titles, *rows = table(*words, GUARD)
        assert rows and titles[: len(first_titles)] == first_titles, (words, titles, rows)
    assert ["amqp", str(broker.port)] in [[row[1], row[3]] for row in table("listeners")]
    assert ["RABBITMQ_LOGS", "-stderr"] in table("os_env")
    assert ["RABBITMQ_LOGS", "'-stderr"] in table("os_env", GUARD)
    titles, values = table("memory_breakdown")
    eq([title.split(".")[1] for title in titles[:2]], ["percentage", "bytes"])
    assert sum(map(float, values)) > 0, values


@check
def peek():
    channel = connect(port=broker.port).channel()
    channel.rpc("confirm.select")
    channel.publish("", "=q", b'=1+"1"', {"headers": {"number": -1, "text": "-1"}})
    channel.confirms(1)
    keys = "keys", "routing_keys", "payload (max 64 bytes)", "header.number", "header.text"
    plain, guarded = dict(table("peek", "=q", "1")), dict(table("peek", "=q", "1", GUARD))
    eq([plain[key] for key in keys], ["values", "=q", '=1+"1"', "-1", "-1"])
    eq([guarded[key] for key in keys], ["values", "'=q", '\'=1+"1"', "-1", "'-1"])


@check
def other_tables_take_the_guard():
    for line in (
        "list_queues",
        "list_user_limits --global",
        "list_vhost_limits --global",
        "browse_queue =q",
        "list_policies_that_match =q",
        "list_policies_with_classic_queue_mirroring",
        "list_node_auth_attempt_stats --by-source",
        "list_stream_tracking =s",
        "list_stream_consumer_groups",
        "message_size_stats",
        "metadata_store_status",
        "force_checkpoint",
        "shovel_status",
    ):
        table(*line.split(), GUARD)


@check
def commands_without_csv_say_so():
    for command in "status", "report":
        assert f"Warning: {command} prints no CSV, so --formatter csv is ignored" in ctl(command, CSV)
    eq(ctl("add_vhost", "made", CSV), "")
    for words in ["report"], ["status"], ["environment"], ["add_vhost", "made"]:
        assert "prints no CSV, so --escape-formulas is ignored" in ctl(*words, CSV, GUARD), words
    for options in [], ["--formatter=json"]:
        assert "--escape-formulas is ignored without --formatter csv" in ctl("list_queues", GUARD, *options)
    eq(table("list_vhosts"), [["name"], ["/"], ["made"]])


@check
def the_broker_stops_cleanly():
    eq(broker.stop(), [])


main()
