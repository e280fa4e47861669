/* SPDX-License-Identifier: Apache-2.0 */
/* The publishes of another node's sessions go to the queues of this one. */
#include "broker/remote/publish_numbered.h"
#include "broker/session/deliver.h"
#include "broker/session/publish_part.h"
#include "broker/state/closed_queues.h"
#include "proto/peer/server.h"

/* No message has more queues on one node. */
#define TARGETS_MAX (1U << 26)

/* Fills `out`; incarnation 0: it is gone. False: this node may not know yet that it has the queue, or leads it. */
static inline bool find_queue(struct peer_server *server, uint64_t incarnation,
                              struct queue_ref *out)
{
    const struct queue_ref *found;

    if (LIKELY(server->last.incarnation == incarnation)) {
        *out = server->last;
        return true;
    }
    found = homes_find(&server->links->homes, incarnation);
    *out = found ? *found : (struct queue_ref){0};
    if (!found || homes_find(&server->links->followers, incarnation))
        return links_know(server->links, server->place);
    server->last = *found;
    return true;
}

static void pass_numbered(struct session *session, struct queue_ref queue,
                          const struct message *message, const struct publish_tag *tag)
{
    struct numbered_publish publish = {queue, *message, *tag, session->ref,
                                       confirms_add(&session->confirms, 1)};

    session->touched |= 1ULL << queue.shard;
    session->broker->work++;
    publish_numbered(session->broker, &publish);
}

static inline void pass_on(struct peer_server *server, uint64_t incarnation,
                           const struct queue_ref *queue, struct message *message)
{
    if (UNLIKELY(queue->incarnation == 0) &&
        closed_queues_refuse(server->node, incarnation, message))
        session_publish_refused(&server->session, message);
    else
        session_publish_to(&server->session, queue, queue->incarnation != 0, message);
}

/* ---- one message for several queues (broker/session/remote_fanout.h) ---- */

struct target {
    uint64_t incarnation;
    struct queue_ref queue; /* find_targets sets this. */
};

enum link_progress server_on_target(struct peer_server *server, uint64_t incarnation)
{
    if (server->targets.count == TARGETS_MAX)
        return LINK_BROKEN;
    *RING_PUSH(&server->targets, struct target) = (struct target){.incarnation = incarnation};
    return LINK_TAKEN;
}

/* Returns false if find_queue does for one of them. */
static bool find_targets(struct peer_server *server)
{
    for (uint32_t i = 0; i < server->targets.count; i++) {
        struct target *target = RING_AT(&server->targets, struct target, i);

        if (!find_queue(server, target->incarnation, &target->queue))
            return false;
    }
    return true;
}

/* The caller keeps its reference for the queue `last`. All references to the logged body leave in this turn, so that a
 * checkpoint's barrier comes behind them (broker/node/checkpoint.c). */
static void pass_to_targets(struct peer_server *server, const struct queue_ref *last,
                            struct message *message)
{
    struct broker_shard *here = server->links->here;
    uint32_t keeping = target_keeps(last, message);

    for (uint32_t i = 0; i < server->targets.count; i++)
        keeping += target_keeps(&RING_AT(&server->targets, struct target, i)->queue, message);
    message_share(message, &here->queues.descriptors);
    if (keeping > 1 && stage_keeps(&here->stage))
        stage_body(&here->stage, message);
    for (; server->targets.count > 0; ring_pop(&server->targets)) {
        const struct target *target = RING_AT(&server->targets, struct target, 0);
        struct message copy = message_reference(here->shard, message);

        pass_on(server, target->incarnation, &target->queue, &copy);
    }
}

HOT enum link_progress server_on_publish(struct peer_server *server, struct cursor *in,
                                         enum peer_frame type)
{
    bool is_numbered = type == PEER_PUBLISH_NUMBERED;
    uint64_t incarnation = cursor_u64(in);
    const struct publish_tag tag = is_numbered ? peer_tag_read(in) : (struct publish_tag){0};
    struct peer_message read;
    struct message message;
    struct queue_ref queue;

    if (peer_message_read(in, &read) != 0 || (is_numbered && server->targets.count > 0))
        return LINK_BROKEN;
    if (UNLIKELY(!find_targets(server) || !find_queue(server, incarnation, &queue)))
        return LINK_WAITS;
    if (link_take_message(&server->wire, &read, &message) != 0)
        return LINK_BROKEN;
    server->session.is_confirming = type != PEER_PUBLISH;
    if (server->targets.count > 0)
        pass_to_targets(server, &queue, &message);
    if (is_numbered && queue.incarnation != 0)
        pass_numbered(&server->session, queue, &message, &tag);
    else
        pass_on(server, incarnation, &queue, &message);
    return LINK_TAKEN;
}
