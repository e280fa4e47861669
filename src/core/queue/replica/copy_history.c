/* SPDX-License-Identifier: Apache-2.0 */
/* A record replaces what an earlier one of its kind said, so the log and checkpoints use the same two kinds. */
#include "core/queue/replica/copy_history.h"

#include "base/mem.h"
#include "core/queue/model/extension.h"

#define INCARNATION_BYTES 8U
#define ROUND_BYTES 12U
#define GAP_BYTES (ROUND_BYTES + 7U)
#define END_BYTES 8U
/* The record of a damaged copy has this commit point. No leader has the epoch 0. */
#define DAMAGED_POINT ((struct round_id){0, 1})

struct history_extension {
    struct queue_extension extension;
    struct copy_history history;
};

static void drop_gaps(struct copy_history *history)
{
    while (history->gap_count > 0)
        mem_free(history->gaps[--history->gap_count].ends);
}

static void free_history(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, free_history);
    struct history_extension *whole = CONTAINER_OF(extension, struct history_extension, extension);

    queue_remove_extension(queue, extension);
    drop_gaps(&whole->history);
    mem_free(whole);
}

/* Returns NULL if the queue has none. */
static struct copy_history *find_history(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, free_history);

    return extension ? &CONTAINER_OF(extension, struct history_extension, extension)->history
                     : NULL;
}

/* The history is made when it is missing. */
static struct copy_history *own_history(struct queue *queue)
{
    struct copy_history *history = find_history(queue);
    struct history_extension *made;

    if (history)
        return history;
    made = mem_alloc_zero(sizeof *made);
    queue_add_extension(queue, &made->extension, free_history);
    return &made->history;
}

bool copy_history_exists(const struct queue *queue)
{
    return find_history(queue) != NULL;
}

const struct copy_history *copy_history_of(const struct queue *queue)
{
    static const struct copy_history none;
    const struct copy_history *history = find_history(queue);

    return history ? history : &none;
}

void history_gap_add_end(struct history_gap *gap, uint64_t end)
{
    gap->ends = mem_resize(gap->ends, (gap->lane_count + 1ULL) * sizeof *gap->ends);
    gap->ends[gap->lane_count++] = end;
}

static bool is_same(struct round_id a, struct round_id b)
{
    return a.epoch == b.epoch && a.round == b.round;
}

static bool lies_in(struct history_gap gap, struct round_id round, uint32_t epoch)
{
    return round_is_before(gap.after, round) &&
           (round.epoch < gap.next_epoch || round.epoch > epoch);
}

bool copy_history_lacks(const struct copy_history *history, struct round_id committed,
                        uint32_t epoch)
{
    for (uint32_t i = 0; i < history->gap_count; i++)
        if (lies_in(history->gaps[i], committed, epoch))
            return true;
    return false;
}

/* Within one epoch the shorter copy of a lane is the beginning of the longer one. A later epoch may have cut any part of it.
 * If the leader had no history, the gap's end is where its oldest term begins. Earlier messages were settled, unless
 * copy_history_may_have_holes is true. */
uint64_t copy_history_first_doubtful(const struct copy_history *history, struct round_id reached,
                                     uint32_t lane, uint32_t epoch)
{
    uint64_t first = UINT64_MAX;

    for (uint32_t i = 0; i < history->gap_count; i++) {
        const struct history_gap *gap = &history->gaps[i];

        if (!gap->is_unwitnessed || !lies_in(*gap, reached, epoch))
            continue;
        if ((gap->after.epoch != 0 && reached.epoch != gap->after.epoch) || lane >= gap->lane_count)
            return 0;
        first = MIN(first, gap->ends[lane]);
    }
    return first;
}

bool copy_history_may_have_holes(const struct copy_history *history, struct round_id reached,
                                 uint32_t epoch)
{
    for (uint32_t i = 0; i < history->gap_count; i++)
        if (history->gaps[i].after.epoch == 0 && lies_in(history->gaps[i], reached, epoch))
            return true;
    return false;
}

/* ---- records ---- */

static uint32_t record_size(const struct copy_history *history, enum record_kind kind)
{
    uint32_t size = INCARNATION_BYTES;

    if (kind == RECORD_COPY_ROUNDS)
        return size + 2 * ROUND_BYTES;
    for (uint32_t i = 0; i < history->gap_count; i++)
        size += GAP_BYTES + history->gaps[i].lane_count * END_BYTES;
    return size;
}

static void write_round(struct writer *w, struct round_id id)
{
    writer_u32(w, id.epoch);
    writer_u64(w, id.round);
}

static struct round_id read_round(struct cursor *in)
{
    uint32_t epoch = cursor_u32(in);
    return (struct round_id){epoch, cursor_u64(in)};
}

static void write_gap(struct writer *w, const struct history_gap *gap)
{
    write_round(w, gap->after);
    writer_u32(w, gap->next_epoch);
    writer_u8(w, gap->is_unwitnessed);
    writer_u16(w, (uint16_t)gap->lane_count);
    for (uint32_t i = 0; i < gap->lane_count; i++)
        writer_u64(w, gap->ends[i]);
}

static struct history_gap read_gap(struct cursor *in)
{
    struct history_gap gap = {.after = read_round(in)};
    uint32_t lanes;

    gap.next_epoch = cursor_u32(in);
    gap.is_unwitnessed = cursor_u8(in) != 0;
    lanes = cursor_u16(in);
    while (gap.lane_count < lanes && !in->failed)
        history_gap_add_end(&gap, cursor_u64(in));
    return gap;
}

static void write_record(struct writer w, const struct queue *queue, enum record_kind kind)
{
    const struct copy_history *history = copy_history_of(queue);

    writer_u64(&w, queue->ref.incarnation & LANE_REST);
    if (kind == RECORD_COPY_ROUNDS) {
        write_round(&w, history->reached);
        write_round(&w, history->is_damaged ? DAMAGED_POINT : history->committed);
        return;
    }
    for (uint32_t i = 0; i < history->gap_count; i++)
        write_gap(&w, &history->gaps[i]);
}

static void stage_record(const struct queue *queue, enum record_kind kind)
{
    const struct stage *stage = queue->host->stage;
    uint32_t size = record_size(copy_history_of(queue), kind);
    uint64_t id;

    if (stage_keeps(stage) && queue->settings.durable)
        write_record(
            writer_of(log_append(stage->stream, (uint8_t)kind, record_versions[kind], size, &id),
                      size),
            queue, kind);
}

static void gather_record(struct log_gather *gather, const struct queue *queue,
                          enum record_kind kind)
{
    uint32_t size = record_size(copy_history_of(queue), kind);

    write_record(
        writer_of(log_gather_record(gather, (uint8_t)kind, record_versions[kind], size), size),
        queue, kind);
}

void copy_history_gather(struct log_gather *gather, const struct queue *queue)
{
    if (!copy_history_exists(queue))
        return;
    gather_record(gather, queue, RECORD_COPY_ROUNDS);
    if (copy_history_of(queue)->gap_count > 0)
        gather_record(gather, queue, RECORD_COPY_GAPS);
}

bool copy_history_read(struct copy_history **history, enum record_kind kind, struct cursor *in)
{
    struct copy_history *to;

    if (!*history)
        *history = mem_alloc_zero(sizeof **history);
    to = *history;
    if (kind == RECORD_COPY_ROUNDS) {
        to->reached = read_round(in);
        to->committed = read_round(in);
        to->is_damaged = is_same(to->committed, DAMAGED_POINT);
        if (to->is_damaged)
            to->committed = (struct round_id){0};
        return cursor_is_done(in);
    }
    drop_gaps(to);
    while (cursor_left(in) >= GAP_BYTES && to->gap_count < COPY_GAPS_MAX)
        to->gaps[to->gap_count++] = read_gap(in);
    return cursor_is_done(in);
}

void copy_history_restore(struct queue *queue, const struct copy_history *history)
{
    struct copy_history *to;

    if (!history)
        return;
    to = own_history(queue);
    drop_gaps(to);
    *to = *history;
    for (uint32_t i = 0; i < to->gap_count; i++) {
        to->gaps[i].ends = NULL;
        to->gaps[i].lane_count = 0;
        for (uint32_t lane = 0; lane < history->gaps[i].lane_count; lane++)
            history_gap_add_end(&to->gaps[i], history->gaps[i].ends[lane]);
    }
}

void copy_history_free(struct copy_history *history)
{
    if (history)
        drop_gaps(history);
    mem_free(history);
}

/* ---- changes ---- */

void copy_history_begin(struct queue *queue)
{
    if (copy_history_exists(queue))
        return;
    (void)own_history(queue);
    stage_record(queue, RECORD_COPY_ROUNDS);
}

void copy_history_set_rounds(struct queue *queue, struct round_id reached,
                             struct round_id committed)
{
    const struct copy_history *old = copy_history_of(queue);

    if (is_same(old->reached, reached) && is_same(old->committed, committed) && !old->is_damaged)
        return;
    own_history(queue)->is_damaged = false;
    own_history(queue)->reached = reached;
    own_history(queue)->committed = committed;
    stage_record(queue, RECORD_COPY_ROUNDS);
}

static bool covers(struct history_gap wide, struct history_gap gap)
{
    return wide.next_epoch >= gap.next_epoch && !round_is_before(gap.after, wide.after) &&
           (wide.is_unwitnessed || !gap.is_unwitnessed);
}

/* No gap is ever forgotten. One that is too wide costs at most a rescue of messages that were not committed. */
static void join_oldest_gaps(struct copy_history *history)
{
    struct history_gap *gaps = history->gaps;
    bool is_in_order = round_is_before(gaps[0].after, gaps[1].after);
    struct history_gap joined = gaps[is_in_order ? 0 : 1];

    joined.next_epoch = MAX(gaps[0].next_epoch, gaps[1].next_epoch);
    joined.is_unwitnessed = gaps[0].is_unwitnessed || gaps[1].is_unwitnessed;
    mem_free(gaps[is_in_order ? 1 : 0].ends);
    gaps[1] = joined;
    memmove(gaps, gaps + 1, --history->gap_count * sizeof *gaps);
}

void copy_history_add_gap(struct queue *queue, struct history_gap gap)
{
    struct copy_history *history = own_history(queue);

    for (uint32_t i = 0; i < history->gap_count; i++)
        if (covers(history->gaps[i], gap)) {
            mem_free(gap.ends);
            return;
        }
    if (history->gap_count == COPY_GAPS_MAX)
        join_oldest_gaps(history);
    history->gaps[history->gap_count++] = gap;
    stage_record(queue, RECORD_COPY_GAPS);
}

void copy_history_forget(struct queue *queue)
{
    copy_history_set_rounds(queue, (struct round_id){0}, (struct round_id){0});
    if (copy_history_of(queue)->gap_count == 0)
        return;
    drop_gaps(own_history(queue));
    stage_record(queue, RECORD_COPY_GAPS);
}

void copy_history_note_damage(struct queue *queue)
{
    copy_history_forget(queue);
    own_history(queue)->is_damaged = true;
    stage_record(queue, RECORD_COPY_ROUNDS);
}
