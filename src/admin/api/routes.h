/* SPDX-License-Identifier: Apache-2.0 */
/* The route tables of api/. Each lies at the end of the file that has its handlers. */
#ifndef TOKKI_ADMIN_API_ROUTES_H
#define TOKKI_ADMIN_API_ROUTES_H

#include "admin/request/operations.h"

/* The tables are searched in this order, and /api/index.html lists them in it. A file has several tables where that page
 * shows its routes in several places. */
/* clang-format off */
#define ROUTE_TABLES(X) \
    X(overview_routes) \
    X(reference_routes) \
    X(web_page_routes) \
    X(whoami_routes) \
    X(own_permission_routes) \
    X(login_routes) \
    X(sign_on_routes) \
    X(aliveness_routes) \
    X(node_list_routes) \
    X(download_routes) \
    X(statistics_routes) \
    X(node_control_routes) \
    X(node_status_routes) \
    X(diagnostic_routes) \
    X(event_routes) \
    X(cluster_membership_routes) \
    X(cluster_routes) \
    X(plugin_routes) \
    X(rebalance_routes) \
    X(deprecated_feature_routes) \
    X(cluster_rename_routes) \
    X(feature_flag_routes) \
    X(user_routes) \
    X(source_range_routes) \
    X(vhost_routes) \
    X(permission_routes) \
    X(limit_routes) \
    X(vhost_usage_routes) \
    X(vhost_contents_routes) \
    X(definitions_routes) \
    X(backup_routes) \
    X(standby_routes) \
    X(shovel_and_federation_routes) \
    X(policy_routes) \
    X(policy_preview_routes) \
    X(parameter_routes) \
    X(finding_routes) \
    X(health_check_routes) \
    X(certificate_routes) \
    X(legacy_health_check_routes) \
    X(log_routes) \
    X(audit_routes) \
    X(auth_attempt_routes) \
    X(connection_routes) \
    X(channel_routes) \
    X(session_routes) \
    X(consumer_routes) \
    X(exchange_routes) \
    X(exchange_change_routes) \
    X(exchange_binding_routes) \
    X(publish_routes) \
    X(routing_routes) \
    X(binding_routes) \
    X(queue_routes) \
    X(queue_setting_routes) \
    X(publisher_routes) \
    X(queue_change_routes) \
    X(get_message_routes) \
    X(browse_routes) \
    X(dead_letter_reason_routes) \
    X(job_start_routes) \
    X(pause_routes) \
    X(undo_routes) \
    X(rewind_routes) \
    X(queue_alter_routes) \
X(queue_limit_routes) \
    X(fork_routes) \
    X(message_trace_routes) \
    X(job_routes) \
    X(queue_binding_routes) \
    X(replica_routes) \
    X(degraded_queue_routes) \
    X(stream_connection_routes) \
    X(stream_connection_client_routes) \
    X(stream_close_routes) \
    X(stream_client_routes) \
    X(super_stream_routes) \
    X(stream_routes) \
    X(stream_restart_routes) \
    X(trace_routes) \
    X(metrics_routes) \
    X(unresponsive_queue_routes)
/* clang-format on */

#define ROUTE_TABLE_DECLARE(name) extern const struct route_table name;
ROUTE_TABLES(ROUTE_TABLE_DECLARE)

#endif
