/* SPDX-License-Identifier: Apache-2.0 */
/* Any batch header yields a salt that explains its checksum, so the checksum of the batch's first part must confirm it. Only the
 * first batch is asked, because any later block may hold a client's message that imitates one. */
#include "storage/log/lost_header.h"

#include "base/err.h"
#include "base/mem.h"

/* `at` has the `bytes` that follow the segment's header. */
static int read_first_batch(const uint8_t *at, size_t bytes, struct segment_header *header)
{
    struct batch_header batch;
    struct part_header part;
    uint32_t seed;

    if (bytes < FORMAT_BLOCK)
        return ERR_CORRUPT;
    header->salt = batch_header_salt(at);
    seed = format_seed(header->salt);
    if (batch_header_read(at, seed, &batch) != 0 || batch.segment != header->number)
        return ERR_CORRUPT;
    header->first_sequence = batch.sequence;
    if (batch.parts > 0)
        return part_header_read(at + BATCH_HEADER_BYTES, bytes - BATCH_HEADER_BYTES, seed, &part);
    /* A seal has no part, so the next batch confirms it. */
    return bytes > FORMAT_BLOCK ? batch_header_read(at + FORMAT_BLOCK, seed, &batch) : ERR_CORRUPT;
}

static int rebuild(const struct log *log, struct disk_file *file, struct segment_header *header)
{
    uint8_t *buffer = mem_alloc_aligned(DISK_ALIGN, BATCH_BYTES);
    size_t got = 0;
    int rc = disk_size(file, &header->bytes);

    if (rc == 0)
        rc = disk_read(file, buffer, BATCH_BYTES, SEGMENT_HEADER_BYTES, &got);
    if (rc == 0)
        rc =
            header->bytes % FORMAT_BLOCK == 0 ? read_first_batch(buffer, got, header) : ERR_CORRUPT;
    if (rc == 0 && !log->settings.is_read_only) {
        segment_header_write(header, buffer);
        rc = disk_write(file, buffer, SEGMENT_HEADER_BYTES, 0);
        if (rc == 0)
            rc = disk_sync(file);
    }
    mem_free(buffer);
    return rc;
}

int lost_header_rebuild(struct log *log, uint64_t number, struct segment_header *out)
{
    char name[DISK_NAME_MAX];
    struct disk_file *file;
    int rc;

    *out = (struct segment_header){.directory_id = log->directory_id, .number = number};
    segment_name(number, name);
    rc = disk_open(log->disk, name, DISK_DIRECT, &file);
    if (rc != 0)
        return rc;
    rc = rebuild(log, file, out);
    disk_close(file);
    return rc;
}
