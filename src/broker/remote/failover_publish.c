/* SPDX-License-Identifier: Apache-2.0 */
/* Publishes to a leaderless queue wait on their session's shard, in their order. */
#include "base/mem.h"
#include "broker/remote/failover.h"
#include "broker/remote/replicas.h"
#include "broker/remote/senders.h"
#include "broker/session/publish_part.h"
#include "broker/state/closed_queues.h"
#include "core/image.h"
#include "core/queue/paging/load.h"

/* When a shard holds more, it stops reading from clients that publish to a leaderless queue. */
#define HELD_BYTES_MAX (4U * 1024U * 1024U)
#define HELD_OVERHEAD 256U

struct held_publish {
    struct message message;
    uint64_t queue;
    struct publish_part part;
};

/* The held publishes of one vhost. Each pass uses one view, so publishes to a queue keep their order.
 * Owner: failover.held. */
struct held_vhost {
    struct list link;
    const struct vhost *vhost;
    uint64_t version; /* of the view at the last pass */
    struct ring publishes;
};

static uint64_t bytes_of(const struct held_publish *publish)
{
    return queue_out_bytes(&publish->message) + HELD_OVERHEAD;
}

/* ---- letting go ---- */

static void drop(struct broker_shard *here, const struct held_publish *publish, bool is_refused)
{
    publish_part_drop(here, &publish->part, &publish->message, is_refused);
}

/* A node without a replica has no record of the deletion in closed_queues.h. So it refuses every message whose original
 * is still in a queue, even if the deleted queue was a transient or auto-delete one with mirrors. */
static void drop_late(struct broker_shard *here, const struct held_publish *publish)
{
    drop(here, publish,
         image_has_original(&publish->message) ||
             closed_queues_refuse(here->node, publish->queue, &publish->message));
}

static void send_to(struct broker_shard *here, const struct vhost *vhost,
                    struct held_publish *publish, struct queue_ref leader)
{
    senders_catch_up(here, publish->queue);
    publish->part.replicated_in = vhost;
    publish_part_send(here, &publish->part, &leader, &publish->message);
}

/* Sends a held publish to the leader of its queue, or answers it if the queue is gone or the wait is over.
 * Returns false if the publish must go on waiting for a leader. */
static bool let_go(struct broker_shard *here, const struct vhost *vhost,
                   const struct vhost_view *view, struct held_publish *publish)
{
    const struct replicated_queue *queue = view_find_replicated(view, publish->queue);

    if (!queue)
        drop_late(here, publish);
    else if (queue->placement.leader.slot != LEADERLESS_SLOT)
        send_to(here, vhost, publish, queue->placement.leader);
    else if (here->shard->stopping ||
             here->shard->now_ms >= queue->placement.since_ms + REPLICA_PATIENCE_MS)
        drop(here, publish, true);
    else
        return false;
    return true;
}

static void pass(struct broker_shard *here, struct held_vhost *held, const struct vhost_view *view)
{
    if (failover_holds_much(here))
        failover_poll(here);
    held->version = view->version;
    for (uint32_t left = held->publishes.count; left > 0; left--) {
        struct held_publish publish = *RING_AT(&held->publishes, struct held_publish, 0);
        uint64_t bytes = bytes_of(&publish);
        ring_pop(&held->publishes);
        if (let_go(here, held->vhost, view, &publish))
            failover_of(here)->held_bytes -= bytes;
        else
            *RING_PUSH(&held->publishes, struct held_publish) = publish;
    }
}

/* Not within a transaction: they would become part of it. */
void failover_release(struct broker_shard *here)
{
    LIST_FOR_EACH (link, &failover_of(here)->held) {
        struct held_vhost *held = CONTAINER_OF(link, struct held_vhost, link);
        const struct vhost_view *view = catalog_view(held->vhost);
        if (view->version != held->version && here->stage.transaction == 0)
            pass(here, held, view);
    }
}

void failover_release_all(struct broker_shard *here)
{
    LIST_FOR_EACH_SAFE (link, &failover_of(here)->held) {
        struct held_vhost *held = CONTAINER_OF(link, struct held_vhost, link);
        pass(here, held, catalog_view(held->vhost));
        if (held->publishes.count > 0) {
            failover_poll(here);
            continue;
        }
        list_remove(link);
        mem_free(held->publishes.items);
        mem_free(held);
    }
}

/* ---- holding ---- */

/* NULL: the queue is gone. Sessions of the broker's own have no vhost, so it is found by the queue. */
static struct held_vhost *find_held(struct broker_shard *here, uint64_t queue)
{
    struct held_vhost *held;
    const struct vhost *vhost;
    struct hamt_iter iter;

    LIST_FOR_EACH (link, &failover_of(here)->held) {
        held = CONTAINER_OF(link, struct held_vhost, link);
        if (view_find_replicated(catalog_view(held->vhost), queue))
            return held;
    }
    hamt_iter_init(&iter, catalog_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)) && !view_find_replicated(catalog_view(vhost), queue))
        ;
    if (!vhost)
        return NULL;
    held = mem_alloc_zero(sizeof *held);
    held->vhost = vhost;
    list_push_back(&failover_of(here)->held, &held->link);
    failover_poll(here);
    return held;
}

/* The queue may have got a leader since the publish was routed. */
static bool goes_at_once(struct broker_shard *here, struct held_vhost *held,
                         struct held_publish *publish)
{
    const struct vhost_view *view = catalog_view(held->vhost);

    if (view->version != held->version)
        pass(here, held, view);
    return let_go(here, held->vhost, view, publish);
}

void failover_hold(struct broker_shard *here, uint64_t queue, struct message *message,
                   struct session_ref session, uint64_t seq)
{
    struct held_publish publish = {*message, queue, {.session = session, .seq = seq}};
    struct held_vhost *held = find_held(here, queue);

    if (!held) {
        drop_late(here, &publish);
        return;
    }
    if (here->stage.transaction == 0 && goes_at_once(here, held, &publish))
        return;
    if (here->stage.transaction != 0 && seq == 0)
        publish.part.seq = replicas_await_publish(here, &publish.part.session);
    /* Another queue may log the chunks of a large body, and the log may free them while this publish waits. */
    message_separate(here->shard, &here->queues.descriptors, &publish.message);
    failover_of(here)->held_bytes += bytes_of(&publish);
    *RING_PUSH(&held->publishes, struct held_publish) = publish;
}

bool failover_holds_much(const struct broker_shard *here)
{
    return failover_of(here)->held_bytes > HELD_BYTES_MAX;
}

bool failover_is_behind(const struct session *session)
{
    const struct route_cache *route = session->route;

    return route && ((route->is_leaderless && failover_holds_much(session->broker)) ||
                     (route->replicated_in && senders_are_behind(session)));
}

bool failover_keeps_much(const struct broker_shard *here)
{
    return failover_holds_much(here) || senders_keep_much(here);
}

bool failover_queue_is_behind(const struct broker_shard *here, const struct queue_ref *queue)
{
    return (queue->slot == LEADERLESS_SLOT && failover_holds_much(here)) ||
           (senders_keep_much(here) && sender_is_behind(here, queue->incarnation));
}
