/* SPDX-License-Identifier: Apache-2.0 */
/* The queue is counted only while nothing is on its way there, so only other publishers can take the room. */
#include "links/run/destination_room.h"

#include "core/table.h"

uint64_t destination_room_limit(const struct queue_effective *local, struct str remote,
                                bool is_source_local)
{
    if (is_source_local)
        return table_number(remote, STR("dead-letters-above"));
    if (local->overflow != OVERFLOW_REJECT_PUBLISH_DLX || local->max_length == QUEUE_NO_LIMIT)
        return 0;
    return local->max_length;
}

/* A probe (mover.h) must pass, since nothing counts the queue before the bridge runs. */
void destination_room_reset(struct mover *mover)
{
    mover->awaits_credit = false;
    mover->needs_credit &= mover->has_source;
    mover->credit = 0;
}

bool destination_room_begin_count(struct mover *mover)
{
    if (!mover_lacks_credit(mover) || mover->awaits_credit || mover->unsent == 0 ||
        mover_in_flight(mover) > 0)
        return false;
    mover->awaits_credit = true;
    return true;
}

void destination_room_counted(struct mover *mover, uint64_t limit, uint64_t length)
{
    mover->awaits_credit = false;
    mover->needs_credit &= limit > 0;
    mover->credit = limit - MIN(length, limit);
    mover_update_flow(mover);
}
