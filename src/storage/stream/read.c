/* SPDX-License-Identifier: Apache-2.0 */
/* The reader: whole, checked chunks from a stream's file. */
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "storage/stream/archive_internal.h"
#include "storage/stream/chunk.h"
#include "storage/stream/mend.h"

#include <errno.h>

/* What is missing reads as zeros, which are no chunk. `file` is NULL when all is missing. */
static int read_or_zero(struct disk_file *file, uint8_t *to, size_t bytes, uint64_t offset)
{
    size_t got = 0;
    int rc = file ? disk_read(file, to, bytes, offset, &got) : 0;

    got = rc == 0 ? got : 0;
    memset(to + got, 0, bytes - got);
    return rc;
}

/* `*out` is in the buffer. */
static int load(struct archive_read *read, struct disk_file *file, uint64_t offset, size_t bytes,
                struct str *out)
{
    uint64_t from = block_below(offset);
    size_t whole = (size_t)(block_above(offset + bytes) - from);
    int rc;

    if (whole > read->capacity) {
        mem_free(read->buffer);
        read->capacity = whole + DISK_ALIGN;
        read->buffer = mem_alloc_aligned(DISK_ALIGN, read->capacity);
    }
    *out = str_of(read->buffer + (offset - from), bytes);
    rc = read_or_zero(file, read->buffer, whole, from);
    if (rc != -EIO)
        return rc;
    /* A bad block of the disk costs only the chunks in it. */
    for (size_t at = 0; at < whole; at += DISK_ALIGN) {
        rc = read_or_zero(file, read->buffer + at, DISK_ALIGN, from + at);
        if (err_is_shortage(rc))
            return rc;
    }
    return 0;
}

static int seek(struct archive_read *read, struct disk_file *file)
{
    uint32_t count = index_slots(&read->file, read->file.end);
    struct str slots;
    int rc = load(read, file, FILE_HEADER_BYTES, (size_t)count * SLOT_BYTES, &slots);

    if (rc == 0)
        read->position = index_search((const uint8_t *)slots.data, count, read);
    return rc;
}

static struct str behind(struct str bytes, size_t at)
{
    return str_of(bytes.data + at, bytes.len - at);
}

/* The window begins with a damaged chunk. How many bytes are there before the next chunk can begin? */
static size_t measure_damage(const struct archive_read *read, struct str window)
{
    uint64_t left = read->file.end - read->position;
    size_t at = CHUNK_HEADER_BYTES;

    for (; at + CHUNK_HEADER_BYTES <= window.len; at++) {
        size_t end = at + chunk_claimed_bytes(behind(window, at));
        if (end > window.len ? end <= left
                             : chunk_is_whole(behind(window, at), read->position + at))
            return at;
    }
    /* The next read goes on with this search, one header behind its beginning. */
    return window.len == left ? window.len : at - CHUNK_HEADER_BYTES;
}

static uint64_t offset_behind(const struct archive_read *read, struct str window, size_t at)
{
    struct chunk_header header;

    if (!chunk_is_whole(behind(window, at), read->position + at))
        return 0;
    header = chunk_header_read((const uint8_t *)window.data + at);
    return header.type == CHUNK_LOST ? 0 : header.offset;
}

static int check_chunks(struct archive_read *read, struct str window)
{
    size_t bytes = 0;
    size_t damaged = 0;

    while (chunk_is_whole(behind(window, bytes), read->position + bytes))
        bytes += chunk_claimed_bytes(behind(window, bytes));
    if (bytes == 0 && window.len >= CHUNK_HEADER_BYTES) {
        damaged = measure_damage(read, window);
        read->next_offset = offset_behind(read, window, damaged);
    }
    if (damaged > 0 && read->skips_damage) {
        bytes = damaged;
        chunk_write_lost(read->buffer, bytes, read->position);
        window.data = (const char *)read->buffer;
        read->has_skipped = true;
    }
    read->chunks = str_of(window.data, bytes);
    return bytes > 0 ? 0 : ERR_CORRUPT;
}

static int read_chunks(struct archive_read *read, struct disk_file *file)
{
    uint64_t offset = archive_file_offset(&read->file, read->position);
    uint64_t left = read->file.end - read->position;
    struct str window;
    int rc = load(read, file, offset, (size_t)MIN(left, (uint64_t)read->wanted_bytes), &window);
    size_t first = chunk_claimed_bytes(window);

    if (rc == 0 && first > window.len && first <= left)
        rc = load(read, file, offset, first, &window);
    return rc == 0 ? check_chunks(read, window) : rc;
}

static int seek_and_read(struct archive_read *read, struct disk_file *file)
{
    int rc = read->seek != SEEK_POSITION ? seek(read, file) : 0;

    return rc == 0 ? read_chunks(read, file) : rc;
}

int archive_read_from(struct disk *disk, struct archive_read *read)
{
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    int rc;

    archive_file_name(&read->file, name);
    rc = disk_open(disk, name, DISK_READ_ONLY | (read->is_cached ? 0 : DISK_DIRECT), &file);
    if (rc == 0 || (rc == -ENOENT && read->skips_damage))
        rc = seek_and_read(read, file);
    disk_close(file);
    return rc;
}

/* To tell a swapped file from a damaged header takes a read of all its chunks, so the last verdict is kept. */
static bool is_foreign(struct archive *archive, const struct archive_read *read)
{
    const struct archive_file *file = &read->file;
    struct file_verdict *last = &archive->verdict;
    struct disk *disk = archive->settings.disk;
    uint64_t named = archive_named_stream(disk, file);
    char name[DISK_NAME_MAX];

    if (named == file->stream)
        return false;
    if (last->stream == file->stream && last->number == file->number && last->named == named)
        return last->is_foreign;
    *last = (struct file_verdict){file->stream, file->number, named,
                                  archive_is_foreign(disk, file, read->end_offset, read->end_ms)};
    archive_file_name(file, name);
    if (last->is_foreign)
        log_error("a file of a stream belongs to another stream, and is not delivered. Put the "
                  "right file back",
                  "file=%s", name);
    return last->is_foreign;
}

int archive_do_read(struct archive *archive, struct archive_job *job)
{
    struct archive_read *read = CONTAINER_OF(job, struct archive_read, job);

    return is_foreign(archive, read) ? seek_and_read(read, NULL)
                                     : archive_read_from(archive->settings.disk, read);
}
