/* SPDX-License-Identifier: Apache-2.0 */
/* A transaction's barrier waits on each shard until the replicated queues there have committed their part. */
#include "base/mem.h"
#include "broker/durable.h"
#include "broker/replicas_internal.h"

/* One transaction on one shard. Owner: replicas->transactions. Freed by: its barrier. */
struct replicated_part {
    struct list link;
    uint64_t transaction;
    uint32_t open; /* rounds that are not committed */
    bool has_failed;
    struct operation *barrier; /* NULL: it has not come yet */
};

static struct replicated_part *find_part(struct broker_shard *here, uint64_t transaction)
{
    LIST_FOR_EACH (link, &here->replicas->transactions) {
        struct replicated_part *part = CONTAINER_OF(link, struct replicated_part, link);
        if (part->transaction == transaction)
            return part;
    }
    return NULL;
}

static void on_committed(struct operation *operation, struct broker_shard *here)
{
    struct replicated_part *part = operation->context;

    part->has_failed |= operation->refusal.code != REFUSAL_NONE;
    if (--part->open == 0 && part->barrier)
        part->barrier->step(part->barrier, here);
}

void replicas_join_transaction(struct broker_shard *here, struct queue *queue, uint64_t round)
{
    struct replicated_part *part = find_part(here, here->stage.transaction);
    struct operation wait = {.done = on_committed};

    if (!part) {
        part = mem_alloc_zero(sizeof *part);
        part->transaction = here->stage.transaction;
        list_push_back(&here->replicas->transactions, &part->link);
    }
    part->has_failed |= round == 0;
    if (round == 0)
        return;
    part->open++;
    wait.context = part;
    durable_change(here, queue, round, operation_new(here, &wait, sizeof wait, 0));
}

bool replicas_hold_barrier(struct broker_shard *here, struct operation *barrier,
                           uint64_t transaction, operation_step step)
{
    struct replicated_part *part = find_part(here, transaction);

    if (!part)
        return false;
    if (part->open > 0) {
        barrier->step = step;
        part->barrier = barrier;
        return true;
    }
    if (part->has_failed)
        refuse(&barrier->refusal, REFUSAL_PRECONDITION_FAILED, "partial tx completion");
    list_remove(&part->link);
    mem_free(part);
    return false;
}
