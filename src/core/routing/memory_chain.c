/* SPDX-License-Identifier: Apache-2.0 */
/* The branches of a route are disjoint if their sizes add up to the size of the whole route. */
#include "core/routing/memory_chain.h"

#include "base/array.h"
#include "base/mem.h"
#include "core/routing/route_internal.h"

/* Owner: route_stop_at_memories, on its stack. */
struct memory_chain {
    const struct vhost_view *view;
    const struct exchange *first;
    enum chain_start start;
    const struct route_input *input;
    uint64_t steps;               /* of all routes so far */
    uint32_t passed;              /* how many memories the last route has passed */
    const struct exchange **next; /* the memories at which route_to_next has stopped */
    uint32_t next_count;
    uint32_t next_capacity;
};

bool route_passes_memory(const struct route_result *out, const struct exchange *exchange)
{
    struct memory_chain *chain = out->scratch->chain;
    bool passes = out->passes_memories ||
                  (out->passes_deduplication && exchange->type == EXCHANGE_DEDUPLICATION);

    if (!chain)
        return passes;
    if (passes || (exchange == chain->first && chain->start != CHAIN_BEFORE_MEMORY)) {
        chain->passed++;
        return true;
    }
    ARRAY_RESERVE(chain->next, chain->next_capacity, chain->next_count + 1, 8);
    chain->next[chain->next_count++] = exchange;
    return false;
}

/* Returns the size of the route: its targets, and the memories that it has passed. */
static uint64_t route_from(struct memory_chain *chain, const struct exchange *exchange,
                           struct route_result *out)
{
    chain->passed = 0;
    route(chain->view, exchange, chain->input, out);
    chain->steps += out->steps;
    return (uint64_t)out->count + chain->passed;
}

static uint64_t route_to_queues(struct memory_chain *chain, const struct exchange *exchange,
                                struct route_result *out)
{
    out->passes_memories = true;
    return route_from(chain, exchange, out);
}

/* The size leaves out the next memories, because each counts in its own branch. */
static uint64_t route_to_next(struct memory_chain *chain, struct route_result *out)
{
    uint64_t size;

    chain->next_count = 0;
    out->passes_memories = false;
    size = route_from(chain, chain->first, out);
    return size - chain->next_count;
}

static bool has_disjoint_branches(struct memory_chain *chain, uint64_t whole,
                                  struct route_result *out)
{
    uint64_t sum = route_to_next(chain, out);

    for (uint32_t i = 0; i < chain->next_count; i++) {
        sum += route_to_queues(chain, chain->next[i], out);
        if (sum > whole || chain->steps > ROUTE_STEPS_MAX)
            return false;
    }
    return true;
}

static void mark_memories(struct route_result *out)
{
    for (uint32_t i = 0; i < out->count; i++)
        if (out->queues[i].slot == MEMORY_SLOT)
            out->queues[i].paths_meet = true;
}

void route_stop_at_memories(const struct vhost_view *view, const struct exchange *exchange,
                            const struct route_input *input, enum chain_start start,
                            struct route_result *out)
{
    struct memory_chain chain = {.view = view, .first = exchange, .start = start, .input = input};
    bool passed_deduplication = out->passes_deduplication;
    bool is_behind = start != CHAIN_BEFORE_MEMORY;
    uint64_t whole;

    out->scratch->chain = &chain;
    whole = route_to_queues(&chain, exchange, out);
    if (chain.passed > (is_behind && exchange->ops->has_memory ? 1U : 0U) && !route_gave_up(out)) {
        bool paths_meet;

        /* A history also gets a mandatory message that was returned. No key may keep out its publisher's retry. */
        out->passes_deduplication |=
            is_behind && out->count == 0 && exchange->type != EXCHANGE_DEDUPLICATION;
        paths_meet = start == CHAIN_IN_ITINERARY || !has_disjoint_branches(&chain, whole, out);
        (void)route_to_next(&chain, out);
        if (paths_meet)
            mark_memories(out);
        out->steps = MAX(out->steps, MIN(chain.steps + whole, (uint64_t)ROUTE_STEPS_MAX));
    }
    out->passes_memories = false;
    out->passes_deduplication = passed_deduplication;
    out->scratch->chain = NULL;
    mem_free(chain.next);
}
