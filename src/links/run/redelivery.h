/* SPDX-License-Identifier: Apache-2.0 */
/* This keeps a stalled link from using up the delivery limit of its source queue.
 *
 * A stalled link loses its source at each consumer timeout, or every 30 s if its spool has no room (client_reader.h).
 * That counts a delivery for each prefetched message, so a link that simply consumed again would lose them all after 20
 * rounds. It does this instead:
 *
 *   - It reconnects, but does not consume until the destination takes messages. A link that holds no copy of a message
 *     (no probe, see mover.h) waits only from the second failure on, because an auto-delete queue needs its consumer.
 *   - If a queue that counts deliveries gets the same messages back again, the link fetches them one at a time, and
 *     restarts at the first new message. */
#ifndef TOKKI_LINKS_RUN_REDELIVERY_H
#define TOKKI_LINKS_RUN_REDELIVERY_H

#include "links/endpoint/end.h"

struct bridge;

/* This is what a shovel or federation link remembers of its stalls from one connection to the next.
 * Owner: the link's struct bridge. Thread: the link's shard. */
struct redelivery {
    bool
        reads_stream; /* The kind sets this. A stream has no delivery limit, and keeps no place for an absent reader. */
    bool
        was_stalled; /* A consumer was lost while it waited for the destination, and nothing has arrived since. */
    bool starts_idle;  /* The next source waits for the destination. */
    bool is_repeating; /* The queue has counted earlier deliveries of the last message. */
    bool fetches_singly;
    struct str queue;
    void (*consume)(struct bridge *bridge);
    uint32_t poll_ms;
    struct timer poll;
};

/* Returns how many earlier deliveries the parcel's queue has counted. */
uint64_t redelivery_count(const struct parcel *parcel);

/* Call this when the source has failed, before it is closed. */
void redelivery_note_failure(struct bridge *bridge);
/* Call this after a delivery was forwarded. It may stop the bridge. */
void redelivery_note_delivery(struct bridge *bridge, bool is_repeated);

/* Calls `consume` at once if the source is not idle, and otherwise when the destination has taken the probe and has room.
 * Meanwhile it watches `queue`. That name must stay valid as long as the bridge, and may be empty. */
void redelivery_await_destination(struct bridge *bridge, struct str queue,
                                  void (*consume)(struct bridge *bridge));
bool redelivery_is_waiting(const struct bridge *bridge);
/* Call this when the source is closed. */
void redelivery_end_wait(struct bridge *bridge);

#endif
