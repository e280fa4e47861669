/* SPDX-License-Identifier: Apache-2.0 */
/* The interface through which a replicated queue reaches the code that replicates it. */
#ifndef TOKKI_CORE_QUEUE_MODEL_COPY_EVENTS_H
#define TOKKI_CORE_QUEUE_MODEL_COPY_EVENTS_H

#include "core/queue/model/consumer_wait.h"
#include "core/queue/model/queue.h"

enum lane_edit_kind {
    LANE_DROPPED, /* they are gone, for whatever reason; `value` not 0: they are retired (past.h) */
    LANE_RETURNED,  /* they came back, each for the `value`th time */
    LANE_HELD,      /* they may not be delivered before `value` (shard clock) */
    LANE_ANNOTATED, /* one message has new annotations; a follower calls lane_set_annotations */
    LANE_OUTDATED,  /* one held last value was replaced; a follower calls lane_outdate_value */
};

/* What happened to the messages at the positions [first, end). */
struct lane_edit {
    enum lane_edit_kind kind;
    uint64_t first;
    uint64_t end;
    uint64_t value;
};

struct queue_copy_events {
    /* May the queue deliver, expire and give up messages now? After a no, queue_copy_resume follows some time. */
    bool (*serves)(struct queue *queue);
    void (*edited)(struct lane *lane, const struct lane_edit *edit);
    /* Is chunk `number` being read back for another copy? Then it stays in memory. */
    bool (*reads)(const struct lane *lane, uint64_t number);
    /* Returns the round that will commit what the leader changes now. */
    uint64_t (*next_round)(struct queue *queue);
    /* A chunk of the stream cannot be read. */
    void (*unreadable)(struct queue *stream);
    /* The lanes from number `first` on are new, and empty. */
    void (*lanes_added)(struct queue *queue, uint32_t first);
};

/* Owner: who replicates the queue; he embeds it. Thread: the queue's shard. */
struct queue_copy {
    const struct queue_copy_events *events;
    bool missed_timers; /* some came while the queue did not serve */
    bool missed_idle;   /* it was to be deleted meanwhile, as nobody used it */
    bool
        awaits_claims; /* it is a new leader, and consumers may still claim what they had (claim.h) */
    bool holds_dead_letters; /* it is about to hand over the lead (dead_hold) */
    bool has_taken_counts;   /* Another leader has set delivery counts since this replica led. */
    uint32_t last_seniority; /* the highest that a consumer has */
    struct consumer_wait wait;
};

/* May the queue act by itself? One that is not replicated may until it is deleted. */
static inline bool queue_serves(struct queue *queue)
{
    return queue->state == QUEUE_LIVE && (!queue->copy || queue->copy->events->serves(queue));
}

#endif
