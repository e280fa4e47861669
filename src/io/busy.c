/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard measures itself, and the others read the verdict. */
#include "io/busy.h"

/* Twice a period, so that the verdict of a shard that stays busy has no gaps. */
#define VERDICT_MS (2U * BUSY_PERIOD_NS / 1000000U)

void busy_measure(struct busy_meter *meter, uint64_t now_ns, uint64_t cpu_ns)
{
    uint64_t used_ns = cpu_ns - meter->cpu_ns;
    bool is_busy = used_ns > meter->spun_ns + (now_ns - meter->since_ns) / 4 * 3;

    atomic_store_explicit(&meter->until_ms, is_busy ? now_ns / 1000000U + VERDICT_MS : 0,
                          memory_order_relaxed);
    meter->since_ns = now_ns;
    meter->cpu_ns = cpu_ns;
    meter->spun_ns = 0;
}

static bool is_busy(const struct busy_meter *meter, uint64_t now_ms)
{
    return atomic_load_explicit(&meter->until_ms, memory_order_relaxed) > now_ms;
}

/* The search begins at a place that depends on the connection, so that those who cannot stay spread out. */
uint16_t busy_choose_shard(const struct busy_meter *const *meters, uint16_t count, uint16_t here,
                           uint16_t wanted, uint64_t now_ms, uint64_t connection_id)
{
    if (!is_busy(meters[wanted], now_ms))
        return wanted;
    if (!is_busy(meters[here], now_ms))
        return here;
    for (uint16_t i = 0; i < count; i++) {
        uint16_t other = (uint16_t)((connection_id + i) % count);
        if (!is_busy(meters[other], now_ms))
            return other;
    }
    return wanted;
}
