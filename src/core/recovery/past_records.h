/* SPDX-License-Identifier: Apache-2.0 */
/* Retired messages and deleted queues in checkpoints and in a replay. */
#ifndef TOKKI_CORE_RECOVERY_PAST_RECORDS_H
#define TOKKI_CORE_RECOVERY_PAST_RECORDS_H

#include "core/queue/lane/lane.h"
#include "core/recovery/recovery.h"

/* What a RETIRE record says. */
struct retired_run {
    struct recovered_queue *queue;
    uint64_t first;
    uint32_t count;
    uint32_t reason;
    uint32_t second;
};

void past_apply_run(const struct retired_run *run);
/* Read a PAST_STATE or a REMAINS record behind its incarnation. False: it is malformed. */
bool past_read_state(struct recovered_queue *queue, struct cursor *in);
bool past_read_remains(struct recovered_queue *queue, struct cursor *in);
/* After lane_restore_end. */
void past_restore(struct lane *lane, const struct recovered_queue *model);

/* Write the stamps of the chunks from that of `from` up to that of `next`; all further ones if that is the tail. */
void past_write_states(struct log_gather *gather, const struct lane *lane, uint64_t from,
                       uint64_t next);
void past_write_remains(struct log_gather *gather, const struct queue *queue);
/* Writes both for a replayed lane. */
void past_write_model(struct log_gather *gather, const struct recovered_queue *model);

#endif
