/* SPDX-License-Identifier: Apache-2.0 */
/* Files that no stream needs are removed: by retention and deletion, and after a crash. */
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/stream/archive_internal.h"
#include "storage/stream/sweep.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* To unlink 400 MB at once holds up the log's syncs for 30 ms; in these steps for 4. */
#define STEP_BYTES (16U * 1024U * 1024U)
#define STEP_NS 10000000

static void complain(const char *name, int rc)
{
    if (rc != 0 && rc != -ENOENT)
        log_warn_rarely("cannot remove a stream's old file: the next start tries again",
                        "file=%s error='%s'", name, err_text(rc));
}

static void shrink(struct archive *archive, const char *name)
{
    struct disk_file *file = NULL;
    uint64_t bytes = 0;
    int rc = disk_open(archive->settings.disk, name, 0, &file);

    if (rc == 0)
        rc = disk_size(file, &bytes);
    while (rc == 0 && bytes > STEP_BYTES && !archive->is_stopping) {
        bytes -= STEP_BYTES;
        rc = disk_truncate(file, bytes);
        (void)nanosleep(&(struct timespec){.tv_nsec = STEP_NS}, NULL);
    }
    disk_close(file);
}

int archive_do_removal(struct archive *archive, struct archive_job *job)
{
    const struct archive_range *files = &CONTAINER_OF(job, struct archive_removal, job)->files;
    struct archive_file file = {.stream = files->stream, .number = files->first};
    char name[DISK_NAME_MAX];

    for (; file.number < files->end && !archive->is_stopping; file.number++) {
        archive_file_name(&file, name);
        shrink(archive, name);
        complain(name, disk_unlink(archive->settings.disk, name));
    }
    return 0;
}

/* ---- at a start ---- */

void archive_cut_file(struct archive *archive, const struct archive_file *file)
{
    uint64_t end = archive_file_offset(file, file->end);
    struct disk_file *open = NULL;
    char name[DISK_NAME_MAX];
    uint64_t bytes = 0;
    int rc;

    archive_file_name(file, name);
    rc = disk_open(archive->settings.disk, name, 0, &open);
    if (rc == 0)
        rc = disk_size(open, &bytes);
    if (rc == 0 && bytes > end)
        rc = disk_truncate(open, end);
    if (rc == 0 && bytes > end)
        rc = disk_sync(open);
    disk_close(open);
    if (rc != 0 && bytes > end)
        log_warn_rarely("cannot remove unconfirmed messages from a stream's file. Check the disk",
                        "file=%s error='%s'", name, err_text(rc));
}

struct sweep {
    const struct archive_range *kept;
    size_t count;
    struct ring strays; /* of struct archive_file */
};

static int compare_streams(const void *left, const void *right)
{
    const struct archive_range *a = left;
    const struct archive_range *b = right;

    return (a->stream > b->stream) - (a->stream < b->stream);
}

static bool parse_name(const char *name, struct archive_file *file)
{
    char again[DISK_NAME_MAX];
    char *end;

    if (!str_starts_with(str_from_c(name), STR(FILE_PREFIX)))
        return false;
    file->stream = strtoull(name + strlen(FILE_PREFIX), &end, 16);
    file->number = strtoull(end + (*end == '-'), NULL, 16);
    archive_file_name(file, again);
    return strcmp(name, again) == 0;
}

static void look_at(void *context, const char *name)
{
    struct sweep *sweep = context;
    const struct archive_range *kept = NULL;
    struct archive_file file = {0};

    if (!parse_name(name, &file))
        return;
    if (sweep->count > 0)
        kept = bsearch(&(struct archive_range){.stream = file.stream}, sweep->kept, sweep->count,
                       sizeof *kept, compare_streams);
    if (!kept || file.number < kept->first || file.number >= kept->end)
        *RING_PUSH(&sweep->strays, struct archive_file) = file;
}

static int put_aside(struct disk *disk, const char *name)
{
    char aside[DISK_NAME_MAX];

    snprintf(aside, sizeof aside, "damaged-%.48s", name);
    log_warn("this file belongs to no stream and is quarantined; delete it once you no longer need "
             "it",
             "file=%s", aside);
    return disk_rename(disk, name, aside);
}

void archive_sweep_disk(struct disk *disk, struct archive_range *kept, size_t count,
                        bool puts_aside)
{
    struct sweep sweep = {.kept = kept, .count = count};
    char name[DISK_NAME_MAX];

    if (count > 0)
        qsort(kept, count, sizeof *kept, compare_streams);
    complain(FILE_PREFIX "*", disk_list(disk, look_at, &sweep));
    for (uint32_t i = 0; i < sweep.strays.count; i++) {
        archive_file_name(RING_AT(&sweep.strays, struct archive_file, i), name);
        complain(name, puts_aside ? put_aside(disk, name) : disk_unlink(disk, name));
    }
    mem_free(sweep.strays.items);
}

void archive_sweep(struct archive *archive, struct archive_range *kept, size_t count,
                   bool puts_aside)
{
    archive_sweep_disk(archive->settings.disk, kept, count, puts_aside);
}
