/* SPDX-License-Identifier: Apache-2.0 */
/* A transaction's records carry its number; those without a commit record behind them are undone at
 * recovery (core/recovery). */
#include "broker/ops/transaction.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/mem.h"
#include "broker/session/client_ack.h"
#include "broker/session/mail.h"
#include "broker/state/service.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/stream/transaction.h"

/* Transactions begun on this shard that have no commit record yet. */
struct open_transactions {
    uint64_t *ids;
    uint32_t count;
    uint32_t capacity;
    void (*on_commit)(struct broker_shard *here, void *context); /* NULL: nobody waits */
    void *context;
};

static struct open_transactions *open_of(const struct broker_shard *here)
{
    return here->services[SERVICE_TRANSACTIONS];
}

void transactions_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_TRANSACTIONS, sizeof(struct open_transactions));
}

void transactions_free(struct broker_shard *here)
{
    mem_free(open_of(here)->ids);
}

/* ---- where it begins ---- */

static void add_open(struct open_transactions *open, uint64_t id)
{
    ARRAY_RESERVE(open->ids, open->capacity, open->count + 1, 8);
    open->ids[open->count++] = id;
}

static void remove_open(struct open_transactions *open, uint64_t id)
{
    for (uint32_t i = 0; i < open->count; i++) {
        if (open->ids[i] != id)
            continue;
        open->ids[i] = open->ids[--open->count];
        return;
    }
    BUG_ON(true, "transaction %llu is not open", (unsigned long long)id);
}

void transaction_begin(struct session *session)
{
    struct broker_shard *here = session->broker;

    if (!stage_keeps(&here->stage))
        return;
    BUG_ON(here->stage.transaction != 0, "a transaction within another");
    here->stage.transaction = atomic_fetch_add(&here->node->last_transaction, 1) + 1;
    here->stage.in_transaction = false;
    mail_begin_transaction(here);
    add_open(open_of(here), here->stage.transaction);
}

/* Returns the shards that the transaction has reached, as bits. */
static uint64_t end(struct broker_shard *here, struct barrier *barrier)
{
    uint64_t reached = mail_end_transaction(here);

    barrier->transaction = here->stage.transaction;
    /* What other shards staged is not known here; a commit record too many does no harm. */
    barrier->has_records = here->stage.in_transaction || reached != 0;
    here->stage.transaction = 0;
    return reached;
}

void transaction_end(struct session *session, struct barrier *barrier)
{
    (void)end(session->broker, barrier);
    barrier->writes_deferred = client_fence_commit(session);
}

void transaction_run_last_step(struct barrier *barrier, struct broker_shard *here)
{
    BUG_ON(here->stage.transaction != 0, "a transaction within another");
    here->stage.transaction = barrier->transaction;
    here->stage.in_transaction = barrier->has_records;
    mail_begin_transaction(here);
    barrier->last_step(barrier);
    barrier->last_step = NULL;
    barrier->shards_left = end(barrier->session->broker, barrier);
}

void transaction_passes(struct barrier *barrier, struct broker_shard *here)
{
    if (barrier->writes_deferred)
        queue_host_write_deferred(&here->queues);
    if (barrier->writes_deferred && here->queues.streams)
        stream_host_close_chunks(here->queues.streams);
    if (barrier->transaction != 0 && here->queues.streams &&
        stream_host_stage_transaction(here->queues.streams, barrier->transaction))
        barrier->stream_shards |= 1ULL << here->shard->id;
}

/* Streams show the entries of a transaction before its client hears of the commit. */
static void release_streams(struct operation *operation, struct broker_shard *here)
{
    struct barrier *barrier = CONTAINER_OF(operation, struct barrier, operation);
    uint64_t own = 1ULL << here->shard->id;

    if (barrier->stream_shards & own)
        stream_host_end_transaction(here->queues.streams, barrier->transaction);
    barrier->stream_shards &= ~own;
    if (barrier->stream_shards == 0)
        operation_return(operation, here);
    else
        operation_send(operation, here, (uint16_t)__builtin_ctzll(barrier->stream_shards),
                       release_streams);
}

/* If the log has failed, the node stops, and its next start decides about the entries. */
static void on_commit_durable(struct operation *wait, struct broker_shard *here)
{
    struct barrier *barrier = wait->context;

    if (wait->refusal.code != REFUSAL_NONE) {
        barrier->operation.refusal = wait->refusal;
        barrier->stream_shards = 0;
    }
    release_streams(&barrier->operation, here);
}

void transactions_await_commit(struct broker_shard *here,
                               void (*on_commit)(struct broker_shard *here, void *context),
                               void *context)
{
    BUG_ON(open_of(here)->on_commit != NULL, "two wait for the next commit");
    open_of(here)->on_commit = on_commit;
    open_of(here)->context = context;
}

static void tell_waiter(struct broker_shard *here)
{
    struct open_transactions *open = open_of(here);
    void (*on_commit)(struct broker_shard *, void *) = open->on_commit;

    open->on_commit = NULL;
    if (UNLIKELY(on_commit != NULL))
        on_commit(here, open->context);
}

void transaction_commit(struct barrier *barrier, struct broker_shard *here)
{
    const struct operation request = {.done = on_commit_durable, .context = barrier};
    struct operation *wait = barrier->stream_shards == 0
                                 ? &barrier->operation
                                 : operation_new(here, &request, sizeof request, 0);

    if (barrier->has_records)
        operation_wait_for(wait, here, stage_commit(&here->stage, barrier->transaction));
    remove_open(open_of(here), barrier->transaction);
    tell_waiter(here);
    operation_return(wait, here);
}

bool transactions_are_over(const struct broker_shard *here, uint64_t limit)
{
    for (uint32_t i = 0; i < open_of(here)->count; i++)
        if (open_of(here)->ids[i] <= limit)
            return false;
    return true;
}
