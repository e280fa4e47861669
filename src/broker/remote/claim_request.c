/* SPDX-License-Identifier: Apache-2.0 */
/* Claims travel to the leader's shard, here or on another node, and come back with the answers. */
#include "broker/remote/claim_request.h"

#include "broker/commit/durable.h"
#include "broker/remote/replicas.h"
#include "broker/session/far.h"

/* The asker may have seen first that this copy leads. Returns NULL if it does not. */
static struct replica *find_leading(struct broker_shard *here, struct queue *queue)
{
    if (queue && queue->state == QUEUE_FOLLOWING)
        replicas_update(here, queue);
    return queue && queue->state == QUEUE_LIVE && queue->copy && replica_of(queue)->leader
               ? replica_of(queue)
               : NULL;
}

/* ---- consumers ---- */

bool claims_hold_consumer_back(struct broker_shard *here, struct queue *queue,
                               const struct consumer_standing *claimed)
{
    const struct replica *replica = find_leading(here, queue);

    return replica && replica->copy.awaits_claims &&
           (claimed->epoch == 0 || replica_claim_time(replica, claimed->epoch) == CLAIM_IS_EARLY);
}

bool claims_keep_standing(const struct queue *queue, const struct consumer_standing *claimed)
{
    return queue->copy && claimed->epoch != 0 &&
           replica_claim_time(replica_of(queue), claimed->epoch) == CLAIM_IS_IN_TIME;
}

uint32_t claims_epoch_of(const struct queue *queue)
{
    return queue->copy && queue->ref.type != QUEUE_STREAM ? replica_of(queue)->epoch : 0;
}

/* ---- deliveries ---- */

static void refuse_for_now(struct operation *operation)
{
    refuse(&operation->refusal, REFUSAL_RESOURCE_LOCKED, "the queue takes no claim here and now");
}

static void answered_far(struct operation *operation, struct broker_shard *here,
                         const struct far_answer *answer)
{
    struct claim_request *request = CONTAINER_OF(operation, struct claim_request, operation);

    if (answer->is_gone)
        refuse_for_now(operation);
    request->leader_epoch = answer->standing.epoch;
    request->is_committed = answer->standing.is_kept;
    operation_return(operation, here);
}

static void ask_far(struct claim_request *request, struct broker_shard *here)
{
    const struct far_question question = {.kind = FAR_CLAIM,
                                          .queue = request->queue,
                                          .vhost = request->vhost,
                                          .name = request->queue_name,
                                          .consumer = request->consumer,
                                          .position = request->lowest_settled,
                                          .standing.epoch = request->epoch,
                                          .claims = request->claims,
                                          .claim_count = request->count};

    far_ask(&request->operation, here, &question, answered_far);
}

static bool can_decide(const struct claim_request *request, const struct replica *replica,
                       const struct consumer *consumer)
{
    if (!replica || claims_epoch_of(replica->queue) == 0)
        return false;
    if (request->count == 0)
        return true;
    return replica_claim_time(replica, request->epoch) != CLAIM_IS_EARLY &&
           (request->consumer.generation == 0 || (consumer && consumer->queue == replica->queue));
}

static void decide(struct operation *operation, struct broker_shard *here)
{
    struct claim_request *request = CONTAINER_OF(operation, struct claim_request, operation);
    struct replica *replica;
    struct consumer *consumer;

    if (far_is_here(here)) {
        ask_far(request, here);
        return;
    }
    replica = find_leading(here, queue_find(&here->queues, request->queue));
    consumer = consumer_find(&here->queues, request->consumer);
    if (!can_decide(request, replica, consumer)) {
        refuse_for_now(operation);
        operation_return(operation, here);
        return;
    }
    request->leader_epoch = replica->epoch;
    request->is_committed = request->count == 0 && request->epoch == replica->epoch;
    replica_decide_claims(replica, request->epoch, consumer, request->claims, request->count);
    if (request->is_committed)
        durable_change(here, replica->queue, replica_commit_settles(replica), operation);
    else
        operation_return(operation, here);
}

void claim_request_start(struct broker_shard *here, const struct claim_request *request)
{
    struct claim_request *own =
        operation_new(here, request, sizeof *request, request->vhost.len + request->queue_name.len);

    operation_keep(&own->operation, &own->vhost);
    operation_keep(&own->operation, &own->queue_name);
    operation_send(&own->operation, here, own->queue.shard, decide);
}
