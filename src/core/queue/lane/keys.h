/* SPDX-License-Identifier: Apache-2.0 */
/* A lane keeps the ids and last-value keys of its messages, writes them to the message store, and forgets them in time. */
#ifndef TOKKI_CORE_QUEUE_LANE_KEYS_H
#define TOKKI_CORE_QUEUE_LANE_KEYS_H

#include "core/queue/index/key_table.h"
#include "core/queue/lane/lane.h"

/* Invariants:
 * 1. The record of a key follows that of its message in the same part of the log, so a crash keeps both or neither.
 * 2. A committed record of a key keeps its message, even if the message's own transaction is undone. The record that
 *    only adds LANE_KEY_OUTDATED comes later, and keeps nothing.
 * 3. In a replicated lane every key lies within a span. A cut removes the keys together with their positions.
 *
 * Owner: the lane. Thread: its shard. Freed by: its timer when it is empty, or lane_free_keys. */
struct lane_keys {
    struct lane *lane;
    struct key_table tables[LANE_KEY_KINDS];
    struct timer timer;
    uint64_t bytes; /* as counted for the memory alarm and for max-bytes */
};

/* Adds a key for the lane's newest position. Returns the number of its record, or 0 if it needs none. */
lsn_t lane_add_key(struct lane *lane, const struct lane_key *key);
/* Writes the record of a key that the lane has. The result is that of lane_add_key. */
lsn_t lane_log_key(struct lane *lane, const struct lane_key *key);
/* Adds a key without writing a record. */
void lane_restore_key(struct lane *lane, const struct lane_key *key);
/* Removes the keys at the positions [first, end). The caller's SPAN record does the same in a replay. */
void lane_cut_keys(struct lane *lane, uint64_t first, uint64_t end);
/* Forgets all ids, also in the message store, because their messages may be lost. */
void queue_forget_ids(struct queue *queue);
/* The same for the lane's ids before position `end`. */
void lane_forget_ids(struct lane *lane, uint64_t end);
/* Forgets only those that are or were transient, and writes no record. */
void lane_forget_transient_ids(struct lane *lane, uint64_t end);
/* Returns the position of the first id that is or was transient, or else the lane's tail. It may visit every id. */
uint64_t lane_first_transient_id(const struct lane *lane);
void lane_free_keys(struct lane *lane);

/* Returns the last-value key at `position`, or NULL. */
static inline struct lane_key *lane_value_at(const struct lane *lane, uint64_t position)
{
    return lane->keys ? key_table_at(&lane->keys->tables[LANE_KEY_LAST_VALUE], position) : NULL;
}

/* Sets LANE_KEY_OUTDATED for the value at `position`, also in the message store and on the replicas. */
void lane_outdate_value(struct lane *lane, uint64_t position);
/* Returns whether the message at `position` must be dropped instead of waiting again or being dead-lettered. */
bool lane_is_outdated(const struct lane *lane, uint64_t position);
/* The same for a key whose message exists. `returns` belongs to its lane, which may be that of a backup. */
bool value_is_outdated(const struct lane_key *key, const struct return_counts *returns);
/* Clears the outdated values in `bits`, which are entries of the chunk `number`. */
void lane_exclude_outdated(const struct lane *lane, uint64_t number, struct entry_bits *bits);
/* Call this before the outdated message at `position` is dropped, so that no crash takes its successor too. */
void lane_secure_successor(struct lane *lane, uint64_t position);
/* Sets lane_key.is_dead for the values at [first, first + count). */
void lane_set_values_dead(struct lane *lane, uint64_t first, uint64_t count, bool is_dead);

/* Returns the first id at or behind `position`, or NULL. */
static inline struct lane_key *lane_next_id(const struct lane *lane, uint64_t position)
{
    return lane->keys ? key_table_from(&lane->keys->tables[LANE_KEY_ID], position) : NULL;
}

static inline uint64_t lane_id_age_ms(const struct lane *lane, const struct lane_key *id)
{
    return lane->host->shard->now_ms - (uint64_t)id->order;
}

/* Returns whether the message at `position` is in the lane and not retired. */
bool lane_has_message(const struct lane *lane, uint64_t position);

#endif
