/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges, as the catalog has them. */
#include "admin/api/routes.h"
#include "admin/request/message_stats.h"
#include "admin/request/object_answer.h"
#include "admin/totals/sums.h"
#include "admin/views/delayed_counts.h"
#include "admin/views/pair_rows.h"
#include "admin/views/pairs.h"
#include "broker/stats/listing.h"
#include "core/catalog/catalog.h"

static struct listing *list_delayed(const struct request *request)
{
    return request_wants(request, "messages_delayed") ? delayed_counts_list(request) : NULL;
}

/* ---- rows ---- */

static json_t *describe(const struct request *request, const struct vhost *vhost,
                        const struct exchange *exchange, struct policy_cache *policies,
                        struct sums *sums, const struct listing *delayed)
{
    struct policy_match match;
    uint64_t messages;
    json_t *row = json_pack("{s:o, s:o, s:s, s:b, s:b, s:b}", "name", json_of_text(exchange->name),
                            "vhost", json_of_text(vhost->name), "type",
                            exchange_type_name(exchange->type), "durable", exchange->durable,
                            "auto_delete", exchange->auto_delete, "internal", exchange->internal);

    request_add_arguments(request, row, exchange->arguments);
    (void)policy_find(policies, catalog_view(vhost), TYPE_EXCHANGE, exchange->name, &match);
    if (match.name.len > 0)
        json_object_set_new(row, "policy", json_of_text(match.name));
    row_add_exchange_stats(request, row, sums_find(sums, exchange->name, exchange->incarnation));
    if (exchange->type == EXCHANGE_DELAYED && request_wants(request, "messages_delayed") &&
        delayed_counts_find(delayed, catalog_view(vhost), exchange, &messages))
        json_object_set_new(row, "messages_delayed", json_integer((json_int_t)messages));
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
        if (caller_sees_vhost(&request->caller, vhost))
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

/* Counts what sends to the exchange without a binding. This visits all queues and exchanges of the vhost. Under a pin. */
static void add_dependents(json_t *row, const struct vhost_view *view, struct str name,
                           struct policy_cache *policies)
{
    const struct queue_record *queue;
    const struct exchange *exchange;
    struct hamt_iter iter;
    json_int_t queues = 0;
    json_int_t exchanges = 0;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter))) {
        struct str target = policy_queue_effective(policies, view, queue->name, queue->arguments)
                                .dead_letter_exchange;

        queues += !queue->is_hidden && target.data && str_equals(target, name);
    }
    hamt_iter_init(&iter, &view->exchanges);
    while (name.len > 0 && (exchange = view_next_exchange(&iter)))
        exchanges +=
            str_equals(exchange->has_alternate ? exchange->alternate
                                               : policy_alternate(policies, view, exchange),
                       name);
    json_object_set_new(row, "dependents",
                        json_pack("{s:I, s:I}", "queues", queues, "exchanges", exchanges));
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
        if (request_has_flag(request, "dependents"))
            add_dependents(row, catalog_view(there.vhost), exchange->name, &policies);
    }
    reclaim_unpin(request->node->reclaim, &pin);
    sums_free(sums);
    listing_free(delayed);
    policy_cache_fini(&policies);
    if (!row) {
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such exchange");
        return;
    }
    if (row_add_routed(request, row, "outgoing", incarnation) &&
        row_add_publishes(request, row, "incoming", &there, 0, incarnation))
        request_answer(request, row);
    else
        json_decref(row);
}

/* ---- routes ---- */

static const struct admin_operation exchange_operations[] = {
    ROUTE("GET", "/api/cluster/delayed-counts", delayed_counts_answer_own, FOR_TOOLS),
    ROUTE("GET", "/api/exchanges", get_exchanges, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "exchanges", .is_shared = true),
    ROUTE("GET", "/api/exchanges/*", get_exchanges_of_vhost, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list the exchanges in a virtual host", .vhost = 1, .is_shared = true),
    ROUTE("GET", "/api/exchanges/*/*", get_exchange, FOR_MANAGEMENT,
          .help = "one exchange; the default one is amq.default. ?dependents=true counts those "
                  "whose dead-letter or alternate exchange it is",
          .vhost = 1),
};
const struct route_table exchange_routes = ROUTE_TABLE(exchange_operations);
