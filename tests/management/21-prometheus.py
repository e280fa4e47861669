# SPDX-License-Identifier: Apache-2.0
# timeout: 90
# A real Prometheus takes the pages, and finds what the expressions of the Grafana dashboard RabbitMQ-Overview ask for.
import subprocess

import metrics
from harness import *
from prometheus import Prometheus, need_prometheus

if os.environ.get("METRICS_PORT", "0") == "0":
    skip("no port for metrics")
need_prometheus()

# The dashboard joins everything with the names of node and cluster.
IDENTITY = 'rabbitmq_identity_info{rabbitmq_cluster="%s",namespace=""%s}'
JOIN = "* on(instance, job) group_left(rabbitmq_cluster, rabbitmq_node) "

SUMS = """queue_messages_ready queue_messages_unacked connections channels queues global_publishers global_consumers"""
RATES = """global_messages_delivered_total global_messages_received_total global_messages_routed_total
    global_messages_confirmed_total global_messages_unroutable_dropped_total global_messages_unroutable_returned_total
    global_messages_redelivered_total global_messages_acknowledged_total global_messages_get_empty_total
    global_messages_delivered_consume_manual_ack_total global_messages_delivered_consume_auto_ack_total
    global_messages_delivered_get_manual_ack_total global_messages_delivered_get_auto_ack_total
    queues_declared_total queues_created_total queues_deleted_total channels_opened_total channels_closed_total
    connections_opened_total connections_closed_total"""
LEFT = {  # what is there, and what there may be
    "resident_memory_limit_bytes": "process_resident_memory_bytes",
    "disk_space_available_bytes": "disk_space_available_limit_bytes",
    "process_max_fds": "process_open_fds",
}
SIZES = """sum(increase(rabbitmq_message_size_bytes_bucket{le="1000.0"}[10s]) %s)
    / sum(increase(rabbitmq_message_size_bytes_bucket{le="+Inf"}[10s]) %s)"""


def expressions(identity):
    join = JOIN + identity
    yield f"count({identity})"
    yield f"rabbitmq_erlang_uptime_seconds * on(instance, job) group_left(rabbitmq_version) rabbitmq_build_info {join}"
    yield from (f"sum(rabbitmq_{name} {join}) by(rabbitmq_node)" for name in SUMS.split())
    yield from (f"sum(rate(rabbitmq_{name}[10s]) {join}) by(rabbitmq_node)" for name in RATES.split())
    yield from (f"(rabbitmq_{whole} {join}) - (rabbitmq_{part} {join})" for whole, part in LEFT.items())
    yield from [SIZES % (join, join)] if TOKKI else []


@check
def pages_are_right():
    for path in ("", "/per-object", "/detailed?family=queue_metrics&family=exchange_names"):
        text = metrics.page("/metrics" + path)[1]
        result = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, timeout=60)
        assert "error while linting" not in result.stderr, result.stderr
        # This one is a counter in RabbitMQ, too. It is there while any stream is.
        complaints = [line for line in result.stderr.splitlines() if "_stream_segments counter" not in line]
        eq(complaints if TOKKI else [], [])


@check
def dashboard_works(ch):
    queue = unique()
    ch.queue(queue)
    ch.publish("", queue)
    with Prometheus([os.environ["METRICS_PORT"]]) as prometheus:
        ask = prometheus.values
        cluster = re.search(r'rabbitmq_cluster="([^"]*)"', metrics.page()[1]).group(1)
        identity = IDENTITY % (cluster, ',rabbitmq_endpoint="aggregated"' if TOKKI else "")  # since 4.0
        # A scrape that takes more than its second fails, and then no series has a value until the next one.
        until(lambda: ask(f"count({identity})") == [1], "one node")
        for expression in expressions(identity):
            until(lambda: len(ask(expression)) == 1, f"one result of {expression}")
        found = f"sum(rabbitmq_queue_messages_ready {JOIN + identity}) >= 1"
        until(lambda: ask(found), "the message", 20)


main()
