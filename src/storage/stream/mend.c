/* SPDX-License-Identifier: Apache-2.0 */
/* A damaged chunk is repaired if one bit is wrong. Else a CHUNK_LOST takes its room, so all positions stay. */
#include "storage/stream/mend.h"

#include "base/err.h"
#include "base/mem.h"
#include "storage/format/one_bit.h"
#include "storage/stream/archive_internal.h"
#include "storage/stream/chunk.h"

#include <errno.h>
#include <stdio.h>

#define READ_BYTES (1024U * 1024U)
/* Each bit of a filter and a trailer is tried, which takes the square of their size. */
#define TRIED_BYTES_MAX 4096U

int archive_check_file(struct disk *disk, const struct archive_file *file)
{
    struct disk_file *open = NULL;
    char name[DISK_NAME_MAX];
    uint64_t size = 0;
    int rc;

    archive_file_name(file, name);
    rc = disk_open(disk, name, DISK_READ_ONLY, &open);
    if (rc != 0)
        return rc;
    rc = disk_size(open, &size);
    disk_close(open);
    return rc == 0 && size < archive_file_offset(file, file->end) ? ERR_CORRUPT : rc;
}

/* ---- one chunk ---- */

struct suspect {
    struct disk_file *file;
    uint64_t offset; /* in the file */
    uint64_t position;
    uint64_t left; /* from there to the end of the chunks */
    uint8_t header[CHUNK_HEADER_BYTES];
    uint8_t *data; /* heap: as much as any header has claimed so far */
    size_t loaded;
};

/* Returns the size that the header claims, with that chunk in `data`; 0: there can be no such chunk. */
static size_t load_claimed(struct suspect *suspect)
{
    size_t bytes = chunk_claimed_bytes(str_of(suspect->header, CHUNK_HEADER_BYTES));
    size_t got = 0;

    if (bytes == 0 || bytes > suspect->left)
        return 0;
    if (bytes > suspect->loaded) {
        suspect->data = mem_resize(suspect->data, bytes);
        if (disk_read(suspect->file, suspect->data + suspect->loaded, bytes - suspect->loaded,
                      suspect->offset + suspect->loaded, &got) != 0)
            return 0;
        suspect->loaded += got;
    }
    if (bytes > suspect->loaded)
        return 0;
    memcpy(suspect->data, suspect->header, CHUNK_HEADER_BYTES);
    return bytes;
}

static bool is_whole(void *context)
{
    struct suspect *suspect = context;
    size_t bytes = load_claimed(suspect);

    return bytes > 0 && chunk_is_whole(str_of(suspect->data, bytes), suspect->position);
}

/* Returns the bit that it has corrected in `data`. */
static uint64_t find_bit(struct suspect *suspect)
{
    uint64_t bit = bit_try_each(suspect->header, CHUNK_HEADER_BYTES, is_whole, suspect);
    size_t bytes = bit == NO_BIT ? load_claimed(suspect) : 0;
    size_t rest;

    if (bytes == 0)
        return bit;
    bit = chunk_locate_bit(suspect->data);
    if (bit != NO_BIT) {
        bit_flip(suspect->data, bit);
        return is_whole(suspect) ? bit : NO_BIT;
    }
    rest = CHUNK_HEADER_BYTES + chunk_header_read(suspect->data).entry_bytes;
    if (bytes - rest <= TRIED_BYTES_MAX)
        bit = bit_try_each(suspect->data + rest, bytes - rest, is_whole, suspect);
    return bit == NO_BIT ? NO_BIT : 8 * rest + bit;
}

/* ERR_CORRUPT: more than one bit is wrong. */
static int repair(struct disk_file *file, const struct archive_read *read)
{
    struct suspect suspect = {.file = file,
                              .offset = archive_file_offset(&read->file, read->position),
                              .position = read->position,
                              .left = read->file.end - read->position};
    uint64_t bit = NO_BIT;
    size_t got = 0;
    int rc = ERR_CORRUPT;

    if (disk_read(file, suspect.header, CHUNK_HEADER_BYTES, suspect.offset, &got) == 0 &&
        got == CHUNK_HEADER_BYTES)
        bit = find_bit(&suspect);
    if (bit != NO_BIT)
        rc = disk_write(file, suspect.data + bit / 8, 1, suspect.offset + bit / 8);
    mem_free(suspect.data);
    return rc;
}

/* ---- a file ---- */

struct mender {
    struct disk_file *file;
    struct archive_read read;
    struct archive_mending *mending;
    uint64_t next_offset; /* behind the last whole chunk with messages */
    uint64_t
        repaired_at; /* 1 + the position of the last repair: a disk that does not keep it gets no second try */
    bool is_in_gap;
};

static void end_gap(struct mender *mender, uint64_t offset)
{
    if (mender->is_in_gap && offset > mender->next_offset)
        mender->mending->lost_messages += offset - mender->next_offset;
    mender->is_in_gap = false;
}

static void pass_whole(struct mender *mender)
{
    struct str chunks = mender->read.chunks;

    for (size_t at = 0; at < chunks.len;) {
        struct chunk_header header = chunk_header_read((const uint8_t *)chunks.data + at);

        if (header.type == CHUNK_ENTRIES) {
            end_gap(mender, header.offset);
            mender->next_offset = header.offset + header.records;
            mender->mending->kept_messages += header.records;
        }
        at += chunk_bytes(&header);
    }
    mender->read.position += chunks.len;
}

static int mend_chunk(struct mender *mender)
{
    struct archive_mending *mending = mender->mending;
    struct archive_read *read = &mender->read;
    uint64_t offset = archive_file_offset(&read->file, read->position);
    int rc = mender->repaired_at == read->position + 1 ? ERR_CORRUPT : repair(mender->file, read);

    if (mending->repaired == 0 && !mending->has_lost)
        mending->first_damage = offset;
    if (rc != ERR_CORRUPT) {
        mender->repaired_at = read->position + 1;
        mending->repaired++;
        return rc;
    }
    mending->has_lost = mender->is_in_gap = true;
    read->position += read->chunks.len;
    return disk_write(mender->file, read->chunks.data, read->chunks.len, offset);
}

int archive_mend_file(struct disk *disk, const struct archive_file *file,
                      struct archive_mending *mending)
{
    struct mender mender = {.read = {.file = *file,
                                     .seek = SEEK_POSITION,
                                     .position = file->start,
                                     .wanted_bytes = READ_BYTES,
                                     .is_cached = true,
                                     .skips_damage = true},
                            .mending = mending,
                            .next_offset = mending->first_offset};
    char name[DISK_NAME_MAX];
    int rc;

    archive_file_name(file, name);
    rc = disk_open(disk, name, DISK_CREATE, &mender.file);
    if (rc != 0)
        return rc;
    while (rc == 0 && mender.read.position < file->end) {
        mender.read.has_skipped = false;
        rc = archive_read_from(disk, &mender.read);
        if (rc == 0 && mender.read.has_skipped)
            rc = mend_chunk(&mender);
        else if (rc == 0)
            pass_whole(&mender);
    }
    end_gap(&mender, mending->end_offset);
    /* A file that was cut in the zeros at its end has whole chunks, and is still too short. */
    if (rc == 0 && archive_check_file(disk, file) == ERR_CORRUPT)
        rc = disk_reserve(mender.file, archive_file_offset(file, file->end));
    if (rc == 0 && (mending->repaired > 0 || mending->has_lost) &&
        (rc = disk_sync(mender.file)) == 0)
        rc = disk_sync_dir(disk);
    disk_close(mender.file);
    mem_free(mender.read.buffer);
    return rc;
}

/* ---- chunks that the log has forgotten ---- */

/* The header has no checksum, but no chunk is whole at a wrong place. Returns 0 if it is not that of this file. */
static uint32_t read_head_bytes(struct disk_file *open, const struct archive_file *file,
                                uint64_t size)
{
    uint8_t header[FILE_HEADER_BYTES];
    size_t got = 0;
    uint64_t bytes;

    if (disk_read(open, header, sizeof header, 0, &got) != 0 || got < sizeof header ||
        load_u64(header + 16) != file->start)
        return 0;
    bytes = load_u64(header + 24);
    return bytes % DISK_ALIGN == 0 && bytes <= MIN(size, (uint64_t)UINT32_MAX) ? (uint32_t)bytes
                                                                               : 0;
}

/* False: a chunk does not continue the offsets, so it is left from an earlier recovery. */
static bool add_surplus(struct archive_surplus *surplus, struct str chunks)
{
    for (size_t at = 0; at < chunks.len;) {
        struct chunk_header header = chunk_header_read((const uint8_t *)chunks.data + at);

        if (header.type != CHUNK_LOST && header.offset < surplus->end_offset)
            return false;
        if (surplus->file.end == surplus->file.start)
            surplus->first_offset = MAX(header.offset, surplus->end_offset);
        if (header.type != CHUNK_LOST) {
            surplus->end_offset = header.offset + header.records;
            surplus->time_ms = header.time_ms;
        }
        if (header.type == CHUNK_ENTRIES)
            surplus->last_chunk = header.offset;
        surplus->file.end += chunk_bytes(&header);
        at += chunk_bytes(&header);
    }
    return true;
}

static int read_surplus(struct disk *disk, struct archive_surplus *surplus, uint64_t size)
{
    struct archive_read read = {.file = surplus->file,
                                .seek = SEEK_POSITION,
                                .wanted_bytes = READ_BYTES,
                                .is_cached = true};
    int rc = 0;

    read.file.end = read.file.start + size - MIN(size, (uint64_t)read.file.head_bytes);
    while ((read.position = surplus->file.end) < read.file.end &&
           (rc = archive_read_from(disk, &read)) == 0 && add_surplus(surplus, read.chunks))
        continue;
    mem_free(read.buffer);
    return rc == ERR_CORRUPT ? 0 : rc;
}

int archive_find_surplus(struct disk *disk, struct archive_surplus *surplus)
{
    uint64_t known_end = surplus->file.end;
    struct disk_file *open = NULL;
    char name[DISK_NAME_MAX];
    uint64_t size = 0;
    int rc;

    archive_file_name(&surplus->file, name);
    rc = disk_open(disk, name, 0, &open);
    if (rc == 0)
        rc = disk_size(open, &size);
    if (rc == 0 && surplus->file.head_bytes == 0)
        surplus->file.head_bytes = read_head_bytes(open, &surplus->file, size);
    if (rc == 0 && surplus->file.head_bytes != 0)
        rc = read_surplus(disk, surplus, size);
    if (rc == 0 && surplus->file.end > known_end && (rc = disk_sync(open)) == 0)
        rc = disk_sync_dir(disk);
    disk_close(open);
    return rc == -ENOENT ? 0 : rc;
}

/* ---- the file of another stream ---- */

uint64_t archive_named_stream(struct disk *disk, const struct archive_file *file)
{
    uint8_t header[FILE_HEADER_BYTES];
    struct disk_file *open = NULL;
    char name[DISK_NAME_MAX];
    size_t got = 0;
    int rc;

    archive_file_name(file, name);
    rc = disk_open(disk, name, DISK_READ_ONLY, &open);
    if (rc == 0)
        rc = disk_read(open, header, sizeof header, 0, &got);
    disk_close(open);
    if (rc != 0 || got != sizeof header || !str_starts_with(str_of(header, got), STR(FILE_MAGIC)))
        return file->stream;
    return load_u64(header + 8);
}

/* The stream id in a file's header has no checksum, so a wrong id may be mere damage. The file counts as another
 * stream's only if its chunks also end at another position, offset or time than this stream has recorded. */
bool archive_is_foreign(struct disk *disk, const struct archive_file *file, uint64_t end_offset,
                        uint64_t time_ms)
{
    struct archive_surplus found = {.file = *file};

    found.file.end = file->start;
    return archive_named_stream(disk, file) != file->stream &&
           read_surplus(disk, &found, archive_file_offset(file, file->end)) == 0 &&
           (found.file.end != file->end || found.end_offset != end_offset ||
            found.time_ms != time_ms);
}

int archive_put_foreign_aside(struct disk *disk, const struct archive_file *file)
{
    char from[DISK_NAME_MAX];
    char to[sizeof "foreign-" + DISK_NAME_MAX];

    archive_file_name(file, from);
    (void)snprintf(to, sizeof to, "foreign-%s", from);
    return disk_rename(disk, from, to);
}
