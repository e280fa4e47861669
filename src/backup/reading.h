/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of stored queues, read by the code that a node uses, with all their checksums. */
#ifndef TOKKI_BACKUP_READING_H
#define TOKKI_BACKUP_READING_H

#include "backup/contents.h"
#include "core/message_copy.h"

/* So many messages go to a running node in one request. */
#define RESTORE_BATCH_MAX 128U

/* With contents->skips_damage the walks leave out what is damaged, instead of failing. */

/* A result other than 0 ends the walk, and is its result. What they get is borrowed. */
typedef int reading_entry_fn(void *context, uint64_t position,
                             const struct record_page_entry *entry);
/* `due_ms`, by the wall clock: when a delayed exchange lets it go; 0 in other queues. */
typedef int reading_message_fn(void *context, const struct message_copy *message, uint64_t due_ms);
typedef int reading_chunk_fn(void *context, const uint8_t *chunk);

/* All entries of a lane in their order, retired ones too. It reads pages, and no bodies. ERR_CORRUPT: a page is
 * damaged. */
MUST_CHECK int read_entries(struct contents *contents, const struct recovered_queue *lane,
                            reading_entry_fn *each, void *context, struct backup_failure *failure);

/* The messages of a queue that is no stream, in the order of each lane. `each` may be NULL. ERR_CORRUPT: one is damaged. */
MUST_CHECK int read_messages(struct contents *contents, const struct stored_queue *queue,
                             reading_message_fn *each, void *context,
                             struct backup_failure *failure);

/* The chunks of a stream, likewise. */
MUST_CHECK int read_chunks(struct contents *contents, const struct stored_queue *queue,
                           reading_chunk_fn *each, void *context, struct backup_failure *failure);

/* Reads all of either, only to find damage. ERR_CORRUPT: `failure` names the queue, and says how many messages are lost. */
MUST_CHECK int read_queue(struct contents *contents, const struct stored_queue *queue,
                          struct backup_failure *failure);

#endif
