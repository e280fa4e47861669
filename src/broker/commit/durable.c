/* SPDX-License-Identifier: Apache-2.0 */
/* Waiting for a commit source: the shard's log, or a queue with one of its own. Both commit in the order of their
 * numbers, so one ring of waits for each is enough. */
#include "broker/commit/durable.h"

#include "base/bug.h"
#include "base/mem.h"
#include "broker/commit/late_publish.h"
#include "broker/commit/operation.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/outbox_confirms.h"
#include "broker/state/service.h"
#include "storage/log/room.h"

/* Bytes of one shard on their way to the disk; beyond it publishers are not read. At 1 GB/s this is 16 ms
 * of work; a disk that stalls longer shows in the clients and not in our memory. */
#define BEHIND_BYTES (16U * 1024U * 1024U)
/* On a small volume a shard may be behind by only 1/128 of the volume's size, so that its pending
 * writes fit into the store's reserve files when the disk fills. */
#define BEHIND_VOLUME_PART 128U
#define BEHIND_MIN_BYTES (1024U * 1024U)
/* Settles alone are handed over within this. */
#define SETTLE_WAIT_MS 5

/* ---- waiting ---- */

void durable_operation(struct broker_shard *broker, struct operation *operation)
{
    struct commit_source *source = &broker->commits;
    lsn_t lsn = operation->lsn;

    broker->stage.is_urgent = true; /* somebody waits */
    /* An operation may wait for a record that is older than the newest wait's. */
    if (source->waits.count > 0)
        lsn = MAX(lsn, commit_waits_at(source, source->waits.count - 1)->lsn);
    commit_waits_push(source, lsn)->operation = operation;
}

void durable_change(struct broker_shard *broker, struct queue *queue, lsn_t lsn,
                    struct operation *operation)
{
    if (lsn != 0 && queue->commits != &broker->commits) {
        commit_waits_push(queue->commits, lsn)->operation = operation;
        return;
    }
    operation_wait_for(operation, broker, lsn);
    operation_return(operation, broker);
}

/* ---- letting go ---- */

static void confirm(struct broker_shard *broker, const struct confirm_run *run)
{
    struct session *session;

    if (run->shard != broker->shard->id) {
        mail_confirm(broker, run);
        return;
    }
    session = session_find(broker, run->slot, run->generation);
    if (session)
        session_answered(session, run->first, run->count, run->is_refused);
}

static COLD void fail_all(struct broker_shard *broker)
{
    struct durable_wait wait;

    while (commit_waits_pop(&broker->commits, UINT64_MAX, &wait)) {
        if (!wait.operation)
            continue;
        refuse(&wait.operation->refusal, REFUSAL_INTERNAL_ERROR,
               "the broker cannot write to its disk");
        wait.operation->lsn = 0;
        operation_return(wait.operation, broker);
    }
}

bool durable_is_hopeless(const struct broker_shard *broker)
{
    return node_has_failed(broker->node) ||
           (broker->shard->stopping && (node_alarms(broker->node) & ALARM_DISK));
}

void durable_release(struct broker_shard *broker)
{
    struct durable_wait wait;
    lsn_t durable;

    if (broker->commits.waits.count == 0)
        return;
    if (UNLIKELY(durable_is_hopeless(broker))) {
        fail_all(broker);
        return;
    }
    durable = log_durable(broker->stage.stream);
    while (commit_waits_pop(&broker->commits, durable, &wait)) {
        if (wait.operation)
            operation_return(wait.operation, broker);
        else
            confirm(broker, &wait.run);
    }
}

/* ---- queues with a commit source of their own ---- */

void durable_committed(struct queue *queue, uint64_t number, bool has_failed)
{
    struct broker_shard *broker = broker_of(queue->host->shard);
    struct durable_wait wait;

    if (UNLIKELY(queue->is_outbox) && has_failed)
        outbox_end_confirms(queue, true);
    else if (UNLIKELY(queue->is_outbox))
        outbox_note_messages(queue);
    while (commit_waits_pop(queue->commits, number, &wait)) {
        wait.run.is_refused = has_failed;
        if (UNLIKELY(queue->is_outbox) && !has_failed && !wait.operation) {
            outbox_hold_confirms(queue, &wait.run);
            continue;
        }
        if (!wait.operation) {
            confirm(broker, &wait.run);
            continue;
        }
        if (has_failed)
            refuse(&wait.operation->refusal, REFUSAL_INTERNAL_ERROR,
                   "queue '%.*s' in vhost '%.*s' could not commit the change", STR_ARG(queue->name),
                   STR_ARG(queue->vhost));
        operation_return(wait.operation, broker);
    }
}

void durable_end_queue(struct broker_shard *broker, struct queue *queue)
{
    struct durable_wait wait;

    if (queue->is_outbox)
        outbox_end_confirms(queue, false);
    if (queue->commits == &broker->commits)
        return;
    while (commit_waits_pop(queue->commits, UINT64_MAX, &wait)) {
        const struct confirm_run *run = &wait.run;
        struct session_ref session = {run->shard, run->slot, run->generation};
        if (!wait.operation) {
            late_publish_confirm(broker, session, run->first, run->count);
            continue;
        }
        operation_wait_for_catalog(wait.operation, broker);
        operation_return(wait.operation, broker);
    }
}

/* ---- handing over ---- */

/* Records that nobody waits for. Owner: the broker_shard. Thread: its shard. */
struct settles {
    struct timer timer;
    bool are_due;
};

void durable_hand_over(struct broker_shard *broker, bool is_due)
{
    struct settles *settles = broker->services[SERVICE_DURABLE];
    bool waits = stage_submit(&broker->stage, is_due || settles->are_due);

    if (!waits)
        settles->are_due = false;
    else if (!timer_is_running(&settles->timer))
        timer_start(&broker->shard->timers, &settles->timer,
                    broker->shard->now_ms + SETTLE_WAIT_MS);
}

static void on_timer(struct timer *timer)
{
    CONTAINER_OF(timer, struct settles, timer)->are_due = true;
}

static bool is_stream_behind(const struct log_stream *stream)
{
    uint64_t bytes = stream ? log_under_way(stream) : 0;

    return bytes > BEHIND_MIN_BYTES &&
           (bytes > BEHIND_BYTES || bytes > log_volume_bytes(stream->log) / BEHIND_VOLUME_PART);
}

bool durable_is_behind(const struct broker_shard *broker)
{
    return is_stream_behind(broker->stage.stream) || is_stream_behind(broker->spill.stream);
}

void durable_init(struct broker_shard *here)
{
    struct settles *settles = shard_service_new(here, SERVICE_DURABLE, sizeof *settles);

    timer_init(&settles->timer, on_timer);
}

void durable_fini(struct broker_shard *broker)
{
    mem_free(broker->commits.waits.items);
    broker->commits = (struct commit_source){0};
}
