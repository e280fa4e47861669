/* SPDX-License-Identifier: Apache-2.0 */
/* A message that cannot be read back from the disk is set aside, and the queue goes on with the
 * next one. */
#ifndef TOKKI_CORE_QUEUE_SET_ASIDE_H
#define TOKKI_CORE_QUEUE_SET_ASIDE_H

#include "core/queue/lane/lane.h"

/* Such a message counts as unacknowledged, though no consumer has it. So nobody gets it and it does
 * not expire, but it stays on the disk and in checkpoints. After the next start it is ready again,
 * and whole if the file was repaired meanwhile. A purge or the deletion of its queue removes it like any
 * other message, and a start with --recover drops it. lane->set_aside has the positions. */

/* Set aside those of `entries` in chunk `number` that are ready. `id` is the record that cannot be
 * read (SPILLED: in the spill), `rc` the reason. */
void lane_set_aside(struct lane *lane, uint64_t number, const struct entry_bits *entries,
                    uint64_t id, int rc);
/* Returns how many messages of the queue are set aside. */
uint64_t queue_count_set_aside(const struct queue *queue);

#endif
