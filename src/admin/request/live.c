/* SPDX-License-Identifier: Apache-2.0 */
/* Texts are made on the administrator's thread: the shards copy addresses and numbers only. */
#include "admin/request/live.h"

#include "admin/request/message_stats.h"

#include "admin/request/reverse_dns.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/catalog/catalog.h"
#include "core/table.h"

#include <stdio.h>

#define ANSWER_MS 60000U

/* ---- which ---- */

struct listing *live_list(struct request *request, const struct collector *collector,
                          const struct connection_filter *filter)
{
    struct connection_filter *copy;
    struct sample_ranges ranges;
    struct listing *listing;
    char *text;
    int rc;

    if (!stats_read_ranges(request, &ranges))
        return NULL;
    copy = mem_alloc(sizeof *copy + filter->user.len);
    text = (char *)(copy + 1);
    *copy = *filter;
    if (filter->user.data)
        copy->user = str_place(filter->user, &text);
    rc = listing_collect_samples(request->node, collector, copy, &ranges, ANSWER_MS, &listing);
    if (rc != 0)
        request_end(request, rc);
    return listing;
}

bool live_wants(const struct listing *listing, const struct connection *connection)
{
    return connection_is_meant(connection, listing->context);
}

bool live_in_vhost(struct request *request, struct str vhost, struct connection_filter *filter)
{
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    filter->vhost = catalog_find_vhost(request->node->catalog, vhost); /* a handle stays valid */
    reclaim_unpin(request->node->reclaim, &pin);
    return filter->vhost || request_finds_vhost(request, vhost);
}

/* ---- names ---- */

struct str client_name(const struct connection_description *connection)
{
    struct str name = STR("");

    (void)table_find_longstr(connection->client_properties, STR("connection_name"), &name);
    return name;
}

json_t *channel_name(const struct connection_names *connection, uint32_t number)
{
    return json_sprintf("%s (%u)", connection->name, number);
}

json_t *channel_details(const struct request *request, const struct connection_ends *connection,
                        struct str client, struct str user, uint32_t number)
{
    json_t *json = json_object();
    struct connection_names names;

    connection_names_fill(connection, &names);
    json_object_set_new(json, "name", channel_name(&names, number));
    json_object_set_new(json, "number", json_integer(number));
    json_object_set_new(json, "connection_name", json_string(names.name));
    json_object_set_new(json, "node", json_of_text(request->node->settings.name));
    json_object_set_new(json, "peer_host", reverse_dns_name(request, names.client));
    json_object_set_new(json, "peer_port", json_integer(names.client_port));
    json_object_set_new(json, "user", json_of_text(user));
    if (client.len > 0)
        json_object_set_new(json, "user_provided_name", json_of_text(client));
    return json;
}

/* ---- the connection of a path ---- */

struct named_row {
    uint64_t id;
    struct connection_ends ends;
};

static void add_named(struct listing *listing, struct connection *connection)
{
    struct connection_description description;
    struct named_row *row = listing_add(listing);

    connection->events->describe(connection, &description);
    row->id = connection->id;
    row->ends = connection_ends_of(&description);
}

/* False: the request is refused. */
static bool find_name(struct request *request, struct str name, uint64_t *id)
{
    static const struct collector collector = {.row_bytes = sizeof(struct named_row),
                                               .connection = add_named};
    struct listing *listing = live_list(request, &collector, &(struct connection_filter){0});
    const struct named_row *rows;
    struct connection_names names;

    if (!listing)
        return false;
    rows = listing->rows;
    for (size_t i = 0; i < listing->count && *id == 0; i++) {
        connection_names_fill(&rows[i].ends, &names);
        if (str_equals(str_from_c(names.name), name))
            *id = rows[i].id;
    }
    listing_free(listing);
    return true;
}

/* Likewise. */
static bool read_pid(struct request *request, struct str text, uint64_t *id)
{
    struct pid pid;
    int rc = pid_parse(request->node, text, &pid);

    if (rc == ERR_CORRUPT && request->caller.is_local) {
        request_refuse(request, REQUEST_BAD, "'%.*s' is not a valid pid", STR_ARG(text));
        return false;
    }
    if (rc == 0 && pid.started_s == request->node->started_s && pid.channel == 0)
        *id = pid.id;
    return true;
}

/* Paths of the stream protocol have a vhost before it. */
static struct str connection_of_path(const struct request *request)
{
    return request->names[request->names[1].data != NULL];
}

void live_refuse_missing(struct request *request)
{
    request_refuse(request, REQUEST_NOT_FOUND, "There is no connection '%.*s'",
                   STR_ARG(connection_of_path(request)));
}

bool live_finds_connection(struct request *request, uint64_t *id)
{
    struct str name = connection_of_path(request);

    *id = 0;
    if (!(memmem(name.data, name.len, " -> ", 4) ? find_name(request, name, id)
                                                 : read_pid(request, name, id)))
        return false;
    if (*id == 0)
        live_refuse_missing(request);
    return *id != 0;
}
