/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a stream: commits, retention, and its queue_ops. */
#include "base/clock.h"
#include "base/mem.h"
#include "core/image.h"
#include "core/stream/internal.h"

/* The term of a stream that has no other copies. Terms of leaders are higher. */
#define TERM_ALONE 1U
/* The wall clock may be set, so the oldest segment's age is looked at at least so often. */
#define AGE_LOOK_MS 3600000U
#define UNKNOWN_DATE_LOOK_MS 1000U
#define POSTPONED_LOOK_MS 1000U
#define DAY_S 86400U

/* ---- retention ---- */

bool stream_parse_age(struct str text, uint64_t *ms)
{
    static const char units[] = "YMDhms";
    static const uint32_t seconds[] = {365 * DAY_S, 30 * DAY_S, DAY_S, 3600, 60, 1};
    const char *unit =
        text.len >= 2 ? memchr(units, text.data[text.len - 1], ARRAY_LEN(seconds)) : NULL;
    uint64_t count = 0;

    if (!unit)
        return false;
    for (size_t i = 0; i < text.len - 1; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        count = MIN(count * 10 + (uint64_t)(text.data[i] - '0'), (uint64_t)UINT32_MAX);
    }
    *ms = MIN(count * seconds[unit - units], (uint64_t)UINT32_MAX) * 1000;
    return true;
}

uint64_t stream_retention_date_ms(const struct stream_queue *stream)
{
    const struct queue_host *host = stream->queue.host;

    return host->events->common_date_ms ? host->events->common_date_ms(host) : clock_wall_ms();
}

static bool must_go(struct stream_queue *stream, const struct tape_segment *oldest)
{
    const struct queue_effective *effective = &stream->queue.settings.effective;
    struct shard *shard = stream->queue.host->shard;
    uint64_t due_ms = oldest->end.time_ms + effective->stream.max_age_ms;
    uint64_t now_ms;

    if (stream->tape.stored.position - oldest->start > effective->max_bytes)
        return true;
    if (effective->stream.max_age_ms == QUEUE_NO_TTL)
        return false;
    now_ms = stream_retention_date_ms(stream);
    if (now_ms == 0)
        due_ms = UNKNOWN_DATE_LOOK_MS;
    if (now_ms < due_ms)
        timer_start(&shard->timers, &stream->age_timer,
                    shard->now_ms + MIN(due_ms - now_ms, (uint64_t)AGE_LOOK_MS));
    return now_ms >= due_ms;
}

static bool is_postponed(struct stream_queue *stream)
{
    const struct queue_host *host = stream->queue.host;

    if (!host->events->postpones_retention || !host->events->postpones_retention(host))
        return false;
    timer_start(&host->shard->timers, &stream->age_timer, host->shard->now_ms + POSTPONED_LOOK_MS);
    return true;
}

/* The newest segment always stays. So does the one before if stored offsets alone have begun the newest. */
static uint32_t count_removable(const struct tape *tape)
{
    uint32_t count = tape->segments.count;
    const struct tape_segment *newest;

    if (count < 2)
        return 0;
    newest = tape_segment(tape, count - 1);
    return count - (newest->first_offset == newest->end.offset ? 2 : 1);
}

static void apply_retention(struct stream_queue *stream)
{
    struct tape *tape = &stream->tape;
    struct archive_range files = tape_files(tape);
    uint32_t count = 0;

    while (count < count_removable(tape) && must_go(stream, tape_segment(tape, count)) &&
           (count > 0 || !is_postponed(stream)))
        count++;
    if (count == 0)
        return;
    files.end = files.first + count;
    tape_trim(tape, files.end);
    stream_host_remove(stream_host_of(stream), files);
}

static void on_age_timer(struct timer *timer)
{
    queue_mark_dirty(&CONTAINER_OF(timer, struct stream_queue, age_timer)->queue);
}

/* ---- commits and roles ---- */

void stream_commit_to(struct stream_queue *stream, uint64_t position)
{
    stream->safe_position = MIN(MAX(stream->safe_position, position), stream->tape.end.position);
    tape_commit(&stream->tape, MIN(position, stream_held_from(stream)));
    copying_note(stream);
    queue_mark_dirty(&stream->queue);
}

static void limit_first_offsets(struct list *consumers, uint64_t offset)
{
    LIST_FOR_EACH (link, consumers) {
        struct stream_reader *reader = CONTAINER_OF(link, struct consumer, link)->reader;
        reader->from_offset = MIN(reader->from_offset, offset);
    }
}

/* New entries get the offsets that are cut off. A reader that began at the old end must not skip them. */
void stream_cut(struct stream_queue *stream, uint64_t position)
{
    tape_cut(&stream->tape, position);
    stream->safe_position = MIN(stream->safe_position, stream->tape.end.position);
    limit_first_offsets(&stream->queue.consumers, stream->tape.end.offset);
    limit_first_offsets(&stream->queue.blocked, stream->tape.end.offset);
}

void stream_reset(struct stream_queue *stream, uint64_t position)
{
    struct archive_range files = tape_files(&stream->tape);

    consumer_cancel_all(&stream->queue);
    files.end = MAX(files.end, stream->planned_number);
    log_settled(stream->tape.stage->stream, stream->tape.records.count);
    tape_reset(&stream->tape, files.end, position);
    bypass_end(stream);
    stream->safe_position = position;
    stream->has_unreadable = false;
    stream_host_remove(stream_host_of(stream), files);
}

static void stream_lead(struct queue *queue, uint64_t term)
{
    bypass_end(stream_of(queue));
    stream_of(queue)->term = term;
}

/* It leads no more. Its readers go on, its groups end. */
static void stream_follow(struct queue *queue)
{
    struct stream_queue *stream = stream_of(queue);

    stream_close_chunk(stream);
    bypass_end(stream);
    stream_groups_end(stream);
}

/* ---- questions ---- */

struct stream_facts stream_facts_of(const struct stream_queue *stream, struct str name)
{
    const struct tape *tape = &stream->tape;
    const struct tracked *sequence = tracking_find(&tape->tracking, TRACKED_SEQUENCE, name);
    const struct tracked *offset = tracking_find(&tape->tracking, TRACKED_OFFSET, name);
    struct stream_facts facts = {
        .first_offset = STREAM_NONE,
        .last_offset = STREAM_NONE,
        .last_chunk = tape->committed.last_chunk,
        .last_time_ms = STREAM_NONE,
        .tracked[TRACKED_SEQUENCE] = sequence ? sequence->value : 0,
        .tracked[TRACKED_OFFSET] = offset ? offset->value : STREAM_NONE,
        .has_offset = offset != NULL,
    };

    if (tape_first_offset(tape) < tape->committed.offset) {
        facts.first_offset = tape_first_offset(tape);
        facts.last_offset = tape->committed.offset - 1;
        facts.last_time_ms = tape->committed.time_ms;
    }
    return facts;
}

static uint64_t max_lag(const struct list *consumers, const struct tape_point *end)
{
    uint64_t slowest = end->offset;

    LIST_FOR_EACH (link, consumers) {
        const struct stream_reader *reader = CONTAINER_OF(link, struct consumer, link)->reader;
        uint64_t unacked = reader->consumer->unacked;

        if (reader->group || unacked == 0)
            continue;
        /* Chunks are acknowledged when they are sent. Until then up to two deliveries wait for the client's credit. */
        if (reader->wants_chunks)
            slowest = MIN(slowest, unacked > 1 ? reader->former_offset : reader->last_offset);
        else if (reader->cursor.position < end->position)
            slowest = MIN(slowest, reader->last_offset);
    }
    return end->offset - slowest;
}

uint64_t stream_max_lag(const struct stream_queue *stream)
{
    return MAX(max_lag(&stream->queue.consumers, &stream->tape.committed),
               max_lag(&stream->queue.blocked, &stream->tape.committed));
}

struct enqueue_result stream_barrier(struct stream_queue *stream)
{
    struct queue_host *host = stream->queue.host;
    const struct message_draft empty = {.exchange = STR(STREAM_BATCH), .properties = NO_PROPERTIES};
    struct message message = image_new(host->shard, &host->descriptors, &empty);

    return queue_enqueue(&stream->queue, &message);
}

/* ---- queue_ops ---- */

static void stream_dispatch(struct queue *queue)
{
    struct stream_queue *stream = stream_of(queue);

    if (queue->state == QUEUE_DELETING)
        return;
    stream_close_chunk(stream);
    if (stream->needs_round && queue->state == QUEUE_LIVE && !queue->copy)
        stream_host_await_log(stream);
    stream->needs_round = false;
    apply_retention(stream);
    readers_dispatch(queue);
}

/* A settle only makes room for the next delivery; or for the next member of a group. */
static lsn_t stream_settle(struct queue *queue, uint64_t first, uint64_t count,
                           enum queue_settle_how how)
{
    (void)first;
    queue->stats.acked += how == QUEUE_SETTLE_ACK ? count : 0;
    if (!list_is_empty(&stream_of(queue)->groups))
        queue_mark_dirty(queue);
    return 0;
}

static struct queue_counts stream_count(const struct queue *queue)
{
    const struct tape *tape = &stream_of(queue)->tape;

    return (struct queue_counts){.ready = tape->committed.offset - tape_first_offset(tape),
                                 .ready_bytes = tape->committed.position - tape_start(tape)};
}

static uint64_t stream_length_of(const struct queue *queue, uint8_t priority)
{
    return priority == 0 ? stream_count(queue).ready : 0;
}

static struct queue *stream_make(struct queue_host *host, uint64_t incarnation,
                                 const struct queue_settings *settings)
{
    struct stream_queue *stream = mem_alloc_zero(sizeof *stream);

    (void)settings;
    tape_init(&stream->tape, incarnation, host->stage, &host->streams->totals);
    stream->term = TERM_ALONE;
    stream->cached_from = STREAM_NONE;
    list_init(&stream->unstored);
    list_init(&stream->bypassing);
    list_init(&stream->groups);
    list_init(&stream->holds);
    timer_init(&stream->age_timer, on_age_timer);
    return &stream->queue;
}

static void stream_clear(struct queue *queue)
{
    struct stream_queue *stream = stream_of(queue);

    open_chunk_free(stream->open);
    stream_drop_holds(stream);
    tape_fini(&stream->tape);
    list_remove(&stream->unstored);
    list_remove(&stream->bypassing);
    timer_stop(&queue->host->shard->timers, &stream->age_timer);
}

/* The broker refuses get and purge. */
const struct queue_ops stream_queue_ops = {
    .enqueue = stream_enqueue,
    .settle = stream_settle,
    .dispatch = stream_dispatch,
    .count = stream_count,
    .length_of = stream_length_of,
    .clear = stream_clear,
    .make = stream_make,
    .available = stream_reader_available,
    .detach = stream_reader_end,
    .lead = stream_lead,
    .follow = stream_follow,
};
