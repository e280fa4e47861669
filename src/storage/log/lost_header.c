/* SPDX-License-Identifier: Apache-2.0 */
/* Any batch header yields a salt that explains its checksum, so the checksum of the batch's first part must confirm it. Only the
 * first batch is trusted by itself, because any later block may hold a client's message that imitates one. A client does not know
 * the salt, so a later batch is trusted if all others that claim to be of this segment agree with it. */
#include "storage/log/lost_header.h"

#include "base/err.h"
#include "base/mem.h"

/* Does a batch of this segment begin at `at`, under whatever salt? */
static bool read_any_batch(const uint8_t *at, uint64_t segment, struct batch_header *batch)
{
    return batch_header_read(at, format_seed(batch_header_salt(at)), batch) == 0 &&
           batch->segment == segment;
}

/* `at` has a batch header, and `bytes` are left in the segment from there. */
static bool is_salt_confirmed(const uint8_t *at, size_t bytes, const struct batch_header *batch)
{
    uint32_t seed = format_seed(batch_header_salt(at));
    struct batch_header next;
    struct part_header part;

    if (batch->parts > 0)
        return part_header_read(at + BATCH_HEADER_BYTES, bytes - BATCH_HEADER_BYTES, seed, &part) ==
               0;
    /* A seal has no part, so the next batch confirms it. */
    return bytes > FORMAT_BLOCK && batch_header_read(at + FORMAT_BLOCK, seed, &next) == 0;
}

/* `data` is the whole file. Fills the salt and the first sequence. */
static int read_batches(const uint8_t *data, struct segment_header *header)
{
    bool has_batch = false;
    bool is_confirmed = false;

    for (uint64_t offset = SEGMENT_HEADER_BYTES; offset < header->bytes; offset += FORMAT_BLOCK) {
        const uint8_t *at = data + offset;
        bool is_first = offset == SEGMENT_HEADER_BYTES;
        struct batch_header batch;

        if (!read_any_batch(at, header->number, &batch))
            continue;
        if (!has_batch) {
            header->salt = batch_header_salt(at);
            /* Nobody knows how many batches are destroyed. One is enough for the replay to look for their remains. */
            header->first_sequence = batch.sequence - (is_first ? 0U : 1U);
        } else if (batch_header_salt(at) != header->salt) {
            return ERR_CORRUPT;
        }
        has_batch = true;
        is_confirmed = is_confirmed || is_salt_confirmed(at, header->bytes - offset, &batch);
        if (is_confirmed && is_first)
            break;
    }
    return is_confirmed ? 0 : ERR_CORRUPT;
}

static int rebuild(const struct log *log, struct disk_file *file, struct segment_header *header)
{
    uint8_t *data;
    size_t got = 0;
    int rc = disk_size(file, &header->bytes);

    if (rc != 0)
        return rc;
    if (header->bytes <= SEGMENT_HEADER_BYTES || header->bytes % FORMAT_BLOCK != 0)
        return ERR_CORRUPT;
    data = mem_alloc_aligned(DISK_ALIGN, header->bytes);
    rc = log_read_around(log, file, data, header->bytes, 0, &got);
    if (rc == 0 || rc == ERR_CORRUPT) /* Blocks that cannot be read are zeros. */
        rc = got == header->bytes ? read_batches(data, header) : ERR_CORRUPT;
    if (rc == 0 && !log->settings.is_read_only) {
        segment_header_write(header, data);
        rc = disk_write(file, data, SEGMENT_HEADER_BYTES, 0);
        if (rc == 0)
            rc = disk_sync(file);
    }
    mem_free(data);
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
