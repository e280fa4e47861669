/* SPDX-License-Identifier: Apache-2.0 */
/* Cold segments: files of the cleaner's own, for what it has moved.
 *
 * What the cleaner moves lives long; most of what is written beside it goes soon. In one file with
 * that, moved records would have to be moved again in every round: with one queue of a hundred that
 * nobody consumes, and 500 MB/s through the others, the log took 14 GB for 200 MB. In files of
 * their own they stay dense.
 *
 * A cold segment looks like any other, but replay does not read it. What is in it counts when a
 * checkpoint names it (PARTS); until then the old copies count, and they are kept. So what a crash
 * leaves unfinished in a cold segment is never looked at. */
#include "storage/log/cold_segment.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/log/batch.h"

#include <stdio.h>

/* Thread: under log->mutex, before the log's threads run. */
void cold_segment_init(struct log *log)
{
    struct cold_segment *cold = &log->cold;

    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        if (segment_is_cold(segment))
            cold->last = segment->header.number & ~SEGMENT_COLD;
}

void cold_segment_fini(struct log *log)
{
    disk_close(log->cold.file);
    log->cold.file = NULL;
}

/* ---- beginning one ---- */

/* Take a spare file, make one, or use the reserve. A new one gets no zeros: nobody waits for
 * the syncs of the cleaner. */
static int take_file(struct log *log, char name[DISK_NAME_MAX])
{
    struct disk_file *file;
    uint64_t number = 0;
    int rc;

    pthread_mutex_lock(&log->mutex);
    if (log->spare_count > 0)
        number = log->spares[--log->spare_count];
    pthread_mutex_unlock(&log->mutex);
    if (number != 0) {
        spare_name(number, name);
        return 0;
    }
    snprintf(name, DISK_NAME_MAX, "%s", COLD_NEW);
    rc = disk_open(log->disk, name, DISK_CREATE | DISK_DIRECT, &file);
    if (rc == 0) {
        rc = disk_reserve(file, log->settings.segment_bytes);
        disk_close(file);
        if (rc != 0)
            segment_drop_file(log, name);
    }
    if (!is_out_of_room(rc) || reserve_take(&log->reserve, RESERVE_COLD, name) == 0)
        return rc;
    room_note_change(log, false);
    return 0;
}

static int write_header(struct disk_file *file, const struct segment_header *header)
{
    uint8_t *block = mem_alloc_aligned(DISK_ALIGN, SEGMENT_HEADER_BYTES);
    int rc;

    segment_header_write(header, block);
    rc = disk_write(file, block, SEGMENT_HEADER_BYTES, 0);
    mem_free(block);
    return rc == 0 ? disk_sync(file) : rc;
}

/* As for other segments: header, name, directory, in this order. */
static int name_segment(struct log *log, const struct segment_header *header, const char *from,
                        struct disk_file **file)
{
    char name[DISK_NAME_MAX];
    int rc = disk_open(log->disk, from, DISK_DIRECT, file);

    if (rc != 0)
        return rc;
    segment_name(header->number, name);
    rc = write_header(*file, header);
    if (rc == 0)
        rc = disk_rename(log->disk, from, name);
    if (rc == 0)
        rc = disk_sync_dir(log->disk);
    if (rc != 0)
        disk_close(*file);
    return rc;
}

/* When it fails the file is removed: nobody would look for it before the next start. */
static int make_segment(struct log *log, const struct segment_header *header,
                        struct disk_file **file)
{
    char from[DISK_NAME_MAX];
    int rc = take_file(log, from);

    if (rc != 0)
        return rc;
    rc = name_segment(log, header, from, file);
    if (rc != 0)
        segment_drop_file(log, from);
    return rc;
}

static int begin_segment(struct log *log)
{
    struct cold_segment *cold = &log->cold;
    struct disk_file *file;
    struct segment_header header = {
        .directory_id = log->directory_id,
        .number = SEGMENT_COLD | (cold->last + 1),
        .salt = log_next_salt(&cold->salt_state),
        .first_sequence = 1,
        .bytes = log->settings.segment_bytes,
    };
    int rc = make_segment(log, &header, &file);

    if (rc != 0)
        return rc;
    disk_close(cold->file);
    cold->file = file;
    cold->last++;
    cold->offset = SEGMENT_HEADER_BYTES;
    cold->sequence = 1;
    pthread_mutex_lock(&log->mutex);
    cold->segment = segment_add(log, &header);
    pthread_mutex_unlock(&log->mutex);
    return 0;
}

/* ---- writing ---- */

static int write_batch(struct log *log, const struct batch *batch)
{
    struct cold_segment *cold = &log->cold;
    uint8_t *buffer;
    int rc = 0;

    if (!cold->file || cold->offset + batch->whole > cold->segment->header.bytes)
        rc = begin_segment(log);
    if (rc != 0)
        return rc;
    buffer = mem_alloc_aligned(DISK_ALIGN, batch->whole);
    batch_fill(batch, cold->segment, cold->sequence, buffer);
    rc = disk_write(cold->file, buffer, batch->whole, cold->offset);
    if (rc == 0)
        rc = disk_sync(cold->file);
    mem_free(buffer);
    if (rc != 0)
        return rc;
    pthread_mutex_lock(&log->mutex);
    batch_note_places(batch, log, cold->segment, cold->offset);
    cold->segment->cold_end = cold->offset + batch->whole;
    pthread_mutex_unlock(&log->mutex);
    cold->offset += batch->whole;
    cold->sequence++;
    return 0;
}

void cold_segment_close(struct log *log)
{
    struct cold_segment *cold = &log->cold;

    cold_segment_fini(log);
    pthread_mutex_lock(&log->mutex);
    cold->segment = NULL;
    pthread_mutex_unlock(&log->mutex);
}

/* The open segment gets as many parts as it has room for. A long tail would waste what moving them has gained. */
static struct batch next_batch(const struct log *log, struct log_part *parts)
{
    const struct cold_segment *cold = &log->cold;
    uint64_t limit = log->settings.segment_bytes - SEGMENT_HEADER_BYTES - FORMAT_BLOCK;
    uint64_t tail = cold->file ? cold->segment->header.bytes - cold->offset : 0;
    struct batch batch;

    limit = MIN(limit, (uint64_t)COLD_BATCH_BYTES);
    batch = batch_choose(parts, MIN(limit, tail - MIN(tail, (uint64_t)BATCH_HEADER_BYTES)));
    return batch.parts > 0 ? batch : batch_choose(parts, limit);
}

int cold_segment_write(struct log *log, struct log_part *parts)
{
    int rc = 0;

    while (parts && rc == 0) {
        struct batch batch = next_batch(log, parts);
        rc = write_batch(log, &batch);
        parts = batch.end;
    }
    if (rc != 0) /* nobody knows what is in the file now */
        cold_segment_close(log);
    return rc;
}
