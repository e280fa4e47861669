/* SPDX-License-Identifier: Apache-2.0 */
/* Until when messages of a chunk are held back: 6 bytes for each, and one timer for all. */
#ifndef TOKKI_CORE_QUEUE_HOLDS_H
#define TOKKI_CORE_QUEUE_HOLDS_H

#include "core/queue/index/page.h"
#include "io/timer.h"

struct entries;
struct entry_store;

/* Milliseconds of the shard's clock, in 48 bits. */
struct held_time {
    uint32_t low;
    uint16_t high;
} __attribute__((packed));

static inline uint64_t held_time_ms(struct held_time time)
{
    return (uint64_t)time.high << 32 | time.low;
}

/* The same whether the chunk is in memory or a page, so nothing is read when the time has come.
 * Owner: the chunk, or its page. Thread: the queue's shard. Freed by: holds_free. */
struct holds {
    struct timer timer; /* for the first of them */
    struct entries *owner;
    uint64_t number; /* of the chunk */
    struct entry_bits held;
    struct entry_bits restored; /* of those, the ones whose times were read at the start */
    struct held_time *until;    /* heap: one for each bit of `held`, in their order */
    uint32_t capacity;
};

struct holds *holds_new(struct entry_store *store, struct entries *owner, uint64_t number);
/* Stops the timer. NULL is fine. */
void holds_free(struct holds *holds, struct entry_store *store);

/* Entry `i`, which is not held, is held until `until_ms`. Starts the timer. */
void holds_add(struct holds *holds, struct entry_store *store, uint32_t i, uint64_t until_ms);
/* Entries whose time has come at `now_ms`. */
struct entry_bits holds_due(const struct holds *holds, uint64_t now_ms);
/* These are not held any more. Starts the timer for the others. */
void holds_remove(struct holds *holds, const struct entry_store *store,
                  const struct entry_bits *entries);
/* The restored ones are due `by_ms` later, or earlier. */
void holds_move_restored(struct holds *holds, const struct entry_store *store, int64_t by_ms);
/* Until when the held entry `i` is held. */
uint64_t holds_until(const struct holds *holds, uint32_t i);

/* No message is held longer than this: it fits 48 bits, and the timers reach further. */
#define HOLD_MAX_MS (100ULL * 365 * 24 * 3600 * 1000)
/* Timers fire at multiples of this: messages that are due at about the same time cost one look. */
#define HOLD_STEP_MS 4U

#endif
