/* SPDX-License-Identifier: Apache-2.0 */
/* A queue that has lost restored messages makes an interrupted `restore --queue` begin anew, under any later leader. */
#include "core/stream/restores.h"
#include "cluster/replica/replica_internal.h"

/* Receipts reach a member only with their sequences, so the receipt that ends a restore takes a sequence without a message. */
bool restores_end(struct queue *queue)
{
    bool had_restore = false;
    struct receipt end;
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        while (receipts_end_a_restore(&lane->receipts, &end)) {
            end.number = end.floor;
            end.first = lane_copy_end(lane);
            end.end = end.first + 1;
            lane_copy_note_receipt(lane, &end, true);
            had_restore = true;
        }
    return had_restore;
}

/* Rule 44. The next leader keeps every drop that any copy has, but cuts off a receipt that is not committed. */
void replica_prepare_purge(struct replica *replica)
{
    if (OBEYS(replica, RULE_PURGEWAIT) && restores_end(replica->queue))
        replica->leader->purge_round = leader_join_round(replica->leader);
}

/* A mirror that was not in sync has the receipts of messages that it never got. A damaged stream has the publishing ids of
 * entries that it has lost. Recovery itself drops the receipts of a damaged queue. */
void restores_end_after_loss(struct replica *replica, bool was_in_sync)
{
    struct queue *queue = replica->queue;

    if (!was_in_sync)
        (void)restores_end(queue);
    if (stream_of(queue) && copy_history_of(queue)->is_damaged) {
        stream_end_restores(stream_of(queue));
        stream_close_chunk(stream_of(queue)); /* the log gets it before the history's next round */
    }
}
