/* SPDX-License-Identifier: Apache-2.0 */
/* Publishers count, so each shard and each node has a part of what went from an exchange to a queue. */
#include "admin/views/pair_rows.h"

#include "admin/json/json.h"
#include "admin/request/reach.h"
#include "base/mem.h"
#include "broker/session/session.h"
#include "broker/state/description.h"

#include <stdlib.h>

#define ANSWER_MS 60000U

/* ---- on the shards ---- */

static void add_table(struct listing *listing, const struct broker_shard *here,
                      const struct pair_counts *counts, const struct pair_row *common)
{
    uint64_t wanted = *(const uint64_t *)listing->context;

    for (uint32_t i = 0; counts && i < counts->all.capacity; i++) {
        struct pair_count *pair = counts->all.slots[i].value;
        struct pair_row *row;

        if (!pair || (wanted != 0 && wanted != pair->key.exchange && wanted != pair->key.queue))
            continue;
        row = listing_add(listing);
        *row = *common;
        row->count = *pair;
        row->rate = pace_look(&pair->pace, pair->values[COUNTER_PUBLISH], here->shard->now_ms);
    }
}

static void add_shard(struct listing *listing, const struct broker_shard *here)
{
    add_table(listing, here, pair_counts_of(here), &(struct pair_row){0});
}

static void add_session(struct listing *listing, const struct session *session)
{
    struct session_description about;

    if (session->is_closing || !session->counts.pairs)
        return;
    session->events->describe(session, &about);
    add_table(listing, session->broker, session->counts.pairs,
              &(struct pair_row){.has_channel = true,
                                 .channel = about.number,
                                 .connection = session->connection->id});
}

/* ---- each pair once, with its names ---- */

static int compare_rows(const void *a, const void *b)
{
    const struct pair_row *one = a;
    const struct pair_row *two = b;

    if (one->has_channel != two->has_channel)
        return one->has_channel ? 1 : -1;
    if (one->connection != two->connection)
        return one->connection < two->connection ? -1 : 1;
    if (one->channel != two->channel)
        return one->channel < two->channel ? -1 : 1;
    return memcmp(&one->count.key, &two->count.key, sizeof one->count.key);
}

/* Returns false if the object was deleted. */
static bool keep_name(struct listing *listing, const struct id_map *names, uint64_t incarnation,
                      struct str *out)
{
    const struct str *name = incarnation != 0 ? id_map_find(names, incarnation) : NULL;

    *out = name ? listing_keep(listing, *name) : STR("");
    return name || incarnation == 0;
}

/* A channel is listed twice only if it has changed its shard meanwhile. */
static void join_rows(struct listing *listing, const struct id_map *names)
{
    struct pair_row *rows = listing->rows;
    size_t kept = 0;

    qsort(rows, listing->count, sizeof *rows, compare_rows);
    for (size_t i = 0; i < listing->count; i++) {
        struct pair_row *row = &rows[i];
        bool is_new = kept == 0 || compare_rows(&rows[kept - 1], row) != 0;

        if (!is_new && !row->has_channel) {
            rows[kept - 1].count.values[COUNTER_PUBLISH] += row->count.values[COUNTER_PUBLISH];
            rows[kept - 1].rate += row->rate;
        } else if (is_new && keep_name(listing, names, row->count.key.exchange, &row->exchange) &&
                   keep_name(listing, names, row->count.key.queue, &row->queue)) {
            rows[kept++] = *row;
        }
    }
    listing->count = kept;
}

struct listing *pair_rows_collect(struct request *request, uint64_t incarnation)
{
    static const struct collector of_one = {.row_bytes = sizeof(struct pair_row),
                                            .shard = add_shard};
    static const struct collector of_all = {
        .row_bytes = sizeof(struct pair_row), .shard = add_shard, .session = add_session};
    uint64_t *wanted = mem_alloc(sizeof *wanted);
    struct listing *listing;
    struct reclaim_pin pin;
    struct id_map names;
    int rc;

    *wanted = incarnation;
    rc = listing_collect(request->node, incarnation != 0 ? &of_one : &of_all, wanted, ANSWER_MS,
                         &listing);
    if (rc != 0) {
        request_end(request, rc);
        return NULL;
    }
    if (listing->count == 0)
        return listing;
    reclaim_pin(request->node->reclaim, &pin);
    names = pair_counts_names(request->node);
    join_rows(listing, &names);
    reclaim_unpin(request->node->reclaim, &pin);
    mem_free(names.slots);
    return listing;
}

/* ---- for the HTTP API ---- */

static json_t *stats_of(json_int_t count, double rate)
{
    return json_pack("{s:I, s:{s:f}}", "publish", count, "publish_details", "rate", rate);
}

json_t *pair_rows_describe(struct request *request, uint64_t incarnation)
{
    struct listing *listing = pair_rows_collect(request, incarnation);
    json_t *pairs;

    if (!listing)
        return NULL;
    pairs = json_array();
    for (size_t i = 0; i < listing->count; i++) {
        const struct pair_row *row = (const struct pair_row *)listing->rows + i;
        bool is_of_queue = row->count.key.queue == incarnation;

        json_array_append_new(
            pairs, json_pack("{s:o, s:{s:o, s:o}}", "stats",
                             stats_of((json_int_t)row->count.values[COUNTER_PUBLISH], row->rate),
                             is_of_queue ? "exchange" : "queue", "name",
                             json_of_text(is_of_queue ? row->exchange : row->queue), "vhost",
                             json_of_text(row->count.vhost->name)));
    }
    listing_free(listing);
    return pairs;
}

static json_int_t count_in(const json_t *pair)
{
    return json_integer_value(json_object_get(json_object_get(pair, "stats"), "publish"));
}

static double rate_in(const json_t *pair)
{
    const json_t *details = json_object_get(json_object_get(pair, "stats"), "publish_details");

    return json_number_value(json_object_get(details, "rate"));
}

/* Appends one pair for each name in `parts` to `sums`. */
static void add_up(const json_t *parts, json_t *sums)
{
    json_t *by_name = json_object();

    for (size_t i = 0; i < json_array_size(parts); i++) {
        json_t *part = json_array_get(parts, i);
        const json_t *queue = json_object_get(part, "queue");
        const char *name =
            json_string_in(queue ? queue : json_object_get(part, "exchange"), "name");
        json_t *sum = json_object_get(by_name, name);

        if (sum) {
            json_object_set_new(
                sum, "stats",
                stats_of(count_in(sum) + count_in(part), rate_in(sum) + rate_in(part)));
        } else {
            json_object_set(by_name, name, part);
            json_array_append(sums, part);
        }
    }
    json_decref(by_name);
}

bool row_add_routed(struct request *request, json_t *row, const char *member, uint64_t incarnation)
{
    json_t *parts;

    json_object_set_new(row, member, json_array());
    if (request->node->settings.rates_mode != RATES_DETAILED)
        return true;
    parts = pair_rows_describe(request, incarnation);
    if (!parts)
        return false;
    reach_extend(request, "/api/cluster/routed?object", incarnation, parts);
    add_up(parts, json_object_get(row, member));
    json_decref(parts);
    return true;
}
