/* SPDX-License-Identifier: Apache-2.0 */
/* A walk over the shard's sessions, four times in the shortest timeout. */
#include "broker/ack_timeout.h"

#include "broker/session.h"
#include "core/catalog/replicated.h"
#include "broker/lease.h"

/* A policy may set a shorter timeout for queues that are consumed already. */
#define LOOK_MS_MAX 60000U

/* A replicated queue's own timeout is known to its copy on this node, whichever node leads. */
static struct queue_ref find_local_copy(const struct session *session, struct queue_ref queue)
{
    const struct replicated_queue *replicated =
        view_find_replicated(broker_view(session->broker, session->vhost), queue.incarnation);

    return replicated ? replicated->placement.copy : queue;
}

/* A plain queue of another node has no object here, so the catalog tells. */
static uint64_t find_far_timeout(const struct subscription *subscription)
{
    struct broker_shard *here = subscription->session->broker;
    const struct vhost_view *view = broker_view(here, subscription->session->vhost);
    const struct queue_record *record = view_find_queue(view, subscription->queue_name);
    uint64_t timeout_ms;

    if (!record)
        return SHARED_NUMBER_NONE;
    timeout_ms = policy_queue_effective(&here->policies, view, record->name, record->arguments)
                     .ack_timeout_ms;
    if (timeout_ms != SHARED_NUMBER_NONE)
        shared_numbers_note_least(&here->queues.table->ack_limits, MAX(timeout_ms, UINT64_C(1)));
    return timeout_ms;
}

static uint64_t find_own_timeout(const struct session *session, struct queue_ref queue)
{
    const struct node *node = session->broker->node;

    if (queue.shard != node_link_shard(node))
        return shared_numbers_get(&node->brokers[queue.shard]->queues.table->ack_limits, queue);
    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (subscription->queue.incarnation == queue.incarnation)
            return find_far_timeout(subscription);
    }
    return SHARED_NUMBER_NONE;
}

/* As in RabbitMQ the queue of the oldest delivery counts, and its own timeout before the node's. */
static uint64_t timeout_of(const struct session *session, struct queue_ref queue)
{
    uint64_t own = find_own_timeout(session, find_local_copy(session, queue));
    uint64_t general = node_limits(session->broker->node)->ack_timeout_ms;

    if (own != SHARED_NUMBER_NONE)
        return own;
    return general > 0 ? general : SHARED_NUMBER_NONE;
}

/* Was this tag given out a timeout ago? */
static bool is_late(const struct session *session, uint64_t tag, uint64_t now_ms,
                    uint64_t timeout_ms)
{
    for (uint32_t i = 0; i < ACK_NOTES; i++) {
        const struct ack_note *note = &session->ack_notes[i];
        if (note->ms != 0 && tag <= note->tag && now_ms - note->ms >= timeout_ms)
            return true;
    }
    return false;
}

static void look_at(struct session *session)
{
    const struct broker_shard *here = session->broker;
    uint64_t now_ms = here->shard->now_ms;
    const struct ack_note *last = &session->ack_notes[(session->ack_note - 1) % ACK_NOTES];
    struct ledger_run oldest;
    bool may_be_late;
    uint64_t timeout_ms;

    if (session->is_closing || !session->events->timed_out || session->ledger.total == 0)
        return;
    oldest = ledger_lowest(&session->ledger);
    may_be_late = lease_skip(session, &oldest);
    timeout_ms = timeout_of(session, oldest.queue);
    if (timeout_ms == SHARED_NUMBER_NONE || oldest.queue.type == QUEUE_STREAM)
        return;
    if (may_be_late && is_late(session, oldest.tag, now_ms, timeout_ms))
        session->events->timed_out(session, timeout_ms);
    else if (last->ms == 0 || now_ms - last->ms > timeout_ms / ACK_NOTES)
        session->ack_notes[session->ack_note++ % ACK_NOTES] =
            (struct ack_note){session->next_tag, now_ms};
}

static uint64_t shortest_timeout(const struct node *node)
{
    uint64_t shortest = node_limits(node)->ack_timeout_ms;

    for (uint16_t i = 0; i < node->shards->count; i++) {
        uint64_t least =
            node->brokers[i] ? atomic_load(&node->brokers[i]->queues.table->ack_limits.least) : 0;
        if (least > 0 && (shortest == 0 || least < shortest))
            shortest = least;
    }
    return shortest > 0 ? shortest : LOOK_MS_MAX;
}

static void on_timer(struct timer *timer)
{
    struct broker_shard *here = CONTAINER_OF(timer, struct broker_shard, ack_timer);

    /* The table may grow or lose sessions meanwhile. */
    for (uint32_t i = 0; i < here->session_capacity; i++)
        if (here->session_slots[i].session)
            look_at(here->session_slots[i].session);
    if (here->channel_count > 0)
        ack_timeout_watch(here);
}

void ack_timeout_watch(struct broker_shard *here)
{
    uint64_t wait_ms = shortest_timeout(here->node) / ACK_NOTES + 1;
    uint64_t due_ms = here->shard->now_ms + MIN(wait_ms, (uint64_t)LOOK_MS_MAX);

    if (!timer_is_running(&here->ack_timer))
        timer_init(&here->ack_timer, on_timer);
    else if (here->ack_timer.due_ms <= due_ms)
        return;
    timer_stop(&here->shard->timers, &here->ack_timer);
    timer_start(&here->shard->timers, &here->ack_timer, due_ms);
}

void ack_timeout_watch_consumer(const struct subscription *subscription)
{
    const struct session *session = subscription->session;

    if (session->vhost && subscription->queue.shard == node_link_shard(session->broker->node))
        (void)find_far_timeout(subscription);
    ack_timeout_watch(session->broker);
}
