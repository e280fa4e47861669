/* SPDX-License-Identifier: Apache-2.0 */
/* Trends: where a queue and its consumers are heading, from samples that are there anyhow. */
#ifndef TOKKI_BROKER_TREND_H
#define TOKKI_BROKER_TREND_H

#include "broker/state/node.h"
#include "core/queue/model/obstacle.h"

struct session;

/* Times are seconds since 1970, to 5 s; 0: not known, or it is not so. */

struct queue_trend {
    bool is_stream; /* it is meant to grow, so it has no trend */
    bool is_paused; /* an operator has paused its deliveries */
    bool has_rate_limit;
    bool is_polled; /* queue_is_polled */

    /* Per second, over the last 10 s. */
    double arriving; /* messages */
    double finished; /* acknowledged, or taken without the need to */
    double rejected; /* without requeue */
    double redelivered;
    double growth; /* of all that it has; negative: it shrinks */

    bool keeps_up;        /* it was without ready messages at a sample in these 10 s */
    uint64_t oldest_s;    /* when the oldest message came */
    uint64_t abandoned_s; /* when the last consumer went */

    /* Only of one that grows and has consumers. */
    enum obstacle obstacle; /* what holds back most of its consumers */
    uint32_t busy_count;    /* consumers that may get messages */
};

/* Thread: the queue's shard, in a listing. */
void queue_trend_read(const struct queue *queue, struct queue_trend *out);
/* Returns whether the queue has no consumer, but clients have removed messages with basic.get in the last minute. */
bool queue_is_polled(const struct queue *queue);
/* Returns 0 for an empty queue and a stream. A message from before the node's start counts from that start. */
uint64_t queue_oldest_age_s(const struct queue *queue);
/* Returns whether more messages have arrived after the oldest one than the queue has now, so that newer ones have left
 * before it. The queue must have a history. */
bool queue_oldest_is_overtaken(const struct queue *queue);
/* Returns whether less than twice the time that the last message took to finish has passed since. That tells consumers
 * with long jobs from those that hang. The queue must have a history. */
bool queue_keeps_its_pace(const struct queue *queue);

/* What a consumer's queue knows of it. Thread: the queue's shard. */
struct consumer_trend {
    enum obstacle obstacle; /* OBSTACLE_NONE while nothing waits for it */
    uint32_t unacked;
    uint64_t held_since; /* all the time since then there was a message that it did not get */
};
void consumer_trend_read(const struct consumer *consumer, struct consumer_trend *out);

/* What its session knows. Thread: the session's shard. */
#define PACE_SPANS 3U
extern const uint32_t pace_seconds[PACE_SPANS]; /* 5 s, a minute, 10 minutes */
struct session_trend {
    enum obstacle obstacle;
    bool is_blocked;            /* an alarm stops its connection: acks are not read either */
    bool is_alone;              /* one consumer does all of the following */
    uint64_t acked[PACE_SPANS]; /* deliveries, in the last ... */
};
void session_trend_read(const struct session *session, struct session_trend *out);

#endif
