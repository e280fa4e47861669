/* SPDX-License-Identifier: Apache-2.0 */
/* Publishing: a message goes to the queues of its route, here and elsewhere, and is confirmed when all have it. */
#include "broker/ops/publish_branches.h"
#include "broker/session/broadcast.h"
#include "broker/session/client_ack.h"
#include "broker/session/commit_waits.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/message_sizes.h"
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

void publish_reply(struct broker_shard *broker, const struct vhost *vhost, struct reply_address to,
                   struct message *message)
{
    struct message reply;
    uint16_t shard;

    to.sender_vhost = reply_vhost_number(vhost);
    if (!reply_address_shard(broker->node, &to, &shard)) {
        drops_note(broker->node, DROP_DIRECT_REPLY, vhost->name,
                   STR("the node of the requester is not there"));
        return;
    }
    reply = message_reference(broker->shard, message);
    reply.flags &= (uint8_t) ~(MESSAGE_PERSISTENT | MESSAGE_DELAYED); /* no queue keeps it */
    reply.expires_ms = 0;
    if (shard == broker->shard->id)
        deliver_reply(broker, &to, &reply);
    else
        mail_reply(broker, shard, &to, &reply);
}

void session_publish_done(struct session *session, struct message *message)
{
    message_unref(session->broker->shard, &session->broker->queues.descriptors, message);
    (void)count_confirm(session, 0);
}

void session_publish_refused(struct session *session, struct message *message)
{
    struct publish_part part = part_of(session, count_confirm(session, 1));

    publish_part_drop(session->broker, &part, message, true);
}

static HOT void publish_one(struct session *session, const struct queue_ref *target,
                            struct message *message)
{
    struct broker_shard *broker = session->broker;
    struct queue *queue =
        LIKELY(target->shard == broker->shard->id) ? queue_find(&broker->queues, *target) : NULL;
    struct publish_part part;

    message->flags |= target->type != QUEUE_CLASSIC ? MESSAGE_PERSISTENT : 0;
    if (LIKELY(queue_is_live(queue))) {
        struct enqueue_result result = queue_enqueue(queue, message);
        if (LIKELY(result.lsn == 0 && !result.is_refused)) {
            (void)count_confirm(session, 0);
            return;
        }
        part = part_of(session, count_confirm(session, 1));
        publish_part_enqueued(broker, &part, queue, result);
        return;
    }
    part = part_of(session, count_confirm(session, 1));
    publish_part_send(broker, &part, target, message);
}

/* A client publishes to one queue, which stores the message. */
static HOT void publish_kept(struct session *session, const struct queue_ref *target,
                             struct message *message)
{
    struct publish_part part = part_of(session, count_confirm(session, 1));

    message->flags |= MESSAGE_PERSISTENT;
    part.offer = session->connection->safety.consumes ? TICKET_OFFERED : TICKET_DEFERRABLE;
    publish_part_send(session->broker, &part, target, message);
}

/* The targets of a route that lie here, and those that keep the message. */
struct target_counts {
    uint32_t here;
    uint32_t on_node;
    uint32_t keeping;
    uint32_t memories; /* exchange_memory.h */
};

static struct target_counts count_targets(const struct route_cache *cache,
                                          const struct broker_shard *here,
                                          const struct message *message)
{
    struct target_counts counts = {0};

    for (uint32_t i = 0; i < cache->count; i++) {
        const struct queue_ref *target = &cache->targets[i];
        counts.here += target->shard == here->shard->id;
        counts.on_node += target->shard != node_link_shard(here->node);
        counts.keeping += target_keeps(target, message);
        counts.memories += target->slot == MEMORY_SLOT;
    }
    return counts;
}

static bool has_targets_on_one_shard(const struct route_cache *cache, const struct node *node)
{
    uint64_t seen = 0;

    for (uint32_t i = 0; i < cache->count; i++) {
        uint16_t shard = cache->targets[i].shard;
        if ((seen >> shard & 1) && shard != node_link_shard(node))
            return true;
        seen |= 1ULL << shard;
    }
    return false;
}

void publish_far(struct session *session, const struct route_cache *cache,
                 const struct message *message, const struct publish_part *part)
{
    struct remote_fanout fanout = {0};

    for (uint32_t i = 0; i < cache->count; i++) {
        struct message copy = message_for(&cache->targets[i], message);
        if (cache->targets[i].shard != session->broker->shard->id)
            remote_fanout_add(&fanout, session->broker, part, &cache->targets[i], &copy);
    }
    remote_fanout_send(&fanout, session, part);
}

/* The queues of this shard are counted as one, and this one answers for itself. */
static void count_apart(struct session *session, const struct publish_part *part)
{
    if (part->seq != 0)
        confirms_add_queue(&session->confirms, part->seq);
}

/* Returns one result for all queues here that wait for the shard's log: the number at which the last of them is durable. */
static lsn_t publish_near(struct session *session, const struct route_cache *cache,
                          const struct message *message, const struct publish_part *part)
{
    struct broker_shard *broker = session->broker;
    lsn_t last = 0;

    for (uint32_t i = 0; i < cache->count; i++) {
        struct message copy = message_for(&cache->targets[i], message);
        struct enqueue_result result;
        struct queue *queue;
        if (cache->targets[i].shard != broker->shard->id)
            continue;
        queue = queue_find(&broker->queues, cache->targets[i]);
        if (UNLIKELY(!queue_is_live(queue))) {
            count_apart(session, part);
            publish_part_send(broker, part, &cache->targets[i], &copy);
            continue;
        }
        result = queue_enqueue(queue, &copy);
        if (LIKELY(!result.is_refused && (result.lsn == 0 || queue->commits == &broker->commits))) {
            last = MAX(last, result.lsn);
            continue;
        }
        count_apart(session, part);
        publish_part_enqueued(broker, part, queue, result);
    }
    return last;
}

/* To several queues: those here share one descriptor, every other gets references of its own; the log gets
 * the body once. */
static void publish_many(struct session *session, const struct route_cache *cache,
                         struct message *message)
{
    struct broker_shard *broker = session->broker;
    struct target_counts counts = count_targets(cache, broker, message);
    bool is_kept = counts.keeping > 0 && stage_keeps(&broker->stage);
    struct publish_part part;
    lsn_t lsn;

    if (UNLIKELY(cache->count >= BROADCAST_QUEUES_MIN) && counts.memories == 0 &&
        broadcast_begin(session, message, is_kept))
        return;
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
    part = part_of(session, count_confirm(session, cache->count - counts.here + (counts.here > 0)));
    /* With more queues than shards, some shard has several, and it shares what comes from a descriptor (mail.c).
     * With fewer queues that is worth a search only once the node pages. */
    if (counts.here > 1 || counts.on_node > broker->node->settings.shards ||
        (is_kept && counts.keeping > 1) ||
        (UNLIKELY(broker->queues.spill != NULL) && has_targets_on_one_shard(cache, broker->node)))
        message_share(message, &broker->queues.descriptors);
    if (is_kept && counts.keeping > 1)
        stage_body(&broker->stage, message);
    message_ref(message, cache->count - 1);
    /* The far ones first: an export must find the descriptor whole. */
    publish_far(session, cache, message, &part);
    lsn = publish_near(session, cache, message, &part);
    if (part.seq == 0 || counts.here == 0)
        return;
    if (lsn != 0)
        durable_confirm(&broker->commits, lsn, part.session, part.seq);
    else
        session_answered(session, part.seq, 1, false);
}

/* The copies also count as work, so that one parse stores a few megabytes at most, and far less on a nearly full disk. */
static void count_copies(struct broker_shard *here, const struct route_cache *cache,
                         const struct message *message)
{
    uint64_t stream_bytes = cache->streams * entry_bytes(message);
    uint64_t bytes = stream_bytes + (uint64_t)cache->count * ENTRY_OVERHEAD_BYTES;

    here->copied_bytes += bytes;
    here->work +=
        UNLIKELY(here->queues.is_disk_nearly_full) ? bytes : stream_bytes / ENTRY_OVERHEAD_BYTES;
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
    if (cache->count > 1)
        count_copies(session->broker, cache, message);
    return true;
}

HOT void session_publish(struct session *session, struct message *message)
{
    struct route_cache *cache = session->route;
    bool is_kept = count_publish(session, cache, message);

    if (LIKELY(cache->count == 1)) {
        if (UNLIKELY(cache->replicated_in))
            publish_each(session, cache, message, false, TICKET_NONE);
        else if (is_kept && !session->needs_disk && target_keeps(cache->targets, message))
            publish_kept(session, cache->targets, message);
        else
            publish_one(session, cache->targets, message);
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

bool session_fills_rings(const struct session *session)
{
    const struct shard *shard = session->broker->shard;

    for (uint64_t rest = session->touched; rest != 0; rest &= rest - 1)
        if (shard_is_congested(shard, (uint16_t)__builtin_ctzll(rest)))
            return true;
    return false;
}

bool session_fills_links(const struct session *session)
{
    const struct node *node = session->broker->node;
    const struct route_cache *route = session->route;
    uint64_t full = atomic_load_explicit(&node->full_homes, memory_order_relaxed);

    if (LIKELY(full == 0) || !route)
        return false;
    for (uint32_t i = 0; i < route->count; i++)
        if (route->targets[i].shard == node_link_shard(node) &&
            (full & home_bit(route->targets[i].slot)))
            return true;
    return false;
}
