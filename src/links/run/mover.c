/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms may come in any order. Retries go oldest first, and new messages wait behind them. */
#include "links/run/mover.h"

#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/state/memory_use.h"

/* Without a rest a full queue would keep both brokers busy. */
#define REST_FIRST_MS 100U
#define REST_MAX_MS 10000U
/* Of copies. It limits a link with a round trip of 100 ms to 160 MB/s. */
#define PENDING_BYTES_MAX (16U * 1024U * 1024U)
/* This limit holds above half of the memory watermark, because the copies of many links add up and cannot be paged out. */
#define PENDING_BYTES_SCARCE (1024U * 1024U)
#define ANSWERED UINT64_MAX
/* A failover of the destination may cause a refusal or two. */
#define REFUSALS_OF_NOTE 3U

struct transfer {
    uint64_t tag;        /* of the delivery */
    struct parcel *copy; /* heap; NULL: it is settled */
    bool is_sent;
    bool is_returned;
    uint8_t refusals; /* at most REFUSALS_OF_NOTE */
};

static struct transfer *transfer_at(const struct mover *mover, uint64_t number)
{
    return RING_AT(&mover->transfers, struct transfer, number - mover->finished);
}

/* ---- copies ---- */

static size_t copy_bytes(const struct parcel *parcel)
{
    return sizeof *parcel + draft_bytes(&parcel->message) + parcel->queue.len +
           parcel->witnesses.len;
}

/* Returns its number. */
static uint64_t add_transfer(struct mover *mover, const struct parcel *parcel, uint64_t tag)
{
    struct parcel *copy = mem_alloc(copy_bytes(parcel));
    char *at = (char *)(copy + 1);

    *copy = *parcel;
    copy->message = draft_place(&parcel->message, &at);
    copy->queue = str_place(parcel->queue, &at);
    copy->witnesses = str_place(parcel->witnesses, &at);
    *RING_PUSH(&mover->transfers, struct transfer) = (struct transfer){.tag = tag, .copy = copy};
    mover->pending++;
    mover->pending_bytes += copy_bytes(copy);
    mover->unsent++;
    mover->gated += mover->gated > 0 || parcel->gate != 0;
    return mover->finished + mover->transfers.count - 1;
}

static void drop_copy(struct mover *mover, struct transfer *transfer)
{
    if (!transfer->copy)
        return;
    mover->pending--;
    mover->pending_bytes -= copy_bytes(transfer->copy);
    mover->unsent -= !transfer->is_sent;
    mem_free(transfer->copy);
    transfer->copy = NULL;
}

const struct parcel *mover_oldest(const struct mover *mover)
{
    return transfer_at(mover, mover->finished)->copy;
}

bool mover_is_refused(const struct mover *mover)
{
    return mover->transfers.count > 0 &&
           transfer_at(mover, mover->finished)->refusals == REFUSALS_OF_NOTE;
}

static void keep_oldest(struct mover *mover, uint32_t count)
{
    mover->gated = 0;
    while (mover->transfers.count > count)
        drop_copy(mover, transfer_at(mover, mover->finished + --mover->transfers.count));
}

static void forget_finished(struct mover *mover)
{
    while (mover->transfers.count > 0 && !transfer_at(mover, mover->finished)->copy) {
        ring_pop(&mover->transfers);
        mover->finished++;
    }
}

/* Returns false if the transfer stays with the mover. */
static bool hand_over(struct mover *mover, struct transfer *transfer, enum mover_answer answer)
{
    if (!mover->take_answer || !mover->take_answer(mover, transfer->copy, transfer->tag, answer))
        return false;
    if (transfer->tag != MOVER_NO_TAG) {
        mover->handed_over++;
        mover->handed_over_bytes += draft_bytes(&transfer->copy->message);
    }
    drop_copy(mover, transfer);
    forget_finished(mover);
    return true;
}

/* ---- publishing ---- */

static bool can_carry(const struct mover *mover, const struct parcel *parcel)
{
    struct end *destination = mover->destination;

    return !destination->ops->can_carry || destination->ops->can_carry(destination, parcel);
}

/* Without acks, a failure of the destination would also lose all that the source has sent behind this message. */
static void publish(const struct mover *mover, const struct parcel *parcel)
{
    if (mover->mode == ACK_NEVER && !can_carry(mover, parcel))
        end_log_drop(parcel, "it is too large for the destination");
    else
        mover->destination->ops->publish(mover->destination, parcel);
}

static void send_transfer(struct mover *mover, uint64_t number)
{
    struct transfer *transfer = transfer_at(mover, number);

    transfer->is_sent = true;
    mover->unsent--;
    mover->credit -= mover->credit > 0;
    *RING_PUSH(&mover->publishes, uint64_t) = number;
    publish(mover, transfer->copy);
    if (mover->mode != ACK_ON_CONFIRM) /* No confirm will come, so the publish counts as one. */
        end_confirm(mover->destination, mover->answered + mover->publishes.count, false,
                    QUEUE_SETTLE_ACK);
}

static bool is_held(const struct mover *mover)
{
    return mover->holds > 0 || mover_lacks_credit(mover) ||
           (mover->awaits_confirms && mover_in_flight(mover) > 0);
}

/* A message that is too large goes only when all earlier ones are confirmed, because the failure would repeat those. */
static bool must_await_confirms(struct mover *mover, const struct parcel *parcel)
{
    mover->awaits_confirms = !can_carry(mover, parcel);
    return mover->awaits_confirms && mover_in_flight(mover) > 0;
}

static bool may_retry(const struct mover *mover)
{
    return mover->unsent > mover->gated && !is_held(mover) &&
           mover_in_flight(mover) < mover->window && !mover->destination->is_full &&
           !mover->is_finishing;
}

static void retry_in(struct mover *mover, uint32_t ms)
{
    struct shard *shard = end_shard(mover->destination);

    timer_start(&shard->timers, &mover->retry, shard->now_ms + ms);
}

/* The window begins at 1 and grows with each confirm. So those in front of a message that fails the destination get
 * their confirms, and are not published again and again. */
static void on_retry(struct timer *timer)
{
    struct mover *mover = CONTAINER_OF(timer, struct mover, retry);

    mover->retry_from = MAX(mover->retry_from, mover->finished);
    while (may_retry(mover)) {
        uint64_t number = mover->retry_from;
        const struct transfer *transfer = transfer_at(mover, number);
        bool is_unsent = transfer->copy && !transfer->is_sent;

        if (is_unsent && must_await_confirms(mover, transfer->copy))
            break;
        mover->retry_from++;
        if (is_unsent)
            send_transfer(mover, number);
    }
    mover_update_flow(mover);
}

static bool is_memory_scarce(const struct mover *mover)
{
    const struct node *node = mover->source->owner.site->broker->node;

    return node_memory_used(node) > node_limits(node)->memory_bytes / 2;
}

static bool holds_enough(const struct mover *mover)
{
    return mover->pending_bytes + mover->handed_over_bytes > PENDING_BYTES_MAX ||
           (mover->pending_bytes > PENDING_BYTES_SCARCE && mover->gated == 0 &&
            is_memory_scarce(mover));
}

static bool waits_for_destination(const struct mover *mover)
{
    return mover->unsent > mover->gated || (mover->destination->is_full && !mover->needs_delivery);
}

static uint64_t bytes_in_transit(const struct mover *mover)
{
    if (mover->mode == ACK_ON_CONFIRM)
        return mover->pending_bytes;
    return mover->has_destination && mover->destination->is_full ? mover->admission.counted_bytes
                                                                 : 0;
}

void mover_update_flow(struct mover *mover)
{
    if (UNLIKELY(mover->admission.counted_bytes > 0))
        admission_release(&mover->admission, bytes_in_transit(mover));
    if (may_retry(mover) && !timer_is_running(&mover->retry))
        retry_in(mover, 0);
    if (mover_has_active_source(mover) && !mover->is_finishing)
        end_pause(mover->source, mover->window == 0 || waits_for_destination(mover) ||
                                     holds_enough(mover) || admission_waits(&mover->admission));
}

void mover_expect(struct mover *mover, const struct vhost *vhost, uint64_t body_bytes)
{
    admission_request(&mover->admission, vhost, body_bytes);
    mover_update_flow(mover);
}

static void on_admitted(struct admission *admission)
{
    struct mover *mover = CONTAINER_OF(admission, struct mover, admission);

    if (mover->window > 0) /* Otherwise mover_start resumes the source. */
        mover_update_flow(mover);
}

void mover_end_expectation(struct mover *mover)
{
    admission_note_arrival(&mover->admission);
    mover_update_flow(mover);
}

void mover_discard(struct mover *mover, uint64_t tag)
{
    if (mover->mode != ACK_NEVER && tag != MOVER_PART_TAG)
        mover->source->ops->settle(mover->source, tag, false, QUEUE_SETTLE_ACK);
}

/* Without confirms, a delivery is copied only if it has to wait for a new destination. */
static void forward_unconfirmed(struct mover *mover, const struct parcel *parcel, uint64_t tag)
{
    bool has_turn = mover->window > 0 && mover->unsent == 0;

    if (has_turn)
        publish(mover, parcel);
    if (has_turn && mover->has_destination) {
        mover->forwarded++;
        mover_discard(mover, tag);
    } else if (mover->has_source) {
        add_transfer(mover, parcel, tag);
        mover_update_flow(mover);
    }
}

void mover_forward(struct mover *mover, const struct parcel *parcel, uint64_t tag)
{
    uint64_t number;

    if (mover->mode != ACK_ON_CONFIRM) {
        forward_unconfirmed(mover, parcel, tag);
        return;
    }
    number = add_transfer(mover, parcel, tag);
    if (parcel->is_unroutable)
        (void)hand_over(mover, transfer_at(mover, number), MOVER_RETURNED);
    else if (mover->unsent == 1 && mover->gated == 0 && !is_held(mover) && mover->window > 0 &&
             !mover->destination->is_blocked && !must_await_confirms(mover, parcel))
        send_transfer(mover, number);
    mover_update_flow(mover);
}

void mover_open_gate(struct mover *mover, uint64_t gate)
{
    uint64_t end = mover->finished + mover->transfers.count;

    if (mover->gated == 0)
        return;
    while (mover->gated > 0 && transfer_at(mover, end - mover->gated)->copy->gate <= gate)
        mover->gated--;
    mover_update_flow(mover);
}

/* ---- confirms ---- */

static void take_back(struct mover *mover, uint64_t number)
{
    transfer_at(mover, number)->is_sent = false;
    mover->unsent++;
    mover->retry_from = MIN(mover->retry_from, number);
}

static void retry_later(struct mover *mover, uint64_t number)
{
    struct transfer *transfer = transfer_at(mover, number);

    transfer->refusals = (uint8_t)MIN(transfer->refusals + 1U, REFUSALS_OF_NOTE);
    take_back(mover, number);
    mover->credit = 0;
    mover->window = 1;
    if (mover->rest_ms > 0 && timer_is_running(&mover->retry))
        return;
    mover->rest_ms = mover->rest_ms == 0 ? REST_FIRST_MS : MIN(2 * mover->rest_ms, REST_MAX_MS);
    retry_in(mover, mover->rest_ms);
}

void mover_ack_handed_over(struct mover *mover, const struct message_draft *message, uint64_t tag)
{
    mover->handed_over--;
    mover->handed_over_bytes -= draft_bytes(message);
    mover->forwarded++;
    mover_discard(mover, tag);
    mover_update_flow(mover);
}

/* Gives the transfer's tag to an unconfirmed part of the same delivery. Returns false if there is none. */
static bool pass_tag_back(struct mover *mover, uint64_t number)
{
    for (uint64_t n = number;
         n-- > mover->finished && transfer_at(mover, n)->tag == MOVER_PART_TAG;) {
        if (transfer_at(mover, n)->copy) {
            transfer_at(mover, n)->tag = transfer_at(mover, number)->tag;
            return true;
        }
    }
    return false;
}

/* The ack of the oldest transfer is left in `*last_ack`, so that many become one. */
static void finish_transfer(struct mover *mover, uint64_t number, enum queue_settle_how how,
                            uint64_t *last_ack)
{
    struct transfer *transfer = transfer_at(mover, number);

    drop_copy(mover, transfer);
    mover->window++;
    mover->rest_ms = 0;
    /* Without an active source, the transfer is the probe. */
    mover->forwarded += mover_has_active_source(mover) && how == QUEUE_SETTLE_ACK;
    if (mover_has_active_source(mover) && mover->mode != ACK_NEVER &&
        transfer->tag != MOVER_PART_TAG && !pass_tag_back(mover, number)) {
        if (how == QUEUE_SETTLE_ACK && number == mover->finished && mover->handed_over == 0 &&
            !mover->acks_singly) {
            *last_ack = transfer->tag;
            mover->withheld += mover->withholds_acks;
        } else {
            mover->source->ops->settle(mover->source, transfer->tag, false, how);
        }
    }
    forget_finished(mover);
}

static enum mover_answer answer_to(const struct transfer *transfer, enum queue_settle_how how)
{
    if (how != QUEUE_SETTLE_ACK)
        return MOVER_NACKED;
    return transfer->is_returned ? MOVER_RETURNED : MOVER_CONFIRMED;
}

static void answer_publishes(struct mover *mover, uint64_t from, uint64_t to,
                             enum queue_settle_how how)
{
    uint64_t last_ack = 0;

    for (uint64_t i = from; i < to; i++) {
        uint64_t number = *RING_AT(&mover->publishes, uint64_t, i);

        *RING_AT(&mover->publishes, uint64_t, i) = ANSWERED;
        if (number == ANSWERED || hand_over(mover, transfer_at(mover, number),
                                            answer_to(transfer_at(mover, number), how)))
            continue;
        if (how == QUEUE_SETTLE_REQUEUE)
            retry_later(mover, number);
        else
            finish_transfer(mover, number, how, &last_ack);
    }
    if (last_ack != 0 && mover->withholds_acks)
        mover->withheld_tag = last_ack;
    else if (last_ack != 0)
        mover->source->ops->settle(mover->source, last_ack, true, QUEUE_SETTLE_ACK);
}

void mover_release_acks(struct mover *mover)
{
    uint64_t tag = mover->withheld_tag;

    mover->withholds_acks = false;
    mover->withheld = mover->withheld_tag = 0;
    if (tag != 0 && mover->source->is_open)
        mover->source->ops->settle(mover->source, tag, true, QUEUE_SETTLE_ACK);
}

void mover_confirmed(struct mover *mover, uint64_t number, bool multiple, enum queue_settle_how how)
{
    uint64_t count = number - mover->answered;

    if (number <= mover->answered)
        return;
    if (count > mover->publishes.count) {
        end_fail(mover->destination, "the server confirmed a message that was not published");
        return;
    }
    answer_publishes(mover, multiple ? 0 : count - 1, count, how);
    while (mover->publishes.count > 0 && *RING_AT(&mover->publishes, uint64_t, 0) == ANSWERED) {
        ring_pop(&mover->publishes);
        mover->answered++;
    }
    mover_update_flow(mover);
}

/* Returns the transfer of this unanswered publish, if it has the address and the body of `message`. */
static struct transfer *find_similar(const struct mover *mover, uint32_t publish,
                                     const struct message_draft *message)
{
    uint64_t number = *RING_AT(&mover->publishes, uint64_t, publish);
    const struct message_draft *sent;

    if (number == ANSWERED)
        return NULL;
    sent = &transfer_at(mover, number)->copy->message;
    if (str_equals(sent->exchange, message->exchange) &&
        str_equals(sent->routing_key, message->routing_key) &&
        str_equals(sent->body, message->body))
        return transfer_at(mover, number);
    return NULL;
}

/* A return has no number. If the server has changed the properties, it may stand for any similar message. */
void mover_returned(struct mover *mover, const struct message_draft *message)
{
    bool is_known = false;

    for (uint32_t i = 0; i < mover->publishes.count; i++) {
        struct transfer *transfer = find_similar(mover, i, message);
        if (transfer && !transfer->is_returned &&
            str_equals(transfer->copy->message.properties, message->properties)) {
            transfer->is_returned = true;
            return;
        }
    }
    for (uint32_t i = 0; i < mover->publishes.count; i++) {
        struct transfer *transfer = find_similar(mover, i, message);
        if (transfer)
            transfer->is_returned = is_known = true;
    }
    if (!is_known)
        end_fail(mover->destination, "the server returned a message that was not published");
}

/* ---- ends ---- */

void mover_set_source(struct mover *mover, struct end *source, bool is_idle)
{
    mover->source = source;
    mover->has_source = true;
    mover->is_source_idle = is_idle;
    admission_init(&mover->admission, source->owner.site, on_admitted);
}

void mover_set_destination(struct mover *mover, struct end *destination)
{
    mover->destination = destination;
    mover->has_destination = true;
    timer_init(&mover->retry, on_retry);
}

void mover_finish(struct mover *mover)
{
    mover->is_finishing = true;
    end_pause(mover->source, false);
}

void mover_start(struct mover *mover)
{
    mover->is_finishing = false;
    mover->window = 1;
    mover->retry_from = 0;
    mover->rest_ms = 0;
    if (mover->destination->ops->begin_publishing)
        mover->destination->ops->begin_publishing(mover->destination);
    mover_update_flow(mover);
}

void mover_close_destination(struct mover *mover)
{
    if (!mover->has_destination)
        return;
    timer_stop(&end_shard(mover->destination)->timers, &mover->retry);
    end_close(mover->destination);
    for (; mover->publishes.count > 0; ring_pop(&mover->publishes))
        if (*RING_AT(&mover->publishes, uint64_t, 0) != ANSWERED)
            take_back(mover, *RING_AT(&mover->publishes, uint64_t, 0));
    mover->has_destination = false;
    mover->answered = 0;
    mover->window = 0;
    mover_update_flow(mover);
}

static void close_source(struct mover *mover)
{
    mover_release_acks(mover);
    if (mover->has_source) {
        end_close(mover->source);
        admission_fini(&mover->admission);
    }
    mover->has_source = false;
    mover->handed_over = mover->handed_over_bytes = 0;
}

void mover_close_source(struct mover *mover)
{
    close_source(mover);
    keep_oldest(mover, mover->mode == ACK_ON_CONFIRM);
}

void mover_close_ends(struct mover *mover)
{
    close_source(mover);
    mover_close_destination(mover);
    keep_oldest(mover, mover->mode == ACK_ON_CONFIRM);
}

void mover_close(struct mover *mover)
{
    mover_close_ends(mover);
    keep_oldest(mover, 0);
    mem_free(mover->transfers.items);
    mem_free(mover->publishes.items);
    mover->transfers = mover->publishes = (struct ring){0};
}
