/* SPDX-License-Identifier: Apache-2.0 */
/* Publishing: a message goes to the queues of its route, here and elsewhere, and is confirmed when all have it. */
#include "broker/ops/publish_branches.h"
#include "broker/session/client_ack.h"
#include "broker/session/commit_waits.h"
#include "broker/session/far.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/message_sizes.h"
#include "broker/session/overflow.h"
#include "broker/session/publish_internal.h"
#include "broker/state/drops.h"

/* Up to so many queues answer for a message one by one, so that their consumers can make it safe. */
#define TICKETS_MAX 8U

/* The broker's own publishers and other nodes rely on the order of the log, and get their confirms from it alone. */
static inline bool is_client(const struct session *session)
{
    return session->connection && session->connection->port;
}

static inline bool offers_tickets(const struct session *session)
{
    return is_client(session) && !session->needs_disk;
}

void session_reply(struct session *session, const struct reply_address *to, struct message *message)
{
    struct broker_shard *broker = session->broker;
    struct message reply;
    uint16_t shard;

    if (!reply_address_shard(broker->node, to, &shard)) {
        drops_note(broker->node, DROP_DIRECT_REPLY, session->vhost->name,
                   STR("the node of the requester is not there"));
        return;
    }
    reply = message_reference(broker->shard, message);
    reply.flags &= (uint8_t) ~(MESSAGE_PERSISTENT | MESSAGE_DELAYED); /* no queue keeps it */
    reply.expires_ms = 0;
    if (shard == broker->shard->id)
        deliver_reply(broker, to, &reply);
    else
        mail_reply(broker, shard, to, &reply);
}

void session_publish_done(struct session *session, struct message *message)
{
    uint64_t seq;

    message_unref(session->broker->shard, &session->broker->queues.descriptors, message);
    count_confirm(session, 0, &seq);
}

struct enqueue_result enqueue_here(struct broker_shard *broker, struct queue *queue,
                                   const struct message *message)
{
    if (LIKELY(queue && queue->state == QUEUE_LIVE))
        return queue_enqueue(queue, message);
    return enqueue_not_live(broker, queue, message);
}

HOT void confirm_when_safe(struct broker_shard *broker, struct queue *queue, lsn_t lsn,
                           struct session_ref session, uint64_t seq)
{
    if (LIKELY(queue))
        durable_confirm(queue->commits, lsn, session, seq);
    else
        confirm_after_deletion(broker, session, seq);
}

/* Does the message stay in this queue over a restart? */
static inline bool keeps(const struct queue_ref *target, const struct message *message)
{
    return (message->flags & MESSAGE_PERSISTENT) ? target->is_durable
                                                 : target->type != QUEUE_CLASSIC;
}

/* There is no such queue here, but something else that takes messages. */
static COLD bool publish_otherwise(struct session *session, const struct queue_ref *target,
                                   struct message *message)
{
    struct broker_shard *broker = session->broker;
    uint64_t seq;

    if (target->slot < LEADERLESS_SLOT && !far_is_here(broker))
        return false;
    count_confirm(session, 1, &seq);
    return take_otherwise(broker, target, message, &session->ref, seq);
}

bool take_otherwise(struct broker_shard *here, const struct queue_ref *target,
                    struct message *message, const struct session_ref *session, uint64_t seq)
{
    if (target->slot == MEMORY_SLOT || target->slot == LEADERLESS_SLOT)
        publish_to_stand_in(here, target, message, *session, seq);
    else if (far_is_here(here))
        here->far->ops->publish(here, target, message, session, seq);
    else
        return false;
    return true;
}

static HOT void publish_one(struct session *session, struct queue_ref target,
                            struct message *message)
{
    struct broker_shard *broker = session->broker;
    uint64_t seq;

    message->flags |= target.type != QUEUE_CLASSIC ? MESSAGE_PERSISTENT : 0;
    if (LIKELY(target.shard == broker->shard->id)) {
        struct queue *queue = queue_find(&broker->queues, target);
        struct enqueue_result result;
        if (UNLIKELY(!queue) && publish_otherwise(session, &target, message))
            return;
        result = enqueue_here(broker, queue, message);
        count_confirm(session, result.lsn != 0 || result.is_refused, &seq);
        if (LIKELY(seq == 0))
            return;
        if (UNLIKELY(result.is_full))
            overflow_tell(broker, session->ref, seq, queue->name);
        if (UNLIKELY(result.is_refused))
            session_answered(session, seq, 1, true);
        else if (result.lsn != 0)
            confirm_when_safe(broker, queue, result.lsn, session->ref, seq);
        return;
    }
    count_confirm(session, 1, &seq);
    session->touched |= 1ULL << target.shard;
    mail_publish(session->broker, &session->ref, target, message, seq, TICKET_NONE);
}

/* A client publishes to one queue, which stores the message. */
static HOT void publish_kept(struct session *session, const struct queue_ref *target,
                             struct message *message)
{
    uint64_t seq;

    message->flags |= MESSAGE_PERSISTENT;
    count_confirm(session, 1, &seq);
    publish_to_target(session, target, message, seq,
                      session->connection->safety.consumes ? TICKET_OFFERED : TICKET_DEFERRABLE);
}

/* The targets of a route that lie here, and those that keep the message. */
struct target_counts {
    uint32_t here;
    uint32_t keeping;
    uint32_t memories; /* exchange_memory.h */
};

static struct target_counts count_targets(const struct route_cache *cache, uint16_t here,
                                          const struct message *message)
{
    struct target_counts counts = {0};

    for (uint32_t i = 0; i < cache->count; i++) {
        const struct queue_ref *target = &cache->targets[i];
        counts.here += target->shard == here;
        counts.keeping += keeps(target, message);
        counts.memories += target->slot == MEMORY_SLOT;
    }
    return counts;
}

static void publish_far(struct session *session, const struct route_cache *cache,
                        const struct message *message, uint64_t seq)
{
    for (uint32_t i = 0; i < cache->count; i++) {
        struct message copy = message_for(&cache->targets[i], message);
        if (cache->targets[i].shard == session->broker->shard->id)
            continue;
        session->touched |= 1ULL << cache->targets[i].shard;
        mail_publish(session->broker, &session->ref, cache->targets[i], &copy, seq, TICKET_NONE);
    }
}

/* Its answer does not come with the log. */
static COLD void wait_for_queue(struct session *session, struct queue *queue, lsn_t lsn,
                                uint64_t seq)
{
    if (seq == 0)
        return;
    confirms_add_queue(&session->confirms, seq);
    confirm_when_safe(session->broker, queue, lsn, session->ref, seq);
}

/* One answer for all queues here that wait for the log: refused by any of them, or durable with the last of them. */
static struct enqueue_result publish_near(struct session *session, const struct route_cache *cache,
                                          const struct message *message, uint64_t seq)
{
    struct broker_shard *broker = session->broker;
    struct enqueue_result all = {0};

    for (uint32_t i = 0; i < cache->count; i++) {
        struct message copy = message_for(&cache->targets[i], message);
        struct enqueue_result one;
        struct queue *queue;
        if (cache->targets[i].shard != broker->shard->id)
            continue;
        queue = queue_find(&broker->queues, cache->targets[i]);
        one = enqueue_here(broker, queue, &copy);
        if (UNLIKELY(one.is_full))
            overflow_tell(broker, session->ref, seq, queue->name);
        all.is_refused |= one.is_refused;
        if (LIKELY(one.lsn == 0 || (queue && queue->commits == &broker->commits)))
            all.lsn = MAX(all.lsn, one.lsn);
        else
            wait_for_queue(session, queue, one.lsn, seq);
    }
    return all;
}

/* To several queues: those here share one descriptor, every other gets references of its own; the log gets
 * the body once. */
static void publish_many(struct session *session, const struct route_cache *cache,
                         struct message *message)
{
    struct broker_shard *broker = session->broker;
    struct target_counts counts = count_targets(cache, broker->shard->id, message);
    bool is_kept = counts.keeping > 0 && stage_keeps(&broker->stage);
    struct enqueue_result result;
    uint64_t seq;

    if (UNLIKELY(counts.memories > 0 || cache->is_leaderless)) {
        publish_each(session, cache, message, false, TICKET_NONE);
        return;
    }
    if ((cache->replicated_in && publish_is_numbered(session)) ||
        (is_kept && offers_tickets(session) && cache->count <= TICKETS_MAX)) {
        publish_each(session, cache, message, is_kept && counts.keeping > 1,
                     offers_tickets(session) ? TICKET_OFFERED : TICKET_NONE);
        return;
    }
    count_confirm(session, cache->count - counts.here + (counts.here > 0), &seq);
    if (counts.here > 1 || (is_kept && counts.keeping > 1))
        message_share(message, &broker->queues.descriptors);
    if (is_kept && counts.keeping > 1)
        stage_body(&broker->stage, message);
    message_ref(message, cache->count - 1);
    /* The far ones first: an export must find the descriptor whole. */
    publish_far(session, cache, message, seq);
    result = publish_near(session, cache, message, seq);
    if (seq == 0 || counts.here == 0)
        return;
    if (result.lsn != 0 && !result.is_refused)
        durable_confirm(&broker->commits, result.lsn, session->ref, seq);
    else
        session_answered(session, seq, 1, result.is_refused);
}

/* True: it is a client's message, and some queue stores it. */
static inline __attribute__((always_inline)) bool count_publish(struct session *session,
                                                                struct route_cache *cache,
                                                                const struct message *message)
{
    uint64_t kept_on = cache->kept_on[(message->flags & MESSAGE_PERSISTENT) != 0];

    session->broker->work += cache->count;
    session_note_activity(session);
    if (UNLIKELY(message->body_bytes != cache->body_bytes))
        message_sizes_change(session, message->body_bytes);
    cache->published++;
    if (kept_on == 0 || !is_client(session))
        return false;
    client_note_publish(session, kept_on, cache->has_stream);
    return true;
}

HOT void session_publish(struct session *session, struct message *message)
{
    struct route_cache *cache = session->route;
    bool is_kept = count_publish(session, cache, message);

    if (LIKELY(cache->count == 1)) {
        if (UNLIKELY(cache->replicated_in))
            publish_each(session, cache, message, false, TICKET_NONE);
        else if (is_kept && !session->needs_disk && keeps(cache->targets, message))
            publish_kept(session, cache->targets, message);
        else
            publish_one(session, cache->targets[0], message);
        return;
    }
    if (cache->count > 1) {
        publish_many(session, cache, message);
        return;
    }
    publish_nowhere(session, message);
}

void session_publish_with(struct session *session, struct message *message,
                          struct unrouted *unrouted)
{
    (void)count_publish(session, session->route, message);
    publish_each_with(session, message, unrouted);
}

/* ---- parts of a publish that have waited ---- */

static void answer_part(struct broker_shard *here, struct session_ref session, uint64_t seq,
                        bool is_refused)
{
    struct session *found = session_find(here, session.slot, session.generation);

    if (found && seq != 0)
        session_answered(found, seq, 1, is_refused);
}

void session_drop_part(struct broker_shard *here, struct session_ref session,
                       const struct message *message, uint64_t seq, bool is_refused)
{
    message_unref(here->shard, &here->queues.descriptors, message);
    answer_part(here, session, seq, is_refused);
}

void session_publish_part(struct broker_shard *here, struct session_ref session,
                          struct queue_ref target, struct message *message, uint64_t seq)
{
    struct session *found = session_find(here, session.slot, session.generation);
    struct enqueue_result result;
    struct queue *queue;

    if (target.shard != here->shard->id) {
        if (found)
            found->touched |= 1ULL << target.shard;
        mail_publish(here, &session, target, message, seq, TICKET_NONE);
        return;
    }
    queue = queue_find(&here->queues, target);
    result = enqueue_here(here, queue, message);
    if (UNLIKELY(result.is_full))
        overflow_tell(here, session, seq, queue->name);
    if (result.lsn != 0 && seq != 0)
        confirm_when_safe(here, queue, result.lsn, session, seq);
    else
        answer_part(here, session, seq, result.is_refused);
}

bool session_fills_rings(const struct session *session)
{
    const struct shard *shard = session->broker->shard;

    for (uint64_t rest = session->touched; rest != 0; rest &= rest - 1)
        if (shard_is_congested(shard, (uint16_t)__builtin_ctzll(rest)))
            return true;
    return false;
}
