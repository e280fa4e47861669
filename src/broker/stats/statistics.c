/* SPDX-License-Identifier: Apache-2.0 */
/* What a row carries is as small as the object is quiet: a listing may have 100,000 of them. */
#include "broker/stats/statistics.h"

#include "base/mem.h"
#include "broker/stats/counting.h"
#include "broker/stats/listing.h"
#include "broker/stats/sampler.h"
#include "core/queue/model/queue.h"

/* The shards have taken their samples of a tick by then. */
#define SETTLED_S 1U
#define TICK_S (TICK_MS / 1000U)

/* ---- ranges ---- */

bool sample_range_set(struct sample_range *range, uint64_t age_s, uint64_t incr_s, uint64_t now_s)
{
    if (age_s == 0 || incr_s == 0 || age_s / incr_s >= SAMPLES_MAX || incr_s > UINT32_MAX ||
        age_s > now_s)
        return false;
    *range = (struct sample_range){
        .last_s = (now_s - SETTLED_S) / incr_s * incr_s,
        .step_s = (uint32_t)incr_s,
        .count = (uint32_t)(age_s / incr_s + 1),
    };
    return true;
}

static enum sample_group group_of(counter_set counter)
{
    if (COUNTER_LENGTHS & COUNTER_BIT(counter))
        return SAMPLES_OF_LENGTHS;
    if (counter < COUNTER_READY || counter >= COUNTER_DISK_READS)
        return SAMPLES_OF_MESSAGES;
    return counter <= COUNTER_SENT_BYTES ? SAMPLES_OF_DATA : SAMPLES_OF_NODE;
}

const struct sample_range *statistics_range(const struct sample_ranges *ranges, counter_set counter)
{
    return &ranges->of[group_of(counter)];
}

uint32_t statistics_count_samples(const struct sample_ranges *ranges, counter_set columns)
{
    uint32_t count = 0;

    COUNTERS_FOR_EACH (counter, columns)
        count += statistics_range(ranges, counter)->count;
    return count;
}

/* ---- readings ---- */

struct reading *reading_new(struct listing *listing, counter_set columns)
{
    uint32_t width = (uint32_t)__builtin_popcountll(columns);
    uint32_t samples = statistics_count_samples(&listing->ranges, columns);
    struct reading *reading;

    listing->sample_count += samples;
    if (listing->sample_count > LISTED_SAMPLES_MAX)
        samples = 0;
    reading = listing_reserve(listing,
                              sizeof *reading + (2 * (size_t)width + samples) * sizeof(uint64_t));
    static_assert(sizeof(double) == sizeof(uint64_t), "rates lie among the values");
    reading->columns = columns;
    reading->complete_s = 0;
    reading->values = (uint64_t *)(reading + 1);
    reading->rates = (double *)(reading->values + width);
    reading->samples = (uint64_t *)(reading->rates + width);
    return reading;
}

struct reading reading_slice(const struct reading *reading, const struct sample_ranges *ranges,
                             enum counter first, enum counter last)
{
    counter_set skipped = reading->columns & (COUNTER_BIT(first) - 1);
    struct reading slice = *reading;

    slice.columns &= (COUNTER_BIT(last) << 1) - COUNTER_BIT(first);
    slice.values += counter_place(reading->columns, first);
    slice.rates += counter_place(reading->columns, first);
    slice.samples += statistics_count_samples(ranges, skipped);
    return slice;
}

static void read_samples(struct reading *reading, const struct history *history,
                         const struct sample_ranges *ranges, int64_t stepped_s)
{
    uint64_t *out = reading->samples;

    COUNTERS_FOR_EACH (counter, reading->columns) {
        const struct sample_range *range = statistics_range(ranges, counter);
        bool is_known = history && (history->columns & COUNTER_BIT(counter));
        uint32_t place = is_known ? counter_place(history->columns, counter) : 0;
        /* Before its first sample a level is 0. A count stays at that sample, so that its rate is 0. */
        uint64_t first =
            is_known && (COUNTER_LEVELS & COUNTER_BIT(counter)) ? history_first_tick(history) : 0;
        for (uint32_t i = 0; i < range->count; i++) {
            int64_t date_s = (int64_t)(range->last_s - (uint64_t)i * range->step_s);
            uint64_t tick = (uint64_t)MAX(date_s - stepped_s, 0) / TICK_S;
            *out++ = is_known && tick >= first ? history_at(history, tick)[place] : 0;
        }
    }
}

static struct reading *read_object(struct listing *listing, const struct broker_shard *here,
                                   const struct history *history, const struct counters *now)
{
    counter_set columns = counters_in_use(now) | (history ? history->columns : 0);
    struct reading *reading;
    uint32_t i = 0;

    if (columns == 0 && !history)
        return NULL;
    reading = reading_new(listing, columns);
    COUNTERS_FOR_EACH (counter, columns) {
        reading->values[i] = now->values[counter];
        reading->rates[i++] = sampler_rate(sampler_of(here), history, counter);
    }
    reading->changed_s = history ? node_date_s(here->node, history_last_tick(history) * TICK_S) : 0;
    if (history && history_lacks_beginning(history))
        reading->complete_s = node_date_s(here->node, history_first_tick(history) * TICK_S);
    if (listing->sample_count <= LISTED_SAMPLES_MAX) /* else nobody gets to see them */
        read_samples(reading, history, &listing->ranges, node_stepped_s(here->node));
    return reading;
}

/* Queues and channels do not know their age, so their past begins with their first sample. */
static uint64_t first_sample_s(const struct broker_shard *here, const struct history *history)
{
    return history ? node_date_s(here->node, history_first_tick(history) * TICK_S) : clock_wall_s();
}

const struct reading *queue_reading(struct listing *listing, const struct queue *queue)
{
    const struct broker_shard *here = CONTAINER_OF(queue->host, struct broker_shard, queues);
    struct reading *reading;
    struct counters now;

    queue_read_counters(queue, &now);
    reading = read_object(listing, here, queue->history, &now);
    if (reading)
        reading->complete_s = first_sample_s(here, queue->has_taken_over ? NULL : queue->history);
    return reading;
}

const struct reading *session_reading(struct listing *listing, const struct session *session)
{
    struct reading *reading;
    struct counters now;

    session_read_counters(session, &now);
    reading = read_object(listing, session->broker, session->history, &now);
    if (reading)
        reading->complete_s = first_sample_s(session->broker, session->history);
    return reading;
}

const struct reading *pair_reading(struct listing *listing, const struct session *session,
                                   const struct pair_count *pair)
{
    struct counters now;

    pair_count_read(pair, &now);
    return read_object(listing, session->broker, pair->history, &now);
}

const struct reading *connection_reading(struct listing *listing,
                                         const struct connection *connection)
{
    struct reading *reading;
    struct counters now;

    connection_read_counters(connection, &now);
    reading = read_object(listing, broker_of(shard_current), connection->history, &now);
    if (reading)
        reading->complete_s =
            MAX(reading->complete_s, MIN(connection->connected_ms / 1000U, clock_wall_s()));
    return reading;
}

const struct reading *tally_reading(struct listing *listing, const struct broker_shard *here,
                                    const struct tally *tally)
{
    struct counters now;

    tally_read(tally, &now);
    return read_object(listing, here, tally->history, &now);
}

/* ---- one object over all shards ---- */

void statistics_init(struct statistics *statistics, const struct sample_ranges *ranges)
{
    *statistics = (struct statistics){0};
    if (ranges)
        statistics->ranges = *ranges;
    for (uint32_t i = 0; i < COUNTER_COUNT; i++) {
        statistics->first[i] = statistics->sample_count;
        statistics->sample_count += statistics_range(&statistics->ranges, i)->count;
    }
    statistics->samples = mem_alloc_zero((statistics->sample_count + 1) * sizeof(uint64_t));
}

void statistics_fini(struct statistics *statistics)
{
    mem_free(statistics->samples);
}

void statistics_clear(struct statistics *statistics)
{
    statistics->known = 0;
    statistics->changed_s = 0;
    statistics->complete_s = 0;
    memset(statistics->values, 0, sizeof statistics->values);
    memset(statistics->rates, 0, sizeof statistics->rates);
    memset(statistics->samples, 0, statistics->sample_count * sizeof(uint64_t));
}

void statistics_add_unused(struct statistics *statistics, const struct node *node, uint32_t made_s)
{
    statistics->changed_s = node_date_s(node, node_steady_ms(node, made_s * 1000ULL) / 1000U);
}

void statistics_add(struct statistics *statistics, const struct reading *reading)
{
    const uint64_t *samples;
    uint32_t i = 0;

    if (!reading)
        return;
    samples = reading->samples;
    statistics->known |= reading->columns;
    statistics->changed_s = MAX(statistics->changed_s, reading->changed_s);
    statistics->complete_s = MAX(statistics->complete_s, reading->complete_s);
    COUNTERS_FOR_EACH (counter, reading->columns) {
        uint32_t count = statistics_range(&statistics->ranges, counter)->count;
        uint64_t *to = statistics->samples + statistics->first[counter];
        statistics->values[counter] += reading->values[i];
        statistics->rates[counter] += reading->rates[i++];
        for (uint32_t k = 0; k < count; k++)
            to[k] += *samples++;
    }
}
