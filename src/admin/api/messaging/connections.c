/* SPDX-License-Identifier: Apache-2.0 */
/* Connections: who is connected, and the end of it. */
#include "admin/api/routes.h"
#include "admin/request/live.h"
#include "admin/request/message_stats.h"
#include "admin/request/reverse_dns.h"
#include "admin/request/row.h"
#include "broker/state/port.h"
#include "core/table.h"
#include "io/stream.h"
#include "io/tls.h"
#include "proto/module.h"

/* ---- on the shards ---- */

struct connection_row {
    uint64_t id;
    uint64_t connected_ms;
    struct str user;
    struct str vhost; /* without data: in none yet */
    struct connection_description about;
    struct connection_ends ends;
    bool has_tls;
    struct str tls; /* the bytes of a struct tls_facts; "": it is plain, or shakes hands yet */
    uint64_t received_bytes;
    uint64_t receives;
    uint64_t sent_bytes;
    uint64_t sends;
    uint64_t unsent_bytes;
    const struct reading *counted;
};

static void add_traffic(struct connection_row *row, const struct stream *stream)
{
    row->received_bytes = stream->received_total;
    row->receives = stream->receives;
    row->sent_bytes = stream->sent_total;
    row->sends = stream->sends;
    row->unsent_bytes = stream->out_bytes;
}

static void add_tls(struct listing *listing, struct connection_row *row,
                    const struct stream *stream)
{
    struct tls_facts facts;

    if (tls_facts_to_show(stream, &facts))
        row->tls = listing_keep(listing, str_of((const char *)&facts, sizeof facts));
}

static void add_connection(struct listing *listing, struct connection *connection)
{
    struct connection_row *row;

    if (!live_wants(listing, connection))
        return;
    row = listing_add(listing);
    row->id = connection->id;
    row->connected_ms = connection->connected_ms;
    row->user = listing_keep(listing, identity_name(&connection->identity));
    if (connection->vhost)
        row->vhost = connection->vhost->name; /* a handle stays valid */
    connection->events->describe(connection, &row->about);
    row->ends = connection_ends_of(&row->about);
    add_traffic(row, row->about.stream);
    add_tls(listing, row, row->about.stream);
    row->has_tls = row->tls.len > 0 || (connection->port && connection->port->tls);
    row->about.client_properties = listing_keep(listing, row->about.client_properties);
    row->about.details = listing_keep(listing, row->about.details);
    row->counted = connection_reading(listing, connection);
    row->about.peer = NULL;
    row->about.stream = NULL;
}

static const struct collector connections = {.row_bytes = sizeof(struct connection_row),
                                             .connection = add_connection};

/* ---- as JSON ---- */

static void describe_ends(const struct request *request, json_t *json,
                          const struct connection_row *row)
{
    struct connection_names names;

    connection_names_fill(&row->ends, &names);
    row_add_word(request, json, "name", names.name);
    if (request_wants(request, "host"))
        row_add(request, json, "host", reverse_dns_name(request, names.server));
    row_add_number(request, json, "port", names.server_port);
    if (request_wants(request, "peer_host"))
        row_add(request, json, "peer_host", reverse_dns_name(request, names.client));
    row_add_number(request, json, "peer_port", names.client_port);
}

/* RabbitMQ has these columns for every connection. */
static void describe_tls(const struct request *request, json_t *json,
                         const struct connection_row *row)
{
    struct tls_facts facts = {0};
    const struct {
        const char *column;
        const char *const *word;
    } words[] = {{"ssl_protocol", &facts.protocol},
                 {"ssl_key_exchange", &facts.key_exchange},
                 {"ssl_cipher", &facts.cipher},
                 {"ssl_hash", &facts.hash}};
    const struct {
        const char *column;
        const char *text;
    } texts[] = {{"peer_cert_subject", facts.subject},
                 {"peer_cert_issuer", facts.issuer},
                 {"peer_cert_serial_number", facts.serial},
                 {"peer_cert_validity", facts.validity}};

    if (row->tls.len == sizeof facts)
        memcpy(&facts, row->tls.data, sizeof facts);
    row_add_flag(request, json, "ssl", row->has_tls);
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        row_add_word(request, json, words[i].column, *words[i].word);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        row_add_word(request, json, texts[i].column, texts[i].text[0] ? texts[i].text : NULL);
}

static void describe_client(const struct request *request, json_t *json,
                            const struct connection_row *row)
{
    struct str name = client_name(&row->about);

    row_add_text(request, json, "user", row->user);
    row_add_text(request, json, "user_who_performed_action", row->user);
    row_add_text(request, json, "vhost", row->vhost);
    row_add_word(request, json, "auth_mechanism", row->about.auth_mechanism);
    if (request_wants(request, "client_properties"))
        json_object_set_new(json, "client_properties", json_of_table(row->about.client_properties));
    if (row->about.details.len > 0)
        json_object_update_new(json, json_of_table(row->about.details));
    if (name.len > 0)
        row_add_text(request, json, "user_provided_name", name);
}

static json_t *describe(const struct request *request, const struct connection_row *row)
{
    const struct {
        const char *column;
        uint64_t value;
    } numbers[] = {
        {"channels", row->about.channels},
        {"timeout", row->about.heartbeat_s},
        {"frame_max", row->about.frame_max},
        {"channel_max", row->about.channel_max},
        {"connected_at", row->connected_ms},
        {"recv_oct", row->received_bytes},
        {"recv_cnt", row->receives},
        {"send_oct", row->sent_bytes},
        {"send_cnt", row->sends},
        {"send_pend", row->unsent_bytes},
    };
    char pid[PID_TEXT_MAX];
    json_t *json = json_object();

    row_add_text(request, json, "pid", connection_pid(request->node, row->id, 0, pid));
    row_add_text(request, json, "node", request->node->settings.name);
    row_add_word(request, json, "type", "network");
    row_add_word(request, json, "protocol", row->about.protocol);
    row_add_word(request, json, "state", row->about.state);
    describe_ends(request, json, row);
    describe_tls(request, json, row);
    describe_client(request, json, row);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        row_add_number(request, json, numbers[i].column, numbers[i].value);
    if (row->about.blocked_ms != 0)
        row_add_time(request, json, "blocked_since", row->about.blocked_ms / 1000);
    return json;
}

/* NULL: the request is refused. */
static json_t *describe_all(struct request *request, const struct connection_filter *filter)
{
    struct listing *listing = live_list(request, &connections, filter);
    const struct connection_row *rows;
    struct statistics statistics;
    json_t *array;

    if (!listing)
        return NULL;
    rows = listing->rows;
    array = json_array();
    statistics_init(&statistics, &listing->ranges);
    for (size_t i = 0; i < listing->count; i++) {
        json_t *json = describe(request, &rows[i]);
        statistics_clear(&statistics);
        statistics_add(&statistics, rows[i].counted);
        row_add_connection_stats(request, json, &statistics);
        json_array_append_new(array, json);
    }
    statistics_fini(&statistics);
    listing_free(listing);
    return array;
}

static void answer_connections(struct request *request, const struct connection_filter *filter)
{
    json_t *array = describe_all(request, filter);

    if (array)
        request_answer(request, array);
}

static void get_connections(struct request *request)
{
    answer_connections(request, &(struct connection_filter){0});
}

static void get_connections_of_vhost(struct request *request)
{
    struct connection_filter filter = {0};

    if (live_in_vhost(request, request->names[0], &filter))
        answer_connections(request, &filter);
}

static void get_connections_of_user(struct request *request)
{
    answer_connections(request, &(struct connection_filter){.user = request->names[0]});
}

/* They share their port with 0-9-1, and only they have a container id. */
static void answer_amqp10_connections(struct request *request)
{
    json_t *array = describe_all(request, &(struct connection_filter){.protocol = "amqp"});

    for (size_t i = json_array_size(array); i-- > 0;)
        if (!json_object_get(json_array_get(array, i), "container_id"))
            json_array_remove(array, i);
    if (array)
        request_answer(request, array);
}

/* Returns the static text of a name that a protocol has for this route, or NULL. */
static const char *find_protocol(const struct request *request, struct str name)
{
    if (str_equals(name, STR("amqp")))
        return "amqp";
    for (const struct protocol_module *const *module = request->program->protocols; *module;
         module++)
        for (const struct protocol_listeners *row = (*module)->listeners; row->protocol; row++)
            if (row->api_name && str_equals(name, str_from_c(row->api_name)))
                return row->api_name;
    return NULL;
}

static void get_connections_of_protocol(struct request *request)
{
    const char *protocol = find_protocol(request, request->names[0]);

    if (protocol)
        answer_connections(request, &(struct connection_filter){.protocol = protocol});
    else if (str_equals(request->names[0], STR("amqp10")))
        answer_amqp10_connections(request);
    else
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such protocol");
}

/* ---- one ---- */

static void answer_one(struct request *request, struct connection_filter filter)
{
    json_t *array;

    if (!live_finds_connection(request, &filter.id))
        return;
    array = describe_all(request, &filter);
    if (json_array_size(array) > 0)
        request_answer(request, json_incref(json_array_get(array, 0)));
    else if (array)
        live_refuse_missing(request); /* it has just ended */
    json_decref(array);
}

static void get_connection(struct request *request)
{
    answer_one(request, (struct connection_filter){0});
}

/* The path may name a vhost, and a connection behind it. */
static void get_stream_connections(struct request *request)
{
    struct connection_filter filter = {.protocol = "stream"};

    if (request->names[0].data && !live_in_vhost(request, request->names[0], &filter))
        return;
    if (request->names[1].data)
        answer_one(request, filter);
    else
        answer_connections(request, &filter);
}

/* ---- the end ---- */

static bool end_connections(struct request *request, const struct connection_filter *filter,
                            uint64_t *closed)
{
    struct str reason = request->reason;
    int rc;

    if (reason.len == 0)
        reason = STR("Closed via management plugin"); /* RabbitMQ's words */
    rc = connections_end(request->node, filter, reason, request->limit, closed);
    if (rc != 0)
        request_end(request, rc);
    return rc == 0;
}

static void end_and_count(struct request *request, const struct connection_filter *filter)
{
    uint64_t closed;

    if (end_connections(request, filter, &closed))
        request_answer(request, json_pack("{s:I}", "count", (json_int_t)closed));
}

static void end_one(struct request *request, struct connection_filter filter)
{
    uint64_t closed;

    if (!live_finds_connection(request, &filter.id) || !end_connections(request, &filter, &closed))
        return;
    if (closed > 0)
        request_end(request, 0);
    else
        live_refuse_missing(request);
}

static void delete_connection(struct request *request)
{
    end_one(request, (struct connection_filter){0});
}

static void delete_stream_connection(struct request *request)
{
    struct connection_filter filter = {.protocol = "stream"};

    if (live_in_vhost(request, request->names[0], &filter))
        end_one(request, filter);
}

static void delete_connections(struct request *request)
{
    end_and_count(request, &(struct connection_filter){0});
}

static void delete_connections_of_vhost(struct request *request)
{
    struct connection_filter filter = {0};

    if (live_in_vhost(request, request->names[0], &filter))
        end_and_count(request, &filter);
}

static void delete_connections_of_user(struct request *request)
{
    end_and_count(request, &(struct connection_filter){.user = request->names[0]});
}

/* ---- routes ---- */

static const struct admin_operation connection_operations[] = {
    ROUTE("GET", "/api/connections", get_connections, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list connections; those of other users need the monitoring tag",
          .rows = ROWS_OF_USERS, .is_shared = true, .reach = REACH_ROWS),
    ROUTE("GET", "/api/connections/*", get_connection, FOR_MANAGEMENT, .help = "one connection",
          .rows = ROWS_OF_USERS, .reach = REACH_ANY), /* by its name or pid */
    ROUTE("GET", "/api/connections/username/*", get_connections_of_user, FOR_MANAGEMENT,
          .order = BY_NAME, .help = "list the connections of a user", .rows = ROWS_OF_USERS,
          .reach = REACH_ROWS),
    ROUTE("GET", "/api/vhosts/*/connections", get_connections_of_vhost, FOR_MANAGEMENT,
          .order = BY_NAME, .help = "list the connections in a virtual host", .vhost = 1,
          .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROUTE("GET", "/api/protocols/*/connections", get_connections_of_protocol, FOR_MANAGEMENT,
          .help = "list the connections of a protocol: amqp, mqtt or stomp", .rows = ROWS_OF_USERS,
          .reach = REACH_ROWS),
    ROUTE("DELETE", "/api/connections", delete_connections, FOR_ADMINISTRATORS,
          .help = "close all connections; clients receive the X-Reason header as the reason",
          .is_parallel = true, .reach = REACH_ALL),
    ROUTE("DELETE", "/api/connections/*", delete_connection, FOR_ADMINISTRATORS,
          .help = "close a connection", .is_parallel = true, .reach = REACH_ANY),
    ROUTE("DELETE", "/api/connections/username/*", delete_connections_of_user, FOR_ADMINISTRATORS,
          .help = "close the connections of a user", .is_parallel = true, .reach = REACH_ALL),
    ROUTE("DELETE", "/api/vhosts/*/connections", delete_connections_of_vhost, FOR_ADMINISTRATORS,
          .help = "close the connections in a virtual host", .is_parallel = true, .vhost = 1,
          .reach = REACH_ALL),
};
const struct route_table connection_routes = ROUTE_TABLE(connection_operations);

static const struct admin_operation stream_connection_operations[] = {
    ROUTE("GET", "/api/stream/connections", get_stream_connections, FOR_MANAGEMENT,
          .order = BY_NAME, .help = "list stream protocol connections", .rows = ROWS_OF_USERS,
          .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/connections/*", get_stream_connections, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .order = BY_NAME,
          .help = "list the stream protocol connections in a virtual host", .vhost = 1,
          .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/connections/*/*", get_stream_connections, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "one stream protocol connection", .vhost = 1,
          .rows = ROWS_OF_USERS, .reach = REACH_ANY),
};
const struct route_table stream_connection_routes = ROUTE_TABLE(stream_connection_operations);

static const struct admin_operation stream_close_operations[] = {
    ROUTE("DELETE", "/api/stream/connections/*/*", delete_stream_connection, FOR_ADMINISTRATORS,
          .help = "close a stream connection", .is_parallel = true, .reach = REACH_ANY),
};
const struct route_table stream_close_routes = ROUTE_TABLE(stream_close_operations);
