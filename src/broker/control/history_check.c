/* SPDX-License-Identifier: Apache-2.0 */
/* Histories are compared by sequences, because each replica stamps an acknowledgement with its own time. */
#include "broker/control/history_check.h"

#include "base/err.h"
#include "broker/remote/replicas.h"
#include "core/catalog/replicated.h"
#include "core/queue/features/past.h"
#include "io/call.h"

#include <stdlib.h>

/* Replicas drop the oldest messages of their histories up to so many seconds apart. */
#define SWEEP_SKEW_S 2U

struct check_call {
    struct call call;
    struct queue_ref copy;
    struct history_check *check;
    void (*work)(const struct queue *queue, struct history_check *check);
};

typedef void run_visitor(struct history_check *check, struct sequence_run run);

static struct sequence_run *run_at(const struct history_check *check, uint32_t i)
{
    return RING_AT(&check->runs, struct sequence_run, i);
}

/* Neighbouring positions have neighbouring sequences only within one span. */
static void visit_positions(const struct lane *lane, uint64_t first, uint64_t end,
                            run_visitor *visit, struct history_check *check)
{
    for (uint32_t i = 0; i < lane->spans.count; i++) {
        const struct span *span = &lane->spans.items[i];
        uint64_t from = MAX(first, span->position);
        uint64_t to = MIN(end, span_position(span, span_end(span, lane->entries.tail)));

        if (from < to)
            visit(check, (struct sequence_run){position_with_lane(lane, span_sequence(span, from)),
                                               position_with_lane(lane, span_sequence(span, to))});
    }
}

static void visit_acked(const struct lane *lane, uint32_t from_s, uint32_t to_s, run_visitor *visit,
                        struct history_check *check)
{
    for (uint32_t k = 0; lane->past && k < lane->past->of[PAST_ACKED].stamps.count; k++) {
        const struct stamp *stamp = stamp_at(&lane->past->of[PAST_ACKED].stamps, k);
        uint64_t base = stamp->number * ENTRIES_PER_CHUNK;

        if (stamp->second < from_s || stamp->second > to_s)
            continue;
        for (uint32_t i = 0, end; bits_next_run(&stamp->bits, &i, &end); i = end)
            visit_positions(lane, base + i, base + end, visit, check);
    }
}

static void describe_replica(const struct queue *queue, struct history_check *check)
{
    check->is_whole = replica_has_acks_since(replica_of(queue), check->from_s);
    check->is_younger = replica_of(queue)->added_s > check->from_s;
}

/* ---- the leader ---- */

static void add_run(struct history_check *check, struct sequence_run run)
{
    struct sequence_run *last = check->runs.count > 0 ? run_at(check, check->runs.count - 1) : NULL;

    if (last && run.first >= last->first && run.first <= last->end)
        last->end = MAX(last->end, run.end);
    else
        *RING_PUSH(&check->runs, struct sequence_run) = run;
}

/* Messages that wait, or are yet to come, may be acknowledged before the other replica is asked. A history that has
 * its size does not lack what it has dropped for that reason. */
static void list_lane(const struct lane *lane, bool is_full, struct history_check *check)
{
    uint64_t base = position_with_lane(lane, 0);
    uint32_t before = check->runs.count;
    struct sequence_run run;
    uint64_t position = 0;

    visit_acked(lane, 0, UINT32_MAX, add_run, check);
    if (is_full && check->runs.count > before)
        run_at(check, before)->first = base;
    while (lane_copy_next_run(lane, &position, &run))
        add_run(check, (struct sequence_run){base + run.first, base + run.end});
    add_run(check, (struct sequence_run){base + lane_copy_end(lane), base + LANE_REST});
}

static void list(const struct queue *queue, struct history_check *check)
{
    const struct retention kept = queue->settings.effective.history;
    bool is_full = kept.bytes > 0 &&
                   queue_past_totals(queue, PAST_ACKED).bytes >= kept.bytes - kept.bytes / 16;
    uint32_t now_s = past_now_s(queue->host);
    const struct lane *lane;

    if (kept.ms > 0 && kept.ms / 1000 < now_s)
        check->from_s = MAX(check->from_s, now_s - (uint32_t)(kept.ms / 1000) + SWEEP_SKEW_S);
    describe_replica(queue, check);
    check->is_whole |= check->from_s > check->to_s;
    for (uint32_t i = 0; !check->is_whole && (lane = queue_lane(queue, i)); i++)
        list_lane(lane, is_full, check);
}

static int compare_runs(const void *a, const void *b)
{
    const struct sequence_run *one = a;
    const struct sequence_run *other = b;

    return (one->first > other->first) - (one->first < other->first);
}

static void join_runs(struct history_check *check)
{
    uint32_t count = check->runs.count;

    if (count > 1)
        qsort(check->runs.items, count, sizeof(struct sequence_run), compare_runs);
    check->runs.count = 0;
    for (uint32_t i = 0; i < count; i++)
        add_run(check, *run_at(check, i));
}

/* ---- another replica ---- */

static void count_missing(struct history_check *check, struct sequence_run own)
{
    uint64_t missing = own.end - own.first;
    uint32_t low = 0;

    for (uint32_t high = check->runs.count; low < high;) {
        uint32_t middle = low + (high - low) / 2;

        if (run_at(check, middle)->end <= own.first)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < check->runs.count && run_at(check, low)->first < own.end; low++)
        missing -=
            MIN(own.end, run_at(check, low)->end) - MAX(own.first, run_at(check, low)->first);
    check->missing += missing;
}

static void compare(const struct queue *queue, struct history_check *check)
{
    const struct lane *lane;

    describe_replica(queue, check);
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        visit_acked(lane, check->from_s, check->to_s, count_missing, check);
}

/* ---- the way to the queue's shard ---- */

static void work_there(struct call *call, struct shard *shard)
{
    struct check_call *ask = CONTAINER_OF(call, struct check_call, call);
    const struct queue *queue = queue_find(&broker_of(shard)->queues, ask->copy);
    bool is_there = queue && queue->copy && queue->ref.type != QUEUE_STREAM;

    if (is_there)
        ask->work(queue, ask->check);
    call_end(call, is_there ? 0 : ERR_NOT_FOUND);
}

static int ask_replica(struct node *node, struct check_call ask)
{
    const struct replicated_queue *replicated = NULL;
    const struct queue_record *record = NULL;
    const struct vhost *vhost;
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, ask.check->vhost);
    if (vhost)
        record = view_find_queue(catalog_view(vhost), ask.check->queue);
    if (record)
        replicated = view_find_replicated(catalog_view(vhost), record->ref.incarnation);
    if (replicated)
        ask.copy = replicated->placement.copy;
    reclaim_unpin(node->reclaim, &pin);
    if (!replicated)
        return ERR_NOT_FOUND;
    return call_wait(&ask.call, node->shards->shards[ask.copy.shard], work_there,
                     CALL_WAITS_ALWAYS);
}

int history_list(struct node *node, struct history_check *check)
{
    int rc = ask_replica(node, (struct check_call){.check = check, .work = list});

    join_runs(check);
    return rc;
}

int history_compare(struct node *node, struct history_check *check)
{
    return ask_replica(node, (struct check_call){.check = check, .work = compare});
}
