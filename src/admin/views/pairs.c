/* SPDX-License-Identifier: Apache-2.0 */
/* The queue's shard counts for each consumer, the channel's for each exchange. */
#include "admin/views/pairs.h"

#include "admin/request/message_stats.h"
#include "admin/request/reach.h"
#include "admin/views/channel_pairs.h"
#include "base/mem.h"
#include "broker/session/published.h"
#include "core/queue/model/consumed.h"

#include <stdlib.h>

#define ANSWER_MS 60000U

/* ---- what consumers got ---- */

/* The listing's context. Only these are looked at: a consumer keeps memory for its rates from then on. */
struct chosen_consumers {
    size_t count;
    struct consumer_key keys[]; /* in their order */
};

struct consumed_row {
    size_t place; /* of its key */
    struct consumed consumed;
};

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct consumer_key));
}

static void add_if_chosen(struct listing *listing, struct consumer *consumer)
{
    const struct chosen_consumers *chosen = listing->context;
    const struct consumer_owner *owner = &consumer->owner;
    const struct consumer_key key = {owner->shard, owner->session_slot, owner->session_generation,
                                     owner->subscription_id};
    const struct consumer_key *found =
        bsearch(&key, chosen->keys, chosen->count, sizeof key, compare_keys);
    struct consumed_row *row;

    if (!found)
        return;
    row = listing_add(listing);
    row->place = (size_t)(found - chosen->keys);
    consumer_look(consumer, &row->consumed);
}

bool consumers_count_deliveries(struct request *request, struct listing *consumers)
{
    static const struct collector collector = {.row_bytes = sizeof(struct consumed_row),
                                               .consumer = add_if_chosen};
    struct consumer_row *rows = consumers->rows;
    size_t count = consumers->count;
    struct chosen_consumers *chosen = mem_alloc(sizeof *chosen + count * sizeof *chosen->keys);
    struct consumed_row *consumed;
    struct listing *listing;
    int rc;

    chosen->count = count;
    for (size_t i = 0; i < count; i++)
        chosen->keys[i] = rows[i].key;
    rc = listing_collect(request->node, &collector, chosen, ANSWER_MS, &listing);
    if (rc != 0) {
        request_end(request, rc);
        return false;
    }
    consumed = listing->rows;
    for (size_t i = 0; i < listing->count; i++) {
        struct consumed *copy = listing_reserve(consumers, sizeof *copy);
        *copy = consumed[i].consumed;
        rows[consumed[i].place].consumed = copy;
    }
    listing_free(listing);
    return true;
}

/* ---- deliveries ---- */

static int compare_pairs(const void *a, const void *b)
{
    const struct consumer_row *one = a;
    const struct consumer_row *two = b;

    if (one->incarnation != two->incarnation)
        return one->incarnation < two->incarnation ? -1 : 1;
    if (one->connection != two->connection)
        return one->connection < two->connection ? -1 : 1;
    return (one->channel > two->channel) - (one->channel < two->channel);
}

static void add(struct statistics *sum, enum counter counter, const struct consumed *consumed,
                enum consumed_kind kind)
{
    if (consumed->counts[kind] != 0)
        sum->known |= COUNTER_BIT(counter);
    sum->values[counter] += consumed->counts[kind];
    sum->rates[counter] += consumed->rates[kind];
}

static void add_consumed(struct statistics *sum, const struct consumer_row *row)
{
    if (!row->consumed)
        return;
    add(sum, row->no_ack ? COUNTER_DELIVER_NO_ACK : COUNTER_DELIVER, row->consumed,
        CONSUMED_DELIVERIES);
    add(sum, COUNTER_ACK, row->consumed, CONSUMED_ACKS);
    add(sum, COUNTER_REDELIVER, row->consumed, CONSUMED_REDELIVERIES);
}

static void add_pair(const struct request *request, json_t *pairs, const struct consumer_row *row,
                     const struct statistics *sum, bool is_of_queue)
{
    json_t *stats = delivery_stats(sum);

    if (stats && is_of_queue)
        json_array_append_new(pairs, json_pack("{s:o, s:o}", "stats", stats, "channel_details",
                                               channel_details(request, &row->ends, row->client,
                                                               row->user, row->channel)));
    else if (stats)
        json_array_append_new(
            pairs, json_pack("{s:o, s:o}", "stats", stats, "queue", consumer_queue(row)));
}

json_t *deliveries_describe(struct request *request, struct listing *consumers, bool is_of_queue)
{
    struct consumer_row *rows = consumers->rows;
    struct statistics sum;
    json_t *pairs;

    if (!consumers_count_deliveries(request, consumers))
        return NULL;
    if (consumers->count > 0)
        qsort(rows, consumers->count, sizeof *rows, compare_pairs);
    pairs = json_array();
    statistics_init(&sum, NULL);
    for (size_t i = 0; i < consumers->count; i++) {
        add_consumed(&sum, &rows[i]);
        /* A channel may have several consumers of one queue. */
        if (i + 1 < consumers->count && compare_pairs(&rows[i], &rows[i + 1]) == 0)
            continue;
        add_pair(request, pairs, &rows[i], &sum, is_of_queue);
        statistics_clear(&sum);
    }
    statistics_fini(&sum);
    return pairs;
}

/* ---- publishes ---- */

struct publish_row {
    struct connection_ends ends;
    struct str user;
    uint32_t channel;
    struct str client;
    struct str vhost;
    struct str exchange;
    uint64_t incarnation; /* the exchange's */
    uint64_t count;
    double rate;
    bool is_possible; /* struct publisher_search */
};

static struct publish_row *add_published(struct listing *listing, const struct session *session,
                                         struct published *published)
{
    struct publish_row *row = listing_add(listing);
    struct connection_description connection;
    struct session_description about;

    session->connection->events->describe(session->connection, &connection);
    session->events->describe(session, &about);
    row->ends = connection_ends_of(&connection);
    row->user = listing_keep(listing, identity_name(session->identity));
    row->client = listing_keep(listing, client_name(&connection));
    row->channel = about.number;
    row->incarnation = published->incarnation;
    row->vhost = session->vhost->name; /* a handle stays valid */
    row->exchange = listing_keep(listing, published->exchange);
    row->count = published_count(session, published);
    row->rate = pace_look(&published->pace, row->count, session->broker->shard->now_ms);
    return row;
}

static void add_publishes(struct listing *listing, const struct session *session)
{
    if (session->is_closing || !session->published || !live_wants(listing, session->connection))
        return;
    for (struct published *each = session->published; each; each = each->next)
        add_published(listing, session, each);
}

static bool last_went_to(const struct route_cache *route, uint64_t queue)
{
    for (uint32_t i = 0; i < route->count; i++)
        if (route->targets[i].incarnation == queue)
            return true;
    return false;
}

bool publisher_search_has(const struct publisher_search *search, uint64_t exchange)
{
    for (uint32_t i = 0; i < search->count; i++)
        if (search->exchanges[i] == exchange)
            return true;
    return false;
}

/* The listing's context is a struct publisher_search. */
static void add_publisher(struct listing *listing, const struct session *session)
{
    const struct publisher_search *search = listing->context;

    if (session->is_closing)
        return;
    for (struct published *each = session->published; each; each = each->next) {
        bool is_sure = each->incarnation == session->route->incarnation &&
                       last_went_to(session->route, search->queue);
        if (is_sure || publisher_search_has(search, each->incarnation))
            add_published(listing, session, each)->is_possible = !is_sure && search->queue != 0;
    }
}

static json_t *describe_publishes(const struct request *request, const struct publish_row *row,
                                  bool is_of_exchange)
{
    struct statistics statistics;
    json_t *stats;

    statistics_init(&statistics, NULL);
    statistics.known = COUNTER_BIT(COUNTER_PUBLISH);
    statistics.values[COUNTER_PUBLISH] = row->count;
    statistics.rates[COUNTER_PUBLISH] = row->rate;
    stats = publish_stats(&statistics);
    statistics_fini(&statistics);
    if (is_of_exchange)
        return json_pack(
            "{s:o, s:o}", "stats", stats, "channel_details",
            channel_details(request, &row->ends, row->client, row->user, row->channel));
    return json_pack("{s:o, s:{s:o, s:o}}", "stats", stats, "exchange", "name",
                     json_of_text(row->exchange), "vhost", json_of_text(row->vhost));
}

static json_t *list_publishes(struct request *request, const struct connection_filter *filter,
                              uint32_t channel, uint64_t incarnation)
{
    static const struct collector collector = {.row_bytes = sizeof(struct publish_row),
                                               .session = add_publishes};
    struct listing *listing = live_list(request, &collector, filter);
    const struct publish_row *rows;
    json_t *pairs;

    if (!listing)
        return NULL;
    rows = listing->rows;
    pairs = json_array();
    for (size_t i = 0; i < listing->count; i++)
        if (incarnation ? rows[i].incarnation == incarnation : rows[i].channel == channel)
            json_array_append_new(pairs, describe_publishes(request, &rows[i], incarnation != 0));
    listing_free(listing);
    return pairs;
}

bool row_add_publishes(struct request *request, json_t *row, const char *member,
                       const struct connection_filter *filter, uint32_t channel,
                       uint64_t incarnation)
{
    const struct pair_search search = {
        .object = incarnation, .connection = filter->id, .channel = channel};
    json_t *pairs = channel_pairs_are_sampled(request)
                        ? channel_pairs_describe(request, search)
                        : list_publishes(request, filter, channel, incarnation);

    if (!pairs)
        return false;
    if (incarnation)
        reach_extend(request, "/api/cluster/incoming?exchange", incarnation, pairs);
    json_object_set_new(row, member, pairs);
    return true;
}

json_t *publishers_find(struct request *request, const struct publisher_search *search)
{
    static const struct collector collector = {.row_bytes = sizeof(struct publish_row),
                                               .session = add_publisher};
    struct publisher_search *context = mem_alloc(sizeof *context);
    const struct publish_row *rows;
    struct listing *listing;
    json_t *publishers;
    int rc;

    *context = *search;
    rc = listing_collect(request->node, &collector, context, ANSWER_MS, &listing);
    if (rc != 0) {
        request_end(request, rc);
        return NULL;
    }
    rows = listing->rows;
    publishers = json_array();
    for (size_t i = 0; i < listing->count; i++) {
        json_t *publisher = describe_publishes(request, &rows[i], true);
        json_object_set_new(publisher, "exchange", json_of_text(rows[i].exchange));
        if (rows[i].is_possible)
            json_object_set_new(publisher, "possible", json_true());
        json_array_append_new(publishers, publisher);
    }
    listing_free(listing);
    return publishers;
}

bool row_add_publishers(struct request *request, json_t *row, uint64_t incarnation)
{
    json_t *publishers = publishers_find(request, &(struct publisher_search){.queue = incarnation});

    if (!publishers)
        return false;
    if (request_wants(request, "publishers"))
        reach_extend(request, "/api/cluster/publishers?queue", incarnation, publishers);
    json_object_set_new(row, "publishers", publishers);
    return true;
}
