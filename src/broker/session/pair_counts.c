/* SPDX-License-Identifier: Apache-2.0 */
/* Nobody tells a table of a deletion, so it is pruned each time it has doubled. */
#include "broker/session/pair_counts.h"

#include "base/mem.h"
#include "broker/session/session.h"
#include "broker/state/service.h"

#define PRUNE_AT_MIN 256U
/* Removing outdated counters walks all queues and exchanges, so it waits for one new counter for this many of those. */
#define OBJECTS_PER_PAIR 16U

/* ---- deleted objects ---- */

static void add_name(struct id_map *names, uint64_t incarnation, const struct str *name)
{
    if (!id_map_find(names, incarnation))
        id_map_add(names, incarnation, (void *)(uintptr_t)name);
}

struct id_map pair_counts_names(const struct node *node)
{
    struct id_map names = {0};
    const struct vhost *vhost;
    struct hamt_iter vhosts;

    hamt_iter_init(&vhosts, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&vhosts))) {
        const struct exchange *exchange;
        const struct queue_record *queue;
        struct hamt_iter iter;

        hamt_iter_init(&iter, &catalog_view(vhost)->exchanges);
        while ((exchange = view_next_exchange(&iter)))
            add_name(&names, exchange->incarnation, &exchange->name);
        hamt_iter_init(&iter, &catalog_view(vhost)->queues);
        while ((queue = view_next_queue(&iter)))
            if (!queue->is_hidden)
                add_name(&names, queue->ref.incarnation, &queue->name);
    }
    return names;
}

static bool keep_if_named(void *names, struct id_slot slot)
{
    struct pair_count *pair = slot.value;
    bool exists = (pair->key.exchange == 0 || id_map_find(names, pair->key.exchange)) &&
                  (pair->key.queue == 0 || id_map_find(names, pair->key.queue));

    if (!exists) {
        history_free(pair->history);
        mem_free(pair);
    }
    return exists;
}

static void prune(struct pair_counts *counts, const struct node *node)
{
    struct id_map names = pair_counts_names(node);

    id_map_filter(&counts->all, keep_if_named, &names);
    counts->prune_at = 2 * counts->all.count + names.count / OBJECTS_PER_PAIR;
    mem_free(names.slots);
}

/* ---- counting ---- */

/* Two pairs with the same hash of 64 bits would share their counters. */
static struct pair_count *pair_of(struct pair_counts *counts, const struct session *session,
                                  struct pair_key key)
{
    uint64_t hash = str_hash(str_of(&key, sizeof key), 0);
    struct pair_count *pair = id_map_find(&counts->all, hash);

    if (pair)
        return pair;
    if (counts->all.count >= MAX(counts->prune_at, PRUNE_AT_MIN))
        prune(counts, session->broker->node);
    pair = mem_alloc(sizeof *pair);
    *pair = (struct pair_count){
        .key = key, .vhost = session->vhost, .pace = pace_from(session->broker->shard->now_ms)};
    id_map_add(&counts->all, hash, pair);
    return pair;
}

void pair_counts_add(struct session *session, struct pair_key key, enum counter counter,
                     uint64_t count)
{
    struct pair_count *pair;

    if (key.exchange == 0 && key.queue == 0)
        return;
    pair = pair_of(session->counts.pairs, session, key);
    pair->values[counter] += count;
    pair->has_changed = true;
}

void pair_counts_add_route(struct session *session)
{
    const struct route_cache *route = session->route;
    struct pair_counts *of_shard = session->broker->services[SERVICE_PAIR_COUNTS];

    if (route->published == 0 || route->incarnation == 0)
        return;
    if (!of_shard)
        of_shard = shard_service_new(session->broker, SERVICE_PAIR_COUNTS, sizeof *of_shard);
    for (uint32_t i = 0; i < route->count; i++) {
        const struct pair_key key = {route->incarnation, route->targets[i].incarnation};

        if (target_routes_again(&route->targets[i]))
            continue;
        pair_counts_add(session, key, COUNTER_PUBLISH, route->published);
        pair_of(of_shard, session, key)->values[COUNTER_PUBLISH] += route->published;
    }
}

/* ---- tables ---- */

const struct pair_counts *pair_counts_of(const struct broker_shard *here)
{
    return here->services[SERVICE_PAIR_COUNTS];
}

void pair_count_read(const struct pair_count *pair, struct counters *out)
{
    *out = (struct counters){0};
    memcpy(out->values, pair->values, sizeof pair->values);
}

void pair_counts_move(const struct pair_counts *counts, struct history_store *store)
{
    for (uint32_t i = 0; counts && i < counts->all.capacity; i++) {
        const struct pair_count *pair = counts->all.slots[i].value;
        if (pair && store)
            history_enter(pair->history, store);
        else if (pair)
            history_leave(pair->history);
    }
}

void pair_counts_attach_session(struct session *session)
{
    if (session->broker->node->settings.counts_pairs && session->connection &&
        !session->counts.pairs && !session->events->count_batched)
        session->counts.pairs = mem_alloc_zero(sizeof *session->counts.pairs);
}

void pair_counts_end_session(struct session *session)
{
    struct pair_counts *counts = session->counts.pairs;

    if (!counts)
        return;
    for (uint32_t i = 0; i < counts->all.capacity; i++) {
        const struct pair_count *pair = counts->all.slots[i].value;
        if (pair)
            history_free(pair->history);
    }
    id_map_free_values(&counts->all);
    mem_free(counts);
    session->counts.pairs = NULL;
}

void pair_counts_free(struct broker_shard *here)
{
    struct pair_counts *counts = here->services[SERVICE_PAIR_COUNTS];

    if (counts)
        id_map_free_values(&counts->all);
}
