/* SPDX-License-Identifier: Apache-2.0 */
/* The history of a copy: how far it has come, and how much of that is committed. It shows when a disk went back in time. */
#ifndef TOKKI_CORE_QUEUE_COPY_HISTORY_H
#define TOKKI_CORE_QUEUE_COPY_HISTORY_H

#include "core/queue/model/queue.h"

#define COPY_GAPS_MAX 8U

/* A place in the life of a replicated queue: a leader's epoch, and a round of that leader. A round covers all lanes, and settles
 * as well as messages. It stays meaningful when the messages are gone, which a span does not. {0} is before everything. */
struct round_id {
    uint32_t epoch;
    uint64_t round;
};

/* A leader began `next_epoch` with a copy that had reached `after`, and could not rule out that its disk had gone back. A commit
 * between the two is missing from the queue. */
struct history_gap {
    struct round_id after;
    uint32_t next_epoch;
    /* No other copy could show that the leader lacked nothing. So any round in the gap may have been committed, also one whose
     * commit no disk has heard of yet. */
    bool is_unwitnessed;
    /* For each lane, the sequence behind the last message that the leader had inherited. A missing lane counts as 0. */
    uint32_t lane_count;
    uint64_t *ends; /* heap */
};

/* Its records follow those of the messages in the log, so a disk never claims more than it has.
 * Owner: the queue. Thread: its shard. Freed by: queue_free. */
struct copy_history {
    struct round_id reached;   /* the copy has everything up to this round */
    struct round_id committed; /* the commit point, as far as the copy has heard of it */
    bool is_damaged;           /* --recover has dropped data, and the copy has had no round since */
    uint32_t gap_count;
    struct history_gap gaps[COPY_GAPS_MAX]; /* the oldest is first */
};

static inline bool round_is_before(struct round_id a, struct round_id b)
{
    return a.epoch != b.epoch ? a.epoch < b.epoch : a.round < b.round;
}

/* Add the end of the next lane. */
void history_gap_add_end(struct history_gap *gap, uint64_t end);

bool copy_history_exists(const struct queue *queue);
/* A queue that has none yet gets one that is all zero. */
const struct copy_history *copy_history_of(const struct queue *queue);
/* Does `committed` lie in one of the gaps? A commit of an epoch beyond the present `epoch` does if it is behind the beginning of a
 * gap: then the cluster's catalog went back, too. */
bool copy_history_lacks(const struct copy_history *history, struct round_id committed,
                        uint32_t epoch);
/* Another copy has come as far as `reached`. Returns the first sequence of `lane` from which that copy may have confirmed messages
 * that the queue lacks, or UINT64_MAX if it has none. Only unwitnessed gaps count. */
uint64_t copy_history_first_doubtful(const struct copy_history *history, struct round_id reached,
                                     uint32_t lane, uint32_t epoch);
/* Does `reached` lie in a gap whose leader had no history? That leader's copy may never have been whole, so a message that it
 * lacked before the gap's end need not be settled. */
bool copy_history_may_have_holes(const struct copy_history *history, struct round_id reached,
                                 uint32_t epoch);

/* Each change stages a record. The caller decides whether anybody waits for it. */

/* A queue that has no history gets one without a round. */
void copy_history_begin(struct queue *queue);
void copy_history_set_rounds(struct queue *queue, struct round_id reached,
                             struct round_id committed);
/* The history takes over `gap.ends`. A gap that is known is ignored. When there is no room, the two oldest become one. */
void copy_history_add_gap(struct queue *queue, struct history_gap gap);
void copy_history_forget(struct queue *queue);
/* Forgets the history, and sets `is_damaged`. */
void copy_history_note_damage(struct queue *queue);

/* ---- records ---- */

/* Add the history of `queue` to a checkpoint. */
void copy_history_gather(struct log_gather *gather, const struct queue *queue);
/* Apply a record of this kind, behind its incarnation. `*history` is allocated if it is NULL. False: it is malformed. */
bool copy_history_read(struct copy_history **history, enum record_kind kind, struct cursor *in);
/* After a start: `queue` gets a copy of `history`, which may be NULL. */
void copy_history_restore(struct queue *queue, const struct copy_history *history);
/* Free what copy_history_read has made. NULL is fine. */
void copy_history_free(struct copy_history *history);

#endif
