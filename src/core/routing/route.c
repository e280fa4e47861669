/* SPDX-License-Identifier: Apache-2.0 */
/* Routing: one exchange after the other, each queue and each exchange once. */
#include "core/routing/route.h"

#include "core/routing/route_internal.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/mem.h"
#include "core/routing/view.h"

/* Duplicates are found by marks: every exchange and queue of a view has a small number, and marks[]
 * says in which round it was met last. A round is one answer; rounds only rise, so starting a new
 * answer clears nothing. */

void route_result_init(struct route_result *result)
{
    *result = (struct route_result){.scratch = mem_alloc_zero(sizeof(struct route_scratch))};
}

void route_result_fini(struct route_result *result)
{
    if (result->scratch) {
        topic_scratch_fini(&result->scratch->topic);
        header_scratch_fini(&result->scratch->headers);
    }
    mem_free(result->scratch);
    mem_free(result->pending);
    mem_free(result->marks);
    mem_free(result->queues);
    *result = (struct route_result){.queues = NULL};
}

void route_grow_queues(struct route_result *out)
{
    out->capacity = out->capacity ? out->capacity * 2 : 16;
    out->queues = mem_resize(out->queues, out->capacity * sizeof *out->queues);
}

static COLD void grow_marks(struct route_result *out, uint32_t limit)
{
    uint32_t capacity = MAX(out->marks_capacity * 2, MAX(limit, 64U));
    out->marks = mem_resize(out->marks, capacity * sizeof *out->marks);
    memset(out->marks + out->marks_capacity, 0,
           (capacity - out->marks_capacity) * sizeof *out->marks);
    out->marks_capacity = capacity;
}

/* Queue `exchange` for routing unless it had its turn in this round. */
static void visit(struct route_result *out, const struct exchange *exchange)
{
    if (out->marks[exchange->mark] == out->round)
        return;
    out->marks[exchange->mark] = out->round;
    ARRAY_RESERVE(out->pending, out->pending_capacity, out->pending_count + 1, 8);
    out->pending[out->pending_count++] = exchange;
}

static const struct exchange *find_exchange(const struct route_result *out, uint64_t hash,
                                            struct str name)
{
    return (const struct exchange *)hamt_find(&out->view->exchanges, hash, name);
}

void route_add_exchange(struct route_result *out, const struct destination *destination)
{
    if (out->marks[destination->mark] == out->round)
        return;
    const struct hamt_item *name = destination->exchange;
    const struct exchange *exchange = find_exchange(out, name->hash, name->key);
    BUG_ON(!exchange, "a binding leads to exchange '%.*s', which is gone", STR_ARG(name->key));
    visit(out, exchange);
}

void route_add(struct route_result *out, const struct destination *destination)
{
    route_add_inline(out, destination);
}

struct queue_ref route_memory_target(const struct route_result *result, uint64_t incarnation)
{
    return (struct queue_ref){.incarnation = incarnation,
                              .slot = MEMORY_SLOT,
                              .shard = (uint16_t)(incarnation % MAX(result->shards, 1U))};
}

void route_append(struct route_result *out, struct queue_ref target)
{
    if (out->count == out->capacity)
        route_grow_queues(out);
    out->queues[out->count++] = target;
}

COLD void route_add_memory(struct route_result *out, const struct exchange *exchange)
{
    const struct queue_ref target = route_memory_target(out, exchange->incarnation);

    out->matches++;
    route_append(out, target);
    out->memories |= 1ULL << target.shard;
}

static COLD void add_delay(struct route_result *out, const struct exchange *exchange)
{
    out->depends_on_message = true;
    if (out->count == out->capacity)
        route_grow_queues(out);
    out->queues[out->count++] =
        (struct queue_ref){.incarnation = exchange->incarnation, .slot = DELAY_SLOT};
}

COLD void route_more_keys(struct route_result *out, const struct exchange_ops *ops,
                          const struct exchange *exchange, const struct route_input *input)
{
    for (uint32_t i = 0; i < input->more_key_count && !route_gave_up(out); i++) {
        const struct route_input one = {.routing_key = input->more_keys[i],
                                        .headers = input->headers,
                                        .properties = input->properties};
        uint32_t before = out->matches;
        ops->route(out->view, exchange, &one, out);
        out->steps += 1 + one.routing_key.len / ROUTE_BYTES_PER_STEP + (out->matches - before);
    }
}

/* Nothing matched. */
static COLD void route_alternate(struct route_result *out, const struct exchange *exchange)
{
    struct str name = exchange->alternate;
    const struct exchange *alternate;

    if (!exchange->has_alternate)
        name = out->find_alternate(out, out->view, exchange);
    if (name.len == 0)
        return;
    out->reaches_exchanges = true;
    alternate = find_exchange(out, str_hash(name, exchange->hash_seed), name);
    if (alternate)
        visit(out, alternate);
}

static void route_one(struct route_result *out, const struct exchange *exchange,
                      const struct route_input *input)
{
    if (UNLIKELY(input->has_delay) && exchange->type == EXCHANGE_DELAYED) {
        add_delay(out, exchange);
        return;
    }
    out->depends_on_message |= exchange->ops->depends_on_message;
    out->reaches_exchanges |= exchange->has_exchange_destinations | exchange->has_alternate;
    out->matches = 0;
    exchange->ops->route(out->view, exchange, input, out);
    if (UNLIKELY(input->more_key_count > 0) && !exchange->ops->ignores_more_keys)
        route_more_keys(out, exchange->ops, exchange, input);
    if (UNLIKELY(out->matches == 0 && (exchange->has_alternate || out->find_alternate)))
        route_alternate(out, exchange);
}

/* The next answer; marks[] of the old ones mean nothing to it. */
static void begin_round(const struct vhost_view *view, struct route_result *out)
{
    if (UNLIKELY(out->round == UINT32_MAX)) {
        memset(out->marks, 0, out->marks_capacity * sizeof *out->marks);
        out->round = 0;
    }
    out->round++;
    if (UNLIKELY(out->marks_capacity < view->mark_limit))
        grow_marks(out, view->mark_limit);
}

HOT void route(const struct vhost_view *view, const struct exchange *exchange,
               const struct route_input *input, struct route_result *out)
{
    begin_round(view, out);
    out->view = view;
    out->count = 0;
    out->depends_on_message = false;
    out->memories = 0;
    out->steps = 0;
    out->reaches_exchanges = false;
    out->pending_count = 0;
    out->marks[exchange->mark] = out->round;
    route_one(out, exchange, input);
    while (out->pending_count > 0 && !route_gave_up(out)) {
        const struct exchange *next = out->pending[--out->pending_count];
        if (next->ops->depends_on_message)
            out->steps += input->headers.len / ROUTE_BYTES_PER_STEP;
        route_one(out, next, input);
    }
    out->view = NULL;
}

void route_step(const struct vhost_view *view, const struct exchange *exchange,
                const struct route_input *input, struct route_result *out)
{
    begin_round(view, out);
    out->view = view;
    out->count = 0;
    out->pending_count = 0;
    if (exchange->ops->depends_on_message)
        out->steps += input->headers.len / ROUTE_BYTES_PER_STEP;
    route_one(out, exchange, input);
    out->view = NULL;
}
