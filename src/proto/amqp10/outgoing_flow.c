/* SPDX-License-Identifier: Apache-2.0 */
/* A receiver's credit goes to its queue; drain and echo are answered when the queue has. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "broker/session/places.h"

/* The queue may be on another shard or node, and its messages on the disk or not committed yet. So
 * it is probed until it has nothing more, and all credit that was taken back has returned. */
#define PAUSE_MS_MAX 128U
/* A stream with a filter is read ahead of the credit: most of its messages may not match. */
#define READ_AHEAD 256U

/* ---- credit ---- */

/* A link that holds a message, or has timed out, takes no more. */
void outgoing_pass_credit(struct amqp10_link *link)
{
    struct outgoing *out = &link->out;
    uint32_t credit =
        out->held.count > 0 || out->overdue.count > 0 || out->review.is_stopping ? 0 : link->credit;

    if (credit > 0 && filter_is_set(&out->filter))
        credit = MAX(credit, READ_AHEAD);
    if (out->subscription && link->node == NODE_FIXED && credit != out->subscription->credit)
        places_set_credit(out->subscription, credit);
}

static bool is_recalling(const struct amqp10_link *link)
{
    const struct subscription *subscription = link->out.subscription;

    return subscription && subscription->lent > subscription->credit;
}

/* May a message still be sent for credit that was taken back? */
static bool has_excess_in_flight(const struct amqp10_link *link)
{
    return is_recalling(link) ||
           (outgoing_has_last_copy(link) && link->out.held.count > link->credit);
}

/* What arrived after its credit was taken back. Streams and settled links have no way back. */
static void return_surplus(struct amqp10_link *link)
{
    if (link->mode == SEND_SETTLED || link->out.is_stream || link->credit >= link->out.held.count)
        return;
    outgoing_give_back(link, link->credit + (link->out.sent_bytes > 0));
}

/* ---- the single active consumer ---- */

/* As in RabbitMQ, nothing is sent before the client's first flow. Nothing is sent during an echo or a drain either: the
 * client would mistake this flow for the answer. */
void outgoing_tell_activity(struct amqp10_link *link)
{
    struct outgoing *out = &link->out;
    bool is_told = out->subscription && out->subscription->queue.type == QUEUE_QUORUM;
    uint8_t activity = is_told ? out->subscription->activity : ACTIVITY_UNKNOWN;

    if (activity == ACTIVITY_UNKNOWN || activity == out->told_activity || !out->has_flow ||
        out->review.echoes || out->review.drains || !amqp10_link_is_up(link))
        return;
    out->told_activity = activity;
    amqp10_send_activity(link, activity == ACTIVITY_ACTIVE);
}

/* ---- the review ---- */

/* False: not yet. A probe is refused when the queue's leader has gone; the consumer then moves or ends. */
static bool end_drain(struct amqp10_link *link, const struct probe *probe)
{
    struct outgoing *out = &link->out;
    bool has_more = (probe->available > 0 && out->overdue.count == 0) ||
                    probe->operation.refusal.code != REFUSAL_NONE ||
                    (out->subscription && out->subscription->is_moving);

    if (out->sent_bytes > 0 ||
        (link->credit > 0 && (out->held.count > 0 || (has_more && !out->review.is_stopping))))
        return false;
    out->review.is_stopping = true;
    outgoing_pass_credit(link);
    if (is_recalling(link))
        return false;
    link->delivery_count += link->credit;
    link->credit = 0;
    return true;
}

static void probe_later(struct amqp10_link *link)
{
    struct shard *shard = link->conn->client.broker->shard;
    struct review *review = &link->out.review;

    review->pause_ms =
        review->count != link->delivery_count ? 1 : MIN(2 * review->pause_ms + 1, PAUSE_MS_MAX);
    review->count = link->delivery_count;
    timer_start(&shard->timers, &review->timer, shard->now_ms + review->pause_ms);
}

static void conclude(struct amqp10_link *link, const struct probe *probe)
{
    struct review *review = &link->out.review;

    if (review->is_stale || has_excess_in_flight(link) ||
        (review->drains && !end_drain(link, probe))) {
        probe_later(link);
        return;
    }
    return_surplus(link);
    if (review->drains || review->echoes) {
        amqp10_send_state(link->session, link, probe);
        link->out.told_activity = probe->is_active ? ACTIVITY_ACTIVE : ACTIVITY_WAITING;
    }
    review->drains = review->is_stopping = review->echoes = false;
    outgoing_tell_activity(link);
}

static void on_probed(struct operation *operation, struct broker_shard *here)
{
    struct amqp10_link *link = *(struct amqp10_link **)operation->context;

    (void)here;
    mem_free(operation->context);
    if (!link)
        return;
    link->out.review.ticket = NULL;
    if (amqp10_link_is_up(link))
        conclude(link, CONTAINER_OF(operation, struct probe, operation));
}

static void start_probe(struct amqp10_link *link)
{
    struct broker_shard *broker = link->conn->client.broker;
    const struct subscription *subscription = link->out.subscription;
    struct review *review = &link->out.review;

    review->is_stale = review->ticket != NULL;
    timer_stop(&broker->shard->timers, &review->timer);
    if (review->is_stale || !amqp10_link_is_up(link))
        return;
    if (!subscription || subscription->consumer.generation == 0) {
        conclude(link, &(struct probe){.is_active = !subscription ||
                                                    subscription->activity != ACTIVITY_WAITING});
        return;
    }
    review->ticket = mem_alloc(sizeof(struct amqp10_link *));
    *review->ticket = link;
    probe_start(broker, &(struct probe){.operation = {.done = on_probed, .context = review->ticket},
                                        .queue = subscription->queue,
                                        .consumer = subscription->consumer});
}

void outgoing_on_review_timer(struct timer *timer)
{
    start_probe(LINK_OF(timer, out.review.timer));
}

void outgoing_end_review(struct amqp10_link *link)
{
    timer_stop(&link->conn->client.broker->shard->timers, &link->out.review.timer);
    if (link->out.review.ticket)
        *link->out.review.ticket = NULL;
}

void outgoing_on_flow(struct amqp10_link *link, const struct frame *flow)
{
    struct review *review = &link->out.review;

    if (frame_has(flow, FLOW_CREDIT))
        link->credit =
            allowance_left(frame_number(flow, FLOW_CREDIT), frame_number(flow, FLOW_DELIVERY_COUNT),
                           link->delivery_count);
    review->drains = frame_number(flow, FLOW_DRAIN);
    review->echoes |= frame_number(flow, FLOW_ECHO) != 0;
    review->is_stopping = false;
    review->pause_ms = 0;
    link->out.has_flow = true;
    outgoing_tell_activity(link);
    outgoing_pass_credit(link);
    if (review->drains || review->echoes || is_recalling(link) ||
        link->out.held.count > link->credit) {
        outgoing_resume(link->session);
        places_share(
            link->conn->client.broker); /* the credit must reach the queue before the probe */
        start_probe(link);
    }
}
