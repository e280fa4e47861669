/* SPDX-License-Identifier: Apache-2.0 */
/* Settling: ack, nack, reject, recover; the gate of a session. */
#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/places.h"
#include "core/queue/model/consumer.h"
#include "broker/session/byte_window.h"

#include <stdlib.h>

struct settle_context {
    struct session *session;
    enum queue_settle_how how;
};

void settle_run(struct broker_shard *here, const struct ledger_run *run, enum queue_settle_how how)
{
    if (run->queue.shard == here->shard->id)
        settle_here(here, run, how);
    else
        mail_settle(here, run, how);
}

void session_settle_run(struct session *session, const struct ledger_run *run,
                        enum queue_settle_how how)
{
    if (session_settles_held(session, run, how))
        return;
    if (UNLIKELY(session->trackers != NULL))
        session->broker->observer->tracked_settle(session, run, how);
    places_free(session, run);
    if (run->queue.shard != session->broker->shard->id)
        session->touched |= 1ULL << run->queue.shard;
    settle_run(session->broker, run, how);
}

static void settle_one(const struct ledger_run *run, void *context)
{
    struct settle_context *settle = context;

    if (settle->how == QUEUE_SETTLE_ACK)
        session_count_by_type(settle->session, run->queue, COUNTER_ACK, run->count);
    session_settle_run(settle->session, run, settle->how);
}

struct run_list {
    struct ledger_run *all;
    uint32_t count;
    uint32_t capacity;
};

static void collect_run(const struct ledger_run *run, void *context)
{
    struct run_list *runs = context;

    ARRAY_RESERVE(runs->all, runs->capacity, runs->count + 1, 8);
    runs->all[runs->count++] = *run;
}

/* RabbitMQ rejects the message of each basic.get by itself, so those keep their order. */
static uint64_t priority_of(const struct ledger_run *run)
{
    return run->queue.type == QUEUE_CLASSIC && run->consumer.generation != 0
               ? run->position >> LANE_SHIFT
               : 0;
}

static int compare_rejected(const void *a, const void *b)
{
    const struct ledger_run *one = a;
    const struct ledger_run *other = b;

    if (priority_of(one) != priority_of(other))
        return priority_of(one) > priority_of(other) ? -1 : 1;
    return (one->tag > other->tag) - (one->tag < other->tag);
}

static COLD uint64_t take_by_priority(struct session *session, uint64_t tag,
                                      void (*each)(const struct ledger_run *run, void *context),
                                      void *context)
{
    struct run_list runs = {0};
    uint64_t taken = ledger_take(&session->ledger, tag, true, collect_run, &runs);

    if (runs.count > 1)
        qsort(runs.all, runs.count, sizeof *runs.all, compare_rejected);
    for (uint32_t i = 0; i < runs.count; i++)
        each(&runs.all[i], context);
    mem_free(runs.all);
    return taken;
}

uint64_t session_take_settled(struct session *session, uint64_t tag, bool multiple,
                              enum queue_settle_how how,
                              void (*each)(const struct ledger_run *run, void *context),
                              void *context)
{
    if (UNLIKELY(how == QUEUE_SETTLE_REJECT) && multiple)
        return take_by_priority(session, tag, each, context);
    return ledger_take(&session->ledger, tag, multiple, each, context);
}

HOT int session_settle(struct session *session, uint64_t tag, bool multiple,
                       enum queue_settle_how how)
{
    struct settle_context context = {session, how};
    uint64_t taken = session_take_settled(session, tag, multiple, how, settle_one, &context);

    if (taken == 0 && !(multiple && tag == 0))
        return ERR_NOT_FOUND;
    if (how == QUEUE_SETTLE_ACK)
        session->counts.acked += taken;
    return 0;
}

void session_settle_range(struct session *session, uint64_t tag, uint32_t count,
                          enum queue_settle_how how)
{
    struct settle_context context = {session, how};
    ledger_take_range(&session->ledger, tag, count, settle_one, &context);
}

void session_revoke(struct session *session, const struct ledger_run *delivery)
{
    const struct ledger_source nowhere = {.queue.shard = session->broker->shard->id};

    ledger_redirect(&session->ledger, delivery->tag, &nowhere);
    session_settle_run(session, delivery, QUEUE_SETTLE_TIMED_OUT);
}

void session_recover(struct session *session, enum queue_settle_how how)
{
    struct settle_context context = {session, how};
    ledger_take(&session->ledger, 0, true, settle_one, &context);
}

void session_set_gate(struct session *session, enum consumer_gate reason, bool closed)
{
    if (closed) {
        session->gate |= (uint8_t)reason;
        session->places.pauses++;
        return;
    }
    if (!(session->gate & reason))
        return;
    session->gate &= (uint8_t) ~(unsigned)reason;
    if (reason == GATE_OUTPUT_FULL)
        byte_window_answer_shared(session);
    if ((session->gate & ~(unsigned)GATE_SESSION_LIMIT) != 0)
        return;
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (subscription->local)
            consumer_wake(subscription->local);
        else
            byte_window_answer_waiting(subscription);
    }
    places_look(session);
}
