/* SPDX-License-Identifier: Apache-2.0 */
/* The two usual kinds of patience. */
#include "backup/objects/patience.h"

#include "base/clock.h"

static bool is_before(void *until_ms)
{
    return clock_mono_ms() < *(const uint64_t *)until_ms;
}

struct patience patience_until(uint64_t *until_ms)
{
    return (struct patience){is_before, until_ms};
}

static bool is_clear(void *must_stop)
{
    return !atomic_load((_Atomic bool *)must_stop);
}

struct patience patience_unless(_Atomic bool *must_stop)
{
    return (struct patience){is_clear, (void *)must_stop};
}
