/* SPDX-License-Identifier: Apache-2.0 */
/* What was said and is not written yet. */
#ifndef TOKKI_BASE_LOGGER_QUEUE_H
#define TOKKI_BASE_LOGGER_QUEUE_H

#include "base/logger/entry.h"

/* Why a buffer and a thread: a write to a log can take seconds (a full disk, a hung mount, a terminal that somebody has
 * stopped), and a shard that waits for it serves nobody. So a shard only copies its text, under a mutex that is never
 * held longer than that. When a whole buffer waits, entries are dropped and counted: memory stays bounded, and the
 * log says how many are missing.
 *
 * There are two buffers. One is filled while the logger's thread writes what is in the other. */
#define LOG_QUEUE_BYTES (1024U * 1024U)
/* For audit records a buffer grows up to this size, so only an output that hangs can lose them. */
#define LOG_QUEUE_AUDIT_BYTES (32U * LOG_QUEUE_BYTES)

struct log_batch {
    char *bytes;
    size_t len;
    uint64_t lost; /* entries, before these */
};

/* From here to log_queue_close entries wait for log_queue_take. */
void log_queue_open(void);
/* The next take gives the rest and says that it was the last. */
void log_queue_close(void);
/* False: the queue is closed. Thread: any. */
bool log_queue_push(const struct log_entry *entry);

/* Wait for entries, for log_queue_wake or until `ms` have passed; 0: no limit. The batch before is done then, and its
 * bytes are used again. False: the queue is closed and empty. Thread: the logger's. */
bool log_queue_take(struct log_batch *batch, unsigned ms);
/* The entry that starts at `*at`, which moves behind it; false at the end. */
bool log_batch_next(const struct log_batch *batch, size_t *at, struct log_entry *entry);
void log_queue_wake(void);

#endif
