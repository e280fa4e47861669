/* SPDX-License-Identifier: Apache-2.0 */
/* When messages expire: one timer for each chunk, in memory or as a page. */
#ifndef TOKKI_CORE_QUEUE_EXPIRY_H
#define TOKKI_CORE_QUEUE_EXPIRY_H

#include "core/queue/index/entries.h"

/* Messages in a page expire without being read, since the page keeps their times: 4 bytes for each,
 * or one time for all when they are close together, as they are under load with the TTL of a queue.
 * A start does not read pages. Until a page is read, only the time of its first message is
 * known. */
enum page_expiry_kind {
    PAGE_EXPIRES_UNREAD,  /* the first one at `from_ms`; then the page must be read */
    PAGE_EXPIRES_AT_ONCE, /* all of them at `from_ms` */
    PAGE_EXPIRES_EACH,    /* entry i at from_ms + (after[i] << shift) */
};

/* after[i] of an entry that never expires. */
#define PAGE_EXPIRES_NEVER UINT32_MAX

/* Owner: its entry_page. Thread: the queue's shard. */
struct page_expiry {
    struct timer timer;
    struct entries *owner; /* of a struct queue */
    uint64_t number;       /* of the chunk */
    uint64_t from_ms;      /* shard clock */
    int64_t lag_ms; /* the wall clock has stepped by so much since the page's record was written */
    enum page_expiry_kind kind;
    bool wants_refresh; /* that record must be read back (features/clock_step.h) */
    uint8_t shift;
    uint32_t after[]; /* ENTRIES_PER_CHUNK of them; only PAGE_EXPIRES_EACH */
};

/* For the `live` entries of a page, which expire at `times` (shard clock; 0: never). NULL when none
 * expires. The timer is not started. */
struct page_expiry *page_expiry_new(struct entry_store *store, struct entries *owner,
                                    uint64_t number, const struct entry_bits *live,
                                    const uint64_t times[ENTRIES_PER_CHUNK]);
/* For a page that was not read. No entry expires before `from_ms`. */
struct page_expiry *page_expiry_unread(struct entry_store *store, struct entries *owner,
                                       uint64_t number, uint64_t from_ms);
/* Stops the timer. NULL is fine. */
void page_expiry_free(struct page_expiry *expiry, struct entry_store *store);
/* Which of `entries` have expired at `now_ms`? Not for PAGE_EXPIRES_UNREAD. */
struct entry_bits page_expiry_due(const struct page_expiry *expiry,
                                  const struct entry_bits *entries, uint64_t now_ms);
/* When does the first of `entries` expire? 0: never. Not for PAGE_EXPIRES_UNREAD. */
uint64_t page_expiry_next(const struct page_expiry *expiry, const struct entry_bits *entries);

/* Timers fire at multiples of this, so that messages which expire at about the same time cost one
 * look at the chunk. */
#define EXPIRY_STEP_MS 16U

/* Make sure that `timer` fires at `due_ms`, or up to a step later, if not before. */
void expiry_wake(const struct entry_store *store, struct timer *timer, uint64_t due_ms);

#endif
