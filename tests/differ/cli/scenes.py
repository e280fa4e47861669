# SPDX-License-Identifier: Apache-2.0
"""The commands whose order matters, or that have nothing to vary. A line begins with the tool's short name."""
import shlex

import stages
from side import Scene


def scene(name, prepare, text):
    return Scene(name, prepare, [shlex.split(line) for line in text.strip().splitlines()])


SCENES = [
    scene("checks", stages.queues, """
        diagnostics ping
        diagnostics is_running
        diagnostics is_booting
        diagnostics alarms
        diagnostics check_running
        diagnostics check_alarms
        diagnostics check_local_alarms
        diagnostics check_virtual_hosts
        diagnostics check_port_connectivity --address 127.0.0.1
        diagnostics check_port_listener AMQP_PORT
        diagnostics check_protocol_listener mqtt
        diagnostics check_protocol_listener amqps
        diagnostics check_certificate_expiration --within 1 --unit days
        diagnostics check_if_metadata_store_is_initialized
        diagnostics check_if_metadata_store_is_initialized_with_data
        diagnostics check_if_any_deprecated_features_are_used
        diagnostics check_if_cluster_has_classic_queue_mirroring_policy
        diagnostics check_if_node_is_mirror_sync_critical
        diagnostics check_if_node_is_quorum_critical
        diagnostics check_for_quorum_queues_without_an_elected_leader .*
        queues check_if_new_quorum_queue_replicas_have_finished_initial_sync
        diagnostics node_health_check
        upgrade has_reached_target_cluster_size
        upgrade await_online_quorum_plus_one
        ctl await_startup
        ctl await_online_nodes 1
        ctl wait --pid OS_PID
    """),
    scene("failures", stages.empty, """
        diagnostics check_port_listener 1 --formatter json
        diagnostics check_protocol_listener amqps --formatter json
        ctl set_disk_free_limit 1000000GB
        diagnostics consume_event_stream --duration 2 --pattern absent
        diagnostics check_alarms --formatter json
        diagnostics check_local_alarms --formatter json
        ctl set_disk_free_limit 50MB
    """),
    scene("switches", stages.empty, """
        ctl --dry-run add_vhost dry
        ctl add_vhost wet -d described --no-dry-run
        ctl update_vhost_metadata wet --protected-from-deletion
        ctl delete_vhost wet
        ctl update_vhost_metadata wet --no-protected-from-deletion
        ctl delete_vhost wet --quiet=true
        ctl --print-stacktrace list_vhosts --table-headers
        ctl list_vhosts --table-headers=false
        ctl -q list_vhosts --no-quiet
        plugins --minimal=true list -E mqtt
    """),
    scene("node", stages.empty, """
        ctl status --formatter json
        ctl cluster_status --formatter json
        ctl report
        ctl environment
        ctl version
        ctl help ping
        ctl autocomplete list_user_
        ctl eval node().
        ctl eval_file probe.erl
        ctl list_feature_flags --formatter json
        ctl list_deprecated_features --used
        diagnostics server_version
        diagnostics listeners --formatter json
        diagnostics memory_breakdown --formatter json
        diagnostics metadata_store_status --formatter json
        diagnostics certificates
        diagnostics tls_versions
        diagnostics cipher_suites
        diagnostics command_line_arguments
        diagnostics os_env
        diagnostics erlang_cookie_hash
        diagnostics erlang_cookie_sources
        diagnostics list_network_interfaces --formatter json
        diagnostics resolve_hostname localhost
        diagnostics resolver_info --formatter json
        diagnostics discover_peers
        diagnostics log_location
        diagnostics log_tail -N 1
        diagnostics log_tail_stream --duration 1
        diagnostics consume_event_stream --duration 1 --pattern absent
    """),
    scene("settings", stages.empty, """
        ctl set_cluster_name 'a/b é'
        ctl set_log_level info
        ctl set_log_level odd
        ctl rotate_logs
        ctl set_vm_memory_high_watermark 0.6
        ctl set_disk_free_limit 50MB
        ctl deactivate_free_disk_space_monitoring
        ctl activate_free_disk_space_monitoring
        ctl suspend_listeners
        ctl resume_listeners
        ctl reset_stats_db
        ctl clear_auth_backend_cache
        ctl reconcile_vhosts
        ctl enable_vhost_deletion_protection /
        ctl delete_vhost /
        ctl disable_vhost_deletion_protection /
        ctl disable_vhost_deletion_protection absent
        ctl list_global_parameters
        ctl export_definitions all.json
        ctl import_definitions all.json
        ctl import_definitions absent.json
        diagnostics enable_auth_attempt_source_tracking
        diagnostics disable_auth_attempt_source_tracking
        diagnostics reset_node_auth_attempt_metrics
        diagnostics list_node_auth_attempt_stats
        upgrade post_upgrade
        upgrade drain
        upgrade revive
    """),
    scene("secrets", stages.empty, """
        ctl list_ciphers
        ctl list_hashes
        ctl hash_password secret
        ctl encode '<<"text">>' passphrase
        ctl decode LAST passphrase
        ctl encrypt_conf_value text passphrase
        ctl decrypt_conf_value '"encrypted:JTvcAM8wvldLoLYjCej02T6GIjH7XLFQuJao2OxsDMtmo5a3Bsr4MhV3Absm+xq2"' passphrase
    """),
    scene("signing-keys", stages.empty, """
        ctl add_signing_key k
        ctl add_signing_key k --json {} --pem text
        ctl add_signing_key k --pem-file absent.pem
        ctl add_signing_key k --json {}
        ctl add_uaa_key k --json '{"kty": "oct", "k": "c2VjcmV0"}'
    """),
    scene("plugins", stages.empty, """
        plugins list --enabled --minimal
        plugins is_enabled rabbitmq_mqtt
        plugins is_enabled rabbitmq_random_exchange
        plugins directories
        plugins enable rabbitmq_random_exchange
        plugins disable rabbitmq_random_exchange
        plugins enable absent
        plugins set absent
    """),
    scene("replicas", stages.queues, """
        queues quorum_status quorum --formatter json
        queues quorum_status classic
        queues peek quorum 1
        queues peek quorum 2
        queues add_member quorum NODE
        queues add_member absent NODE
        queues delete_member quorum NODE
        queues delete_member absent NODE
        queues grow NODE all
        queues shrink NODE
        queues rebalance all --formatter json
        queues reclaim_quorum_memory quorum
        queues force_checkpoint
        queues list_policies_with_classic_queue_mirroring
        queues list_operator_policies_with_classic_queue_mirroring
        ctl remove_classic_queue_mirroring_from_policies
        diagnostics consistent_hash_exchange_ring_state hash
        diagnostics consistent_hash_exchange_ring_state absent
        diagnostics message_size_stats --formatter json
        streams stream_status stream --formatter json
        streams stream_status absent
        streams coordinator_status --formatter json
        streams add_replica stream NODE
        streams delete_replica stream NODE
        streams restart_stream stream
        streams add_super_stream super --partitions 2
        streams delete_super_stream super
        streams delete_super_stream super
    """),
    scene("links", stages.links, """
        diagnostics list_policies_that_match --object-type exchange down
        diagnostics list_policies_that_match absent
        ctl shovel_status --formatter json
        ctl federation_status --formatter json
        ctl restart_federation_link LINK
        ctl restart_shovel move
        ctl delete_shovel move
    """),
    scene("amqp-client", stages.amqp_client, """
        ctl list_connections
        ctl list_channels number user vhost consumer_count messages_unacknowledged prefetch_count confirm
        ctl list_consumers queue_name consumer_tag ack_required prefetch_count active arguments
        ctl -s list_connections pid
        ctl close_connection LAST goodbye
    """),
    scene("other-clients", stages.other_clients, """
        ctl list_mqtt_connections
        ctl list_web_mqtt_connections
        ctl list_stomp_connections conn_name version
        streams list_stream_connections
        streams list_stream_consumers
        streams list_stream_publishers
        streams list_stream_consumer_groups
        streams list_stream_group_consumers --stream stream --reference group
        streams list_stream_tracking stream
        streams activate_stream_consumer --stream stream --reference group
        streams reset_offset --stream stream --reference reader
        streams reset_offset --stream stream --reference absent
    """),
    # These two come last, because each ends the node.
    scene("stopped", stages.odd_names, """
        ctl reset
        ctl force_boot
        ctl forget_cluster_node absent@localhost
        ctl stop_app
        diagnostics check_running
        ctl list_users
        ctl join_cluster absent@localhost
        ctl change_cluster_node_type disc
        ctl update_cluster_nodes absent@localhost
        ctl rename_cluster_node absent@localhost other@localhost
        ctl force_reset
        ctl reset
        ctl start_app
        ctl list_users
        ctl stop
    """),
    scene("shutdown", stages.empty, """
        ctl shutdown
        ctl stop --idempotent
        diagnostics ping
    """),
]

# TokkiMQ's tools must refuse these commands, and say why. docs/differences.md has their rows.
NOT_COMPARED = {
    "it is about Erlang's insides": """erlang_version exec force_gc maybe_stuck observer remote_shell
        runtime_thread_stats schema_info""",
    "it is about Khepri's insides": "force_standalone_khepri_boot",
}
