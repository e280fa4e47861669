/* SPDX-License-Identifier: Apache-2.0 */
/* Ledger: which deliveries of a session are unacknowledged, and where each came from. */
#ifndef TOKKI_BROKER_LEDGER_H
#define TOKKI_BROKER_LEDGER_H

#include "core/queue/model/consumer.h"
#include "core/ref.h"

/* Tags [tag, tag + count) are positions [position, position + count) of one queue. */
struct ledger_run {
    uint64_t tag;
    uint64_t position;
    struct queue_ref queue;
    struct consumer_ref consumer; /* generation 0: got by basic.get */
    uint32_t count;
};

/* Says whether a queue still counts a delivery as its session's. Of several deliveries, the highest value counts. */
enum delivery_fate {
    DELIVERY_HELD,     /* This node knows of nothing that would make a settle fail. */
    DELIVERY_IN_DOUBT, /* A link or a new leader will soon tell. */
    DELIVERY_LOST,     /* The queue has taken the message back, so a settle would fail. */
};

#define LEDGER_BLOCK_TAGS 64U

/* Where deliveries come from. */
struct ledger_source {
    struct queue_ref queue;
    struct consumer_ref consumer;
    uint64_t position; /* those of its deliveries are counted from here */
};

/* The deliveries of a block one by one, when they do not follow each other in one queue: several
 * consumers share the session, or others share the queue. */
struct ledger_mix {
    uint32_t distance[LEDGER_BLOCK_TAGS]; /* position, from that of the source */
    uint8_t source[LEDGER_BLOCK_TAGS];    /* index into sources */
    uint32_t source_count;
    uint32_t source_capacity;
    struct ledger_source sources[];
};

/* 64 tags in a row. */
struct ledger_block {
    uint64_t number;             /* of the first tag, divided by 64 */
    uint64_t open;               /* bit i: the tag i is unacknowledged */
    struct ledger_source source; /* without `mix`: the tag i is its position + i */
    struct ledger_mix *mix;      /* heap, or NULL */
};

/* Blocks in tag order in a ring. A delivery costs a byte, and up to 6 in a block that is mixed by two
 * consumers. A tag is found by the number of its block, so clients may settle in any order.
 *
 * Blocks without an open tag leave at the front at once, behind it when the ring is full: each is moved
 * as often as one was added, on average.
 * Owner: the session. Thread: its shard. Freed by: ledger_fini. */
struct ledger {
    struct ledger_block *blocks;
    uint32_t first;
    uint32_t count;
    uint32_t capacity; /* power of two, or 0 */
    uint32_t left;     /* blocks before `first` that left, but are remembered */
    bool remembers;    /* what is taken out may be put back */
    uint64_t total;    /* unacknowledged deliveries */
};

/* Note a delivery; tags rise. */
void ledger_add(struct ledger *ledger, uint64_t tag, struct queue_ref queue,
                struct consumer_ref consumer, uint64_t position);

/* From now on the open `tag` stands for this other delivery. */
void ledger_redirect(struct ledger *ledger, uint64_t tag, const struct ledger_source *delivery);

/* Called with each run that is taken out. */
typedef void (*ledger_fn)(const struct ledger_run *run, void *context);

/* Take out `tag`, or with `multiple` everything up to it (0: all), lowest first. Returns the number
 * of deliveries; 0 means that the tag is unknown (or, with tag 0, that there were none). */
uint64_t ledger_take(struct ledger *ledger, uint64_t tag, bool multiple, ledger_fn fn,
                     void *context);

/* Take out those of the tags [tag, tag + count) that are there, lowest first. */
void ledger_take_range(struct ledger *ledger, uint64_t tag, uint32_t count, ledger_fn fn,
                       void *context);

/* What is taken out from now on may be put back by ledger_restore, until ledger_forget (transactions). */
void ledger_remember(struct ledger *ledger);
void ledger_restore(struct ledger *ledger, const struct ledger_run *run);
void ledger_forget(struct ledger *ledger);
/* Call `fn` at least once with the source of each delivery that may be put back. It may get other sources, too. */
void ledger_visit_remembered(const struct ledger *ledger,
                             void (*fn)(const struct ledger_source *source, void *context),
                             void *context);

/* The delivery with the lowest unacknowledged tag. There is one. */
struct ledger_run ledger_lowest(const struct ledger *ledger);
/* Move on from an unacknowledged delivery to the next. False: it is the last. */
bool ledger_next(const struct ledger *ledger, struct ledger_run *delivery);

/* Is this tag unacknowledged? */
bool ledger_has(const struct ledger *ledger, uint64_t tag);
/* The same, and fill `out` with its delivery. */
bool ledger_find(const struct ledger *ledger, uint64_t tag, struct ledger_run *out);

void ledger_fini(struct ledger *ledger);

#endif
