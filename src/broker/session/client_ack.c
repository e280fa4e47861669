/* SPDX-License-Identifier: Apache-2.0 */
/* One fence at a time is under way for all connections of a shard. What is acknowledged meanwhile waits for the next. */
#include "broker/session/client_ack.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/places.h"
#include "broker/state/service.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/queue/model/consumer.h"

/* Owner: the broker_shard. Thread: its shard. */
struct fences {
    struct ring
        held; /* of struct ledger_run; the first `fenced` wait for the fence that is under way */
    uint32_t fenced;
    uint64_t sent;    /* fences are numbered from 1 */
    uint64_t passed;  /* `sent`, or one less while that one is under way */
    uint64_t awaited; /* the shards that have not answered it, as bits */
    bool writes;      /* the next one has deferred messages written */
    uint64_t wanted;  /* the shards that the next one goes to */
};

static struct fences *fences_of(const struct broker_shard *here)
{
    return here->services[SERVICE_CLIENT_ACKS];
}

void client_acks_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_CLIENT_ACKS, sizeof(struct fences));
}

void client_acks_free(struct broker_shard *here)
{
    mem_free(fences_of(here)->held.items);
}

/* ---- on the queue's shard ---- */

/* For its client the job has ended, so the next one with its deduplication key is no duplicate. */
static void forget_keys(struct queue *queue, const struct ledger_run *run)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(run->position >> LANE_SHIFT));

    for (uint64_t i = 0; lane && lane->entries.keys && i < run->count; i++)
        message_keys_forget(lane->entries.keys, (run->position & LANE_REST) + i);
}

void acknowledge_here(struct broker_shard *here, const struct ledger_run *run, enum ack_step step)
{
    struct queue *queue = queue_find(&here->queues, run->queue);
    struct consumer *consumer;

    if (LIKELY(step == ACK_COUNTED)) {
        if (queue)
            queue_acknowledge(queue, run->position, run->count);
        settle_here(here, run, QUEUE_SETTLE_ACK);
        return;
    }
    if (queue) {
        queue_write_deferred(queue, run->position, run->count);
        forget_keys(queue, run);
    }
    consumer = consumer_find(&here->queues, run->consumer);
    if (consumer)
        consumer_finished(&here->queues, consumer, run->count, QUEUE_SETTLE_ACK);
}

/* ---- on the session's shard ---- */

void client_note_session_end(struct session *session)
{
    if (list_is_linked(&session->unsafe) && session->confirms.pending > 0)
        session->connection->safety.is_unknown = true;
    list_remove(&session->unsafe);
}

static bool publishes_are_safe(struct connection_safety *safety)
{
    if (safety->is_unknown || safety->held_back > 0)
        return false;
    LIST_FOR_EACH_SAFE (link, &safety->sessions) {
        if (CONTAINER_OF(link, struct session, unsafe)->confirms.pending > 0)
            return false;
        list_remove(link);
    }
    safety->shards = 0;
    safety->has_deferred = false;
    return true;
}

static void take_step(struct session *session, const struct ledger_run *run, enum ack_step step)
{
    struct broker_shard *here = session->broker;

    places_free(session, run);
    if (run->queue.shard == here->shard->id) {
        acknowledge_here(here, run, step);
        return;
    }
    session->touched |= 1ULL << run->queue.shard;
    mail_acknowledge(here, run, step);
}

static void hold(struct session *session, const struct ledger_run *run)
{
    struct connection_safety *safety = &session->connection->safety;
    struct fences *fences = fences_of(session->broker);
    struct ledger_run *held = RING_PUSH(&fences->held, struct ledger_run);

    *held = *run;
    held->consumer = (struct consumer_ref){0};
    fences->wanted |= safety->shards;
    fences->writes |= safety->has_deferred;
    safety->shards = 0;
    safety->has_deferred = false;
    safety->fence = fences->sent + 1;
    take_step(session, run, ACK_CREDIT);
}

/* Is there a publish that may reach the log after this run's settle? */
static bool needs_fence(const struct session *session, const struct ledger_run *run)
{
    const struct connection_safety *safety = &session->connection->safety;
    uint64_t in_order = 1ULL << session->broker->shard->id | 1ULL << run->queue.shard;

    return (safety->shards & ~in_order) != 0 || safety->has_deferred ||
           safety->fence > fences_of(session->broker)->passed;
}

bool client_fence_commit(struct session *session)
{
    const struct connection *connection = session->connection;
    uint64_t all = UINT64_MAX >> (SHARDS_MAX - session->broker->node->settings.shards);
    bool awaits_fence;

    if (!connection || !connection->safety.consumes)
        return false;
    awaits_fence = connection->safety.fence > fences_of(session->broker)->passed;
    session->touched |= awaits_fence ? all : connection->safety.shards & all;
    return awaits_fence || connection->safety.has_deferred;
}

static void acknowledge_run(const struct ledger_run *run, void *context)
{
    struct session *session = context;
    struct broker_shard *here = session->broker;
    bool is_stored_here = run->queue.is_durable && run->queue.type != QUEUE_STREAM &&
                          run->queue.shard != node_link_shard(here->node) &&
                          here->stage.transaction == 0;

    session_count_by_type(session, run->queue, COUNTER_ACK, run->count);
    if (session_settles_held(session, run, QUEUE_SETTLE_ACK))
        return;
    if (is_stored_here && publishes_are_safe(&session->connection->safety))
        take_step(session, run, ACK_COUNTED);
    else if (is_stored_here && needs_fence(session, run))
        hold(session, run);
    else
        session_settle_run(session, run, QUEUE_SETTLE_ACK);
}

HOT int session_acknowledge(struct session *session, uint64_t tag, bool multiple)
{
    uint64_t taken = ledger_take(&session->ledger, tag, multiple, acknowledge_run, session);

    session->counts.acked += taken;
    return taken == 0 && !(multiple && tag == 0) ? ERR_NOT_FOUND : 0;
}

void session_acknowledge_range(struct session *session, uint64_t tag, uint32_t count)
{
    ledger_take_range(&session->ledger, tag, count, acknowledge_run, session);
}

/* ---- fences ---- */

static void release_fenced(struct broker_shard *here, struct fences *fences)
{
    fences->passed = fences->sent;
    for (; fences->fenced > 0; fences->fenced--) {
        struct ledger_run run = *RING_AT(&fences->held, struct ledger_run, 0);
        ring_pop(&fences->held);
        settle_run(here, &run, QUEUE_SETTLE_ACK);
    }
}

/* What this shard has staged is handed over before its settles, so it needs no fence. */
static void send_fence(struct broker_shard *here, struct fences *fences)
{
    uint64_t all = UINT64_MAX >> (SHARDS_MAX - here->shard->count);

    fences->sent++;
    fences->fenced = fences->held.count;
    fences->awaited = fences->wanted & all & ~(1ULL << here->shard->id);
    fences->wanted = 0;
    for (uint64_t rest = fences->awaited; rest != 0; rest &= rest - 1)
        mail_fence(here, (uint16_t)__builtin_ctzll(rest), fences->writes);
    if (fences->writes) {
        queue_host_write_deferred(&here->queues);
        /* Streams close their chunks. Other shards do so before their answer leaves. */
        broker_dispatch(here);
    }
    fences->writes = false;
}

void client_acks_fenced(struct broker_shard *here, uint16_t from)
{
    fences_of(here)->awaited &= ~(1ULL << from);
}

bool client_acks_are_due(const struct broker_shard *here)
{
    return UNLIKELY(fences_of(here)->held.count > 0) && fences_of(here)->awaited == 0;
}

void client_acks_turn(struct broker_shard *here)
{
    struct fences *fences = fences_of(here);

    while (client_acks_are_due(here)) {
        release_fenced(here, fences);
        if (fences->held.count > 0)
            send_fence(here, fences);
    }
}
