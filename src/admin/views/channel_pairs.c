/* SPDX-License-Identifier: Apache-2.0 */
/* The channel's shard counts and samples its pairs, wherever the queue is. */
#include "admin/views/channel_pairs.h"

#include "admin/request/live.h"
#include "admin/request/message_stats.h"
#include "base/mem.h"
#include "broker/session/session.h"

#define ANSWER_MS 60000U

struct channel_pair {
    struct connection_ends ends;
    struct str client;
    struct str user;
    struct str vhost;
    uint32_t channel;
    uint64_t object;
    const struct reading *counted;
};

bool channel_pairs_are_sampled(const struct request *request)
{
    return request->node->settings.rates_mode == RATES_DETAILED;
}

static bool is_wanted(const struct pair_search *search, struct pair_key key)
{
    return (search->wants_queues ? key.exchange : key.queue) == 0 &&
           (search->object == 0 || search->object == key.exchange + key.queue);
}

static void add_session(struct listing *listing, const struct session *session)
{
    const struct pair_search *search = listing->context;
    const struct pair_counts *counts = session->counts.pairs;
    struct connection_description connection;
    struct session_description about;

    if (session->is_closing || !counts)
        return;
    session->events->describe(session, &about);
    if (search->object == 0 &&
        (session->connection->id != search->connection || about.number != search->channel))
        return;
    session->connection->events->describe(session->connection, &connection);
    for (uint32_t i = 0; i < counts->all.capacity; i++) {
        const struct pair_count *pair = counts->all.slots[i].value;
        struct channel_pair *row;

        if (!pair || !is_wanted(search, pair->key))
            continue;
        row = listing_add(listing);
        row->ends = connection_ends_of(&connection);
        row->client = listing_keep(listing, client_name(&connection));
        row->user = listing_keep(listing, identity_name(session->identity));
        row->vhost = session->vhost->name;
        row->channel = about.number;
        row->object = search->wants_queues ? pair->key.queue : pair->key.exchange;
        row->counted = pair_reading(listing, session, pair);
    }
}

/* `names` is NULL if the rows are to name their channels. Otherwise they name their objects, unless those are gone. */
static json_t *describe_rows(const struct request *request, const struct listing *listing,
                             const struct id_map *names, bool are_queues)
{
    json_t *pairs = json_array();
    struct statistics statistics;

    statistics_init(&statistics, &listing->ranges);
    for (size_t i = 0; i < listing->count; i++) {
        const struct channel_pair *row = (const struct channel_pair *)listing->rows + i;
        const struct str *name = names ? id_map_find(names, row->object) : NULL;
        json_t *stats;

        if (names && !name)
            continue;
        statistics_clear(&statistics);
        statistics_add(&statistics, row->counted);
        stats = are_queues ? delivery_stats(&statistics) : publish_outcome_stats(&statistics);
        if (stats && name)
            json_array_append_new(pairs, json_pack("{s:o, s:{s:o, s:o}}", "stats", stats,
                                                   are_queues ? "queue" : "exchange", "name",
                                                   json_of_text(*name), "vhost",
                                                   json_of_text(row->vhost)));
        else if (stats)
            json_array_append_new(pairs, json_pack("{s:o, s:o}", "stats", stats, "channel_details",
                                                   channel_details(request, &row->ends, row->client,
                                                                   row->user, row->channel)));
    }
    statistics_fini(&statistics);
    return pairs;
}

static json_t *describe_with_names(const struct request *request, const struct listing *listing,
                                   bool are_queues)
{
    struct reclaim_pin pin;
    struct id_map names;
    json_t *pairs;

    reclaim_pin(request->node->reclaim, &pin);
    names = pair_counts_names(request->node);
    pairs = describe_rows(request, listing, &names, are_queues);
    reclaim_unpin(request->node->reclaim, &pin);
    mem_free(names.slots);
    return pairs;
}

json_t *channel_pairs_describe(struct request *request, struct pair_search search)
{
    static const struct collector collector = {.row_bytes = sizeof(struct channel_pair),
                                               .session = add_session};
    struct sample_ranges ranges;
    struct pair_search *context;
    struct listing *listing;
    json_t *pairs;
    int rc;

    if (!stats_read_ranges(request, &ranges))
        return NULL;
    context = mem_alloc(sizeof *context);
    *context = search;
    rc = listing_collect_samples(request->node, &collector, context, &ranges, ANSWER_MS, &listing);
    if (rc != 0) {
        request_end(request, rc);
        return NULL;
    }
    pairs = search.object == 0 && listing->count > 0
                ? describe_with_names(request, listing, search.wants_queues)
                : describe_rows(request, listing, NULL, search.wants_queues);
    listing_free(listing);
    return pairs;
}
