/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that show or end what is live: connections, channels, consumers. */
#include "tools/ctl/cli/commands.h"

#include "tools/ctl/cli/tools.h"

#include <stdio.h>

#define MQTT_COLUMNS                                                                               \
    "client_id conn_name=name connection=pid connection_state=state protocol user vhost host "     \
    "port "                                                                                        \
    "peer_host peer_port ssl ssl_protocol ssl_key_exchange ssl_cipher ssl_hash keepalive=timeout " \
    "clean_sess session_expiry exchange prefetch will_defined subscriptions messages_unconfirmed " \
    "messages_unacknowledged"

/* Scripts for RabbitMQ 3 call it before they remove a node. */
static int decommission_mqtt_node(struct invocation *invocation, const struct command *command)
{
    (void)invocation;
    (void)command;
    puts("Nothing to do: MQTT client ids have no list of nodes of their own.");
    return 0;
}

static const struct command commands[] = {
    {.name = "list_connections",
     .usage = "[<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing connections ...",
     .method = "GET",
     .path = "/api/connections",
     .columns = "user peer_host peer_port state",
     .more_columns =
         "pid name port host peer_port peer_host ssl ssl_protocol ssl_key_exchange ssl_cipher "
         "ssl_hash peer_cert_subject peer_cert_issuer peer_cert_validity state channels protocol "
         "auth_mechanism user vhost timeout frame_max channel_max client_properties connected_at "
         "recv_oct recv_cnt send_oct send_cnt send_pend container_id peer_cert_serial_number",
     .help = "list connections"},
    {.name = "list_mqtt_connections",
     .options = "verbose/V",
     .usage = "[--verbose] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing MQTT connections ...",
     .method = "GET",
     .path = "/api/protocols/mqtt/connections",
     .columns = "client_id conn_name=name",
     .more_columns = MQTT_COLUMNS,
     .help = "list MQTT connections"},
    {.name = "list_web_mqtt_connections",
     .options = "verbose/V",
     .usage = "[--verbose] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing Web MQTT connections ...",
     .method = "GET",
     .path = "/api/protocols/web-mqtt/connections",
     .columns = "client_id conn_name=name",
     .more_columns = MQTT_COLUMNS,
     .help = "list Web MQTT connections"},
    {.name = "decommission_mqtt_node",
     .tools = TOOL_CTL,
     .usage = "<node>",
     .least = 1,
     .most = 1,
     .run = decommission_mqtt_node,
     .help = "not needed here: forget_cluster_node is enough"},
    {.name = "list_amqp10_connections",
     .usage = "[<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing AMQP 1.0 connections ...",
     .method = "GET",
     .path = "/api/protocols/amqp10/connections",
     .columns = "pid",
     .more_columns =
         "pid name node container_id state user vhost auth_mechanism host port peer_host peer_port "
         "protocol sessions=channels frame_max timeout recv_oct recv_cnt send_oct send_cnt "
         "client_properties ssl ssl_protocol ssl_key_exchange ssl_cipher ssl_hash "
         "peer_cert_subject peer_cert_issuer peer_cert_validity peer_cert_serial_number",
     .help = "list AMQP 1.0 connections"},
    {.name = "list_stomp_connections",
     .options = "verbose/V",
     .usage = "[--verbose] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing STOMP connections ...",
     .method = "GET",
     .path = "/api/protocols/stomp/connections",
     .columns = "session_id conn_name=name",
     .more_columns =
         "session_id conn_name=name name connection=pid connection_state=state version "
         "implicit_connect auth_login=user user vhost auth_mechanism peer_addr=peer_host host port "
         "peer_host peer_port protocol channels channel_max frame_max client_properties ssl "
         "ssl_protocol ssl_key_exchange ssl_cipher ssl_hash",
     .help = "list STOMP connections"},
    {.name = "list_channels",
     .usage = "[<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing channels ...",
     .method = "GET",
     .path = "/api/channels",
     .columns = "pid user consumer_count messages_unacknowledged",
     .more_columns = "pid connection name number user vhost transactional confirm consumer_count "
                     "messages_unacknowledged messages_uncommitted acks_uncommitted "
                     "messages_unconfirmed prefetch_count global_prefetch_count",
     .help = "list channels"},
    {.name = "list_consumers",
     .usage = "[-p <vhost>] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing consumers in vhost $p ...",
     .method = "GET",
     .path = "/api/consumers/$p",
     .columns = "queue_name channel_pid consumer_tag ack_required prefetch_count active arguments",
     .more_columns = "queue_name channel_pid consumer_tag ack_required prefetch_count active "
                     "activity_status arguments messages_unacknowledged held_back_by "
                     "held_back_since acks_per_second seconds_per_message seconds_to_ack",
     .only_warns_of_unknown = true,
     .help = "list consumers"},
    {.name = "list_unresponsive_queues",
     .usage = "[-p <vhost>] [--local] [--queue-timeout <seconds>] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing unresponsive queues for vhost $p ...",
     .method = "GET",
     .path = "/api/unresponsive-queues/$p?timeout=$q",
     .columns = "name",
     .more_columns =
         "name durable auto_delete arguments pid type recoverable_slaves recoverable_mirrors",
     .only_warns_of_unknown = true,
     .help = "list queues that do not respond in time"},
    {.name = "close_connection",
     .usage = "<connection pid> <explanation>",
     .least = 2,
     .most = 2,
     .banner = "Closing connection $1, reason: $2...",
     .method = "DELETE",
     .path = "/api/connections/$1",
     .reason = 2,
     .may_be_gone = true,
     .help = "close a connection; list_connections shows its pid"},
    {.name = "close_all_connections",
     .usage = "[-p <vhost>|--global] [--limit <count>] [--per-connection-delay <milliseconds>] "
              "<explanation>",
     .least = 1,
     .most = 1,
     .banner = "Closing $c, reason: $1...",
     .method = "DELETE",
     .path = "/api/$c",
     .one_path = "/api/connections/$1",
     .reason = 1,
     .done = "Closed $n connections",
     .is_never_quiet = true,
     .only_warns_of_unknown = true,
     .help = "close the connections in a virtual host, or with --global all of this node"},
    {.name = "close_all_user_connections",
     .usage = "<username> <explanation>",
     .least = 2,
     .most = 2,
     .banner = "Closing connections of user $1, reason: $2...",
     .method = "DELETE",
     .path = "/api/connections/username/$1",
     .reason = 2,
     .help = "close the connections of a user"},
};

const struct command_table live_commands = {"Connections, channels, consumers", commands,
                                            ARRAY_LEN(commands)};
