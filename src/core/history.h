/* SPDX-License-Identifier: Apache-2.0 */
/* History: what the counters of one object were over time, in samples 5 s apart. */
#ifndef TOKKI_CORE_HISTORY_H
#define TOKKI_CORE_HISTORY_H

#include "base/list.h"
#include "core/counters.h"

/* Time is counted in ticks of 5 s of a clock that never steps, so samples of all shards have the same times. A tick without a sample is
 * one in which nothing changed: an idle object costs nothing.
 *
 * Old samples are thinned out as RabbitMQ's are: one in 5 s for 10 minutes, one a minute for an hour, one in 10 minutes
 * for 8 hours, one in half an hour for a day. */
#define TICK_MS 5000U

/* How long the samples of an object are kept. */
enum history_reach {
    HISTORY_MINUTES, /* of a channel */
    HISTORY_HOUR,    /* of a queue, an exchange or a connection */
    HISTORY_DAY,     /* of a vhost or the node */
    HISTORY_REACHES,
};

/* Samples are kept one in `step` ticks up to the age of `reach` ticks. */
struct grain {
    uint32_t step;
    uint32_t reach;
};

#define RETENTION_GRAINS_MAX 8U

/* What the configuration wants kept in place of the usual samples. */
struct sample_retention {
    struct grain grains[RETENTION_GRAINS_MAX];
    uint32_t count;
};

/* Owner: the object. Thread: its shard. Freed by: history_free. */
struct history {
    struct history_store *store;
    struct list link; /* in the store; not when it has one sample only */
    enum history_reach reach;
    counter_set columns; /* counters that were ever above 0 */
    uint32_t count;
    uint32_t capacity;
    uint64_t *rows; /* `count` of: tick, a value for each column; the oldest first */
};

/* What all histories of a shard take together. Owner: the shard. Thread: its own. */
struct history_store {
    struct list histories[HISTORY_REACHES]; /* the one that is idle for longest first */
    struct sample_retention retention[HISTORY_REACHES];
    uint64_t bytes;
    uint64_t limit_bytes; /* above it none grows: each loses its oldest samples instead */
};

void history_store_init(struct history_store *store, uint64_t limit_bytes);
/* Histories of idle objects lose their samples but the last, one with each call. False: there is none that must. */
bool history_store_expire(struct history_store *store, uint64_t now);

/* A new history. It says that at `tick` the counters were `before`, or all 0. */
struct history *history_new(struct history_store *store, enum history_reach reach, uint64_t tick,
                            const struct counters *before);
/* NULL is fine. */
void history_free(struct history *history);
/* The object leaves its shard, and comes to another. NULL is fine. */
void history_leave(struct history *history);
void history_enter(struct history *history, struct history_store *store);

/* At `tick`, not before the last one, the counters are `now`. False: they have not changed. */
bool history_add(struct history *history, uint64_t tick, const struct counters *now);

/* The last sample; 0 without one. */
uint64_t history_last(const struct history *history, counter_set counter);
/* The tick of the last sample. */
uint64_t history_last_tick(const struct history *history);
/* What the columns were at `tick`: a value for each. */
const uint64_t *history_at(const struct history *history, uint64_t tick);
/* The tick of the first sample. */
uint64_t history_first_tick(const struct history *history);
/* Was anything counted before the first sample? Then older samples were dropped, and rates of that time are not known. */
bool history_lacks_beginning(const struct history *history);
/* A counter at `tick`; 0 when it was never above. */
uint64_t history_value(const struct history *history, counter_set counter, uint64_t tick);
/* How much a counter changed with the last sample. One that begins anew was 0 before. */
int64_t history_change(const struct history *history, counter_set counter);

#endif
