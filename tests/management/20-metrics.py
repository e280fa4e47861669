# SPDX-License-Identifier: Apache-2.0
# Metrics for Prometheus: RabbitMQ's names and labels, sums and objects, and which families are asked for.
import base64
import tempfile
import time

import metrics
from harness import *
from management import Api

if os.environ.get("METRICS_PORT", "0") == "0":
    skip("no port for metrics")

api = Api()
vhost = unique("v")
before = metrics.read()
clients = []  # connected to the end

# What the expressions of the Grafana dashboard RabbitMQ-Overview name.
OVERVIEW = """
    identity_info build_info erlang_uptime_seconds connections channels queues
    queue_messages_ready queue_messages_unacked
    process_resident_memory_bytes resident_memory_limit_bytes disk_space_available_bytes
    disk_space_available_limit_bytes process_open_fds process_max_fds
    global_publishers global_consumers global_messages_received_total global_messages_received_confirm_total
    global_messages_routed_total global_messages_confirmed_total
    global_messages_unroutable_dropped_total global_messages_unroutable_returned_total
    global_messages_delivered_total global_messages_delivered_consume_auto_ack_total
    global_messages_delivered_consume_manual_ack_total global_messages_delivered_get_auto_ack_total
    global_messages_delivered_get_manual_ack_total global_messages_get_empty_total
    global_messages_redelivered_total global_messages_acknowledged_total
    queues_declared_total queues_created_total queues_deleted_total
    channels_opened_total channels_closed_total connections_opened_total connections_closed_total
"""
SINCE_4_1 = "message_size_bytes_bucket message_size_bytes_sum message_size_bytes_count"
# What the dashboard RabbitMQ-Stream asks for with protocol="stream". streams/24 has the errors.
STREAM = "publishers consumers messages_received_total messages_confirmed_total messages_delivered_total"
# The dashboard RabbitMQ-Quorum-Queues-Raft, of 3.13 and of 4.2.
QUORUM = """
    log_commit_index log_last_written_index log_snapshot_index entry_commit_latency_seconds term_total
    commit_index last_written_index snapshot_index commit_latency_seconds term
"""
# The alert rules of the Kubernetes cluster operator. cluster/81 has erlang_vm_dist_node_state, which needs a second node.
OPERATOR = """
    alarms_memory_used_watermark alarms_free_disk_space_watermark alarms_file_descriptor_limit build_info
    process_open_fds process_max_fds connections connections_opened_total connections_closed_total
    disk_space_available_bytes disk_space_available_limit_bytes
    channel_messages_unroutable_dropped_total channel_messages_unroutable_returned_total
"""


def labels(name, **values):
    return name + "{" + ",".join(f'{key}="{value}"' for key, value in values.items()) + "}"


def grown(name):
    """By how much a sum has grown since the test began; over all its labels."""
    total = [sum(value for key, value in page.items() if key.split("{")[0] == name) for page in (metrics.read(), before)]
    return total[0] - total[1]


@check
def prepare():
    api.put(f"/vhosts/{vhost}")
    api.put(f"/permissions/{vhost}/guest", {"configure": ".*", "write": ".*", "read": ".*"})


@check
def dashboard_has_its_names():
    missing = {"rabbitmq_" + name for name in (OVERVIEW + (SINCE_4_1 if TOKKI else "")).split()} - metrics.names(before)
    eq(missing, set(), "names that the dashboard needs")


@check
def messages_are_counted():
    clients.append(connect(vhost=vhost))
    ch = clients[0].channel()
    ch.queue("q", exclusive=False)
    ch.queue("dying", exclusive=False, arguments={"x-max-length": 1})
    ch.rpc("confirm.select")
    for size in (10, 10, 1000, 20000):
        ch.publish("", "q", body=bytes(size))
    ch.publish("", "dying")
    ch.publish("", "dying")
    ch.publish("amq.direct", "nowhere")
    ch.publish("amq.direct", "nowhere", mandatory=True)
    ch.confirms(8)
    ch.get("q", no_ack=True)
    ch.ack(ch.get("q", no_ack=False).delivery_tag)
    ch.consume("q", "tag")
    ch.deliveries(2)
    wanted = {
        "messages_received_total": 8,
        "messages_received_confirm_total": 8,
        "messages_confirmed_total": 8,
        "messages_routed_total": 6,
        "messages_unroutable_dropped_total": 1,
        "messages_unroutable_returned_total": 1,
        "messages_delivered_total": 4,
        "messages_delivered_get_auto_ack_total": 1,
        "messages_delivered_get_manual_ack_total": 1,
        "messages_delivered_consume_manual_ack_total": 2,
        "messages_acknowledged_total": 1,
        "messages_dead_lettered_maxlen_total": 1,
    }
    for name, count in wanted.items():
        until(lambda: grown("rabbitmq_global_" + name) >= count, name, 20)
    if TOKKI:
        until(lambda: grown("rabbitmq_message_size_bytes_count") >= 8, "sizes", 20)
        assert grown("rabbitmq_message_size_bytes_sum") >= 21020


@check
def objects_have_labels():
    def wanted():
        page = metrics.read("/metrics/per-object")
        place = {"vhost": vhost, "queue": "q"}
        return (
            page.get(labels("rabbitmq_queue_messages_unacked", **place)) == 2
            and page.get(labels("rabbitmq_queue_messages_ready", **place)) == 0
            and page.get(labels("rabbitmq_queue_consumers", **place)) == 1
        )

    until(wanted, "the queue's numbers", 20)
    for name in "channel_consumers channel_messages_published_total connection_incoming_bytes_total".split():
        until(lambda: "rabbitmq_" + name in metrics.names(metrics.read("/metrics/per-object")), name, 20)


@only("tokkimq")
def exchanges_count_what_became_of_their_messages():
    ch = clients[0].channel(11)
    ch.queue("full", arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
    ch.bind("full", "amq.topic", "full")
    ch.rpc("confirm.select")
    for _ in range(3):
        ch.publish("amq.fanout", "nowhere", mandatory=True)
        ch.publish("amq.headers", "nowhere")
        ch.publish("amq.headers", "nowhere")
    ch.confirms(9)
    ch.publish("amq.topic", "full")
    ch.wait("basic.nack")
    ch.publish("amq.topic", "nowhere")

    def outcomes(exchange):
        page = metrics.read("/metrics/per-object")
        names = "published", "confirmed", "unroutable_returned", "unroutable_dropped"
        return [page.get(labels(f"rabbitmq_exchange_messages_{name}_total", vhost=vhost, exchange=exchange)) for name in names]

    until(lambda: outcomes("amq.topic") == [2, 1, 0, 1], "the counts of the last exchange", 20)
    eq((outcomes("amq.fanout"), outcomes("amq.headers")), ([3, 3, 3, 0], [6, 6, 0, 6]))
    ch.rpc("queue.delete", queue="full")


@only("tokkimq")
def a_quorum_queue_without_replicas_has_a_log():
    ch = clients[0].channel(12)
    ch.queue("quorum", durable=True, exclusive=False, arguments={"x-queue-type": "quorum"})
    ch.rpc("confirm.select")
    for _ in range(5):
        ch.publish("", "quorum")
    ch.confirms(5)
    ch.get("quorum", no_ack=True)
    page = metrics.read(f"/metrics/detailed?family=ra_metrics&vhost={vhost}")
    names = "last_written_index", "commit_index", "snapshot_index", "term", "commit_latency_seconds"
    *indexes, latency = (page[labels(f"rabbitmq_detailed_raft_{name}", vhost=vhost, queue="quorum")] for name in names)
    eq(indexes, [5, 5, 1, 0])
    assert latency > 0
    ch.rpc("queue.delete", queue="quorum")


@only("tokkimq")
def other_dashboards_and_the_operators_alerts_have_their_series():
    def has(page, name, *wanted):
        series = [key for key in page if key.split("{")[0] == f"rabbitmq_{name}"]
        assert any(all(label in key for label in wanted) for key in series), f"{name} with {wanted}: {series[:3]}"

    api.put(f"/queues/{vhost}/watched", {"durable": True, "arguments": {"x-queue-type": "quorum"}})
    queue = f'vhost="{vhost}"', 'queue="watched"'
    sums, objects = metrics.read(), metrics.read("/metrics/per-object")
    detailed = metrics.read("/metrics/detailed?family=queue_coarse_metrics&family=queue_consumer_count")
    for page in sums, objects, detailed:
        has(page, "identity_info", "rabbitmq_cluster=", "rabbitmq_node=", "rabbitmq_endpoint=")
    for name in STREAM.split():
        has(sums, f"global_{name}", 'protocol="stream"')
    for name in QUORUM.split():
        has(sums, f"raft_{name}")
        has(objects, f"raft_{name}", *queue)
    for name in OPERATOR.split():
        has(sums, name)
    for name in "messages", "consumers":
        has(detailed, f"detailed_queue_{name}", *queue)
    has(metrics.read("/metrics/detailed?family=queue_consumer_count"), "detailed_queue_info", *queue)
    api.delete(f"/queues/{vhost}/watched")


@only("tokkimq")
def the_start_time_and_the_uptime_give_the_present():
    first = int(time.time())
    page = metrics.read()
    assert first - 1 <= page["process_start_time_seconds"] + page["rabbitmq_erlang_uptime_seconds"] <= time.time()
    eq(page["rabbitmq_unreachable_cluster_peers_count"], 0)


@check
def families_are_chosen():
    query = f"family=queue_coarse_metrics&family=vhost_status&vhost={vhost}"
    dying = labels("rabbitmq_detailed_queue_messages", vhost=vhost, queue="dying")
    page = until(lambda: (page := metrics.read(f"/metrics/detailed?{query}")).get(dying) == 1 and page, "the queue's length")
    eq(page.get(labels("rabbitmq_cluster_vhost_status", vhost=vhost)), 1)
    others = {key for key in page if key.startswith("rabbitmq_detailed_") and f'vhost="{vhost}"' not in key}
    eq(others, set(), "of other vhosts")
    assert "rabbitmq_detailed_connections_opened_total" not in page
    nothing = {name for name in metrics.names(metrics.read("/metrics/detailed")) if not name.startswith("telemetry_")}
    eq(nothing, {"rabbitmq_build_info", "rabbitmq_identity_info"}, "without a family")
    eq(metrics.page("/metrics/nothing")[0], 404)


@only("tokkimq")
def queues_are_chosen_by_pattern():
    page = metrics.read("/metrics/detailed?family=queue_coarse_metrics&queue=%5Edy")
    found = {key for key in page if key.startswith("rabbitmq_detailed_queue_messages{")}
    eq(found, {labels("rabbitmq_detailed_queue_messages", vhost=vhost, queue="dying")})
    eq(metrics.page("/metrics/detailed?family=queue_coarse_metrics&queue=%5B")[0], 400)


@only("tokkimq")
def queues_of_exchanges_stay_hidden():
    ch = clients[0].channel(2)
    ch.rpc("exchange.declare", exchange="later", type="x-delayed-message", arguments={"x-delayed-type": "direct"})
    ch.publish("later", "q", props={"headers": {"x-delay": 600000}})
    ch.rpc("exchange.declare", exchange="later", passive=True)
    page = metrics.read(f"/metrics/detailed?family=queue_metrics&vhost={vhost}")
    eq(sum(key.startswith("rabbitmq_detailed_queue_consumers{") for key in page), 2, "queues")


@only("tokkimq")
def strange_names_are_escaped():
    other = connect(vhost=vhost)
    ch = other.channel()
    for name in ('a"b\\c', "größe"):
        ch.queue(name, exclusive=True)
    page = metrics.read("/metrics/per-object")
    for name in ('a\\"b\\\\c', "größe"):
        eq(page.get(labels("rabbitmq_queue_messages", vhost=vhost, queue=name)), 0, name)
    other.end()


@only("tokkimq")
def memory_has_parts():
    page = metrics.read("/metrics/memory-breakdown")
    assert page["rabbitmq_memory_classic_queue_erlang_process_bytes"] > 0
    assert page["rabbitmq_memory_other_system_bytes"] > 0


@only("tokkimq")
def configuration_counts():
    from broker import TokkiMQ

    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(
            "prometheus.path = /numbers\n"
            "prometheus.return_per_object_metrics = true\n"
            "prometheus.authentication.enabled = true\n"
        )
        file.flush()
        with TokkiMQ(options=["--config", file.name]) as private:
            port = private.http_port("metrics")
            eq(metrics.page("/numbers", port)[0], 401)
            secret = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()}
            status, text = metrics.page("/numbers", port, secret)
            eq((status, 'rabbitmq_endpoint="per-object"' in text), (200, True))
            eq(metrics.page("/numbers/memory-breakdown", port, secret)[0], 200)
            eq(metrics.page("/metrics", port, secret)[0], 404)


@check
def clean_up():
    clients[0].end()
    api.delete(f"/vhosts/{vhost}")


main()
