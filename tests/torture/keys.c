/* SPDX-License-Identifier: Apache-2.0 */
/* Queues with a deduplication window or a last-value key: what a publish does to them, and which ids a start must find. */
#include "torture.h"

#include "core/queue/features/last_value.h"

/* No id expires within a history, whatever the clock does, so the model knows them exactly. */
#define WINDOW_MS (100ULL * 24 * 3600 * 1000)

/* A queue has its keys for the whole history, and its other rules may change. */
void keys_choose(const struct sim *sim, uint8_t name, struct queue_effective *rules)
{
    struct chance chance = {sim->seed * SIM_QUEUES + name};

    if (sim->has_rules && chance_hits(&chance, 1, 3))
        rules->deduplication_window_ms = WINDOW_MS;
    if (sim->has_rules && chance_hits(&chance, 1, 4))
        rules->last_value_header = STR("k");
    /* A refused message has no keys, and would be ready after a crash that comes before its dead letter. */
    if (effective_has_keys(rules) && rules->overflow == OVERFLOW_REJECT_PUBLISH_DLX)
        rules->overflow = OVERFLOW_REJECT_PUBLISH;
}

/* ---- publishing ---- */

static void note_id(struct sim *sim, const struct sim_queue *queue, uint64_t position,
                    enum event_kind kind)
{
    shard_note(sim, queue->queue->ref.shard,
               (struct event){.kind = kind,
                              .transaction = shard_of(sim, queue)->stage.transaction,
                              .incarnation = queue->queue->ref.incarnation,
                              .position = position,
                              .name = queue->name});
}

bool keys_need_stored(const struct sim_queue *queue, uint32_t number)
{
    if (classic_of(queue->queue)->stores_all)
        return true;
    if (!queue->queue->settings.durable ||
        queue->queue->settings.effective.last_value_header.len == 0)
        return false;
    for (size_t i = 0; i < queue->count; i++) {
        const struct live_message *old = &queue->messages[i];

        if ((old->is_kept || old->has_stored_key) && !old->is_retired &&
            body_key(old->number) == body_key(number))
            return true;
    }
    return false;
}

/* A publish may first expire an old value, which then is a dead letter and is not replaced. queue_observe checks that. */
static bool has_just_expired(const struct sim *sim, const struct sim_queue *queue,
                             const struct live_message *old)
{
    return !old->is_unacked && old->expires_ms != 0 && old->expires_ms <= sim->now_ms &&
           queue_state_at(queue->queue, old->position) == MESSAGE_UNACKED;
}

void keys_accepted(struct sim *sim, struct sim_queue *queue, const struct live_message *taken,
                   bool is_durable)
{
    const struct queue_effective *rules = &queue->queue->settings.effective;
    struct sim_shard *at = shard_of(sim, queue);

    if (!effective_has_keys(rules))
        return;
    at->began_in = at->stage.stream->last; /* All records of the publish are in one part. */
    if (rules->deduplication_window_ms > 0 && is_durable)
        note_id(sim, queue, taken->position, EVENT_ID);
    for (size_t i = 0; i < queue->count; i++) {
        struct live_message *old = &queue->messages[i];

        if (old->position == taken->position)
            continue;
        CHECK(sim,
              rules->deduplication_window_ms == 0 || !old->is_kept || old->may_lack_id ||
                  (classic_of(queue->queue)->is_converting && !old->has_stored_key) ||
                  body_id(old->number) != body_id(taken->number),
              "queue %u takes message %u, and has one with its id", queue->name, taken->number);
        if (rules->last_value_header.len == 0 || body_key(old->number) != body_key(taken->number) ||
            old->is_outdated || old->is_dead || old->is_retired ||
            has_just_expired(sim, queue, old))
            continue;
        old->is_outdated = old->is_unacked;
        old->must_go |= !old->is_unacked;
        if (old->is_outdated)
            shard_note_change(sim, queue, old, EVENT_OUTDATE);
        torture_counts.replaced++;
    }
}

bool keys_take(struct sim *sim, struct sim_queue *queue, const struct message *message,
               const struct live_message *live)
{
    const struct queue_effective *rules = &queue->queue->settings.effective;
    bool is_durable = (message->flags & MESSAGE_PERSISTENT) && queue->queue->settings.durable;
    struct original original = original_find(queue->queue, message);
    struct enqueue_result result;

    if (!original.is_found && !(rules->last_value_header.len > 0 && body_removes(live->number)))
        return false;
    result = queue_enqueue(queue->queue, message);
    CHECK(sim, !result.is_refused && (result.lsn != 0 || !original.is_stored),
          "queue %u confirms the duplicate %u too early", queue->name, live->number);
    if (original.is_stored)
        note_id(sim, queue, original.position, EVENT_DUPLICATE);
    if (!original.is_found)
        keys_accepted(sim, queue, live, is_durable || classic_of(queue->queue)->stores_all);
    torture_counts.duplicates += original.is_found;
    queue_observe(sim, queue);
    return true;
}

void keys_drop_outdated(struct sim *sim, struct sim_queue *queue, struct live_message *old)
{
    old->must_go = true;
    for (size_t i = 0; i < queue->count; i++) {
        const struct live_message *next = &queue->messages[i];

        if (body_key(next->number) == body_key(old->number) && !next->is_outdated &&
            !next->is_dead && !next->is_retired)
            shard_note_change(sim, queue, next, EVENT_SECURE);
    }
}

/* ---- after a start ---- */

void keys_recover(struct sim *sim)
{
    for (struct sim_queue *queue = sim->queues; queue < sim->queues + SIM_QUEUES; queue++) {
        bool has_outdated = false;

        for (size_t i = 0; i < queue->count; i++) {
            queue->messages[i].must_go = queue->messages[i].is_outdated;
            has_outdated |= queue->messages[i].is_outdated;
        }
        if (!has_outdated)
            continue;
        shard_current = shard_of(sim, queue)->shard;
        shard_make_room(sim, queue->queue->ref.shard);
        last_values_recover(queue->queue);
        queue_observe(sim, queue);
    }
}

uint64_t keys_digest(uint64_t position)
{
    return chance_next(&(struct chance){position});
}

uint64_t keys_digest_of_ids(const struct queue *queue)
{
    const struct lane *lane;
    uint64_t sum = 0;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        for (const struct lane_key *id = lane_next_id(lane, 0); id;
             id = lane_next_id(lane, id->position + 1))
            sum += keys_digest(position_with_lane(lane, id->position));
    return sum;
}
