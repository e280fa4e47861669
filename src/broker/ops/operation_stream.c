/* SPDX-License-Identifier: Apache-2.0 */
/* A query goes to the stream's leader, on this node or another. */
#include "broker/ops/operation_stream.h"

#include "broker/commit/durable.h"
#include "broker/remote/failover.h"
#include "broker/session/far.h"
#include "core/stream/stream.h"

static void query_look(struct operation *operation, struct broker_shard *here);

static struct queue_errand query_errand(struct stream_query *query)
{
    return (struct queue_errand){.operation = &query->operation,
                                 .vhost = query->vhost,
                                 .name = query->stream,
                                 .queue = &query->queue,
                                 .step = query_look,
                                 .give_up = operation_return};
}

static void give_up(struct stream_query *query, struct broker_shard *here)
{
    refuse_no_queue(&query->operation.refusal, query->stream, query->vhost);
    operation_return(&query->operation, here);
}

static void answered_far(struct operation *operation, struct broker_shard *here,
                         const struct far_answer *answer)
{
    struct stream_query *query = CONTAINER_OF(operation, struct stream_query, operation);
    const struct queue_errand errand = query_errand(query);

    if (failover_retries_far(here, answer, &errand))
        return;
    query->facts = answer->facts;
    if (answer->is_gone)
        give_up(query, here);
    else
        operation_return(operation, here);
}

/* A publisher that learns an id never sends those entries again, so they must be safe. */
static void answer(struct stream_query *query, struct broker_shard *here,
                   struct stream_queue *stream)
{
    struct enqueue_result barrier =
        query->name.len > 0 ? stream_barrier(stream) : (struct enqueue_result){0};

    query->facts = stream_facts_of(stream, query->name);
    if (barrier.is_refused)
        give_up(query, here);
    else
        durable_change(here, &stream->queue, barrier.lsn, &query->operation);
}

/* On the stream's shard. */
static void query_look(struct operation *operation, struct broker_shard *here)
{
    struct stream_query *query = CONTAINER_OF(operation, struct stream_query, operation);
    struct queue *queue = queue_find(&here->queues, query->queue);
    const struct queue_errand errand = query_errand(query);
    const struct far_question question = {.kind = FAR_STREAM,
                                          .queue = query->queue,
                                          .vhost = query->vhost->name,
                                          .name = query->stream,
                                          .tag = query->name};

    if (failover_defers(here, queue, &errand))
        return;
    if (queue_is_live(queue))
        answer(query, here, stream_of(queue));
    else if (!queue && far_is_here(here))
        far_ask(operation, here, &question, answered_far);
    else
        give_up(query, here);
}

void stream_query_start(struct broker_shard *here, const struct stream_query *request)
{
    struct stream_query *query =
        operation_new(here, request, sizeof *request, request->stream.len + request->name.len);
    const struct queue_record *record =
        view_find_queue(broker_view(here, query->vhost), query->stream);

    operation_keep(&query->operation, &query->stream);
    operation_keep(&query->operation, &query->name);
    if (!record || record->ref.type != QUEUE_STREAM) {
        give_up(query, here);
        return;
    }
    query->queue = record->ref;
    operation_send(&query->operation, here, query->queue.shard, query_look);
}
