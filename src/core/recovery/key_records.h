/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of lanes (core/queue/lane/keys.h) in checkpoints, during a replay, and after it. */
#ifndef TOKKI_CORE_RECOVERY_KEY_RECORDS_H
#define TOKKI_CORE_RECOVERY_KEY_RECORDS_H

#include "core/queue/lane/keys.h"
#include "core/recovery/recovery.h"

/* Writes the lane's keys from walk->keys on, for about `max_items`, and returns how much it has written. The walk stays in the
 * lane if keys are left. */
uint64_t keys_write_states(struct log_gather *gather, const struct lane *lane,
                           struct queue_walk *walk, uint64_t max_items);
/* Writes all keys of a replayed lane. */
void keys_write_model(struct log_gather *gather, const struct recovered_queue *model);
/* Reads the rest of a LANE_KEY_STATE record. Returns false if it is malformed. */
bool keys_read_state(struct recovered_queue *model, struct cursor *in);

/* Applies a LANE_KEY record. `uncommitted` collects the keys of its transaction, and is NULL outside of one. */
void keys_replay(struct recovered_queue *model, struct lane_key key, struct ring *uncommitted);
/* Applies a SPAN record, before the model's spans change. */
void keys_replay_span(struct recovered_queue *model, uint64_t first, uint64_t position);
/* The transaction that has collected these keys is committed, or undone. */
void keys_end_transaction(const struct ring *uncommitted, bool is_committed);
/* Returns whether a committed key keeps the message at `position`, although its transaction is undone. */
bool keys_keep_message(const struct recovered_queue *model, uint64_t position);

/* Gives the queue its keys, once its messages are restored. */
void keys_restore(struct queue *queue, const struct recovery *recovery, const struct log *log);

#endif
