/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms may come in any order; the source gets one ack for all up to the first that is missing. */
#include "links/mover.h"

#include "base/mem.h"

/* A refused message comes again at once. Without a rest a full queue would keep both brokers busy. */
#define REST_FIRST_MS 1000U
#define REST_MAX_MS 30000U

enum transfer_state { TRANSFER_PENDING, TRANSFER_CONFIRMED, TRANSFER_REFUSED };

struct transfer {
    uint64_t tag; /* of the delivery */
    enum transfer_state state;
};

void mover_update_flow(struct mover *mover)
{
    mover->source->ops->pause(mover->source,
                              mover->destination->is_full || timer_is_running(&mover->rest));
}

static void on_rested(struct timer *timer)
{
    mover_update_flow(CONTAINER_OF(timer, struct mover, rest));
}

void mover_open(struct mover *mover, struct end *source, struct end *destination)
{
    mover->source = source;
    mover->destination = destination;
    timer_init(&mover->rest, on_rested);
}

void mover_close(struct mover *mover)
{
    timer_stop(&end_shard(mover->source)->timers, &mover->rest);
    end_close(mover->source);
    end_close(mover->destination);
    mem_free(mover->transfers.items);
    mover->transfers = (struct ring){0};
    mover->passed = 0;
    mover->pending = 0;
}

void mover_discard(struct mover *mover, uint64_t tag)
{
    if (mover->mode != ACK_NEVER)
        mover->source->ops->settle(mover->source, tag, false, QUEUE_SETTLE_ACK);
}

void mover_forward(struct mover *mover, const struct parcel *parcel, uint64_t tag)
{
    if (mover->mode == ACK_ON_CONFIRM) {
        *RING_PUSH(&mover->transfers, struct transfer) = (struct transfer){tag, TRANSFER_PENDING};
        mover->pending++;
    }
    mover->destination->ops->publish(mover->destination, parcel);
    if (mover->mode == ACK_ON_CONFIRM || mover->destination->is_closed)
        return;
    mover->forwarded++;
    mover_discard(mover, tag);
}

static void answer_transfer(struct mover *mover, struct transfer *transfer,
                            enum queue_settle_how how)
{
    if (transfer->state != TRANSFER_PENDING)
        return;
    mover->pending--;
    transfer->state = how == QUEUE_SETTLE_ACK ? TRANSFER_CONFIRMED : TRANSFER_REFUSED;
    if (how == QUEUE_SETTLE_ACK)
        mover->forwarded++;
    else /* now, before an ack for many could include it */
        mover->source->ops->settle(mover->source, transfer->tag, false, how);
}

static void acknowledge_confirmed(struct mover *mover)
{
    uint64_t tag = 0;

    while (mover->transfers.count > 0) {
        const struct transfer *first = RING_AT(&mover->transfers, struct transfer, 0);
        if (first->state == TRANSFER_PENDING)
            break;
        if (first->state == TRANSFER_CONFIRMED)
            tag = first->tag;
        ring_pop(&mover->transfers);
        mover->passed++;
    }
    if (tag != 0)
        mover->source->ops->settle(mover->source, tag, true, QUEUE_SETTLE_ACK);
}

void mover_confirmed(struct mover *mover, uint64_t number, bool multiple, enum queue_settle_how how)
{
    struct shard *shard = end_shard(mover->source);
    uint64_t count = number - mover->passed;

    if (number <= mover->passed)
        return;
    if (count > mover->transfers.count) {
        end_fail(mover->destination, "the server confirmed a message that was not published");
        return;
    }
    for (uint64_t i = multiple ? 0 : count - 1; i < count; i++)
        answer_transfer(mover, RING_AT(&mover->transfers, struct transfer, i), how);
    acknowledge_confirmed(mover);
    if (how == QUEUE_SETTLE_ACK)
        mover->rest_ms = 0;
    if (how == QUEUE_SETTLE_REQUEUE && !timer_is_running(&mover->rest)) {
        mover->rest_ms = mover->rest_ms == 0 ? REST_FIRST_MS : MIN(2 * mover->rest_ms, REST_MAX_MS);
        timer_start(&shard->timers, &mover->rest, shard->now_ms + mover->rest_ms);
        mover_update_flow(mover);
    }
}
