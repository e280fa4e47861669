/* SPDX-License-Identifier: Apache-2.0 */
/* A token bucket in one number: the time, in nanoseconds, at which it is full again. 0 is a full one. */
#ifndef TOKKI_BASE_BUCKET_H
#define TOKKI_BASE_BUCKET_H

#include "base/attr.h"
#include <stdint.h>

#define BUCKET_NS_PER_MS 1000000U
/* A token may be taken so much too early. Else each late timer would lower the rate. */
#define BUCKET_SLACK_NS (10ULL * BUCKET_NS_PER_MS)

struct bucket_rate {
    uint64_t interval_ns; /* between two tokens */
    uint64_t reserve_ns;  /* the bucket has a token from so long before it is full */
};

/* `count` tokens in a period, and `burst` at once after a rest. None of the three is 0. */
static inline struct bucket_rate bucket_rate_of(uint64_t count, uint64_t period_ms, uint64_t burst)
{
    uint64_t interval_ns = (period_ms * BUCKET_NS_PER_MS + count - 1) / count;
    return (struct bucket_rate){interval_ns, (burst - 1) * interval_ns + BUCKET_SLACK_NS};
}

/* From when on it has a token. */
static inline uint64_t bucket_due_ms(uint64_t full_ns, struct bucket_rate rate)
{
    return (full_ns - MIN(full_ns, rate.reserve_ns) + BUCKET_NS_PER_MS - 1) / BUCKET_NS_PER_MS;
}

/* Without enough tokens this makes a debt. */
static inline void bucket_take_many(uint64_t *full_ns, struct bucket_rate rate, uint64_t tokens,
                                    uint64_t now_ms)
{
    *full_ns = MAX(*full_ns, now_ms * BUCKET_NS_PER_MS) + tokens * rate.interval_ns;
}

static inline void bucket_take(uint64_t *full_ns, struct bucket_rate rate, uint64_t now_ms)
{
    bucket_take_many(full_ns, rate, 1, now_ms);
}

#endif
