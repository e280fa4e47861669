/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog names the queues, and passive declarations count them, a batch at a time. */
#include "broker/ops/divided_census.h"

#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/ops/operation_queue.h"
#include "broker/policy/policy.h"
#include "broker/session/far.h"
#include "core/catalog/replicated.h"

#include <stdio.h>

#define BATCH_SLOTS 128U
/* The search for surplus queues ends after so many missing numbers in a row. An operator may have deleted some. */
#define GAP_MAX 64U

/* ---- which queues ---- */

static void add_queue(struct divided_census *census, const struct node *node,
                      const struct queue_record *record, bool is_surplus)
{
    struct queue_ref ref = record->ref;
    struct counted_queue *queue;

    if (ref.type == QUEUE_STREAM || record->auto_delete || ref.slot == LEADERLESS_SLOT ||
        far_is_unlinked(node, ref) || id_map_find(&census->queues, ref.incarnation))
        return;
    queue = mem_alloc(sizeof *queue);
    *queue = (struct counted_queue){.census = census,
                                    .name = arena_copy(&census->names, record->name),
                                    .is_classic = ref.type == QUEUE_CLASSIC,
                                    .is_surplus = is_surplus,
                                    .is_namesake = str_equals(record->name, census->exchange)};
    id_map_add(&census->queues, ref.incarnation, queue);
}

/* No binding leads to a surplus queue. Its name is `first`, the name of its node's queue 0, with `number` or a higher one. */
static void add_surplus(struct divided_census *census, struct broker_shard *here, struct str first,
                        uint32_t number)
{
    for (uint32_t gap = 0; gap < GAP_MAX; number++) {
        char name[DIVIDED_NAME_MAX + sizeof "4294967295"];
        const struct queue_record *record;

        snprintf(name, sizeof name, "%.*s%u", (int)first.len - 1, first.data, number);
        record = view_find_queue(broker_view(here, census->vhost), str_from_c(name));
        gap = record ? 0 : gap + 1;
        if (record)
            add_queue(census, here->node, record, true);
    }
}

static void list_queues(struct divided_census *census, struct broker_shard *here)
{
    const struct vhost_view *view = broker_view(here, census->vhost);
    const struct exchange *exchange = view_find_exchange(view, census->exchange);
    const struct queue_record *namesake = view_find_queue(view, census->exchange);
    const struct binding *binding;
    struct division division;
    struct hamt_iter iter;
    uint32_t number;

    if (!exchange || !policy_divides(&here->policies, view, exchange->name, &division))
        return;
    if (namesake && !namesake->exclusive)
        add_queue(census, here->node, namesake, true);
    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((binding = view_next_binding(&iter))) {
        if (!divided_read_number(binding, &number))
            continue;
        add_queue(census, here->node, view_find_queue(view, binding->destination),
                  number >= division.queues);
        if (number == 0)
            add_surplus(census, here, binding->destination, division.queues);
    }
}

/* ---- counting ---- */

static void ask_batch(struct deferred *work, struct shard *shard);

static void end_one(struct divided_census *census, struct broker_shard *here)
{
    if (--census->under_way > 0)
        return;
    if (census->next_slot < census->queues.capacity && !here->shard->stopping)
        shard_defer(here->shard, &census->next_batch, ask_batch);
    else
        census->done(census);
}

static void on_counted(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct counted_queue *queue = operation->context;

    if (operation->refusal.code == REFUSAL_NONE) {
        queue->messages = declare->message_count;
        queue->consumers = declare->consumer_count;
    }
    end_one(queue->census, here);
}

static void ask_batch(struct deferred *work, struct shard *shard)
{
    struct divided_census *census = CONTAINER_OF(work, struct divided_census, next_batch);
    uint32_t end = MIN(census->next_slot + BATCH_SLOTS, census->queues.capacity);

    census->under_way = 1;
    while (census->next_slot < end) {
        struct counted_queue *queue = census->queues.slots[census->next_slot++].value;

        if (!queue)
            continue;
        census->under_way++;
        queue_declare_start(
            broker_of(shard),
            &(struct queue_declare){.operation = {.done = on_counted, .context = queue},
                                    .vhost = census->vhost,
                                    .name = queue->name,
                                    .passive = true});
    }
    end_one(census, broker_of(shard));
}

void divided_census_start(struct broker_shard *here, struct divided_census *census)
{
    list_queues(census, here);
    census->next_slot = 0;
    ask_batch(&census->next_batch, here->shard);
}

void divided_census_clear(struct divided_census *census)
{
    id_map_free_values(&census->queues);
    arena_fini(&census->names);
    census->names = (struct arena){0};
}
