/* SPDX-License-Identifier: Apache-2.0 */
/* A small file that says how far the log has come, so that the loss of the log's end does not look like a crash.
 *
 * All batches before the one that it names are durable, so it may be behind, and is never ahead. It is overwritten in place and not
 * synced: that costs the writer microseconds, and the kernel writes it within half a minute. A file that is missing or torn says
 * nothing. */
#ifndef TOKKI_STORAGE_LOG_NEWEST_BATCH_H
#define TOKKI_STORAGE_LOG_NEWEST_BATCH_H

#include "storage/log/log_internal.h"

/* Fills log->newest_batch.sequence. All batches before that one must be there. */
void newest_batch_read(struct log *log);
/* After the replay. A log that has lost its end begins the file anew, and this fails if it cannot. Otherwise the log does
 * without a file that it cannot open. */
MUST_CHECK int newest_batch_open(struct log *log);
/* A batch has become durable. Thread: the writer's. */
void newest_batch_note(struct log *log);

#endif
