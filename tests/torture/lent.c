/* SPDX-License-Identifier: Apache-2.0 */
/* A disk lent to a log: the log frees what it was given, the history goes on with the disk behind it; and
 * it can be as if the process were killed at some call, with what was written before in the page cache. */
#include "shared.h"

#include "base/mem.h"

#include <errno.h>

struct lent_disk {
    struct disk disk;
    struct disk *inner;
    struct life_span *span;
};

struct lent_file {
    struct disk_file file;
    struct disk_file *inner;
};

static struct lent_disk *lent(struct disk *disk)
{
    return CONTAINER_OF(disk, struct lent_disk, disk);
}

static struct disk_file *inner(struct disk_file *file)
{
    return CONTAINER_OF(file, struct lent_file, file)->inner;
}

/* Does the process live to make this call? */
static bool is_alive(struct disk *disk)
{
    struct life_span *span = lent(disk)->span;

    if (span->calls_left > 0 && --span->calls_left == 0)
        span->is_over = true;
    return !span->is_over;
}

/* Returns the error of a call that meets the shortage, or 0. */
static int refusal(struct disk *disk, bool needs_descriptor)
{
    struct shortage *shortage = &lent(disk)->span->shortage;
    bool is_of_descriptors = shortage->error == -EMFILE || shortage->error == -ENFILE;

    if (shortage->refusals == 0 || (is_of_descriptors && !needs_descriptor))
        return 0;
    if (shortage->spared > 0) {
        shortage->spared--;
        return 0;
    }
    shortage->refusals--;
    shortage->has_struck = true;
    return shortage->error;
}

/* Returns the error of a call that changes the disk and is neither a write nor a sync, or 0. */
static int refusal_of_change(struct disk *disk, bool needs_descriptor)
{
    return is_alive(disk) ? refusal(disk, needs_descriptor) : -EIO;
}

/* ---- files ---- */

static int lent_open(struct disk *disk, const char *name, unsigned flags, struct disk_file **out)
{
    struct lent_file *file;
    struct disk_file *opened;
    int rc = refusal_of_change(disk, true);

    *out = NULL;
    if (rc == 0)
        rc = disk_open(lent(disk)->inner, name, flags, &opened);
    if (rc != 0)
        return rc;
    file = mem_alloc(sizeof *file);
    file->file.disk = disk;
    file->inner = opened;
    *out = &file->file;
    return 0;
}

static void lent_close(struct disk_file *file)
{
    disk_close(inner(file));
    mem_free(CONTAINER_OF(file, struct lent_file, file));
}

static int lent_read(struct disk_file *file, void *data, size_t n, uint64_t offset, size_t *got)
{
    int rc = refusal(file->disk, false);

    *got = 0;
    return rc == 0 ? disk_read(inner(file), data, n, offset, got) : rc;
}

static int lent_write(struct disk_file *file, const void *data, size_t n, uint64_t offset)
{
    return is_alive(file->disk) ? disk_write(inner(file), data, n, offset) : -EIO;
}

static int lent_sync(struct disk_file *file)
{
    return is_alive(file->disk) ? disk_sync(inner(file)) : -EIO;
}

static int lent_size(struct disk_file *file, uint64_t *bytes)
{
    int rc = refusal(file->disk, false);

    return rc == 0 ? disk_size(inner(file), bytes) : rc;
}

static int lent_reserve(struct disk_file *file, uint64_t bytes)
{
    int rc = refusal_of_change(file->disk, false);

    return rc == 0 ? disk_reserve(inner(file), bytes) : rc;
}

static int lent_truncate(struct disk_file *file, uint64_t bytes)
{
    int rc = refusal_of_change(file->disk, false);

    return rc == 0 ? disk_truncate(inner(file), bytes) : rc;
}

/* ---- the directory ---- */

static int lent_rename(struct disk *disk, const char *from, const char *to)
{
    int rc = refusal_of_change(disk, false);

    return rc == 0 ? disk_rename(lent(disk)->inner, from, to) : rc;
}

static int lent_unlink(struct disk *disk, const char *name)
{
    int rc = refusal_of_change(disk, false);

    return rc == 0 ? disk_unlink(lent(disk)->inner, name) : rc;
}

static int lent_sync_dir(struct disk *disk)
{
    return is_alive(disk) ? disk_sync_dir(lent(disk)->inner) : -EIO;
}

static int lent_list(struct disk *disk, void (*each)(void *context, const char *name),
                     void *context)
{
    int rc = refusal(disk, true);

    return rc == 0 ? disk_list(lent(disk)->inner, each, context) : rc;
}

static int lent_lock(struct disk *disk, const char *name)
{
    int rc = refusal(disk, true);

    return rc == 0 ? disk_lock(lent(disk)->inner, name) : rc;
}

static void lent_free(struct disk *disk)
{
    mem_free(lent(disk));
}

static const struct disk_ops lent_ops = {
    .open = lent_open,
    .close = lent_close,
    .read = lent_read,
    .write = lent_write,
    .sync = lent_sync,
    .size = lent_size,
    .reserve = lent_reserve,
    .truncate = lent_truncate,
    .rename = lent_rename,
    .unlink = lent_unlink,
    .sync_dir = lent_sync_dir,
    .list = lent_list,
    .lock = lent_lock,
    .free = lent_free,
};

struct disk *disk_lend(struct disk *disk, struct life_span *span)
{
    struct lent_disk *lent = mem_alloc_zero(sizeof *lent);

    lent->disk.ops = &lent_ops;
    lent->inner = disk;
    lent->span = span;
    return &lent->disk;
}
