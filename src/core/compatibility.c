/* SPDX-License-Identifier: Apache-2.0 */
/* The table of compatibility levels. */
#include "core/compatibility.h"

#include <stdlib.h>

static const struct compatibility levels[COMPATIBILITY_LEVELS] = {
    [COMPATIBILITY_3_13] =
        {
            .name = COMPATIBILITY_NAME_3_13,
            .version = "3.13.7",
            .amqp10_version = "4.2.0",
            .has_amqp10_plugin = true,
            .keeps_client_deaths = true,
            .names_classic_type = false,
            .has_consumer_timeout = {[TIMED_AMQP091] = true, [TIMED_AMQP10] = true},
            .quorum = {.delivery_limit = UINT64_MAX},
            .message_max_bytes = 128ULL << 20,
            .initial_frame_max = 4096,
            .memory_tenths = 4,
        },
    [COMPATIBILITY_4_2] =
        {
            .name = COMPATIBILITY_NAME_4_2,
            .version = "4.2.5",
            .amqp10_version = "4.2.5",
            .keeps_client_deaths = false,
            .names_classic_type = true,
            .keeps_transient_exchanges = true,
            .modified_keeps_place = true,
            .isolates_replies = true,
            .has_consumer_timeout = {[TIMED_AMQP091] = true},
            .quorum = {.delivery_limit = 20,
                       .priorities = PRIORITIES_WEIGHTED,
                       .counts_releases = true,
                       .letters_tell_failures = true,
                       .shows_earlier_failures = true},
            .message_max_bytes = 16ULL << 20,
            .initial_frame_max = 8192,
            .memory_tenths = 6,
        },
    [COMPATIBILITY_4_3] =
        {
            .name = COMPATIBILITY_NAME_4_3,
            .stores_declarers = true,
            .version = "4.3.5",
            .amqp10_version = "4.3.5",
            .keeps_client_deaths = false,
            .names_classic_type = true,
            .keeps_transient_exchanges = true,
            .modified_keeps_place = true,
            .isolates_replies = true,
            .classic_counts_failures = true,
            .timeout_returns_messages = true,
            .has_consumer_timeout =
                {[TIMED_AMQP091] = true, [TIMED_AMQP10] = true, [TIMED_MQTT] = true},
            .quorum = {.delivery_limit = 20,
                       .priorities = PRIORITIES_STRICT,
                       .counts_releases = true,
                       .letters_tell_failures = true,
                       .limits_failures = true,
                       .purges_dead_letters = true},
            .message_max_bytes = 16ULL << 20,
            .initial_frame_max = 8192,
            .memory_tenths = 6,
        },
};

const struct compatibility *compatibility_of(enum compatibility_level level)
{
    return &levels[level];
}

/* Returns a number that sorts by the major and the minor version. */
static uint64_t series_of(const char *version)
{
    char *rest;
    uint64_t major = strtoul(version, &rest, 10);

    return major << 32 | (*rest == '.' ? (uint32_t)strtoul(rest + 1, NULL, 10) : 0);
}

enum compatibility_level compatibility_for_version(const char *version)
{
    enum compatibility_level level = COMPATIBILITY_3_13;

    while (level < COMPATIBILITY_LEVELS - 1 &&
           series_of(levels[level].version) < series_of(version))
        level++;
    return level;
}
