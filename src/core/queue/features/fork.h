/* SPDX-License-Identifier: Apache-2.0 */
/* A fork gets messages of another queue as references to their records in the log. */
#ifndef TOKKI_CORE_QUEUE_FORK_H
#define TOKKI_CORE_QUEUE_FORK_H

#include "core/queue/features/browse.h"
#include "core/record.h"

/* Where the log has a message. */
struct logged_message {
    struct record_page_entry entry; /* body 0: nowhere */
    uint64_t page;                  /* the page that said so; 0: its entry was in memory */
};

/* Of the message at `place`, if its entry is in memory. */
struct logged_message queue_logged_at(const struct queue *queue, struct queue_place place);

/* Append the message at `place` of `source` to `fork`, which is on the same shard, without reading it. It never expires.
 * Returns when that is durable. 0: it must be copied instead, because the fork has rules, the message is delayed
 * or has annotations, or `logged` is out of date.
 *
 * No checkpoint may be under way. It could see the fork before this and the source after the message has left, and free the
 * record (storage/FORMAT.md, invariant 8). */
lsn_t queue_share(struct queue *fork, const struct queue *source, struct queue_place place,
                  const struct logged_message *logged);

#endif
