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
            .quorum = {.delivery_limit = 20, .has_priorities = true, .counts_releases = true},
            .message_max_bytes = 16ULL << 20,
            .initial_frame_max = 8192,
            .memory_tenths = 6,
        },
};

const struct compatibility *compatibility_of(enum compatibility_level level)
{
    return &levels[level];
}

enum compatibility_level compatibility_for_version(const char *version)
{
    enum compatibility_level level = COMPATIBILITY_LEVELS - 1;

    while (level > 0 && strtoul(levels[level].version, NULL, 10) > strtoul(version, NULL, 10))
        level--;
    return level;
}
