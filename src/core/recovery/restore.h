/* SPDX-License-Identifier: Apache-2.0 */
/* Restore: what recovery found of a queue becomes the entries of one at run time. */
#ifndef TOKKI_CORE_RECOVERY_RESTORE_H
#define TOKKI_CORE_RECOVERY_RESTORE_H

#include "core/queue/model/queue.h"
#include "core/recovery/recovery.h"

/* Give `queue`, which is new and empty, the messages that recovery found. Their bytes stay in the log until they are needed, so
 * a start takes as long as the checkpoint and the replay, whatever the queues hold. When the log recovers
 * from damage (log_recovers) every body is looked at, what cannot be read is left out and reported.
 * Before log_start. Errors as log_read. */
MUST_CHECK int restore_queue(struct queue *queue, const struct recovery *recovery, struct log *log,
                             struct log_error *error);

/* After a crash, once it is known whether the queue is replicated. No delivery of a queue without replicas waits for the
 * disk, so any of its ready messages may have been delivered, and all get the redelivered flag. Replicas know better: they
 * deliver only below a mark that is durable. */
void restore_flag_deliveries(struct queue *queue, const struct log *log);

#endif
