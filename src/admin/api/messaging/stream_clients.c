/* SPDX-License-Identifier: Apache-2.0 */
/* Publishers and consumers of the stream protocol. */
#include "admin/api/routes.h"
#include "admin/request/live.h"
#include "admin/request/reverse_dns.h"
#include "admin/request/row.h"
#include "admin/views/stream_copies.h"
#include "proto/stream/rsp.h"

/* ---- on the shards ---- */

struct client_row {
    uint64_t connection;
    struct connection_ends ends;
    struct str user;
    struct str vhost;
    struct str stream;
    uint32_t id;
    union { /* without their `stream` */
        struct rsp_publisher_facts publisher;
        struct rsp_consumer_facts consumer;
    };
};

static struct client_row *add_row(struct listing *listing, const struct connection *connection,
                                  uint32_t id, struct str stream)
{
    struct client_row *row = listing_add(listing);
    struct connection_description about;

    connection->events->describe(connection, &about);
    row->connection = connection->id;
    row->ends = connection_ends_of(&about);
    row->user = listing_keep(listing, identity_name(&connection->identity));
    row->vhost = connection->vhost->name; /* a handle stays valid */
    row->stream = listing_keep(listing, stream);
    row->id = id;
    return row;
}

static void add_publishers(struct listing *listing, struct connection *connection)
{
    if (!rsp_owns(connection) || !live_wants(listing, connection))
        return;
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        const struct rsp_publisher_facts *facts = rsp_publisher_at(connection, id);
        struct client_row *row;
        if (!facts)
            continue;
        row = add_row(listing, connection, id, facts->stream);
        row->publisher = *facts;
        row->publisher.reference = listing_keep(listing, facts->reference);
    }
}

static void add_consumers(struct listing *listing, struct connection *connection)
{
    if (!rsp_owns(connection) || !live_wants(listing, connection))
        return;
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        const struct rsp_consumer_facts *facts = rsp_consumer_at(connection, id);
        struct client_row *row;
        if (!facts)
            continue;
        row = add_row(listing, connection, id, facts->stream);
        row->consumer = *facts;
        row->consumer.group = listing_keep(listing, facts->group);
        row->consumer.properties = listing_keep(listing, facts->properties);
    }
}

/* ---- as JSON ---- */

/* The tools need flat columns, and admission.c needs "user". */
static json_t *describe_client(const struct request *request, const struct client_row *row)
{
    struct str node = request->node->settings.name;
    struct connection_names names;
    char pid[PID_TEXT_MAX];
    json_t *json = json_object();

    connection_names_fill(&row->ends, &names);
    row_add_text(request, json, "user", row->user);
    row_add_text(request, json, "node", node);
    if (request->caller.is_local) {
        row_add_text(request, json, "connection_pid",
                     connection_pid(request->node, row->connection, 0, pid));
        row_add_word(request, json, "connection_name", names.name);
        row_add_text(request, json, "stream", row->stream);
        return json;
    }
    row_add(request, json, "queue",
            json_pack("{s:o, s:o}", "name", json_of_text(row->stream), "vhost",
                      json_of_text(row->vhost)));
    row_add(request, json, "connection_details",
            json_pack("{s:s, s:o, s:o, s:i, s:o}", "name", names.name, "node", json_of_text(node),
                      "peer_host", reverse_dns_name(request, names.client), "peer_port",
                      (int)names.client_port, "user", json_of_text(row->user)));
    return json;
}

static json_t *describe_publisher(const struct request *request, const struct client_row *row)
{
    json_t *json = describe_client(request, row);

    row_add_number(request, json, "publisher_id", row->id);
    row_add(request, json, "reference", json_of_text(row->publisher.reference));
    row_add_number(request, json, "published", row->publisher.published);
    row_add_number(request, json, "confirmed", row->publisher.confirmed);
    row_add_number(request, json, "errored", row->publisher.errored);
    return json;
}

static json_t *describe_consumer(const struct request *request, const struct client_row *row,
                                 const struct listing *copies)
{
    const struct rsp_consumer_facts *facts = &row->consumer;
    const char *turn = facts->is_active ? "single_active" : "waiting";
    json_t *json = describe_client(request, row);

    row_add_number(request, json, "subscription_id", row->id);
    row_add_number(request, json, "consumed", facts->consumed);
    row_add_number(request, json, "offset", facts->offset);
    row_add_number(request, json, "offset_lag", stream_consumer_lag(facts, copies));
    row_add_number(request, json, "credits", facts->credit);
    row_add_flag(request, json, "active", facts->is_active);
    row_add_word(request, json, "activity_status", facts->group.len > 0 ? turn : "up");
    row_add(request, json, "properties", json_of_table(facts->properties));
    if (request->caller.is_local && facts->group.len > 0) {
        row_add_text(request, json, "reference", facts->group);
        row_add_word(request, json, "state", facts->is_active ? "active" : "inactive");
        row_add(request, json, "partition_index", json_integer(facts->partition));
    }
    return json;
}

/* ---- answers ---- */

/* `stream` without data: of all. `copies` NULL: publishers. */
static void answer(struct request *request, uint64_t connection, struct str stream,
                   const struct listing *copies)
{
    static const struct collector publishers = {.row_bytes = sizeof(struct client_row),
                                                .connection = add_publishers};
    static const struct collector consumers = {.row_bytes = sizeof(struct client_row),
                                               .connection = add_consumers};
    struct connection_filter filter = {.id = connection};
    struct listing *listing;

    if (request->names[0].data && !live_in_vhost(request, request->names[0], &filter))
        return;
    listing = live_list(request, copies ? &consumers : &publishers, &filter);
    if (!listing)
        return;
    request_answer(request, json_array());
    for (size_t i = 0; i < listing->count; i++) {
        const struct client_row *row = (const struct client_row *)listing->rows + i;
        if (!stream.data || str_equals(row->stream, stream))
            json_array_append_new(request->answer, copies ? describe_consumer(request, row, copies)
                                                          : describe_publisher(request, row));
    }
    listing_free(listing);
}

static void answer_consumers(struct request *request, uint64_t connection, struct str stream)
{
    struct listing *copies = stream_copies_list(request);

    if (copies)
        answer(request, connection, stream, copies);
    listing_free(copies);
}

static void get_stream_publishers(struct request *request)
{
    answer(request, 0, request->names[1], NULL);
}

static void get_stream_consumers(struct request *request)
{
    answer_consumers(request, 0, request->names[1]);
}

static void get_stream_publishers_of_connection(struct request *request)
{
    uint64_t connection;

    if (live_finds_connection(request, &connection))
        answer(request, connection, (struct str){0}, NULL);
}

static void get_stream_consumers_of_connection(struct request *request)
{
    uint64_t connection;

    if (live_finds_connection(request, &connection))
        answer_consumers(request, connection, (struct str){0});
}

/* ---- routes ---- */

static const struct admin_operation stream_connection_client_operations[] = {
    ROUTE("GET", "/api/stream/connections/*/*/publishers", get_stream_publishers_of_connection,
          FOR_MANAGEMENT, .outsiders = OUTSIDERS_MONITORS,
          .help = "list the publishers of a stream connection", .vhost = 1, .rows = ROWS_OF_USERS,
          .reach = REACH_ANY),
    ROUTE("GET", "/api/stream/connections/*/*/consumers", get_stream_consumers_of_connection,
          FOR_MANAGEMENT, .outsiders = OUTSIDERS_MONITORS,
          .help = "list the consumers of a stream connection", .vhost = 1, .rows = ROWS_OF_USERS,
          .reach = REACH_ANY),
};
const struct route_table stream_connection_client_routes =
    ROUTE_TABLE(stream_connection_client_operations);

static const struct admin_operation stream_client_operations[] = {
    ROUTE("GET", "/api/stream/publishers", get_stream_publishers, FOR_MANAGEMENT,
          .help = "list stream publishers", .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/publishers/*", get_stream_publishers, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "list the stream publishers in a virtual host",
          .vhost = 1, .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/publishers/*/*", get_stream_publishers, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "list the publishers of a stream", .vhost = 1,
          .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/consumers", get_stream_consumers, FOR_MANAGEMENT,
          .help = "list stream consumers, with offset, lag and credit", .rows = ROWS_OF_USERS,
          .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/consumers/*", get_stream_consumers, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "list the stream consumers in a virtual host",
          .vhost = 1, .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
    ROUTE("GET", "/api/stream/consumers/*/*", get_stream_consumers, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "list the consumers of a stream", .vhost = 1,
          .rows = ROWS_OF_USERS, .reach = REACH_ROWS),
};
const struct route_table stream_client_routes = ROUTE_TABLE(stream_client_operations);
