/* SPDX-License-Identifier: Apache-2.0 */
/* A checkpoint writes the keys after the lane's messages, in several turns. So a replay may meet keys that it has already. */
#include "core/recovery/key_records.h"

#include "base/log.h"
#include "core/recovery/queue_model.h"

#define KEYS_PER_RECORD 1024U
/* So many keys take as long to write as one item of a lane's state. */
#define KEYS_PER_ITEM 8U

struct uncommitted_key {
    struct key_table *table;
    uint64_t position;
    bool is_id;
    bool outdates;
};

/* ---- checkpoints ---- */

static bool is_needed(const struct lane *lane, const struct lane_key *key)
{
    return (key->flags & LANE_KEY_PERSISTENT) &&
           (key->kind == LANE_KEY_ID || lane_has_message(lane, key->position));
}

static void write_record(struct log_gather *gather, uint64_t incarnation, uint64_t wall_offset_ms,
                         const struct lane_key *const *keys, uint32_t count)
{
    const uint32_t bytes = 8 + count * LANE_KEY_BYTES;
    struct writer w = writer_of(log_gather_record(gather, RECORD_LANE_KEY_STATE,
                                                  record_versions[RECORD_LANE_KEY_STATE], bytes),
                                bytes);

    writer_u64(&w, incarnation);
    for (uint32_t i = 0; i < count; i++)
        lane_key_write(&w, keys[i], wall_offset_ms);
}

/* Writes at most one record, and advances the walk. Keys behind walk->end came later, and the log has them. */
static uint64_t write_some(struct log_gather *gather, const struct lane *lane,
                           struct lane_key_walk *walk)
{
    const struct key_table *table = &lane->keys->tables[walk->kind];
    const struct lane_key *key = key_table_from(table, walk->position);
    const struct lane_key *needed[KEYS_PER_RECORD];
    uint32_t visited = 0;
    uint32_t count = 0;

    for (; key && visited < KEYS_PER_RECORD; key = key_table_after(table, key), visited++)
        if (is_needed(lane, key))
            needed[count++] = key;
    if (count > 0)
        write_record(gather, lane->incarnation, lane->host->stage->wall_offset_ms, needed, count);
    if (key && key->position < walk->end) {
        walk->position = key->position;
    } else {
        walk->kind++;
        walk->position = 0;
    }
    return 1 + visited / KEYS_PER_ITEM;
}

uint64_t keys_write_states(struct log_gather *gather, const struct lane *lane,
                           struct queue_walk *walk, uint64_t max_items)
{
    uint64_t written = 0;

    if (walk->keys.end == 0)
        walk->keys.end = lane->entries.tail;
    while (lane->keys && walk->keys.kind < LANE_KEY_KINDS) {
        if (written > max_items) {
            walk->incarnation = lane->incarnation;
            return written;
        }
        written += write_some(gather, lane, &walk->keys);
    }
    walk->incarnation = 0;
    return written;
}

void keys_write_model(struct log_gather *gather, const struct recovered_queue *model)
{
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++) {
        const struct key_table *table = &model->lane_keys[kind];
        const struct lane_key *key = key_table_from(table, 0);

        while (key) {
            const struct lane_key *keys[KEYS_PER_RECORD];
            uint32_t count = 0;

            for (; key && count < KEYS_PER_RECORD; key = key_table_after(table, key))
                keys[count++] = key;
            write_record(gather, model->incarnation, 0, keys, count);
        }
    }
}

bool keys_read_state(struct recovered_queue *model, struct cursor *in)
{
    while (cursor_left(in) > 0) {
        const struct lane_key key = lane_key_read(in);

        if (in->failed || key.position >= QUEUE_POSITION_MAX)
            return false;
        model->named = MAX(model->named, key.position + 1);
        keys_replay(model, key, NULL);
    }
    return true;
}

/* ---- replay ---- */

/* A key that is missing before the table's last one was forgotten before the checkpoint reached it. */
void keys_replay(struct recovered_queue *model, struct lane_key key, struct ring *uncommitted)
{
    struct key_table *table = &model->lane_keys[key.kind];
    const struct lane_key *last = key_table_last(table);
    const bool outdates = key.flags & LANE_KEY_OUTDATED;
    struct lane_key *known;

    if (uncommitted)
        key.flags &= (uint8_t)~LANE_KEY_OUTDATED;
    key.is_uncommitted = uncommitted != NULL;
    if (key.word[0] == 0)
        key_table_cut(table, 0, key.position + 1);
    else if (!last || key.position > last->position)
        key_table_add(table, &key);
    else if ((known = key_table_at(table, key.position)) && outdates)
        known->flags |= key.flags & LANE_KEY_OUTDATED;
    else if (known)
        known->is_uncommitted &= key.is_uncommitted;
    if (uncommitted)
        *RING_PUSH(uncommitted, struct uncommitted_key) =
            (struct uncommitted_key){table, key.position, key.kind == LANE_KEY_ID, outdates};
}

void keys_replay_span(struct recovered_queue *model, uint64_t first, uint64_t position)
{
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++)
        key_table_cut(&model->lane_keys[kind], spans_position_of(&model->spans, first, position),
                      position);
}

/* A last-value key needs no undo, because it counts only while its message is there. */
void keys_end_transaction(const struct ring *uncommitted, bool is_committed)
{
    for (uint32_t i = 0; i < uncommitted->count; i++) {
        const struct uncommitted_key *one = RING_AT(uncommitted, struct uncommitted_key, i);
        struct lane_key *key = key_table_at(one->table, one->position);

        if (key && is_committed && one->outdates)
            key->flags |= LANE_KEY_OUTDATED;
        else if (key && is_committed)
            key->is_uncommitted = false;
        else if (key && key->is_uncommitted && one->is_id)
            key_table_remove(one->table, key);
    }
}

bool keys_keep_message(const struct recovered_queue *model, uint64_t position)
{
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++) {
        const struct lane_key *key = key_table_at(&model->lane_keys[kind], position);

        if (key && !key->is_uncommitted)
            return true;
    }
    return false;
}

/* ---- after the replay ---- */

/* An id with a date in the future counts from now on, because the clock has gone back. */
static void restore_table(struct lane *lane, const struct key_table *table)
{
    const uint64_t now_ms = lane->host->shard->now_ms;

    for (const struct lane_key *stored = key_table_from(table, 0); stored;
         stored = key_table_after(table, stored)) {
        struct lane_key key = *stored;

        if (key.kind == LANE_KEY_ID)
            key.order = MIN((int64_t)((uint64_t)key.order - lane->host->stage->wall_offset_ms),
                            (int64_t)now_ms);
        if (is_needed(lane, &key))
            lane_restore_key(lane, &key);
    }
}

/* After a loss an id may be left of a message that is gone, and its publisher must be able to send that message again. */
void keys_restore(struct queue *queue, const struct recovery *recovery, const struct log *log)
{
    const bool has_lost = log_recovers(log) && log_has_dropped(log);
    bool had_ids = false;
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        const struct recovered_queue *model = recovery_find(recovery, lane->incarnation);

        if (!model)
            continue;
        had_ids |= model->lane_keys[LANE_KEY_ID].count > 0;
        if (!has_lost)
            restore_table(lane, &model->lane_keys[LANE_KEY_ID]);
        restore_table(lane, &model->lane_keys[LANE_KEY_LAST_VALUE]);
    }
    if (has_lost && had_ids)
        log_warn("data was lost, so a queue has forgotten the ids of its deduplication window. "
                 "Expect duplicates if publishers repeat messages",
                 "vhost='%.*s' queue='%.*s'", STR_ARG(queue->vhost), STR_ARG(queue->name));
}
