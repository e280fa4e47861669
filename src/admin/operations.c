/* SPDX-License-Identifier: Apache-2.0 */
/* Paths are those of RabbitMQ's HTTP API where it has them. */
#include "admin/operations.h"

#include "admin/queue_views.h"
#include <stdio.h>

#define ROW(verb, where, function, who, ...)                                                       \
    {                                                                                              \
        .method = verb, .path = where, .handler = function, .access = who, ##__VA_ARGS__           \
    }

#define LEADERLESS "/api/health/checks/quorum-queues-without-elected-leaders"
#define STREAM_CLIENTS(where, function, which_vhost, nodes, text)                                  \
    ROW("GET", "/api/stream/" where, function, FOR_MANAGEMENT, .help = text, .vhost = which_vhost, \
        .rows = ROWS_OF_USERS, .reach = nodes)

static const struct operation operations[] = {
    ROW("GET", "/api/overview", get_overview, FOR_MANAGEMENT,
        .help = "totals, rates and listeners of the node", .need = NEEDS_NOTHING),

    ROW("GET", "/api/index.html", get_reference, FOR_EVERYBODY, .need = NEEDS_NOTHING,
        .help = "this page"),
    ROW("GET", "/api", get_reference, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROW("GET", "/", get_web_page, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROW("GET", "/index.html", get_web_page, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROW("GET", "/assets/*", get_web_file, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROW("GET", "/api/whoami", get_caller, FOR_MANAGEMENT,
        .help = "name and tags of the user who asks"),
    ROW("GET", "/api/whoami/permissions", get_permissions_of_caller, FOR_MANAGEMENT,
        .help = "what the user who asks may do, in each virtual host"),
    ROW("GET", "/api/auth", get_login_rules, FOR_EVERYBODY, .help = "how browsers log in",
        .need = NEEDS_NOTHING),
    ROW("POST", "/api/login", check_login, FOR_EVERYBODY,
        .help = "is this name and password right? A form with username and password",
        .is_parallel = true, .takes_any = true, .body_max = 4096),
    ROW("GET", "/api/auth/hash_password/*", get_password_hash, FOR_ADMINISTRATORS,
        .help = "the hash of a password, for definitions"),
    ROW("GET", "/api/aliveness-test/*", check_aliveness, FOR_MANAGEMENT,
        .help = "does every thread that serves queues answer?", .vhost = 1),

    ROW("GET", "/api/nodes", get_nodes, FOR_MONITORS,
        .help = "the nodes, with memory, disk, descriptors and what they have done",
        .rows = ROWS_ARE_PUBLIC, .reach = REACH_ROWS, .gathered = add_stopped_nodes),
    ROW("GET", "/api/nodes/*", get_node_of_cluster, FOR_MONITORS,
        .help = "one node; ?memory=true adds what its memory holds", .is_of_node = true),
    ROW("GET", "/api/nodes/*/memory", get_node_memory, FOR_MONITORS,
        .help = "what the memory holds, bytes", .is_of_node = true),
    ROW("GET", "/api/nodes/*/memory/relative", get_node_memory_relative, FOR_MONITORS,
        .help = "the same in per cent", .is_of_node = true),
    ROW("GET", "/cli/rabbitmqadmin", explain_rabbitmqadmin, FOR_EVERYBODY,
        .help = "where to get rabbitmqadmin", .need = NEEDS_NOTHING),
    ROW("DELETE", "/api/reset", reset_statistics, FOR_ADMINISTRATORS, .reach = REACH_ALL,
        .help = "forget samples and rates", .is_parallel = true),
    ROW("DELETE", "/api/reset/*", reset_statistics, FOR_ADMINISTRATORS,
        .help = "the same, of one node", .is_parallel = true, .is_of_node = true),

    ROW("GET", "/api/node", get_node, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("GET", "/api/node/status", get_node_status, FOR_TOOLS),
    ROW("GET", "/api/node/settings", get_node_settings, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("GET", "/api/node/events", get_recent_events, FOR_TOOLS),
    ROW("GET", "/api/node/variables", get_node_variables, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("GET", "/api/node/arguments", get_node_arguments, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("POST", "/api/node/start", start_node, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROW("POST", "/api/node/stop", stop_node, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROW("POST", "/api/node/reset", reset_node, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROW("POST", "/api/node/plugins", follow_plugins, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("POST", "/api/node/reload", reload_configuration, FOR_TOOLS),
    ROW("POST", "/api/node/end", end_program, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROW("POST", "/api/node/suspend-listeners", suspend_listeners, FOR_TOOLS),
    ROW("POST", "/api/node/resume-listeners", resume_listeners, FOR_TOOLS),
    ROW("POST", "/api/node/drain", drain_node, FOR_TOOLS),
    ROW("POST", "/api/node/revive", revive_node, FOR_TOOLS),
    ROW("PUT", "/api/node/memory-limit", put_memory_limit, FOR_TOOLS),
    ROW("PUT", "/api/node/disk-free-limit", put_disk_free_limit, FOR_TOOLS),
    ROW("POST", "/api/node/disk-watch", watch_disk, FOR_TOOLS),
    ROW("DELETE", "/api/node/disk-watch", unwatch_disk, FOR_TOOLS),
    ROW("PUT", "/api/node/log-level", put_log_level, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("GET", "/api/cluster/status", get_cluster_status, FOR_TOOLS),
    ROW("GET", "/api/cluster/discovered", get_discovered_peers, FOR_TOOLS),
    ROW("POST", "/api/cluster/join", join_cluster, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROW("POST", "/api/cluster/forget", forget_cluster_node, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("POST", "/api/cluster/seed", update_cluster_nodes, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROW("POST", "/api/cluster/type", change_cluster_node_type, FOR_TOOLS, .need = NEEDS_PROGRAM),
    /* For other nodes. */
    ROW("GET", "/api/cluster/roll", get_cluster_roll, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROW("POST", "/api/cluster/admit", admit_cluster_node, FOR_TOOLS),
    ROW("POST", "/api/cluster/dismiss", dismiss_cluster_node, FOR_TOOLS),
    ROW("GET", "/api/cluster/sums", get_own_sums, FOR_TOOLS),
    ROW("GET", "/api/cluster/consumers", get_own_consumers_of_queue, FOR_TOOLS),
    ROW("GET", "/api/cluster/totals", get_own_totals, FOR_TOOLS),
    ROW("GET", "/api/cluster/listeners", get_own_listeners, FOR_TOOLS),
    ROW("GET", "/api/cluster-name", get_cluster_name, FOR_MANAGEMENT,
        .help = "the name that clients are told"),
    ROW("GET", "/api/extensions", get_extensions, FOR_MANAGEMENT, .help = "pages of plugins: none"),
    ROW("GET", "/api/plugins", get_plugins, FOR_MONITORS, .rows = ROWS_ARE_PUBLIC,
        .help = "RabbitMQ's plugins: what is on, and what waits for a later version"),
    ROW("POST", "/api/rebalance/queues", rebalance_queues, FOR_ADMINISTRATORS,
        .help = "spread leaders of queues over the nodes", .is_parallel = true),
    ROW("GET", "/api/deprecated-features", get_deprecated_features, FOR_MANAGEMENT,
        .help = "features that are to go away"),
    ROW("GET", "/api/deprecated-features/used", get_deprecated_features, FOR_MANAGEMENT,
        .help = "features that are to go away"),
    ROW("PUT", "/api/cluster-name", put_cluster_name, FOR_ADMINISTRATORS,
        .help = "change it: {\"name\": \"shop\"}"),
    ROW("GET", "/api/feature-flags", get_feature_flags, FOR_MANAGEMENT,
        .help = "what an upgrade may leave to enable", .rows = ROWS_ARE_PUBLIC),
    ROW("PUT", "/api/feature-flags/*/enable", enable_feature_flag, FOR_ADMINISTRATORS,
        .help = "enable one"),

    ROW("GET", "/api/users", get_users, FOR_ADMINISTRATORS, .help = "all users"),
    ROW("POST", "/api/users/*/check-password", check_password, FOR_TOOLS), /* for the tools */
    ROW("GET", "/api/users/without-permissions", get_users_without_permissions, FOR_ADMINISTRATORS,
        .help = "users who may enter no virtual host"),
    ROW("POST", "/api/users/bulk-delete", delete_users, FOR_ADMINISTRATORS,
        .help = "delete several: {\"users\": [\"a\", \"b\"]}"),
    ROW("GET", "/api/users/*", get_user, FOR_ADMINISTRATORS, .help = "one user"),
    ROW("PUT", "/api/users/*", put_user, FOR_ADMINISTRATORS,
        .help = "make or replace one: {\"password\": \"p\", \"tags\": \"management\"}; "
                "password_hash in place of a password"),
    ROW("PATCH", "/api/users/*", patch_user, FOR_ADMINISTRATORS,
        .help = "change what the body names"), /* what the body does not name stays */
    ROW("DELETE", "/api/users/*", delete_user, FOR_ADMINISTRATORS,
        .help = "delete one; his connections are closed"),
    ROW("PUT", "/api/users/*/source-ranges", put_source_ranges, FOR_ADMINISTRATORS,
        .help = "from where he may connect: {\"source_ranges\": [\"10.0.0.0/8\"]}"),
    ROW("DELETE", "/api/users/*/source-ranges", delete_source_ranges, FOR_ADMINISTRATORS,
        .help = "from everywhere"),

    ROW("GET", "/api/vhosts", get_vhosts, FOR_MANAGEMENT,
        .help = "virtual hosts, with their messages and rates", .rows = ROWS_ARE_VHOSTS),
    ROW("GET", "/api/vhosts/*", get_vhost, FOR_MANAGEMENT, .help = "one virtual host",
        .rows = ROWS_ARE_VHOSTS),
    ROW("PUT", "/api/vhosts/*", put_vhost, FOR_ADMINISTRATORS,
        .help = "make one: {\"description\": \"d\", \"tags\": \"a,b\", \"default_queue_type\": "
                "\"quorum\", \"tracing\": false}"),
    ROW("PATCH", "/api/vhosts/*", patch_vhost, FOR_ADMINISTRATORS,
        .help = "change one that is there"), /* it must be there */
    ROW("PUT", "/api/vhosts/*/tracing", put_tracing, FOR_TOOLS),
    ROW("DELETE", "/api/vhosts/*", delete_vhost, FOR_ADMINISTRATORS,
        .help = "delete one with all that is in it"),

    ROW("GET", "/api/permissions", get_permissions, FOR_ADMINISTRATORS, .help = "who may do what"),
    ROW("GET", "/api/vhosts/*/permissions", get_permissions_of_vhost, FOR_ADMINISTRATORS,
        .help = "the same in one virtual host"),
    ROW("GET", "/api/users/*/permissions", get_permissions_of_user, FOR_ADMINISTRATORS,
        .help = "the same of one user"),
    ROW("PUT", "/api/users/*/permissions", put_permissions_everywhere, FOR_TOOLS),
    ROW("GET", "/api/permissions/*/*", get_permissions_of_pair, FOR_ADMINISTRATORS,
        .help = "of one user in one virtual host"),
    ROW("PUT", "/api/permissions/*/*", put_permissions, FOR_ADMINISTRATORS,
        .help = "regular expressions for names: {\"configure\": \".*\", \"write\": \".*\", "
                "\"read\": \".*\"}"),
    ROW("DELETE", "/api/permissions/*/*", delete_permissions, FOR_ADMINISTRATORS,
        .help = "he may not enter any more"),

    ROW("GET", "/api/topic-permissions", get_topic_permissions, FOR_ADMINISTRATORS,
        .help = "who may use which routing keys of topic exchanges"),
    ROW("GET", "/api/vhosts/*/topic-permissions", get_topic_permissions_of_vhost,
        FOR_ADMINISTRATORS, .help = "the same in one virtual host"),
    ROW("GET", "/api/users/*/topic-permissions", get_topic_permissions_of_user, FOR_ADMINISTRATORS,
        .help = "the same of one user"),
    ROW("GET", "/api/topic-permissions/*/*", get_topic_permissions_of_pair, FOR_ADMINISTRATORS,
        .help = "of one user in one virtual host"),
    ROW("PUT", "/api/topic-permissions/*/*", put_topic_permissions, FOR_ADMINISTRATORS,
        .help = "{\"exchange\": \"amq.topic\", \"write\": \"^a\", \"read\": \".*\"}"),
    ROW("DELETE", "/api/topic-permissions/*/*", delete_topic_permissions, FOR_ADMINISTRATORS,
        .help = "of all exchanges"),
    ROW("DELETE", "/api/topic-permissions/*/*/*", delete_topic_permissions_of_exchange,
        FOR_ADMINISTRATORS, .help = "of one exchange"),

    ROW("GET", "/api/user-limits", get_user_limits, FOR_ADMINISTRATORS, .help = "limits of users"),
    ROW("GET", "/api/user-limits/*", get_limits_of_user, FOR_ADMINISTRATORS,
        .help = "limits of one user"),
    ROW("PATCH", "/api/user-limits/*", patch_user_limits, FOR_ADMINISTRATORS,
        .help = "change those that the body names"),
    ROW("PUT", "/api/user-limits/*/*", put_user_limit, FOR_ADMINISTRATORS,
        .help = "max-connections or max-channels: {\"value\": 10}"),
    ROW("DELETE", "/api/user-limits/*/*", delete_user_limit, FOR_ADMINISTRATORS,
        .help = "take one away, or all"),
    ROW("GET", "/api/vhost-limits", get_vhost_limits, FOR_MANAGEMENT,
        .help = "limits of virtual hosts"),
    ROW("GET", "/api/vhost-limits/*", get_limits_of_vhost, FOR_MANAGEMENT, .help = "limits of one",
        .vhost = 1),
    ROW("PUT", "/api/vhost-limits/*", put_vhost_limits, FOR_ADMINISTRATORS, .help = "set all"),
    ROW("DELETE", "/api/vhost-limits/*", delete_vhost_limits, FOR_ADMINISTRATORS,
        .help = "take all away"),

    ROW("PUT", "/api/vhost-limits/*/*", put_vhost_limit, FOR_ADMINISTRATORS,
        .help = "max-connections or max-queues: {\"value\": 10}"),
    ROW("DELETE", "/api/vhost-limits/*/*", delete_vhost_limit, FOR_ADMINISTRATORS,
        .help = "take one away"),

    ROW("GET", "/api/definitions", get_definitions, FOR_ADMINISTRATORS,
        .help = "all that is declared and set, to be imported elsewhere; ?download=FILE"),
    ROW("POST", "/api/definitions", post_definitions, FOR_ADMINISTRATORS,
        .help = "import: everything, or nothing if there is a mistake",
        .body_max = BODY_MAX_DEFINITIONS),
    ROW("GET", "/api/definitions/*", get_definitions_of_vhost, FOR_ADMINISTRATORS,
        .help = "the same of one virtual host", .vhost = 1),
    ROW("POST", "/api/definitions/*", post_definitions_of_vhost, FOR_ADMINISTRATORS,
        .help = "import into one virtual host", .vhost = 1, .body_max = BODY_MAX_DEFINITIONS),

    ROW("GET", "/api/shovels", get_shovels, FOR_MONITORS, .help = "shovels and their state",
        .reach = REACH_ROWS),
    ROW("GET", "/api/shovels/*", get_shovels, FOR_MONITORS, .help = "those in one virtual host",
        .vhost = 1, .reach = REACH_ROWS),
    ROW("GET", "/api/shovels/vhost/*/*", get_shovel, FOR_MONITORS, .help = "one shovel", .vhost = 1,
        .reach = REACH_ANY),
    ROW("DELETE", "/api/shovels/vhost/*/*", delete_shovel, FOR_POLICYMAKERS,
        .help = "delete a dynamic one", .vhost = 1),
    ROW("DELETE", "/api/shovels/vhost/*/*/restart", restart_shovel, FOR_POLICYMAKERS,
        .help = "restart one", .vhost = 1, .is_parallel = true, .reach = REACH_ANY),
    ROW("GET", "/api/federation-links", get_federation_links, FOR_MONITORS,
        .help = "federation links and their state", .reach = REACH_ROWS),
    ROW("GET", "/api/federation-links/state/down", get_federation_links_down, FOR_MONITORS,
        .help = "those that do not run", .reach = REACH_ROWS),
    ROW("GET", "/api/federation-links/*", get_federation_links, FOR_MONITORS,
        .help = "those in one virtual host", .vhost = 1, .reach = REACH_ROWS),
    ROW("GET", "/api/federation-links/*/state/down", get_federation_links_down, FOR_MONITORS,
        .help = "those of them that do not run", .vhost = 1, .reach = REACH_ROWS),
    ROW("DELETE", "/api/federation-links/vhost/*/*/*/restart", restart_federation_link,
        FOR_POLICYMAKERS, .help = "restart one, by its id and node", .vhost = 1,
        .is_parallel = true, .reach = REACH_ANY),
    ROW("DELETE", "/api/federation-links/id/*/restart", restart_federation_link_by_id,
        FOR_ADMINISTRATORS, .help = "the same by its id alone", .is_parallel = true,
        .reach = REACH_ANY),

    ROW("GET", "/api/policies", get_policies, FOR_MANAGEMENT, .help = "all policies"),
    ROW("GET", "/api/policies/*", get_policies_of_vhost, FOR_MANAGEMENT,
        .help = "those of a virtual host", .vhost = 1),
    ROW("GET", "/api/policies/*/*", get_policy, FOR_MANAGEMENT, .help = "one policy", .vhost = 1),
    ROW("PUT", "/api/policies/*/*", put_policy, FOR_POLICYMAKERS,
        .help = "{\"pattern\": \"^a\", \"definition\": {\"max-length\": 10}, \"priority\": 0, "
                "\"apply-to\": \"queues\"}",
        .vhost = 1),
    ROW("DELETE", "/api/policies/*/*", delete_policy, FOR_POLICYMAKERS, .help = "delete one",
        .vhost = 1),
    ROW("GET", "/api/vhosts/*/policies/*/*", get_policies_that_match, FOR_TOOLS),
    ROW("GET", "/api/operator-policies", get_operator_policies, FOR_MANAGEMENT,
        .help = "policies whose limits no user can exceed"),
    ROW("GET", "/api/operator-policies/*", get_operator_policies_of_vhost, FOR_MANAGEMENT,
        .help = "those of a virtual host", .vhost = 1),
    ROW("GET", "/api/operator-policies/*/*", get_operator_policy, FOR_MANAGEMENT,
        .help = "one of them", .vhost = 1),
    ROW("PUT", "/api/operator-policies/*/*", put_operator_policy, FOR_ADMINISTRATORS,
        .help = "as a policy", .vhost = 1),
    ROW("DELETE", "/api/operator-policies/*/*", delete_operator_policy, FOR_ADMINISTRATORS,
        .help = "delete one", .vhost = 1),

    ROW("POST", "/api/policies/*/preview", preview_policy, FOR_POLICYMAKERS,
        .help = "what a policy would match and drop, without setting it", .vhost = 1,
        .is_parallel = true),
    ROW("POST", "/api/operator-policies/*/preview", preview_operator_policy, FOR_ADMINISTRATORS,
        .help = "the same for an operator policy", .vhost = 1, .is_parallel = true),

    ROW("GET", "/api/parameters", get_parameters, FOR_POLICYMAKERS,
        .help = "parameters of all components"),
    ROW("GET", "/api/parameters/*", get_parameters_of_component, FOR_POLICYMAKERS,
        .help = "of one component"),
    ROW("GET", "/api/parameters/*/*", get_parameters_of_vhost, FOR_POLICYMAKERS,
        .help = "in one virtual host", .vhost = 2),
    ROW("GET", "/api/parameters/*/*/*", get_parameter, FOR_POLICYMAKERS, .help = "one parameter",
        .vhost = 2),
    ROW("PUT", "/api/parameters/*/*/*", put_parameter, FOR_POLICYMAKERS,
        .help = "{\"value\": {...}}", .vhost = 2),
    ROW("DELETE", "/api/parameters/*/*/*", delete_parameter, FOR_POLICYMAKERS, .help = "delete one",
        .vhost = 2),
    ROW("GET", "/api/vhosts/*/parameters", get_all_parameters_of_vhost,
        FOR_TOOLS), /* for the tools */
    ROW("GET", "/api/global-parameters", get_global_parameters, FOR_POLICYMAKERS,
        .help = "parameters of the whole cluster", .rows = ROWS_ARE_PUBLIC),
    ROW("GET", "/api/global-parameters/*", get_global_parameter, FOR_POLICYMAKERS,
        .help = "one of them"),
    ROW("PUT", "/api/global-parameters/*", put_global_parameter, FOR_POLICYMAKERS,
        .help = "{\"value\": ...}"),
    ROW("DELETE", "/api/global-parameters/*", delete_global_parameter, FOR_POLICYMAKERS,
        .help = "delete one"),

    ROW("GET", "/api/health/checks/alarms", check_all_alarms, FOR_MANAGEMENT,
        .help = "200: no alarm; 503: there are some"),
    ROW("GET", "/api/health/checks/local-alarms", check_local_alarms, FOR_MANAGEMENT,
        .help = "the same of this node"),
    ROW("GET", "/api/health/checks/port-listener/*", check_port, FOR_MANAGEMENT,
        .help = "is this port open?"),
    ROW("GET", "/api/health/checks/protocol-listener/*", check_protocol, FOR_MANAGEMENT,
        .help = "does a port speak this protocol?"),
    ROW("GET", "/api/health/checks/virtual-hosts", check_node, FOR_MANAGEMENT,
        .help = "do all virtual hosts run?"),
    ROW("GET", "/api/health/checks/is-in-service", check_service, FOR_MANAGEMENT,
        .help = "does the node take clients? Not under maintenance"),
    ROW("GET", "/api/health/checks/ready-to-serve-clients", check_service, FOR_MANAGEMENT,
        .help = "does the node take clients? Not under maintenance"),
    ROW("GET", "/api/health/checks/node-is-mirror-sync-critical", check_mirror_sync_critical,
        FOR_MANAGEMENT, .help = "does this node lead a mirrored queue that has no mirror in sync?"),
    ROW("GET", "/api/health/checks/node-is-quorum-critical", check_quorum_critical, FOR_MANAGEMENT,
        .help = "would a quorum queue lose its majority without this node?"),
    ROW("GET", "/api/health/checks/initial-sync", check_initial_sync, FOR_MANAGEMENT,
        .help = "have the new members of quorum queues on this node caught up?"),
    ROW("GET", LEADERLESS "/all-vhosts", check_all_leaders, FOR_MANAGEMENT,
        .help = "does each quorum queue have a leader and a majority?"),
    ROW("GET", LEADERLESS "/all-vhosts/pattern/*", check_all_leaders, FOR_MANAGEMENT,
        .help = "the same of those whose names match"),
    ROW("GET", LEADERLESS "/vhost/*", check_leaders_of_vhost, FOR_MANAGEMENT,
        .help = "the same in one virtual host", .vhost = 1),
    ROW("GET", LEADERLESS "/vhost/*/pattern/*", check_leaders_of_vhost, FOR_MANAGEMENT,
        .help = "the same of those whose names match", .vhost = 1),
    ROW("GET", "/api/health/checks/certificate-expiration/*/*", check_certificates, FOR_MANAGEMENT,
        .help = "does a certificate expire within so many days, weeks, months or years?"),
    ROW("GET", "/api/healthchecks/node", check_node_health, FOR_MANAGEMENT,
        .help = "200: no alarm; 503: there are some"),
    ROW("GET", "/api/healthchecks/node/*", check_node_health, FOR_MANAGEMENT,
        .help = "200: no alarm; 503: there are some"),

    ROW("POST", "/api/log-rotation", rotate_logs, FOR_TOOLS, .need = NEEDS_NOTHING),

    ROW("GET", "/api/auth/attempts/*", get_auth_attempts, FOR_MONITORS,
        .help = "logins by protocol", .rows = ROWS_ARE_PUBLIC), /* of a node */
    ROW("GET", "/api/auth/attempts/*/source", get_auth_attempts_by_source, FOR_MONITORS,
        .help = "the same by address and user", .rows = ROWS_ARE_PUBLIC),
    ROW("DELETE", "/api/auth/attempts/*", delete_auth_attempts, FOR_ADMINISTRATORS,
        .help = "count anew"),
    ROW("POST", "/api/auth/source-tracking", track_auth_sources, FOR_TOOLS),
    ROW("DELETE", "/api/auth/source-tracking", forget_auth_sources, FOR_TOOLS),

    ROW("GET", "/api/connections", get_connections, FOR_MANAGEMENT,
        .help = "connections; others' only for monitors", .rows = ROWS_OF_USERS, .is_shared = true,
        .reach = REACH_ROWS),
    ROW("GET", "/api/connections/*", get_connection, FOR_MANAGEMENT, .help = "one connection",
        .rows = ROWS_OF_USERS, .reach = REACH_ANY), /* by its name or pid */
    ROW("GET", "/api/connections/username/*", get_connections_of_user, FOR_MANAGEMENT,
        .help = "those of one user", .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROW("GET", "/api/vhosts/*/connections", get_connections_of_vhost, FOR_MANAGEMENT,
        .help = "those in one virtual host", .vhost = 1, .rows = ROWS_OF_USERS,
        .reach = REACH_ROWS),
    ROW("GET", "/api/protocols/*/connections", get_connections_of_protocol, FOR_MANAGEMENT,
        .help = "those of amqp, mqtt or stomp", .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROW("DELETE", "/api/connections", delete_connections, FOR_ADMINISTRATORS,
        .help = "close all; the header X-Reason is told to the clients", .reach = REACH_ALL),
    ROW("DELETE", "/api/connections/*", delete_connection, FOR_ADMINISTRATORS, .help = "close one",
        .reach = REACH_ANY),
    ROW("DELETE", "/api/connections/username/*", delete_connections_of_user, FOR_ADMINISTRATORS,
        .help = "close those of one user", .reach = REACH_ALL),
    ROW("DELETE", "/api/vhosts/*/connections", delete_connections_of_vhost, FOR_ADMINISTRATORS,
        .help = "close those in one virtual host", .vhost = 1, .reach = REACH_ALL),

    ROW("GET", "/api/channels", get_channels, FOR_MANAGEMENT,
        .help = "channels; others' only for monitors", .rows = ROWS_OF_USERS, .is_shared = true,
        .reach = REACH_ROWS),
    ROW("GET", "/api/channels/*", get_channel, FOR_MANAGEMENT,
        .help = "one channel, with its consumers", .rows = ROWS_OF_USERS,
        .reach = REACH_ANY), /* by its name */
    ROW("GET", "/api/vhosts/*/channels", get_channels_of_vhost, FOR_MANAGEMENT,
        .help = "those in one virtual host", .vhost = 1, .rows = ROWS_OF_USERS,
        .reach = REACH_ROWS),
    ROW("GET", "/api/connections/*/channels", get_channels_of_connection, FOR_MANAGEMENT,
        .help = "those of one connection", .rows = ROWS_OF_USERS, .reach = REACH_ANY),
    ROW("GET", "/api/connections/*/sessions", get_sessions_of_connection, FOR_MANAGEMENT,
        .help = "sessions and links of a connection of AMQP 1.0", .rows = ROWS_OF_USERS,
        .reach = REACH_ANY),
    ROW("GET", "/api/consumers", get_consumers, FOR_MANAGEMENT,
        .help = "consumers, and what holds them back", .rows = ROWS_OF_USERS, .is_shared = true,
        .reach = REACH_ROWS),
    ROW("GET", "/api/consumers/*", get_consumers_of_vhost, FOR_MANAGEMENT,
        .help = "those in one virtual host", .vhost = 1, .rows = ROWS_OF_USERS, .is_shared = true,
        .reach = REACH_ROWS),

    ROW("GET", "/api/exchanges", get_exchanges, FOR_MANAGEMENT, .help = "exchanges",
        .is_shared = true),
    ROW("GET", "/api/exchanges/*", get_exchanges_of_vhost, FOR_MANAGEMENT,
        .help = "those of one virtual host", .vhost = 1, .is_shared = true),
    ROW("GET", "/api/exchanges/*/*", get_exchange, FOR_MANAGEMENT,
        .help = "one exchange; the default one is amq.default", .vhost = 1),
    ROW("PUT", "/api/exchanges/*/*", put_exchange, FOR_MANAGEMENT,
        .help = "declare one: {\"type\": \"topic\", \"durable\": true, \"auto_delete\": false, "
                "\"internal\": false, \"arguments\": {}}",
        .vhost = 1, .is_parallel = true),
    ROW("DELETE", "/api/exchanges/*/*", delete_exchange, FOR_MANAGEMENT,
        .help = "delete one; ?if-unused=true", .vhost = 1, .is_parallel = true),
    ROW("DELETE", "/api/exchanges/*/*/delayed", purge_delayed, FOR_TOOLS, .vhost = 1,
        .is_parallel = true),
    ROW("GET", "/api/exchanges/*/*/bindings/source", get_bindings_from_exchange, FOR_MANAGEMENT,
        .help = "bindings from it", .vhost = 1),
    ROW("GET", "/api/exchanges/*/*/bindings/destination", get_bindings_to_exchange, FOR_MANAGEMENT,
        .help = "bindings to it", .vhost = 1),
    ROW("POST", "/api/exchanges/*/*/publish", post_message, FOR_MANAGEMENT,
        .help = "publish: {\"routing_key\": \"k\", \"payload\": \"text\", \"payload_encoding\": "
                "\"string\", \"properties\": {}}",
        .vhost = 1, .is_parallel = true, .takes_any = true, .body_max = BODY_MAX_MESSAGE),

    ROW("POST", "/api/exchanges/*/*/route", explain_route, FOR_MANAGEMENT,
        .help = "which queues a message would reach, and by which bindings: {\"routing_key\": "
                "\"k\", \"headers\": {}}",
        .vhost = 1, .is_parallel = true),

    ROW("GET", "/api/bindings", get_bindings, FOR_MANAGEMENT, .help = "bindings",
        .is_shared = true),
    ROW("GET", "/api/bindings/*", get_bindings_of_vhost, FOR_MANAGEMENT,
        .help = "those of one virtual host", .vhost = 1, .is_shared = true),
    ROW("GET", "/api/bindings/*/e/*/q/*", get_bindings_exchange_queue, FOR_MANAGEMENT,
        .help = "between an exchange and a queue", .vhost = 1),
    ROW("POST", "/api/bindings/*/e/*/q/*", add_binding_exchange_queue, FOR_MANAGEMENT,
        .help = "bind: {\"routing_key\": \"k\", \"arguments\": {}}", .vhost = 1,
        .is_parallel = true),
    ROW("GET", "/api/bindings/*/e/*/q/*/*", get_binding_exchange_queue, FOR_MANAGEMENT,
        .help = "one, by its properties_key", .vhost = 1),
    ROW("DELETE", "/api/bindings/*/e/*/q/*/*", delete_binding_exchange_queue, FOR_MANAGEMENT,
        .help = "unbind", .vhost = 1, .is_parallel = true),
    ROW("GET", "/api/bindings/*/e/*/e/*", get_bindings_exchange_exchange, FOR_MANAGEMENT,
        .help = "between two exchanges", .vhost = 1),
    ROW("POST", "/api/bindings/*/e/*/e/*", add_binding_exchange_exchange, FOR_MANAGEMENT,
        .help = "bind", .vhost = 1, .is_parallel = true),
    ROW("GET", "/api/bindings/*/e/*/e/*/*", get_binding_exchange_exchange, FOR_MANAGEMENT,
        .help = "one, by its properties_key", .vhost = 1),
    ROW("DELETE", "/api/bindings/*/e/*/e/*/*", delete_binding_exchange_exchange, FOR_MANAGEMENT,
        .help = "unbind", .vhost = 1, .is_parallel = true),

    ROW("GET", "/api/queues", get_queues, FOR_MANAGEMENT, .gathered = queue_views_choose_marked,
        .help = "queues, with messages, rates, and why they grow", .is_shared = true,
        .reach = REACH_ROWS, .merge = complete_queues),
    ROW("GET", "/api/queues/*", get_queues_of_vhost, FOR_MANAGEMENT,
        .gathered = queue_views_choose_marked, .help = "those of one virtual host", .vhost = 1,
        .is_shared = true, .reach = REACH_ROWS, .merge = complete_queues),
    ROW("GET", "/api/queues/*/*", get_queue, FOR_MANAGEMENT,
        .help = "one queue, with its consumers", .vhost = 1, .reach = REACH_HOME_OR_HERE),
    ROW("PUT", "/api/queues/*/*", put_queue, FOR_MANAGEMENT,
        .help = "declare one: {\"durable\": true, \"auto_delete\": false, \"arguments\": "
                "{\"x-queue-type\": \"quorum\"}}",
        .vhost = 1, .is_parallel = true),
    ROW("DELETE", "/api/queues/*/*", delete_queue, FOR_MANAGEMENT,
        .help = "delete one; ?if-empty=true and ?if-unused=true", .vhost = 1, .is_parallel = true),
    ROW("DELETE", "/api/queues/*/*/contents", purge_queue, FOR_MANAGEMENT,
        .help = "drop the ready messages", .vhost = 1, .is_parallel = true),
    ROW("POST", "/api/queues/*/*/get", get_messages, FOR_MANAGEMENT,
        .help = "take messages, or look and give them back: {\"count\": 5, \"ackmode\": "
                "\"ack_requeue_true\", \"encoding\": \"auto\"}",
        .vhost = 1, .is_parallel = true, .reach = REACH_HOME),
    ROW("GET", "/api/queues/*/*/browse", browse_queue, FOR_MANAGEMENT,
        .help = "look at messages without taking them; ?from (a position, or end), count, filter, "
                "truncate",
        .vhost = 1, .reach = REACH_HOME),
    ROW("POST", "/api/queues/*/*/jobs", post_job, FOR_MANAGEMENT,
        .help = "delete, copy, move or requeue chosen messages: {\"action\": \"move\", \"filter\": "
                "\"text\", \"destination\": \"q\"}",
        .vhost = 1, .is_parallel = true, .reach = REACH_HOME),
    ROW("POST", "/api/queues/*/*/return-dead-letters", return_dead_letters, FOR_MANAGEMENT,
        .help = "send dead letters back to where they came from", .vhost = 1, .is_parallel = true,
        .reach = REACH_HOME),
    ROW("PUT", "/api/queues/*/*/pause/*", put_queue_pause, FOR_MANAGEMENT,
        .help = "pause its 'delivery' or its 'publishing'", .vhost = 1,
        .reach = REACH_HOME_OR_HERE),
    ROW("DELETE", "/api/queues/*/*/pause/*", delete_queue_pause, FOR_MANAGEMENT,
        .help = "resume it", .vhost = 1, .reach = REACH_HOME_OR_HERE),
    ROW("GET", "/api/deleted-queues", get_deleted_queues, FOR_MANAGEMENT,
        .help = "purged and deleted queues that can be brought back", .reach = REACH_ROWS,
        .merge = merge_deleted_queues),
    ROW("GET", "/api/deleted-queues/*", get_deleted_queues, FOR_MANAGEMENT,
        .help = "those of a virtual host", .vhost = 1, .reach = REACH_ROWS,
        .merge = merge_deleted_queues),
    ROW("GET", "/api/deleted-queues/*/*", get_deleted_queues, FOR_MANAGEMENT,
        .help = "those of a name", .vhost = 1, .reach = REACH_ROWS, .merge = merge_deleted_queues),
    ROW("POST", "/api/deleted-queues/*/*", undelete_queue, FOR_MANAGEMENT,
        .help = "bring the newest back, or another: {\"id\": 17}", .vhost = 1),
    ROW("DELETE", "/api/deleted-queues/*/*", forget_deleted_queue, FOR_MANAGEMENT,
        .help = "give them up now", .vhost = 1, .is_parallel = true, .reach = REACH_ALL),
    ROW("POST", "/api/queues/*/*/rewind", rewind_queue, FOR_MANAGEMENT,
        .help = "deliver acknowledged messages again: {\"from\": 1769855400, \"to\": 1769856300}",
        .vhost = 1, .is_parallel = true, .reach = REACH_HOME),
    ROW("PUT", "/api/queues/*/*/limits", put_queue_limits, FOR_POLICYMAKERS,
        .help = "{\"max-publish-rate\": 100}, or {} for no limit", .vhost = 1,
        .reach = REACH_HOME_OR_HERE),
    ROW("PUT", "/api/queues/*/*/lease", put_queue_lease, FOR_MANAGEMENT,
        .help = "its open deliveries do not time out for so long: {\"seconds\": 3600}", .vhost = 1,
        .is_parallel = true, .reach = REACH_ALL),
    ROW("POST", "/api/queues/*/*/fork", fork_queue, FOR_MANAGEMENT,
        .help = "a new queue with the same messages: {\"destination\": \"orders.debug\"}",
        .vhost = 1, .reach = REACH_HOME),
    ROW("GET", "/api/jobs", get_jobs, FOR_MANAGEMENT, .help = "jobs that move messages",
        .reach = REACH_ROWS),
    ROW("GET", "/api/jobs/*", get_job, FOR_MANAGEMENT, .help = "one job", .reach = REACH_ANY),
    ROW("DELETE", "/api/jobs/*", delete_job, FOR_MANAGEMENT, .help = "stop one",
        .is_parallel = true, .reach = REACH_ANY),
    ROW("GET", "/api/queues/*/*/bindings", get_bindings_to_queue, FOR_MANAGEMENT,
        .help = "bindings to it", .vhost = 1),

    ROW("GET", "/api/queues/*/*/replicas", get_queue_members, FOR_MANAGEMENT,
        .help = "the nodes that have a copy of it", .vhost = 1, .reach = REACH_HOME_OR_HERE),
    ROW("POST", "/api/queues/*/*/actions", post_queue_action, FOR_ADMINISTRATORS,
        .help = "its mirrors: {\"action\": \"sync\"} or cancel_sync", .vhost = 1,
        .is_parallel = true),
    ROW("PUT", "/api/queues/*/*/leader", put_queue_leader, FOR_ADMINISTRATORS,
        .help = "move its leader: {\"node\": \"rabbit@b\"}", .vhost = 1, .is_parallel = true),
    ROW("GET", "/api/queues/quorum/*/*/status", get_quorum_status, FOR_MANAGEMENT,
        .help = "how far each member is", .vhost = 1, .reach = REACH_HOME_OR_HERE),
    ROW("POST", "/api/queues/quorum/*/*/replicas/add", add_queue_member, FOR_ADMINISTRATORS,
        .help = "add a member: {\"node\": \"rabbit@b\"}", .vhost = 1, .is_parallel = true),
    ROW("DELETE", "/api/queues/quorum/*/*/replicas/delete", delete_queue_member, FOR_ADMINISTRATORS,
        .help = "delete a member: {\"node\": \"rabbit@b\"}", .vhost = 1, .is_parallel = true),
    ROW("POST", "/api/queues/quorum/replicas/on/*/grow", grow_queues, FOR_ADMINISTRATORS,
        .help = "add a node to quorum queues: {\"strategy\": \"all\"}", .is_parallel = true),
    ROW("DELETE", "/api/queues/quorum/replicas/on/*/shrink", shrink_queues, FOR_ADMINISTRATORS,
        .help = "take a node out of all quorum queues", .is_parallel = true),
    ROW("POST", "/api/cluster/grow-queues", grow_queues_to_count, FOR_TOOLS, .is_parallel = true),
    ROW("POST", "/api/cluster/checkpoint", force_checkpoints, FOR_TOOLS, .is_parallel = true),
    ROW("POST", "/api/node/checkpoint", start_checkpoint, FOR_TOOLS, .is_parallel = true),
    ROW("POST", "/api/node/replica-orders", take_replica_orders, FOR_TOOLS, .is_parallel = true),

    STREAM_CLIENTS("connections", get_stream_connections, 0, REACH_ROWS, "those of port 5552"),
    STREAM_CLIENTS("connections/*", get_stream_connections, 1, REACH_ROWS, "in one virtual host"),
    STREAM_CLIENTS("connections/*/*", get_stream_connections, 1, REACH_ANY, "one of them"),
    STREAM_CLIENTS("connections/*/*/publishers", get_stream_publishers_of_connection, 1, REACH_ANY,
                   "its publishers"),
    STREAM_CLIENTS("connections/*/*/consumers", get_stream_consumers_of_connection, 1, REACH_ANY,
                   "its consumers"),
    ROW("DELETE", "/api/stream/connections/*/*", delete_connection, FOR_ADMINISTRATORS,
        .help = "close it", .reach = REACH_ANY),
    STREAM_CLIENTS("publishers", get_stream_publishers, 0, REACH_ROWS, "those of port 5552"),
    STREAM_CLIENTS("publishers/*", get_stream_publishers, 1, REACH_ROWS, "in one virtual host"),
    STREAM_CLIENTS("publishers/*/*", get_stream_publishers, 1, REACH_ROWS, "of one stream"),
    STREAM_CLIENTS("consumers", get_stream_consumers, 0, REACH_ROWS, "with offset, lag and credit"),
    STREAM_CLIENTS("consumers/*", get_stream_consumers, 1, REACH_ROWS, "in one virtual host"),
    STREAM_CLIENTS("consumers/*/*", get_stream_consumers, 1, REACH_ROWS, "of one stream"),
    ROW("PUT", "/api/stream/super-streams/*/*", put_super_stream, FOR_MANAGEMENT,
        .help = "create one: {\"partitions\": 3} or {\"binding-keys\": \"a,b\"}", .vhost = 1,
        .is_parallel = true),
    ROW("DELETE", "/api/stream/super-streams/*/*", delete_super_stream, FOR_MANAGEMENT,
        .help = "delete one with its partitions", .vhost = 1, .is_parallel = true),
    ROW("GET", "/api/stream/*/*/tracking", get_stream_tracking, FOR_MANAGEMENT,
        .help = "stored offsets, and the last ids of named publishers", .vhost = 1,
        .reach = REACH_HOME),
    ROW("GET", "/api/stream/*/*/status", get_stream_status, FOR_MANAGEMENT,
        .help = "how far each member is", .vhost = 1, .reach = REACH_ROWS,
        .gathered = add_stream_members_down),
    ROW("POST", "/api/stream/*/*/reset-offset", reset_stream_offset, FOR_TOOLS, .is_parallel = true,
        .reach = REACH_HOME),
    ROW("POST", "/api/stream/*/*/restart", restart_stream, FOR_TOOLS, .is_parallel = true),

    /* A node comes first: "node" may be a vhost, too. */
    ROW("GET", "/api/traces", get_traces, FOR_ADMINISTRATORS,
        .help = "messages that are written to files"),
    ROW("GET", "/api/traces/node/*", get_traces, FOR_ADMINISTRATORS, .is_of_node = true),
    ROW("GET", "/api/traces/node/*/*", get_traces_of_vhost, FOR_ADMINISTRATORS, .vhost = 2,
        .is_of_node = true),
    ROW("GET", "/api/traces/node/*/*/*", get_trace, FOR_ADMINISTRATORS, .vhost = 2,
        .is_of_node = true),
    ROW("PUT", "/api/traces/node/*/*/*", put_trace, FOR_ADMINISTRATORS, .is_of_node = true),
    ROW("DELETE", "/api/traces/node/*/*/*", delete_trace, FOR_ADMINISTRATORS, .is_of_node = true),
    ROW("GET", "/api/traces/*", get_traces_of_vhost, FOR_ADMINISTRATORS,
        .help = "those of one virtual host", .vhost = 1),
    ROW("GET", "/api/traces/*/*", get_trace, FOR_ADMINISTRATORS, .help = "one trace", .vhost = 1),
    ROW("PUT", "/api/traces/*/*", put_trace, FOR_ADMINISTRATORS,
        .help = "write what passes to a file: {\"format\": \"text\", \"pattern\": \"#\", "
                "\"max_payload_bytes\": 1000}"),
    ROW("DELETE", "/api/traces/*/*", delete_trace, FOR_ADMINISTRATORS,
        .help = "end it; the file stays"),
    ROW("GET", "/api/trace-files", get_trace_files, FOR_ADMINISTRATORS, .help = "files of traces",
        .rows = ROWS_ARE_PUBLIC),
    ROW("GET", "/api/trace-files/node/*", get_trace_files, FOR_ADMINISTRATORS,
        .rows = ROWS_ARE_PUBLIC, .is_of_node = true),
    ROW("GET", "/api/trace-files/node/*/*", get_trace_file, FOR_ADMINISTRATORS, .is_of_node = true),
    ROW("DELETE", "/api/trace-files/node/*/*", delete_trace_file, FOR_ADMINISTRATORS,
        .is_of_node = true),
    ROW("GET", "/api/trace-files/*", get_trace_file, FOR_ADMINISTRATORS, .help = "one file"),
    ROW("DELETE", "/api/trace-files/*", delete_trace_file, FOR_ADMINISTRATORS,
        .help = "delete one"),

    ROW("GET", "/metrics", get_metrics, FOR_SCRAPERS, .help = "for Prometheus: sums"),
    ROW("GET", "/metrics/per-object", get_metrics_per_object, FOR_SCRAPERS,
        .help = "the same for each object"),
    ROW("GET", "/metrics/detailed", get_metrics_in_detail, FOR_SCRAPERS,
        .help = "chosen families; ?family, vhost, queue"),
    ROW("GET", "/metrics/memory-breakdown", get_metrics_of_memory, FOR_SCRAPERS,
        .help = "what the memory holds"),

    ROW("GET", "/api/unresponsive-queues/*", get_unresponsive_queues_of_vhost, FOR_TOOLS,
        .reach = REACH_ROWS),
};

const struct operation *operation_at(size_t i)
{
    return i < ARRAY_LEN(operations) ? &operations[i] : NULL;
}

static int hex_digit(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c = (char)(c | 0x20);
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Up to the next '/' or the end; moves `path` there and `text` behind what it wrote. */
static struct str decode_segment(const char **path, char **text)
{
    const char *in = *path;
    char *out = *text;
    struct str segment;

    while (*in != '\0' && *in != '/') {
        int high = in[0] == '%' ? hex_digit(in[1]) : -1;
        int low = high >= 0 ? hex_digit(in[2]) : -1;
        *out++ = low >= 0 ? (char)(high * 16 + low) : *in;
        in += low >= 0 ? 3 : 1;
    }
    segment = str_of(*text, (size_t)(out - *text));
    *path = in;
    *text = out;
    return segment;
}

static bool path_matches(const char *pattern, const char *path, char *text, struct str *names)
{
    while (*pattern != '\0') {
        if (*pattern == '*') { /* may be empty: the default exchange is */
            *names++ = decode_segment(&path, &text);
            pattern++;
        } else if (*pattern++ != *path++) {
            return false;
        }
    }
    return *path == '\0';
}

const struct operation *operation_find(const char *method, const char *path, char *text,
                                       struct str names[REQUEST_NAMES_MAX],
                                       char methods[OPERATION_METHODS_MAX])
{
    methods[0] = '\0';
    for (size_t i = 0; i < ARRAY_LEN(operations); i++) {
        size_t len = strlen(methods);
        memset(names, 0,
               REQUEST_NAMES_MAX * sizeof *names); /* an earlier row may have filled some */
        if (!path_matches(operations[i].path, path, text, names))
            continue;
        if (strcmp(operations[i].method, method) == 0)
            return &operations[i];
        (void)snprintf(methods + len, OPERATION_METHODS_MAX - len, "%s%s", len ? ", " : "",
                       operations[i].method);
    }
    return NULL;
}
