/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP library counts whole seconds, so times are rounded up. */
#include "admin/http/keep_alive.h"

#include "base/attr.h"

#define USUAL_MEMORY_BYTES 32768U
#define MEMORY_MAX_BYTES (UINT64_C(4) << 20)
/* This is a short header, with the library's record of it. */
#define HEADER_BYTES UINT64_C(128)

size_t keep_alive_memory_bytes(const struct keep_alive_rules *rules)
{
    uint64_t more = rules->head.headers * HEADER_BYTES + rules->head.line + rules->head.name +
                    rules->head.value;

    return MIN(USUAL_MEMORY_BYTES + 2 * more,
               MEMORY_MAX_BYTES); /* The library reads into one half. */
}

static uint64_t silence_ms(const struct keep_alive_rules *rules, bool has_request)
{
    uint32_t ms = rules->idle_ms != 0 ? rules->idle_ms : KEEP_ALIVE_IDLE_SECONDS * 1000U;

    if (!has_request && rules->request_ms != 0)
        ms = rules->request_ms;
    if (rules->inactivity_ms != 0)
        ms = MIN(ms, rules->inactivity_ms);
    return ms == KEEP_ALIVE_UNLIMITED ? UINT64_MAX : ms;
}

unsigned keep_alive_seconds(const struct keep_alive_rules *rules, bool has_request)
{
    uint64_t ms = silence_ms(rules, has_request);
    return ms == UINT64_MAX ? 0 : (unsigned)((ms + 999) / 1000);
}

uint64_t keep_alive_longest_ms(const struct keep_alive_rules *rules)
{
    uint64_t waiting_ms = silence_ms(rules, false);
    uint64_t serving_ms = silence_ms(rules, true);

    return MAX(waiting_ms, serving_ms);
}
