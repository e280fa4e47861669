/* SPDX-License-Identifier: Apache-2.0 */
/* Which shards are so busy that they should get no more connections. */
#ifndef TOKKI_IO_BUSY_H
#define TOKKI_IO_BUSY_H

#include <stdatomic.h>
#include <stdint.h>

/* A shard is busy when its thread has worked for three quarters of the last tenth of a second. That is CPU time without
 * spinning, so a shard that only waits for a core, or for its clients' next request, is not busy.
 *
 * All 0: not busy. Owner: the shard. Thread: its own, but any may read `until_ms`. */
struct busy_meter {
    uint64_t since_ns; /* when this measurement began ... */
    uint64_t cpu_ns;   /* ... and the thread's CPU time then */
    uint64_t spun_ns;  /* since then */
    _Atomic uint64_t
        until_ms; /* it runs out by itself, since a shard that sleeps measures nothing */
};

#define BUSY_PERIOD_NS 100000000U

/* A period or more has passed since `since_ns`. */
void busy_measure(struct busy_meter *meter, uint64_t now_ns, uint64_t cpu_ns);

/* Where a connection that is on shard `here`, and whose queue is on `wanted`, should go: to its queue, unless that shard is
 * busy and another one is not. `meters` are those of the `count` shards that serve clients. */
uint16_t busy_choose_shard(const struct busy_meter *const *meters, uint16_t count, uint16_t here,
                           uint16_t wanted, uint64_t now_ms, uint64_t connection_id);

#endif
