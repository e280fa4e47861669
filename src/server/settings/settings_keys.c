/* SPDX-License-Identifier: Apache-2.0 */
/* The table of configuration keys: all that RabbitMQ 3.10 to 4.x know, and our own. */
#include "server/settings/settings_keys.h"

#include "proto/amqp10/amqp10.h"
#include "proto/mqtt/conn/mqtt.h"
#include "proto/port_keys.h"
#include "proto/stomp/stomp.h"
#include "proto/stream/rsp.h"
#include "server/settings/client_tls_keys.h"

const struct protocol_module *const protocol_modules[] = {&amqp10_module, &stomp_module,
                                                          &mqtt_module, &rsp_module, NULL};

#define KEYS_STRUCT struct settings
#define KEYS_GROUP NULL

#define LOG(key, check, ...)                                                                       \
    {                                                                                              \
        .name = (key), .type = SETTING_LOG, .rule = &(check), __VA_ARGS__                          \
    }
#define LIMIT(name, field, least, ...)                                                             \
    WORKS(name, SETTING_LIMIT, limits.field, least, SIZE_MAX_BYTES, __VA_ARGS__)
#define PERMIT(feature, field)                                                                     \
    ENUM("deprecated_features.permit." feature, field,                                             \
         WORDS({"true", 0}, {"false", 1}, {"on", 0}, {"off", 1}))
#define FORMATION(name, type, field, least, most, ...)                                             \
    WORKS("cluster_formation." name, type, formation.field, least, most, __VA_ARGS__)

/* The terms of a backend of peer discovery. Most of its options repeat its name. */
#define DISCOVERY_TERM(backend, option)                                                            \
    "rabbit.cluster_formation.peer_discovery_" backend "." option
#define DISCOVERY_TERMS(backend)                                                                   \
    TERMS("cluster_formation." backend ".*", DISCOVERY_TERM(backend, "*")),                        \
        TERMS("cluster_formation." backend ".*", DISCOVERY_TERM(backend, backend "_*"))
#define RECONCILIATION "quorum_queue.continuous_membership_reconciliation."
/* A term that tunes RabbitMQ's internals and has no key in rabbitmq.conf. */
#define INTERNAL(term) TERMS("erlang.$", term)

#define FAILURE_TIME "the time after which a silent node counts as down is fixed"

/* Either value turns the interceptor on. The terms are those of RabbitMQ 3.12 to 4.1, and of 4.2. */
#define INTERCEPTOR(key, field)                                                                    \
    ENUM("message_interceptors.incoming." key ".overwrite", node.interceptors.field,               \
         WORDS({"false", INTERCEPTOR_ADDS}, {"true", INTERCEPTOR_OVERWRITES}),                     \
         .term = "rabbit.incoming_message_interceptors." key),                                     \
        TERMS("message_interceptors.incoming." key ".overwrite",                                   \
              "rabbit.message_interceptors.rabbit_msg_interceptor_" #field)

#define LOG_ROTATION(begin)                                                                        \
    LOG(begin ".rotation.date", rule_date), LOG(begin ".rotation.size", rule_count),               \
        LOG(begin ".rotation.count", rule_count), LOG(begin ".rotation.compress", rule_flag)
#define CATEGORY_TERM(category, key, term)                                                         \
    TERMS("log." category ".rotation." key, "rabbit.log.categories." category "." term)
#define CATEGORY_ROTATION(category)                                                                \
    LOG_ROTATION("log." category), CATEGORY_TERM(category, "date", "rotate_on_date"),              \
        CATEGORY_TERM(category, "size", "max_no_bytes"),                                           \
        CATEGORY_TERM(category, "count", "max_no_files"),                                          \
        CATEGORY_TERM(category, "compress", "compress_on_rotate")
#define LOG_CATEGORY(category)                                                                     \
    LOG("log." category ".level", rule_level), LOG("log." category ".file", rule_text),            \
        CATEGORY_ROTATION(category)
#define LOG_FORMATTER(begin)                                                                       \
    LOG(begin, rule_format), LOG(begin ".time_format", rule_time_format),                          \
        LOG(begin ".level_format", rule_level_format), LOG(begin ".single_line", rule_flag),       \
        LOG(begin ".plaintext.format", rule_text), LOG(begin ".json.field_map", rule_field_map),   \
        LOG(begin ".json.verbosity_map", rule_verbosity_map)

/* The first row that matches counts. */
const struct setting_key setting_keys[] = {
    /* Ours. */
    WORKS("tokkimq.data_dir", SETTING_TEXT, data_dir, 0, 0, .initial = "data"),
    WORKS("tokkimq.node_name", SETTING_TEXT, node_name, 0, 0),
    WORKS("tokkimq.address", SETTING_TEXT, address, 0, 0),
    WORKS("tokkimq.shards", SETTING_NUMBER, shards, 1, 63),
    WORKS("tokkimq.spin", SETTING_NUMBER32, node.spin_us, 0, 100000, .initial = "50"),
    WORKS("tokkimq.otlp_traces_url", SETTING_TEXT, otlp_traces_url, 0, 0),
    CLIENT_TLS("tokkimq.otlp_ssl_options"),
    WORKS("tokkimq.alert_webhook_url", SETTING_TEXT, alert_webhook_url, 0, 0),
    CLIENT_TLS("tokkimq.alert_ssl_options"),
    WORKS("tokkimq.standby", SETTING_TEXT, standby_place, 0, 0),
    WORKS("tokkimq.backup.place", SETTING_TEXT, backup.place, 0, 0),
    WORKS("tokkimq.backup.interval", SETTING_NUMBER32, backup.interval_s, 1, UINT32_MAX,
          .initial = "3600"),
    WORKS("tokkimq.backup.keep", SETTING_NUMBER32, backup.keep, 1, BACKUPS_KEPT_MAX,
          .initial = "24"),
    WORKS("tokkimq.backup.max_age", SETTING_NUMBER32, backup.max_age_s, 1, UINT32_MAX,
          WORDS({"infinity", 0})),
    WORKS("tokkimq.backup.key_file", SETTING_TEXT, backup.key_file, 0, 0),
    WORKS("tokkimq.backup.s3.endpoint", SETTING_TEXT, backup.s3.endpoint, 0, 0),
    CHOICE("tokkimq.backup.s3.proxy", backup.s3.proxy, rule_http_proxy),
    WORKS("tokkimq.backup.s3.region", SETTING_TEXT, backup.s3.region, 0, 0),
    ENUM("tokkimq.backup.s3.addressing_style", backup.s3.addressing,
         WORDS({"auto", S3_AUTO}, {"path", S3_PATH_STYLE}, {"virtual", S3_VIRTUAL_HOSTED})),
    WORKS("tokkimq.backup.s3.access_key_id", SETTING_TEXT, backup.s3.access_key_id, 0, 0),
    WORKS("tokkimq.backup.s3.secret_key", SETTING_TEXT, backup.s3.secret_key, 0, 0),
    WORKS("tokkimq.backup.s3.credentials_file", SETTING_TEXT, backup.s3.credentials_file, 0, 0),
    CLIENT_TLS("tokkimq.backup.s3.ssl_options"),
    WORKS("tokkimq.alarm_headroom", SETTING_SIZE, limits.alarm_headroom_bytes, 0, 1ULL << 40),
    WORKS("tokkimq.queue_memory", SETTING_SIZE, limits.queue_memory_bytes, 1U << 20,
          SIZE_MAX_BYTES),
    WORKS("tokkimq.log_segment_size", SETTING_SIZE, segment_bytes, 1U << 20, 1U << 30),
    WORKS("tokkimq.compatibility", SETTING_ENUM, node.level, 1, 0,
          WORDS({COMPATIBILITY_NAME_3_13, COMPATIBILITY_3_13},
                {COMPATIBILITY_NAME_4_2, COMPATIBILITY_4_2},
                {COMPATIBILITY_NAME_4_3, COMPATIBILITY_4_3})),
    WORKS("tokkimq.recover", SETTING_BOOL, recovers, 0, 0),
    WORKS("tokkimq.witness", SETTING_BOOL, node.is_witness, 0, 0),
    WORKS("tokkimq.port_mapper", SETTING_BOOL, far_tools.has_port_mapper, 0, 0, .initial = "true"),
    WORKS("tokkimq.pid_file", SETTING_TEXT, pid_file, 0, 0),

    /* Listeners and connections. */
    TERMS("listeners.tcp.$", "rabbit.tcp_listeners.$"),
    WORKS("listeners.tcp", SETTING_LISTENER, amqp.plain, 0, 0, .term = "rabbit.tcp_listeners"),
    WORKS("listeners.tcp.$", SETTING_LISTENER, amqp.plain, 0, 0),
    WORKS("heartbeat", SETTING_NUMBER32, limits.heartbeat_s, 0, 65535),
    /* 0 means no limit: the largest frame here, and as many channels as the protocol can count. */
    WORKS("frame_max", SETTING_BYTES32, limits.frame_max, 4096, 524288, WORDS({"0", 524288})),
    WORKS("channel_max", SETTING_NUMBER32, limits.channel_max, 1, 65535, WORDS({"0", UINT16_MAX})),
    WORKS("max_channels_per_connection", SETTING_NUMBER32, limits.channel_max, 1, 65535,
          WORDS({"0", UINT16_MAX})),
    WORKS("handshake_timeout", SETTING_NUMBER32, limits.handshake_ms, 1, 3600000,
          WORDS({"infinity", UINT32_MAX})),
    WORKS("max_message_size", SETTING_NUMBER, limits.message_max_bytes, 0, 536870912),
    TUNING("num_acceptors.*", .members = "tcp ssl"),
    TUNING("num_tcp_acceptors"),
    TUNING("num_ssl_acceptors"),
    LISTEN_OPTIONS("tcp_listen_options", amqp.socket),
    WORKS("reverse_dns_lookups", SETTING_BOOL, node.shows_host_names, 0, 0),
    WORKS("initial_frame_max", SETTING_BYTES32, limits.initial_frame_max, 4096, 131072),
    TUNING("socket_writer.*", .term = "rabbit.writer_gc_threshold", .members = "gc_threshold"),
    WORKS("ranch_connection_max", SETTING_LIMIT, amqp.clients_max, 0, SIZE_MAX_BYTES),
    WORKS("proxy_protocol", SETTING_BOOL, amqp.expects_proxy, 0, 0),
    ITEM("tokkimq.proxy_protocol_from.$", rule_address_range), /* only from these balancers */
    LIMIT("connection_max", connections_max, 0),
    LIMIT("max_connections", connections_max, 0),
    LIMIT("channel_max_per_node", channels_max, 1),
    LIMIT("consumer_max_per_channel", consumers_max, 1),
    LIMIT("vhost_max", vhosts_max, 0),
    LIMIT("cluster_queue_limit", queues_max, 0),
    LIMIT("cluster_exchange_limit", exchanges_max, 0),

    /* AMQP 1.0 and MQTT. */
    KEYS_OF(amqp10_module.keys),
    KEYS_OF(mqtt_module.keys),

    /* TLS. */
    WORKS("listeners.ssl", SETTING_LISTENER, amqp.tls, 0, 0),
    WORKS("listeners.ssl.$", SETTING_LISTENER, amqp.tls, 0, 0, .term = "rabbit.ssl_listeners*"),
    TLS_OPTIONS("ssl_options"),
    ITEM("ssl_options.ip", rule_text),
    WORKS("ssl_cert_login_from", SETTING_TEXT, name_from, 0, 0),
    WORKS("ssl_cert_login_san_type", SETTING_TEXT, name_type, 0, 0),
    WORKS("ssl_cert_login_san_index", SETTING_NUMBER32, name_index, 0, 1000),
    ITEM("erlang.ssl_versions.$", rule_any), /* for options that name no versions */
    TERMS("erlang.ssl_versions.*", "ssl.versions.*"),
    TERMS("erlang.ssl_versions.*", "ssl.protocol_version.*"),
    TERMS("erlang.ssl_versions.1", "ssl.protocol_version"),
    TUNING("ssl_allow_poodle_attack"), /* there is no SSL 3 */
    WORKS("ssl_handshake_timeout", SETTING_NUMBER32, tls_handshake_ms, 0, UINT32_MAX,
          WORDS({"infinity", 0})),

    /* Resources. */
    WORKS("vm_memory_high_watermark.relative", SETTING_PART, limits.memory_bytes, 0, 0,
          .term = "rabbit.vm_memory_high_watermark"),
    WORKS("vm_memory_high_watermark.absolute", SETTING_SIZE, limits.memory_bytes, 0,
          SIZE_MAX_BYTES),
    WORKS("disk_free_limit.relative", SETTING_PART, limits.disk_free_bytes, 0, 0,
          .term = "rabbit.disk_free_limit.mem_relative"),
    WORKS("disk_free_limit.absolute", SETTING_SIZE, limits.disk_free_bytes, 0, SIZE_MAX_BYTES,
          .initial = "50MB", .term = "rabbit.disk_free_limit"),
    TUNING("vm_memory_high_watermark_paging_ratio"),
    WARNED("vm_memory_calculation_strategy", "used memory is the resident size of the process",
           .agrees = "rss"),
    WORKS("total_memory_available_override_value", SETTING_SIZE, limits.memory_total_bytes, 0,
          SIZE_MAX_BYTES, WORDS({"undefined", 0})),
    TUNING("memory_monitor_interval"),

    /* Encrypted values: encrypted_values.c reads these before all others. */
    ITEM("config_entry_decoder", rule_nothing),
    ITEM("config_entry_decoder.passphrase", rule_any),
    ITEM("config_entry_decoder.passphrase.file", rule_text),
    ITEM("config_entry_decoder.cipher", rule_text),
    ITEM("config_entry_decoder.hash", rule_text),
    ITEM("config_entry_decoder.iterations", rule_count),

    /* Users. */
    WORKS("default_vhost", SETTING_STR, node.defaults.vhost, 0, 255, .initial = "/"),
    WORKS("default_user", SETTING_STR, node.defaults.user, 0, 255, .initial = "guest"),
    WORKS("default_pass", SETTING_STR, node.defaults.password, 0, 255, .initial = "guest"),
    WORKS("default_permissions.configure", SETTING_STR, node.defaults.permissions.of[0], 0, 1000,
          .initial = ".*", .term = "rabbit.default_permissions.1", .rule = &rule_any),
    WORKS("default_permissions.write", SETTING_STR, node.defaults.permissions.of[1], 0, 1000,
          .initial = ".*", .term = "rabbit.default_permissions.2", .rule = &rule_any),
    WORKS("default_permissions.read", SETTING_STR, node.defaults.permissions.of[2], 0, 1000,
          .initial = ".*", .term = "rabbit.default_permissions.3", .rule = &rule_any),
    WORKS("loopback_users", SETTING_LOOPBACK, loopback_users, 0, 0),
    WORKS("loopback_users.$", SETTING_LOOPBACK, loopback_users, 0, 0),
    ITEM("default_user_tags*", rule_any),
    ITEM("default_users.$.vhost_pattern", rule_pattern),
    ITEM("default_users.$.password", rule_text),
    ITEM("default_users.$.configure", rule_pattern),
    ITEM("default_users.$.write", rule_pattern),
    ITEM("default_users.$.read", rule_pattern),
    ITEM("default_users.$.tags", rule_any),
    WORKS("anonymous_login_user", SETTING_TEXT, anonymous_user, 0, 255),
    WORKS("anonymous_login_pass", SETTING_TEXT, anonymous_password, 0, 255),
    ITEM("auth_mechanisms.$", rule_mechanism),
    KEYS_OF(login_keys),
    ITEM("password_hashing_module", rule_hashing),
    ITEM("credential_validator.validation_backend", rule_validator),
    WORKS("credential_validator.min_length", SETTING_NUMBER, node.passwords.least_bytes, 0, 255,
          .initial = "5"),
    WORKS("credential_validator.regexp", SETTING_TEXT, node.passwords.pattern, 0, 0),

    /* Queues. */
    WORKS("default_queue_type", SETTING_STR, node.default_queue_type, 0, 0),
    WORKS("consumer_timeout", SETTING_NUMBER, limits.ack_timeout_ms, 0, 315360000000,
          WORDS({"undefined", 0}, {"infinity", 0}, {"none", 0}, {"false", 0})),
    WORKS("consumer_disconnected_timeout", SETTING_NUMBER, limits.disconnected_timeout_ms, 0,
          315360000000),
    WORKS("undo_window", SETTING_NUMBER, limits.undo_window_ms, 0, 315360000000,
          .initial = "600000"),
    ITEM("default_policies.operator.*", rule_any),
    ITEM("default_limits.vhosts.$.pattern", rule_pattern),
    ITEM("default_limits.vhosts.$.max_connections", rule_count),
    ITEM("default_limits.vhosts.$.max_queues", rule_count),
    INTERCEPTOR("set_header_timestamp", timestamp),
    INTERCEPTOR("set_header_routing_node", routing_node),
    WORKS("message_interceptors.outgoing.timestamp.enabled", SETTING_BOOL,
          node.interceptors.sent_time, 0, 0,
          .term = "rabbit.message_interceptors.rabbit_msg_interceptor_timestamp.enabled"),
    LATER("message_interceptors.*", "this message interceptor"),
    LIMIT("runtime_parameters.limits.policy", policies_max, 0),
    LIMIT("runtime_parameters.limits.operator_policy", operator_policies_max, 0),
    LIMIT("runtime_parameters.limits.vhost-limits", vhost_limits_max, 0),
    LIMIT("runtime_parameters.limits.shovel", shovels_max, 0),
    LIMIT("runtime_parameters.limits.federation-upstream", upstreams_max, 0),
    LIMIT("runtime_parameters.limits.federation-upstream-set", upstream_sets_max, 0),
    WARNED("runtime_parameters.limits.*", "no parameter can have a component of this name"),
    WORKS("queue_types.classic.enabled", SETTING_BOOL, limits.takes_queues[QUEUE_CLASSIC], 0, 0,
          .term = "rabbit.classic_queues_enabled"),
    WORKS("queue_types.quorum.enabled", SETTING_BOOL, limits.takes_queues[QUEUE_QUORUM], 0, 0,
          .term = "rabbit.quorum_queues_enabled"),
    WORKS("queue_types.stream.enabled", SETTING_BOOL, limits.takes_queues[QUEUE_STREAM], 0, 0,
          .term = "rabbit.stream_queues_enabled"),
    WORKS("exchange_types.local_random.enabled", SETTING_BOOL, limits.takes_local_random, 0, 0,
          .term = "rabbit.local_random_exchange_enabled"),
    WORKS("queue_leader_locator", SETTING_TEXT, queue_leader_locator, 0, 0),
    WORKS("queue_master_locator", SETTING_TEXT, queue_master_locator, 0, 0),
    TUNING("classic_queue.*",
           .members = "default_version flow_control consumer_unsent_message_limit "
                      "index_v2_segment_entry_count store_v2_max_cache_size store_v2_check_crc32"),
    TERMS("classic_queue.*", "rabbit.classic_queue_*"),
    WORKS("quorum_queue.initial_cluster_size", SETTING_NUMBER32, replicas.initial_group_size, 1,
          UINT32_MAX, .term = "rabbit.quorum_cluster_size"),
    WORKS("quorum_queue.member_placement_tag", SETTING_TEXT, replicas.placement_tag, 0, 0,
          .term = "rabbit.quorum_queue_member_placement_tag"),
    TERMS(RECONCILIATION "*", "rabbit.quorum_membership_reconciliation_*"),
    WORKS(RECONCILIATION "enabled", SETTING_BOOL, replicas.reconciles, 0, 0),
    WORKS(RECONCILIATION "target_group_size", SETTING_NUMBER32, replicas.target_group_size, 1,
          UINT32_MAX),
    WARNED(RECONCILIATION "auto_remove", "forget_cluster_node always removes its node's members",
           .agrees = "true on"),
    WARNED(RECONCILIATION "*", "the time between two checks of the members is fixed",
           .members = "interval trigger_interval"),
    WORKS("quorum_queue.property_equivalence.relaxed_checks_on_redeclaration", SETTING_BOOL,
          node.relaxes_redeclaration, 0, 0,
          .term = "rabbit.quorum_relaxed_checks_on_redeclaration"),
    TUNING("quorum_queue.compute_checksums", .term = "rabbit.quorum_compute_checksums"),
    TUNING("quorum_queue.commands_soft_limit", .term = "rabbit.quorum_commands_soft_limit"),
    TUNING("quorum_queue.*"),
    TUNING("queue_index_embed_msgs_below"),
    TUNING("queue_index_max_journal_entries"),
    TUNING("msg_store_*",
           .members =
               "file_size_limit shutdown_timeout credit_disc_bound io_batch_size index_module"),
    TUNING("message_store_shutdown_timeout"),
    TERMS("raft.$", "ra.*"),
    TERMS("raft.adaptive_failure_detector.*", "aten.*"),
    WARNED("raft.data_dir", "quorum queues are stored in the data directory",
           .term = "ra.data_dir"),
    WARNED("raft.adaptive_failure_detector.*", FAILURE_TIME,
           .members = "detection_threshold heartbeat_interval poll_interval scaling_factor"),
    TUNING("raft.*", .members =
                         "segment_max_entries segment_max_size_bytes segment_compute_checksums "
                         "snapshot_chunk_size wal_compute_checksums wal_hibernate_after "
                         "wal_max_batch_size wal_max_entries wal_max_size_bytes"),
    TUNING("vhost_restart_strategy"),
    TUNING("background_gc_*", .members = "enabled target_interval"),
    TUNING("delegate_count"),
    TUNING("default_worker_pool_size"),
    TUNING("cluster_keepalive_interval"),
    WORKS("mirroring_sync_batch_size", SETTING_BYTES32, replicas.sync_batch, 1, 1000000),
    WORKS("mirroring_sync_max_throughput", SETTING_SIZE, replicas.sync_bytes_per_s, 0,
          SIZE_MAX_BYTES),
    TUNING("mirroring_*", .members = "flow_control sync_batch_size sync_max_throughput"),
    TUNING("lazy_queue_explicit_gc_run_operation_threshold"),
    TUNING("queue_explicit_gc_run_operation_threshold"),

    /* Clusters. */
    WORKS("cluster_name", SETTING_STR, node.cluster_name, 0, 0),
    ITEM("cluster_formation.peer_discovery_backend", rule_text),
    ITEM("cluster_formation.node_type", rule_node_type),
    FORMATION("registration.enabled", SETTING_BOOL, registers, 0, 0,
              .term = "rabbit.cluster_formation.perform_registration"),
    FORMATION("registration", SETTING_BOOL, registers, 0, 0),
    FORMATION("target_cluster_size_hint", SETTING_NUMBER32, size_hint, 1, 255),
    FORMATION("discovery_retry_limit", SETTING_NUMBER32, retry_limit, 0, UINT32_MAX,
              WORDS({"unlimited", UINT32_MAX})),
    FORMATION("discovery_retry_interval", SETTING_NUMBER32, retry_interval_ms, 1, 3600000),
    ITEM("cluster_formation.classic_config.nodes.$", rule_text),
    DISCOVERY_TERMS("dns"),
    DISCOVERY_TERMS("k8s"),
    DISCOVERY_TERMS("etcd"),
    DISCOVERY_TERMS("consul"),
    DISCOVERY_TERMS("aws"),
    TERMS("cluster_formation.k8s.tls.*", DISCOVERY_TERM("k8s", "ssl_options.*")),
    TERMS("cluster_formation.node_cleanup.*", "rabbit.cluster_formation.node_cleanup.cleanup_*"),
    FORMATION("dns.hostname", SETTING_TEXT, dns_name, 0, 0),
    FORMATION("k8s.seed_node", SETTING_TEXT, k8s_seed, 0, 0),
    FORMATION("k8s.ordinal_start", SETTING_NUMBER32, k8s_first_ordinal, 0, INT32_MAX),
    FORMATION("k8s.address_type", SETTING_TEXT, k8s_api.address_type, 0, 0),
    FORMATION("k8s.scheme", SETTING_TEXT, k8s_api.scheme, 0, 0),
    FORMATION("k8s.host", SETTING_TEXT, k8s_api.host, 0, 0),
    FORMATION("k8s.port", SETTING_NUMBER32, k8s_api.port, 0, 65535),
    FORMATION("k8s.token_path", SETTING_TEXT, k8s_api.token_file, 0, 0),
    FORMATION("k8s.cert_path", SETTING_TEXT, k8s_api.authority_file, 0, 0),
    FORMATION("k8s.namespace_path", SETTING_TEXT, k8s_api.namespace_file, 0, 0),
    FORMATION("k8s.service_name", SETTING_TEXT, k8s_api.service, 0, 0),
    CHOICE("cluster_formation.k8s.hostname_suffix", formation.k8s_api.suffix, rule_any),
    CLIENT_TLS("cluster_formation.k8s.tls"),
    TUNING("cluster_formation.k8s.*", .may_restrict = true),
    ITEM("cluster_formation.etcd.endpoints", rule_nothing),
    ITEM("cluster_formation.etcd.endpoints.$", rule_text),
    ITEM("cluster_formation.etcd.host", rule_text),
    ITEM("cluster_formation.etcd.port", rule_count),
    ITEM("cluster_formation.etcd.scheme", rule_scheme),
    ITEM("cluster_formation.etcd.key_prefix", rule_text,
         .term = DISCOVERY_TERM("etcd", "etcd_prefix")),
    ITEM("cluster_formation.etcd.cluster_name", rule_text),
    FORMATION("etcd.node_ttl", SETTING_NUMBER32, etcd.ttl_s, 2, 86400),
    FORMATION("etcd.username", SETTING_TEXT, etcd.client.login.user, 0, 0),
    FORMATION("etcd.password", SETTING_TEXT, etcd.client.login.password, 0, 0),
    CHOICE("cluster_formation.consul.scheme", formation.consul.scheme, rule_scheme),
    FORMATION("consul.host", SETTING_TEXT, consul.host, 0, 0),
    FORMATION("consul.port", SETTING_NUMBER32, consul.port, 1, 65535),
    FORMATION("consul.acl_token", SETTING_TEXT, consul.token, 0, 0),
    FORMATION("consul.cluster_name", SETTING_TEXT, consul.cluster, 0, 0),
    FORMATION("consul.svc", SETTING_TEXT, consul.service, 0, 0),
    FORMATION("consul.svc_id", SETTING_TEXT, consul.service_id, 0, 0),
    FORMATION("consul.svc_addr", SETTING_TEXT, consul.address, 0, 0),
    FORMATION("consul.svc_addr_auto", SETTING_BOOL, consul.has_auto_address, 0, 0),
    FORMATION("consul.svc_addr_use_nodename", SETTING_BOOL, consul.uses_node_name, 0, 0,
              .term = DISCOVERY_TERM("consul", "consul_svc_addr_nodename")),
    FORMATION("consul.svc_port", SETTING_NUMBER32, consul.service_port, 1, 65535),
    FORMATION("consul.svc_ttl", SETTING_NUMBER32, consul.ttl_s, 1, 86400),
    FORMATION("consul.deregister_after", SETTING_NUMBER32, consul.deregister_after_s, 0,
              UINT32_MAX),
    FORMATION("consul.include_nodes_with_warnings", SETTING_BOOL, consul.includes_warnings, 0, 0),
    ITEM("cluster_formation.consul.svc_tags", rule_nothing),
    ITEM("cluster_formation.consul.svc_meta", rule_nothing),
    ITEM("cluster_formation.consul.svc_tags.$", rule_text),
    ITEM("cluster_formation.consul.svc_meta.$", rule_any),
    TUNING("cluster_formation.consul.use_longname"), /* nodes register their full names */
    TUNING("cluster_formation.consul.domain_suffix",
           .term = DISCOVERY_TERM("consul", "consul_domain")),
    TUNING("cluster_formation.consul.lock_*",
           .members = "prefix timeout wait_time"), /* no lock is needed (discovery/next_step.h) */
    TUNING("cluster_formation.etcd.lock_*", .members = "timeout wait_time"),
    TUNING("cluster_formation.lock_retry_*", .members = "limit timeout"),
    TUNING("cluster_formation.internal_lock_retries"),
    TUNING("cluster_formation.randomized_startup_delay_range*", .members = ".min .max"),
    FORMATION("node_cleanup.interval", SETTING_NUMBER32, cleanup_interval_s, 0, UINT32_MAX),
    FORMATION("node_cleanup.only_log_warning", SETTING_BOOL, cleanup_only_warns, 0, 0),
    CLIENT_TLS("cluster_formation.etcd.ssl_options"),
    CLIENT_TLS("cluster_formation.consul.ssl_options"),
    FORMATION("consul.svc_addr_nic", SETTING_TEXT, consul.interface, 0, 0),
    ITEM("cluster_formation.proxy.http_proxy", rule_text),
    ITEM("cluster_formation.proxy.https_proxy", rule_text),
    ITEM("cluster_formation.proxy.proxy_exclusions", rule_nothing),
    ITEM("cluster_formation.proxy.proxy_exclusions.$", rule_text),
    FORMATION("aws.region", SETTING_TEXT, aws.region, 0, 0,
              .term = DISCOVERY_TERM("aws", "aws_ec2_region")),
    FORMATION("aws.access_key_id", SETTING_TEXT, aws.key_id, 0, 0,
              .term = DISCOVERY_TERM("aws", "aws_access_key")),
    FORMATION("aws.secret_key", SETTING_TEXT, aws.secret, 0, 0),
    FORMATION("aws.use_autoscaling_group", SETTING_BOOL, aws.uses_group, 0, 0,
              .term = DISCOVERY_TERM("aws", "aws_autoscaling")),
    FORMATION("aws.use_private_ip", SETTING_BOOL, aws.uses_private_ip, 0, 0),
    ITEM("cluster_formation.aws.instance_tags", rule_nothing,
         .term = DISCOVERY_TERM("aws", "aws_ec2_tags")),
    ITEM("cluster_formation.aws.instance_tags.$", rule_any,
         .term = DISCOVERY_TERM("aws", "aws_ec2_tags.$")),
    ITEM("cluster_formation.aws.ec2_instance_states.$", rule_text),
    ITEM("cluster_formation.aws.hostname_path", rule_text),
    ITEM("cluster_formation.aws.hostname_path.$", rule_text,
         .term = DISCOVERY_TERM("aws", "aws_hostname_paths.$")),
    ITEM("cluster_nodes.1.$", rule_text), /* {[rabbit@a, rabbit@b], disc} */
    ITEM("cluster_nodes.2", rule_node_type),
    ITEM("cluster_partition_handling", rule_partition_handling,
         .term = "rabbit.cluster_partition_handling.1"),
    ITEM("cluster_partition_handling.pause_if_all_down.recover", rule_partition_recovery,
         .term = "rabbit.cluster_partition_handling.3"),
    ITEM("cluster_partition_handling.pause_if_all_down.nodes.$", rule_text),
    TERMS("cluster_partition_handling.pause_if_all_down.nodes.*",
          "rabbit.cluster_partition_handling.2.*"),
    ITEM("cluster_tags.$", rule_any),
    ITEM("node_tags.$", rule_any),
    WARNED("net_ticktime", FAILURE_TIME, .term = "kernel.net_ticktime"),
    TUNING("metadata_store.*", .term = "rabbit.khepri_*",
           .members =
               "khepri.default_timeout default_timeout khepri.snapshot_interval snapshot_interval"),
    TUNING("mnesia_table_loading_retry_*", .members = "limit timeout"),
    WORKS("distribution.listener.interface", SETTING_TEXT, far_tools.address, 0, 0,
          .term = "kernel.inet_dist_use_interface"),
    TERMS("distribution.listener.interface", "kernel.inet_dist_listen_options.ip"),
    WORKS("distribution.listener.port_range.min", SETTING_NUMBER32, far_tools.first, 0, 65535,
          WORDS({"undefined", 0}), .term = "kernel.inet_dist_listen_min"),
    WORKS("distribution.listener.port_range.max", SETTING_NUMBER32, far_tools.last, 0, 65535,
          WORDS({"undefined", 0}), .term = "kernel.inet_dist_listen_max"),
    WORKS("prevent_startup_if_node_was_reset", SETTING_BOOL, guards_against_reset, 0, 0),

    /* Definitions. */
    WORKS("load_definitions", SETTING_TEXT, definitions[0], 0, 0),
    WORKS("definitions.local.path", SETTING_TEXT, definitions[1], 0, 0,
          .term = "rabbit.definitions.local_path"),
    WORKS("management.load_definitions", SETTING_TEXT, definitions[2], 0, 0),
    ENUM("definitions.import_backend", downloads_definitions,
         WORDS({"local_filesystem", 0}, {"https", 1}, {"local", 0}, {"http", 1},
               {"rabbit_definitions_import_local_filesystem", 0},
               {"rabbit_definitions_import_https", 1},
               {"rabbitmq_definitions_import_local_filesystem", 0},
               {"rabbitmq_definitions_import_http", 1})),
    WORKS("definitions.https.url", SETTING_TEXT, definitions_url, 0, 0,
          .term = "rabbit.definitions.url"),
    CLIENT_TLS("definitions.tls"),
    TERMS("definitions.tls*", "rabbit.definitions.ssl_options*"),
    WORKS("definitions.skip_if_unchanged", SETTING_BOOL, skips_unchanged_definitions, 0, 0),
    TUNING("definitions.hashing.algorithm", .term = "rabbit.definitions.hashing_algorithm"),

    /* The log for people. */
    LOG("tokkimq.log_level", rule_level), /* --log-level */
    LOG("tokkimq.logs", rule_logs),       /* $RABBITMQ_LOGS */
    LOG("tokkimq.log", rule_text),        /* $RABBITMQ_LOG */
    LOG("log.dir", rule_text, .term = "rabbit.log_root"),
    LOG("log.default.level", rule_level),
    CATEGORY_ROTATION("default"),
    LOG("log.file", rule_text, .term = "rabbit.log.file.file"),
    LOG("log.file.level", rule_level),
    LOG_ROTATION("log.file"),
    TERMS("log.file.rotation.size", "rabbit.log.file.size"),
    TERMS("log.file.rotation.date", "rabbit.log.file.date"),
    TERMS("log.file.rotation.count", "rabbit.log.file.count"),
    TERMS("log.file.rotation.compress", "rabbit.log.file.compress"),
    LOG_FORMATTER("log.file.formatter"),
    LOG("log.console", rule_flag, .term = "rabbit.log.console.enabled"),
    LOG("log.console.level", rule_level),
    LOG("log.console.stdio", rule_stdio),
    LOG("log.console.use_colors", rule_flag),
    LOG("log.console.color_esc_seqs.$", rule_any),
    LOG_FORMATTER("log.console.formatter"),
    LOG("log.syslog", rule_flag, .term = "rabbit.log.syslog.enabled"),
    LOG("log.syslog.level", rule_level),
    LOG("log.syslog.transport", rule_transport),
    LOG("log.syslog.protocol", rule_syslog_protocol),
    LOG("log.syslog.ip", rule_text),
    LOG("log.syslog.host", rule_text, .term = "syslog.dest_host"),
    LOG("log.syslog.port", rule_count, .term = "syslog.dest_port"),
    LOG("log.syslog.identity", rule_text, .term = "syslog.app_name"),
    LOG("log.syslog.facility", rule_facility),
    LOG("log.syslog.multiline_mode", rule_flag),
    LOG_FORMATTER("log.syslog.formatter"),
    TERMS("log.syslog.*", "syslog.*"),
    INTERNAL("syslog.logger*"),
    LOG("log.exchange", rule_flag, .term = "rabbit.log.exchange.enabled"),
    LOG("log.exchange.level", rule_level),
    LOG_FORMATTER("log.exchange.formatter"),
    TERMS("log.*", "rabbit.log.categories.*"),
    LOG_CATEGORY("connection"),
    LOG_CATEGORY("channel"),
    LOG_CATEGORY("queue"),
    LOG_CATEGORY("mirroring"),
    LOG_CATEGORY("federation"),
    LOG_CATEGORY("upgrade"),
    LOG_CATEGORY("ra"),
    LOG_CATEGORY("user"),
    LOG_CATEGORY("audit"),
    LOG("log.audit.syslog", rule_flag),
    CLIENT_TLS("log.syslog.ssl_options"),
    LOG("log.journald", rule_flag, .term = "rabbit.log.journald.enabled"),
    LOG("log.journald.level", rule_level),
    LOG("log.journald.fields", rule_journal_fields),
    TUNING("log.error_logger_format_depth"),
    TUNING("log.summarize_process_state", .term = "rabbit.summarize_process_state_when_logged"),

    /* STOMP and the stream protocol. */
    KEYS_OF(stomp_module.keys),
    KEYS_OF(rsp_module.keys),
    WORKS("stream.data_dir", SETTING_TEXT, stream_dir, 0, 0, .term = "osiris.data_dir"),
    WORKS("stream.max_super_stream_partitions", SETTING_NUMBER32, limits.partitions_max, 1, 2000),

    /* The rest. */
    KEYS_OF(http_keys),
    WORKS("tracing.dir", SETTING_TEXT, traces_dir, 0, 0, .term = "rabbitmq_tracing.directory"),
    TUNING("tracing.username"), /* a trace needs no login */
    TUNING("tracing.password"),
    ITEM("shovel.shovels", rule_any),
    WORKS("shovel.topology.predeclared", SETTING_BOOL, links.is_predeclared, 0, 0),
    WORKS("shovel.delete_after_duration_floor", SETTING_NUMBER32, links.least_duration_s, 0,
          INT32_MAX),
    TUNING("shovel.defaults*",
           .members =
               ".prefetch_count .ack_mode .publish_fields .publish_properties "
               ".reconnect_delay"), /* RabbitMQ 3.10 and 4 read them and apply them to no shovel. */
    TUNING("shovel.local.max_credit", .term = "rabbitmq_shovel.max_local_shovel_credit"),
    LATER("shovel.operating_mode", "other modes of the shovel plugin than 'standard'"),
    WORKS("federation.internal_exchange_check_interval", SETTING_NUMBER32, links.exchange_check_ms,
          100, INT32_MAX),
    TERMS("federation.*", "rabbitmq_exchange_federation.*"),
    TERMS("federation.*", "rabbitmq_queue_federation.*"),
    TERMS("federation.*", "rabbitmq_federation_common.*"),
    TUNING("federation.*",
           .members = "pgroup_name_cluster_id connection_close_timeout "
                      "internal_exchange_check_interval shutdown_link_batch_size "
                      "shutdown_throttle_delay shutdown_timeout "
                      "exchanges.connection_close_timeout exchanges.shutdown.link_batch_size "
                      "exchanges.shutdown.throttle_delay exchanges.shutdown.timeout "
                      "queues.connection_close_timeout queues.shutdown.link_batch_size "
                      "queues.shutdown.throttle_delay queues.shutdown.timeout"),
    WORKS("trust_store.directory", SETTING_TEXT, trust_store, 0, 0),
    WORKS("trust_store.refresh_interval", SETTING_NUMBER32, trust_provider.interval_s, 0,
          UINT32_MAX, .initial = "30"),
    TERMS("trust_store.refresh_interval", "rabbitmq_trust_store.refresh_interval.seconds"),
    TUNING("trust_store.default_refresh_interval"),
    WORKS("trust_store.url", SETTING_TEXT, trust_provider.url, 0, 0),
    WORKS("trust_store.https_request_timeout", SETTING_NUMBER32, trust_provider.timeout_ms, 0,
          UINT32_MAX, .initial = "20000"),
    CLIENT_TLS("trust_store.ssl_options"),
    GUARD("trust_store.providers*", "other trust stores than a directory or a web server",
          .members = ".$"),
    WORKS("event_exchange.vhost", SETTING_STR, node.event_vhost, 0, 255),
    CHOICE("event_exchange.protocol", event_protocol, rule_event_protocol),
    WORKS("aws.prefer_imdsv2", SETTING_BOOL, formation.aws.prefers_imdsv2, 0, 0,
          .term = "rabbitmq_aws.aws_prefer_imdsv2"),
    TERMS("aws.*", "rabbit.aws_*"),
    CLIENT_TLS("amqp_client.ssl_options"),
    CLIENT_TLS("amqp10_client.ssl_options"),
    TUNING("amqp_client.*", .members = "prefer_ipv6 writer_gc_threshold gen_server_call_timeout",
           .may_restrict = true),
    TUNING("amqp10_client.*", .may_restrict = true),
    TUNING("collect_statistics"),
    WORKS("collect_statistics_interval", SETTING_NUMBER32, node.rate_window_ms, 0, 600000),
    WORKS("product.name", SETTING_TEXT, node.product_name, 0, 255, .term = "rabbit.product_name"),
    WORKS("product.version", SETTING_TEXT, node.product_version, 0, 255,
          .term = "rabbit.product_version"),
    ITEM("motd_file", rule_text), /* node/banner.c */
    TUNING("credentials_obfuscation*",
           .members = ".enabled .cipher .hash .iterations _fallback_secret"),
    TERMS("deprecated_features.permit.*", "rabbit.permit_deprecated_features.*"),
    PERMIT("transient_nonexcl_queues", limits.denies_transient_queues),
    PERMIT("global_qos", limits.denies_global_qos),
    PERMIT("queue_master_locator", limits.denies_master_locator),
    PERMIT("classic_queue_mirroring", node.denies_mirroring),
    PERMIT("management_metrics_collection", http_policy.denies_statistics),
    WARNED("deprecated_features.*", "clients can still use the feature if this version has it",
           .agrees = "true on []", .members = "permit.$"),
    TUNING("hipe_compile"),
    TUNING("sysmon_handler.*",
           .members = "thresholds.busy_ports thresholds.busy_processes triggers.distribution_port "
                      "triggers.port triggers.process.garbage_collection "
                      "triggers.process.heap_size triggers.process.long_scheduled_execution "
                      "port_limit process_limit busy_dist_port busy_port gc_ms_limit "
                      "heap_word_limit schedule_ms_limit"),
    GUARD("erlang.inet_dist_listen_address",
          "the sockets of Erlang's kernel (use distribution.listener.interface)",
          .term = "kernel.inet_dist_listen_options.ifaddr*"),
    TERMS("erlang.inet_dist_listen_address", "kernel.inet_dist_listen_options.bind_to_device"),
    TERMS("erlang.inet_dist_listen_address", "kernel.inet_dist_listen_options.netns"),
    TERMS("erlang.inet_dist_listen_address", "kernel.inet_default_listen_options.bind_to_device"),
    TERMS("erlang.inet_dist_listen_address", "kernel.inet_default_listen_options.netns"),
    TERMS("erlang.inet_dist_listen_address", "kernel.inet_default_listen_options.ip"),
    TERMS("erlang.inet_dist_listen_address", "kernel.inet_default_listen_options.ifaddr*"),
    WARNED("erlang.mnesia_dir", "$RABBITMQ_MNESIA_DIR or --data-dir names the data directory",
           .term = "mnesia.dir"),
    INTERNAL("kernel.*"),
    INTERNAL("mnesia.*"),
    INTERNAL("sasl.*"),
    INTERNAL("ssl.*"),
    INTERNAL("lager.*"),
    INTERNAL("rabbit.autocluster*"),
    INTERNAL("rabbit.autoheal_*"),
    INTERNAL("rabbit.backing_queue_module"),
    INTERNAL("rabbit.core_metrics_gc_interval"),
    INTERNAL("rabbit.disk_monitor_*"),
    INTERNAL("rabbit.fhc_*"),
    INTERNAL("rabbit.halt_on_upgrade_failure"),
    INTERNAL("rabbit.license_line"),
    INTERNAL("rabbit.mnesia_table_loading_timeout"),
    INTERNAL("rabbit.num_conns_sups"),
    INTERNAL("rabbit.quorum_segment_*"),
    INTERNAL("rabbit.quorum_snapshot_*"),
    INTERNAL("rabbit.quorum_tick_interval"),
    INTERNAL("rabbit.quorum_wal_*"),
    INTERNAL("rabbit.release_series_eol_date*"),
    INTERNAL("rabbit.ssl_apps*"),
    INTERNAL("rabbit.stream_read_ahead*"),
    INTERNAL("rabbit.stream_tick_interval"),
    INTERNAL("rabbit.track_auth_attempt_source"),
    INTERNAL("rabbit.vhost_process_*"),
    INTERNAL("rabbitmq_auth_mechanism_ssl.name_from"),
    TUNING("erlang.*", .members = "K"),

    /* Only in files of Erlang terms. */
    ITEM("server_properties*", rule_any),
    ITEM("trace_vhosts", rule_text),
    ITEM("trace_vhosts.$", rule_text), /* own_exchanges.c looks them up */
    LATER("cluster_nodes*", "this form of the list of nodes", .members = ".$"),
    WORKS("default_consumer_prefetch.false", SETTING_NUMBER32, limits.consumer_prefetch, 0, 65535),
    WORKS("default_consumer_prefetch.true", SETTING_NUMBER32, limits.channel_prefetch, 0, 65535),
    TUNING("credit_flow_default_credit*"),
    TUNING("channel_operation_timeout"),
    TUNING("channel_tick_interval"),
    TUNING("tracking_execution_timeout"),
    TUNING("dead_letter_worker_*", .members = "consumer_prefetch publisher_confirm_timeout"),
    TUNING("stream_messages_soft_limit"),
    TUNING("log_levels*", .members = ".$"),
    TUNING("log"),
};

const size_t setting_key_count = ARRAY_LEN(setting_keys);

const struct allowed_value allowed_values[] = {
    /* An option of a socket that names all addresses restricts nothing. */
    {"$.ifaddr.port", "0"},
    {"$.$.ifaddr.port", "0"},
    {"erlang.inet_dist_listen_address", "0.0.0.0"},
    {"erlang.inet_dist_listen_address", "::"},
    {"erlang.inet_dist_listen_address", "0:0:0:0:0:0:0:0"},
    {"erlang.inet_dist_listen_address", "any"},

    {"shovel.operating_mode", "standard"},
    {"trust_store.providers.$", "file"},
    {"trust_store.providers.$", "rabbit_trust_store_file_provider"},
    {"trust_store.providers.$", "http"},
    {"trust_store.providers.$", "rabbit_trust_store_http_provider"},
    /* What any feature is without being used; many files say so. */
    {"*", "none"},
    {"*", "false"},
    {"*", "off"},
    {"*", "undefined"},
    {"*", "[]"},
};

const size_t allowed_value_count = ARRAY_LEN(allowed_values);

bool setting_name_is_secret(struct str name)
{
    const char *dot = memrchr(name.data, '.', name.len);
    struct str last = dot ? str_of(dot + 1, name.len - (size_t)(dot + 1 - name.data)) : name;

    /* A URL may hold a password or a token. */
    if (str_has_word(STR("definitions.https.url trust_store.url"), name))
        return true;
    if (memmem(name.data, name.len, "_endpoint_params.", strlen("_endpoint_params.")))
        return true; /* These become query parameters. */
    /* A signing key that is not in a file may be a shared secret or a private key. */
    if (memmem(name.data, name.len, ".signing_keys.", strlen(".signing_keys.")))
        return str_has_word(STR("pem json"), last) ||
               memmem(name.data, name.len, ".map.", strlen(".map."));
    return str_has_word(STR("password passphrase default_pass anonymous_login_pass acl_token "
                            "shovels oauth_client_secret secret_key proxy http_proxy https_proxy "
                            "credential_encryption_secret alert_webhook_url der"),
                        last);
}
