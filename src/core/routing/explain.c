/* SPDX-License-Identifier: Apache-2.0 */
/* Routing itself says where each exchange sends the message. To learn by which binding, a copy of the exchange gets one
 * binding at a time, and is asked again. So nothing here knows what a type of exchange compares. */
#include "core/routing/explain.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/mem.h"
#include "core/routing/route_internal.h"
#include "core/routing/view.h"

/* ---- one binding ---- */

struct binding_tester {
    const struct vhost_view *view;
    const struct route_input *input;
    struct edit edit;
    struct route_result alone;
};

struct binding_tester *binding_tester_new(const struct vhost_view *view,
                                          const struct route_input *input)
{
    struct binding_tester *tester = mem_alloc(sizeof *tester);

    *tester =
        (struct binding_tester){.view = view, .input = input, .edit = {.reclaim = reclaim_new(0)}};
    route_result_init(&tester->alone);
    tester->alone.passes_memories = true;
    return tester;
}

void binding_tester_free(struct binding_tester *tester)
{
    route_result_fini(&tester->alone);
    reclaim_free(tester->edit.reclaim);
    mem_free(tester);
}

static bool matches_alone(struct binding_tester *tester, const struct exchange *exchange,
                          const struct binding *binding)
{
    struct exchange copy = *exchange;

    memset(&copy.state, 0, sizeof copy.state);
    copy.bindings_from = (struct hamt){0};
    copy.has_alternate = false;
    tester->edit.stamp++;
    copy.ops->bind(&copy, &tester->edit, binding);
    route_step(tester->view, &copy, tester->input, &tester->alone);
    copy.ops->clear(&copy, &tester->edit);
    return tester->alone.matches > 0;
}

bool binding_tester_matches(struct binding_tester *tester, const struct exchange *exchange,
                            struct str key, struct str arguments)
{
    const struct binding binding = {
        .item.key = key, .routing_key = key, .arguments = arguments, .target.uses = 1};

    tester->alone.steps = 0;
    return matches_alone(tester, exchange, &binding);
}

/* ---- the whole way ---- */

struct explanation {
    const struct vhost_view *view;
    const struct route_input *input;
    struct route_result *route;
    struct route_hops *hops;
    uint8_t *entered; /* exchanges, by mark */
    struct binding_tester *tester;
};

static void add_hop(struct explanation *e, const struct route_hop *hop)
{
    struct route_hops *hops = e->hops;

    ARRAY_RESERVE(hops->all, hops->capacity, hops->count + 1, 8);
    hops->all[hops->count++] = *hop;
}

static bool gave_up(const struct explanation *e)
{
    return route_gave_up(e->route) || route_gave_up(&e->tester->alone);
}

static void explain_bindings(struct explanation *e, const struct exchange *exchange,
                             uint32_t before)
{
    const struct route_result *route = e->route;
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &exchange->bindings_from);
    while (!gave_up(e) && (binding = view_next_binding(&iter)))
        if (route->marks[binding->target.mark] == route->round &&
            matches_alone(e->tester, exchange, binding))
            add_hop(e, &(struct route_hop){exchange, binding, binding->kind, binding->destination,
                                           before});
}

/* The default exchange. */
static void explain_names(struct explanation *e, const struct exchange *exchange, uint32_t before)
{
    const struct route_input *input = e->input;

    for (uint32_t i = 0; i <= input->more_key_count; i++) {
        struct str key = i == 0 ? input->routing_key : input->more_keys[i - 1];
        const struct queue_record *queue = view_find_queue(e->view, key);
        if (queue && e->route->marks[queue->mark] == e->route->round)
            add_hop(e, &(struct route_hop){exchange, NULL, DESTINATION_QUEUE, queue->name, before});
    }
}

static void explain_one(struct explanation *e, const struct exchange *exchange, uint32_t before)
{
    struct route_result *route = e->route;

    e->entered[exchange->mark] = true;
    route_step(e->view, exchange, e->input, route);
    if (route->matches == 0 && route->pending_count > 0)
        add_hop(e, &(struct route_hop){exchange, NULL, DESTINATION_EXCHANGE,
                                       route->pending[0]->name, before});
    else if (exchange->name.len == 0)
        explain_names(e, exchange, before);
    else
        explain_bindings(e, exchange, before);
}

bool route_explain(const struct vhost_view *view, const struct exchange *exchange,
                   const struct route_input *input, struct route_result *route,
                   struct route_hops *hops)
{
    struct explanation e = {.view = view,
                            .input = input,
                            .route = route,
                            .hops = hops,
                            .entered = mem_alloc_zero(view->mark_limit + 1),
                            .tester = binding_tester_new(view, input)};
    bool is_complete;

    /* One that remembers (x-recent-history ...) is explained as the fanout that it is in the end. */
    route->passes_memories = true;
    route->steps = 0;
    hops->count = 0;
    explain_one(&e, exchange, HOP_NONE);
    for (uint32_t i = 0; i < hops->count && !gave_up(&e); i++) {
        const struct route_hop hop = hops->all[i];
        const struct exchange *next;
        if (hop.kind != DESTINATION_EXCHANGE)
            continue;
        next = view_find_exchange(view, hop.destination);
        BUG_ON(!next, "a message goes to exchange '%.*s', which is gone", STR_ARG(hop.destination));
        if (!e.entered[next->mark])
            explain_one(&e, next, i);
    }
    is_complete = !gave_up(&e);
    route->passes_memories = false;
    binding_tester_free(e.tester);
    mem_free(e.entered);
    return is_complete;
}

void route_hops_fini(struct route_hops *hops)
{
    mem_free(hops->all);
    *hops = (struct route_hops){0};
}
