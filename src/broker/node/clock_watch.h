/* SPDX-License-Identifier: Apache-2.0 */
/* Notices when the wall clock steps, and corrects the times that depend on it. */
#ifndef TOKKI_BROKER_CLOCK_WATCH_H
#define TOKKI_BROKER_CLOCK_WATCH_H

#include "base/list.h"

#include <stdint.h>

struct broker_shard;

/* Shards measure time with the monotonic clock, records have dates, and the offset in each shard's stage converts between
 * them. That offset is wrong once somebody sets the clock or the machine was suspended. Each shard checks it before the
 * first work of a turn, so that whatever the turn stores has its true date. Earlier times follow one rule:
 *
 *     taken in this run     It keeps its distance from now, and so gets a new date. A checkpoint stores that date.
 *     read at the start     It keeps its date. The clock may have been wrong at the start, so its distance means nothing.
 *                           But no step shortens the life of an MQTT session, or of a message in a replica.
 *
 * Until that checkpoint is written, a restart finds the old dates, as RabbitMQ always does. Messages between nodes carry
 * the time that is left and no date, so a step concerns one node only. Statistics have a clock that never steps
 * (state/node.h). */

/* A layer above that has dates of its own. Owner: who embeds it. Thread: its shard's. */
struct clock_follower {
    struct list link;
    /* The shard's offset is already the new one. `step_ms` is positive when the clock went forward. */
    void (*stepped)(struct clock_follower *follower, int64_t step_ms);
};

void clock_watch_init(struct broker_shard *here);
/* A turn begins. */
void clock_watch_look(struct broker_shard *here);
void clock_watch_free(struct broker_shard *here);

/* Before the shards run. `follower` must live until they have ended. */
void clock_watch_follow(struct broker_shard *here, struct clock_follower *follower);

#endif
