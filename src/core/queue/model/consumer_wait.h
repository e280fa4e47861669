/* SPDX-License-Identifier: Apache-2.0 */
/* Replication makes consumers wait. That must cost no message which they would have taken in time without it.
 *
 *     |<------- the wait ------->|<----------------- the catch-up ----------------->|
 *     a free consumer waits      a slow commit ends,                                TTL and length limit
 *     for a commit               and leaves a backlog                               apply in full again
 *
 * During the wait, the time for expiry stands still. During the catch-up it runs behind by the length of the wait, and the
 * length limit does not apply. Most waits take milliseconds, and no catch-up follows them. */
#ifndef TOKKI_CORE_QUEUE_MODEL_CONSUMER_WAIT_H
#define TOKKI_CORE_QUEUE_MODEL_CONSUMER_WAIT_H

#include "base/attr.h"

#include <stdint.h>

/* A message is delivered at most so long after its deadline. */
#define EXPIRY_DELAY_MAX_MS 15000U
/* Only a wait of at least this length is followed by a catch-up. */
#define LONG_WAIT_MS 250U
/* While replication stops all deliveries, a reject-publish queue accepts messages beyond its limit for this long. A silent
 * replica is out of sync by then. This also caps the delay that a catch-up makes up for. */
#define PAUSE_PATIENCE_MS 5000U
/* Consumers get this multiple of a replication delay to clear its backlog. Twice the delay is enough for consumers that
 * normally run at up to two thirds of their capacity. */
#define CATCH_UP_FACTOR 2U

/* Owner: the queue_copy that embeds it. All zero means that no consumer waits or catches up. */
struct consumer_wait {
    /* Since then a consumer has had room, and only replication has kept messages from it. */
    uint64_t since_ms;
    uint64_t paused_ms; /* Since then the queue has not served at all during this wait. */
    uint64_t lost_ms;   /* This is the length of the wait that is being caught up on. */
    uint64_t until_ms;  /* The catch-up ends then; the leader sets this to 0 afterwards. */
    uint64_t next_ms;   /* No catch-up begins before then. */
    /* With reject-publish: the queue has refused a message, and none has fitted since. Its consumers are too slow, so
     * replication is no reason to take more. */
    bool is_full;
};

/* Records whether a consumer waits for replication, and whether all deliveries have stopped. Call it after each dispatch. */
static inline void consumer_wait_note(struct consumer_wait *wait, bool is_waiting, bool is_paused,
                                      uint64_t now_ms)
{
    if (!is_waiting)
        wait->since_ms = 0;
    else if (wait->since_ms == 0)
        wait->since_ms = now_ms;
    if (!is_waiting || !is_paused)
        wait->paused_ms = 0;
    else if (wait->paused_ms == 0)
        wait->paused_ms = now_ms;
}

/* A commit has ended after `took_ms`. Each catch-up is followed by a rest of its own length, because otherwise a disk that is
 * always slow would lift the length limit for good. */
static inline void consumer_wait_note_commit(struct consumer_wait *wait, uint64_t took_ms,
                                             uint64_t now_ms)
{
    uint64_t lost_ms = wait->since_ms == 0 ? 0 : MIN(took_ms, now_ms - wait->since_ms);
    uint64_t length_ms = CATCH_UP_FACTOR * MIN(lost_ms, (uint64_t)PAUSE_PATIENCE_MS);

    if (LIKELY(lost_ms < LONG_WAIT_MS) || now_ms < wait->next_ms)
        return;
    wait->lost_ms = lost_ms;
    wait->until_ms = now_ms + length_ms;
    wait->next_ms = wait->until_ms + length_ms;
}

/* Makes message TTLs follow the real clock again, until the next wait for replication begins. */
static inline void consumer_wait_drop_delay(struct consumer_wait *wait)
{
    wait->since_ms = 0;
    wait->lost_ms = 0;
}

static inline bool consumer_wait_is_catching_up(const struct consumer_wait *wait, uint64_t now_ms)
{
    return now_ms < wait->until_ms;
}

/* Returns true during the first PAUSE_PATIENCE_MS of a pause in which the queue delivers nothing because it waits for its
 * replicas, although a consumer has free prefetch. */
static inline bool consumer_wait_is_short_pause(const struct consumer_wait *wait, uint64_t now_ms)
{
    return wait->paused_ms != 0 && now_ms < wait->paused_ms + PAUSE_PATIENCE_MS;
}

/* Returns the clock reading that message TTLs are compared with: `now_ms` minus the time that consumers have lost to replication. */
static inline uint64_t consumer_wait_expiry_time(const struct consumer_wait *wait, uint64_t now_ms)
{
    uint64_t delay_ms = wait->since_ms == 0 ? 0 : now_ms - wait->since_ms + 1;

    if (consumer_wait_is_catching_up(wait, now_ms))
        delay_ms += wait->lost_ms;
    return now_ms - MIN(MIN(delay_ms, now_ms), (uint64_t)EXPIRY_DELAY_MAX_MS);
}

#endif
