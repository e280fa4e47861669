/* SPDX-License-Identifier: Apache-2.0 */
/* Listings: what all shards hold, gathered into plain rows for a thread that is no shard. */
#ifndef TOKKI_BROKER_LISTING_H
#define TOKKI_BROKER_LISTING_H

#include "broker/session/session.h"
#include "broker/stats/statistics.h"
#include "core/queue/model/consumer.h"
#include "io/call.h"

struct listing;

/* What is listed, and how. A function that is set is called for every object of its kind, on the object's shard; it
 * reads the object and adds a row (listing_add), several, none, or sums up in the listing's `context`.
 *
 * A row may hold no pointer into a shard: strings are copied by listing_keep. (A queue has its own strings, so the
 * catalog's could not be had without a look-up; and rows that wait for a slow reader would hold up all that the catalog
 * frees.)
 *
 * Objects that are there from the beginning to the end are listed, once; of those that come or go meanwhile, some. A
 * connection that changes its shard just then (conn_move.c; once in its life) may be missing or be there twice. */
struct collector {
    size_t row_bytes; /* 0: no rows */
    void (*shard)(struct listing *listing, const struct broker_shard *broker);
    void (*connection)(struct listing *listing, struct connection *connection); /* may close it */
    void (*session)(struct listing *listing, const struct session *session);
    /* Gets the sessions through which other nodes use queues of this one; only with `session`. */
    void (*relay)(struct listing *listing, const struct session *session);
    void (*consumer)(struct listing *listing,
                     struct consumer *consumer); /* may look at what it consumed */
    void (*queue)(struct listing *listing, const struct queue *queue);
    void (*deleted_queue)(struct listing *listing,
                          const struct queue *queue); /* undo.h; only with `queue` */
    bool takes_followers; /* `queue` also gets copies that another node leads */
    void (*tally)(struct listing *listing, const struct broker_shard *broker,
                  const struct tally *tally); /* the shard's part of a sum */
    /* For a queue that takes long: called again and again behind `queue`, perhaps in later turns, as long as it returns
     * true. No other object is listed in between. May be NULL. */
    bool (*queue_goes_on)(struct listing *listing, const struct queue *queue);
};

/* A token that visits the shards one after the other, for a slice of each turn (call.h).
 * Owner: the shard where it is; at the end, who asked. Freed by: listing_free. */
struct listing {
    struct call call;
    const struct collector *collector;
    void *context; /* the caller's, heap or NULL; freed with the listing */
    void *rows;    /* `count` of collector->row_bytes */
    size_t count;
    size_t capacity;
    struct listing_text *text;
    struct sample_ranges ranges; /* samples that its readings have (statistics.h) */
    uint64_t sample_count;       /* of all readings */
    struct queue_ref only; /* with an incarnation: no other slot of a queue table is visited */

    /* Where the walk is, on the shard that is visited. */
    uint32_t kind;
    uint32_t slot;
    uint64_t unfinished;        /* incarnation of the queue in the slot before; 0: none */
    struct connection bookmark; /* in broker->connections, behind the last one that was listed */
};

/* List, and wait for the end. `*out` is NULL unless the result is 0. Takes `context`. Errors: -ETIMEDOUT, or
 * ERR_STOPPED: the node stops. Any thread that is no shard. */
MUST_CHECK int listing_collect(struct node *node, const struct collector *collector, void *context,
                               uint32_t timeout_ms, struct listing **out);
/* The same, with samples in the readings of its rows. Errors: also -E2BIG, these would be too many (statistics.h). */
MUST_CHECK int listing_collect_samples(struct node *node, const struct collector *collector,
                                       void *context, const struct sample_ranges *ranges,
                                       uint32_t timeout_ms, struct listing **out);
/* The same for a caller who wants one queue of this node, and knows its slot. With an `only` of all 0, all are visited. */
MUST_CHECK int listing_collect_queue(struct node *node, const struct collector *collector,
                                     void *context, const struct sample_ranges *ranges,
                                     struct queue_ref only, uint32_t timeout_ms,
                                     struct listing **out);
/* NULL is fine. */
void listing_free(struct listing *listing);

/* ---- for collectors ---- */

/* A new row, all 0; valid until the next. */
__attribute__((returns_nonnull)) void *listing_add(struct listing *listing);
/* Memory for a row to point to, all 0; it lives as long as the listing. */
__attribute__((returns_nonnull)) void *listing_reserve(struct listing *listing, size_t bytes);
/* A copy of `text` that lives as long as the listing. */
struct str listing_keep(struct listing *listing, struct str text);

#endif
