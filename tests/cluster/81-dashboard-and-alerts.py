# SPDX-License-Identifier: Apache-2.0
# A real Prometheus watches three nodes: the shipped dashboard has data, and the shipped alerts fire.
# timeout: 240
import json
import re

import metrics
from broker import free_port
from harness import check, main, until
from management import Api
from prometheus import SHIPPED, Prometheus, need_prometheus
from replicated import PERSISTENT, QUORUM, fill, numbers, send, shows, three_nodes

need_prometheus()
a, b, c = nodes = three_nodes()
with open(f"{SHIPPED}/prometheus-alerts.yml") as file:
    # management/22 has their waiting times, and the alerts whose cause cannot be had here.
    RULES = re.sub(r"(?m)^ +for: .*\n", "", file.read())
prometheus = Prometheus([node.http_port("metrics") for node in nodes], RULES)


def fires(alert, labels=""):
    prometheus.wait(f'ALERTS{{alertname="TokkiMQ{alert}",alertstate="firing",{labels}}}')


def on(node):
    return f'instance="127.0.0.1:{node.http_port("metrics")}"'


def member(node):
    """The figures of its member of the queue. A replica that was cut and filled again has taken messages twice, so only
    the differences between its indexes are certain."""
    page = metrics.read("/metrics/per-object", node.http_port("metrics"))
    names = "last_written_index", "commit_index", "snapshot_index", "term", "commit_latency_seconds"
    written, committed, gone, term, latency = (
        page.get(f'rabbitmq_raft_{name}{{vhost="/",queue="q"}}', 0) for name in names
    )
    return {"length": written - gone, "open": written - committed, "term": term, "latency": latency}


def leader_first(some):
    def name():
        return Api(some[0].http_port()).get("/queues/%2F/q").get("leader")

    leader = until(lambda: [node for node in some if node.name == name()], "a leader")[0]
    return [leader, *(node for node in some if node is not leader)]


def a_healthy_cluster_is_quiet():
    prometheus.wait("count(tokkimq_etcd_voters_online == 3) == 3")
    prometheus.wait("count(erlang_vm_dist_node_state == 3) == 6")
    prometheus.wait("sum(tokkimq_replicas_out_of_sync) == 0")
    prometheus.wait('absent(ALERTS{alertname!~"TokkiMQ(SlowDisk|ThreadSaturated)"})')  # These depend on the machine.


def each_panel_has_data():
    with open(f"{SHIPPED}/grafana-dashboard.json") as file:
        panels = json.load(file)["panels"]
    queries = [target["expr"] for panel in panels if panel["type"] != "row" for target in panel["targets"]]
    assert len(queries) >= 18, queries
    for query in queries:
        prometheus.wait(re.sub(r"\$__rate_interval|\$__range", "5m", query).replace("$instance", ".+"))


def members_show_their_log():
    for node in nodes:
        until(lambda: {"length": 100, "open": 0}.items() <= member(node).items(), "100 messages on each member")
    with a.visit() as channel:
        for _ in range(30):
            channel.get("q", no_ack=True)
    prometheus.wait("sum(rabbitmq_raft_log_last_written_index - rabbitmq_raft_log_snapshot_index) == 210")


def alarms_fire():
    for resource in "memory", "disk":
        b.ctl("eval", f"rabbit_alarm:set_alarm({{{{resource_limit, {resource}, node()}}, []}}).")
        fires(f"{resource.title()}Alarm", on(b))
        b.ctl("eval", f"rabbit_alarm:clear_alarm({{resource_limit, {resource}, node()}}).")


def drops_and_broken_links_fire():
    a.declare("dying", {"x-max-length": 0, "x-dead-letter-exchange": "missing"})
    fill(a, "dying", [b"1"])
    fires("MessagesDropped", 'reason="dead_letter_unroutable"')
    closed = f"amqp://127.0.0.1:{free_port()}"
    shovel = {"src-uri": closed, "src-queue": "x", "dest-uri": "amqp://", "dest-queue": "y"}
    a.ctl("set_parameter", "shovel", "s", json.dumps(shovel))
    a.ctl("set_parameter", "federation-upstream", "u", json.dumps({"uri": closed}))
    a.ctl("set_policy", "f", "^dying$", '{"federation-upstream": "u"}')
    fires("ShovelDown")
    fires("FederationLinkDown")


def a_lost_leader_fires():
    """Returns the other nodes."""
    leader, *others = leader_first(nodes)
    term = member(others[0])["term"]
    leader.power_off()
    for alert in "NodeUnreachable", "EtcdVoterMissing", "ReplicasOutOfSync":
        fires(alert)
    prometheus.wait("count(erlang_vm_dist_node_state == 3) == 2")
    until(lambda: member(others[0])["term"] > term, "an election")
    prometheus.wait(f"rate(rabbitmq_raft_term{{{on(others[0])}}}[5m]) > 0")
    return others


def a_lost_majority_fires(left):
    send(left[0], "q", [b"last"])
    leader, follower = leader_first(left)
    with leader.visit() as channel:
        channel.rpc("confirm.select")
        follower.freeze()
        for body in numbers(0, 7):
            channel.publish("", "q", body, PERSISTENT)
        until(lambda: member(leader)["open"] == 7, "seven messages that wait for their commit")
        until(lambda: member(leader)["latency"] > 1, "a commit that takes long")
        follower.power_off()
        fires("QueuesUnavailable", on(leader))


@check
def a_cluster_is_watched():
    a.declare("q", QUORUM)
    shows(a, "q", members="abc", online="abc")
    fill(a, "q", numbers(0, 100))
    with prometheus:
        a_healthy_cluster_is_quiet()
        each_panel_has_data()
        members_show_their_log()
        alarms_fire()
        drops_and_broken_links_fire()
        a_lost_majority_fires(a_lost_leader_fires())


main()
