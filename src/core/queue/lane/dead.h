/* SPDX-License-Identifier: Apache-2.0 */
/* Dead messages: a queue gives them up, and they go to its dead-letter exchange, if it has one. */
#ifndef TOKKI_CORE_QUEUE_DEAD_H
#define TOKKI_CORE_QUEUE_DEAD_H

#include "core/queue/lane/ready.h"
#include "core/queue/lane/records.h"

/* A queue gives a message up when a consumer rejects it, when it expires, when the queue is too long or when the
 * message came back too often. Without a dead-letter exchange it is gone at once. Else:
 *
 *     lane_give_up ---------> the entry stays, unacknowledged; its position is noted here
 *     dead_hand_over -------> host->events->dead_letter publishes a copy
 *     QUEUE_SETTLE_DEAD ----> the copy is safe: the entry goes
 *
 * So a crash in between loses nothing: after the start the message is ready again. It may then be
 * delivered, or die, a second time. With the strategy at-least-once it stays dead, also on other copies: its count of
 * returns says why it died. Nothing is published while the queue works: the target may be
 * this queue, or one that gives up a message of its own for it, and so on. */

/* Messages that wait to be handed over, in the order of their deaths. Their bytes may be on the disk. */
struct dead_run {
    uint64_t first; /* position, with the lane's number (position_with_lane) */
    uint32_t count;
    enum queue_death reason;
};

/* Owner: the queue. Thread: its shard. Freed by: dead_queue_free. */
struct dead_queue {
    struct queue *queue;
    struct list link; /* on host->dead, unless it waits for the disk or was put off */
    bool is_put_off;
    struct ring runs;  /* of struct dead_run */
    uint32_t requests; /* how often the first message was requested from the disk */
    uint64_t waiting;  /* messages in `runs` and `retries` */
    uint64_t
        paid; /* stats.published when they began to wait, and one more for each handed over since */
    struct list behind;     /* on host->dead_behind */
    uint64_t handed_over;   /* counts the messages that have left `runs` */
    struct ring retries;    /* of struct dead_run; the messages in `runs` do not wait for these */
    uint64_t retry_bytes;   /* of the messages in `retries` */
    struct list retry_link; /* on the list that dead_retry_later was given */
};

/* A queue that is flooded may give up messages faster than they are published once more. When so many wait of those that
 * came since the first of them, its vhost's publishers wait. The rest does not count: a million messages
 * that expire at once hold up nobody. */
#define DEAD_WAITING_MAX 32768U

static inline bool has_dead_letters(const struct lane *lane)
{
    return UNLIKELY(lane->queue->settings.effective.dead_letter_exchange.data != NULL);
}

/* Note dead messages, which are unacknowledged entries now. */
void lane_note_dead(struct lane *lane, uint64_t first, uint64_t count, enum queue_death reason);
/* Returns whether the message at `position` is among those that the queue has given up last. */
bool lane_has_just_died(const struct lane *lane, uint64_t position);

/* Tells the lane's observer and the queue's statistics of a death. */
static inline void lane_count_death(struct lane *lane, uint64_t position, enum queue_death reason)
{
    if (UNLIKELY(lane_observer_of(lane) != NULL))
        lane_observer_of(lane)->dies(lane, position, reason);
    lane->queue->stats.died[reason]++;
}

/* Give up a message in memory that is not counted as ready or unacknowledged any more. */
static inline void lane_give_up(struct lane *lane, struct gone_run *gone, uint64_t position,
                                struct message *message, enum queue_death reason)
{
    lane_count_death(lane, position, reason);
    if (has_dead_letters(lane)) {
        message->state = MESSAGE_UNACKED;
        lane_note_dead(lane, position, 1, reason);
        return;
    }
    note_gone(lane, gone, position, message);
    drop_entry(lane, position, message);
}

/* The same for `entries` of a page, which may be freed then. */
void lane_give_up_in_page(struct lane *lane, struct entry_page *page, uint64_t number,
                          const struct entry_bits *entries, struct gone_run *gone,
                          enum queue_death reason);

/* Returns a run of those that wait, the retries last, or NULL after the last one. */
const struct dead_run *dead_run_at(const struct queue *queue, uint32_t index);
/* The first message of all was dealt with. */
void dead_drop_first(struct dead_queue *dead);

/* Nobody takes this one now. All dead messages of its queue wait on the list `until`; dead_resume goes on with
 * them. */
void dead_put_off(struct queue *queue, uint64_t position, enum queue_death reason,
                  struct list *until);
/* The same after a message that was taken. */
void dead_pause(struct queue *queue, struct list *until);
/* A message that was handed over and not settled is to be handed over again. The other ones do not wait for it. */
void dead_hand_back(struct queue *queue, uint64_t position, enum queue_death reason);
void dead_resume(struct list *until);
/* Only the queue that has waited longest goes on. The list is not empty. */
void dead_resume_first(struct list *until);
/* This message has no target, but others may have one. It waits on the list `until`, and they go on. Returns false if so many
 * wait that the queue should pause, because each retry costs a routing and perhaps a read from the disk. */
bool dead_retry_later(struct queue *queue, uint64_t position, enum queue_death reason,
                      uint64_t bytes, struct list *until);
/* The messages that dead_retry_later has kept are handed over again, after the others. */
void dead_retry_now(struct queue *queue);
void dead_retry_all(struct list *until);
/* Returns whether the queue keeps dead letters that no target takes now. */
bool dead_letters_are_stuck(const struct queue *queue);
/* Returns whether the queue has dead letters that it is about to publish. */
bool dead_letters_are_ready(const struct queue *queue);

/* The leader of a replicated queue begins a handover. It publishes no more dead letters, and marks dead messages so that
 * its successor does. dead_release ends that. */
void dead_hold(struct queue *queue);
void dead_release(struct queue *queue);
/* A handover does not hold back the dead letters of such a queue, since the successor would deliver a refused message. */
static inline bool dead_letters_are_of_refusals(const struct queue *queue)
{
    return queue->settings.effective.overflow == OVERFLOW_REJECT_PUBLISH_DLX;
}
/* Returns whether a dead letter of the queue is published and not yet confirmed. */
bool dead_letters_are_in_flight(const struct queue *queue);

/* Something was read back from the disk for this queue. */
void dead_loaded(struct queue *queue);

/* Where in chunk `number` the dead messages begin that are handed over next: they stay in memory, or they would have to
 * be read again and again. ENTRIES_PER_CHUNK: nowhere. */
uint32_t dead_next_in(const struct lane *lane, uint64_t number);

/* NULL is fine. */
void dead_queue_free(struct queue *queue);

#endif
