/* SPDX-License-Identifier: Apache-2.0 */
/* How operations begin, travel between shards, wait and come back. */
#include "broker/commit/operation.h"

#include "base/bug.h"
#include "base/mem.h"
#include "broker/commit/durable.h"
#include "broker/commit/pipeline.h"
#include "broker/session/mail.h"

void *operation_new(struct broker_shard *here, const void *request, size_t size, size_t text_bytes)
{
    struct operation *operation = mem_alloc(size + text_bytes);

    memcpy(operation, request, size);
    operation->origin = here->shard->id;
    operation->text = (char *)operation + size;
    return operation;
}

void operation_keep(struct operation *operation, struct str *string)
{
    if (string->len > 0)
        memcpy(operation->text, string->data, string->len);
    string->data = operation->text;
    operation->text += string->len;
}

static void arrive(struct broker_shard *here, void *moving)
{
    struct operation *operation = moving;

    operation->step(operation, here);
}

void operation_send(struct operation *operation, struct broker_shard *here, uint16_t to,
                    operation_step step)
{
    operation->step = step;
    if (to == here->shard->id)
        step(operation, here);
    else
        broker_move(here, to, operation, arrive);
}

static void finish(struct operation *operation, struct broker_shard *here)
{
    if (operation->audit)
        operation->audit(operation, here);
    if (operation->pipeline) {
        pipeline_ended(operation, here);
        return;
    }
    operation->done(operation, here);
    mem_free(operation);
}

void operation_wait_for_catalog(struct operation *operation, struct broker_shard *here)
{
    operation->lsn = atomic_load(&here->node->catalog_lsn);
    operation->lsn_shard = CATALOG_SHARD;
}

static bool is_durable(const struct operation *operation, const struct broker_shard *here)
{
    const struct broker_shard *there = here->node->brokers[operation->lsn_shard];
    return operation->lsn == 0 || log_durable(there->stage.stream) >= operation->lsn;
}

static void tell_promised(struct broker_shard *here, void *pipeline)
{
    (void)here;
    pipeline_promised(pipeline);
}

/* The client's shard hears of this before it hears of the end: mail keeps its order. */
void operation_promise(struct operation *operation, struct broker_shard *here)
{
    if (!operation->pipeline || operation->was_promised || operation->refusal.code != 0)
        return;
    operation->was_promised = true;
    if (operation->origin == here->shard->id)
        pipeline_promised(operation->pipeline);
    else
        broker_move(here, operation->origin, operation->pipeline, tell_promised);
}

/* ---- another backend is to be asked ---- */

/* An operation that waits for an answer. */
struct unsettled {
    struct operation *operation;
    struct broker_shard *here;
    struct inquiry *inquiry;
};

static void on_known(void *context)
{
    struct unsettled *unsettled = context;
    struct operation *operation = unsettled->operation;
    struct broker_shard *here = unsettled->here;

    mem_free(unsettled);
    operation->step(operation, here);
}

/* Whoever starts an operation begins again after REFUSAL_LATER if that comes at once. One that has been on other shards, and finds
 * that all has changed, comes back too late for that: the client's frame is gone. So it waits itself, and repeats its step. */
static bool waits_itself(struct operation *operation, struct broker_shard *here)
{
    struct unsettled *unsettled;

    if (LIKELY(operation->refusal.code != REFUSAL_LATER) || !operation->step)
        return false;
    operation->refusal.code = REFUSAL_NONE;
    unsettled = mem_alloc(sizeof *unsettled);
    *unsettled = (struct unsettled){operation, here, NULL};
    unsettled->inquiry =
        inquiry_start(operation->by.identity->rights, here->shard, on_known, unsettled);
    return true;
}

/* ---- the end ---- */

void operation_return(struct operation *operation, struct broker_shard *here)
{
    if (!operation->done) {
        mem_free(operation);
        return;
    }
    if (waits_itself(operation, here))
        return;
    if (UNLIKELY(operation->place != 0)) {
        operation_send(operation, here, CATALOG_SHARD, operation->await_place);
        return;
    }
    /* Nothing has happened, so there is nothing to wait for: who began it looks for this refusal now, and never again. */
    if (UNLIKELY(operation->refusal.code == REFUSAL_LATER)) {
        finish(operation, here);
        return;
    }
    if (!is_durable(operation, here)) {
        if (here->shard->id == operation->lsn_shard) {
            durable_operation(here, operation);
            operation_promise(operation, here);
        } else {
            operation_send(operation, here, operation->lsn_shard, operation_return);
        }
        return;
    }
    operation_send(operation, here, operation->origin, finish);
}

void operation_next_shard(struct operation *operation, struct broker_shard *here,
                          operation_step step)
{
    if (here->shard->id + 1U < here->shard->count)
        operation_send(operation, here, (uint16_t)(here->shard->id + 1), step);
    else
        operation_return(operation, here);
}

void operation_after_commit(struct operation *operation, struct broker_shard *here,
                            operation_step step)
{
    operation->step = step;
    operation->next = here->after_commit;
    here->after_commit = operation;
}

void operation_after_queue(struct operation *operation, struct queue *queue, operation_step step)
{
    operation->step = step;
    operation->next = queue->waiters;
    queue->waiters = operation;
}

void operation_run_all(struct operation *list, struct broker_shard *here)
{
    while (list) {
        struct operation *operation = list;
        list = operation->next;
        operation->next = NULL;
        operation->step(operation, here);
    }
}
