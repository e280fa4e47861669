/* SPDX-License-Identifier: Apache-2.0 */
/* Statistics: counters with their rates, and with samples when they are asked for, for threads that are no shard. */
#ifndef TOKKI_BROKER_STATISTICS_H
#define TOKKI_BROKER_STATISTICS_H

#include "broker/stats/tally.h"
#include "core/counters.h"

struct connection;
struct listing;
struct node;
struct pair_count;
struct queue;
struct session;

/* ---- which samples ---- */

/* Counters whose samples are asked for together: RabbitMQ's lengths_age and lengths_incr, msg_rates_..., data_rates_...,
 * node_stats_... */
enum sample_group {
    SAMPLES_OF_LENGTHS,
    SAMPLES_OF_MESSAGES,
    SAMPLES_OF_DATA,
    SAMPLES_OF_NODE,
    SAMPLE_GROUPS,
};

#define SAMPLES_MAX 501U
/* Of all objects in a listing: 64 MiB, as much as the histories themselves take. 100,000 busy queues with the longest
 * ranges would be 2 GB. */
#define LISTED_SAMPLES_MAX (8U << 20)

/* `count` samples at last_s, last_s - step_s, ...; 0: none. */
struct sample_range {
    uint64_t last_s; /* since 1970 */
    uint32_t step_s;
    uint32_t count;
};
struct sample_ranges {
    struct sample_range of[SAMPLE_GROUPS];
};

/* Back to `age_s` before now, one each `incr_s`. False: RabbitMQ refuses that (400, "Invalid range parameters: age
 * 10, incr 0"): one of them is 0, or there would be too many. */
MUST_CHECK bool sample_range_set(struct sample_range *range, uint64_t age_s, uint64_t incr_s,
                                 uint64_t now_s);

/* ---- on the shards: for the rows of a listing ---- */

/* The statistics of one object on one shard, as a row carries them. Owner: the listing. */
struct reading {
    counter_set columns; /* all others are 0 */
    uint64_t
        changed_s; /* since 1970: when something was counted last, to 5 s; 0: not sampled yet */
    uint64_t complete_s; /* since 1970: it has no samples of earlier times; or 0 */
    uint64_t *values;    /* now, one for each column, like those below */
    double *rates;       /* per second */
    uint64_t *samples;   /* for each column those of its group */
};

/* How many samples a reading with these columns has. */
uint32_t statistics_count_samples(const struct sample_ranges *ranges, counter_set columns);
/* All 0. It has no room for samples once the listing's `sample_count` is above LISTED_SAMPLES_MAX. */
struct reading *reading_new(struct listing *listing, counter_set columns);
/* Returns the columns from `first` to `last`. The result borrows the numbers of `reading`. */
struct reading reading_slice(const struct reading *reading, const struct sample_ranges *ranges,
                             enum counter first, enum counter last);

/* These return NULL for an object that never did anything. With the listing's `ranges` they take samples, too. */
const struct reading *queue_reading(struct listing *listing, const struct queue *queue);
const struct reading *session_reading(struct listing *listing, const struct session *session);
const struct reading *pair_reading(struct listing *listing, const struct session *session,
                                   const struct pair_count *pair);
const struct reading *connection_reading(struct listing *listing,
                                         const struct connection *connection);
const struct reading *tally_reading(struct listing *listing, const struct broker_shard *here,
                                    const struct tally *tally);

/* ---- behind the listing ---- */

/* One object, with what all shards say of it. Owner: who asks. Thread: his. Freed by: statistics_fini. */
struct statistics {
    struct sample_ranges ranges;
    counter_set known; /* of these something was ever counted */
    uint64_t changed_s;
    uint64_t complete_s; /* since 1970: earlier samples lack something, or all; 0: none does */
    uint64_t values[COUNTER_COUNT];
    double rates[COUNTER_COUNT];
    uint64_t *samples;             /* newest first */
    uint32_t first[COUNTER_COUNT]; /* where those of a counter begin */
    uint32_t sample_count;         /* of all counters */
};

/* `ranges` may be NULL: no samples. */
void statistics_init(struct statistics *statistics, const struct sample_ranges *ranges);
void statistics_fini(struct statistics *statistics);
/* Begin anew, for another object. */
void statistics_clear(struct statistics *statistics);
/* NULL is fine. */
void statistics_add(struct statistics *statistics, const struct reading *reading);

const struct sample_range *statistics_range(const struct sample_ranges *ranges,
                                            counter_set counter);

/* An object without a reading has been idle since it was made, at `made_s` by the shards' clock. */
void statistics_add_unused(struct statistics *statistics, const struct node *node, uint32_t made_s);

#endif
