/* SPDX-License-Identifier: Apache-2.0 */
/* Monotonic and wall-clock time in explicit units. */
#ifndef TOKKI_BASE_CLOCK_H
#define TOKKI_BASE_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t clock_read_ns(clockid_t id)
{
    struct timespec t;
    clock_gettime(id, &t);
    return (uint64_t)t.tv_sec * 1000000000U + (uint64_t)t.tv_nsec;
}

/* Monotonic, never 0. A vdso call, about 22 ns (physical-limits 1): shards read it once a turn. */
static inline uint64_t clock_mono_ns(void)
{
    return clock_read_ns(CLOCK_MONOTONIC);
}

static inline uint64_t clock_mono_ms(void)
{
    return clock_mono_ns() / 1000000U;
}

/* Since 1970, for timestamps that clients see. */
static inline uint64_t clock_wall_ms(void)
{
    return clock_read_ns(CLOCK_REALTIME) / 1000000U;
}

/* The wall clock minus the monotonic one. It is the same at each call until somebody sets the clock: between two ticks
 * the coarse clocks stand still, so their difference is exact. Where they have no ticks, it is within 0.1 ms. */
static inline int64_t clock_wall_offset_ms(void)
{
    uint64_t mono_ns;
    uint64_t wall_ns;

    do {
        mono_ns = clock_read_ns(CLOCK_MONOTONIC_COARSE);
        wall_ns = clock_read_ns(CLOCK_REALTIME_COARSE);
    } while (clock_read_ns(CLOCK_MONOTONIC_COARSE) - mono_ns > 100000U);
    return (int64_t)(wall_ns - mono_ns) / 1000000;
}

static inline uint64_t clock_wall_s(void)
{
    return clock_wall_ms() / 1000U;
}

#endif
