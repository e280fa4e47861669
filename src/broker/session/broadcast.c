/* SPDX-License-Identifier: Apache-2.0 */
/* In each turn a broadcast goes to one slice of its queues. It counts as one more queue for its confirm, and answers last. */
#include "broker/session/broadcast.h"

#include "base/mem.h"
#include "broker/session/client_ack.h"
#include "broker/session/publish_internal.h"
#include "broker/session/remote_fanout.h"

/* Each of these queues may have a consumer, whose socket costs the turn about 10 us. */
#define SLICE_QUEUES 1024U
/* Each slice logs the body again. Up to this size that takes less room than the slice's references to it. */
#define KEPT_BYTES_MAX (SLICE_QUEUES * RECORD_REF_BYTES)
/* This is more than any parser allows itself in broker->work, so the publish is the last frame that it handles. */
#define WORK_THAT_ENDS_A_PARSE UINT32_MAX

/* Owner: the shard's list of deferred work. Thread: the session's shard. Freed by: its last slice. */
struct broadcast {
    struct deferred next_slice;
    struct session *session;
    const struct vhost *vhost;
    struct publish_part part;
    struct message message;
    uint64_t kept_on; /* These shards have queues that store the message. */
    bool has_stream;
    uint32_t sent;
    uint32_t count;
    struct queue_ref targets[];
};

/* A slice cannot refer to the body that an earlier one has logged: those queues may have delivered the message since, and a
 * checkpoint may have let go of its record. Neither can a publish that waits for a leader. */
static struct message message_for_slice(struct broadcast *broadcast, bool is_leaderless)
{
    struct broker_shard *here = broadcast->session->broker;
    struct message message = message_reference(here->shard, &broadcast->message);

    message_share(&message, &here->queues.descriptors);
    if (broadcast->kept_on != 0) {
        if (!is_leaderless)
            stage_body(&here->stage, &message);
        /* A fence that has left since the last slice does not cover this one. */
        client_note_publish(broadcast->session, broadcast->kept_on, broadcast->has_stream);
    }
    return message;
}

static void send_slice(struct broadcast *broadcast)
{
    struct broker_shard *here = broadcast->session->broker;
    uint32_t end = MIN(broadcast->sent + SLICE_QUEUES, broadcast->count);
    struct route_cache slice = {.vhost = broadcast->vhost,
                                .targets = broadcast->targets + broadcast->sent,
                                .count = end - broadcast->sent};
    struct remote_fanout fanout = {0};
    struct message message;

    route_follow_leaders(here, &slice);
    broadcast->part.replicated_in = slice.replicated_in;
    message = message_for_slice(broadcast, slice.is_leaderless);
    message_ref(&message, end - broadcast->sent);
    for (; broadcast->sent < end; broadcast->sent++) {
        const struct queue_ref *target = &broadcast->targets[broadcast->sent];
        struct message copy = message_for(target, &message);

        if (broadcast->part.seq != 0)
            confirms_add_queue(&broadcast->session->confirms, broadcast->part.seq);
        remote_fanout_add(&fanout, here, &broadcast->part, target, &copy);
    }
    remote_fanout_send(&fanout, broadcast->session, &broadcast->part);
    message_unref(here->shard, &here->queues.descriptors, &message);
}

static void on_next_slice(struct deferred *work, struct shard *shard)
{
    struct broadcast *broadcast = CONTAINER_OF(work, struct broadcast, next_slice);

    send_slice(broadcast);
    if (broadcast->sent < broadcast->count) {
        shard_defer(shard, work, on_next_slice);
        return;
    }
    broadcast->session->connection->is_broadcasting = false;
    publish_part_drop(broker_of(shard), &broadcast->part, &broadcast->message, false);
    mem_free(broadcast);
}

/* A transaction's records belong into one turn. */
static bool may_take_turns(const struct session *session)
{
    return session->events->can_pause && session->events->can_pause(session) &&
           !session->connection->is_broadcasting && session->broker->stage.transaction == 0;
}

bool broadcast_begin(struct session *session, const struct message *message, bool is_kept)
{
    const struct route_cache *route = session->route;
    size_t target_bytes = route->count * sizeof *route->targets;
    struct broadcast *broadcast;

    if (!may_take_turns(session) || (message->flags & MESSAGE_SHARED) ||
        (is_kept && message->length > KEPT_BYTES_MAX))
        return false;
    broadcast = mem_alloc(sizeof *broadcast + target_bytes);
    *broadcast = (struct broadcast){
        .session = session,
        .vhost = route->vhost,
        .part = part_of(session, count_confirm(session, 1)),
        .message = *message,
        .kept_on = is_kept ? route->kept_on[(message->flags & MESSAGE_PERSISTENT) != 0] : 0,
        .has_stream = route->has_stream,
        .count = route->count,
    };
    memcpy(broadcast->targets, route->targets, target_bytes);
    session->connection->is_broadcasting = true;
    session->broker->work += WORK_THAT_ENDS_A_PARSE;
    shard_defer(session->broker->shard, &broadcast->next_slice, on_next_slice);
    return true;
}
