/* SPDX-License-Identifier: Apache-2.0 */
/* Names, types and labels are RabbitMQ's; what it counts and we do not, such as Erlang's reductions, is not here. */
#include "admin/metrics/metrics_table.h"

#include "broker/session/message_sizes.h"
#include "proto/stream/codec.h"
#include "storage/log/log.h"

#include <stddef.h>

#define AT(figures, member) (uint32_t)(offsetof(struct figures, member) / sizeof(uint64_t))
#define COUNTED(figures, counter) AT(figures, counted.values[COUNTER_##counter])

#define ROW(group, title, kind, whose, figure, text, ...)                                          \
    {                                                                                              \
        .family = group, .name = title, .type = kind, .subject = whose, .number = figure,          \
        .help = text, ##__VA_ARGS__                                                                \
    }
#define NODE(group, title, kind, member, text, ...)                                                \
    ROW(group, title, kind, OF_NODE, AT(node_figures, member), text, ##__VA_ARGS__)
#define CHURN(title, counter, text)                                                                \
    ROW("connection_churn_metrics", title, "counter", OF_NODE, COUNTED(node_figures, counter), text)
#define PROTOCOL(title, counter, text)                                                             \
    ROW(NULL, title, "counter", OF_PROTOCOL, COUNTED(protocol_figures, counter), text)
#define LOGINS(title, member, text)                                                                \
    ROW("auth_attempt_metrics", title, "counter", OF_LOGINS, AT(login_figures, member), text)
#define LOGINS_BY_SOURCE(title, member, text)                                                      \
    ROW("auth_attempt_detailed_metrics", title, "counter", OF_LOGIN_SOURCE,                        \
        AT(login_figures, member), text, .flags = METRIC_ONLY_IN_ROWS)
#define TYPE(title, counter, text)                                                                 \
    ROW(NULL, title, "counter", OF_QUEUE_TYPE, COUNTED(kind_figures, counter), text)
#define DEAD(title, counter, text)                                                                 \
    ROW(NULL, title, "counter", OF_DEAD_LETTERS, COUNTED(kind_figures, counter), text)
#define QUEUE(group, title, kind, member, text, ...)                                               \
    ROW(group, title, kind, OF_QUEUE, AT(queue_figures, member), text, ##__VA_ARGS__)
#define WALK(title, member, text)                                                                  \
    QUEUE("queue_metrics", title, "gauge", member, text, .flags = METRIC_WALKS)
#define PAIRS(whose, counter) .pair_subject = OF_##whose, .pair_counter = COUNTER_##counter
#define CHANNEL(group, title, kind, member, text, ...)                                             \
    ROW(group, title, kind, OF_CHANNEL, AT(channel_figures, member), text, ##__VA_ARGS__)
#define CONNECTION(group, title, kind, member, text)                                               \
    ROW(group, title, kind, OF_CONNECTION, AT(connection_figures, member), text)
#define EXCHANGE(title, member, text)                                                              \
    ROW("exchange_metrics", title, "counter", OF_EXCHANGE, AT(exchange_figures, member), text)
#define RAFT(title, kind, member, text, ...)                                                       \
    ROW("ra_metrics", title, kind, OF_REPLICA, AT(replica_figures, member), text, ##__VA_ARGS__)
#define STREAM_ERROR(title, code)                                                                  \
    ROW(NULL, "global_stream_error_" title "_total", "counter", OF_STREAM_ANSWERS, code,           \
        "Answers of the stream protocol with the code " title)
#define OURS(title, kind, member, text, ...)                                                       \
    ROW("tokkimq_metrics", title, kind, OF_NODE, AT(node_figures, member), text,                   \
        .flags = METRIC_OURS, ##__VA_ARGS__)
#define OURS_BY_PROTOCOL(title, kind, member, text)                                                \
    ROW("tokkimq_metrics", title, kind, OF_PROTOCOL, AT(protocol_figures, member), text,           \
        .flags = METRIC_OURS)
#define BRIDGE(title, kind, member, text)                                                          \
    ROW("tokkimq_link_metrics", title, kind, OF_BRIDGE, AT(bridge_figures, member), text,          \
        .flags = METRIC_OURS | METRIC_ONLY_IN_ROWS)
#define MEMORY(title, member, text)                                                                \
    ROW(NULL, title, "gauge", OF_NODE, AT(node_figures, member), text, .flags = METRIC_OF_MEMORY)

const struct metric metrics[] = {
    ROW(NULL, "build_info", "untyped", OF_BUILD, 0, "Version of the broker",
        .flags = METRIC_IS_1 | METRIC_ALWAYS),
    ROW(NULL, "identity_info", "untyped", OF_IDENTITY, 0, "Names of the node and its cluster",
        .flags = METRIC_IS_1 | METRIC_ALWAYS),

    /* The node. */
    NODE(NULL, "connections", "gauge", connections, "Open connections"),
    NODE(NULL, "channels", "gauge", channels, "Open channels"),
    NODE(NULL, "consumers", "gauge", consumers, "Consumers"),
    NODE(NULL, "queues", "gauge", queues, "Queues"),
    CHURN("connections_opened_total", CONNECTION_CREATED, "Connections opened"),
    CHURN("connections_closed_total", CONNECTION_CLOSED, "Connections closed"),
    CHURN("channels_opened_total", CHANNEL_CREATED, "Channels opened"),
    CHURN("channels_closed_total", CHANNEL_CLOSED, "Channels closed"),
    CHURN("queues_declared_total", QUEUE_DECLARED,
          "Queue declarations, of new and of existing queues"),
    CHURN("queues_created_total", QUEUE_CREATED, "Queues created"),
    CHURN("queues_deleted_total", QUEUE_DELETED, "Queues deleted"),
    NODE("node_coarse_metrics", "process_open_fds", "gauge", open_files, "Open file descriptors"),
    NODE("node_coarse_metrics", "process_open_tcp_sockets", "gauge", open_sockets,
         "Open client connections"),
    NODE("node_coarse_metrics", "process_resident_memory_bytes", "gauge", memory_bytes,
         "Memory in use, as compared with the high watermark"),
    NODE("node_coarse_metrics", "disk_space_available_bytes", "gauge", disk_free_bytes,
         "Free space on the disk of the data directory"),
    NODE("node_metrics", "process_max_fds", "gauge", files_max, "File descriptor limit"),
    NODE("node_metrics", "process_max_tcp_sockets", "gauge", files_max, "Client connection limit"),
    NODE("node_metrics", "resident_memory_limit_bytes", "gauge", memory_max_bytes,
         "Memory above which publishers are blocked"),
    NODE("node_metrics", "disk_space_available_limit_bytes", "gauge", disk_free_min_bytes,
         "Free space on the disk below which publishers are blocked"),
    NODE("node_metrics", "erlang_uptime_seconds", "gauge", uptime_s, "Time since the node started"),
    NODE(NULL, "process_start_time_seconds", "gauge", started_s,
         "When the node started, in seconds since 1970", .flags = METRIC_NO_PREFIX),
    NODE(NULL, "unreachable_cluster_peers_count", "untyped", unreachable_peers,
         "Nodes of the cluster that this one has no link to"),
    ROW(NULL, "erlang_vm_dist_node_state", "gauge", OF_PEER, 0,
        "State of the link to another node; 3: up, 1: being tried", .flags = METRIC_NO_PREFIX),
    NODE("node_persister_metrics", "io_read_bytes_total", "counter", log_read_bytes,
         "Bytes of messages read from the disk"),
    NODE("node_persister_metrics", "io_write_ops_total", "counter", log_syncs,
         "Writes to the message store"),
    NODE("node_persister_metrics", "io_write_bytes_total", "counter", log_written_bytes,
         "Bytes written to the message store"),
    NODE("node_persister_metrics", "io_sync_ops_total", "counter", log_syncs,
         "Syncs of the message store"),
    NODE("node_persister_metrics", "io_sync_time_seconds_total", "counter", log_sync_ns,
         "Time spent in syncs of the message store", .per_unit = 1000000000),
    NODE(NULL, "alarms_memory_used_watermark", "untyped", memory_alarm,
         "1: too much memory is in use, publishers are blocked"),
    NODE(NULL, "alarms_free_disk_space_watermark", "untyped", disk_alarm,
         "1: too little space is free on the disk, publishers are blocked"),
    NODE(NULL, "alarms_file_descriptor_limit", "untyped", files_alarm,
         "1: no file descriptor is left, connections are not accepted"),

    /* Messages, by protocol: the sums stay when channels and queues go. */
    PROTOCOL("global_messages_received_total", PUBLISH, "Messages that clients published"),
    PROTOCOL("global_messages_received_confirm_total", PUBLISH_CONFIRMING,
             "Messages published on channels in confirm mode"),
    PROTOCOL("global_messages_routed_total", PUBLISH_OUT,
             "Messages routed to queues, counted once for each queue"),
    PROTOCOL("global_messages_unroutable_dropped_total", DROP_UNROUTABLE,
             "Unroutable messages that were dropped"),
    PROTOCOL("global_messages_unroutable_returned_total", RETURN_UNROUTABLE,
             "Unroutable mandatory messages that were returned"),
    PROTOCOL("global_messages_confirmed_total", CONFIRM, "Messages confirmed to clients"),
    ROW(NULL, "global_publishers", "gauge", OF_PROTOCOL, AT(protocol_figures, publishers),
        "Channels that have published"),
    ROW(NULL, "global_consumers", "gauge", OF_PROTOCOL, AT(protocol_figures, consumers),
        "Consumers"),
    LOGINS("auth_attempts_total", all, "Logins tried"),
    LOGINS("auth_attempts_succeeded_total", succeeded, "Logins that succeeded"),
    LOGINS("auth_attempts_failed_total", failed, "Logins that were refused"),
    LOGINS_BY_SOURCE("auth_attempts_detailed_total", all, "Logins tried"),
    LOGINS_BY_SOURCE("auth_attempts_detailed_succeeded_total", succeeded, "Logins that succeeded"),
    LOGINS_BY_SOURCE("auth_attempts_detailed_failed_total", failed, "Logins that were refused"),
    ROW(NULL, "message_size_bytes", "histogram", OF_MESSAGE_SIZES, 0, "Sizes of published messages",
        .ranges = &message_size_ranges),

    STREAM_ERROR("stream_does_not_exist", RSP_NO_STREAM),
    STREAM_ERROR("subscription_id_already_exists", RSP_SUBSCRIPTION_EXISTS),
    STREAM_ERROR("subscription_id_does_not_exist", RSP_NO_SUBSCRIPTION),
    STREAM_ERROR("stream_already_exists", RSP_STREAM_EXISTS),
    STREAM_ERROR("stream_not_available", RSP_STREAM_UNAVAILABLE),
    STREAM_ERROR("sasl_mechanism_not_supported", RSP_UNKNOWN_MECHANISM),
    STREAM_ERROR("authentication_failure", RSP_LOGIN_REFUSED),
    STREAM_ERROR("sasl_error", RSP_SASL_ERROR),
    STREAM_ERROR("sasl_challenge", RSP_SASL_CHALLENGE),
    STREAM_ERROR("sasl_authentication_failure_loopback", RSP_ONLY_LOOPBACK),
    STREAM_ERROR("vhost_access_failure", RSP_VHOST_REFUSED),
    STREAM_ERROR("unknown_frame", RSP_UNKNOWN_FRAME),
    STREAM_ERROR("frame_too_large", RSP_FRAME_TOO_LARGE),
    STREAM_ERROR("internal_error", RSP_INTERNAL_ERROR),
    STREAM_ERROR("access_refused", RSP_ACCESS_REFUSED),
    STREAM_ERROR("precondition_failed", RSP_PRECONDITION_FAILED),
    STREAM_ERROR("publisher_does_not_exist", RSP_NO_PUBLISHER),

    /* ... and by type of the queue. */
    ROW(NULL, "global_messages_delivered_total", "counter", OF_QUEUE_TYPE,
        AT(kind_figures, delivered), "Messages sent to clients"),
    TYPE("global_messages_delivered_consume_manual_ack_total", DELIVER,
         "Messages sent to consumers that acknowledge them"),
    TYPE("global_messages_delivered_consume_auto_ack_total", DELIVER_NO_ACK,
         "Messages sent to consumers that do not acknowledge them"),
    TYPE("global_messages_delivered_get_manual_ack_total", GET,
         "Messages fetched by basic.get, to be acknowledged"),
    TYPE("global_messages_delivered_get_auto_ack_total", GET_NO_ACK,
         "Messages fetched by basic.get, not to be acknowledged"),
    TYPE("global_messages_get_empty_total", GET_EMPTY, "Calls of basic.get that found no message"),
    TYPE("global_messages_redelivered_total", REDELIVER, "Messages redelivered to consumers"),
    TYPE("global_messages_acknowledged_total", ACK, "Messages that consumers acknowledged"),

    /* ... and by what is done with dead ones. */
    DEAD("global_messages_dead_lettered_maxlen_total", DEAD_MAXLEN,
         "Messages dead-lettered because their queue was full"),
    DEAD("global_messages_dead_lettered_expired_total", DEAD_EXPIRED,
         "Messages dead-lettered because their TTL expired"),
    DEAD("global_messages_dead_lettered_rejected_total", DEAD_REJECTED,
         "Messages dead-lettered because a consumer rejected them"),
    DEAD("global_messages_dead_lettered_delivery_limit_total", DEAD_DELIVERY_LIMIT,
         "Messages dead-lettered because they reached the delivery limit"),
    DEAD("global_messages_dead_lettered_confirmed_total", DEAD_CONFIRMED,
         "Dead-lettered messages that their target queues have confirmed"),

    /* Queues. */
    QUEUE("queue_coarse_metrics", "queue_messages_ready", "gauge", ready,
          "Messages ready for delivery"),
    QUEUE("queue_coarse_metrics", "queue_messages_unacked", "gauge", unacked,
          "Messages delivered and not yet acknowledged"),
    QUEUE("queue_coarse_metrics", "queue_messages", "gauge", messages,
          "Messages, ready and unacknowledged"),
    QUEUE("queue_metrics", "queue_consumers", "gauge", consumers, "Consumers of the queue",
          .other_families = "queue_consumer_count"),
    QUEUE("queue_metrics", "queue_consumer_capacity", "gauge", capacity_ppm,
          "Fraction of the time in which consumers could take more messages", .per_unit = 1000000),
    QUEUE("queue_metrics", "queue_consumer_utilisation", "gauge", capacity_ppm,
          "Consumer capacity, under its older name", .per_unit = 1000000),
    QUEUE("queue_metrics", "stream_segments", "counter", segments, "Segment files of the stream",
          .flags = METRIC_NOT_0),
    NODE("stream_consumer_metrics", "stream_consumer_max_offset_lag", "gauge", stream_lag,
         "Offset lag of the slowest stream consumer on this node", .flags = METRIC_ONLY_IN_SUMS),
    ROW("stream_consumer_metrics", "stream_consumer_max_offset_lag", "gauge", OF_STREAM_LAG, 0,
        "Offset lag of the stream's slowest consumer on this node", .flags = METRIC_ONLY_IN_ROWS),
    WALK("queue_process_memory_bytes", memory, "Memory used by the queue"),
    WALK("queue_messages_ram", in_memory, "Messages in memory"),
    WALK("queue_messages_ram_bytes", bytes_in_memory, "Bytes of messages in memory"),
    WALK("queue_messages_ready_ram", ready_in_memory, "Ready messages in memory"),
    WALK("queue_messages_unacked_ram", unacked_in_memory, "Unacknowledged messages in memory"),
    WALK("queue_messages_persistent", persistent, "Persistent messages"),
    WALK("queue_messages_persistent_bytes", persistent_bytes, "Bytes of persistent messages"),
    WALK("queue_messages_bytes", bytes, "Bytes of messages"),
    WALK("queue_messages_ready_bytes", ready_bytes, "Bytes of ready messages"),
    WALK("queue_messages_unacked_bytes", unacked_bytes, "Bytes of unacknowledged messages"),
    WALK("queue_messages_paged_out", paged_out, "Messages that are only on the disk"),
    WALK("queue_messages_paged_out_bytes", paged_out_bytes,
         "Bytes of messages that are only on the disk"),
    QUEUE("queue_metrics", "queue_head_message_timestamp", "gauge", head_timestamp,
          "Timestamp of the first message",
          .flags = METRIC_WALKS | METRIC_NOT_0 | METRIC_ONLY_IN_ROWS),
    QUEUE("queue_metrics", "queue_disk_reads_total", "counter", disk_reads,
          "Messages read from the disk"),
    QUEUE("queue_metrics", "queue_disk_writes_total", "counter", disk_writes,
          "Messages written to the disk"),
    QUEUE("queue_delivery_metrics", "queue_get_ack_total", "counter", got,
          "Messages fetched by basic.get, to be acknowledged"),
    QUEUE("queue_delivery_metrics", "queue_get_total", "counter", got_no_ack,
          "Messages fetched by basic.get, not to be acknowledged"),
    QUEUE("queue_delivery_metrics", "queue_messages_delivered_ack_total", "counter", delivered,
          "Messages sent to consumers that acknowledge them"),
    QUEUE("queue_delivery_metrics", "queue_messages_delivered_total", "counter", delivered_no_ack,
          "Messages sent to consumers that do not acknowledge them"),
    QUEUE("queue_delivery_metrics", "queue_messages_redelivered_total", "counter", redelivered,
          "Messages redelivered to consumers"),
    QUEUE("queue_delivery_metrics", "queue_messages_acked_total", "counter", acked,
          "Messages that consumers acknowledged"),
    QUEUE("queue_delivery_metrics", "queue_get_empty_total", "counter", got_nothing,
          "Calls of basic.get that found no message"),
    QUEUE("channel_queue_exchange_metrics", "queue_messages_published_total", "counter", published,
          "Messages published to the queue", PAIRS(CHANNEL_QUEUE_EXCHANGE, PUBLISH)),
    QUEUE("queue_exchange_metrics", "queue_exchange_messages_published_total", "counter", published,
          "Messages published to the queue", PAIRS(QUEUE_EXCHANGE, PUBLISH)),
    ROW("queue_coarse_metrics", "queue_info", "gauge", OF_QUEUE, 0, "Type of the queue",
        .other_families = "queue_metrics queue_consumer_count",
        .flags = METRIC_IS_1 | METRIC_TELLS_TYPE | METRIC_ONLY_IN_ROWS),

    /* Members of quorum queues: each figure by its name in RabbitMQ 3.13, and by that in 4.2. */
    RAFT("raft_term_total", "counter", epoch, "Leaders that the queue has had"),
    RAFT("raft_term", "gauge", epoch, "Leaders that the queue has had"),
    RAFT("raft_log_last_written_index", "gauge", added, "Messages that the member has taken"),
    RAFT("raft_last_written_index", "gauge", added, "Messages that the member has taken"),
    RAFT("raft_log_commit_index", "gauge", committed, "Messages that are committed"),
    RAFT("raft_commit_index", "gauge", committed, "Messages that are committed"),
    RAFT("raft_log_last_applied_index", "gauge", committed, "Messages that are committed"),
    RAFT("raft_last_applied", "gauge", committed, "Messages that are committed"),
    RAFT("raft_log_snapshot_index", "gauge", gone, "Messages that have left the member"),
    RAFT("raft_snapshot_index", "gauge", gone, "Messages that have left the member"),
    RAFT("raft_entry_commit_latency_seconds", "gauge", commit_ns, "Time that the last commit took",
         .per_unit = 1000000000),
    RAFT("raft_commit_latency_seconds", "gauge", commit_ns, "Time that the last commit took",
         .per_unit = 1000000000),
    RAFT("raft_max_commit_latency_seconds", "gauge", commit_ns,
         "The longest time that the last commit of a queue took", .per_unit = 1000000000,
         .flags = METRIC_ONLY_IN_SUMS),

    /* Exchanges. */
    EXCHANGE("exchange_messages_published_total", published, "Messages published to the exchange"),
    EXCHANGE("exchange_messages_confirmed_total", outcomes.confirmed,
             "Messages confirmed to clients"),
    EXCHANGE("exchange_messages_unroutable_returned_total", outcomes.returned,
             "Unroutable mandatory messages that were returned"),
    EXCHANGE("exchange_messages_unroutable_dropped_total", outcomes.dropped,
             "Unroutable messages that were dropped"),

    /* Channels. */
    CHANNEL("channel_metrics", "channel_consumers", "gauge", consumers, "Consumers"),
    CHANNEL("channel_metrics", "channel_messages_unacked", "gauge", unacked,
            "Messages that the client did not acknowledge yet"),
    CHANNEL("channel_metrics", "channel_messages_unconfirmed", "gauge", unconfirmed,
            "Messages that are not confirmed to the client yet"),
    CHANNEL("channel_metrics", "channel_messages_uncommitted", "gauge", kept_publishes,
            "Messages that wait for the commit"),
    CHANNEL("channel_metrics", "channel_acks_uncommitted", "gauge", kept_settles,
            "Acknowledgements that wait for the commit"),
    CHANNEL("channel_metrics", "consumer_prefetch", "gauge", prefetch,
            "Prefetch limit of a new consumer; 0: no limit"),
    CHANNEL("channel_metrics", "channel_prefetch", "gauge", global_prefetch,
            "Prefetch limit of the whole channel; 0: no limit"),
    CHANNEL("channel_exchange_metrics", "channel_messages_published_total", "counter", published,
            "Messages that the client published", PAIRS(CHANNEL_EXCHANGE, PUBLISH)),
    CHANNEL("channel_exchange_metrics", "channel_messages_confirmed_total", "counter", confirmed,
            "Messages confirmed to the client", PAIRS(CHANNEL_EXCHANGE, CONFIRM)),
    CHANNEL("channel_exchange_metrics", "channel_messages_unroutable_returned_total", "counter",
            returned, "Unroutable mandatory messages that were returned",
            PAIRS(CHANNEL_EXCHANGE, RETURN_UNROUTABLE)),
    CHANNEL("channel_exchange_metrics", "channel_messages_unroutable_dropped_total", "counter",
            dropped, "Unroutable messages that were dropped",
            PAIRS(CHANNEL_EXCHANGE, DROP_UNROUTABLE)),
    CHANNEL("channel_queue_metrics", "channel_get_ack_total", "counter", got,
            "Messages fetched by basic.get, to be acknowledged", PAIRS(CHANNEL_QUEUE, GET)),
    CHANNEL("channel_queue_metrics", "channel_get_total", "counter", got_no_ack,
            "Messages fetched by basic.get, not to be acknowledged",
            PAIRS(CHANNEL_QUEUE, GET_NO_ACK)),
    CHANNEL("channel_queue_metrics", "channel_messages_delivered_ack_total", "counter", delivered,
            "Messages sent to consumers that acknowledge them", PAIRS(CHANNEL_QUEUE, DELIVER)),
    CHANNEL("channel_queue_metrics", "channel_messages_delivered_total", "counter",
            delivered_no_ack, "Messages sent to consumers that do not acknowledge them",
            PAIRS(CHANNEL_QUEUE, DELIVER_NO_ACK)),
    CHANNEL("channel_queue_metrics", "channel_messages_redelivered_total", "counter", redelivered,
            "Messages redelivered to consumers", PAIRS(CHANNEL_QUEUE, REDELIVER)),
    CHANNEL("channel_queue_metrics", "channel_messages_acked_total", "counter", acked,
            "Messages that the client acknowledged", PAIRS(CHANNEL_QUEUE, ACK)),
    CHANNEL("channel_queue_metrics", "channel_get_empty_total", "counter", got_nothing,
            "Calls of basic.get that found no message", PAIRS(CHANNEL_QUEUE, GET_EMPTY)),

    /* Connections. */
    CONNECTION("connection_coarse_metrics", "connection_incoming_bytes_total", "counter",
               received_bytes, "Bytes from the client"),
    CONNECTION("connection_coarse_metrics", "connection_outgoing_bytes_total", "counter",
               sent_bytes, "Bytes to the client"),
    CONNECTION("connection_metrics", "connection_channels", "gauge", channels, "Open channels"),

    /* What is declared. */
    ROW("vhost_status", "vhost_status", "gauge", OF_VHOST, 0, "1: the vhost can be used",
        .flags = METRIC_OF_CLUSTER | METRIC_IS_1),
    ROW("exchange_bindings", "exchange_bindings", "gauge", OF_DECLARED_EXCHANGE,
        AT(declared_figures, bindings), "Bindings from the exchange", .flags = METRIC_OF_CLUSTER),
    ROW("exchange_names", "exchange_name", "gauge", OF_DECLARED_EXCHANGE, 0,
        "Exchanges that are declared", .flags = METRIC_OF_CLUSTER | METRIC_IS_1),

    /* Shovels and federation. */
    ROW(NULL, "shovel_dynamic", "gauge", OF_DYNAMIC_SHOVELS, 0, "Dynamic shovels on this node"),
    ROW(NULL, "shovel_static", "gauge", OF_STATIC_SHOVELS, 0, "Static shovels on this node"),
    ROW(NULL, "federation_links", "gauge", OF_FEDERATION_LINKS, 0, "Federation links on this node"),
    BRIDGE("link_running", "gauge", running, "1: the shovel or federation link runs"),
    BRIDGE("link_messages_forwarded_total", "counter", forwarded,
           "Messages that the shovel or link has forwarded"),
    BRIDGE("link_messages_pending", "gauge", pending,
           "Messages that its destination has not confirmed"),

    /* Ours. */
    ROW("tokkimq_metrics", "findings", "gauge", OF_FINDINGS, 0,
        "Objects with a finding; the sum over all nodes is that of the cluster",
        .flags = METRIC_OURS),
    ROW("tokkimq_metrics", "backup_age_seconds", "gauge", OF_BACKUPS, 0,
        "Age of the last good scheduled backup; without one, the time since the node's start",
        .flags = METRIC_OURS),
    QUEUE("tokkimq_metrics", "queue_oldest_message_age_seconds", "gauge", oldest_age_s,
          "Age of the oldest message in a queue, or in any queue of the node",
          .flags = METRIC_OURS),
    ROW("tokkimq_metrics", "vhost_bytes", "gauge", OF_SHARE_KIND, 0,
        "Bytes that a virtual host with max-bytes keeps on this node", .flags = METRIC_OURS),
    ROW("tokkimq_metrics", "vhost_max_bytes", "gauge", OF_SHARE, AT(share_figures, limit_bytes),
        "The limit max-bytes of a virtual host", .flags = METRIC_OURS),
    ROW("tokkimq_metrics", "vhost_max_bytes_reached", "gauge", OF_SHARE, AT(share_figures, is_full),
        "1: the virtual host is at max-bytes on this node, and its publishers are blocked",
        .flags = METRIC_OURS),
    OURS_BY_PROTOCOL("protocol_connections", "gauge", connections, "Open connections"),
    OURS_BY_PROTOCOL("protocol_messages_delivered_total", "counter", delivered,
                     "Messages sent to clients"),
    OURS_BY_PROTOCOL("protocol_messages_acknowledged_total", "counter", counted.values[COUNTER_ACK],
                     "Messages that consumers acknowledged"),
    ROW("tokkimq_metrics", "log_sync_duration_seconds", "histogram", OF_SYNC_TIMES, 0,
        "Duration of message store syncs; a publisher confirm waits for one", .flags = METRIC_OURS,
        .per_unit = 1000000000, .ranges = &log_sync_ranges),
    OURS("log_size_bytes", "gauge", log_bytes, "Disk space used by the message store"),
    OURS("log_cleaned_segments_total", "counter", cleaned_segments,
         "Segment files that compaction has emptied"),
    OURS("log_moved_bytes_total", "counter", moved_bytes, "Bytes that compaction has rewritten"),
    OURS("messages_set_aside_total", "counter", set_aside,
         "Messages that could not be read back from the disk"),
    ROW("tokkimq_metrics", "messages_dropped_total", "counter", OF_DROP_REASON, 0,
        "Messages that the broker dropped although nobody asked for that", .flags = METRIC_OURS),
    OURS("queue_elections_total", "counter", elections,
         "Times that this node became the leader of a replicated queue"),
    OURS("queue_unsynced_elections_total", "counter", unsynced_elections,
         "Times that this node became leader with an out-of-sync replica: messages may be lost"),
    OURS("queue_messages_rescued_total", "counter", rescued_messages,
         "Messages that were moved to a rescue queue because a new leader lacked them"),
    OURS("replicated_queues_unavailable", "gauge", unavailable_queues,
         "Replicated queues without a leader or a majority, as this node sees it"),
    OURS("replicated_queues_degraded", "gauge", degraded_queues,
         "Queues led by this node with a member that is down, not in sync or missing"),
    OURS("replicas_out_of_sync", "gauge", unsynced_replicas,
         "Members of the queues led by this node that are down or not in sync"),
    OURS("etcd_voters_online", "gauge", etcd_voters_online,
         "Voters of the cluster's etcd that answer this node"),
    OURS("etcd_voters_missing", "gauge", etcd_voters_missing,
         "Voters of the cluster's etcd that do not answer this node, or have given up their vote"),
    OURS("resident_memory_bytes", "gauge", memory_bytes, "Memory in use"),
    ROW("tokkimq_metrics", "shard_turns_total", "counter", OF_SHARD, AT(shard_figures, turns),
        "Event loop iterations of a thread that serves clients", .flags = METRIC_OURS),
    ROW("tokkimq_metrics", "shard_busy_seconds_total", "counter", OF_SHARD,
        AT(shard_figures, busy_ns), "Time that the thread was busy", .flags = METRIC_OURS,
        .per_unit = 1000000000),

    /* Parts of the resident memory. */
    MEMORY("memory_classic_queue_erlang_process_bytes", queue_bytes,
           "Memory of queues and their messages"),
    MEMORY("memory_binary_heap_bytes", passing_bytes,
           "Memory of data in transit: input, output and pending writes"),
    MEMORY("memory_client_connection_other_bytes", connection_bytes,
           "Memory of connections and channels"),
    MEMORY("memory_other_system_bytes", other_bytes, "All other memory of the process"),
};
const size_t metric_count = ARRAY_LEN(metrics);
