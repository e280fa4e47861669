/* SPDX-License-Identifier: Apache-2.0 */
/* A reading is [columns, changed_s, value and rate of each column ..., samples ...]. */
#include "admin/totals/sums_json.h"

#include "broker/state/peers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Every release has so many counters. Later ones are not sent while the cluster has an older node. */
#define COMMON_COUNTERS COUNTER_DISK_READS

void sums_path_write(enum tally_kind kind, const struct sample_ranges *ranges,
                     char path[SUMS_PATH_MAX])
{
    size_t len = (size_t)snprintf(path, SUMS_PATH_MAX, "/api/cluster/sums?of=%u,%u",
                                  (unsigned)COMMON_COUNTERS, (unsigned)kind);

    for (size_t i = 0; i < SAMPLE_GROUPS; i++)
        len += (size_t)snprintf(path + len, SUMS_PATH_MAX - len, ",%" PRIu64 ",%u,%u",
                                ranges->of[i].last_s, ranges->of[i].step_s, ranges->of[i].count);
}

static uint64_t next_number(const char **at)
{
    char *end;
    uint64_t number = strtoull(*at, &end, 10);

    *at = end + (*end == ',');
    return number;
}

bool sums_path_read(const struct request *request, enum tally_kind *kind,
                    struct sample_ranges *ranges)
{
    const char *at = request_argument(request, "of");

    if (!at || next_number(&at) != COMMON_COUNTERS)
        return false;
    *kind = (enum tally_kind)next_number(&at);
    for (size_t i = 0; i < SAMPLE_GROUPS; i++) {
        ranges->of[i].last_s = next_number(&at);
        ranges->of[i].step_s = (uint32_t)next_number(&at);
        ranges->of[i].count = (uint32_t)next_number(&at);
        if (ranges->of[i].count > SAMPLES_MAX)
            return false;
    }
    return *at == '\0';
}

json_t *reading_to_json(const struct reading *reading, const struct sample_ranges *ranges)
{
    json_t *json = json_pack("[I,I]", (json_int_t)reading->columns, (json_int_t)reading->changed_s);
    uint32_t samples = statistics_count_samples(ranges, reading->columns);

    for (int i = 0; i < __builtin_popcountll(reading->columns); i++) {
        json_array_append_new(json, json_integer((json_int_t)reading->values[i]));
        json_array_append_new(json, json_real(reading->rates[i]));
    }
    for (uint32_t i = 0; i < samples; i++)
        json_array_append_new(json, json_integer((json_int_t)reading->samples[i]));
    return json;
}

json_t *sum_to_json(const struct node *node, const struct reading *sum,
                    const struct sample_ranges *ranges)
{
    const struct reading common =
        reading_slice(sum, ranges, COUNTER_PUBLISH_IN, COMMON_COUNTERS - 1);

    return reading_to_json(peers_have_older(node, PEER_VERSION_0_12) ? &common : sum, ranges);
}

static uint64_t integer_at(const json_t *json, size_t i)
{
    return (uint64_t)json_integer_value(json_array_get(json, i));
}

const struct reading *reading_from_json(struct listing *listing, const json_t *json,
                                        uint64_t complete_s)
{
    counter_set columns = integer_at(json, 0);
    size_t width = (size_t)__builtin_popcountll(columns);
    uint32_t samples = statistics_count_samples(&listing->ranges, columns);
    struct reading *reading;
    size_t at = 1;

    if (columns >> (COUNTER_COUNT - 1) > 1 || json_array_size(json) != 2 + 2 * width + samples)
        return NULL;
    reading = reading_new(listing, columns);
    if (listing->sample_count > LISTED_SAMPLES_MAX)
        return NULL;
    reading->complete_s = complete_s;
    reading->changed_s = integer_at(json, at++);
    for (size_t i = 0; i < width; i++) {
        reading->values[i] = integer_at(json, at++);
        reading->rates[i] = json_number_value(json_array_get(json, at++));
    }
    for (uint32_t i = 0; i < samples; i++)
        reading->samples[i] = integer_at(json, at++);
    return reading;
}
