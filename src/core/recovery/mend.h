/* SPDX-License-Identifier: Apache-2.0 */
/* What --recover makes of catalog records when those before them were lost. */
#ifndef TOKKI_CORE_RECOVERY_MEND_H
#define TOKKI_CORE_RECOVERY_MEND_H

#include "core/recovery/recovery.h"

/* recovery.c: the model of this incarnation, made when it is missing. */
struct recovered_queue *recovery_queue(struct recovery *recovery, uint64_t incarnation);
/* recovery.c: the incarnation of its queue, for people. */
unsigned long long recovery_number(const struct recovered_queue *lane);
/* recovery.c: ERR_CORRUPT, and why. */
__attribute__((format(printf, 2, 3))) int recovery_bad(struct recovery *recovery,
                                                       const char *format, ...);

struct queue_title {
    char text[560];
};

/* "queue 'q' in vhost '/'", or its number if the catalog does not have it. It walks the catalog. */
struct queue_title mend_name_queue(const struct recovery *recovery,
                                   const struct recovered_queue *lane);
struct queue;
/* The same for a queue that was made. The hidden queue of a delayed exchange goes by the exchange's name. */
struct queue_title mend_title_of(const struct queue *queue);
/* At most so many messages of the queue were in records that are missing between those that were replayed. */
uint64_t mend_count_lost(const struct recovery *recovery, uint64_t incarnation);

/* Note whose declaration or deletion was seen, also of a record that the checkpoint has already. */
void mend_note_queues(struct recovery *recovery, const struct catalog_command *command);
/* The catalog was given `command`, with this result. What it did not apply and can be is applied. ERR_CORRUPT:
 * something is lost, `reason` says what. */
MUST_CHECK int mend_catalog(struct recovery *recovery, const struct catalog_command *command,
                            const struct catalog_result *result);
/* Nobody has permissions here, since it is unknown whose messages the adopted queues have. */
#define ADOPTING_VHOST "recovered"

/* At the end: ERR_CORRUPT for a queue with messages and without a name, once for each. With `recovery->adopts` it is declared
 * in ADOPTING_VHOST, and so is such a stream. That needs `recovery->log`. */
MUST_CHECK int mend_check(struct recovery *recovery);

#endif
