/* SPDX-License-Identifier: Apache-2.0 */
/* A refused key ends as a remembered one would: by x-cache-ttl, or when x-cache-size newer keys have come. */
#include "broker/exchange/refused_keys.h"

#include "base/mem.h"
#include "broker/exchange/exchange_memory_internal.h"

#define BYTES_MAX (UINT64_C(16) << 20)
/* A node does not see the retries and the newer keys that pass other nodes, so a key also ends this long after its last try. */
#define IDLE_MAX_MS 600000U
#define EXPIRED_PER_TURN 4096U

/* Owner: refused_keys.all. Freed by: forget. */
struct refused_key {
    struct list link;
    struct message_key key;
    struct takers takers;
    uint64_t number; /* refused_keys.new_keys at its first refusal */
    uint64_t tried_ms;
};

static uint64_t bytes_of(const struct refused_key *one)
{
    return sizeof *one + 2 * sizeof(struct id_slot) +
           one->takers.capacity * sizeof *one->takers.ids;
}

static struct refused_key *oldest(const struct refused_keys *keys)
{
    return CONTAINER_OF(keys->all.next, struct refused_key, link);
}

static void forget(struct refused_keys *keys, struct refused_key *one)
{
    keys->bytes -= bytes_of(one);
    (void)id_map_remove(&keys->by_key, one->key.word[0]);
    list_remove(&one->link);
    takers_fini(&one->takers);
    mem_free(one);
}

/* Another key with the same first word makes way. */
static struct refused_key *find(struct refused_keys *keys, const struct message_key *key)
{
    struct refused_key *one = id_map_find(&keys->by_key, key->word[0]);

    if (!one || one->key.word[1] == key->word[1])
        return one;
    forget(keys, one);
    return NULL;
}

static bool has_rejecting_queue(struct broker_shard *here, const struct vhost_view *view,
                                const struct exchange *exchange)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((binding = view_next_binding(&iter))) {
        const struct queue_record *queue =
            binding->kind == DESTINATION_QUEUE ? view_find_queue(view, binding->destination) : NULL;

        if (queue &&
            policy_queue_effective(&here->policies, view, queue->name, queue->arguments).overflow !=
                OVERFLOW_DROP_HEAD)
            return true;
    }
    return false;
}

/* Other refusals, such as those behind a further exchange, are expected once the first has come. */
bool refused_keys_are_tracked(struct broker_shard *here, struct exchange_memory *memory,
                              const struct vhost_view *view, const struct exchange *exchange)
{
    struct refused_keys *keys = &memory->refused;
    const uint64_t generations = exchange->generation + memory->policy_generations;

    if (UNLIKELY(keys->generations != generations)) {
        keys->generations = generations;
        keys->expects_refusals = has_rejecting_queue(here, view, exchange);
    }
    return keys->expects_refusals || keys->bytes > 0;
}

/* Returns when the key's time is over, by the wall clock. */
static uint64_t end_ms_of(const struct broker_shard *here, const struct refused_key *one)
{
    uint64_t idle_end_ms = stage_wall_ms(&here->stage, one->tried_ms + IDLE_MAX_MS);

    return one->key.expires_ms != 0 ? MIN(one->key.expires_ms, idle_end_ms) : idle_end_ms;
}

static bool is_over(const struct broker_shard *here, const struct refused_keys *keys,
                    const struct refused_key *one, uint64_t limit)
{
    return keys->new_keys - one->number >= limit || end_ms_of(here, one) <= memory_wall_ms(here);
}

void refused_keys_skip_takers(struct broker_shard *here, struct exchange_memory *memory,
                              const struct exchange *exchange, const struct message_key *key,
                              struct itinerary *itinerary)
{
    const uint64_t limit = memory_key_limit(memory, exchange);
    struct refused_keys *keys = &memory->refused;
    struct refused_key *one = find(keys, key);

    if (one && is_over(here, keys, one, limit)) {
        forget(keys, one);
        one = NULL;
    }
    keys->new_keys += one == NULL;
    for (uint32_t i = 0; one && i < one->takers.count; i++) {
        itinerary_exclude(itinerary, one->takers.ids[i]);
        itinerary->needs_queue &= (one->takers.ids[i] & TAKER_IS_NO_TARGET) != 0;
    }
    while (keys->bytes > 0 && is_over(here, keys, oldest(keys), limit))
        forget(keys, oldest(keys));
    memory_count_keys(here, memory);
}

void refused_keys_add(struct broker_shard *here, struct exchange_memory *memory,
                      const struct message_key *key, const struct takers *takers)
{
    struct refused_keys *keys = &memory->refused;
    struct refused_key *one = find(keys, key);

    if (!one && takers->count == 0)
        return;
    if (one) {
        keys->bytes -= bytes_of(one);
    } else {
        one = mem_alloc(sizeof *one);
        *one = (struct refused_key){.key = *key, .number = keys->new_keys};
        id_map_add(&keys->by_key, key->word[0], one);
        list_push_back(&keys->all, &one->link);
    }
    one->tried_ms = here->shard->now_ms;
    memory_sweep_after(memory, end_ms_of(here, one));
    takers_add(&one->takers, takers->ids, takers->count);
    keys->bytes += bytes_of(one);
    while (keys->bytes > BYTES_MAX || keys->by_key.count > memory->most)
        forget(keys, oldest(keys));
    memory_count_keys(here, memory);
}

void refused_keys_remove(struct broker_shard *here, struct exchange_memory *memory,
                         const struct message_key *key)
{
    struct refused_key *one = find(&memory->refused, key);

    if (!one)
        return;
    forget(&memory->refused, one);
    memory_count_keys(here, memory);
}

bool refused_keys_expire(const struct broker_shard *here, struct refused_keys *keys,
                         uint64_t *earliest_ms)
{
    uint32_t expired = 0;

    LIST_FOR_EACH_SAFE (link, &keys->all) {
        struct refused_key *one = CONTAINER_OF(link, struct refused_key, link);
        const uint64_t end_ms = end_ms_of(here, one);

        if (end_ms > memory_wall_ms(here))
            *earliest_ms = MIN(*earliest_ms, end_ms);
        else if (expired++ < EXPIRED_PER_TURN)
            forget(keys, one);
        else
            return false;
    }
    return true;
}

void refused_keys_fini(struct refused_keys *keys)
{
    while (keys->bytes > 0)
        forget(keys, oldest(keys));
    mem_free(keys->by_key.slots);
}
