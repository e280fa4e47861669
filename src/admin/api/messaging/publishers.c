/* SPDX-License-Identifier: Apache-2.0 */
/* The channels of all nodes that publish to one queue or exchange. */
#include "admin/api/routes.h"
#include "admin/request/object_answer.h"
#include "admin/request/reach.h"
#include "admin/views/channel_pairs.h"
#include "admin/views/pair_rows.h"
#include "admin/views/pairs.h"
#include "core/catalog/catalog.h"

/* The exchanges of a search, in its order. They are valid under the pin. */
struct sources {
    struct publisher_search *search;
    const struct exchange *all[SEARCHED_EXCHANGES_MAX];
};

static void add_source(struct sources *sources, const struct exchange *exchange)
{
    struct publisher_search *search = sources->search;

    if (!exchange || search->count == SEARCHED_EXCHANGES_MAX ||
        publisher_search_has(search, exchange->incarnation))
        return;
    sources->all[search->count] = exchange;
    search->exchanges[search->count++] = exchange->incarnation;
}

static void add_bound(struct sources *sources, const struct vhost_view *view,
                      const struct hamt *bindings)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, bindings);
    while ((binding = view_next_binding_to(view, &iter)))
        add_source(sources, view_find_exchange(view, binding->source));
}

/* Every exchange from which bindings lead to the queue is searched, and the default one. */
static void search_queue(const struct vhost_view *view, struct str name, struct sources *sources)
{
    const struct queue_record *queue = view_find_queue(view, name);

    if (!queue || queue->is_hidden)
        return;
    sources->search->queue = queue->ref.incarnation;
    add_source(sources, view_find_exchange(view, STR("")));
    add_bound(sources, view, &queue->bindings_to);
    for (uint32_t i = 0; i < sources->search->count; i++)
        add_bound(sources, view, &sources->all[i]->bindings_to);
}

/* A node that does not know the object yet has no publishers of it, which is no error in a list of all nodes. */
static void answer(struct request *request, bool is_queue)
{
    struct publisher_search search = {0};
    struct sources sources = {.search = &search};
    const struct vhost *vhost;
    struct reclaim_pin pin;
    json_t *rows;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost && is_queue)
        search_queue(catalog_view(vhost), request->names[1], &sources);
    else if (vhost)
        add_source(&sources,
                   view_find_exchange(catalog_view(vhost), exchange_of_path(request->names[1])));
    reclaim_unpin(request->node->reclaim, &pin);
    rows = search.count > 0 ? publishers_find(request, &search) : json_array();
    if (rows)
        request_answer(request, rows);
}

static void get_of_queue(struct request *request)
{
    answer(request, true);
}

static void get_of_exchange(struct request *request)
{
    answer(request, false);
}

/* Another node adds these rows to the "publishers" of a queue. */
static void get_own_publishers(struct request *request)
{
    json_t *rows = publishers_find(
        request, &(struct publisher_search){.queue = reach_number(request, "queue")});

    if (rows)
        request_answer(request, rows);
}

/* Another node adds these rows to the "incoming" of an exchange. */
static void get_own_incoming(struct request *request)
{
    uint64_t exchange = reach_number(request, "exchange");
    json_t *rows =
        channel_pairs_are_sampled(request)
            ? channel_pairs_describe(request, (struct pair_search){.object = exchange})
            : publishers_find(request,
                              &(struct publisher_search){.count = 1, .exchanges = {exchange}});

    for (size_t i = 0; i < json_array_size(rows); i++)
        json_object_del(json_array_get(rows, i), "exchange");
    if (rows)
        request_answer(request, rows);
}

/* Likewise to the "outgoing" of an exchange, or the "incoming" of a queue. */
static void get_own_routed(struct request *request)
{
    uint64_t object = reach_number(request, "object");
    json_t *rows = object != 0 ? pair_rows_describe(request, object) : json_array();

    if (rows)
        request_answer(request, rows);
}

static const struct admin_operation operations[] = {
    ROUTE("GET", "/api/cluster/publishers", get_own_publishers, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/incoming", get_own_incoming, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/routed", get_own_routed, FOR_TOOLS),
    ROUTE("GET", "/api/queues/*/*/publishers", get_of_queue, FOR_MANAGEMENT,
          .help = "the channels that publish to a queue, or to an exchange that it is bound to",
          .vhost = 1, .reach = REACH_ROWS),
    ROUTE("GET", "/api/exchanges/*/*/publishers", get_of_exchange, FOR_MANAGEMENT,
          .help = "the channels that publish to an exchange", .vhost = 1, .reach = REACH_ROWS),
};
const struct route_table publisher_routes = ROUTE_TABLE(operations);
