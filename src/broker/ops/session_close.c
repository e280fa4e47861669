/* SPDX-License-Identifier: Apache-2.0 */
/* A session closes in three steps:
 *
 * 1. cancel every consumer, and wait until their shards have answered: no delivery comes after that;
 *    also wait for the end of a broadcast
 * 2. requeue what is unacknowledged
 * 3. a barrier over all shards that this session has sent work to: after it, what the session did is
 *    true for whoever is told of its end */
#include "broker/ops/session_close.h"

#include "base/bug.h"
#include "base/mem.h"
#include "broker/ops/offset_tracking.h"
#include "broker/ops/operation_barrier.h"
#include "broker/ops/operation_consume.h"

struct closing {
    struct session *session;
    struct deferred next_turn;
    uint32_t waiting; /* operations under way */
    bool stays_open;  /* session_stop_consuming */
    void (*done)(struct broker_shard *, void *context);
    void *context;
};

static void on_barrier(struct operation *operation, struct broker_shard *here)
{
    struct closing *closing = operation->context;

    if (!closing->stays_open)
        session_end(closing->session);
    closing->done(here, closing->context);
    mem_free(closing);
}

static void requeue_and_wait(struct closing *closing)
{
    struct barrier barrier = {.session = closing->session};
    enum queue_settle_how how =
        closing->session->is_uncounted ? QUEUE_SETTLE_RETURN : QUEUE_SETTLE_FAILED;

    session_recover(closing->session,
                    closing->session->gate & GATE_RELAYING ? QUEUE_SETTLE_UNREACHABLE : how);
    offset_tracking_flush(closing->session);
    barrier.operation.done = on_barrier;
    barrier.operation.context = closing;
    barrier_start(closing->session->broker, &barrier);
}

static void on_cancelled(struct operation *operation, struct broker_shard *here)
{
    struct closing *closing = operation->context;

    (void)here;
    if (--closing->waiting == 0)
        requeue_and_wait(closing);
}

static void cancel_one(struct closing *closing, struct subscription *subscription)
{
    struct cancel cancel = {.subscription = subscription,
                            .is_leaving = true,
                            .is_cut_off = (closing->session->gate & GATE_RELAYING) != 0};

    cancel.operation.done = on_cancelled;
    cancel.operation.context = closing;
    closing->waiting++;
    cancel_start(closing->session->broker, &cancel);
}

static void await_broadcast(struct deferred *work, struct shard *shard)
{
    struct closing *closing = CONTAINER_OF(work, struct closing, next_turn);
    const struct connection *connection = closing->session->connection;

    if (connection && connection->is_broadcasting)
        shard_defer(shard, work, await_broadcast);
    else if (--closing->waiting == 0)
        requeue_and_wait(closing);
}

static void begin(const struct closing *how)
{
    struct closing *closing = mem_alloc(sizeof *closing);
    struct session *session = how->session;

    *closing = *how;
    closing->waiting = 1;
    session->gate |= GATE_CLOSING;
    LIST_FOR_EACH_SAFE (link, &session->subscriptions)
        cancel_one(closing, CONTAINER_OF(link, struct subscription, link));
    await_broadcast(&closing->next_turn, session->broker->shard);
}

void session_close(struct session *session, void (*done)(struct broker_shard *, void *context),
                   void *context)
{
    BUG_ON(session->is_closing, "session closed twice");
    session->is_closing = true;
    begin(&(struct closing){.session = session, .done = done, .context = context});
}

void session_stop_consuming(struct session *session,
                            void (*done)(struct broker_shard *, void *context), void *context)
{
    begin(&(struct closing){
        .session = session, .stays_open = true, .done = done, .context = context});
}
