/* SPDX-License-Identifier: Apache-2.0 */
/* The spill: a second log, without syncs, for waiting messages that need not survive a restart. */
#ifndef TOKKI_CORE_QUEUE_SPILL_H
#define TOKKI_CORE_QUEUE_SPILL_H

#include "core/queue/model/queue.h"

/* The queues of a broadcast share one record, although they page it out at different times. A sweep frees the records that
 * it does not name, so it also names that of a message which is still in memory. Otherwise each copy could make a sweep due,
 * and each sweep cause another copy. */

/* Returns the message's record in the spill, and writes it if there is none. `*span` is as in record.h. */
uint64_t spill_once(struct queue_host *host, struct message *message, uint32_t *span);
/* Returns true if the message has a record that the running sweep has not named yet. It should stay in memory until then,
 * because spill_once would write another. */
bool spill_awaits_sweep(const struct queue_host *host, const struct message *message);

/* Tell the spill's cleaner which of its bodies and pages the queues of `host` still need: `gather`
 * gets the parts that they are in, and records that name each of them (marks_of_spill reads those).
 * Looks at slots below `slots`, from `walk` on, and at about `max_items` pages in one call. Returns
 * false when there is more: call again with the same `walk`. Messages that are spilled between two
 * calls do no harm, since the cleaner does not touch what was written after the sweep began.
 * Thread: the host's shard. */
bool queue_host_gather_spilled(struct queue_host *host, struct queue_walk *walk, uint32_t slots,
                               struct log_gather *gather, uint64_t max_items);

#endif
