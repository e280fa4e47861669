/* SPDX-License-Identifier: Apache-2.0 */
/* Operations wait for a leader. They look for it every few milliseconds: failovers are short and rare. */
#include "broker/remote/failover.h"

#include "base/mem.h"
#include "broker/session/far.h"
#include "broker/remote/replicas.h"
#include "broker/remote/senders.h"
#include "broker/session/mail.h"
#include "broker/state/peers.h"

#define POLL_MS 10U

/* Owner: failover.errands. */
struct waiting_errand {
    struct list link;
    struct queue_errand errand;
    bool awaits_link; /* Its queue has no replicas, so it waits for the link to the queue's node. */
};

static const struct replicated_queue *find_queue(struct broker_shard *here,
                                                 const struct queue_errand *errand)
{
    return view_find_replicated(broker_view(here, errand->vhost), errand->queue->incarnation);
}

void failover_send(struct operation *operation, struct broker_shard *here, struct queue_ref queue,
                   operation_step step)
{
    senders_catch_up(here, queue.incarnation);
    failover_release(here);
    operation_send(operation, here, queue.shard, step);
}

/* ---- giving up ---- */

/* `home` is the node that cannot be reached, or NULL if the queue is gone. */
static void refuse_errand(struct broker_shard *here, const struct queue_errand *errand,
                          const uint32_t *home)
{
    const struct far_question asked = {
        .queue = *errand->queue, .vhost = errand->vhost->name, .name = errand->name};
    struct operation *operation = errand->operation;
    struct peer_facts leader;

    if (home && peer_find(here->node, *home, &leader))
        far_refuse_down(&operation->refusal, leader.name, &asked);
    else
        refuse_no_queue(&operation->refusal, errand->name, errand->vhost);
    operation_send(operation, here, operation->origin, errand->give_up);
}

static void give_up(struct broker_shard *here, const struct queue_errand *errand)
{
    const struct replicated_queue *queue = find_queue(here, errand);

    refuse_errand(here, errand, queue ? &queue->group.leader : NULL);
}

static bool has_waited_enough(const struct broker_shard *here, const struct queue_errand *errand)
{
    return here->shard->stopping || here->shard->now_ms >= errand->operation->patient_until_ms ||
           (errand->is_withdrawn && *errand->is_withdrawn);
}

/* ---- waiting ---- */

static void begin_waiting(struct broker_shard *here, void *moving)
{
    list_push_back(&failover_of(here)->errands, &((struct waiting_errand *)moving)->link);
    failover_poll(here);
}

static void wait_on(struct broker_shard *here, uint16_t shard, const struct queue_errand *errand,
                    bool awaits_link)
{
    struct waiting_errand *waiting = mem_alloc(sizeof *waiting);

    waiting->errand = *errand;
    waiting->awaits_link = awaits_link;
    errand->operation->refusal.code = REFUSAL_NONE;
    if (errand->operation->patient_until_ms == 0)
        errand->operation->patient_until_ms = here->shard->now_ms + REPLICA_PATIENCE_MS;
    if (shard == here->shard->id)
        begin_waiting(here, waiting);
    else
        broker_move(here, shard, waiting, begin_waiting);
}

/* Did the request come over a link? Then the node that sent it looks for the leader itself. */
static bool is_for_another_node(const struct broker_shard *here, const struct queue_errand *errand)
{
    return errand->operation->origin == node_link_shard(here->node);
}

bool failover_is_hopeless(const struct node *node, const struct replica_group *group)
{
    return group->count == 1 && group->leader != node->home &&
           !peer_is_heard(node, group->leader) && !peer_is_awaited(node, group->leader);
}

static bool is_on_awaited_node(const struct node *node, struct queue_ref queue)
{
    return queue.shard == node_link_shard(node) && queue.slot < PEERS_MAX &&
           peer_is_awaited(node, peer_home(node, queue.slot));
}

/* It waits on the shard that asked, and so goes on behind the publishes that are held there. */
bool failover_retries(struct broker_shard *here, const struct queue_errand *errand)
{
    const struct replicated_queue *queue = find_queue(here, errand);

    if (is_for_another_node(here, errand) ||
        (queue ? failover_is_hopeless(here->node, &queue->group)
               : !is_on_awaited_node(here->node, *errand->queue)))
        return false;
    wait_on(here, errand->operation->origin, errand, !queue);
    return true;
}

bool failover_retries_far(struct broker_shard *here, const struct far_answer *answer,
                          const struct queue_errand *errand)
{
    bool may_be_elsewhere = answer->is_gone && find_queue(here, errand);
    bool is_unreached = errand->operation->refusal.code == REFUSAL_NOT_FOUND;

    return (may_be_elsewhere || is_unreached) && failover_retries(here, errand);
}

bool failover_defers(struct broker_shard *here, struct queue *queue,
                     const struct queue_errand *errand)
{
    if (queue && queue->state == QUEUE_FOLLOWING)
        replicas_update(here, queue); /* the asker may have seen first that this copy leads */
    if (!queue || queue->state == QUEUE_DELETING)
        return false;
    if (queue->state == QUEUE_LIVE && (errand->takes_any_leader || queue_serves(queue)))
        return false;
    if (queue->state == QUEUE_LIVE) {
        queue_touch(queue); /* x-expires must not delete a queue that a client waits for */
        wait_on(here, here->shard->id, errand, false);
    } else if (!failover_retries(here, errand)) {
        give_up(here, errand);
    }
    return true;
}

/* False: it goes on waiting. If the queue was deleted, the step runs here and finds no queue: the old leader may be down. */
static bool go_on(struct broker_shard *here, const struct queue_errand *errand)
{
    const struct replicated_queue *queue = find_queue(here, errand);
    bool looks_up = queue && here->shard->id == errand->operation->origin;
    bool is_leaderless = looks_up && queue->placement.leader.slot == LEADERLESS_SLOT;

    if (has_waited_enough(here, errand) ||
        (is_leaderless && here->shard->now_ms >= queue->placement.since_ms + REPLICA_PATIENCE_MS)) {
        give_up(here, errand);
        return true;
    }
    if (is_leaderless)
        return false;
    if (looks_up)
        *errand->queue = queue->placement.leader;
    else if (!queue && errand->queue->shard == node_link_shard(here->node))
        *errand->queue = (struct queue_ref){.shard = here->shard->id, .slot = LEADERLESS_SLOT};
    failover_send(errand->operation, here, *errand->queue, errand->step);
    return true;
}

/* False: it goes on waiting. If the link does not return, the link shard refuses the request. */
static bool go_on_over_link(struct broker_shard *here, const struct queue_errand *errand)
{
    uint32_t home = peer_home(here->node, errand->queue->slot);

    if (has_waited_enough(here, errand)) {
        refuse_errand(here, errand, &home);
        return true;
    }
    if (far_is_unlinked(here->node, *errand->queue) && peer_is_awaited(here->node, home))
        return false;
    failover_send(errand->operation, here, *errand->queue, errand->step);
    return true;
}

/* ---- the turn ---- */

void failover_turn(struct broker_shard *here)
{
    struct list errands;
    struct list *link;

    if (LIKELY(!failover_of(here)->is_due))
        return;
    failover_of(here)->is_due = false;
    failover_release_all(here);
    list_take_all(&errands, &failover_of(here)->errands);
    while ((link = list_pop_front(&errands))) {
        struct waiting_errand *waiting = CONTAINER_OF(link, struct waiting_errand, link);
        if (waiting->awaits_link ? go_on_over_link(here, &waiting->errand)
                                 : go_on(here, &waiting->errand))
            mem_free(waiting);
        else
            begin_waiting(here, waiting);
    }
}

bool failover_is_due(const struct broker_shard *here)
{
    return failover_of(here)->is_due;
}

void failover_wake(struct broker_shard *here)
{
    failover_of(here)->is_due =
        !list_is_empty(&failover_of(here)->errands) || !list_is_empty(&failover_of(here)->held);
}

void failover_poll(struct broker_shard *here)
{
    if (here->shard->stopping)
        failover_wake(here);
    else if (!timer_is_running(&failover_of(here)->timer))
        timer_start(&here->shard->timers, &failover_of(here)->timer, here->shard->now_ms + POLL_MS);
}

static void on_timer(struct timer *timer)
{
    failover_wake(CONTAINER_OF(timer, struct failover, timer)->here);
}

void failover_init(struct broker_shard *here)
{
    struct failover *self = shard_service_new(here, SERVICE_FAILOVER, sizeof *self);

    self->here = here;
    list_init(&self->errands);
    list_init(&self->held);
    timer_init(&self->timer, on_timer);
}
