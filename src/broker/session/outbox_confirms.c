/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms leave in order, each behind the messages that the outbox had when it began to wait. */
#include "broker/session/outbox_confirms.h"

#include "base/mem.h"
#include "broker/session/commit_waits.h"
#include "core/queue/model/extension.h"
#include "core/queue/replica/copy.h"

/* A message that is older than this is delivered without the promise. */
#define FRESH_MS 300U
#define POLL_MS 1U
/* A late message may come twice. So the first confirm stops waiting only after the outbox has stood still this long. */
#define PATIENCE_MS 4000U

/* This is either messages [first, end) of a lane, or confirms. */
struct outbox_wait {
    uint64_t due_ms; /* when its messages are flagged, and after that when the wait ends */
    uint32_t lane;
    uint64_t first;
    uint64_t end;
    struct confirm_run run;
    lsn_t lsn; /* The confirms also need this record of the shard's log; 0 if they need none. */
};

/* Owner: the outbox. Thread: its shard. Freed by: free_confirms. */
struct outbox_confirms {
    struct queue_extension extension;
    struct queue *queue;
    struct timer timer;
    struct ring waits;
    uint32_t flagged; /* This many of the oldest waits have flagged their messages. */
    uint64_t term;    /* of the leader that has noted these tails of the lanes */
    uint64_t tails[UINT8_MAX + 2];
    uint64_t late_ends[UINT8_MAX + 2]; /* No confirm waits for the messages before these. */
    uint64_t progress_ms;              /* when the oldest wait last got shorter, or began */
};

static void free_confirms(struct queue *queue);

static struct outbox_confirms *find_confirms(const struct queue *queue)
{
    struct queue_extension *found = queue_find_extension(queue, free_confirms);

    return found ? CONTAINER_OF(found, struct outbox_confirms, extension) : NULL;
}

static void free_confirms(struct queue *queue)
{
    struct outbox_confirms *self = find_confirms(queue);

    timer_stop(&queue->host->shard->timers, &self->timer);
    queue_remove_extension(queue, &self->extension);
    mem_free(self->waits.items);
    mem_free(self);
}

static struct outbox_wait *wait_at(const struct outbox_confirms *self, uint32_t index)
{
    return RING_AT(&self->waits, struct outbox_wait, index);
}

static void end_oldest_wait(struct outbox_confirms *self, bool is_refused)
{
    struct broker_shard *here = broker_of(self->queue->host->shard);
    struct commit_source *log = &here->commits;
    struct outbox_wait wait = *wait_at(self, 0);
    struct publish_part part = {.session = {wait.run.shard, wait.run.slot, wait.run.generation}};

    ring_pop(&self->waits);
    self->flagged -= self->flagged > 0;
    if (wait.lsn != 0 && log->waits.count > 0)
        wait.lsn = MAX(wait.lsn, commit_waits_at(log, log->waits.count - 1)->lsn);
    for (part.seq = wait.run.first; part.seq < wait.run.first + wait.run.count; part.seq++) {
        if (wait.lsn == 0 || is_refused)
            publish_part_answer(here, &part, is_refused);
        else
            durable_confirm(log, wait.lsn, part.session, part.seq);
    }
}

static bool has_messages(const struct queue *queue, const struct outbox_wait *wait)
{
    const struct lane *lane = queue_lane(queue, wait->lane);

    return wait->end > 0 && lane &&
           entries_next_live(&lane->entries, wait->first) < MIN(wait->end, lane->entries.tail);
}

static bool has_late_messages(const struct outbox_confirms *self)
{
    for (uint32_t i = 0; i < ARRAY_LEN(self->late_ends) && queue_lane(self->queue, i); i++)
        if (has_messages(self->queue, &(struct outbox_wait){.lane = i, .end = self->late_ends[i]}))
            return true;
    return false;
}

/* Returns false if the oldest wait goes on. */
static bool advance_oldest_wait(struct outbox_confirms *self, bool is_unserved)
{
    const struct shard *shard = self->queue->host->shard;
    struct outbox_wait *wait = wait_at(self, 0);

    if (has_messages(self->queue, wait)) {
        uint64_t first =
            entries_next_live(&queue_lane(self->queue, wait->lane)->entries, wait->first);

        if (first > wait->first)
            self->progress_ms = shard->now_ms;
        wait->first = first;
        if (!is_unserved && shard->now_ms < wait->due_ms)
            return false;
        if (shard->now_ms < self->progress_ms + PATIENCE_MS && !shard->stopping &&
            !has_late_messages(self))
            return false;
        self->late_ends[wait->lane] = MAX(self->late_ends[wait->lane], wait->end);
    }
    self->progress_ms = shard->now_ms;
    end_oldest_wait(self, false);
    return true;
}

static void on_timer(struct timer *timer)
{
    struct outbox_confirms *self = CONTAINER_OF(timer, struct outbox_confirms, timer);
    struct queue *queue = self->queue;
    struct shard *shard = queue->host->shard;
    bool is_unserved = queue->consumer_count == 0 && !(queue->copy && queue->copy->awaits_claims);

    for (; self->flagged < self->waits.count; self->flagged++) {
        struct outbox_wait *wait = wait_at(self, self->flagged);
        struct lane *lane = queue_lane(queue, wait->lane);

        if (!is_unserved && shard->now_ms < wait->due_ms)
            break;
        if (has_messages(queue, wait))
            lane_flag_redelivered(lane, wait->first, MIN(wait->end, lane->entries.tail));
        wait->due_ms = shard->now_ms + OUTBOX_PROMISE_MS;
    }
    while (self->waits.count > 0)
        if (!advance_oldest_wait(self, is_unserved))
            break;
    if (self->waits.count > 0)
        timer_start(&shard->timers, timer, shard->now_ms + POLL_MS);
}

static void add_wait(struct outbox_confirms *self, struct outbox_wait wait)
{
    struct shard *shard = self->queue->host->shard;

    wait.due_ms = shard->now_ms + FRESH_MS;
    if (self->waits.count == 0)
        self->progress_ms = shard->now_ms;
    *RING_PUSH(&self->waits, struct outbox_wait) = wait;
    if (!timer_is_running(&self->timer))
        timer_start(&shard->timers, &self->timer, shard->now_ms + POLL_MS);
}

/* Messages of an earlier run or leader may have been confirmed. */
static struct outbox_confirms *note_messages(struct queue *queue)
{
    struct outbox_confirms *self = find_confirms(queue);
    uint64_t term = queue->lane_count > 0 ? queue->lane_table[0]->epoch : 0;
    bool are_inherited = !self || self->term != term;
    struct lane *lane;

    if (!self) {
        self = mem_alloc_zero(sizeof *self);
        self->queue = queue;
        timer_init(&self->timer, on_timer);
        queue_add_extension(queue, &self->extension, free_confirms);
    }
    self->term = term;
    for (uint32_t i = 0; i < ARRAY_LEN(self->tails) && (lane = queue_lane(queue, i)); i++) {
        const struct outbox_wait wait = {
            .lane = i, .first = are_inherited ? 0 : self->tails[i], .end = lane->entries.tail};

        self->tails[i] = wait.end;
        if (are_inherited)
            self->late_ends[i] = wait.end;
        if (wait.first >= wait.end)
            continue;
        if (are_inherited)
            lane_flag_redelivered(lane, wait.first, wait.end);
        if (!are_inherited || queue->copy)
            add_wait(self, wait);
    }
    return self;
}

bool outbox_has_late_messages(struct queue *queue)
{
    return has_late_messages(note_messages(queue));
}

void outbox_note_messages(struct queue *queue)
{
    (void)note_messages(queue);
}

COLD bool outbox_note_publish(struct queue *queue, const struct publish_part *part, lsn_t lsn)
{
    const struct confirm_run run = {
        part->session.shard, part->session.slot, part->session.generation, part->seq, 1, false};
    struct outbox_confirms *self = note_messages(queue);

    if (part->seq == 0 || queue->commits != queue->host->commits)
        return false;
    add_wait(self, (struct outbox_wait){.run = run, .lsn = lsn});
    return true;
}

void outbox_hold_confirms(struct queue *queue, const struct confirm_run *run)
{
    add_wait(note_messages(queue), (struct outbox_wait){.run = *run});
}

void outbox_end_confirms(struct queue *queue, bool is_refused)
{
    struct outbox_confirms *self = find_confirms(queue);

    if (!self)
        return;
    while (self->waits.count > 0)
        end_oldest_wait(self, is_refused);
    free_confirms(queue);
}
