/* SPDX-License-Identifier: Apache-2.0 */
/* A reader gets the committed chunks that it wants: whole, or record by record as messages. */
#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/stream/client_chunk.h"
#include "core/stream/raw_entry.h"
#include "core/stream/reader.h"
#include "core/stream/sharing.h"
#include "core/stream/unpack.h"
#include "core/queue/paging/load_budget.h"

/* The work of a dispatch is counted in bytes of the tape. One reader may do so much ... */
#define READER_WORK (1024U * 1024U)
/* ... and all readers of a stream so much. Then the shard serves others. */
#define STREAM_WORK (8U * READER_WORK)
/* A delivery counts as so many more bytes. */
#define DELIVERY_WORK 256U
/* Each byte counts once more for so many filter values, since each chunk is tested for all of them. */
#define FILTERS_PER_WEIGHT 16U

struct found_chunk {
    const uint8_t *data;
    struct chunk_header header;
};

bool reader_is_ready(struct stream_reader *reader)
{
    if (LIKELY(consumer_is_ready(reader->consumer)))
        return true;
    consumer_block(reader->consumer);
    return false;
}

void reader_deliver(struct stream_reader *reader, struct message *message, uint64_t position)
{
    struct consumer *consumer = reader->consumer;
    struct queue_host *host = consumer->queue->host;

    if (consumer->window != CONSUMER_NO_WINDOW)
        consumer->window--;
    consumer->unacked++;
    reader->former_offset = reader->last_offset;
    reader->last_offset = position;
    consumer->events->deliver(consumer, message, position);
    message_unref(host->shard, &host->descriptors, message);
}

/* ---- which chunks ---- */

static bool wants(const struct stream_reader *reader, const struct found_chunk *chunk)
{
    const struct chunk_header *header = &chunk->header;

    if (header->type != CHUNK_ENTRIES || header->offset + header->records <= reader->from_offset ||
        header->time_ms < reader->from_ms)
        return false;
    for (uint32_t i = 0; i < reader->filter_count; i++)
        if (chunk_filter_may_have(chunk_filter(chunk->data, header), reader->filters[i]))
            return true;
    return reader->filter_count == 0 || reader->mark - header->offset < header->records;
}

/* Move the cursor to the next chunk before `limit` that the reader wants. */
static enum tape_answer find_chunk(struct stream_reader *reader, uint64_t limit,
                                   struct found_chunk *out)
{
    enum tape_answer answer;

    while ((answer = tape_cursor_peek(&reader->cursor, limit, &out->data)) == TAPE_CHUNK) {
        out->header = chunk_header_read(out->data);
        if (out->header.time_ms >= reader->from_ms)
            reader->from_ms = 0; /* it has begun, and a clock that is set back hides nothing */
        if (wants(reader, out))
            break;
        reader->cursor.position += chunk_bytes(&out->header);
    }
    return answer;
}

/* ---- as chunks ---- */

/* Write `chunk`, and as many of the next ones as fit. Returns the answer of the last find_chunk. */
static enum tape_answer write_chunks(struct stream_reader *reader, struct writer *w,
                                     struct found_chunk *chunk)
{
    struct stream_queue *stream = reader->cursor.stream;
    uint64_t limit =
        MIN(stream->tape.committed.position, reader->cursor.position + STREAM_DELIVERY_BYTES);
    enum tape_answer answer;

    writer_u64(w, stream->tape.committed.last_chunk);
    do {
        client_chunk_write(w, chunk->data, &chunk->header);
        stream->queue.stats.delivered_ack += chunk->header.records;
        reader->cursor.position += chunk_bytes(&chunk->header);
        answer = find_chunk(reader, limit, chunk);
    } while (answer == TAPE_CHUNK && chunk_bytes(&chunk->header) <= (size_t)(w->end - w->pos));
    return answer;
}

static enum tape_answer deliver_chunks(struct stream_reader *reader, struct found_chunk *chunk)
{
    const struct stream_queue *stream = reader->cursor.stream;
    struct queue_host *host = stream->queue.host;
    uint64_t ahead = MIN(stream->tape.committed.position - reader->cursor.position,
                         (uint64_t)STREAM_DELIVERY_BYTES);
    uint64_t records_before = stream->queue.stats.delivered_ack;
    struct shared_delivery delivery = {
        .position = reader->cursor.position, .offset = chunk->header.offset, .reader = reader};
    struct writer w =
        image_open(host->shard, sizeof(uint64_t) + MAX(chunk_bytes(&chunk->header), (size_t)ahead),
                   &delivery.message);
    enum tape_answer answer = write_chunks(reader, &w, chunk);

    image_close(host->shard, &host->descriptors, &w, &delivery.message);
    delivery.end = reader->cursor.position;
    delivery.records = stream->queue.stats.delivered_ack - records_before;
    sharing_offer(&delivery);
    reader_deliver(reader, &delivery.message, delivery.offset);
    return answer == TAPE_UNREADABLE ? answer : TAPE_CHUNK;
}

static void deliver_shared(struct stream_reader *reader, struct shared_delivery *delivery)
{
    struct queue *queue = &reader->cursor.stream->queue;
    struct message message = message_reference(queue->host->shard, &delivery->message);

    tape_cursor_close(&reader->cursor);
    reader->cursor.position = delivery->end;
    queue->stats.delivered_ack += delivery->records;
    reader_deliver(reader, &message, delivery->offset);
}

/* ---- as messages ---- */

/* A compressed batch, or bytes that are no AMQP 1.0 sections, become the body as they are. */
static struct message message_of_bytes(const struct queue *queue, const struct chunk_entry *entry,
                                       uint64_t offset, struct str more_headers)
{
    uint8_t bytes[RAW_ENTRY_PROPERTIES_MAX];
    struct str properties = raw_entry_properties(entry, offset, more_headers, bytes);

    return image_new(queue->host->shard, &queue->host->descriptors,
                     &(struct message_draft){STR(""), queue->name, properties, entry->bytes});
}

static struct message message_of_entry(const struct queue *queue, const struct chunk_entry *entry,
                                       uint64_t offset, bool joins_data, struct str more_headers)
{
    struct amqp10_incoming incoming = {.exchange = STR(""),
                                       .routing_key = queue->name,
                                       .joins_data = joins_data,
                                       .is_of_batch = entry->plain_bytes > 0};
    uint8_t table[32 + RAW_ENTRY_MORE_MAX];
    struct writer headers = writer_of(table, sizeof table);
    struct message message;

    table_put_i64(&headers, STR("x-stream-offset"), (int64_t)offset);
    if (UNLIKELY(more_headers.len > 0))
        writer_str(&headers, more_headers);
    incoming.more_headers = writer_text(&headers);
    if (entry->is_batch || amqp10_message_from_stored(queue->host->shard, &queue->host->descriptors,
                                                      entry->bytes, &incoming, &message) != 0)
        message = message_of_bytes(queue, entry, offset, more_headers);
    return message;
}

static void deliver_entry(struct stream_reader *reader, const struct chunk_entry *entry,
                          uint64_t offset, struct str more_headers)
{
    struct queue *queue = reader->consumer->queue;
    struct message message =
        message_of_entry(queue, entry, offset, reader->joins_data, more_headers);

    queue->stats.delivered_ack += entry->records;
    reader_deliver(reader, &message, offset);
}

/* The next record of a plain batch. If its publisher has miscounted, all that is left. Unlike a single entry, a record
 * has `plain_bytes`. */
static struct chunk_entry unpack(struct chunk_place *within, struct chunk_entry batch)
{
    struct str rest =
        str_of(batch.bytes.data + within->batch_at, batch.bytes.len - within->batch_at);
    struct cursor in = cursor_of_str(rest);
    struct str record = cursor_longstr(&in);

    if (in.failed)
        return (struct chunk_entry){.is_batch = true,
                                    .records = (uint16_t)(batch.records - within->records),
                                    .bytes = rest};
    within->batch_at += (uint32_t)(rest.len - cursor_left(&in));
    return (struct chunk_entry){.records = 1, .plain_bytes = (uint32_t)record.len, .bytes = record};
}

/* Move `within` behind the next record of a chunk. False: the entry is malformed. */
static bool next_record(struct chunk_place *within, struct str entries, struct chunk_entry *out)
{
    struct cursor in = cursor_of(entries.data + within->entry_at, entries.len - within->entry_at);
    struct chunk_entry entry = chunk_entry_read(&in);
    struct chunk_entry part =
        entry.is_batch && entry.compression == 0 && !in.failed ? unpack(within, entry) : entry;

    within->offset += part.records;
    within->records += part.records;
    if (within->records >= entry.records) {
        within->entry_at = (uint32_t)(entries.len - (in.failed ? 0 : cursor_left(&in)));
        within->batch_at = within->records = 0;
    }
    *out = part;
    return !in.failed;
}

size_t stream_unpack_chunk(struct queue *queue, const uint8_t *chunk,
                           void (*take)(void *context, struct message *message), void *context)
{
    struct chunk_header header = chunk_header_read(chunk);
    struct str entries = chunk_entries(chunk, &header);
    struct chunk_place within = {.offset = header.offset};
    struct chunk_entry part;

    while (within.entry_at < entries.len && next_record(&within, entries, &part)) {
        struct message message =
            message_of_entry(queue, &part, within.offset - part.records, false, STR(""));
        take(context, &message);
        message_unref(queue->host->shard, &queue->host->descriptors, &message);
    }
    return chunk_bytes(&header);
}

bool stream_unpack_from(struct queue *queue, const uint8_t *chunk, uint64_t *offset,
                        bool (*take)(void *context, struct message *message, uint64_t offset),
                        void *context)
{
    struct chunk_header header = chunk_header_read(chunk);
    struct str entries = chunk_entries(chunk, &header);
    struct chunk_place within = {.offset = header.offset};
    struct chunk_entry part;
    bool goes_on = true;

    while (goes_on && within.entry_at < entries.len && next_record(&within, entries, &part)) {
        struct message message;

        if (within.offset <= *offset)
            continue;
        message = message_of_entry(queue, &part, within.offset - part.records, false, STR(""));
        *offset = within.offset;
        goes_on = take(context, &message, within.offset - part.records);
        message_unref(queue->host->shard, &queue->host->descriptors, &message);
    }
    return goes_on;
}

static void take_record(struct stream_reader *reader, struct str entries, struct str more_headers)
{
    uint64_t offset = reader->within.offset;
    struct chunk_entry part;

    if (next_record(&reader->within, entries, &part) && reader->within.offset > reader->from_offset)
        deliver_entry(reader, &part, offset, more_headers);
}

static void deliver_records(struct stream_reader *reader, const struct found_chunk *chunk)
{
    struct str entries = chunk_entries(chunk->data, &chunk->header);
    uint8_t table[RAW_ENTRY_MORE_MAX];
    struct writer more_headers = writer_of(table, sizeof table);

    if (UNLIKELY(reader->wants_times))
        table_put_i64(&more_headers, STR(STREAM_WRITTEN_HEADER), (int64_t)chunk->header.time_ms);
    if (reader->within.position != reader->cursor.position) {
        memset(&reader->within, 0, sizeof reader->within);
        reader->within.position = reader->cursor.position;
        reader->within.offset = chunk->header.offset;
    }
    while (reader->within.entry_at < entries.len && consumer_is_ready(reader->consumer))
        take_record(reader, entries, writer_text(&more_headers));
    if (reader->within.entry_at == entries.len)
        reader->cursor.position += chunk_bytes(&chunk->header);
}

/* ---- pauses ---- */

/* Each delivery is a new copy, so a pause also holds back the chunks that are in memory. */
static bool pauses_at(struct stream_reader *reader, const struct found_chunk *chunk)
{
    const struct stream_queue *stream = reader->cursor.stream;

    if (!load_is_paused(&stream->queue, chunk_bytes(&chunk->header)))
        return false;
    reader->paused_bytes = chunk_bytes(&chunk->header);
    list_push_back(&stream_host_of(stream)->paused_readers, &reader->paused);
    /* A vhost's pause is often brief, so the reader keeps its buffers unless the whole node needs the memory. */
    if (stream->queue.host->load_budget.pause != PAUSE_NONE)
        tape_cursor_close(&reader->cursor);
    return true;
}

void readers_resume(struct stream_host *host)
{
    LIST_FOR_EACH_SAFE (link, &host->paused_readers) {
        struct stream_reader *reader = CONTAINER_OF(link, struct stream_reader, paused);

        if (load_is_paused(&reader->cursor.stream->queue, reader->paused_bytes))
            continue;
        list_remove(link);
        queue_mark_dirty(&reader->cursor.stream->queue);
    }
}

/* ---- a reader's turn ---- */

static enum tape_answer deliver_before(struct stream_reader *reader, uint64_t limit)
{
    for (;;) {
        struct shared_delivery *shared =
            reader->cursor.position < limit ? sharing_find(reader) : NULL;
        struct found_chunk chunk;
        enum tape_answer answer = shared ? TAPE_CHUNK : find_chunk(reader, limit, &chunk);
        if (answer != TAPE_CHUNK || !reader_is_ready(reader))
            return answer;
        if (shared)
            deliver_shared(reader, shared);
        else if (pauses_at(reader, &chunk))
            return TAPE_WAIT;
        else if (!reader->wants_chunks)
            deliver_records(reader, &chunk);
        else if (deliver_chunks(reader, &chunk) == TAPE_UNREADABLE)
            return TAPE_UNREADABLE;
    }
}

/* Returns the work done. May cancel its consumer. */
static uint64_t dispatch_one(struct stream_reader *reader)
{
    struct stream_queue *stream = reader->cursor.stream;
    uint32_t weight = 1 + reader->filter_count / FILTERS_PER_WEIGHT;
    uint32_t unacked = reader->consumer->unacked;
    uint64_t from = reader->cursor.position;
    uint64_t limit = MIN(stream->tape.committed.position, from + READER_WORK / weight);

    if (deliver_before(reader, limit) == TAPE_UNREADABLE) {
        consumer_evict(reader->consumer);
        return 0;
    }
    if (reader->cursor.position >= limit && limit < stream->tape.committed.position)
        queue_mark_dirty(&stream->queue);
    return (reader->cursor.position - from) * weight +
           (uint64_t)(reader->consumer->unacked - unacked) * DELIVERY_WORK;
}

void readers_dispatch(struct queue *queue)
{
    uint64_t work = 0;

    LIST_FOR_EACH_SAFE (link, &queue->consumers) {
        struct stream_reader *reader = CONTAINER_OF(link, struct consumer, link)->reader;
        if (work >= STREAM_WORK) {
            /* Move the head of the list, so that the next dispatch begins with this reader. */
            list_remove(&queue->consumers);
            list_insert_before(link, &queue->consumers);
            queue_mark_dirty(queue);
            return;
        }
        if (reader->group)
            stream_group_dispatch(reader);
        else if (LIKELY(!list_is_linked(&reader->paused)))
            work += dispatch_one(reader);
    }
}

/* The stream's own headers come last, and a batch size before them is the publisher's. */
uint64_t stream_read_offsets(const struct message *message, uint64_t *end)
{
    struct content_props props;
    struct table_value value;
    struct table_iter iter;
    struct str name;
    uint64_t offset = 0;

    if (content_props_parse(message_properties(message), &props) != 0)
        return *end;
    table_iter_init(&iter, props.headers);
    while (table_next(&iter, &name, &value)) {
        if (str_equals(name, STR("x-stream-offset"))) {
            offset = (uint64_t)value.integer;
            *end = offset + 1;
        } else if (str_equals(name, STR("x-stream-batch-size"))) {
            *end = offset + (uint64_t)value.integer;
        }
    }
    return offset;
}
