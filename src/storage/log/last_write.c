/* SPDX-License-Identifier: Apache-2.0 */
/* A disk writes a sector wholly or not at all, and a sector that it has not written keeps its old bytes.
 *
 * So wrong bytes in the sector of the batch's header are damage. Elsewhere the old bytes must be known. They are zeros in a
 * file that was not used before. In a file that is used again they may differ from the new ones in just two bits, so nothing
 * can be told there. The writer therefore wipes the last old bytes before it writes over them (log_write.c): a batch that
 * only zeros follow was written over zeros. */
#include "storage/log/last_write.h"

#include "base/err.h"
#include "base/log.h"
#include "storage/log/log_internal.h"

#include <string.h>

/* The bytes of the whole parts at the beginning of a batch, of which at most `bytes` are looked at. */
static uint32_t count_whole(const uint8_t *at, size_t bytes, uint32_t seed)
{
    struct part_header part;
    uint32_t whole = 0;

    while (part_header_read(at + BATCH_HEADER_BYTES + whole, bytes - whole, seed, &part) == 0)
        whole += PART_HEADER_BYTES + part.bytes;
    return whole;
}

static bool has_empty_sector(const uint8_t *at, size_t from, size_t to)
{
    for (size_t sector = from / DISK_SECTOR * DISK_SECTOR; sector < to; sector += DISK_SECTOR)
        if (are_zeros(at + sector, DISK_SECTOR))
            return true;
    return false;
}

bool last_write_is_damaged(const uint8_t *at, size_t left, uint32_t seed,
                           const struct batch_header *batch)
{
    size_t end = BATCH_HEADER_BYTES + batch->bytes;
    size_t room = format_round_up((uint32_t)end, FORMAT_BLOCK);
    size_t from = BATCH_HEADER_BYTES + count_whole(at, batch->bytes, seed);
    struct part_header part;
    size_t to;

    if (part_header_read_unchecked(at + from, end - from, &part) != 0)
        return from + PART_HEADER_BYTES <= DISK_SECTOR;
    to = from + PART_HEADER_BYTES + part.bytes;
    if (to <= DISK_SECTOR)
        return true;
    /* Programs before 0.12.0 wiped no old bytes, and a wipe whose sync has failed may be undone. Such bytes show in the
     * sample, or in the batch's padding, which is written as zeros. */
    return room < left && are_zeros(at + end, left - end) && !has_empty_sector(at, from, to) &&
           part_sample_agrees(at + from);
}

/* A later part of an earlier torn write may begin where the first part of a batch would. No header stands before that one. */
uint32_t last_write_without_header(const uint8_t *at, size_t left, uint32_t seed,
                                   const struct log_position *place)
{
    if (left < FORMAT_BLOCK || !batch_header_resembles(at, place->segment, place->sequence))
        return 0;
    return count_whole(at, left - BATCH_HEADER_BYTES, seed);
}

size_t last_write_before_zeros(const uint8_t *at, size_t bytes)
{
    size_t end = bytes / FORMAT_BLOCK * FORMAT_BLOCK;

    while (end > 0 && are_zeros(at + end - FORMAT_BLOCK, FORMAT_BLOCK))
        end -= FORMAT_BLOCK;
    return end;
}

uint32_t last_write_extent(const uint8_t *at, size_t left)
{
    return (uint32_t)last_write_before_zeros(at, MIN(left, (size_t)BATCH_BYTES + FORMAT_BLOCK));
}

/* The old content of a file that is used again has batch headers, and goes on to nearly its end. */
bool last_write_has_left(const uint8_t *at, size_t left, uint32_t extent)
{
    struct batch_header old;

    if (extent == 0 || extent > left / 2)
        return false;
    for (uint32_t offset = 0; offset < extent; offset += FORMAT_BLOCK)
        if (batch_header_read(at + offset, format_seed(batch_header_salt(at + offset)), &old) == 0)
            return false;
    return are_zeros(at + extent, left - extent);
}

/* ---- a batch that is dropped ---- */

uint32_t last_write_bytes(const struct log *log)
{
    return MAX(log->dropped_bytes, log->suspect_bytes);
}

bool last_write_is_dropped(const struct log *log)
{
    return log->dropped_bytes > 0;
}

void last_write_note_found(struct log *log)
{
    log->dropped_bytes = last_write_bytes(log);
}

static int load_dropped(struct log *log)
{
    int rc = segment_reader_open(&log->reader, log, log->position.segment);

    return rc != 0
               ? rc
               : segment_reader_load(&log->reader, log->position.offset + last_write_bytes(log));
}

static bool admit_all(void *context, const struct record_header *header, const uint8_t *payload,
                      const struct record_doubt *doubt)
{
    (void)context;
    (void)header;
    (void)payload;
    (void)doubt;
    return true;
}

void last_write_walk(struct log *log, log_replay_fn fn, void *context)
{
    const struct salvage_rules rules = {log->salvage.inspect, admit_all, NULL};
    uint32_t bytes = last_write_bytes(log);
    uint64_t lost_bytes = 0;
    int rc = 0;

    if (bytes == 0 || !rules.inspect || load_dropped(log) != 0)
        return;
    for (uint32_t offset = BATCH_HEADER_BYTES; rc == 0 && offset + PART_HEADER_BYTES < bytes;) {
        const uint8_t *at = log->reader.data + log->position.offset + offset;
        struct damaged_part part = salvage_examine(&rules, at, bytes - offset,
                                                   segment_find(log, log->position.segment)->seed,
                                                   atomic_load(&log->next_part));

        rc = salvage_walk(&rules, &part, at, &lost_bytes, fn, context);
        offset += PART_HEADER_BYTES + part.header.bytes;
    }
}

static int copy_to_file(struct log *log)
{
    struct segment_reader *reader = &log->reader;
    uint64_t offset = log->position.offset;
    struct disk_file *file = NULL;
    int rc = load_dropped(log);

    if (rc == 0)
        rc = disk_open(log->disk, DROPPED_WRITE_FILE, DISK_CREATE, &file);
    if (rc == 0)
        rc = disk_write(file, reader->data + offset, log->dropped_bytes, 0);
    if (rc == 0)
        rc = disk_truncate(file, log->dropped_bytes);
    if (rc == 0)
        rc = disk_sync(file);
    disk_close(file);
    return rc;
}

/* If this write fails, a later start only reports the same batch again. */
static void wipe(struct log *log)
{
    uint32_t bytes = format_round_up(log->dropped_bytes, FORMAT_BLOCK);
    uint8_t *at = log->reader.data + log->position.offset;

    memset(at, 0, bytes);
    (void)!disk_write(log->file, at, bytes, log->position.offset);
}

void last_write_keep(struct log *log)
{
    char name[DISK_NAME_MAX];
    int rc;

    if (log->dropped_bytes == 0)
        return;
    rc = copy_to_file(log);
    if (rc == 0)
        wipe(log);
    segment_name(log->position.segment, name);
    log_warn(
        "the last write of the message store is incomplete, and was dropped. After a crash or "
        "a power cut that is normal, and nothing in it was confirmed. Otherwise check the disk",
        "file=%s offset=%llu bytes=%u %s='%s'", name, (unsigned long long)log->position.offset,
        log->dropped_bytes, rc == 0 ? "copy" : "copy_error",
        rc == 0 ? DROPPED_WRITE_FILE : err_text(rc));
    log->dropped_bytes = 0;
}
