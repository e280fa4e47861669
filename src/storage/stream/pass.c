/* SPDX-License-Identifier: Apache-2.0 */
/* The copier: one pass appends chunks to the files of many streams, and syncs them. */
#include "base/clock.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/stream/archive_internal.h"

#include <errno.h>

/* The size of one write: larger ones would delay the writes of the log. The largest index fits. */
#define BUFFER_BYTES (1024U * 1024U)
#define PARTS_PER_WRITE 256U
/* From this size on the whole blocks of an append go past the page cache. Smaller appends, and the odd ends of larger
 * ones, go through it: the kernel completes their blocks, and writes many files at once. */
#define DIRECT_BYTES (256U * 1024U)
/* Up to this many files are synced one by one, because syncfs also waits for what other programs have written. */
#define FEW_FILES 32U
/* A failed append is tried again every second, unless its stream is gone. So a lack of room that is not seen again is over. */
#define LACKS_ROOM_MS 3000U

/* One append, while it is written. */
struct appending {
    struct archive *archive;
    const struct archive_file *file;
    char name[DISK_NAME_MAX];
    struct disk_file *cached;
    bool stays_cached;
    bool is_new; /* the file needs its header, and the directory a sync */
    const struct ring *chunks;
    uint32_t next; /* its chunks are [next, end) ... */
    uint32_t end;
    struct str rest; /* ... and the rest of the one before */
    uint64_t offset; /* in the file, of `rest` */
};

static int write_header(struct appending *to)
{
    uint8_t header[FILE_HEADER_BYTES];
    struct writer w = writer_of(header, sizeof header);

    writer_str(&w, STR(FILE_MAGIC));
    writer_u64(&w, to->file->stream);
    writer_u64(&w, to->file->start);
    writer_u64(&w, to->file->head_bytes);
    return disk_write(to->cached, header, sizeof header, 0);
}

/* Sets `*position` to the file's new end. */
static int write_index(struct appending *to, uint64_t *position)
{
    uint8_t *slots = to->archive->buffer;
    uint32_t first = index_slots(to->file, to->file->end);
    size_t count = 0;

    *position = to->file->end;
    for (uint32_t i = to->next; i < to->end; i++) {
        struct str chunk = *RING_AT(to->chunks, struct str, i);
        while (first + count < index_slots(to->file, *position + chunk.len))
            index_write_slot(slots + count++ * SLOT_BYTES, to->file, (const uint8_t *)chunk.data,
                             *position);
        *position += chunk.len;
    }
    if (count == 0)
        return 0;
    return disk_write(to->cached, slots, count * SLOT_BYTES,
                      FILE_HEADER_BYTES + (uint64_t)first * SLOT_BYTES);
}

/* Takes the next bytes of one chunk. */
static struct str take_part(struct appending *to, size_t most)
{
    struct str part;

    if (to->rest.len == 0)
        to->rest = *RING_AT(to->chunks, struct str, to->next++);
    part = str_of(to->rest.data, MIN(to->rest.len, most));
    to->rest = str_of(to->rest.data + part.len, to->rest.len - part.len);
    return part;
}

static void fill_buffer(struct appending *to, size_t bytes)
{
    struct writer w = writer_of(to->archive->buffer, bytes);

    while (writer_len(&w) < bytes)
        writer_str(&w, take_part(to, bytes - writer_len(&w)));
}

/* The page cache needs no aligned buffer, so it gets the chunks from where they are. */
static int write_into_cache(struct appending *to, uint64_t end)
{
    int rc = 0;

    while (rc == 0 && to->offset < end) {
        size_t most = (size_t)MIN(end - to->offset, (uint64_t)BUFFER_BYTES);
        struct iovec parts[PARTS_PER_WRITE];
        size_t count = 0;
        size_t bytes = 0;

        while (bytes < most && count < PARTS_PER_WRITE) {
            struct str part = take_part(to, most - bytes);

            parts[count++] = (struct iovec){(void *)(uintptr_t)part.data, part.len};
            bytes += part.len;
        }
        rc = disk_write_parts(to->cached, parts, count, to->offset);
        if (rc == 0 && end - to->offset >= bytes + BUFFER_BYTES)
            disk_start_sync(to->cached, bytes, to->offset);
        to->offset += bytes;
    }
    return rc;
}

static int write_up_to(struct appending *to, struct disk_file *file, uint64_t end)
{
    int rc = 0;

    while (rc == 0 && to->offset < end) {
        size_t bytes = (size_t)MIN(end - to->offset, (uint64_t)BUFFER_BYTES);
        fill_buffer(to, bytes);
        rc = disk_write(file, to->archive->buffer, bytes, to->offset);
        to->offset += bytes;
    }
    return rc;
}

static int write_whole_blocks(struct appending *to, uint64_t end)
{
    struct disk_file *direct = NULL;
    int rc = disk_reserve(to->cached, end);

    if (rc == 0)
        rc = write_up_to(to, to->cached, block_above(to->offset));
    if (rc == 0)
        rc = disk_open(to->archive->settings.disk, to->name, DISK_DIRECT, &direct);
    if (rc == 0)
        rc = write_up_to(to, direct, block_below(end));
    disk_close(direct);
    return rc;
}

static int write_all(struct appending *to)
{
    uint64_t position;
    int rc = write_index(to, &position);
    uint64_t end = archive_file_offset(to->file, position);

    to->offset = archive_file_offset(to->file, to->file->end);
    if (rc == 0 && to->is_new)
        rc = write_header(to);
    if (rc == 0 && to->stays_cached)
        return write_into_cache(to, end);
    if (rc == 0 && end - to->offset >= DIRECT_BYTES)
        rc = write_whole_blocks(to, end);
    return rc == 0 ? write_up_to(to, to->cached, end) : rc;
}

/* A failed sync is never tried again: the next one could succeed, and the bytes be lost all the same. */
static int note_sync(struct archive *archive, int rc)
{
    if (rc == 0)
        return 0;
    archive->failure = rc;
    log_error("cannot sync the files of streams: the node stops. Check the disk", "error='%s'",
              err_text(rc));
    archive->settings.failed(archive->settings.context, rc);
    return rc;
}

/* If somebody has deleted the file, a new one keeps the chunks from now on at their places. */
static int open_file(struct appending *to)
{
    struct disk *disk = to->archive->settings.disk;
    int rc;

    to->is_new = to->file->start == to->file->end;
    rc = disk_open(disk, to->name, to->is_new ? DISK_CREATE : 0, &to->cached);
    if (rc != -ENOENT || to->is_new)
        return rc;
    rc = disk_open(disk, to->name, DISK_CREATE, &to->cached);
    to->is_new = rc == 0;
    if (to->is_new)
        log_error(
            "a stream's file was deleted while it was in use: its messages are lost on this "
            "node, and new ones are stored. Start with --recover, so that consumers skip the gap",
            "file=%s lost_bytes=%llu", to->name,
            (unsigned long long)(to->file->end - to->file->start));
    return rc;
}

static int append(struct appending *to, bool syncs)
{
    int rc;

    archive_file_name(to->file, to->name);
    rc = open_file(to);
    if (rc == 0)
        rc = write_all(to);
    if (rc == -ENOSPC || rc == -EDQUOT)
        atomic_store(&to->archive->lacks_room_until_ms, clock_mono_ms() + LACKS_ROOM_MS);
    if (rc != 0)
        log_warn_rarely("cannot write a stream's file: its chunks stay in the message store until "
                        "this succeeds. Check the disk",
                        "file=%s error='%s'", to->name, err_text(rc));
    else if (syncs)
        rc = note_sync(to->archive, disk_sync(to->cached));
    disk_close(to->cached);
    return rc;
}

/* A file that cannot be written holds up only its own stream. Returns whether files were made. */
static bool append_all(struct archive *archive, struct archive_pass *pass, bool syncs_each)
{
    const struct archive_append *last = NULL;
    bool has_new_files = false;

    for (uint32_t i = 0, first = 0;
         i < pass->appends.count && archive->failure == 0 && !archive->is_stopping; i++) {
        struct archive_append *one = RING_AT(&pass->appends, struct archive_append, i);
        struct appending to = {.archive = archive,
                               .file = &one->file,
                               .stays_cached = one->is_cached,
                               .chunks = &pass->chunks,
                               .next = first,
                               .end = first + one->count};
        if (!last || last->is_written || last->file.stream != one->file.stream)
            one->is_written = append(&to, syncs_each) == 0;
        has_new_files |= to.is_new;
        first = to.end;
        last = one;
    }
    return has_new_files;
}

int archive_do_pass(struct archive *archive, struct archive_job *job)
{
    struct archive_pass *pass = CONTAINER_OF(job, struct archive_pass, job);
    struct disk *disk = archive->settings.disk;
    bool syncs_each = pass->appends.count <= FEW_FILES || !disk->ops->sync_all;
    bool has_new_files;

    if (!archive->buffer)
        archive->buffer = mem_alloc_aligned(DISK_ALIGN, BUFFER_BYTES);
    has_new_files = append_all(archive, pass, syncs_each);
    if (archive->failure != 0)
        return archive->failure;
    if (archive->is_stopping)
        return ERR_STOPPED;
    if (!syncs_each)
        return note_sync(archive, disk->ops->sync_all(disk));
    return has_new_files ? note_sync(archive, disk_sync_dir(disk)) : 0;
}
