/* SPDX-License-Identifier: Apache-2.0 */
/* Reading messages back takes a bounded amount of memory, however many queues do it. */
#ifndef TOKKI_CORE_QUEUE_LOAD_BUDGET_H
#define TOKKI_CORE_QUEUE_LOAD_BUDGET_H

#include "core/queue/paging/load.h"

/* While the requests under way fill the budget, further queues wait for an answer. While memory is short, a queue reads
 * only what it needs now, and a queue whose consumers are busy loses its read-ahead. Thread: the host's shard. */

#define LOAD_SHORT_BYTES (32U * 1024U)
#define LOAD_LARGE_BYTES (256U * 1024U)

static inline bool load_is_short(const struct queue_host *host)
{
    return host->load_budget.room_bytes == 0 || host->load_budget.pause != PAUSE_NONE;
}

/* Returns false if its vhost's pause could make the queue lose messages. The queue has a gauge. */
bool load_can_follow_vhost(const struct queue *queue);

/* Returns the pause of the queue's vhost, unless the queue must ignore it. */
static inline enum delivery_pause load_pause_of_vhost(const struct queue *queue)
{
    enum delivery_pause pause = gauge_pause(queue->gauge);

    return UNLIKELY(pause != PAUSE_NONE) && load_can_follow_vhost(queue) ? pause : PAUSE_NONE;
}

/* Returns true if a stored message or stream chunk of this size must not go to consumers now. */
static inline bool load_is_paused(const struct queue *queue, uint64_t bytes)
{
    enum delivery_pause of_vhost = load_pause_of_vhost(queue);
    enum delivery_pause pause = MAX(queue->host->load_budget.pause, of_vhost);

    return UNLIKELY(pause != PAUSE_NONE) && (pause == PAUSE_ALL || bytes > LOAD_LARGE_BYTES);
}

/* A queue requests messages until it has this many bytes. */
static inline uint64_t load_window_bytes(const struct queue_host *host)
{
    return load_is_short(host) ? LOAD_SHORT_BYTES : LOAD_AHEAD_BYTES;
}

bool load_may_read_ahead(const struct lane *lane);
/* True: the lane must request nothing now. Its queue is woken by the next answer that the host gets. */
MUST_CHECK bool load_must_wait(struct lane *lane, enum load_purpose purpose);
/* Returns true if a pause holds back a message of this size. The end of the pause then wakes the lane's queue. */
MUST_CHECK bool load_waits_for_pause(struct lane *lane, uint64_t bytes);
/* The pause of a vhost also holds back the messages in memory, because each of many queues can deliver a copy. This
 * works like load_waits_for_pause. `message` is NULL if its page is not in memory. */
MUST_CHECK bool load_waits_for_vhost(struct lane *lane, const struct message *message);
/* True: the lane's ready messages may all leave memory, and are read again only when a consumer can take them. */
bool load_give_up_read_ahead(struct lane *lane);

/* Lets all who wait for messages of the queue try again. */
void load_wake(struct queue *queue);
/* Call this before answers are taken, so that the waiting queues come before those that were just served. */
void load_line_up_waiting(struct queue_host *host);
/* Call this after answers were taken, and when the pause of a vhost has changed. */
void load_wake_waiting(struct queue_host *host);
/* Sets the pause for all queues of the host, and wakes the queues that may go on. */
void load_pause_deliveries(struct queue_host *host, enum delivery_pause pause);

#endif
