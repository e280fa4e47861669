/* SPDX-License-Identifier: Apache-2.0 */
/* Browsing: a thread that is no shard reads the messages of a queue, which stays as it is. */
#ifndef TOKKI_BROKER_BROWSE_H
#define TOKKI_BROKER_BROWSE_H

#include "auth/login/identity.h"
#include "broker/state/node.h"
#include "core/message_copy.h"
#include "core/queue/features/browse.h"
#include "core/refusal.h"
#include "core/queue/features/fork.h"

/* Batch by batch, in the order of delivery:
 *
 *     browse_begin                       finds the queue, as the caller
 *     browse_next ... until is_over      the queue's shard copies what is in memory (browse.c), the thread itself reads
 *                                        from the disk what is not (browse_read.c)
 *     browse_end
 *
 * Messages that come or go meanwhile are there or not. */

#define BROWSE_BATCH ENTRIES_PER_CHUNK
/* A user who may bind to a topic exchange with this key can read all of its messages. */
#define BROWSE_ANY_TOPIC STR("#")
/* A batch ends when its messages take more. */
#define BROWSE_BYTES (4U << 20)
/* What users are told of ERR_CORRUPT. */
#define BROWSE_UNREADABLE                                                                          \
    "the next messages cannot be read from disk; the node's log names the file"

struct browsed_message {
    struct queue_place place;
    bool is_unacked;
    bool is_redelivered;
    bool is_stored;               /* It would survive a restart. */
    uint64_t due_ms;              /* queue_due_at */
    struct message_copy *copy;    /* NULL: it cannot be read */
    uint64_t body;                /* browse_read.c: the record with the body; 0: it is copied */
    uint32_t body_bytes;          /* about; of one that is not copied */
    struct logged_message logged; /* with `skips_logged`: instead of a copy */
};

static inline bool browsed_is_unreadable(const struct browsed_message *message)
{
    return !message->copy && message->logged.entry.body == 0;
}

/* Owner: who browses, on its stack. Freed by: browse_end. */
struct browsing {
    struct node *node;
    struct log *log; /* the node's; browse_read.c needs only these two */
    struct log *spill;
    struct queue_ref queue;
    struct queue_place next;  /* may be set to go on elsewhere */
    struct queue_scope scope; /* may be set before the first batch */
    uint64_t body_max;        /* bytes of each body that are copied */
    bool skips_logged;        /* messages that are in the log are not read */
    bool is_over;             /* nothing is behind the batch */
    /* Only what is there at the first batch: who puts messages into the same queue would never come to an end. */
    bool is_bounded;
    uint64_t *ends;                /* of its lanes then; heap, or NULL */
    struct browsed_message *batch; /* heap */
    uint32_t count;
};

/* As `by` (NULL: the broker itself). ERR_REFUSED: `refusal` says why. ERR_NOT_FOUND: there is no such vhost. */
MUST_CHECK int browse_begin(struct browsing *browsing, struct node *node, const struct identity *by,
                            struct str vhost, struct str queue, struct refusal *refusal);
/* The same for a caller who only looks at the messages, which works for a stream too. */
MUST_CHECK int browse_begin_looking(struct browsing *browsing, struct node *node,
                                    const struct identity *by, struct str vhost, struct str queue,
                                    struct refusal *refusal);
/* The same for the messages in an x-delayed-message exchange. The caller must be allowed to bind to all of its keys. */
MUST_CHECK int browse_begin_exchange(struct browsing *browsing, struct node *node,
                                     const struct identity *by, struct str vhost,
                                     struct str exchange, struct refusal *refusal);
/* The next batch, which may be empty. ERR_NOT_FOUND: the queue is gone. ERR_STOPPED, -ETIMEDOUT. */
MUST_CHECK int browse_next(struct browsing *browsing);
void browse_end(struct browsing *browsing);
/* Replaces the message's copy by one with these valid annotations. */
void browse_annotate(struct browsed_message *message, struct str annotations);

/* ---- browse_stream.c ---- */

/* browse_next for a stream. ERR_CORRUPT: the next chunk cannot be read. */
MUST_CHECK int browse_stream_next(struct browsing *browsing);

/* ---- browse_read.c ---- */

/* The page in which the shard has found messages. */
struct browsed_page {
    uint64_t id; /* 0: none */
    uint32_t lane;
    uint64_t first; /* position that the page begins with */
    struct entry_bits live;
    struct entry_bits unacked;
    struct entry_bits redelivered;
    uint64_t due_ms[ENTRIES_PER_CHUNK];
};

/* Fill the batch with the messages of `page`, from `from` on. */
void browse_read_page(struct browsing *browsing, const struct browsed_page *page, uint64_t from);
/* Read the bodies of the batch that are on the disk, as many as it may have; the rest is left out, and `next` goes back
 * to it. What is gone is left out, too. */
void browse_read_bodies(struct browsing *browsing);

#endif
