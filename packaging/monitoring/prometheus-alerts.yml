# SPDX-License-Identifier: Apache-2.0
# Alert rules for TokkiMQ. Name this file under rule_files in prometheus.yml; docs/monitoring.md has more.
groups:
  - name: tokkimq
    rules:
      - alert: TokkiMQMemoryAlarm
        expr: rabbitmq_alarms_memory_used_watermark == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} blocks publishers, because it uses too much memory."
          description: "See what uses it with `rabbitmq-diagnostics memory_breakdown`."

      - alert: TokkiMQDiskAlarm
        expr: rabbitmq_alarms_free_disk_space_watermark == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} blocks publishers, because its disk is nearly full."
          description: "Free some space, or consume the longest queues."

      - alert: TokkiMQSlowDisk
        expr: histogram_quantile(0.99, rate(tokkimq_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One disk sync in a hundred takes {{ $value | humanizeDuration }} or more on {{ $labels.instance }}."
          description: "Publisher confirms wait for these syncs. Check the disk, and what else uses it."

      - alert: TokkiMQThreadSaturated
        expr: rate(tokkimq_shard_busy_seconds_total[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Thread {{ $labels.shard }} of {{ $labels.instance }} is busy all the time."
          description: "A queue runs on one thread. Spread the load over more queues or more nodes."

      - alert: TokkiMQNodeUnreachable
        expr: rabbitmq_unreachable_cluster_peers_count > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} of the other nodes."
          description: "`rabbitmqctl cluster_status` names them. Start them, or repair the network."

      - alert: TokkiMQEtcdVoterMissing
        expr: tokkimq_etcd_voters_missing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses {{ $value }} of the voters of etcd."
          description: "Without a majority nothing can be declared and no queue fails over. Stop no further node."

      - alert: TokkiMQQueuesUnavailable
        expr: tokkimq_replicated_queues_unavailable > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} replicated queues without a leader or a majority."
          description: "`rabbitmqctl list_queues name state` names them. Start the nodes that have their replicas."

      - alert: TokkiMQReplicasOutOfSync
        expr: tokkimq_replicas_out_of_sync > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas of the queues that {{ $labels.instance }} leads are down or behind."
          description: "Run `rabbitmq-queues check_if_node_is_quorum_critical` before you stop a node."

      - alert: TokkiMQReplicasMissing
        expr: tokkimq_replicated_queues_degraded > 0 and tokkimq_replicas_out_of_sync == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} queues that {{ $labels.instance }} leads have fewer replicas than they asked for."
          description: "`/api/degraded-queues` names them. Add replicas with `rabbitmq-queues grow_to_count` or `rabbitmq-streams add_replica`."

      - alert: TokkiMQUnsyncedElection
        expr: increase(tokkimq_queue_unsynced_elections_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has taken over a queue with a replica that was not in sync."
          description: "Confirmed messages may be lost. The log of that node names the queue."

      - alert: TokkiMQMessagesRescued
        expr: increase(tokkimq_queue_messages_rescued_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has moved messages to a rescue queue."
          description: "A new leader lacked them. The log of that node names the queue; read it."

      - alert: TokkiMQMessagesUnreadable
        expr: increase(tokkimq_messages_set_aside_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} could not read messages back from its disk."
          description: "The log of that node names the queue. Check the disk."

      - alert: TokkiMQMessagesDropped
        expr: increase(tokkimq_messages_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops messages for the reason {{ $labels.reason }}."
          description: "The log of that node names the queue, the exchange or the client, and says what to do."

      - alert: TokkiMQShovelDown
        expr: sum without (status) (rabbitmq_shovel_dynamic{status!="running"} + rabbitmq_shovel_static{status!="running"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shovels on {{ $labels.instance }} do not run."
          description: "`rabbitmqctl shovel_status` shows the reason."

      - alert: TokkiMQFederationLinkDown
        expr: sum without (status) (rabbitmq_federation_links{status!="running"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} federation links on {{ $labels.instance }} do not run."
          description: "`rabbitmqctl federation_status --only-down` shows the reason."
