/* SPDX-License-Identifier: Apache-2.0 */
/* The header x-death has only the second of each death's first time. AMQP 1.0 tells the first and the last time in
 * milliseconds, so a hidden header keeps them. */
#ifndef TOKKI_CORE_AMQP10_DEATH_TIMES_H
#define TOKKI_CORE_AMQP10_DEATH_TIMES_H

#include "core/content.h"

/* Older entries of x-death have only their seconds. */
#define DEATH_TIMES_MAX 64U
/* The hidden headers grow by at most so many bytes. */
#define DEATH_TIMES_BYTES (32U + DEATH_TIMES_MAX * sizeof(struct death_time))

struct death_time {
    uint64_t cause; /* the hash of the queue and the reason */
    uint64_t first_ms;
    uint64_t last_ms;
};

struct death_times {
    uint32_t count;
    struct death_time all[DEATH_TIMES_MAX];
};

/* Reads the hidden header. Without one, it reads the x-opt-deaths that a publisher has sent or a stream has stored. */
void death_times_read(const struct content_props *props, struct death_times *out);
/* Returns the times of this entry of x-death. */
struct death_time death_times_find(const struct death_times *times, struct str entry);
/* Writes the hidden headers of `props`, whose newest entry of x-death has just happened. */
void death_times_write(struct writer *w, const struct content_props *props, uint64_t now_ms);

#endif
