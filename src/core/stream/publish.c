/* SPDX-License-Identifier: Apache-2.0 */
/* What is published to a stream between two dispatches becomes one chunk. */
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/stream/internal.h"
#include "core/stream/restores.h"
#include "core/stream/senders.h"
#include "core/table.h"

#define CLOCK_SLACK_MS 1000U

/* A chunk takes no further entry beyond this size. Two such chunks fit a delivery. */
#define CHUNK_BYTES (STREAM_DELIVERY_BYTES / 2 - 2048U)
/* A chunk with filter values takes no further batch beyond so many entries: readers get all of a chunk or nothing. */
#define FILTERED_ENTRIES 64U
#define TRAILER_BYTES 1024U
#define NO_FILTER_VALUE 0xFFFFU
static_assert(CHUNK_BYTES / 4 < CHUNK_ENTRIES_MAX, "even empty entries can be counted");

struct open_chunk {
    struct fresh_chunk *chunk; /* its `bytes` are the room that it has */
    struct chunk_header header;
    struct tape_totals *totals; /* count its room */
    bool has_unfiltered;
    bool
        needs_log; /* Its publishers may rely on the order of the log (broker/session/client_ack.h). */
    uint8_t filter[CHUNK_FILTER_MAX];
    uint8_t trailer[TRAILER_BYTES + CHUNK_SENDERS_BYTES];
    struct chunk_senders senders;
};

/* ---- the open chunk ---- */

static void open_chunk(struct stream_queue *stream, size_t bytes)
{
    stream->open = mem_alloc_zero(sizeof *stream->open);
    stream->open->chunk = fresh_chunk_new(bytes);
    stream->open->totals = stream->tape.totals;
    stream->open->totals->memory_bytes += bytes;
}

static void resize(struct open_chunk *open, size_t bytes)
{
    open->totals->memory_bytes += bytes - open->chunk->bytes;
    open->chunk = mem_resize(open->chunk, sizeof *open->chunk + bytes);
    open->chunk->bytes = (uint32_t)bytes;
}

/* Timestamps stay in order over the small differences between the clocks of successive leaders. After a clock that was far
 * ahead they fall, since otherwise no message would have its true time until the clock has caught up. */
static uint64_t next_time_ms(const struct stream_queue *stream)
{
    const struct queue_host *host = stream->queue.host;
    uint64_t last_ms = stream->tape.end.time_ms;
    uint64_t now_ms = clock_wall_ms();

    /* If the leader's clock is behind the others, x-max-age would drop its new messages too early. */
    if (stream->queue.copy)
        now_ms = MAX(now_ms, stream_retention_date_ms(stream));
    if (LIKELY(now_ms >= last_ms))
        return now_ms;
    if (last_ms - now_ms <= CLOCK_SLACK_MS ||
        (host->events->needs_rising_times && host->events->needs_rising_times(host)))
        return last_ms;
    return now_ms;
}

static void finish_header(const struct stream_queue *stream, struct chunk_header *header)
{
    const struct tape_point *end = &stream->tape.end;

    header->type = header->entries > 0 ? CHUNK_ENTRIES : CHUNK_TRACKING;
    header->term = stream->term;
    /* Only entries move the time, so the tape's time is that of its newest entry. */
    header->time_ms = header->entries > 0 ? next_time_ms(stream) : end->time_ms;
    header->offset = MAX(end->offset, stream->queue.settings.effective.stream.initial_offset);
}

static void track_senders(struct stream_queue *stream, struct open_chunk *open)
{
    struct writer w = writer_of(open->trailer + open->header.trailer_bytes, CHUNK_SENDERS_BYTES);

    log_need_format(stream->tape.stage->stream->log, record_versions[RECORD_RECEIPT]);
    chunk_senders_write(&open->senders, &w);
    open->header.trailer_bytes += (uint32_t)writer_len(&w);
}

void stream_close_chunk(struct stream_queue *stream)
{
    struct open_chunk *open = stream->open;
    struct chunk_header *header;
    uint8_t *filter;

    if (!open)
        return;
    header = &open->header;
    finish_header(stream, header);
    if (open->senders.count > 0)
        track_senders(stream, open);
    if (open->has_unfiltered && header->filter_bytes > 0)
        chunk_filter_add(open->filter, header->filter_bytes, CHUNK_UNFILTERED);
    resize(open, chunk_bytes(header));
    filter = open->chunk->data + CHUNK_HEADER_BYTES + header->entry_bytes;
    memcpy(filter, open->filter, header->filter_bytes);
    memcpy(filter + header->filter_bytes, open->trailer, header->trailer_bytes);
    chunk_seal(open->chunk->data, header, stream->tape.end.position);
    stream->last_chunk_bytes = MIN(open->chunk->bytes, CHUNK_BYTES);
    stream->queue.stats.published += header->records;
    open->totals->memory_bytes -= open->chunk->bytes;
    if (open->needs_log || !bypass_append(stream, open->chunk)) {
        bypass_end(stream);
        if (UNLIKELY(stream->transaction != 0))
            stream_name_transaction(stream);
        tape_append(&stream->tape, open->chunk);
    }
    stream->open = NULL;
    mem_free(open);
}

void open_chunk_free(struct open_chunk *open)
{
    if (!open)
        return;
    open->totals->memory_bytes -= open->chunk->bytes;
    fresh_chunk_unref(open->chunk);
    mem_free(open);
}

static inline bool is_full(const struct open_chunk *open, size_t more_bytes)
{
    return open->header.entry_bytes + more_bytes > CHUNK_BYTES ||
           open->header.trailer_bytes + TRACKING_ENTRY_MAX > TRAILER_BYTES;
}

/* Room for an entry of at most `bytes`, and for one name in the trailer. */
static inline uint8_t *reserve(struct stream_queue *stream, size_t bytes)
{
    size_t used;

    if (stream->open && is_full(stream->open, bytes))
        stream_close_chunk(stream);
    if (UNLIKELY(!stream->open))
        open_chunk(stream, MAX((size_t)stream->last_chunk_bytes, CHUNK_HEADER_BYTES + bytes));
    used = CHUNK_HEADER_BYTES + stream->open->header.entry_bytes;
    if (UNLIKELY(used + bytes > stream->open->chunk->bytes))
        resize(stream->open, MIN(4 * (used + bytes), (size_t)CHUNK_HEADER_BYTES + CHUNK_BYTES));
    return stream->open->chunk->data + used;
}

/* The reserved room has an entry now. `filter_value` has no data when there is none. */
static inline void count_entry(struct stream_queue *stream, size_t bytes, uint32_t records,
                               struct str filter_value)
{
    struct open_chunk *open = stream->open;

    open->header.entry_bytes += (uint32_t)bytes;
    open->header.entries++;
    open->header.records += records;
    open->has_unfiltered |= filter_value.len == 0; /* an empty value, too, as in RabbitMQ */
    if (LIKELY(!filter_value.data))
        return;
    if (open->header.filter_bytes == 0)
        open->header.filter_bytes = (uint8_t)stream->queue.settings.effective.stream.filter_bytes;
    chunk_filter_add(open->filter, open->header.filter_bytes, chunk_filter_hash(filter_value));
}

/* Call reserve first. The value counts before the chunk is closed, since the next batch may be a duplicate. */
static void track(struct stream_queue *stream, const struct tracked *tracked)
{
    struct open_chunk *open = stream->open;
    struct writer w = writer_of(open->trailer + open->header.trailer_bytes, TRACKING_ENTRY_MAX);

    tracked_write(&w, tracked);
    open->header.trailer_bytes += (uint32_t)writer_len(&w);
    tracking_apply(&stream->tape.tracking, writer_text(&w));
}

/* ---- restores (restores.h) ---- */

static bool is_restore(const struct tracked *publisher)
{
    return str_starts_with(publisher->name, STR(RESTORE_PUBLISHER_PREFIX));
}

/* Tracking moves a publisher to the end of the list, so the walk stops at the one that was last before. */
void stream_end_restores(struct stream_queue *stream)
{
    struct list *publishers = &stream->tape.tracking.by_age[TRACKED_SEQUENCE];
    const struct list *last = publishers->prev;

    LIST_FOR_EACH_SAFE (link, publishers) {
        struct tracked *publisher = CONTAINER_OF(link, struct tracked, link);

        if (is_restore(publisher)) {
            publisher->value = 0;
            (void)reserve(stream, 0);
            track(stream, publisher);
        }
        if (link == last)
            break;
    }
    queue_mark_dirty(&stream->queue);
}

/* The next start reads the trailers of the newest chunks again, so the change goes into a chunk, too. A replica adds that
 * chunk only when it leads. */
bool stream_forget_restores(struct stream_queue *stream)
{
    bool had_restore = false;

    LIST_FOR_EACH (link, &stream->tape.tracking.by_age[TRACKED_SEQUENCE]) {
        struct tracked *publisher = CONTAINER_OF(link, struct tracked, link);

        if (is_restore(publisher) && publisher->value > 0) {
            publisher->value = 0;
            had_restore = true;
        }
    }
    if (had_restore && stream->queue.copy_id == 0 && !stream->queue.copy)
        stream_end_restores(stream);
    return had_restore;
}

/* ---- numbered publishes (senders.h) ---- */

static uint32_t entries_taken(const struct stream_queue *stream, const struct publish_tag *tag)
{
    return senders_entries_taken(&stream->tape.tracking,
                                 stream->open ? &stream->open->senders : NULL, tag);
}

enum number_state stream_look_up_number(const struct stream_queue *stream,
                                        const struct publish_tag *tag)
{
    return entries_taken(stream, tag) == SENDER_ALL_ENTRIES ? NUMBER_TAKEN : NUMBER_NEW;
}

static void note_entries_taken(struct stream_queue *stream, uint32_t entries)
{
    if (stream->tag && stream->open)
        chunk_senders_note(&stream->open->senders, stream->tag, entries);
}

/* ---- batches (requests.h) ---- */

struct batch_entry {
    uint64_t id;
    struct str filter_value;
    struct str bytes;
    uint32_t records;
};

/* False at the end, and when in->failed. */
static inline bool next_entry(struct cursor *in, bool is_filtered, struct batch_entry *out)
{
    const uint8_t *start;
    uint16_t length;

    if (cursor_left(in) == 0)
        return false;
    out->id = cursor_u64(in);
    length = is_filtered ? cursor_u16(in) : NO_FILTER_VALUE;
    out->filter_value = length == NO_FILTER_VALUE ? (struct str){0} : cursor_str(in, length);
    start = in->pos;
    out->records = chunk_entry_read(in).records;
    out->bytes = str_of(start, (size_t)(in->pos - start));
    return !in->failed;
}

static bool is_batch(struct str body, bool is_filtered)
{
    struct cursor in = cursor_of_str(body);
    struct batch_entry entry;

    while (next_entry(&in, is_filtered, &entry))
        ;
    return !in.failed;
}

/* A publisher's last id goes into the same chunk as its entry: a crash keeps both or neither. */
static HOT void add_batch(struct stream_queue *stream, struct str name, struct str body,
                          bool is_filtered)
{
    const struct tracked *known = tracking_find(&stream->tape.tracking, TRACKED_SEQUENCE, name);
    struct tracked last = {
        .kind = TRACKED_SEQUENCE, .name = name, .value = known ? known->value : 0};
    bool has_last = known != NULL;
    bool must_track = false;
    struct cursor in = cursor_of_str(body);
    uint32_t taken = stream->tag ? entries_taken(stream, stream->tag) : 0;
    struct batch_entry entry;

    for (uint32_t i = 0; next_entry(&in, is_filtered, &entry); i++) {
        if ((has_last && entry.id <= last.value) || i < taken)
            continue;
        if (stream->open && is_full(stream->open, entry.bytes.len)) {
            note_entries_taken(stream, i);
            if (must_track)
                track(stream, &last);
        }
        memcpy(reserve(stream, entry.bytes.len), entry.bytes.data, entry.bytes.len);
        count_entry(stream, entry.bytes.len, entry.records, entry.filter_value);
        last.value = entry.id;
        has_last = must_track = name.len > 0;
    }
    if (must_track)
        track(stream, &last);
}

/* Only the leader refuses a name, so all replicas and the next start have the same ones. */
static bool has_room_for_name(const struct stream_queue *stream, enum tracked_kind kind,
                              struct str name)
{
    const struct tracking *tracking = &stream->tape.tracking;

    return !stream->queue.gauge || name.len == 0 || tracking->counts[kind] == TRACKING_NAMES_MAX ||
           tracking_find(tracking, kind, name) ||
           gauge_lets_grow(stream->queue.gauge, GAUGE_STREAM_NAMES);
}

static void warn_of_eviction(const struct stream_queue *stream, struct str name)
{
    const struct tracked *evicted =
        tracking_find_evicted(&stream->tape.tracking, TRACKED_OFFSET, name);

    if (evicted)
        log_warn_rarely("a stream has too many stored offsets, and forgets the oldest one. Let "
                        "consumers keep their names when they restart",
                        "stream='%.*s' vhost='%.*s' consumer='%.*s' limit=%u",
                        STR_ARG(stream->queue.name), STR_ARG(stream->queue.vhost),
                        STR_ARG(evicted->name), TRACKING_NAMES_MAX);
}

static bool store_offset(struct stream_queue *stream, struct str name, struct str body)
{
    if (body.len != sizeof(uint64_t) || name.len == 0 ||
        !has_room_for_name(stream, TRACKED_OFFSET, name))
        return false;
    warn_of_eviction(stream, name);
    (void)reserve(stream, 0);
    track(stream,
          &(struct tracked){.kind = TRACKED_OFFSET, .name = name, .value = load_u64(body.data)});
    return true;
}

static bool obey(struct stream_queue *stream, struct str request, struct str name, struct str body)
{
    bool is_filtered = str_equals(request, STR(STREAM_BATCH_FILTERED));

    if (str_equals(request, STR(STREAM_OFFSET)))
        return store_offset(stream, name, body);
    if ((!is_filtered && !str_equals(request, STR(STREAM_BATCH))) || !is_batch(body, is_filtered) ||
        !has_room_for_name(stream, TRACKED_SEQUENCE, name))
        return false;
    if (stream->open && (is_filtered || stream->open->header.filter_bytes > 0) &&
        stream->open->header.entries >= FILTERED_ENTRIES)
        stream_close_chunk(stream);
    add_batch(stream, name, body, is_filtered);
    return true;
}

static bool has_predecessor(const struct stream_queue *stream, const struct message *batch)
{
    struct content_props props;
    const struct tracked *last;

    if (content_props_parse(message_properties(batch), &props) != 0 ||
        props.correlation_id.len != sizeof(uint64_t))
        return true;
    last = tracking_find(&stream->tape.tracking, TRACKED_SEQUENCE, message_routing_key(batch));
    return last && last->value >= load_u64(props.correlation_id.data);
}

static bool take_request(struct stream_queue *stream, const struct message *message)
{
    struct str body = STR("");
    uint8_t *joined = NULL;
    bool is_taken;

    if (body_next(&(struct body_reader){.message = message}, &body) &&
        body.len < message->body_bytes) {
        joined = mem_alloc(message->body_bytes);
        body = body_copy(message, joined);
    }
    is_taken = obey(stream, message_exchange(message), message_routing_key(message), body);
    mem_free(joined);
    return is_taken;
}

/* ---- messages ---- */

/* No protocol delivers the filter value that a publisher of the stream protocol gave. So a message that was copied from another
 * stream may have had any value, and no filter may skip its chunk. */
static COLD void match_every_filter(struct stream_queue *stream)
{
    struct open_chunk *open = stream->open;

    if (open->header.filter_bytes == 0)
        open->header.filter_bytes = (uint8_t)stream->queue.settings.effective.stream.filter_bytes;
    memset(open->filter, 0xFF, open->header.filter_bytes);
}

static void count_message(struct stream_queue *stream, size_t bytes, const struct message *message)
{
    struct content_props props;
    struct table_value field;
    struct table_iter iter;
    struct str value = {0};
    struct str name;
    bool is_copy = false;

    if (content_props_parse(message_properties(message), &props) != 0)
        props.headers = STR("");
    table_iter_init(&iter, props.headers);
    while (!value.data && table_next(&iter, &name, &field)) {
        if (field.tag == 'S' && str_equals(name, STR("x-stream-filter-value")))
            value = field.bytes;
        is_copy |= str_equals(name, STR("x-stream-offset"));
    }
    count_entry(stream, bytes, 1, value);
    if (UNLIKELY(is_copy && !value.data))
        match_every_filter(stream);
}

static void add_message(struct stream_queue *stream, const struct message *message)
{
    size_t most = amqp10_sections_max(message);
    uint8_t *entry = reserve(stream, 4 + most);
    struct writer w = writer_of(entry + 4, most);

    amqp10_write_sections(&w, message, AMQP10_TO_STORE);
    BUG_ON(w.failed, "sections outgrew %zu bytes", most);
    store_u32(entry, (uint32_t)writer_len(&w));
    count_message(stream, 4 + writer_len(&w), message);
    stream->open->needs_log = true;
}

/* The memory alarm stops publishers long before. But one message that is routed to many streams is copied for each of them
 * at once. */
static bool has_memory(const struct stream_queue *stream)
{
    const struct stream_host *host = stream_host_of(stream);

    if (LIKELY(host->totals.memory_bytes <= host->memory_max))
        return true;
    log_warn_rarely("a stream refuses a message: streams hold more memory than the watermark "
                    "allows; route each message to fewer streams, or raise "
                    "vm_memory_high_watermark",
                    "stream='%.*s' vhost='%.*s'", STR_ARG(stream->queue.name),
                    STR_ARG(stream->queue.vhost));
    return false;
}

struct enqueue_result stream_enqueue(struct queue *queue, const struct message *message)
{
    struct stream_queue *stream = stream_of(queue);
    bool is_taken = true;

    if (UNLIKELY(stream->transaction != stream->tape.stage->transaction))
        stream_enter_transaction(stream, stream->tape.stage->transaction);
    if (stream->tag && stream->open &&
        !chunk_senders_have_room(&stream->open->senders, stream->tag->sender))
        stream_close_chunk(stream);
    if (!has_memory(stream))
        is_taken = false;
    else if (str_starts_with(message_exchange(message), STR(STREAM_REQUEST_PREFIX)))
        is_taken = has_predecessor(stream, message) && take_request(stream, message);
    else
        add_message(stream, message);
    message_unref(queue->host->shard, &queue->host->descriptors, message);
    if (!is_taken)
        return (struct enqueue_result){.is_refused = true};
    note_entries_taken(stream, SENDER_ALL_ENTRIES);
    stream->needs_round = true;
    queue_mark_dirty(queue);
    return (struct enqueue_result){.lsn = stream->round + 1};
}
