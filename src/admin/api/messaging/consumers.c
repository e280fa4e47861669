/* SPDX-License-Identifier: Apache-2.0 */
/* Consumers. A queue and the session that consumes from it may be on two shards, and each knows half: both give a row,
 * and rows with the same key are one consumer. */
#include "admin/api/routes.h"
#include "admin/views/channel_pairs.h"
#include "admin/views/consumers.h"

#include "admin/request/live.h"
#include "admin/request/reach.h"
#include "admin/request/row.h"
#include "admin/views/pairs.h"
#include "admin/views/reasons.h"
#include "admin/views/remote_consumers.h"
#include "broker/limits/ack_timeout.h"
#include "broker/policy/arguments.h"
#include "broker/session/subscriptions.h"
#include "broker/session/far.h"
#include "broker/state/peers.h"

#include <stdlib.h>

/* ---- on the shards ---- */

static struct consumer_key key_of(const struct subscription *subscription)
{
    const struct session_ref *session = &subscription->session->ref;

    return (struct consumer_key){session->shard, session->slot, session->generation,
                                 subscription->id};
}

/* No shard of this node gives the queue's half. */
static void add_far_queue(struct listing *listing, struct consumer_row *row,
                          const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct queue_record *queue =
        view_find_queue(broker_view(session->broker, session->vhost), subscription->queue_name);
    struct queue_settings settings = {0};

    if (queue)
        arguments_apply(queue->arguments, &settings);
    row->is_far = row->lacks_queue_state = true;
    row->other_home = peer_home(session->broker->node, subscription->queue.slot);
    row->number = subscription->consumer.slot;
    row->is_exclusive = subscription->is_exclusive;
    row->queue = listing_keep(listing, subscription->queue_name);
    row->incarnation = subscription->queue.incarnation;
    row->is_one_at_a_time = settings.single_active_consumer;
    row->is_active = !row->is_one_at_a_time;
}

static void add_half(struct listing *listing, const struct session *session,
                     const struct subscription *subscription,
                     const struct connection_description *connection)
{
    struct session_description about;
    struct subscription_description terms = subscription_describe(subscription);
    struct consumer_row *row;

    if (!terms.is_listed)
        return;
    row = listing_add(listing);
    session->events->describe(session, &about);
    row->key = key_of(subscription);
    row->connection = session->connection->id;
    row->channel = about.number;
    row->ends = connection_ends_of(connection);
    row->client = listing_keep(listing, client_name(connection));
    row->user = listing_keep(listing, identity_name(session->identity));
    row->vhost = session->vhost->name; /* a handle stays valid */
    row->tag = listing_keep(listing, subscription->tag);
    row->arguments = listing_keep(listing, terms.arguments);
    row->no_ack = terms.no_ack;
    row->in_group = (uint8_t)terms.in_group;
    row->lacks_credit = subscription->credit == 0;
    row->prefetch = terms.prefetch;
    row->timeout_ms = ack_timeout_of_consumer_ms(subscription);
    session_trend_read(session, &row->session_trend);
    if (subscription->queue.shard == node_link_shard(session->broker->node))
        add_far_queue(listing, row, subscription);
}

static void add_subscriptions(struct listing *listing, const struct session *session)
{
    struct connection_description connection;

    if (list_is_empty(&session->subscriptions) || !live_wants(listing, session->connection))
        return;
    session->connection->events->describe(session->connection, &connection);
    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (!subscription->is_reply)
            add_half(listing, session, subscription, &connection);
    }
}

static void add_relayed(struct listing *listing, const struct session *session)
{
    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        struct consumer_row *row;

        if (!subscription->context) /* its queue has not accepted it yet */
            continue;
        row = listing_add(listing);
        row->key = key_of(subscription);
        row->is_relayed = true;
        row->other_home = session->broker->far->ops->origin(subscription, &row->number);
        row->tag = listing_keep(listing, subscription->tag);
    }
}

static void add_consumer(struct listing *listing, struct consumer *consumer)
{
    const struct connection_filter *filter = listing->context;
    const struct consumer_owner *owner = &consumer->owner;
    struct consumer_row *row;

    if (filter->vhost && !str_equals(consumer->queue->vhost, filter->vhost->name))
        return;
    row = listing_add(listing);
    row->key = (struct consumer_key){owner->shard, owner->session_slot, owner->session_generation,
                                     owner->subscription_id};
    row->queue = listing_keep(listing, consumer->queue->name);
    row->incarnation = consumer->queue->ref.incarnation;
    consumer_trend_read(consumer, &row->trend);
    row->is_exclusive = consumer->is_exclusive;
    row->is_active = consumer_is_active(consumer);
    row->is_one_at_a_time = consumer->queue->settings.single_active_consumer;
}

/* ---- the halves together ---- */

static int compare_keys(const void *a, const void *b)
{
    const struct consumer_row *one = a;
    const struct consumer_row *two = b;
    int order = memcmp(&one->key, &two->key, sizeof one->key);

    return order ? order : (one->incarnation > 0) - (two->incarnation > 0);
}

/* The queue's half is behind the session's. */
static size_t join(struct consumer_row *rows, size_t count)
{
    size_t joined = 0;

    if (count > 0)
        qsort(rows, count, sizeof *rows, compare_keys);
    for (size_t i = 0; i < count; i++) {
        if (rows[i].is_far) {
            rows[joined++] = rows[i];
            continue;
        }
        if (i + 1 == count || memcmp(&rows[i].key, &rows[i + 1].key, sizeof rows->key) != 0)
            continue; /* it has just come, or goes */
        rows[i].queue = rows[i + 1].queue;
        rows[i].incarnation = rows[i + 1].incarnation;
        rows[i].trend = rows[i + 1].trend;
        rows[i].is_exclusive = rows[i + 1].is_exclusive;
        rows[i].is_active = rows[i + 1].is_active;
        rows[i].is_one_at_a_time = rows[i + 1].is_one_at_a_time;
        rows[joined++] = rows[i++];
    }
    return joined;
}

struct listing *consumers_list(struct request *request, const struct connection_filter *filter)
{
    static const struct collector collector = {.row_bytes = sizeof(struct consumer_row),
                                               .session = add_subscriptions,
                                               .relay = add_relayed,
                                               .consumer = add_consumer};
    struct listing *listing = live_list(request, &collector, filter);

    if (listing)
        listing->count = join(listing->rows, listing->count);
    return listing;
}

/* ---- as JSON ---- */

json_t *consumer_queue(const struct consumer_row *row)
{
    return json_pack("{s:o, s:o}", "name", json_of_text(row->queue), "vhost",
                     json_of_text(row->vhost));
}

static void add_activity(const struct request *request, json_t *json,
                         const struct consumer_row *row)
{
    bool is_member = row->in_group != ACTIVITY_UNKNOWN;
    bool is_active = is_member ? row->in_group == ACTIVITY_ACTIVE : row->is_active;
    const char *turn = is_active ? "single_active" : "waiting";

    if (row->lacks_queue_state && row->is_one_at_a_time) {
        row_add(request, json, "active", json_null());
        row_add(request, json, "activity_status", json_null());
        return;
    }
    row_add_flag(request, json, "active", is_active);
    row_add_word(request, json, "activity_status",
                 row->is_one_at_a_time || is_member ? turn : "up");
}

static json_t *describe(const struct request *request, const struct consumer_row *row)
{
    char pid[PID_TEXT_MAX];
    json_t *json = json_object();

    row_add_text(request, json, "queue_name", row->queue);
    if (request_wants(request, "queue"))
        json_object_set_new(json, "queue", consumer_queue(row));
    row_add_text(request, json, "channel_pid",
                 connection_pid(request->node, row->connection, row->channel, pid));
    if (request_wants(request, "channel_details"))
        json_object_set_new(
            json, "channel_details",
            channel_details(request, &row->ends, row->client, row->user, row->channel));
    row_add_text(request, json, "consumer_tag", row->tag);
    row_add_flag(request, json, "ack_required", !row->no_ack);
    row_add_flag(request, json, "exclusive", row->is_exclusive);
    row_add_number(request, json, "prefetch_count", row->prefetch);
    row_add_number(request, json, "consumer_timeout", row->timeout_ms);
    add_activity(request, json, row);
    if (!row->lacks_queue_state)
        row_add_consumer_reasons(request, json, &row->trend, &row->session_trend,
                                 row->lacks_credit);
    request_add_arguments(request, json, row->arguments);
    return json;
}

/* ---- of one queue or channel ---- */

/* Lists the consumers of this node's clients, with the state that their queues on any node have of them. An `incarnation`
 * of 0 means all queues, and a `channel` of NULL all channels. NULL: the request is refused. */
static struct listing *list_of_clients(struct request *request,
                                       const struct connection_filter *filter, uint64_t incarnation,
                                       const uint32_t *channel, bool wants_counts)
{
    struct listing *listing = consumers_list(request, filter);
    struct consumer_row *rows;
    size_t chosen = 0;

    if (!listing)
        return NULL;
    rows = listing->rows;
    for (size_t i = 0; i < listing->count; i++)
        if (!rows[i].is_relayed && (!incarnation || rows[i].incarnation == incarnation) &&
            (!channel || rows[i].channel == *channel))
            rows[chosen++] = rows[i];
    listing->count = chosen;
    remote_consumers_complete(request, listing, incarnation, wants_counts);
    return listing;
}

static json_t *describe_all(const struct request *request, const struct listing *listing)
{
    const struct consumer_row *rows = listing->rows;
    json_t *array = json_array();

    for (size_t i = 0; i < listing->count; i++)
        json_array_append_new(array, describe(request, &rows[i]));
    return array;
}

static json_t *list_deliveries(struct request *request, struct listing *consumers,
                               struct pair_search search)
{
    search.wants_queues = true;
    return channel_pairs_are_sampled(request)
               ? channel_pairs_describe(request, search)
               : deliveries_describe(request, consumers, search.object != 0);
}

bool row_add_consumers(struct request *request, json_t *row, const struct connection_filter *filter,
                       uint64_t incarnation, uint32_t channel)
{
    struct listing *listing =
        list_of_clients(request, filter, incarnation, incarnation ? NULL : &channel, true);
    struct request whole = *request; /* columns are those of the outer row */
    json_t *deliveries;
    json_t *details;

    if (!listing)
        return false;
    whole.columns = columns_of(NULL);
    details = describe_all(&whole, listing);
    deliveries = list_deliveries(
        request, listing,
        (struct pair_search){.object = incarnation, .connection = filter->id, .channel = channel});
    if (incarnation)
        reach_extend(request, "/api/cluster/consumers?queue", incarnation, details);
    if (deliveries && incarnation &&
        (channel_pairs_are_sampled(request) || json_array_size(details) > listing->count))
        reach_extend(request, "/api/cluster/deliveries?queue", incarnation, deliveries);
    listing_free(listing);
    if (!deliveries) {
        json_decref(details);
        return false;
    }
    json_object_set_new(row, "consumer_details", details);
    json_object_set_new(row, "deliveries", deliveries);
    return true;
}

static void answer_consumers(struct request *request, const struct connection_filter *filter)
{
    struct listing *listing = list_of_clients(request, filter, 0, NULL, false);

    if (listing)
        request_answer(request, describe_all(request, listing));
    listing_free(listing);
}

static void get_consumers(struct request *request)
{
    answer_consumers(request, &(struct connection_filter){0});
}

static void get_consumers_of_vhost(struct request *request)
{
    struct connection_filter filter = {0};

    if (live_in_vhost(request, request->names[0], &filter))
        answer_consumers(request, &filter);
}

/* ---- for other nodes ---- */

/* The rows go into an answer of the HTTP API, which leaves out the members that tools get as null. */
static void get_own_consumers_of_queue(struct request *request)
{
    struct listing *listing = list_of_clients(request, &(struct connection_filter){0},
                                              reach_number(request, "queue"), NULL, false);
    struct request over_http = *request;

    over_http.caller.is_local = false;
    if (listing)
        request_answer(request, describe_all(&over_http, listing));
    listing_free(listing);
}

static void get_own_deliveries_of_queue(struct request *request)
{
    struct listing *listing = list_of_clients(request, &(struct connection_filter){0},
                                              reach_number(request, "queue"), NULL, true);
    const struct pair_search search = {.object = reach_number(request, "queue")};
    json_t *deliveries = listing ? list_deliveries(request, listing, search) : NULL;

    if (deliveries)
        request_answer(request, deliveries);
    listing_free(listing);
}

static void get_consumer_states(struct request *request)
{
    struct listing *listing = consumers_list(request, &(struct connection_filter){0});
    uint64_t queue = reach_number(request, "queue");
    uint64_t home = reach_number(request, "home");
    struct consumer_row *rows;
    size_t chosen = 0;

    if (!listing)
        return;
    rows = listing->rows;
    for (size_t i = 0; i < listing->count; i++)
        if (rows[i].is_relayed && rows[i].other_home == home &&
            (!queue || rows[i].incarnation == queue))
            rows[chosen++] = rows[i];
    listing->count = chosen;
    if (!request_has_flag(request, "counts") || consumers_count_deliveries(request, listing))
        request_answer(request, remote_consumer_states(listing));
    listing_free(listing);
}

static void get_exclusive_pids(struct request *request)
{
    struct listing *listing = consumers_list(request, &(struct connection_filter){0});

    if (listing)
        request_answer(request, remote_exclusive_pids(request->node, listing));
    listing_free(listing);
}

/* ---- routes ---- */

static const struct admin_operation consumer_operations[] = {
    ROUTE("GET", "/api/cluster/consumers", get_own_consumers_of_queue, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/deliveries", get_own_deliveries_of_queue, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/consumer-states", get_consumer_states, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/exclusive-consumers", get_exclusive_pids, FOR_TOOLS),
    ROUTE("GET", "/api/consumers", get_consumers, FOR_MANAGEMENT,
          .help = "consumers, and what holds them back", .rows = ROWS_OF_USERS, .is_shared = true,
          .reach = REACH_ROWS),
    ROUTE("GET", "/api/consumers/*", get_consumers_of_vhost, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "list the consumers in a virtual host",
          .vhost = 1, .rows = ROWS_OF_USERS, .is_shared = true, .reach = REACH_ROWS),
};
const struct route_table consumer_routes = ROUTE_TABLE(consumer_operations);
