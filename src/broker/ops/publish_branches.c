/* SPDX-License-Identifier: Apache-2.0 */
/* Here the publish path meets failover, exchanges that remember, deletions and statistics. */
#include "broker/ops/publish_branches.h"

#include "broker/commit/late_publish.h"
#include "broker/exchange/delayed_entry.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/remote/failover.h"
#include "broker/remote/replicas.h"
#include "broker/remote/senders.h"
#include "broker/session/itinerary.h"
#include "broker/session/deliver.h"
#include "broker/session/publish_internal.h"
#include "broker/session/remote_fanout.h"
#include "broker/stats/sampler.h"
#include "core/catalog/replicated.h"

/* ---- routing ---- */

/* Publishes to a leaderless queue wait on this shard, and go first when it has a leader again. */
void route_mind_failovers(struct broker_shard *here, const struct vhost *vhost,
                          struct route_cache *cache)
{
    const struct vhost_view *view = vhost ? catalog_view(vhost) : NULL;

    cache->is_leaderless = false;
    cache->replicated_in = NULL;
    for (uint32_t i = 0; i < cache->count; i++) {
        if (view && view->replicated.count > 0 && cache->targets[i].slot != MEMORY_SLOT &&
            view_find_replicated(view, cache->targets[i].incarnation)) {
            cache->replicated_in = vhost;
            senders_catch_up(here, cache->targets[i].incarnation);
        }
        if (cache->targets[i].slot != LEADERLESS_SLOT)
            continue;
        cache->targets[i].shard = here->shard->id;
        cache->is_leaderless = true;
    }
    if (UNLIKELY(failover_of(here)->held_bytes > 0))
        failover_release(here);
}

void route_leave_exchange(struct session *session)
{
    sampler_add_publishes(session);
}

/* ---- publishing ---- */

bool publish_is_numbered(const struct session *session)
{
    return session->route->replicated_in && senders_are_in_use(session->broker);
}

bool publish_by_sender(struct broker_shard *here, const struct publish_part *part,
                       const struct queue_ref *target, struct message *message)
{
    return target->slot < LEADERLESS_SLOT && senders_are_in_use(here) &&
           senders_publish(here, part->replicated_in, target->incarnation, message, part->session,
                           part->seq);
}

/* Counts a publish for which each target of the session's route answers by itself. */
static struct publish_part count_parts(struct session *session, enum ticket_offer offer)
{
    struct publish_part part = part_of(session, count_confirm(session, session->route->count));

    part.offer = offer;
    part.replicated_in = session->route->replicated_in;
    return part;
}

/* Takes the reference of `message`. */
static void publish_apart(struct broker_shard *here, const struct publish_part *part,
                          const struct queue_ref *target, const struct message *message)
{
    struct message copy = message_for(target, message);

    publish_part_send(here, part, target, &copy);
}

/* Each target answers for itself. The far ones come first, as in publish_many. */
void publish_each(struct session *session, const struct route_cache *cache, struct message *message,
                  bool shares_body, enum ticket_offer offer)
{
    struct broker_shard *broker = session->broker;
    const struct publish_part part = count_parts(session, offer);

    if (cache->count > 1) {
        message_share(message, &broker->queues.descriptors);
        if (shares_body)
            stage_body(&broker->stage, message);
        message_ref(message, cache->count - 1);
    }
    publish_far(session, cache, message, &part);
    for (uint32_t i = 0; i < cache->count; i++)
        if (cache->targets[i].shard == broker->shard->id)
            publish_apart(broker, &part, &cache->targets[i], message);
}

void publish_each_with(struct session *session, struct message *message, struct unrouted *unrouted)
{
    struct broker_shard *broker = session->broker;
    const struct route_cache *cache = session->route;
    const struct publish_part part = count_parts(session, TICKET_NONE);
    struct remote_fanout fanout = {0};

    for (uint32_t i = 0; i < cache->count; i++) {
        const struct queue_ref *target = &cache->targets[i];
        struct message copy = message_reference(
            broker->shard, target_routes_again(target) ? &unrouted->message : message);
        /* An earlier target may log the chunks of a large body, and another shard must not refer to this shard's records. */
        message_separate(broker->shard, &broker->queues.descriptors, &copy);
        if (target->slot == MEMORY_SLOT && unrouted->itinerary)
            itinerary_attach(broker, &copy, unrouted->itinerary);
        if (target->slot == DELAY_SLOT)
            delayed_take(session, target->incarnation, &copy, unrouted->delay_ms, part.seq);
        else if (remote_fanout_fits(broker->node, target))
            remote_fanout_add(&fanout, broker, &part, target, &copy);
        else
            publish_apart(broker, &part, target, &copy);
    }
    remote_fanout_send(&fanout, session, &part);
    message_unref(broker->shard, &broker->queues.descriptors, &unrouted->message);
    message_unref(broker->shard, &broker->queues.descriptors, message);
}

/* By an unbind or a deletion that a power cut would undo? */
void publish_nowhere(struct session *session, struct message *message)
{
    struct broker_shard *broker = session->broker;
    bool waits =
        (message->flags & MESSAGE_PERSISTENT) && late_publish_must_wait_for_catalog(broker);
    uint64_t seq;

    message_unref(broker->shard, &broker->queues.descriptors, message);
    seq = count_confirm(session, waits);
    if (waits && seq != 0)
        late_publish_confirm(broker, session->ref, seq, 1);
}

void publish_to_stand_in(struct broker_shard *here, const struct queue_ref *target,
                         struct message *message, struct session_ref session, uint64_t seq)
{
    if (target->slot == MEMORY_SLOT)
        memory_take(here, target->incarnation, message, session, seq);
    else
        failover_hold(here, target->incarnation, message, session, seq);
}

struct publish_part publish_hold_commit(struct broker_shard *here)
{
    struct publish_part part = {0};

    part.seq = replicas_await_publish(here, &part.session);
    return part;
}

/* ---- queues that are not live ---- */

/* No commit source reaches this number: the end of the queue answers. */
#define LSN_OF_END UINT64_MAX

static struct enqueue_result drop_late(struct broker_shard *broker, const struct queue *queue,
                                       const struct message *message)
{
    bool waits = (message->flags & MESSAGE_PERSISTENT) && late_publish_must_wait(broker, queue);

    message_unref(broker->shard, &broker->queues.descriptors, message);
    return (struct enqueue_result){.lsn = waits ? LSN_OF_END : 0};
}

/* The publisher may have seen first that this copy leads. If it does not, it refuses the message. */
static struct enqueue_result enqueue_at_copy(struct broker_shard *broker, struct queue *queue,
                                             const struct message *message)
{
    uint64_t transaction = broker->stage.transaction;

    broker->stage.transaction = 0; /* what a new leader writes is no part of it */
    replicas_update(broker, queue);
    broker->stage.transaction = transaction;
    if (queue->copy)
        return queue_enqueue(queue, message);
    message_unref(broker->shard, &broker->queues.descriptors, message);
    return (struct enqueue_result){.is_refused = true};
}

struct enqueue_result enqueue_not_live(struct broker_shard *broker, struct queue *queue,
                                       const struct message *message)
{
    if (queue && queue->state == QUEUE_FOLLOWING)
        return enqueue_at_copy(broker, queue, message);
    return drop_late(broker, queue, message);
}

void confirm_after_deletion(struct broker_shard *here, struct session_ref session, uint64_t seq)
{
    late_publish_confirm(here, session, seq, 1);
}

void overflow_fail_transaction(struct broker_shard *here)
{
    if (here->stage.transaction != 0)
        replicas_join_transaction(here, NULL, 0);
}
