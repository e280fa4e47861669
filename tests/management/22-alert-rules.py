# SPDX-License-Identifier: Apache-2.0
# Each shipped alert is quiet on the broker's own page, and fires when the series that it is about go wrong.
import json
import re
import subprocess
import tempfile

import metrics
from harness import TOKKI, check, eq, main, skip
from prometheus import SHIPPED, need_prometheus

if not TOKKI:
    skip("the rules are about TokkiMQ's metrics")
need_prometheus()

RULES = f"{SHIPPED}/prometheus-alerts.yml"
# A sample each minute; the trouble begins in minute 30.
STEP = "0x29 1x40"
RISE = "0x29 60+60x40"
# For each alert: the series, their values, and for how many minutes it stays quiet at least.
CAUSES = {
    "MemoryAlarm": ("rabbitmq_alarms_memory_used_watermark", STEP, 1),
    "DiskAlarm": ("rabbitmq_alarms_free_disk_space_watermark", STEP, 1),
    "SlowDisk": (r'tokkimq_log_sync_duration_seconds_bucket\{le="(1.0|\+Inf)"\}', RISE, 10),
    "ThreadSaturated": (r'tokkimq_shard_busy_seconds_total\{shard="0"\}', RISE, 15),
    "NodeUnreachable": ("rabbitmq_unreachable_cluster_peers_count", STEP, 5),
    "EtcdVoterMissing": ("tokkimq_etcd_voters_missing", STEP, 5),
    "QueuesUnavailable": ("tokkimq_replicated_queues_unavailable", STEP, 1),
    "ReplicasOutOfSync": ("tokkimq_replicas_out_of_sync", STEP, 15),
    "ReplicasMissing": ("tokkimq_replicated_queues_degraded", STEP, 15),
    "UnsyncedElection": ("tokkimq_queue_unsynced_elections_total", STEP, 0),
    "MessagesRescued": ("tokkimq_queue_messages_rescued_total", STEP, 0),
    "MessagesUnreadable": ("tokkimq_messages_set_aside_total", STEP, 0),
    "MessagesDropped": (r'tokkimq_messages_dropped_total\{reason="delivery_limit"\}', STEP, 0),
    "ShovelDown": (r'rabbitmq_shovel_static\{status="terminated"\}', STEP, 5),
    "FederationLinkDown": (r'rabbitmq_federation_links\{status="error"\}', STEP, 5),
}


def firing(minute, *alerts):
    samples = [{"labels": f'{{alertname="TokkiMQ{alert}"}}', "value": 1} for alert in alerts]
    return {
        "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
        "eval_time": f"{minute}m",
        "exp_samples": samples,
    }


@check
def each_alert_fires_for_its_cause_alone():
    with open(RULES) as file:
        rules = file.read()
    eq(re.findall(r"alert: TokkiMQ(\w+)", rules), list(CAUSES))
    page = [series for series in metrics.read() if series.partition("{")[0] in rules]
    tests = []
    for alert, (pattern, values, quiet) in CAUSES.items():
        series = [{"series": name, "values": values if re.fullmatch(pattern, name) else "0x70"} for name in page]
        expected = [firing(29 + quiet), firing(36 + quiet, alert)]
        tests.append({"interval": "1m", "input_series": series, "promql_expr_test": expected})
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"rule_files": [RULES], "tests": tests}, file)
        file.flush()
        result = subprocess.run(["promtool", "test", "rules", file.name], capture_output=True, text=True)
    eq(result.returncode, 0, result.stdout + result.stderr)


main()
