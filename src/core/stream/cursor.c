/* SPDX-License-Identifier: Apache-2.0 */
/* Finds chunks by binary search, and reads files one step ahead. */
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/stream/internal.h"

#define READ_BYTES_FIRST (64U * 1024U)
#define READ_BYTES_MAX (1024U * 1024U)

struct cursor_read {
    struct archive_read read;
    struct tape_cursor *cursor; /* NULL: it was closed while this was under way */
    bool is_under_way;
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

/* The first that ends behind the target. */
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

static void drop_read(struct stream_host *host, struct cursor_read *read)
{
    if (!read)
        return;
    read->cursor = NULL;
    if (read->is_under_way)
        return;
    host->totals.memory_bytes -= read->counted_bytes;
    mem_free(read->read.buffer);
    mem_free(read);
}

void tape_cursor_close(struct tape_cursor *cursor)
{
    drop_read(stream_host_of(cursor->stream), cursor->now);
    drop_read(stream_host_of(cursor->stream), cursor->ahead);
    cursor->now = cursor->ahead = NULL;
}

void tape_cursor_answered(struct stream_host *host, struct archive_job *job)
{
    struct cursor_read *read = CONTAINER_OF(job, struct cursor_read, read.job);

    read->is_under_way = false;
    host->totals.memory_bytes += read->read.capacity - read->counted_bytes;
    read->counted_bytes = read->read.capacity;
    if (read->cursor)
        queue_mark_dirty(&read->cursor->stream->queue);
    else
        drop_read(host, read);
}

/* `read` is used again, if it is not NULL. */
static void read_ahead(struct tape_cursor *cursor, struct cursor_read *read, uint64_t position)
{
    const struct stream_queue *stream = cursor->stream;
    const struct tape *tape = &stream->tape;

    if (position >= tape->stored.position) {
        drop_read(stream_host_of(stream), read);
        return;
    }
    cursor->ahead = read = read ? read : mem_alloc_zero(sizeof *read);
    cursor->read_bytes = MIN(MAX(2 * cursor->read_bytes, READ_BYTES_FIRST), READ_BYTES_MAX);
    read->cursor = cursor;
    read->is_under_way = true;
    read->read = (struct archive_read){
        .file = tape_file(tape, tape_segment(tape, search(tape, SEEK_POSITION, position))),
        .seek = cursor->seek,
        .target = cursor->target,
        .position = position,
        .wanted_bytes = cursor->read_bytes,
        .skips_damage = stream->queue.settings.effective.stream.skips_damage,
        .buffer = read->read.buffer,
        .capacity = read->read.capacity};
    stream_host_submit(stream_host_of(stream), &read->read.job, ARCHIVE_READ);
}

static COLD void name_damage(const struct queue *queue, const struct archive_read *read)
{
    unsigned long long byte = archive_file_offset(&read->file, read->position);
    char file[DISK_NAME_MAX];

    archive_file_name(&read->file, file);
    if (read->has_skipped)
        log_warn_rarely("a reader skips damaged chunks of a stream, as its policy says",
                        "stream='%.*s' vhost='%.*s' file=%s byte=%llu bytes=%zu",
                        STR_ARG(queue->name), STR_ARG(queue->vhost), file, byte, read->chunks.len);
    else
        log_error("a chunk of a stream cannot be read, and readers stop there: repair the file, or "
                  "set the policy stream-skip-damaged",
                  "stream='%.*s' vhost='%.*s' file=%s byte=%llu error='%s'", STR_ARG(queue->name),
                  STR_ARG(queue->vhost), file, byte, err_text(read->job.rc));
}

/* What was read ahead is at hand from now on. */
static enum tape_answer take_ahead(struct tape_cursor *cursor)
{
    struct cursor_read *used = cursor->now;
    const struct archive_read *read;

    if (!cursor->ahead)
        read_ahead(cursor, NULL, cursor->position);
    if (cursor->ahead->is_under_way)
        return TAPE_WAIT;
    read = &cursor->ahead->read;
    if (UNLIKELY(read->job.rc != 0 || read->has_skipped))
        name_damage(&cursor->stream->queue, read);
    if (UNLIKELY(read->job.rc != 0)) {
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
    enum tape_answer answer = TAPE_CHUNK;

    if (!cursor->now ||
        cursor->position - cursor->now->read.position >= cursor->now->read.chunks.len)
        answer = take_ahead(cursor);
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
