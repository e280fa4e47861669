/* SPDX-License-Identifier: Apache-2.0 */
/* A transaction's barrier waits on each shard until the replicated queues there have committed their part. */
#include "base/mem.h"
#include "broker/commit/durable.h"
#include "broker/remote/replicas_internal.h"

/* One transaction on one shard. Owner: replicas->transactions. Freed by: its barrier. */
struct replicated_part {
    struct list link;
    uint64_t transaction;
    uint32_t open; /* rounds that are not committed; 1 more while `holder` waits */
    bool has_failed;
    struct operation *barrier; /* NULL: it has not come yet */
    bool has_holder;
    struct session holder; /* gets the confirms of its publishes that wait for a leader */
    struct deferred released;
};

static struct replicated_part *find_part(struct broker_shard *here, uint64_t transaction)
{
    LIST_FOR_EACH (link, &replicas_here(here)->transactions) {
        struct replicated_part *part = CONTAINER_OF(link, struct replicated_part, link);
        if (part->transaction == transaction)
            return part;
    }
    return NULL;
}

/* Of the transaction that works here now. */
static struct replicated_part *current_part(struct broker_shard *here)
{
    struct replicated_part *part = find_part(here, here->stage.transaction);

    if (part)
        return part;
    part = mem_alloc_zero(sizeof *part);
    part->transaction = here->stage.transaction;
    list_push_back(&replicas_here(here)->transactions, &part->link);
    return part;
}

static void close_one(struct replicated_part *part, struct broker_shard *here, bool has_failed)
{
    part->has_failed |= has_failed;
    if (--part->open == 0 && part->barrier)
        part->barrier->step(part->barrier, here);
}

/* ---- publishes that wait for a leader, or for the queues behind an exchange that remembers ---- */

static void on_released(struct deferred *work, struct shard *shard)
{
    struct replicated_part *part = CONTAINER_OF(work, struct replicated_part, released);
    bool is_hopeless = durable_is_hopeless(broker_of(shard));
    bool has_failed = part->holder.confirms.refused > 0 || is_hopeless;

    part->holder.is_closing = false;
    if (part->holder.confirms.pending > 0 && !is_hopeless)
        return; /* more of the transaction has come meanwhile */
    session_end(&part->holder);
    part->has_holder = false;
    close_one(part, broker_of(shard), has_failed);
}

/* A session cannot end while it is told its confirms. */
static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct replicated_part *part = CONTAINER_OF(session, struct replicated_part, holder);

    (void)tag;
    (void)answer;
    if (session->confirms.pending > 0 || session->is_closing)
        return;
    session->is_closing = true;
    shard_defer(session->broker->shard, &part->released, on_released);
}

uint64_t replicas_await_publish(struct broker_shard *here, struct session_ref *session)
{
    static const struct session_events events = {.confirm = on_confirm};
    struct replicated_part *part = current_part(here);

    if (!part->has_holder) {
        session_open(&part->holder, here, NULL, NULL, NULL, &events);
        part->has_holder = true;
        part->open++;
    }
    *session = part->holder.ref;
    return confirms_add(&part->holder.confirms, 1);
}

void replicas_give_up_publishes(struct broker_shard *here)
{
    LIST_FOR_EACH (link, &replicas_here(here)->transactions) {
        struct replicated_part *part = CONTAINER_OF(link, struct replicated_part, link);
        if (!part->has_holder || part->holder.is_closing)
            continue;
        part->holder.is_closing = true;
        shard_defer(here->shard, &part->released, on_released);
    }
}

/* ---- rounds ---- */

static void on_committed(struct operation *operation, struct broker_shard *here)
{
    close_one(operation->context, here, operation->refusal.code != REFUSAL_NONE);
}

void replicas_join_transaction(struct broker_shard *here, struct queue *queue, uint64_t round)
{
    struct replicated_part *part = current_part(here);
    struct operation wait = {.done = on_committed};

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
        refuse_commit(&barrier->refusal);
    list_remove(&part->link);
    mem_free(part);
    return false;
}
