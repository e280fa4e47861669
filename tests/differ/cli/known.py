# SPDX-License-Identifier: Apache-2.0
"""The differences that are meant. Each pattern matches "command: difference".
docs/differences.md and ../differences.md have their rows.
Two exit codes are followed by what RabbitMQ lacks of the objects that the command names, and by the error's words."""
import re

ERLANG_MEMORY = (r"allocated_unused|atom|code|connection_(channels|readers|writers)|metadata_store\w*|metrics|mgmt_db"
                 r"|mnesia|msg_index|other_(ets|proc)|plugins|quorum_\w+|reserved_unallocated|stream_queue_\w+")
NO_VHOST = r"without its vhost \(Virtual host \S+ does not exist\)$"
NO_USER = r"without its user \(User .* does not exist\)$"
KNOWN = [
    # Both refuse it, but RabbitMQ prints an Erlang term and ends with a general exit code, or its tool crashes.
    rf": exit 69 against 67 {NO_USER}",
    rf"^((set|clear)_(parameter|(operator_)?policy|vhost_limits): exit 69|restart_vhost: exit 70)"
    rf" against 65 {NO_VHOST}",
    rf"^(delete|restart)_shovel: exit (1|69) against 65 {NO_VHOST}",
    r"^(delete|restart)_shovel: exit 1 against 69 .*\((Parameter does not exist|Shovel .* was not found)\)$",
    r"^delete_super_stream: exit 70 against 69 \(no super stream ",
    r"^purge_queue: exit 65 against 69 .*\(.*(not_found|no queue)",
    r"^update_vhost_metadata: exit 65 against 69 \(The default queue type ",
    r"^add_(signing|uaa)_key: exit (0|65) against 69 \(oauth2 is not among ",
    # RabbitMQ prints an empty line for a table without rows. Ansible needs that of list_vhost_limits for one vhost.
    r"^(list_(?!vhost_limits:)\w+( --global)?|consume_event_stream): empty line$",
    # RabbitMQ does not look whether the virtual host exists.
    rf"^delete_queue: exit 64 against 65 {NO_VHOST}",
    # An empty set of limits.
    r"^list_vhost_limits --global: lacks (vhost\tlimits|.*\t\{\})$",
    r"^clear_vhost_limits: exit 69 against 0 \(Parameter does not exist\)$",
    r"^list_parameters: (lacks|adds) vhost-limits\tlimits\t(\[\]|\{\})$",
    # RabbitMQ 4.2 has given these up, and TokkiMQ's do what they did before.
    r"^\w+_classic_queue_mirroring\w*: exit 69 against 0 \(\{:undef, ",
    r"^(rotate_logs|force_reset): exit 69 against 0 \((This command does not rotate|Forced reset is unsupported) ",
    r"^change_cluster_node_type: exit 0 against 69 \(Cannot change the type of a node that is not clustered",
    r"^update_cluster_nodes: exit 0 against 69 \(unable to perform an operation on node NAME",
    r"^rename_cluster_node: exit 0 against 64 \(this command requires the target node to be stopped",
    r"^(check_if_node_is_mirror_sync_critical|node_health_check): (lacks|adds) ",
    # Other words for what is being done, or for a success.
    r"^(ping|hash_password|reclaim_quorum_memory): (lacks|adds) (Will|Reclaim) ",
    r"^(encode|decode|log_tail_stream|list_deprecated_features): (lacks|adds) "
    r"(Encrypting|Decrypting|Streaming|Listing) ",
    r"^check_port_connectivity: (lacks|adds) (Testing|Will connect|Successfully connected) ",
    r"^check_for_quorum_queues_without_an_elected_leader: (lacks|adds) (Checking|Node NODE reported all) ",
    r"^check_if_new_quorum_queue_replicas_have_finished_initial_sync: (lacks|adds) Node NODE (reported no|seems) ",
    r"^wait: (lacks|adds) (Waiting|Applications) ",
    r"^import_definitions: (lacks|adds) Successfully started ",
    r"^(resolve_hostname: lacks Asking|reconcile_vhosts: adds Will|clear_auth_backend_cache: lacks :ok)",
    r"^activate_stream_consumer: (lacks OK|adds Nothing to do)",
    # These describe the program, its machine or its installation.
    r"^(help|report|environment|os_env|command_line_arguments|cipher_suites|list_ciphers|list_hashes): (lacks|adds) ",
    r"^(help|report|environment|os_env|cipher_suites): other order$",
    r"^erlang_cookie_sources: (lacks|adds) (Cookie file size|Effective|Env variable|RABBITMQ_ERLANG_COOKIE value)",
    r"^(log_tail|log_tail_stream): (lacks|adds) TIME ",
    r"^directories: (lacks|adds) Plugin (archives|expansion) ",
    r"^(enable|disable): lacks +rabbitmq_(exchange_federation|queue_federation|federation_common)$",
    r"^discover_peers: (lacks \[:NODE\]|adds No peers)",
    # Members of JSON that are about Erlang or Raft.
    rf"^(status: lacks int \.memory|memory_breakdown: lacks dict )\.({ERLANG_MEMORY}|total\.erlang)$",
    r"^(status|cluster_status): lacks \w+ \S*\.(erlang_version|net_ticktime|processes|raft_data_directory|run_queue)$",
    r"^quorum_status: lacks \w+ \[\]\.(Last .*|\w+ Index|Term|Machine Version|Membership)$",
    r"^(metadata_store_status: lacks dict \[\]|coordinator_status: lacks list )$",
    r"^resolver_info: lacks str \S*\.dnssec_ok$",
    # Other members and forms of JSON.
    r"^(status|cluster_status): lacks \w+ \S*\.(tags|cluster_tags)$",
    r"^cluster_status: lacks \w+ \.feature_flags\[\]\.callbacks$",
    r"^list_network_interfaces: lacks str \S*\.(addr|broadaddr|hwaddr|netmask|message)$",
    r"^(resolver_info: lacks str \.resolver\.lookup|rebalance: lacks dict )$",
    # RabbitMQ prints Erlang's or Elixir's form of a value.
    r"^(certificates|list_deprecated_features): (lacks|adds) (#\{\}|\[|\]|\[\]|Output)$",
    r"^(tls_versions: (lacks|adds) tlsv1|decode: (lacks <<|adds text$))",
    r"^force_checkpoint: (lacks|adds) .*\t\{?ok\}?$",
    r"^shrink: (lacks|adds) .*\terror: (the last node cannot be removed|last_node)$",
    r"^list_policies_that_match: (lacks|adds) /\tp\t\^down\$\tall\t\{.*\}\t0$",
    r"^list_stomp_connections: (lacks|adds) .*STOMP_PORT\t\"?1\.2\"?$",
    r"^list_stream_group_consumers: (lacks|adds) .*STREAM_PORT\tactive( \(connected\))?$",
    # A stored offset uses up an offset in RabbitMQ, which shows as lag. Its properties are an Erlang term.
    r"^list_stream_consumers: (lacks 0\tstream\t1\t0\t[01]|adds 0\tstream\t1\t0\t0)\t10\ttrue\tsingle_active\t#?\{",
]
# Faults that no pattern may hide.
FAULTS = [
    "list_queues: exit 0 against 69 (timeout)",
    "list_queues: exit 0 against 65 (Virtual host NAME does not exist)",
    "add_user: exit 70 against 69 (User NAME already exists)",
    "list_users: other order",
]


def is_known(signature):
    return any(re.search(pattern, signature) for pattern in KNOWN)


assert not any(map(is_known, FAULTS)), list(filter(is_known, FAULTS))
