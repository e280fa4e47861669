/* SPDX-License-Identifier: Apache-2.0 */
/* Stamps: which messages of a lane were retired in which second (past.h). */
#ifndef TOKKI_CORE_QUEUE_STAMPS_H
#define TOKKI_CORE_QUEUE_STAMPS_H

#include "base/ring.h"
#include "core/queue/index/page.h"

/* The numbers are part of the log's format and of the protocol between nodes. */
enum past_reason { PAST_PURGED, PAST_ACKED, PAST_REASONS };

/* Stamps are kept in a ring, sorted by chunk. That is nearly the order of time, so they come at its end and go at its front. */
struct stamp {
    uint64_t number;        /* of the chunk */
    struct entry_bits bits; /* none left: the stamp waits for stamps_compact */
    uint64_t bytes;         /* of these messages, about */
    uint32_t second;        /* wall clock */
    bool is_of_transaction;
    bool is_restored; /* `second` was read at the start */
};

static inline struct stamp *stamp_at(const struct ring *stamps, uint32_t i)
{
    return RING_AT(stamps, struct stamp, i);
}

/* The index of the first stamp of chunk `number` or of a later one. */
uint32_t stamps_find(const struct ring *stamps, uint64_t number);
void stamps_add(struct ring *stamps, const struct stamp *stamp);
/* The entries of chunk `number` that were stamped in the seconds [from_s, to_s]. */
struct entry_bits stamps_between(const struct ring *stamps, uint64_t number, uint32_t from_s,
                                 uint32_t to_s);
/* Returns the position after the last message that these stamps mark as purged or acknowledged, or 0 if there is none. */
uint64_t stamps_end(const struct ring *stamps);
/* Remove the empty ones among the first `count`. */
void stamps_compact(struct ring *stamps, uint32_t count);

#endif
