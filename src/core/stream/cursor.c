/* SPDX-License-Identifier: Apache-2.0 */
/* Finds chunks by binary search, and reads files one step ahead. */
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/queue/model/copy_events.h"
#include "core/stream/internal.h"

#define READ_BYTES_FIRST (64U * 1024U)
#define READ_BYTES_MAX (1024U * 1024U)
/* So many reads of a shard are with the archive at once. The others wait, and get no buffer yet. */
#define READS_UNDER_WAY 8U
/* A read takes a whole chunk, however large. A read of large messages therefore counts as up to this many reads. */
#define READ_WEIGHT_MAX 4U
/* The read buffers of a shard may take as much memory as so many passes of the copier. */
#define READ_MEMORY_PASSES 4U
/* Older chunks have probably left the page cache, and a read past it takes half of the CPU time. */
#define CACHED_BYTES (1024U * 1024U * 1024U)

enum read_state { READ_WAITING, READ_UNDER_WAY, READ_DONE };

struct cursor_read {
    struct archive_read read;
    struct tape_cursor *cursor; /* NULL: it was closed while this was under way */
    enum read_state state;
    uint32_t weight;
    struct list link;     /* on host->reads.waiting or .done */
    size_t counted_bytes; /* in the host's totals */
};

/* ---- searching: segments and fresh chunks count as one row ---- */

static const struct tape_point *end_of(const struct tape *tape, uint32_t i)
{
    return i < tape->segments.count ? &tape_segment(tape, i)->end
                                    : &tape_fresh(tape, i - tape->segments.count)->end;
}

static bool is_behind(const struct tape_point *point, enum archive_seek seek, uint64_t target)
{
    if (seek == SEEK_TIME)
        return point->time_ms >= target;
    return (seek == SEEK_OFFSET ? point->offset : point->position) > target;
}

/* The index of the first segment or fresh chunk that ends behind the target. */
static uint32_t search(const struct tape *tape, enum archive_seek seek, uint64_t target)
{
    uint32_t low = 0;

    for (uint32_t high = tape->segments.count + tape->fresh.count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (is_behind(end_of(tape, middle), seek, target))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void tape_cursor_seek(struct tape_cursor *cursor, enum archive_seek seek, uint64_t target)
{
    const struct tape *tape = &cursor->stream->tape;
    uint32_t i = search(tape, seek, target);

    cursor->position =
        i == 0 ? tape_start(tape) : MIN(end_of(tape, i - 1)->position, tape->committed.position);
    cursor->seek = i < tape->segments.count ? seek : SEEK_POSITION;
    cursor->target = target;
}

/* ---- reads ---- */

static uint64_t read_memory_max(const struct stream_host *host)
{
    return READ_MEMORY_PASSES * host->pass_bytes;
}

static void count_buffer(struct stream_host *host, struct cursor_read *read)
{
    host->totals.memory_bytes += read->read.capacity - read->counted_bytes;
    host->reads.bytes += read->read.capacity - read->counted_bytes;
    read->counted_bytes = read->read.capacity;
}

static void free_buffer(struct stream_host *host, struct cursor_read *read)
{
    mem_free(read->read.buffer);
    read->read.buffer = NULL;
    read->read.capacity = 0;
    count_buffer(host, read);
}

static void submit_read(struct stream_host *host, struct cursor_read *read)
{
    list_remove(&read->link);
    if (host->reads.under_way < READS_UNDER_WAY) {
        host->reads.under_way += read->weight;
        read->state = READ_UNDER_WAY;
        stream_host_submit(host, &read->read.job, ARCHIVE_READ);
        return;
    }
    read->state = READ_WAITING;
    list_push_back(&host->reads.waiting, &read->link);
    if (host->reads.bytes > read_memory_max(host) / 2)
        free_buffer(host, read);
}

static void drop_read(struct stream_host *host, struct cursor_read *read)
{
    if (!read)
        return;
    read->cursor = NULL;
    if (read->state == READ_UNDER_WAY)
        return;
    list_remove(&read->link);
    free_buffer(host, read);
    mem_free(read);
}

void tape_cursor_close(struct tape_cursor *cursor)
{
    drop_read(stream_host_of(cursor->stream), cursor->now);
    drop_read(stream_host_of(cursor->stream), cursor->ahead);
    cursor->now = cursor->ahead = NULL;
}

void tape_cursor_take_reads(struct tape_cursor *cursor, struct tape_cursor *from)
{
    if (!from->now && !from->ahead)
        return;
    tape_cursor_close(cursor);
    cursor->now = from->now;
    cursor->ahead = from->ahead;
    cursor->read_bytes = from->read_bytes;
    from->now = from->ahead = NULL;
    if (cursor->now)
        cursor->now->cursor = cursor;
    if (cursor->ahead)
        cursor->ahead->cursor = cursor;
}

void tape_cursor_answered(struct stream_host *host, struct archive_job *job)
{
    struct cursor_read *read = CONTAINER_OF(job, struct cursor_read, read.job);

    read->state = READ_DONE;
    list_push_back(&host->reads.done, &read->link);
    count_buffer(host, read);
    host->reads.under_way -= read->weight;
    if (read->cursor)
        queue_mark_dirty(&read->cursor->stream->queue);
    else
        drop_read(host, read);
}

static bool has_chunk_at_hand(const struct tape_cursor *cursor)
{
    return cursor->now &&
           cursor->position - cursor->now->read.position < cursor->now->read.chunks.len;
}

/* The cursor reads these chunks again when it needs them. A read that its owner waits for stays. */
static void evict(struct stream_host *host, struct cursor_read *read)
{
    struct tape_cursor *cursor = read->cursor;

    cursor->read_bytes = 0;
    if (read == cursor->ahead || has_chunk_at_hand(cursor)) {
        tape_cursor_close(cursor);
        return;
    }
    drop_read(host, read);
    cursor->now = NULL;
}

void tape_cursors_evict(struct stream_host *host)
{
    struct list *link;

    while (host->reads.bytes > read_memory_max(host) && (link = list_pop_front(&host->reads.done)))
        evict(host, CONTAINER_OF(link, struct cursor_read, link));
}

void tape_cursors_submit(struct stream_host *host)
{
    while (host->reads.under_way < READS_UNDER_WAY && !list_is_empty(&host->reads.waiting))
        submit_read(host, CONTAINER_OF(host->reads.waiting.next, struct cursor_read, link));
}

/* Are the chunks there already, or may other readers want them soon? */
static bool uses_page_cache(const struct stream_queue *stream, const struct archive_read *read)
{
    uint64_t stored = stream->tape.stored.position;

    return (read->position >= stream->cached_from && stored - read->position <= CACHED_BYTES) ||
           (stream->queue.consumer_count > 1 && read->file.end < stored);
}

static uint32_t read_weight(const struct tape_segment *segment)
{
    uint64_t messages = MAX(segment->end.offset - segment->first_offset, (uint64_t)1);
    uint64_t average_bytes = (segment->end.position - segment->start) / messages;

    return (uint32_t)MIN(1 + average_bytes / READ_BYTES_MAX, (uint64_t)READ_WEIGHT_MAX);
}

/* `read` is used again, if it is not NULL. */
static void read_ahead(struct tape_cursor *cursor, struct cursor_read *read, uint64_t position)
{
    const struct stream_queue *stream = cursor->stream;
    const struct tape *tape = &stream->tape;
    const struct tape_segment *segment;

    if (position >= tape->stored.position) {
        drop_read(stream_host_of(stream), read);
        return;
    }
    if (!read) {
        read = mem_alloc_zero(sizeof *read);
        list_init(&read->link);
    }
    cursor->ahead = read;
    cursor->read_bytes = MIN(MAX(2 * cursor->read_bytes, READ_BYTES_FIRST), READ_BYTES_MAX);
    read->cursor = cursor;
    segment = tape_segment(tape, search(tape, SEEK_POSITION, position));
    read->read = (struct archive_read){.file = tape_file(tape, segment),
                                       .end_offset = segment->end.offset,
                                       .end_ms = segment->end.time_ms,
                                       .seek = cursor->seek,
                                       .target = cursor->target,
                                       .position = position,
                                       .wanted_bytes = cursor->read_bytes,
                                       .skips_damage =
                                           stream->queue.settings.effective.stream.skips_damage &&
                                           !cursor->ignores_skipping,
                                       .buffer = read->read.buffer,
                                       .capacity = read->read.capacity};
    read->weight = read_weight(segment);
    read->read.is_cached = uses_page_cache(stream, &read->read);
    submit_read(stream_host_of(stream), read);
}

/* The damage lies between the chunks that the cursor has read and the next whole one, or the ends of the file. */
static uint64_t count_damaged(const struct tape_cursor *cursor, const struct archive_read *read)
{
    const struct tape *tape = &cursor->stream->tape;
    uint64_t index = read->file.number - tape_files(tape).first;
    struct str before = cursor->now ? cursor->now->read.chunks : (struct str){0};
    const struct tape_segment *segment;
    uint64_t first;
    uint64_t end;

    if (index >= tape->segments.count)
        return 0; /* retention has removed it meanwhile */
    segment = tape_segment(tape, (uint32_t)index);
    first = segment->first_offset;
    end = read->next_offset != 0 ? read->next_offset : segment->end.offset;
    for (size_t at = 0; at < before.len;) {
        struct chunk_header header = chunk_header_read((const uint8_t *)before.data + at);

        if (header.offset + header.records <= end)
            first = MAX(first, header.offset + header.records);
        at += chunk_bytes(&header);
    }
    return end - MIN(first, end);
}

static COLD void name_damage(const struct tape_cursor *cursor, const struct archive_read *read)
{
    const struct queue *queue = &cursor->stream->queue;
    unsigned long long messages = count_damaged(cursor, read);
    unsigned long long byte = archive_file_offset(&read->file, read->position);
    char file[DISK_NAME_MAX];

    archive_file_name(&read->file, file);
    if (read->has_skipped)
        log_warn_rarely(
            "a consumer skips damaged chunks of a stream (policy stream-skip-damaged). "
            "Check the disk",
            "stream='%.*s' vhost='%.*s' file=%s byte=%llu bytes=%zu messages_at_most=%llu",
            STR_ARG(queue->name), STR_ARG(queue->vhost), file, byte, read->chunks.len, messages);
    else
        log_error("a chunk of a stream cannot be read, and consumers stop there: repair the file, "
                  "or set the policy stream-skip-damaged",
                  "stream='%.*s' vhost='%.*s' file=%s byte=%llu error='%s' messages_at_most=%llu",
                  STR_ARG(queue->name), STR_ARG(queue->vhost), file, byte, err_text(read->job.rc),
                  messages);
}

static COLD void note_unreadable(struct stream_queue *stream)
{
    stream->has_unreadable = true;
    if (stream->queue.copy)
        stream->queue.copy->events->unreadable(&stream->queue);
}

/* Make cursor->ahead the current buffer, and start the next read. */
static enum tape_answer take_ahead(struct tape_cursor *cursor)
{
    struct cursor_read *used = cursor->now;
    const struct archive_read *read;

    if (!cursor->ahead)
        read_ahead(cursor, NULL, cursor->position);
    if (cursor->ahead->state != READ_DONE)
        return TAPE_WAIT;
    read = &cursor->ahead->read;
    if (UNLIKELY(read->job.rc != 0 || read->has_skipped))
        name_damage(cursor, read);
    if (UNLIKELY(read->job.rc != 0)) {
        note_unreadable(cursor->stream);
        tape_cursor_close(cursor);
        return TAPE_UNREADABLE;
    }
    cursor->now = cursor->ahead;
    cursor->ahead = NULL;
    cursor->seek = SEEK_POSITION;
    cursor->position = read->position;
    read_ahead(cursor, used, read->position + read->chunks.len);
    return TAPE_CHUNK;
}

static enum tape_answer peek_in_file(struct tape_cursor *cursor, const uint8_t **chunk)
{
    enum tape_answer answer = has_chunk_at_hand(cursor) ? TAPE_CHUNK : take_ahead(cursor);

    if (answer == TAPE_CHUNK)
        *chunk = (const uint8_t *)cursor->now->read.chunks.data +
                 (cursor->position - cursor->now->read.position);
    return answer;
}

enum tape_answer tape_cursor_peek(struct tape_cursor *cursor, uint64_t limit, const uint8_t **chunk)
{
    const struct tape *tape = &cursor->stream->tape;

    if (UNLIKELY(cursor->position < tape_start(tape))) {
        tape_cursor_close(cursor);
        cursor->position = tape_start(tape);
    }
    if (cursor->position >= tape->stored.position)
        tape_cursor_close(cursor);
    if (cursor->position >= limit)
        return TAPE_WAIT;
    if (cursor->position < tape->stored.position)
        return peek_in_file(cursor, chunk);
    *chunk = tape_fresh(tape, search(tape, SEEK_POSITION, cursor->position) - tape->segments.count)
                 ->data;
    return TAPE_CHUNK;
}
