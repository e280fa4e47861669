/* SPDX-License-Identifier: Apache-2.0 */
/* A planned move flags no message as redelivered that was never delivered (rule 45).
 *
 * The mark runs ahead of deliveries, and passes over messages that wait for their time or their group. Only the leader knows
 * which these are, so it names them to its successor when it has stopped delivering. The successor keeps the notes in memory,
 * and uses them only if that handover makes it the leader. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"

/* The messages of further runs keep the flag. */
#define RUNS_MAX 16384U

void undelivered_send(struct feed *successor)
{
    struct replica *replica = successor->replica;
    const struct lane *lane;
    uint32_t runs = 0;

    if (stream_of(replica->queue) || !replica->host->events->has_consumer_claims(replica->host))
        return;
    feed_send(successor, (struct replica_note){.kind = NOTE_UNDELIVERED});
    for (uint16_t i = 0; (lane = queue_lane(replica->queue, i)); i++) {
        struct sequence_run run;
        uint64_t position = 0;

        for (; runs < RUNS_MAX && lane_copy_next_undelivered(lane, &position, &run); runs++)
            feed_send(successor,
                      (struct replica_note){
                          .kind = NOTE_UNDELIVERED, .lane = i, .first = run.first, .end = run.end});
    }
}

void undelivered_forget(struct replica *replica)
{
    mem_free(replica->following.undelivered.items);
    replica->following.undelivered = (struct ring){0};
}

void undelivered_receive(struct replica *replica, const struct replica_note *note)
{
    if (note->first >= note->end)
        undelivered_forget(replica);
    else if (replica->following.undelivered.count < RUNS_MAX)
        *RING_PUSH(&replica->following.undelivered, struct replica_note) = *note;
}

void undelivered_apply(struct replica *replica)
{
    const struct ring *notes = &replica->following.undelivered;

    for (uint32_t i = 0; replica->group.was_handed_over && i < notes->count; i++) {
        const struct replica_note *note = RING_AT(notes, struct replica_note, i);
        struct lane *lane = queue_lane(replica->queue, note->lane);

        lane_copy_unflag(lane, lane_copy_position(lane, note->first),
                         lane_copy_position(lane, note->end));
    }
    undelivered_forget(replica);
}
