/* SPDX-License-Identifier: Apache-2.0 */
/* Writes go through the page cache and are sent to the disk at once. So the next read goes on meanwhile, and no sync of
 * the node's log ever finds much in front of it. */
#include "backup/copy.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"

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
    copier->buffer = mem_alloc_aligned(DISK_ALIGN, copier->step_bytes);
}

void copier_fini(struct copier *copier)
{
    mem_free(copier->buffer);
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

/* False: it must stop. */
static bool wait_for_turn(struct copier *copier, size_t bytes)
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

/* It reads whole blocks, since `from` may be read past the page cache. */
static int copy_step(struct copier *copier, const struct copy_end *from, const struct copy_end *to,
                     struct backup_range *range, uint64_t left, struct backup_failure *failure)
{
    uint64_t offset = range_end(range);
    size_t skipped = offset % DISK_ALIGN;
    size_t bytes = (size_t)MIN(left, (uint64_t)(copier->step_bytes - skipped));
    size_t got = 0;
    int rc;

    if (!wait_for_turn(copier, bytes))
        return backup_fail(failure, ERR_STOPPED, "it was interrupted");
    if (copier->alarms && (*copier->alarms & copier->ending_alarms))
        return backup_fail(failure, -ENOSPC,
                           "the node has raised a disk alarm, and cannot free files that the "
                           "backup still needs; make room, or allow a higher rate");
    rc =
        disk_read(from->file, copier->buffer,
                  format_round_up((uint32_t)(skipped + bytes), DISK_ALIGN), offset - skipped, &got);
    if (rc != 0)
        return complain(from, "read", rc, failure);
    if (got < skipped + bytes)
        return backup_fail(failure, ERR_CORRUPT, "'%s/%s' is cut off: it ends before offset %llu",
                           from->directory, from->name, (unsigned long long)offset + bytes);
    range->crc = format_crc(range->crc, copier->buffer + skipped, bytes);
    range->bytes += bytes;
    if (!to)
        return 0;
    rc = disk_write(to->file, copier->buffer + skipped, bytes, offset);
    if (rc != 0)
        return complain(to, "write", rc, failure);
    disk_start_sync(to->file, bytes, offset);
    copier->progress->written_bytes += bytes;
    copier->progress->done_bytes += bytes;
    return 0;
}

int copy_more(struct copier *copier, const struct copy_end *from, const struct copy_end *to,
              struct backup_range *range, uint64_t bytes, struct backup_failure *failure)
{
    uint64_t whole = range->bytes + bytes;
    int rc = 0;

    while (range->bytes < whole && rc == 0)
        rc = copy_step(copier, from, to, range, whole - range->bytes, failure);
    return rc;
}

int copy_checked(struct copier *copier, const struct copy_end *from, const struct copy_end *to,
                 const struct backup_ranges *ranges, struct backup_failure *failure)
{
    int rc = 0;

    for (size_t i = 0; i < ranges->count && rc == 0; i++) {
        const struct backup_range *wanted = &ranges->all[i];
        struct backup_range found = {wanted->offset, 0, RANGE_CRC_SEED};

        rc = copy_more(copier, from, to, &found, wanted->bytes, failure);
        if (rc == 0 && found.crc != wanted->crc)
            rc = backup_fail(failure, ERR_CORRUPT,
                             "'%s/%s' is damaged between the offsets %llu and %llu",
                             from->directory, from->name, (unsigned long long)wanted->offset,
                             (unsigned long long)range_end(wanted));
    }
    return rc;
}
