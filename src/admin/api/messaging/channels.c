/* SPDX-License-Identifier: Apache-2.0 */
/* Channels, and what waits on them. */
#include "admin/api/messaging/channels.h"

#include "admin/api/routes.h"
#include "admin/request/live.h"
#include "admin/request/message_stats.h"
#include "admin/request/reverse_dns.h"
#include "admin/request/row.h"
#include "admin/views/consumers.h"
#include "admin/views/pairs.h"

/* ---- on the shards ---- */

struct channel_row {
    uint64_t connection;
    struct connection_ends ends;
    struct str user;
    struct str vhost;
    struct str client;
    struct session_description about;
    bool is_confirming;
    bool is_listed; /* else only requests for its connection or its name find it */
    uint64_t consumers;
    uint64_t unacknowledged;
    uint64_t unconfirmed;
    uint64_t prefetch;
    uint64_t global_prefetch;
    const struct reading *counted;
    uint32_t opened_s;
};

static void add_channel(struct listing *listing, const struct session *session)
{
    struct connection_description connection;
    struct channel_row *row;

    if (session->is_closing || !live_wants(listing, session->connection))
        return;
    session->connection->events->describe(session->connection, &connection);
    row = listing_add(listing);
    session->events->describe(session, &row->about);
    row->connection = session->connection->id;
    row->ends = connection_ends_of(&connection);
    row->user = listing_keep(listing, identity_name(session->identity));
    row->vhost = session->vhost->name; /* a handle stays valid */
    row->client = listing_keep(listing, client_name(&connection));
    row->is_listed = !session->events->is_channel_less;
    row->is_confirming = session->is_confirming;
    row->consumers = session->places.count;
    row->unacknowledged = session->ledger.total;
    row->unconfirmed = confirms_count(&session->confirms);
    row->prefetch = session->prefetch;
    row->global_prefetch = session->places.limit;
    row->counted = session_reading(listing, session);
    row->opened_s = session->opened_s;
}

static const struct collector channels = {.row_bytes = sizeof(struct channel_row),
                                          .session = add_channel};

/* ---- as JSON ---- */

static void describe_names(const struct request *request, json_t *json,
                           const struct channel_row *row)
{
    struct connection_names names;

    connection_names_fill(&row->ends, &names);
    row_add(request, json, "name", channel_name(&names, row->about.number));
    if (request_wants(request, "connection_details"))
        json_object_set_new_nocheck(json, "connection_details",
                                    json_pack("{s:s, s:o, s:i}", "name", names.name, "peer_host",
                                              reverse_dns_name(request, names.client), "peer_port",
                                              (int)names.client_port));
}

static json_t *describe(const struct request *request, const struct channel_row *row)
{
    const struct {
        const char *column;
        uint64_t value;
    } numbers[] = {
        {"number", row->about.number},
        {"consumer_count", row->consumers},
        {"messages_unacknowledged", row->unacknowledged},
        {"messages_unconfirmed", row->unconfirmed},
        {"messages_uncommitted", row->about.kept_publishes},
        {"acks_uncommitted", row->about.kept_settles},
        {"prefetch_count", row->prefetch},
        {"global_prefetch_count", row->global_prefetch},
    };
    char pid[PID_TEXT_MAX];
    json_t *json = json_object();

    row_add_text(request, json, "pid",
                 connection_pid(request->node, row->connection, row->about.number, pid));
    row_add_text(request, json, "connection",
                 connection_pid(request->node, row->connection, 0, pid));
    describe_names(request, json, row);
    row_add_text(request, json, "node", request->node->settings.name);
    row_add_text(request, json, "user", row->user);
    if (row->client.len > 0)
        row_add_text(request, json, "user_provided_name", row->client);
    row_add_text(request, json, "user_who_performed_action", row->user);
    row_add_text(request, json, "vhost", row->vhost);
    row_add_word(request, json, "state", "running");
    row_add_flag(request, json, "transactional", row->about.is_transactional);
    row_add_flag(request, json, "confirm", row->is_confirming);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        row_add_number(request, json, numbers[i].column, numbers[i].value);
    return json;
}

static bool is_named_in(const json_t *by_name, const struct channel_row *row)
{
    struct connection_names names;
    json_t *name;
    bool is_found;

    connection_names_fill(&row->ends, &names);
    name = channel_name(&names, row->about.number);
    is_found = json_object_get(by_name, json_string_value(name)) != NULL;
    json_decref(name);
    return is_found;
}

/* `number`: only the channel that has it; 0: all, or those that are keys of `by_name`. NULL: the request is refused. */
static json_t *describe_all(struct request *request, const struct connection_filter *filter,
                            uint32_t number, const json_t *by_name)
{
    struct listing *listing = live_list(request, &channels, filter);
    const struct channel_row *rows;
    struct statistics statistics;
    json_t *array;

    if (!listing)
        return NULL;
    rows = listing->rows;
    array = json_array();
    statistics_init(&statistics, &listing->ranges);
    for (size_t i = 0; i < listing->count; i++) {
        bool is_listed =
            by_name ? is_named_in(by_name, &rows[i]) : rows[i].is_listed || filter->id != 0;
        json_t *json;
        if (number != 0 ? rows[i].about.number != number : !is_listed)
            continue;
        json = describe(request, &rows[i]);
        statistics_clear(&statistics);
        statistics_add(&statistics, rows[i].counted);
        if (!rows[i].counted)
            statistics_add_unused(&statistics, request->node, rows[i].opened_s);
        row_add_channel_stats(request, json, &statistics);
        json_array_append_new(array, json);
    }
    statistics_fini(&statistics);
    listing_free(listing);
    return array;
}

bool channels_complete_links(struct request *request, json_t *links)
{
    struct columns wanted = request->columns;
    json_t *by_name = json_object();
    json_t *all;
    bool is_listed;

    for (size_t i = 0; i < json_array_size(links); i++) {
        json_t *channel = json_object_get(json_array_get(links, i), "local_channel");
        const char *name = json_string_value(json_object_get(channel, "name"));
        if (name)
            json_object_set(by_name, name, channel);
    }
    request->columns = columns_of(NULL); /* The request names columns of links. */
    all = json_object_size(by_name) > 0
              ? describe_all(request, &(struct connection_filter){0}, 0, by_name)
              : json_array();
    request->columns = wanted;
    is_listed = all != NULL;
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *channel = json_array_get(all, i);
        json_object_update_recursive(json_object_get(by_name, json_string_in(channel, "name")),
                                     channel);
    }
    json_decref(all);
    json_decref(by_name);
    return is_listed;
}

static void answer_channels(struct request *request, const struct connection_filter *filter)
{
    json_t *array = describe_all(request, filter, 0, NULL);

    if (array)
        request_answer(request, array);
}

static void get_channels(struct request *request)
{
    answer_channels(request, &(struct connection_filter){0});
}

/* Cut " (1)" off the name of channel 1, which leaves that of its connection. 0: it has no such end. */
static uint32_t cut_number(struct str *name)
{
    uint32_t number = 0;
    uint32_t unit = 1;
    size_t len = name->len;

    if (len == 0 || name->data[--len] != ')')
        return 0;
    for (; len > 0 && name->data[len - 1] >= '0' && name->data[len - 1] <= '9'; unit *= 10)
        number += (uint32_t)(name->data[--len] - '0') * unit;
    if (len < 2 || memcmp(name->data + len - 2, " (", 2) != 0)
        return 0;
    name->len = len - 2;
    return number;
}

/* What a listing has not. */
static void answer_channel(struct request *request, json_t *channel,
                           const struct connection_filter *filter, uint32_t number)
{
    if (row_add_consumers(request, channel, filter, 0, number) &&
        row_add_publishes(request, channel, "publishes", filter, number, 0))
        request_answer(request, json_incref(channel));
}

static void get_channel(struct request *request)
{
    struct connection_filter filter = {0};
    uint32_t number = cut_number(&request->names[0]);
    json_t *array;

    if (number == 0) {
        request_refuse(request, REQUEST_NOT_FOUND, "Invalid channel name");
        return;
    }
    if (!live_finds_connection(request, &filter.id))
        return;
    array = describe_all(request, &filter, number, NULL);
    if (json_array_size(array) > 0)
        answer_channel(request, json_array_get(array, 0), &filter, number);
    else if (array)
        request_refuse(request, REQUEST_NOT_FOUND, "There is no channel %u", number);
    json_decref(array);
}

static void get_channels_of_vhost(struct request *request)
{
    struct connection_filter filter = {0};

    if (live_in_vhost(request, request->names[0], &filter))
        answer_channels(request, &filter);
}

static void get_channels_of_connection(struct request *request)
{
    struct connection_filter filter = {0};

    if (live_finds_connection(request, &filter.id))
        answer_channels(request, &filter);
}

/* ---- routes ---- */

static const struct admin_operation channel_operations[] = {
    ROUTE("GET", "/api/channels", get_channels, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list channels; those of other users need the monitoring tag",
          .rows = ROWS_OF_USERS, .is_shared = true, .reach = REACH_ROWS),
    ROUTE("GET", "/api/channels/*", get_channel, FOR_MANAGEMENT,
          .help = "one channel, with its consumers", .rows = ROWS_OF_USERS,
          .reach = REACH_ANY), /* by its name */
    ROUTE("GET", "/api/vhosts/*/channels", get_channels_of_vhost, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list the channels in a virtual host", .vhost = 1, .rows = ROWS_OF_USERS,
          .reach = REACH_ROWS),
    ROUTE("GET", "/api/connections/*/channels", get_channels_of_connection, FOR_MANAGEMENT,
          .order = BY_NAME, .help = "list the channels of a connection", .rows = ROWS_OF_USERS,
          .reach = REACH_ANY),
};
const struct route_table channel_routes = ROUTE_TABLE(channel_operations);
