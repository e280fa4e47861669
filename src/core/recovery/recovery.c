/* SPDX-License-Identifier: Apache-2.0 */
/* Replaying records: catalog commands into a scratch catalog, queue commands into models of their queues.
 *
 * The commands of a queue carry its sequence numbers. Those up to the one in its checkpoint state are
 * passed over, the next must follow without a gap: a record that is missing, wherever it got lost, is
 * damage and does not pass unseen.
 *
 * Transactions: their commands are applied like others, and noted. A commit record forgets the notes, at the
 * end what is still noted is undone. */
#include "base/array.h"
#include "core/queue/replica/copy_history.h"
#include "core/recovery/recovery.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/reclaim.h"
#include "core/amqp10/annotate.h"
#include "core/catalog/command_codec.h"
#include "core/stream/state.h"
#include "storage/format/format.h"
#include "core/recovery/key_records.h"
#include "core/recovery/mend.h"
#include "core/recovery/queue_model.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include "core/recovery/past_records.h"

struct undo_step {
    struct recovered_queue *queue;
    struct recovered_entry entry;
    bool was_added; /* else it was taken */
};

/* What one transaction has done. */
struct transaction_undo {
    struct transaction_undo *next;
    uint64_t id;
    struct undo_step *steps;
    struct ring retired; /* of struct retired_run: applied only at the commit */
    struct ring keys;    /* for key_records.h */
    size_t count;
    size_t capacity;
};

int recovery_bad(struct recovery *recovery, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(recovery->reason, sizeof recovery->reason, format, args);
    va_end(args);
    return ERR_CORRUPT;
}

/* ---- queues by incarnation ---- */

/* A node may have counted on from the highest number that a catalog record can have. */
static bool is_incarnation(uint64_t incarnation)
{
    uint64_t of_queue = incarnation & LANE_REST;
    return of_queue > 0 && of_queue <= 2 * CATALOG_INCARNATION_MAX;
}

unsigned long long recovery_number(const struct recovered_queue *lane)
{
    return lane->incarnation & LANE_REST;
}

static size_t slot_of(const struct recovery *recovery, uint64_t incarnation)
{
    size_t mask = recovery->queue_capacity - 1;
    uint64_t folded = incarnation ^ incarnation >> 32; /* the lane is in the top byte */
    size_t at = (size_t)(folded * 0x9E3779B97F4A7C15ULL >> 32) & mask;

    while (recovery->queues[at] && recovery->queues[at]->incarnation != incarnation)
        at = (at + 1) & mask;
    return at;
}

struct recovered_queue *recovery_find(const struct recovery *recovery, uint64_t incarnation)
{
    return recovery->queue_capacity ? recovery->queues[slot_of(recovery, incarnation)] : NULL;
}

static void grow(struct recovery *recovery)
{
    struct recovered_queue **old = recovery->queues;
    size_t capacity = recovery->queue_capacity;

    recovery->queue_capacity = MAX(capacity * 2, (size_t)64);
    recovery->queues = mem_alloc_zero(recovery->queue_capacity * sizeof(struct recovered_queue *));
    for (size_t i = 0; i < capacity; i++)
        if (old[i])
            recovery->queues[slot_of(recovery, old[i]->incarnation)] = old[i];
    mem_free(old);
}

struct recovered_queue *recovery_queue(struct recovery *recovery, uint64_t incarnation)
{
    uint32_t lane = (uint32_t)(incarnation >> LANE_SHIFT);
    struct recovered_queue *queue;
    struct recovered_queue *first;
    size_t slot;

    if ((recovery->queue_count + 1) * 2 > recovery->queue_capacity)
        grow(recovery);
    slot = slot_of(recovery, incarnation);
    if (recovery->queues[slot])
        return recovery->queues[slot];
    queue = mem_alloc_zero(sizeof *queue);
    queue->incarnation = incarnation;
    recovery->queues[slot] = queue;
    recovery->queue_count++;
    if (lane > 0) {
        first = recovery_queue(recovery, incarnation & LANE_REST);
        first->last_lane = MAX(first->last_lane, lane);
        return queue;
    }
    recovery->last_incarnation = MAX(recovery->last_incarnation, incarnation);
    return queue;
}

/* ---- transactions ---- */

static struct transaction_undo *get_undo(struct recovery *recovery, uint64_t id)
{
    struct transaction_undo *undo = recovery->open;

    while (undo && undo->id != id)
        undo = undo->next;
    if (undo)
        return undo;
    undo = mem_alloc_zero(sizeof *undo);
    undo->id = id;
    undo->next = recovery->open;
    recovery->open = undo;
    recovery->last_transaction = MAX(recovery->last_transaction, id);
    return undo;
}

static void add_step(struct transaction_undo *undo, const struct undo_step *step)
{
    ARRAY_RESERVE(undo->steps, undo->capacity, undo->count + 1, 16);
    undo->steps[undo->count++] = *step;
}

static void free_undo(struct transaction_undo *undo)
{
    mem_free(undo->steps);
    mem_free(undo->retired.items);
    mem_free(undo->keys.items);
    mem_free(undo);
}

static int commit(struct recovery *recovery, struct cursor *in)
{
    uint64_t id = cursor_u64(in);
    struct transaction_undo **at = &recovery->open;

    if (!cursor_is_done(in))
        return recovery_bad(recovery, "malformed commit record");
    recovery->last_transaction = MAX(recovery->last_transaction, id);
    stream_replay_commit(recovery->streams, id);
    while (*at && (*at)->id != id)
        at = &(*at)->next;
    if (*at) {
        struct transaction_undo *undo = *at;
        *at = undo->next;
        for (uint32_t i = 0; i < undo->retired.count; i++)
            past_apply_run(RING_AT(&undo->retired, struct retired_run, i));
        keys_end_transaction(&undo->keys, true);
        free_undo(undo);
    }
    return 0;
}

/* Steps of one queue stand together now, those of each in any order. */
static int compare_queues(const void *left, const void *right)
{
    const struct undo_step *a = left;
    const struct undo_step *b = right;
    uint64_t one = a->queue->incarnation;
    uint64_t other = b->queue->incarnation;
    return (one > other) - (one < other);
}

/* For each queue at once: one by one, a large transaction would move the entries behind for each. */
static void put_back_taken(struct transaction_undo *undo)
{
    struct recovered_entry *entries;

    if (undo->count == 0)
        return;
    entries = mem_alloc(undo->count * sizeof *entries);
    qsort(undo->steps, undo->count, sizeof *undo->steps, compare_queues);
    for (size_t i = 0; i < undo->count;) {
        struct recovered_queue *queue = undo->steps[i].queue;
        size_t count = 0;
        for (; i < undo->count && undo->steps[i].queue == queue; i++)
            if (!undo->steps[i].was_added)
                entries[count++] = undo->steps[i].entry;
        queue_model_restore_all(queue, entries, count);
    }
    mem_free(entries);
}

/* `may_be_committed`: its commit record may be among the lost ones. */
static void take_added(struct transaction_undo *undo, bool may_be_committed)
{
    for (size_t i = 0; i < undo->count; i++) {
        if (!undo->steps[i].was_added ||
            keys_keep_message(undo->steps[i].queue, undo->steps[i].entry.position))
            continue;
        queue_model_take(undo->steps[i].queue, undo->steps[i].entry.position, 1, NULL, NULL);
        undo->steps[i].queue->lost += may_be_committed;
    }
}

/* First everything comes back, then what was added goes: a message that one open transaction added and
 * another took must end as gone. */
void recovery_finish(struct recovery *recovery)
{
    recovery->has_undone |= recovery->open != NULL;
    stream_replay_undo(recovery->streams);
    for (struct transaction_undo *undo = recovery->open; undo; undo = undo->next)
        put_back_taken(undo);
    while (recovery->open) {
        struct transaction_undo *undo = recovery->open;
        recovery->open = undo->next;
        take_added(undo, recovery->log && log_has_dropped(recovery->log));
        keys_end_transaction(&undo->keys, false);
        free_undo(undo);
    }
}

static int undo(struct recovery *recovery, struct cursor *in)
{
    recovery->last_transaction = MAX(recovery->last_transaction, cursor_u64(in));
    if (!cursor_is_done(in))
        return recovery_bad(recovery, "malformed undo record");
    recovery_finish(recovery);
    recovery->has_undone = false;
    return 0;
}

void recovery_log_undone(const struct recovery *recovery, struct stage *stage)
{
    if (!recovery->has_undone)
        return;
    (void)stage_undo(stage, recovery->last_transaction);
    (void)stage_submit(stage, true);
}

/* ---- queue commands ---- */

/* A command whose predecessor was not seen. When nothing at all was seen of its queue, that one may have been
 * deleted while the checkpoint was gathered, before its state was: recovery_check knows at the end. */
static int gap(struct recovery *recovery, struct recovered_queue *queue, uint64_t id,
               uint64_t sequence)
{
    int rc;

    queue->missing += sequence - queue->sequence - 1;
    if (queue->sequence == 0) {
        queue->headless = id;
        return 0;
    }
    rc = recovery_bad(recovery, "%s: command %llu is followed by %llu",
                      mend_name_queue(recovery, queue).text, (unsigned long long)queue->sequence,
                      (unsigned long long)sequence);
    return recovery->recovers ? 0 : rc;
}

/* The queue of a command that is to be applied; NULL with 0 when its state has it already. */
static int begin_command(struct recovery *recovery, struct cursor *in, uint64_t id,
                         struct record_command *command, struct recovered_queue **out)
{
    int rc = 0;
    struct recovered_queue *queue;

    *out = NULL;
    *command = record_command_read(in);
    if (in->failed || !is_incarnation(command->incarnation))
        return recovery_bad(recovery, "malformed queue command");
    queue = recovery_queue(recovery, command->incarnation);
    recovery->last_transaction = MAX(recovery->last_transaction, command->transaction);
    if (command->sequence <= queue->sequence)
        return 0;
    if (command->sequence != queue->sequence + 1)
        rc = gap(recovery, queue, id, command->sequence);
    if (rc != 0)
        return rc;
    queue->sequence = command->sequence;
    queue->epoch = command->epoch;
    *out = queue;
    return 0;
}

static void describe(struct recovered_entry *entry, const struct record_body *body)
{
    entry->image_len = body->image_len;
    entry->body_bytes = (uint32_t)MIN(body->body_bytes, (uint64_t)UINT32_MAX);
    if (body->chunk_count > 0)
        entry->span = record_span_of(entry->body, load_u64(body->chunk_ids));
}

static void read_reference(struct recovered_entry *entry, struct cursor *in)
{
    entry->body = cursor_u64(in);
    entry->image_len = cursor_u32(in);
    entry->body_bytes = cursor_u32(in);
    entry->span = cursor_u32(in);
    (void)cursor_u32(in);
}

static int enqueue(struct recovery *recovery, struct cursor *in, uint64_t id, bool has_body)
{
    struct record_command command;
    struct recovered_queue *queue;
    struct recovered_entry entry = {0};
    struct record_body body;
    int rc = begin_command(recovery, in, id, &command, &queue);

    entry.position = cursor_u64(in);
    entry.expires_ms = cursor_u64(in);
    entry.body = id;
    if (!has_body)
        read_reference(&entry, in);
    if (rc == 0 && (has_body ? record_body_read(in, &body) != 0 : !cursor_is_done(in)))
        rc = recovery_bad(recovery, "malformed enqueue record");
    if (rc != 0 && queue)
        queue->lost++;
    if (rc != 0 || !queue)
        return rc;
    if (entry.position < queue->covered)
        return 0; /* its part of the state was written behind it */
    if (has_body)
        describe(&entry, &body);
    if (queue->missing > 0 && entry.position >= queue->tail) {
        queue->lost += MIN(queue->missing, entry.position - queue->tail);
        queue->missing = 0;
    }
    if (queue_model_add(queue, &entry) != 0)
        return recovery_bad(recovery, "%s: position %llu comes after %llu",
                            mend_name_queue(recovery, queue).text,
                            (unsigned long long)entry.position, (unsigned long long)queue->tail);
    if (command.transaction != 0)
        add_step(get_undo(recovery, command.transaction), &(struct undo_step){queue, entry, true});
    return 0;
}

struct take_context {
    struct transaction_undo *undo;
    struct recovered_queue *queue;
};

static void note_taken(void *context, const struct recovered_entry *entry)
{
    struct take_context *take = context;
    add_step(take->undo, &(struct undo_step){take->queue, *entry, false});
}

static int settle(struct recovery *recovery, struct cursor *in, uint64_t id, bool has_time)
{
    struct record_command command;
    struct take_context take = {0};
    uint64_t first;
    uint64_t count;
    int rc = begin_command(recovery, in, id, &command, &take.queue);

    first = cursor_u64(in);
    count = cursor_u64(in);
    if (has_time)
        (void)cursor_u64(in);
    if (rc == 0 && !cursor_is_done(in))
        rc = recovery_bad(recovery, "malformed settle record");
    if (rc != 0 || !take.queue)
        return rc;
    if (command.transaction != 0)
        take.undo = get_undo(recovery, command.transaction);
    queue_model_take(take.queue, first, count, take.undo ? note_taken : NULL, &take);
    if (!take.undo && take.queue->returns) /* or all annotations in the log would pile up */
        return_counts_forget_annotations(take.queue->returns, first, first + count);
    return 0;
}

/* A record says something of the messages [first, first + count). They need not be in the log: one with TTL 0 that was
 * delivered at once may not be, and the end of the log may lie between a message and the time that it waits for. If a new
 * message got such a position, what was said of the old one would be true of it. So none does. */
static bool name_positions(struct recovered_queue *queue, uint64_t first, uint32_t count)
{
    if (count > RECORD_RETURN_MAX || first > QUEUE_POSITION_MAX - count)
        return false;
    if (queue)
        queue->named = MAX(queue->named, first + count);
    return true;
}

/* Of a transaction, too: without its end the message came back by the end of its session. Numbers are
 * set, not raised, so that it does no harm when a state has some of them already. */
static int come_back(struct recovery *recovery, struct cursor *in, uint64_t id)
{
    struct record_command command;
    struct recovered_queue *queue;
    int rc = begin_command(recovery, in, id, &command, &queue);
    uint64_t first = cursor_u64(in);
    uint32_t count = cursor_u32(in);
    uint32_t returns = cursor_u32(in);

    if (rc == 0 && (!cursor_is_done(in) || !name_positions(queue, first, count)))
        rc = recovery_bad(recovery, "malformed return record");
    for (uint32_t i = 0; rc == 0 && queue && i < count; i++)
        queue->returns = return_counts_set(queue->returns, first + i, returns);
    return rc;
}

/* It needs no sequence number: if a checkpoint has newer annotations, their record follows in the log. */
static int annotated(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t position = cursor_u64(in);
    struct str annotations = str_of(in->pos, cursor_left(in));
    struct recovered_queue *queue = NULL;

    if (!in->failed && is_incarnation(incarnation) && amqp10_annotations_are_valid(annotations))
        queue = recovery_queue(recovery, incarnation);
    if (!queue || !name_positions(queue, position, 1))
        return recovery_bad(recovery, "malformed annotations record");
    queue->returns = return_counts_annotate(queue->returns, position, annotations);
    return 0;
}

static void read_key(struct recovered_queue *queue, uint64_t position, struct cursor *in)
{
    struct message_key key;

    key.word[0] = cursor_u64(in);
    key.word[1] = cursor_u64(in);
    key.expires_ms = cursor_u64(in);
    if (key.word[0] != 0)
        queue->keys = message_keys_set(queue->keys, position, &key);
}

static int keyed(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t position = cursor_u64(in);

    if (cursor_left(in) != RECORD_KEY_BYTES || !is_incarnation(incarnation) ||
        position > QUEUE_POSITION_MAX)
        return recovery_bad(recovery, "malformed key record");
    read_key(recovery_queue(recovery, incarnation), position, in);
    return 0;
}

/* Of a transaction, too: when it is undone the message is gone, or came back. */
static int hold(struct recovery *recovery, struct cursor *in, uint64_t id)
{
    struct record_command command;
    struct recovered_queue *queue;
    int rc = begin_command(recovery, in, id, &command, &queue);
    uint64_t first = cursor_u64(in);
    uint64_t until_ms = cursor_u64(in);
    uint32_t count = cursor_u32(in);
    uint32_t was_delivered = cursor_u32(in);

    if (rc == 0 && (!cursor_is_done(in) || !name_positions(queue, first, count)))
        rc = recovery_bad(recovery, "malformed hold record");
    for (uint32_t i = 0; rc == 0 && queue && i < count; i++)
        queue_model_hold(
            queue, &(struct recovered_hold){first + i, until_ms & INT64_MAX, was_delivered != 0});
    return rc;
}

/* The positions before a span stay used, also when their messages were transient. */
static int begin_span(struct recovery *recovery, struct cursor *in, uint64_t id)
{
    struct record_command command;
    struct recovered_queue *queue;
    int rc = begin_command(recovery, in, id, &command, &queue);
    uint64_t copy_id = cursor_u64(in);
    uint64_t first = cursor_u64(in);
    uint64_t position = cursor_u64(in);

    if (rc == 0 && (!cursor_is_done(in) || !name_positions(queue, position, 0)))
        rc = recovery_bad(recovery, "malformed span record");
    if (rc != 0 || !queue)
        return rc;
    queue->copy_id = copy_id;
    keys_replay_span(queue, first, position);
    spans_begin(&queue->spans, command.epoch, first, position);
    receipts_cut(&queue->receipts, first);
    return 0;
}

static int take_receipt(struct recovery *recovery, struct cursor *in, uint64_t id)
{
    struct record_command command;
    struct recovered_queue *queue;
    int rc = begin_command(recovery, in, id, &command, &queue);
    uint64_t position = cursor_u64(in);
    struct receipt receipt = receipt_read(in);

    if (rc == 0 && (!cursor_is_done(in) || !name_positions(queue, position, 0)))
        rc = recovery_bad(recovery, "malformed receipt record");
    if (rc == 0 && queue)
        receipts_add(&queue->receipts, &receipt);
    return rc;
}

static int take_lane_key(struct recovery *recovery, struct cursor *in, uint64_t id)
{
    struct record_command command;
    struct recovered_queue *queue;
    int rc = begin_command(recovery, in, id, &command, &queue);
    struct lane_key key = lane_key_read(in);

    if (rc == 0 && (!cursor_is_done(in) || !name_positions(queue, key.position, 1)))
        rc = recovery_bad(recovery, "malformed record of a message's key");
    if (rc == 0 && queue)
        keys_replay(queue, key,
                    command.transaction ? &get_undo(recovery, command.transaction)->keys : NULL);
    return rc;
}

static int retire(struct recovery *recovery, struct cursor *in, uint64_t id)
{
    struct record_command command;
    struct retired_run run;
    int rc = begin_command(recovery, in, id, &command, &run.queue);

    run.first = cursor_u64(in);
    run.count = cursor_u32(in);
    run.reason = cursor_u32(in);
    run.second = cursor_u32(in);
    if (rc == 0 && (!cursor_is_done(in) || run.reason >= PAST_REASONS ||
                    !name_positions(run.queue, run.first, run.count)))
        rc = recovery_bad(recovery, "malformed retire record");
    if (rc != 0 || !run.queue)
        return rc;
    if (command.transaction != 0)
        *RING_PUSH(&get_undo(recovery, command.transaction)->retired, struct retired_run) = run;
    else
        past_apply_run(&run);
    return 0;
}

static int past_record(struct recovery *recovery, struct cursor *in,
                       bool (*read_rest)(struct recovered_queue *, struct cursor *))
{
    uint64_t incarnation = cursor_u64(in);

    if (!is_incarnation(incarnation) || !read_rest(recovery_queue(recovery, incarnation), in))
        return recovery_bad(recovery, "malformed record of a queue's history or keys");
    return 0;
}

static int history_record(struct recovery *recovery, struct cursor *in, enum record_kind kind)
{
    uint64_t incarnation = cursor_u64(in);

    if (!is_incarnation(incarnation) ||
        !copy_history_read(&recovery_queue(recovery, incarnation)->copy_history, kind, in))
        return recovery_bad(recovery, "malformed record of a replica's history");
    return 0;
}

static int delivered(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t upto = cursor_u64(in);
    struct recovered_queue *queue;

    if (!cursor_is_done(in) || !is_incarnation(incarnation))
        return recovery_bad(recovery, "malformed delivery mark");
    queue = recovery_queue(recovery, incarnation);
    queue->delivered = MAX(queue->delivered, upto);
    return 0;
}

/* ---- the catalog ---- */

static int catalog_record(struct recovery *recovery, uint64_t id, struct str bytes)
{
    struct catalog_command_scratch scratch;
    struct catalog_command command;
    struct catalog_result result;

    bool is_old = id != 0 && id < recovery->catalog_from;

    if (is_old && !recovery->recovers)
        return 0;
    if (catalog_command_decode(bytes, &command, &scratch) != 0)
        return recovery_bad(recovery, "malformed catalog record");
    if (recovery->recovers)
        mend_note_queues(recovery, &command);
    if (is_old)
        return 0;
    catalog_apply(recovery->catalog, &command, &result);
    return recovery->recovers ? mend_catalog(recovery, &command, &result) : 0;
}

static int catalog_state(struct recovery *recovery, struct cursor *in)
{
    recovery->catalog_from = cursor_u64(in);
    recovery->last_incarnation = MAX(recovery->last_incarnation, cursor_u64(in));
    recovery->last_transaction = MAX(recovery->last_transaction, cursor_u64(in));
    return cursor_is_done(in) ? 0 : recovery_bad(recovery, "malformed catalog state");
}

static int applied_entry(struct recovery *recovery, struct cursor *in)
{
    if (!applied_entry_read(&recovery->applied, in))
        return recovery_bad(recovery, "malformed record of the cluster's metadata position");
    return 0;
}

/* ---- states of queues ---- */

static struct recovered_page page_state(struct cursor *in)
{
    struct recovered_page page = {.first = cursor_u64(in)};

    page.page.id = cursor_u64(in);
    page.page.live.word[0] = cursor_u64(in);
    page.page.live.word[1] = cursor_u64(in);
    page.page.redelivered.word[0] = cursor_u64(in);
    page.page.redelivered.word[1] = cursor_u64(in);
    page.page.body_bytes = cursor_u64(in);
    page.page.expires_ms = cursor_u64(in);
    page.page.kept_in.first = cursor_u64(in);
    page.page.kept_in.last = cursor_u64(in);
    page.page.kept = page.page.live;
    page.page.spilled_in.first = UINT64_MAX;
    return page;
}

static int queue_state(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t sequence = cursor_u64(in);
    uint64_t tail = cursor_u64(in);
    uint64_t marked = cursor_u64(in);
    uint64_t epoch = cursor_u64(in);
    uint32_t count = cursor_u32(in);
    uint32_t pages = cursor_u32(in);
    struct recovered_queue *queue;

    if (in->failed || !is_incarnation(incarnation) ||
        cursor_left(in) != (size_t)count * RECORD_STATE_ENTRY + (size_t)pages * RECORD_STATE_PAGE)
        return recovery_bad(recovery, "malformed queue state");
    queue = recovery_queue(recovery, incarnation);
    /* Its records may have been written in several turns: commands from the first on are replayed, and find some of
     * their work done. */
    if (queue->sequence == 0)
        queue->sequence = sequence;
    queue->epoch = epoch;
    queue->delivered = MAX(queue->delivered, marked);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t position = cursor_u64(in);
        struct recovered_entry entry = {
            .position = position & ~RECORD_REDELIVERED,
            .is_redelivered = (position & RECORD_REDELIVERED) != 0,
        };
        entry.expires_ms = cursor_u64(in);
        entry.body = cursor_u64(in);
        entry.image_len = cursor_u32(in);
        entry.body_bytes = cursor_u32(in);
        entry.span = cursor_u32(in);
        (void)cursor_u32(in);
        if (queue_model_add(queue, &entry) != 0)
            return recovery_bad(recovery, "queue state out of order");
    }
    for (uint32_t i = 0; i < pages; i++) {
        struct recovered_page page = page_state(in);
        if (queue_model_add_page(queue, &page) != 0)
            return recovery_bad(recovery, "queue state with pages out of order");
    }
    if (tail > QUEUE_POSITION_MAX)
        return recovery_bad(recovery, "%s: it ends at %llu", mend_name_queue(recovery, queue).text,
                            (unsigned long long)tail);
    /* The last record of a queue has the true end; those before end at their last entry. */
    queue->tail = MAX(queue->tail, tail);
    queue->covered = queue->tail;
    return 0;
}

static int page_heads(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint32_t count = cursor_u32(in);
    struct recovered_queue *queue;

    if (in->failed || !is_incarnation(incarnation) || cursor_left(in) != (size_t)count * 4)
        return recovery_bad(recovery, "malformed sizes of pages");
    queue = recovery_queue(recovery, incarnation);
    if (count > queue->page_count)
        return recovery_bad(recovery, "sizes of pages without their queue state");
    for (size_t i = queue->page_count - count; i < queue->page_count; i++)
        queue->pages[i].page.head_bytes = cursor_u32(in);
    return 0;
}

static int return_state(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t first = cursor_u64(in);
    struct recovered_queue *queue;

    if (in->failed || incarnation == 0 || first % ENTRIES_PER_CHUNK != 0 ||
        first > QUEUE_POSITION_MAX || cursor_left(in) != ENTRIES_PER_CHUNK * sizeof(uint32_t))
        return recovery_bad(recovery, "malformed state of returns");
    queue = recovery_queue(recovery, incarnation);
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        queue->returns = return_counts_set(queue->returns, first + i, cursor_u32(in));
    return 0;
}

static int key_state(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t first = cursor_u64(in);
    struct recovered_queue *queue;

    if (in->failed || incarnation == 0 || first % ENTRIES_PER_CHUNK != 0 ||
        first > QUEUE_POSITION_MAX || cursor_left(in) != ENTRIES_PER_CHUNK * RECORD_KEY_BYTES)
        return recovery_bad(recovery, "malformed state of keys");
    queue = recovery_queue(recovery, incarnation);
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        read_key(queue, first + i, in);
    return 0;
}

static struct entry_bits read_bits(struct cursor *in)
{
    struct entry_bits bits;

    bits.word[0] = cursor_u64(in);
    bits.word[1] = cursor_u64(in);
    return bits;
}

static int hold_state(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t first = cursor_u64(in);
    struct entry_bits held = read_bits(in);
    struct entry_bits delivered = read_bits(in);
    uint64_t earliest = cursor_u64(in);
    uint32_t width = cursor_u32(in);
    struct recovered_queue *queue;

    (void)cursor_u32(in);
    if (in->failed || !is_incarnation(incarnation) || first % ENTRIES_PER_CHUNK != 0 ||
        first > QUEUE_POSITION_MAX || width > sizeof(uint64_t) ||
        cursor_left(in) != (size_t)width * bits_count(&held))
        return recovery_bad(recovery, "malformed state of holds");
    queue = recovery_queue(recovery, incarnation);
    for (uint32_t i = bits_next(&held, 0); i < ENTRIES_PER_CHUNK; i = bits_next(&held, i + 1)) {
        uint64_t after = 0;
        for (uint32_t byte = 0; byte < width; byte++)
            after = after << 8 | cursor_u8(in);
        queue_model_hold(queue, &(struct recovered_hold){first + i, (earliest + after) & INT64_MAX,
                                                         bits_has(&delivered, i)});
    }
    return 0;
}

static int span_state(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    uint64_t copy_id = cursor_u64(in);
    struct span span = {.term = cursor_u64(in)};
    struct recovered_queue *queue;

    span.first = cursor_u64(in);
    span.end = cursor_u64(in);
    span.position = cursor_u64(in);
    if (!cursor_is_done(in) || !is_incarnation(incarnation) || span.first > span.end ||
        span.position > QUEUE_POSITION_MAX)
        return recovery_bad(recovery, "malformed state of a span");
    queue = recovery_queue(recovery, incarnation);
    queue->copy_id = copy_id;
    spans_push(&queue->spans, &span);
    return 0;
}

static int receipt_state(struct recovery *recovery, struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    struct receipt receipt = receipt_read(in);

    if (!cursor_is_done(in) || !is_incarnation(incarnation))
        return recovery_bad(recovery, "malformed state of a receipt");
    receipts_add(&recovery_queue(recovery, incarnation)->receipts, &receipt);
    return 0;
}

/* ---- all of them ---- */

static int stream_record(struct recovery *recovery, uint64_t id, struct str payload)
{
    uint64_t transaction;

    if (stream_replay_add(&recovery->streams, id, payload, &transaction) != 0)
        return recovery_bad(recovery, "malformed record of a stream");
    if (transaction != 0)
        (void)get_undo(recovery, transaction);
    return 0;
}

static int apply(struct recovery *recovery, uint64_t id, const struct record_header *header,
                 const uint8_t *payload)
{
    struct cursor in = cursor_of(payload, header->bytes);

    if (header->version > FORMAT_NEWEST) {
        (void)recovery_bad(recovery,
                           "made by a newer version of TokkiMQ: a record of kind %u needs format "
                           "%u, this program reads formats up to %u",
                           header->kind, header->version, FORMAT_NEWEST);
        return ERR_REFUSED;
    }
    switch ((enum record_kind)header->kind) {
    case RECORD_BODY:
    case RECORD_CHUNK:
    case RECORD_PAGE:
        return 0; /* read when it is known who needs it */
    case RECORD_ENQUEUE:
        return enqueue(recovery, &in, id, true);
    case RECORD_ENQUEUE_REF:
        return enqueue(recovery, &in, id, false);
    case RECORD_SETTLE:
        return settle(recovery, &in, id, false);
    case RECORD_EXPIRE:
        return settle(recovery, &in, id, true);
    case RECORD_RETURN:
        return come_back(recovery, &in, id);
    case RECORD_ANNOTATIONS:
        return annotated(recovery, &in);
    case RECORD_KEY:
        return keyed(recovery, &in);
    case RECORD_HOLD:
        return hold(recovery, &in, id);
    case RECORD_SPAN:
        return begin_span(recovery, &in, id);
    case RECORD_RECEIPT:
        return take_receipt(recovery, &in, id);
    case RECORD_LANE_KEY:
        return take_lane_key(recovery, &in, id);
    case RECORD_LANE_KEY_STATE:
        return past_record(recovery, &in, keys_read_state);
    case RECORD_PAGE_HEADS:
        return page_heads(recovery, &in);
    case RECORD_RECEIPT_STATE:
        return receipt_state(recovery, &in);
    case RECORD_COPY_ROUNDS:
    case RECORD_COPY_GAPS:
        return history_record(recovery, &in, (enum record_kind)header->kind);
    case RECORD_RETIRE:
        return retire(recovery, &in, id);
    case RECORD_PAST_STATE:
        return past_record(recovery, &in, past_read_state);
    case RECORD_REMAINS:
        return past_record(recovery, &in, past_read_remains);
    case RECORD_DELIVERED:
        return delivered(recovery, &in);
    case RECORD_COMMIT:
        return commit(recovery, &in);
    case RECORD_UNDO:
        return undo(recovery, &in);
    case RECORD_CATALOG:
        return catalog_record(recovery, id, str_of(payload, header->bytes));
    case RECORD_APPLIED_ENTRY:
        return applied_entry(recovery, &in);
    case RECORD_STREAM:
    case RECORD_STREAM_STATE:
        return stream_record(recovery, id, str_of(payload, header->bytes));
    case RECORD_SPILL_STATE: /* the spill is not recovered */
        break;
    case RECORD_QUEUE_STATE:
        return queue_state(recovery, &in);
    case RECORD_RETURN_STATE:
        return return_state(recovery, &in);
    case RECORD_KEY_STATE:
        return key_state(recovery, &in);
    case RECORD_HOLD_STATE:
        return hold_state(recovery, &in);
    case RECORD_SPAN_STATE:
        return span_state(recovery, &in);
    case RECORD_CATALOG_STATE:
        return catalog_state(recovery, &in);
    }
    return recovery_bad(recovery, "record of the unknown kind %u", header->kind);
}

int recovery_record(void *context, uint64_t id, const struct record_header *header,
                    const uint8_t *payload)
{
    struct recovery *recovery = context;
    int rc;

    recovery->reason[0] = '\0';
    rc = apply(recovery, id, header, payload);
    return rc == 0 && recovery->reason[0] != '\0' ? ERR_CORRUPT : rc;
}

/* ---- queues whose beginning is missing ---- */

struct headless_search {
    struct recovery *recovery;
    struct recovered_queue *found;
};

static void look_at_queue(void *context, const struct catalog_command *command)
{
    struct headless_search *search = context;
    struct recovered_queue *first;

    if (command->kind != CATALOG_QUEUE_DECLARE)
        return;
    first = recovery_find(search->recovery, command->queue_declare.incarnation);
    for (uint64_t i = 0; first && i <= first->last_lane; i++) {
        struct recovered_queue *lane =
            recovery_find(search->recovery, first->incarnation | i << LANE_SHIFT);
        if (lane && lane->headless != 0)
            search->found = lane;
    }
}

int recovery_check(struct recovery *recovery, uint64_t *id)
{
    struct headless_search search = {.recovery = recovery};

    catalog_emit(recovery->catalog, look_at_queue, &search);
    if (!search.found) {
        *id = 0;
        return recovery->recovers ? mend_check(recovery) : 0;
    }
    *id = search.found->headless;
    search.found->headless = 0;
    return recovery_bad(recovery, "%s: its first commands are missing",
                        mend_name_queue(recovery, search.found).text);
}

/* ---- life ---- */

void recovery_init(struct recovery *recovery)
{
    *recovery = (struct recovery){0};
    recovery->reclaim = reclaim_new(1);
    recovery->catalog = catalog_new(recovery->reclaim, 1);
    catalog_set_replaying(recovery->catalog, true);
    catalog_store_all_exchanges(recovery->catalog, true);
}

void recovery_free(struct recovery *recovery)
{
    recovery->log = NULL;
    recovery_finish(recovery);
    for (size_t i = 0; i < recovery->queue_capacity; i++) {
        if (!recovery->queues[i])
            continue;
        mem_free(recovery->queues[i]->entries);
        mem_free(recovery->queues[i]->pages);
        return_counts_free(recovery->queues[i]->returns);
        message_keys_free(recovery->queues[i]->keys);
        mem_free(recovery->queues[i]->holds);
        copy_history_free(recovery->queues[i]->copy_history);
        for (uint32_t reason = 0; reason < PAST_REASONS; reason++)
            mem_free(recovery->queues[i]->stamps[reason].items);
        str_free(recovery->queues[i]->description);
        mem_free(recovery->queues[i]->spans.items);
        receipts_clear(&recovery->queues[i]->receipts);
        for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++)
            key_table_clear(&recovery->queues[i]->lane_keys[kind]);
        mem_free(recovery->queues[i]);
    }
    mem_free(recovery->queues);
    stream_replay_free(recovery->streams);
    catalog_free(recovery->catalog);
    reclaim_free(recovery->reclaim);
}
