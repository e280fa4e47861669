/* SPDX-License-Identifier: Apache-2.0 */
/* The subscription keeps its former queue's name and reference until another queue has taken it. */
#include "broker/ops/consumer_transfer.h"

#include "auth/login/rights.h"
#include "broker/events/event.h"
#include "broker/ops/operation_consume.h"

#define LOOK_MS 100U
/* A client with room in its prefetch may wait for more messages before it acknowledges a batch. After this time without a
 * settle it gets them, although it may then exceed its prefetch once. */
#define PATIENCE_MS 5000U

static void forget_target(struct consumer_transfer *transfer)
{
    str_free(transfer->target);
    transfer->target = (struct str){0};
}

/* ---- joining ---- */

static void on_returned(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    consumer_finish_move(CONTAINER_OF(operation, struct consume, operation));
}

static void on_joined(struct operation *operation, struct broker_shard *here)
{
    struct consumer_transfer *transfer = operation->context;
    struct subscription *subscription = transfer->subscription;

    (void)here;
    if (operation->refusal.code == REFUSAL_NONE) {
        event_consumer_deleted(subscription);
        str_free(transfer->queue_name);
        subscription->queue_name = transfer->queue_name = str_dup(transfer->target);
        event_consumer_created(subscription, false);
    }
    forget_target(transfer);
    if (operation->refusal.code == REFUSAL_NONE || subscription->cancel)
        consumer_finish_move(CONTAINER_OF(operation, struct consume, operation));
    else
        consumer_attach(subscription, subscription->queue_name, false, on_returned, NULL);
}

/* ---- waiting for settles ---- */

static uint32_t count_unsettled(const struct consumer_transfer *transfer)
{
    const struct subscription *subscription = transfer->subscription;
    const struct session *session = subscription->session;
    struct ledger_run at;
    uint32_t count = 0;

    if (subscription->prefetch == 0 || subscription->no_ack || session->ledger.total == 0)
        return 0;
    at = ledger_lowest(&session->ledger);
    do {
        struct ledger_run current = at;

        count += at.queue.incarnation == subscription->queue.incarnation &&
                 session->broker->observer->locate(session, &current) &&
                 current.consumer.slot == transfer->former.slot &&
                 current.consumer.generation == transfer->former.generation;
    } while (ledger_next(&session->ledger, &at));
    return count;
}

static void join_when_settled(struct timer *timer)
{
    struct consumer_transfer *transfer = CONTAINER_OF(timer, struct consumer_transfer, timer);
    struct subscription *subscription = transfer->subscription;
    const struct session *session = subscription->session;
    struct shard *shard = session->broker->shard;
    uint32_t unsettled = count_unsettled(transfer);
    /* Each consumer of the session may walk the whole ledger, so a long one is walked less often. */
    uint64_t pause_ms = LOOK_MS + session->ledger.total * session->subscription_count / 1024;

    if (unsettled != transfer->unsettled)
        transfer->unsettled_ms = shard->now_ms;
    transfer->unsettled = unsettled;
    if (unsettled > 0 && (unsettled >= subscription->prefetch ||
                          shard->now_ms < transfer->unsettled_ms + PATIENCE_MS))
        timer_start(&shard->timers, timer, shard->now_ms + pause_ms);
    else
        consumer_attach(subscription, transfer->target, true, on_joined, transfer);
}

/* ---- leaving ---- */

static void on_left(struct operation *operation, struct broker_shard *here)
{
    struct consumer_transfer *transfer = operation->context;

    (void)here;
    if (CONTAINER_OF(operation, struct cancel, operation)->subscription)
        join_when_settled(&transfer->timer);
}

static void on_rights_known(void *transfer)
{
    ((struct consumer_transfer *)transfer)->inquiry = NULL;
}

/* The user's rights keep a backend's answer for the next try. */
static bool may_read(struct consumer_transfer *transfer, struct str queue)
{
    const struct session *session = transfer->subscription->session;
    struct refusal refusal;

    if (check_permission(session_requester(session), session->vhost, PERMISSION_READ, "queue",
                         queue, &refusal) == 0)
        return true;
    if (refusal.code == REFUSAL_LATER && !transfer->inquiry)
        transfer->inquiry = inquiry_start(session->identity->rights, session->broker->shard,
                                          on_rights_known, transfer);
    return false;
}

bool transfer_is_possible(const struct consumer_transfer *transfer)
{
    const struct subscription *subscription = transfer->subscription;

    return !transfer->target.data && !subscription->is_moving && !subscription->is_cancelling;
}

bool transfer_start(struct consumer_transfer *transfer, struct str target)
{
    struct subscription *subscription = transfer->subscription;

    if (!may_read(transfer, target))
        return false;
    transfer->target = str_dup(target);
    transfer->former = subscription->consumer;
    transfer->unsettled = 0;
    consumer_detach(subscription, on_left, transfer);
    return true;
}

void transfer_init(struct consumer_transfer *transfer, struct subscription *subscription)
{
    *transfer = (struct consumer_transfer){.subscription = subscription};
    timer_init(&transfer->timer, join_when_settled);
}

void transfer_fini(struct consumer_transfer *transfer)
{
    if (transfer->inquiry)
        inquiry_forget(transfer->inquiry);
    timer_stop(&transfer->subscription->session->broker->shard->timers, &transfer->timer);
    forget_target(transfer);
    str_free(transfer->queue_name);
}
