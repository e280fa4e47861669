/* SPDX-License-Identifier: Apache-2.0 */
/* A gate closes only while a step is unanswered, so an answer is always due that opens it again. */
#include "broker/session/byte_window.h"

#include "broker/session/mail.h"

#define STEPS_TO_SHARD 4U
/* An answer of another node waits behind its publishes. These steps fit a whole FAR_WINDOW of 1 KiB messages. */
#define STEPS_TO_NODE 16U

const uint8_t byte_window_open_gate = 0;
static const uint8_t closed_gate = GATE_IN_TRANSIT;

/* Returns the size of the consumer's byte window in steps. During a memory alarm on any node, or a pause of the vhost, it
 * shrinks to one step, which equals the output buffer of a local consumer. */
static uint32_t steps_allowed(const struct consumer *consumer)
{
    const struct node *node = broker_of(consumer->queue->host->shard)->node;

    if ((node_alarms(node) & (ALARM_MEMORY | ALARM_FAR_MEMORY)) ||
        gauge_pause(consumer->queue->gauge) != PAUSE_NONE)
        return 1;
    return consumer->owner.shard == node_link_shard(node) ? STEPS_TO_NODE : STEPS_TO_SHARD;
}

void byte_ping_charge(struct byte_ping ping)
{
    if (ping.budget)
        ping.budget->count_transit(ping.budget, ping.bytes);
}

void byte_ping_release(struct byte_ping ping)
{
    if (ping.budget)
        ping.budget->count_transit(ping.budget, -(int64_t)ping.bytes);
}

void byte_window_ping(struct consumer *consumer, uint32_t pieces)
{
    const struct gauge *gauge = consumer->queue->gauge;
    struct byte_ping ping = {.steps = consumer->step_bytes / BYTE_WINDOW_STEP,
                             .bytes = pieces * BYTE_WINDOW_PIECE,
                             .budget = gauge ? gauge->budget : NULL};

    if (ping.steps == 0 && !ping.budget)
        return;
    byte_ping_charge(ping);
    consumer->step_bytes %= BYTE_WINDOW_STEP;
    consumer->unanswered_steps += ping.steps;
    if (consumer->unanswered_steps >= steps_allowed(consumer))
        consumer->gate = &closed_gate;
    mail_ping(broker_of(consumer->queue->host->shard), &consumer->owner, ping);
}

void byte_window_take_answer(struct consumer *consumer, uint32_t steps)
{
    consumer->unanswered_steps -= MIN(steps, consumer->unanswered_steps);
    if (consumer->gate != &closed_gate || !consumer->queue ||
        consumer->unanswered_steps >= steps_allowed(consumer))
        return;
    consumer->gate = &byte_window_open_gate;
    consumer_wake(consumer);
}

void byte_window_answer(const struct subscription *subscription, uint32_t steps)
{
    if (subscription->consumer.generation != 0 && !subscription->is_cancelling)
        mail_ping_answer(subscription->session->broker, subscription->queue.shard,
                         subscription->consumer, steps);
}

void byte_window_answer_waiting(struct subscription *subscription)
{
    if (subscription->unanswered_steps > 0)
        byte_window_answer(subscription, subscription->unanswered_steps);
    subscription->unanswered_steps = 0;
}

void byte_window_take_ping(struct subscription *subscription, struct byte_ping ping)
{
    const struct session *session = subscription->session;

    if (session->gate & GATE_RELAYING) {
        session->events->pinged(subscription, ping);
        return;
    }
    byte_ping_release(ping);
    if (session->gate & ~(unsigned)GATE_SESSION_LIMIT)
        subscription->unanswered_steps += ping.steps;
    else if (ping.steps > 0)
        byte_window_answer(subscription, ping.steps);
}
