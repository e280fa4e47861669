/* SPDX-License-Identifier: Apache-2.0 */
/* Each order is one call to the queue's shard. */
#include "broker/remote/replicas_order.h"

#include "base/err.h"
#include "broker/remote/replicas.h"
#include "broker/state/peers.h"
#include "io/call.h"

#define KEEP_LEAD_MS 500U

struct queue_call {
    struct call call;
    struct queue_ref queue;
    const struct replica_order *order; /* of replicas_order */
    enum replica_answer answer;
    const struct replica_group *group; /* of replicas_read_progress */
    struct member_progress *progress;
};

/* This node's queue object. False: the queue is gone, or has another home. */
static bool find_queue(struct node *node, struct str vhost_name, struct str name,
                       struct queue_ref *out)
{
    const struct vhost *vhost = catalog_find_vhost(node->catalog, vhost_name);
    const struct vhost_view *view = vhost ? catalog_view(vhost) : NULL;
    const struct queue_record *record = view ? view_find_any_queue(view, name) : NULL;
    const struct replicated_queue *replicated;

    if (!record || queue_home(record) != node->home)
        return false;
    replicated = view_find_replicated(view, record->ref.incarnation);
    *out = replicated ? replicated->placement.copy : record->ref;
    return out->shard < node->settings.shards;
}

static bool call_queue(struct node *node, struct str vhost, struct str name, struct queue_call *ask,
                       call_step *step)
{
    struct reclaim_pin pin;
    bool is_here;

    reclaim_pin(node->reclaim, &pin);
    is_here = find_queue(node, vhost, name, &ask->queue);
    reclaim_unpin(node->reclaim, &pin);
    return is_here && call_wait(&ask->call, node->shards->shards[ask->queue.shard], step,
                                CALL_WAITS_ALWAYS) == 0;
}

/* ---- orders ---- */

static enum replica_answer add_member(struct broker_shard *here, struct queue *queue, uint32_t node)
{
    struct peer_facts facts;
    struct replica *replica =
        peer_find(here->node, node, &facts) ? replicas_found(here, queue) : NULL;

    if (replica && replica->group.count >= GROUP_PLANNED_MAX &&
        !group_find(&replica->group, node) && peers_have_older(here->node, PEER_VERSION_0_12))
        return REPLICA_IS_FULL;
    return replica ? replica_add_member(replica, node) : REPLICA_BUSY;
}

static enum replica_answer delete_member(struct replica *replica, uint32_t node)
{
    enum replica_answer answer = replica_remove_member(replica, node);

    return answer == REPLICA_IS_LEADER ? replica_hand_over_to_any(replica) : answer;
}

/* A policy may have been set a moment ago: its mirrors must be members first. */
static enum replica_answer set_syncing(struct broker_shard *here, struct queue *queue,
                                       bool is_wanted)
{
    struct replica *replica;

    if (!queue->copy)
        replicas_update(here, queue);
    replica = replica_of(queue);
    if (!replica)
        return REPLICA_BEGUN;
    return replica->proposed ? REPLICA_BUSY : replica_sync(replica, is_wanted);
}

static enum replica_answer begin(struct broker_shard *here, struct queue *queue,
                                 const struct replica_order *order)
{
    if (order->kind == ORDER_ADD_MEMBER)
        return add_member(here, queue, order->node);
    if (order->kind == ORDER_SYNC || order->kind == ORDER_CANCEL_SYNC)
        return set_syncing(here, queue, order->kind == ORDER_SYNC);
    if (!queue->copy)
        return REPLICA_NO_MEMBER;
    if (order->kind == ORDER_HAND_OVER && here->shard->now_ms < replica_of(queue)->kept_until_ms)
        return REPLICA_BUSY;
    return order->kind == ORDER_HAND_OVER ? replica_hand_over(replica_of(queue), order->node)
                                          : delete_member(replica_of(queue), order->node);
}

static void give_order(struct call *call, struct shard *shard)
{
    struct queue_call *ask = CONTAINER_OF(call, struct queue_call, call);
    struct queue *queue = queue_find(&broker_of(shard)->queues, ask->queue);

    if (queue_is_live(queue) && !shard->stopping)
        ask->answer = begin(broker_of(shard), queue, ask->order);
    call_end(call, 0);
}

enum replica_answer replicas_order(struct node *node, const struct replica_order *order)
{
    struct queue_call ask = {.order = order, .answer = REPLICA_BUSY};

    (void)call_queue(node, order->vhost, order->name, &ask, give_order);
    return ask.answer;
}

static void keep_lead(struct call *call, struct shard *shard)
{
    struct queue_call *ask = CONTAINER_OF(call, struct queue_call, call);
    const struct queue *queue = queue_find(&broker_of(shard)->queues, ask->queue);
    struct replica *replica = queue ? replica_of(queue) : NULL;

    call_end(call, !replica || replica_keep_lead(replica, KEEP_LEAD_MS) ? 0 : ERR_AGAIN);
}

bool replicas_keep_lead(struct node *node, struct str vhost, struct str name)
{
    struct queue_call ask = {0};

    return call_queue(node, vhost, name, &ask, keep_lead);
}

/* ---- progress ---- */

static void read_progress(struct call *call, struct shard *shard)
{
    struct queue_call *ask = CONTAINER_OF(call, struct queue_call, call);
    const struct queue *queue = queue_find(&broker_of(shard)->queues, ask->queue);
    const struct replica *replica = queue ? replica_of(queue) : NULL;
    bool leads = replica && replica->leader;

    for (uint32_t i = 0; leads && i < ask->group->count; i++)
        ask->progress[i] = replica_progress(replica, ask->group->members[i].node);
    call_end(call, leads ? 0 : ERR_NOT_FOUND);
}

bool replicas_read_progress(struct node *node, struct str vhost, struct str name,
                            const struct replica_group *group,
                            struct member_progress out[GROUP_MEMBERS_MAX])
{
    struct queue_call ask = {.group = group, .progress = out};

    return call_queue(node, vhost, name, &ask, read_progress);
}
