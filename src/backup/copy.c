/* SPDX-License-Identifier: Apache-2.0 */
/* What is written through the page cache is sent to the disk at once, so no sync of the node's log ever finds much in front
 * of it. Reading need not wait for writing: without a limit another thread writes each step, and a file is synced only when
 * the next one is written. */
#include "backup/copy.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/thread.h"

#include <errno.h>
#include <time.h>

#define STEP_BYTES (4U * 1024U * 1024U)
/* With a limited rate: what a sync of the log may have to wait for. */
#define LIMITED_STEP_BYTES (128U * 1024U)
/* It looks so often whether it must stop. */
#define PAUSE_MAX_NS 50000000U
/* It makes up for so much time that a slow step has lost. */
#define CATCH_UP_NS 20000000U

void copier_init(struct copier *copier, uint64_t rate, struct backup_progress *progress)
{
    *copier = (struct copier){.progress = progress,
                              .rate = rate,
                              .step_bytes = rate > 0 ? LIMITED_STEP_BYTES : STEP_BYTES};
    disk_buffer_init(&copier->memory, (size_t)2 * STEP_BYTES, 0);
    copier->buffers[0] = copier->memory.data;
    copier->buffers[1] = copier->buffers[0] + copier->step_bytes;
}

void copier_fini(struct copier *copier)
{
    disk_buffer_fini(&copier->memory);
}

static int complain(const struct copy_end *end, const char *verb, int rc,
                    struct backup_failure *failure)
{
    return backup_fail(failure, rc, "cannot %s '%s/%s': %s", verb, end->directory, end->name,
                       err_text(rc));
}

int copy_open(struct copy_end *end, struct disk *disk, unsigned flags,
              struct backup_failure *failure)
{
    int rc = disk_open(disk, end->name, flags, &end->file);

    if (rc == 0)
        return 0;
    end->file = NULL;
    return complain(end, "open", rc, failure);
}

int copy_finish(struct copy_end *end, int rc, struct backup_failure *failure)
{
    if (rc == 0 && (rc = disk_sync(end->file)) != 0)
        (void)complain(end, "write", rc, failure);
    disk_close(end->file);
    end->file = NULL;
    return rc;
}

int copy_put_away(struct copier *copier, const struct copy_end *end, int rc,
                  struct backup_failure *failure)
{
    if (copier->unsynced.file)
        rc = copy_finish(&copier->unsynced, rc, failure);
    if (end)
        copier->unsynced = *end;
    return rc;
}

bool copier_wait_for_turn(struct copier *copier, size_t bytes)
{
    uint64_t now_ns;

    while ((now_ns = clock_mono_ns()) < copier->due_ns && !copier->progress->must_stop) {
        uint64_t pause_ns = MIN(copier->due_ns - now_ns, (uint64_t)PAUSE_MAX_NS);

        (void)nanosleep(&(struct timespec){.tv_nsec = (long)pause_ns}, NULL);
    }
    if (copier->rate > 0)
        copier->due_ns =
            MAX(copier->due_ns, now_ns - CATCH_UP_NS) + bytes * 1000000000ULL / copier->rate;
    return !copier->progress->must_stop;
}

/* Bytes that were read, on their way to the same place of another file. */
struct step {
    struct disk_file *to;
    const uint8_t *data;
    size_t bytes;
    uint64_t offset;
    pthread_t thread;
    bool has_thread;
    int rc;
};

/* It reads whole blocks, since `from` may be read past the page cache. */
static int read_step(struct copier *copier, const struct copy_end *from, uint8_t *buffer,
                     struct backup_range *range, uint64_t left, struct step *out,
                     struct backup_failure *failure)
{
    uint64_t offset = range_end(range);
    size_t skipped = offset % DISK_ALIGN;
    size_t bytes = (size_t)MIN(left, (uint64_t)(copier->step_bytes - skipped));
    size_t got = 0;
    int rc;

    if (!copier_wait_for_turn(copier, bytes))
        return backup_fail(failure, ERR_STOPPED, "it was interrupted");
    if (copier->alarms && (*copier->alarms & copier->ending_alarms))
        return backup_fail(failure, -ENOSPC,
                           "the node has raised a disk alarm, and cannot free files that the "
                           "backup still needs; make room, or allow a higher rate");
    rc = disk_read(from->file, buffer, format_round_up((uint32_t)(skipped + bytes), DISK_ALIGN),
                   offset - skipped, &got);
    if (rc != 0)
        return complain(from, "read", rc, failure);
    if (got < skipped + bytes)
        return backup_fail(failure, ERR_CORRUPT, "'%s/%s' is cut off: it ends before offset %llu",
                           from->directory, from->name, (unsigned long long)offset + bytes);
    range->crc = format_crc(range->crc, buffer + skipped, bytes);
    range->bytes += bytes;
    *out = (struct step){.data = buffer + skipped, .bytes = bytes, .offset = offset};
    return 0;
}

static void *write_step(void *context)
{
    struct step *step = context;

    step->rc = disk_write(step->to, step->data, step->bytes, step->offset);
    if (step->rc == 0)
        disk_start_sync(step->to, step->bytes, step->offset);
    return NULL;
}

/* A thread costs little beside the megabytes of a step. */
static void begin_write(struct step *step, struct disk_file *to, bool in_background)
{
    step->to = to;
    step->has_thread =
        in_background && thread_start(&step->thread, "backup-write", write_step, step) == 0;
    if (!step->has_thread)
        (void)write_step(step);
}

/* Returns `rc`, or else how the write has ended. */
static int end_write(struct copier *copier, struct step *step, const struct copy_end *to, int rc,
                     struct backup_failure *failure)
{
    if (step->has_thread)
        pthread_join(step->thread, NULL);
    if (step->rc == 0) {
        copier->progress->written_bytes += step->bytes;
        copier->progress->done_bytes += step->bytes;
    } else if (rc == 0) {
        rc = complain(to, "write", step->rc, failure);
    }
    *step = (struct step){0};
    return rc;
}

int copy_more(struct copier *copier, const struct copy_end *from, const struct copy_end *to,
              struct backup_range *range, uint64_t bytes, struct backup_failure *failure)
{
    uint64_t whole = range->bytes + bytes;
    struct step written = {0};
    int rc = 0;

    for (size_t i = 0; range->bytes < whole && rc == 0; i++) {
        struct step next = {0};

        rc = read_step(copier, from, copier->buffers[i % 2], range, whole - range->bytes, &next,
                       failure);
        rc = end_write(copier, &written, to, rc, failure);
        if (rc != 0 || !to)
            continue;
        written = next;
        begin_write(&written, to->file, copier->rate == 0 && range->bytes < whole);
        if (!written.has_thread)
            rc = end_write(copier, &written, to, rc, failure);
    }
    return rc;
}

/* Scheduled backups read this way all day, beside the log's syncs. So the steps are small at any rate. */
int copy_to_memory(struct copier *copier, const struct copy_end *from, struct backup_range *range,
                   uint8_t *data, struct backup_failure *failure)
{
    struct backup_range done = {.offset = range->offset, .crc = RANGE_CRC_SEED};
    int rc = 0;

    while (done.bytes < range->bytes && rc == 0) {
        struct step step = {0};

        rc =
            read_step(copier, from, copier->buffers[0], &done,
                      MIN(range->bytes - done.bytes, (uint64_t)LIMITED_STEP_BYTES), &step, failure);
        if (step.data)
            memcpy(data + (step.offset - range->offset), step.data, step.bytes);
    }
    range->crc = done.crc;
    return rc;
}

int copy_checked(struct copier *copier, const struct copy_end *from, const struct copy_end *to,
                 const struct backup_ranges *ranges, struct backup_failure *failure)
{
    int rc = 0;

    for (size_t i = 0; i < ranges->count && rc == 0; i++) {
        const struct backup_range *wanted = &ranges->all[i];
        struct backup_range found = {.offset = wanted->offset, .crc = RANGE_CRC_SEED};

        rc = copy_more(copier, from, to, &found, wanted->bytes, failure);
        if (rc == 0 && found.crc != wanted->crc)
            rc = backup_fail(failure, ERR_CORRUPT,
                             "'%s/%s' is damaged between the offsets %llu and %llu",
                             from->directory, from->name, (unsigned long long)wanted->offset,
                             (unsigned long long)range_end(wanted));
    }
    return rc;
}
