/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges, as the catalog has them. */
#include "admin/api/routes.h"
#include "admin/request/message_stats.h"
#include "admin/request/object_answer.h"
#include "admin/totals/sums.h"
#include "admin/views/pairs.h"
#include "broker/exchange/delayed.h"
#include "broker/stats/listing.h"
#include "core/catalog/catalog.h"

#define ANSWER_MS 60000U

/* ---- messages that exchanges keep for later ---- */

struct delayed_row {
    uint64_t queue; /* incarnation */
    uint64_t messages;
};

static void count_delayed(struct listing *listing, const struct queue *queue)
{
    struct queue_counts counts;
    struct delayed_row *row;

    if (!queue->is_hidden || queue->is_memory)
        return;
    counts = queue_count(queue);
    row = listing_add(listing);
    row->queue = queue->ref.incarnation;
    row->messages = counts.delayed + counts.ready + counts.dead;
}

static bool has_delayed(const struct request *request)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    size_t hidden = 0;

    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        hidden += catalog_view(vhost)->hidden_queues;
    reclaim_unpin(request->node->reclaim, &pin);
    return hidden > 0;
}

/* NULL: there are none, nobody asked, or the node stops. */
static struct listing *list_delayed(const struct request *request)
{
    static const struct collector collector = {
        .row_bytes = sizeof(struct delayed_row), .queue = count_delayed, .takes_followers = true};
    struct listing *delayed = NULL;

    if (request_wants(request, "messages_delayed") && has_delayed(request) &&
        listing_collect(request->node, &collector, NULL, ANSWER_MS, &delayed) != 0)
        return NULL;
    return delayed;
}

static uint64_t find_delayed(const struct listing *delayed, const struct vhost_view *view,
                             const struct exchange *exchange)
{
    const struct queue_record *queue = delayed_queue_find(view, exchange);
    const struct delayed_row *rows = delayed ? delayed->rows : NULL;

    for (size_t i = 0; queue && delayed && i < delayed->count; i++)
        if (rows[i].queue == queue->ref.incarnation)
            return rows[i].messages;
    return 0;
}

/* ---- rows ---- */

static json_t *describe(const struct request *request, const struct vhost *vhost,
                        const struct exchange *exchange, struct policy_cache *policies,
                        struct sums *sums, const struct listing *delayed)
{
    struct policy_match match;
    json_t *row = json_pack("{s:o, s:o, s:s, s:b, s:b, s:b}", "name", json_of_text(exchange->name),
                            "vhost", json_of_text(vhost->name), "type",
                            exchange_type_name(exchange->type), "durable", exchange->durable,
                            "auto_delete", exchange->auto_delete, "internal", exchange->internal);

    request_add_arguments(request, row, exchange->arguments);
    (void)policy_find(policies, catalog_view(vhost), TYPE_EXCHANGE, exchange->name, &match);
    if (match.name.len > 0)
        json_object_set_new(row, "policy", json_of_text(match.name));
    row_add_exchange_stats(request, row, sums_find(sums, exchange->name, exchange->incarnation));
    if (exchange->type == EXCHANGE_DELAYED && request_wants(request, "messages_delayed"))
        json_object_set_new(
            row, "messages_delayed",
            json_integer((json_int_t)find_delayed(delayed, catalog_view(vhost), exchange)));
    return row;
}

static void add_exchanges(const struct request *request, json_t *rows, const struct vhost *vhost,
                          struct sums *sums, const struct listing *delayed)
{
    struct policy_cache policies = {0};
    const struct exchange *exchange;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &catalog_view(vhost)->exchanges);
    while ((exchange = view_next_exchange(&iter)))
        json_array_append_new(rows, describe(request, vhost, exchange, &policies, sums, delayed));
    policy_cache_fini(&policies);
}

static void get_exchanges(struct request *request)
{
    struct sums *sums = sums_collect(request, TALLY_OF_EXCHANGE);
    struct listing *delayed;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    json_t *rows;

    if (!sums)
        return;
    delayed = list_delayed(request);
    rows = json_array();
    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        if (caller_may_enter(&request->caller, vhost))
            add_exchanges(request, rows, vhost, sums, delayed);
    reclaim_unpin(request->node->reclaim, &pin);
    sums_free(sums);
    listing_free(delayed);
    request_answer(request, rows);
}

static void get_exchanges_of_vhost(struct request *request)
{
    struct sums *sums = sums_collect(request, TALLY_OF_EXCHANGE);
    struct listing *delayed;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    json_t *rows;

    if (!sums)
        return;
    delayed = list_delayed(request);
    rows = json_array();
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost)
        add_exchanges(request, rows, vhost, sums, delayed);
    reclaim_unpin(request->node->reclaim, &pin);
    sums_free(sums);
    listing_free(delayed);
    if (vhost || request_finds_vhost(request, request->names[0])) {
        request_answer(request, rows);
        return;
    }
    json_decref(rows);
}

static void get_exchange(struct request *request)
{
    struct sums *sums = sums_collect(request, TALLY_OF_EXCHANGE);
    struct listing *delayed;
    struct policy_cache policies = {0};
    const struct exchange *exchange = NULL;
    struct connection_filter there = {0};
    uint64_t incarnation = 0;
    struct reclaim_pin pin;
    json_t *row = NULL;

    if (!sums)
        return;
    delayed = list_delayed(request);
    reclaim_pin(request->node->reclaim, &pin);
    there.vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (there.vhost)
        exchange =
            view_find_exchange(catalog_view(there.vhost), exchange_of_path(request->names[1]));
    if (exchange) {
        incarnation = exchange->incarnation;
        row = describe(request, there.vhost, exchange, &policies, sums, delayed);
    }
    reclaim_unpin(request->node->reclaim, &pin);
    sums_free(sums);
    listing_free(delayed);
    policy_cache_fini(&policies);
    if (!row) {
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such exchange");
        return;
    }
    json_object_set_new(row, "outgoing",
                        json_array()); /* no queue knows where from a message came */
    if (row_add_publishes(request, row, "incoming", &there, 0, incarnation))
        request_answer(request, row);
    else
        json_decref(row);
}

/* ---- routes ---- */

static const struct admin_operation exchange_operations[] = {
    ROUTE("GET", "/api/exchanges", get_exchanges, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "exchanges", .is_shared = true),
    ROUTE("GET", "/api/exchanges/*", get_exchanges_of_vhost, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list the exchanges in a virtual host", .vhost = 1, .is_shared = true),
    ROUTE("GET", "/api/exchanges/*/*", get_exchange, FOR_MANAGEMENT,
          .help = "one exchange; the default one is amq.default", .vhost = 1),
};
const struct route_table exchange_routes = ROUTE_TABLE(exchange_operations);
