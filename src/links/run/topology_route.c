/* SPDX-License-Identifier: Apache-2.0 */
/* Each binding is tried on its own. That is slow, but only doubtful messages need it. */
#include "links/run/topology_route.h"

#include "base/array.h"
#include "base/mem.h"
#include "core/routing/explain.h"
#include "core/table.h"

struct walk {
    const struct topology *topology;
    const struct topology_question *question;
    struct binding_tester *tester;
    struct topology_targets exchanges; /* those that the message has reached */
    struct topology_targets *queues;
};

static void append(struct topology_targets *targets, struct topology_target target)
{
    ARRAY_RESERVE(targets->all, targets->capacity, targets->count + 1, 8);
    targets->all[targets->count++] = target;
}

const struct topology_target *topology_targets_find(const struct topology_targets *targets,
                                                    struct str name)
{
    for (uint32_t i = 0; i < targets->count; i++)
        if (str_equals(targets->all[i].name, name))
            return &targets->all[i];
    return NULL;
}

static void reach_exchange(struct walk *walk, struct topology_target exchange)
{
    if (!topology_targets_find(&walk->exchanges, exchange.name))
        append(&walk->exchanges, exchange);
}

/* A snapshot has a void in place of each value that it cannot read exactly. */
static bool has_void(struct str arguments)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, arguments);
    while (table_next(&iter, &name, &value))
        if (value.tag == 'V')
            return true;
    return false;
}

/* Any queue that can refuse may be behind an unknown alternate. If the exchange is unknown, any bound queue may. */
static void reach_doubtful_queues(struct walk *walk, bool is_exchange_known)
{
    for (uint32_t i = 0; i < walk->topology->bindings.count && !is_exchange_known; i++) {
        const struct topology_binding *binding = &walk->topology->bindings.all[i];

        if (!binding->is_to_exchange)
            append(walk->queues, (struct topology_target){.name = binding->destination});
    }
    for (size_t i = 0; i < walk->topology->queues.count; i++) {
        const struct topology_object *queue = &walk->topology->queues.all[i];

        if (topology_queue_may_refuse(queue))
            append(walk->queues, (struct topology_target){.name = queue->name});
    }
}

static void route_through(struct walk *walk, struct topology_target source)
{
    const struct topology_question *question = walk->question;
    const struct exchange *exchange = view_find_exchange(question->view, source.name);
    bool may_have_matched = false;
    bool has_matched = false;
    struct str alternate = {0};

    for (uint32_t i = 0; i < walk->topology->bindings.count; i++) {
        const struct topology_binding *binding = &walk->topology->bindings.all[i];
        struct topology_target target = {.name = binding->destination};
        const struct exchange *model = exchange;
        bool is_predictable;
        bool is_exact;

        if (!str_equals(binding->source, source.name))
            continue;
        if (binding->routes_like.len > 0)
            model = view_find_exchange(question->view, binding->routes_like);
        is_predictable = model && model->type <= EXCHANGE_HEADERS;
        if (is_predictable &&
            !binding_tester_matches(walk->tester, model, binding->key, binding->arguments))
            continue;
        is_exact = is_predictable && !has_void(binding->arguments);
        may_have_matched = true;
        has_matched |= is_exact;
        target.is_certain = source.is_certain && is_exact;
        if (binding->is_to_exchange)
            reach_exchange(walk, target);
        else
            append(walk->queues, target);
    }
    if (has_matched)
        return;
    if (exchange)
        alternate = exchange->has_alternate
                        ? exchange->alternate
                        : policy_alternate(question->policies, question->view, exchange);
    if (alternate.len > 0)
        reach_exchange(walk,
                       (struct topology_target){alternate, source.is_certain && !may_have_matched});
    else if (question->doubts_dead_ends)
        reach_doubtful_queues(walk, exchange != NULL);
}

void topology_route(const struct topology *topology, const struct topology_question *question,
                    struct topology_targets *out)
{
    struct walk walk = {.topology = topology,
                        .question = question,
                        .tester = binding_tester_new(question->view, &question->input),
                        .queues = out};

    reach_exchange(&walk, (struct topology_target){question->exchange, true});
    for (uint32_t i = 0; i < walk.exchanges.count; i++)
        route_through(&walk, walk.exchanges.all[i]);
    binding_tester_free(walk.tester);
    mem_free(walk.exchanges.all);
}
