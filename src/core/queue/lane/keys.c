/* SPDX-License-Identifier: Apache-2.0 */
/* The end of a message does not touch its keys. A timer removes old ids, and the last-value keys of messages that are gone. */
#include "core/queue/lane/keys.h"

#include "base/log.h"
#include "base/mem.h"
#include "core/queue/lane/records.h"
#include "core/queue/lane/retired.h"

#define SWEEP_MS 2000U
/* A follower may get ids before it learns of the policy that asks for them, so a queue without a window keeps ids this long. */
#define POLICY_LAG_MS 30000U
/* The policy key cache-size replaces the default. Each checkpoint writes all ids, which is the reason for a maximum. */
#define IDS_DEFAULT UINT64_C(1000000)
#define IDS_MAX UINT64_C(20000000)

bool lane_has_message(const struct lane *lane, uint64_t position)
{
    const struct entry_page *page = entries_page(&lane->entries, position);
    bool is_live = page ? bits_has(&page->live, (uint32_t)(position % ENTRIES_PER_CHUNK))
                        : entries_at(&lane->entries, position) != NULL;

    return is_live && !lane_is_retired(lane, position);
}

static void count_memory(struct lane_keys *keys)
{
    uint64_t before = keys->bytes;

    keys->bytes = key_table_bytes(&keys->tables[LANE_KEY_ID]) +
                  key_table_bytes(&keys->tables[LANE_KEY_LAST_VALUE]);
    if (keys->bytes == before)
        return;
    keys->lane->host->store.returns_bytes += keys->bytes - before;
    gauge_note(keys->lane->entries.gauge, 0);
}

/* ---- forgetting ---- */

static void remove_expired_ids(struct lane *lane)
{
    uint64_t window_ms = lane->queue->settings.effective.deduplication_window_ms;
    struct lane_key *id;

    while ((id = lane_next_id(lane, 0)) &&
           lane_id_age_ms(lane, id) > (window_ms > 0 ? window_ms : POLICY_LAG_MS))
        key_table_remove(&lane->keys->tables[LANE_KEY_ID], id);
}

static void remove_unused_last_values(struct lane *lane)
{
    struct key_table *table = &lane->keys->tables[LANE_KEY_LAST_VALUE];

    for (struct lane_key *key = key_table_from(table, 0); key; key = key_table_after(table, key))
        if (!lane_has_message(lane, key->position))
            key_table_remove(table, key);
}

/* Returns the lane with the oldest id if the queue has more than `limit` ids, and otherwise NULL. */
static struct lane *find_excess_id(const struct queue *queue, uint64_t limit)
{
    int64_t oldest_ms = INT64_MAX;
    struct lane *oldest = NULL;
    uint64_t count = 0;
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        const struct lane_key *id = lane_next_id(lane, 0);

        if (!id)
            continue;
        count += lane->keys->tables[LANE_KEY_ID].count;
        if (id->order < oldest_ms) {
            oldest_ms = id->order;
            oldest = lane;
        }
    }
    return count > limit ? oldest : NULL;
}

static void limit_ids(struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;
    uint64_t limit = effective->cache_size > 0 ? MIN(effective->cache_size, IDS_MAX) : IDS_DEFAULT;
    bool is_early = false;
    struct lane *lane;

    while ((lane = find_excess_id(queue, limit))) {
        struct lane_key *id = lane_next_id(lane, 0);

        is_early |= lane_id_age_ms(lane, id) < effective->deduplication_window_ms;
        key_table_remove(&lane->keys->tables[LANE_KEY_ID], id);
    }
    if (is_early && queue->state == QUEUE_LIVE)
        log_warn_rarely("a queue forgets message ids before its deduplication window ends. Shorten "
                        "the window, or raise the policy key cache-size",
                        "queue='%.*s' vhost='%.*s' limit=%llu", STR_ARG(queue->name),
                        STR_ARG(queue->vhost), (unsigned long long)limit);
}

static void start_timer(struct lane_keys *keys)
{
    struct shard *shard = keys->lane->host->shard;

    timer_start(&shard->timers, &keys->timer, shard->now_ms + SWEEP_MS);
}

static void sweep(struct timer *timer)
{
    struct lane_keys *keys = CONTAINER_OF(timer, struct lane_keys, timer);
    struct lane *lane = keys->lane;

    remove_expired_ids(lane);
    limit_ids(lane->queue);
    if (keys->tables[LANE_KEY_LAST_VALUE].count > 2 * (lane->ready + lane->unacked - lane->retired))
        remove_unused_last_values(lane);
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++)
        key_table_shrink(&keys->tables[kind]);
    count_memory(keys);
    if (keys->bytes == 0)
        lane_free_keys(lane);
    else
        start_timer(keys);
}

void lane_cut_keys(struct lane *lane, uint64_t first, uint64_t end)
{
    for (uint32_t kind = 0; lane->keys && kind < LANE_KEY_KINDS; kind++)
        key_table_cut(&lane->keys->tables[kind], first, end);
}

void lane_forget_ids(struct lane *lane, uint64_t end)
{
    const struct lane_key *first = lane_next_id(lane, 0);

    if (!first || first->position >= end)
        return;
    key_table_cut(&lane->keys->tables[LANE_KEY_ID], 0, end);
    (void)lane_log_key(
        lane,
        &(struct lane_key){.position = end - 1, .kind = LANE_KEY_ID, .flags = LANE_KEY_PERSISTENT});
}

void queue_forget_ids(struct queue *queue)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        lane_forget_ids(lane, lane->entries.tail);
}

static bool was_transient(const struct lane_key *id)
{
    return !(id->flags & LANE_KEY_PERSISTENT) || (id->flags & LANE_KEY_CONVERTED);
}

void lane_forget_transient_ids(struct lane *lane, uint64_t end)
{
    for (struct lane_key *id = lane_next_id(lane, 0); id && id->position < end;
         id = key_table_after(&lane->keys->tables[LANE_KEY_ID], id))
        if (was_transient(id))
            key_table_remove(&lane->keys->tables[LANE_KEY_ID], id);
}

uint64_t lane_first_transient_id(const struct lane *lane)
{
    const struct lane_key *id = lane_next_id(lane, 0);

    while (id && !was_transient(id))
        id = key_table_after(&lane->keys->tables[LANE_KEY_ID], id);
    return id ? id->position : lane->entries.tail;
}

void lane_free_keys(struct lane *lane)
{
    struct lane_keys *keys = lane->keys;

    if (!keys)
        return;
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++)
        key_table_clear(&keys->tables[kind]);
    count_memory(keys);
    timer_stop(&lane->host->shard->timers, &keys->timer);
    mem_free(keys);
    lane->keys = NULL;
}

/* ---- adding ---- */

void lane_restore_key(struct lane *lane, const struct lane_key *key)
{
    struct key_table *table;

    if (!lane->keys) {
        lane->keys = mem_alloc_zero(sizeof *lane->keys);
        lane->keys->lane = lane;
        timer_init(&lane->keys->timer, sweep);
        start_timer(lane->keys);
    }
    table = &lane->keys->tables[key->kind];
    if (key->kind == LANE_KEY_ID)
        remove_expired_ids(lane);
    else if (table->used == table->capacity)
        remove_unused_last_values(lane);
    key_table_add(table, key);
    count_memory(lane->keys);
}

/* Followers know no transactions. If a restarted leader undid a message, they would drop it, too, but would keep its id, and
 * would lack the message that it has replaced. So a replica writes keys outside of transactions, and invariant 2 applies. */
lsn_t lane_log_key(struct lane *lane, const struct lane_key *key)
{
    const struct queue_identity identity = identity_of(lane);
    struct stage *stage = lane->host->stage;
    uint64_t transaction = stage->transaction;

    if (!(key->flags & LANE_KEY_PERSISTENT) || !lane_has_log(lane))
        return 0;
    if (lane->queue->copy)
        stage->transaction = 0;
    stage_lane_key(stage, &identity, key);
    stage->transaction = transaction;
    return stage_all(stage);
}

lsn_t lane_add_key(struct lane *lane, const struct lane_key *key)
{
    struct lane_key added = *key;

    if (classic_of(lane->queue)->is_converting && key->kind == LANE_KEY_ID &&
        !(key->flags & LANE_KEY_PERSISTENT))
        added.flags |= LANE_KEY_CONVERTED;
    if (classic_of(lane->queue)->stores_all)
        added.flags |= LANE_KEY_PERSISTENT;
    lane_restore_key(lane, &added);
    if (added.kind == LANE_KEY_ID)
        limit_ids(lane->queue);
    return lane_log_key(lane, &added);
}

/* ---- outdated values ---- */

void lane_outdate_value(struct lane *lane, uint64_t position)
{
    struct lane_key *key = lane_value_at(lane, position);

    if (!key || key->is_dead || (key->flags & LANE_KEY_OUTDATED))
        return;
    key->flags |= LANE_KEY_OUTDATED;
    (void)lane_log_key(lane, key);
    lane_tell_edit(lane, LANE_OUTDATED, position, 1, 0);
}

/* The mark of a delivery limit is stored before the last delivery, so only that of a rejection proves a death. */
bool value_is_outdated(const struct lane_key *key, const struct return_counts *returns)
{
    uint32_t mark;

    if (!(key->flags & LANE_KEY_OUTDATED) || key->is_dead)
        return false;
    mark = return_counts_get(returns, key->position);
    return mark <= RETURNS_MAX || !is_mark_of_rejected(mark);
}

bool lane_is_outdated(const struct lane *lane, uint64_t position)
{
    const struct lane_key *key = lane_value_at(lane, position);

    return key && value_is_outdated(key, lane->entries.returns) && lane_has_message(lane, position);
}

void lane_exclude_outdated(const struct lane *lane, uint64_t number, struct entry_bits *bits)
{
    for (uint32_t i = 0; lane->keys && i < ENTRIES_PER_CHUNK; i++)
        if (bits_has(bits, i) && lane_is_outdated(lane, number * ENTRIES_PER_CHUNK + i))
            bits_clear(bits, i);
}

static void log_keys_again(struct lane *lane, uint64_t position)
{
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++) {
        const struct lane_key *key = key_table_at(&lane->keys->tables[kind], position);

        if (key)
            (void)lane_log_key(lane, key);
    }
}

/* The successor's transaction may still lack its commit record, so this relies on invariant 2. A replicated queue
 * outdates a value only after the commit. */
void lane_secure_successor(struct lane *lane, uint64_t position)
{
    const struct lane_key *old = lane_value_at(lane, position);
    struct lane *other;

    for (uint32_t i = 0; !lane->queue->copy && (other = queue_lane(lane->queue, i)); i++) {
        const struct lane_key *key =
            other->keys ? key_table_find(&other->keys->tables[LANE_KEY_LAST_VALUE], old->word)
                        : NULL;

        if (key && !key->is_dead && !(key->flags & LANE_KEY_OUTDATED) &&
            lane_has_message(other, key->position))
            log_keys_again(other, key->position);
    }
}

void lane_set_values_dead(struct lane *lane, uint64_t first, uint64_t count, bool is_dead)
{
    for (uint64_t position = first; lane->keys && position < first + count; position++) {
        struct lane_key *key = lane_value_at(lane, position);

        if (key)
            key->is_dead = is_dead;
    }
}
