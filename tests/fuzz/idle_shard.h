/* SPDX-License-Identifier: Apache-2.0 */
/* A shard without a broker, which runs on the thread of the fuzzer. */
#ifndef TOKKI_FUZZ_IDLE_SHARD_H
#define TOKKI_FUZZ_IDLE_SHARD_H

#include "base/bug.h"
#include "io/shard.h"

static inline void idle_hook(struct shard *shard)
{
    (void)shard;
}

static inline struct shard *idle_shard(void)
{
    static const struct shard_hooks hooks = {.awake = idle_hook,
                                             .owed = idle_hook,
                                             .conclude = idle_hook,
                                             .hand_over = idle_hook,
                                             .asleep = idle_hook};
    static struct shard_set *set;

    BUG_ON(!set && shard_set_new(1, 0, &hooks, &set) != 0, "no shard");
    return shard_current = set->shards[0];
}

#endif
