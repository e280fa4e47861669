/* SPDX-License-Identifier: Apache-2.0 */
/* The names of commands, options and columns are those of rabbitmqadmin 2.35. */
#include "tools/rabbitmqadmin/v2_commands.h"

#include "tools/rabbitmqadmin/v2_actions.h"
#include "tools/rabbitmqadmin/v2_bulk.h"
#include "tools/rabbitmqadmin/v2_config_file.h"
#include "tools/rabbitmqadmin/v2_line.h"
#include "tools/rabbitmqadmin/v2_policies.h"

#define IDEMPOTENT " idempotently:flag"
#define PAGED "page:int page_size:int"

#define QUEUE "/queues/{vhost}/{name}"
#define QUEUE_COLUMNS                                                                              \
    "name vhost queue_type=type durable auto_delete exclusive arguments node state leader "        \
    "members online memory consumer_count=consumers consumer_utilisation policy operator_policy "  \
    "message_bytes message_count=messages unacknowledged_message_count=messages_unacknowledged"
#define BINDING "/bindings/{vhost}/e/{source}/{destination_char}/{destination}"
#define BINDING_OPTIONS "source! destination_type! destination! routing_key! arguments:object={}"

#define POLICY_OPTIONS "name! pattern! apply_to! priority:int=0 definition:object!"
#define POLICY_BODY "pattern apply-to=apply_to priority definition"
#define POLICY_COLUMNS "name vhost pattern apply_to=apply-to priority definition"
#define NEW_KEY "definition_key! new_value:json!"
#define OLD_KEYS "definition_keys:list!"
/* clang-format off */
#define EDIT(names, options, at) {names, options, .path = at, .run = v2_edit_policies}
/* Policies and operator policies have the same commands. */
#define POLICY_COMMANDS(group, one, at)                                                            \
    {group " list|list " group, "", "GET", at, .columns = POLICY_COLUMNS},                         \
    {group " list_in", "apply_to", "GET", at "/{vhost}", .columns = POLICY_COLUMNS,                \
     .filter = "apply-to=apply_to"},                                                               \
    {group " declare|" group " set|" group " update|declare " one, POLICY_OPTIONS, "PUT",          \
     at "/{vhost}/{name}", .body = POLICY_BODY},                                                   \
    {group " delete|delete " one, "name!" IDEMPOTENT, "DELETE", .path = at "/{vhost}/{name}"},     \
    {group " list_matching_object", "name! type!", .path = at "/{vhost}",                          \
     .columns = POLICY_COLUMNS, .run = v2_list_matching},                                          \
    EDIT(group " patch", "name! definition:object!", at "/{vhost}/{name}"),                        \
    EDIT(group " update_definition", "name! " NEW_KEY, at "/{vhost}/{name}"),                      \
    EDIT(group " update_definitions_of_all_in", NEW_KEY, at "/{vhost}"),                           \
    EDIT(group " delete_definition_keys", "name! " OLD_KEYS, at "/{vhost}/{name}"),                \
    EDIT(group " delete_definition_keys_from_all_in", OLD_KEYS, at "/{vhost}")
/* clang-format on */

#define PARAMETER "/parameters/{component}/{vhost}/{name}"
#define PARAMETER_COLUMNS "name vhost component value"
#define SHOVEL "/parameters/shovel/{vhost}/{name}"
#define SHOVEL_OPTIONS                                                                             \
    "name/n! source_uri! destination_uri! ack_mode=on-confirm reconnect_delay:int=5 "
#define SHOVEL_BODY                                                                                \
    "value.src-uri=source_uri value.dest-uri=destination_uri value.ack-mode=ack_mode "             \
    "value.reconnect-delay=reconnect_delay "
#define SHOVEL_COLUMNS                                                                             \
    "node name vhost type state source_uri=src_uri destination_uri=dest_uri source=src_queue "     \
    "destination=dest_queue source_address=src_address destination_address=dest_address "          \
    "source_protocol=src_protocol destination_protocol=dest_protocol"
#define UPSTREAM "/parameters/federation-upstream/{vhost}/{name}"
#define TLS_FILES                                                                                  \
    "node_local_ca_certificate_bundle_path! node_local_client_certificate_file_path! "             \
    "node_local_client_private_key_file_path!"
/* clang-format off */
#define VERIFICATION_COMMANDS(group, whose, at, member)                                            \
    {group " enable_tls_peer_verification_for_all_" whose, TLS_FILES, .path = at, .body = member,  \
     .run = v2_set_peer_verification},                                                             \
    {group " disable_tls_peer_verification_for_all_" whose, "", .path = at, .body = member,        \
     .run = v2_set_peer_verification}
/* clang-format on */

#define BULK                                                                                       \
    "name_pattern! approve:flag dry_run:flag strict:flag fail_fast:flag detailed_exit_codes:flag " \
    "output=table" IDEMPOTENT
#define EXPORT_OPTIONS "file=- stdout:flag transformations/t:list"
#define NODE_OPTIONS                                                                               \
    "node/N=default host/H port/P:int base_uri/U path_prefix username/u password/p scheme/s "      \
    "vhost/V use_tls:flag tls_ca_cert_file tls_cert_file tls_key_file create_file_if_missing:flag"
#define NODE_KEYS                                                                                  \
    "base_uri hostname=host port username password virtual_host=vhost scheme path_prefix "         \
    "tls=use_tls ca_certificate_bundle_path=tls_ca_cert_file "                                     \
    "client_certificate_file_path=tls_cert_file client_private_key_file_path=tls_key_file"

#define FEATURE_COLUMNS "name description=desc deprecation_phase doc_url provided_by state"
#define HEALTH(name, options, path)                                                                \
    {                                                                                              \
        "health_check " name, options, "GET", "/health/checks/" path, .run = v2_check_health       \
    }

const struct v2_command v2_commands[] = {
    /* ---- queues and streams ---- */
    {"queues list|list queues", PAGED " columns", "GET", "/queues/{vhost}",
     .columns = QUEUE_COLUMNS},
    {"streams list", PAGED " columns", "GET", "/queues/{vhost}", .columns = QUEUE_COLUMNS,
     .filter = "type='stream"},
    {"queues show|streams show", "name! columns", "GET", QUEUE, .columns = QUEUE_COLUMNS},
    {"queues declare|declare queue",
     "name! type=classic durable:bool=true auto_delete:bool=false arguments:object={}", "PUT",
     QUEUE, .body = "durable auto_delete arguments arguments.x-queue-type=type"},
    {"streams declare|declare stream",
     "name! expiration! max_length_bytes:int stream_max_segment_size_bytes:int arguments:object={} "
     "durable:bool=true",
     "PUT", QUEUE,
     .body = "durable arguments arguments.x-queue-type='stream arguments.x-max-age=expiration "
             "arguments.x-max-length-bytes=max_length_bytes "
             "arguments.x-stream-max-segment-size-bytes=stream_max_segment_size_bytes"},
    {"queues delete|streams delete|delete queue|delete stream", "name!" IDEMPOTENT, "DELETE",
     .path = QUEUE},
    {"queues delete_multiple", BULK, .path = "/queues/{vhost}", .columns = "name",
     .run = v2_delete_multiple},
    {"queues purge|purge queue", "name!", "DELETE", .path = QUEUE "/contents"},
    {"queues rebalance|rebalance queues", "", "POST", "/rebalance/queues", .body = ""},
    {"publish message",
     "routing_key/k= exchange/e= payload/m=test payload_file/f properties/p:object={}", "POST",
     "/exchanges/{vhost}/{exchange}/publish", "routing_key properties payload payload_encoding",
     .run = v2_publish},
    {"get messages", "queue/q! count/c:int=1 ack_mode/a=ack_requeue_false", "POST",
     "/queues/{vhost}/{queue}/get", "count ackmode=ack_mode encoding='auto",
     .columns = "payload_bytes redelivered exchange routing_key message_count properties payload "
                "payload_encoding"},

    /* ---- exchanges and bindings ---- */
    {"exchanges list|list exchanges", PAGED, "GET", "/exchanges/{vhost}",
     .columns = "name vhost exchange_type=type durable auto_delete arguments"},
    {"exchanges declare|declare exchange",
     "name! type=direct durable:bool=true auto_delete:bool=false arguments:object={}", "PUT",
     "/exchanges/{vhost}/{name}", .body = "type durable auto_delete arguments"},
    {"exchanges delete|delete exchange", "name!" IDEMPOTENT, "DELETE",
     .path = "/exchanges/{vhost}/{name}"},
    {"bindings list|list bindings", "", "GET", "/bindings",
     .columns = "vhost source destination destination_type routing_key arguments properties_key"},
    {"bindings declare|exchanges bind|declare binding", BINDING_OPTIONS, "POST", BINDING,
     .body = "routing_key arguments"},
    {"bindings delete|exchanges unbind|delete binding", BINDING_OPTIONS IDEMPOTENT, "DELETE",
     BINDING, .filter = "routing_key arguments", .run = v2_delete_binding},

    /* ---- clients ---- */
    {"connections list|list connections", PAGED, "GET", "/connections",
     .columns = "name node state protocol username=user connected_at server_hostname=host "
                "server_port=port client_hostname=peer_host client_port=peer_port channel_max "
                "channel_count=channels"},
    {"connections list_of_user|users connections|list user_connections", "username/u!", "GET",
     "/connections/username/{username}", .columns = "name node username=user vhost"},
    {"connections close|close connection", "name!" IDEMPOTENT, "DELETE",
     .path = "/connections/{name}"},
    {"connections close_of_user|close user_connections", "username/u!" IDEMPOTENT, "DELETE",
     .path = "/connections/username/{username}"},
    {"channels list|list channels", PAGED, "GET", "/channels",
     .columns = "id=number name vhost state consumer_count has_publisher_confirms_enabled=confirm "
                "prefetch_count messages_unacknowledged messages_unconfirmed"},
    {"list consumers", "", "GET", "/consumers",
     .columns = "vhost=queue.vhost queue=queue.name consumer_tag manual_ack=ack_required "
                "prefetch_count active exclusive arguments delivery_ack_timeout=consumer_timeout"},

    /* ---- virtual hosts, users and what they may do ---- */
    {"vhosts list|list vhosts", "", "GET", "/vhosts",
     .columns = "name tags description default_queue_type"},
    {"vhosts declare|declare vhost", "name! default_queue_type description tracing:flag", "PUT",
     "/vhosts/{name}", .body = "default_queue_type description tracing"},
    {"vhosts delete|delete vhost", "name!" IDEMPOTENT, "DELETE", .path = "/vhosts/{name}"},
    {"vhosts delete_multiple", BULK, .path = "/vhosts", .columns = "name",
     .run = v2_delete_multiple},
    {"vhosts enable_deletion_protection", "name!", "POST", "/vhosts/{name}/deletion/protection",
     .body = ""},
    {"vhosts disable_deletion_protection", "name!", "DELETE",
     .path = "/vhosts/{name}/deletion/protection"},
    {"users list|list users", PAGED, "GET", "/users", .columns = "name tags password_hash"},
    {"users declare|declare user", "name! password password_hash hashing_algorithm=SHA256 tags=",
     "PUT", "/users/{name}", "password_hash hashing_algorithm tags", .run = v2_declare_user},
    {"users delete|delete user", "name!" IDEMPOTENT, "DELETE", .path = "/users/{name}"},
    {"passwords salt_and_hash", "password:word! hashing_algorithm=SHA256",
     .columns = "password hash=password_hash", .is_vertical = true, .run = v2_hash_password},
    {"permissions list|users permissions|list permissions", "", "GET", "/permissions",
     .columns = "user vhost configure read write"},
    {"permissions declare|declare permissions", "username! configure! read! write!", "PUT",
     "/permissions/{vhost}/{username}", .body = "configure read write"},
    {"permissions delete|delete permissions", "username!" IDEMPOTENT, "DELETE",
     .path = "/permissions/{vhost}/{username}"},
    {"user_limits list|users limits|list user_limits", "username", "GET", "/user-limits",
     .columns = "username=user limits=value", .filter = "user=username"},
    {"user_limits declare|declare user_limit", "username! name! value:int!", "PUT",
     "/user-limits/{username}/{name}", .body = "value"},
    {"user_limits delete|delete user_limit", "username! name!", "DELETE",
     .path = "/user-limits/{username}/{name}"},
    {"vhost_limits list|list vhost_limits", "", "GET", "/vhost-limits/{vhost}",
     .columns = "vhost limits=value"},
    {"vhost_limits declare|declare vhost_limit", "name! value:int!", "PUT",
     "/vhost-limits/{vhost}/{name}", .body = "value"},
    {"vhost_limits delete|delete vhost_limit", "name!", "DELETE",
     .path = "/vhost-limits/{vhost}/{name}"},

    /* ---- policies and parameters ---- */
    POLICY_COMMANDS("policies", "policy", "/policies"),
    EDIT("policies update_definitions_of_all", NEW_KEY, "/policies"),
    EDIT("policies delete_definition_keys_from_all", OLD_KEYS, "/policies"),
    {"policies declare_override", "name! override_name definition:object!",
     .path = "/policies/{vhost}/{name}", .run = v2_declare_override},
    {"policies declare_blanket", "name! apply_to! definition:object!", .path = "/policies/{vhost}",
     .run = v2_declare_blanket},
    {"policies list_conflicting", "", .path = "/policies", .columns = POLICY_COLUMNS,
     .run = v2_list_conflicting},
    {"policies list_conflicting_in", "", .path = "/policies/{vhost}", .columns = POLICY_COLUMNS,
     .run = v2_list_conflicting},
    POLICY_COMMANDS("operator_policies", "operator_policy", "/operator-policies"),
    {"parameters list_all", "", "GET", "/parameters", .columns = PARAMETER_COLUMNS},
    {"parameters list|parameters list_in|list parameters", "component", "GET", "/parameters",
     .columns = PARAMETER_COLUMNS, .filter = "vhost component"},
    {"parameters set|parameters declare|declare parameter", "name! component! value:json!", "PUT",
     PARAMETER, .body = "value"},
    {"parameters clear|parameters delete|delete parameter", "name! component!" IDEMPOTENT, "DELETE",
     .path = PARAMETER},
    {"global_parameters list", "", "GET", "/global-parameters", .columns = "name value"},
    {"global_parameters set|global_parameters declare", "name! value:json!", "PUT",
     "/global-parameters/{name}", .body = "name value"},
    {"global_parameters clear|global_parameters delete", "name!" IDEMPOTENT, "DELETE",
     .path = "/global-parameters/{name}"},

    /* ---- shovels and federation ---- */
    {"shovels list_all", "", "GET", "/shovels", .columns = SHOVEL_COLUMNS},
    {"shovels list", "", "GET", "/shovels/{vhost}", .columns = SHOVEL_COLUMNS},
    {"shovels declare_amqp091",
     SHOVEL_OPTIONS
     "source_queue source_exchange source_exchange_routing_key destination_queue "
     "destination_exchange destination_exchange_routing_key "
     "predeclared_source:flag predeclared_destination:flag publish_properties:object",
     "PUT", SHOVEL,
     .body = SHOVEL_BODY "value.src-protocol='amqp091 value.dest-protocol='amqp091 "
                         "value.src-queue=source_queue value.src-exchange=source_exchange "
                         "value.src-exchange-key=source_exchange_routing_key "
                         "value.dest-queue=destination_queue "
                         "value.dest-exchange=destination_exchange "
                         "value.dest-exchange-key=destination_exchange_routing_key "
                         "value.src-predeclared=predeclared_source "
                         "value.dest-predeclared=predeclared_destination "
                         "value.dest-publish-properties=publish_properties"},
    {"shovels declare_amqp10", SHOVEL_OPTIONS "source_address! destination_address!", "PUT", SHOVEL,
     .body = SHOVEL_BODY "value.src-protocol='amqp10 value.dest-protocol='amqp10 "
                         "value.src-address=source_address value.dest-address=destination_address"},
    {"shovels delete|delete shovel", "name!" IDEMPOTENT, "DELETE", .path = SHOVEL},
    VERIFICATION_COMMANDS("shovels", "source_uris", "/parameters/shovel", "src-uri"),
    VERIFICATION_COMMANDS("shovels", "destination_uris", "/parameters/shovel", "dest-uri"),
    VERIFICATION_COMMANDS("federation", "upstreams", "/parameters/federation-upstream", "uri"),
    {"federation list_all_upstreams", "", "GET", "/parameters/federation-upstream",
     .columns = "name vhost uri=value.uri ack_mode=value.ack-mode "
                "prefetch_count=value.prefetch-count trust_user_id=value.trust-user-id "
                "reconnect_delay=value.reconnect-delay queue=value.queue "
                "consumer_tag=value.consumer-tag exchange=value.exchange max_hops=value.max-hops "
                "queue_type=value.queue-type expires=value.expires message_ttl=value.message-ttl "
                "resource_cleanup_mode=value.resource-cleanup-mode "
                "bind_using_nowait=value.bind-nowait channel_use_mode=value.channel-use-mode"},
    {"federation declare_upstream|federation declare_upstream_for_queues|"
     "federation declare_upstream_for_exchanges",
     "name! uri! reconnect_delay:int=5 trust_user_id:bool=true prefetch_count:int=1000 "
     "ack_mode=on-confirm queue_name consumer_tag exchange_name queue_type max_hops:int=1 "
     "bind_using_nowait:bool=false resource_cleanup_mode=default channel_use_mode=multiple ttl:int "
     "message_ttl:int",
     "PUT", UPSTREAM,
     .body = "value.uri=uri value.reconnect-delay=reconnect_delay value.ack-mode=ack_mode "
             "value.trust-user-id=trust_user_id value.prefetch-count=prefetch_count "
             "value.queue=queue_name value.consumer-tag=consumer_tag value.exchange=exchange_name "
             "value.queue-type=queue_type value.max-hops=max_hops value.expires=ttl "
             "value.bind-nowait=bind_using_nowait value.channel-use-mode=channel_use_mode "
             "value.resource-cleanup-mode=resource_cleanup_mode value.message-ttl=message_ttl"},
    {"federation delete_upstream", "name!" IDEMPOTENT, "DELETE", .path = UPSTREAM},
    {"federation list_all_links", "", "GET", "/federation-links",
     .columns = "node vhost id uri status type upstream consumer_tag"},

    /* ---- definitions ---- */
    {"definitions export|export definitions", EXPORT_OPTIONS, "GET", "/definitions",
     .run = v2_export},
    {"definitions export_from_vhost", EXPORT_OPTIONS, "GET", "/definitions/{vhost}",
     .run = v2_export},
    {"definitions import|import definitions", "file stdin:flag", "POST", "/definitions",
     .run = v2_import},
    {"definitions import_into_vhost", "file stdin:flag", "POST", "/definitions/{vhost}",
     .run = v2_import},

    /* ---- nodes ---- */
    {"nodes list|list nodes", "", "GET", "/nodes",
     .columns = "name uptime run_queue processors os_pid fd_total "
                "total_erlang_processes=proc_total memory_high_watermark=mem_limit "
                "has_memory_alarm_in_effect=mem_alarm "
                "free_disk_space_low_watermark=disk_free_limit "
                "has_free_disk_space_alarm_in_effect=disk_free_alarm rates_mode enabled_plugins "
                "being_drained"},
    {"nodes memory_breakdown_in_bytes|show memory_breakdown_in_bytes", "node!", "GET",
     "/nodes/{node}/memory",
     .columns = "Total (RSS)=memory.total.rss|Classic queue processes=memory.queue_procs|"
                "Binary heap=memory.binary|"
                "Client connections: others processes=memory.connection_other|"
                "Other (used by the runtime)=memory.other_system",
     .is_vertical = true},
    {"nodes memory_breakdown_in_percent|show memory_breakdown_in_percent", "node!", "GET",
     "/nodes/{node}/memory/relative",
     .columns = "total=memory.total|Classic queue processes=memory.queue_procs|"
                "Binary heap=memory.binary|"
                "Client connections: others processes=memory.connection_other|"
                "Other (used by the runtime)=memory.other_system",
     .is_vertical = true},
    {"show overview", "", "GET", "/overview",
     .columns = "Product name=product_name|Product version=product_version|"
                "RabbitMQ version=rabbitmq_version|Connections (total)=object_totals.connections|"
                "AMQP 0-9-1 channels (total)=object_totals.channels|"
                "Queues and streams (total)=object_totals.queues|"
                "Consumers (total)=object_totals.consumers|Messages (total)=queue_totals.messages|"
                "Messages ready for delivery (total)=queue_totals.messages_ready|"
                "Messages delivered but unacknowledged by consumers (total)="
                "queue_totals.messages_unacknowledged|"
                "Publishing (ingress) rate (global)=message_stats.publish_details.rate|"
                "Publishing confirm rate (global)=message_stats.confirm_details.rate|"
                "Consumer delivery (egress) rate (global)=message_stats.deliver_get_details.rate|"
                "Consumer delivery in automatic acknowledgement mode rate (global)="
                "message_stats.deliver_no_ack_details.rate|"
                "Consumer acknowledgement rate (global)=message_stats.ack_details.rate|"
                "Unroutable messages: returned-to-publisher rate (global)="
                "message_stats.return_unroutable_details.rate|"
                "Unroutable messages: dropped rate (global)="
                "message_stats.drop_unroutable_details.rate|"
                "Cluster tags=cluster_tags|Node tags=node_tags",
     .is_vertical = true},
    {"show churn", "", "GET", "/overview",
     .columns = "Client connections opened=churn_rates.connection_created|"
                "Client connections closed=churn_rates.connection_closed|"
                "Client channels opened=churn_rates.channel_created|"
                "Client channels closed=churn_rates.channel_closed|"
                "Queues and streams (re)declarations=churn_rates.queue_declared|"
                "Queues and streams created=churn_rates.queue_created|"
                "Queues and streams deleted=churn_rates.queue_deleted",
     .is_vertical = true},
    {"show endpoint", "", .run = v2_show_endpoint},
    {"plugins list_all", "", .path = "/nodes", .columns = "node name state",
     .run = v2_list_plugins},
    {"plugins list_on_node", "node!", .path = "/nodes/{node}", .columns = "node name state",
     .run = v2_list_plugins},
    {"auth_attempts stats", "node!", "GET", "/auth/attempts/{node}",
     .columns = "protocol all_attempt_count=auth_attempts failure_count=auth_attempts_failed "
                "success_count=auth_attempts_succeeded"},
    {"feature_flags list|list feature_flags", "", "GET", "/feature-flags",
     .columns = "name state description=desc doc_url stability provided_by"},
    {"feature_flags enable", "name!", "PUT", "/feature-flags/{name}/enable", .body = ""},
    {"feature_flags enable_all", "", "PUT", "/feature-flags/all/enable", .body = ""},
    {"deprecated_features list|list deprecated_features", "", "GET", "/deprecated-features",
     .columns = FEATURE_COLUMNS},
    {"deprecated_features list_used|list deprecated_features_in_use|"
     "health_check deprecated_features_in_use",
     "", "GET", "/deprecated-features/used", .columns = FEATURE_COLUMNS},
    HEALTH("local_alarms", "", "local-alarms"),
    HEALTH("cluster_wide_alarms", "", "alarms"),
    HEALTH("node_is_quorum_critical", "", "node-is-quorum-critical"),
    HEALTH("port_listener", "port!", "port-listener/{port}"),
    HEALTH("protocol_listener", "protocol!", "protocol-listener/{protocol}"),

    /* ---- the program itself ---- */
    {"config_file show_path", "", .columns = "Configuration file path=path", .is_vertical = true,
     .is_local = true, .run = v2_config_show_path},
    {"config_file show", "reveal_passwords:flag true_or_false:word",
     .columns = "name hostname port scheme base_uri username password vhost path_prefix",
     .is_local = true, .run = v2_config_show},
    {"config_file add_node", NODE_OPTIONS, .body = NODE_KEYS, .is_local = true,
     .run = v2_config_add_node},
    {"config_file update_node", NODE_OPTIONS, .body = NODE_KEYS, .is_local = true,
     .run = v2_config_change_node},
    {"config_file delete_node", "node/N! create_file_if_missing:flag", .is_local = true,
     .run = v2_config_change_node},
    {"shell completions", "shell=bash", .is_local = true, .run = v2_print_completion},
    {0},
};
