/* SPDX-License-Identifier: Apache-2.0 */
/* Probing a consumer, and annotating a delivery, on the shard or node of the queue. */
#include "broker/ops/operation_delivery.h"

#include "broker/limits/meter.h"
#include "broker/remote/holdings.h"
#include "broker/session/far.h"
#include "broker/state/peers.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/lane/delivery_count.h"

static void probed_far(struct operation *operation, struct broker_shard *here,
                       const struct far_answer *answer)
{
    struct probe *probe = CONTAINER_OF(operation, struct probe, operation);

    if (answer->is_gone)
        refuse(&operation->refusal, REFUSAL_NOT_FOUND, "the consumer has ended");
    probe->available = answer->messages;
    probe->is_active = answer->consumers > 0;
    operation_return(operation, here);
}

static void probe_queue(struct operation *operation, struct broker_shard *here)
{
    struct probe *probe = CONTAINER_OF(operation, struct probe, operation);
    struct consumer *consumer = consumer_find(&here->queues, probe->consumer);

    if (far_is_here(here)) {
        const struct far_question question = {
            .kind = FAR_PROBE, .queue = probe->queue, .consumer = probe->consumer};
        far_ask(operation, here, &question, probed_far);
        return;
    }
    if (consumer && consumer->queue) {
        consumer->queue->ops->dispatch(consumer->queue);
        probe->is_active = consumer_is_active(consumer);
        probe->available = (uint32_t)MIN(consumer_available(consumer), (uint64_t)UINT32_MAX);
    } else {
        refuse(&operation->refusal, REFUSAL_NOT_FOUND, "the consumer has ended");
    }
    operation_return(operation, here);
}

void probe_start(struct broker_shard *here, const struct probe *request)
{
    struct probe *probe = operation_new(here, request, sizeof *request, 0);

    operation_send(&probe->operation, here, probe->queue.shard, probe_queue);
}

/* ---- annotations ---- */

struct annotate {
    struct operation operation;
    struct ledger_run delivery;
    struct str annotations;
    bool is_for_any_queue;
};

static void annotated_far(struct operation *operation, struct broker_shard *here,
                          const struct far_answer *answer)
{
    (void)answer;
    operation_return(operation, here);
}

static void annotate_in_queue(struct operation *operation, struct broker_shard *here)
{
    const struct annotate *annotate = CONTAINER_OF(operation, struct annotate, operation);
    const struct ledger_run *delivery = &annotate->delivery;
    struct queue *queue = queue_find(&here->queues, delivery->queue);

    if (far_is_here(here)) {
        const struct far_question question = {.kind = FAR_ANNOTATE,
                                              .queue = delivery->queue,
                                              .consumer = delivery->consumer,
                                              .position = delivery->position,
                                              .is_for_any_queue = annotate->is_for_any_queue,
                                              .arguments = annotate->annotations};
        far_ask(operation, here, &question, annotated_far);
        return;
    }
    if (queue && (annotate->is_for_any_queue || tells_returns(queue)) &&
        meter_admits_annotations(queue, annotate->annotations.len))
        queue_annotate(queue, delivery->position, annotate->annotations,
                       peer_has_disk_alarm(here->node, here->node->home));
    operation_return(operation, here);
}

void session_annotate(struct session *session, uint64_t tag, struct str annotations,
                      bool is_for_any_queue)
{
    struct annotate request = {.annotations = annotations, .is_for_any_queue = is_for_any_queue};
    struct annotate *annotate;

    if (!ledger_find(&session->ledger, tag, &request.delivery) ||
        !holdings_locate(session, &request.delivery))
        return;
    annotate = operation_new(session->broker, &request, sizeof request, annotations.len);
    operation_keep(&annotate->operation, &annotate->annotations);
    operation_send(&annotate->operation, session->broker, request.delivery.queue.shard,
                   annotate_in_queue);
}
