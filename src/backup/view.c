/* SPDX-License-Identifier: Apache-2.0 */
/* What no range has reads as zeros, so nothing that a manifest does not vouch for is ever seen. */
#include "backup/view.h"

#include "backup/plan.h"
#include "base/mem.h"

#include <errno.h>

struct view {
    struct disk disk;
    struct disk *below;
    struct disk *streams;
    unsigned flags;
    const struct manifest *manifest;
    const struct backup_damage *damage; /* or NULL */
    struct copier *pace;                /* or NULL */
};

struct view_file {
    struct disk_file file;
    struct {
        const struct backup_piece *piece; /* NULL: the file has no head */
        struct disk_file *file;
    } sources[2]; /* by is_head */
};

static struct view_file *view_file(struct disk_file *file)
{
    return CONTAINER_OF(file, struct view_file, file);
}

static void view_close(struct disk_file *file)
{
    struct view_file *own = view_file(file);

    for (size_t i = 0; i < ARRAY_LEN(own->sources); i++)
        disk_close(own->sources[i].file);
    mem_free(own);
}

static int view_open(struct disk *disk, const char *name, unsigned flags, struct disk_file **out)
{
    const struct view *view = CONTAINER_OF(disk, struct view, disk);
    struct view_file *own;
    int rc = 0;

    *out = NULL;
    if (flags & DISK_CREATE)
        return -EROFS;
    if (!manifest_find(view->manifest, name, false))
        return -ENOENT;
    own = mem_alloc_zero(sizeof *own);
    own->file.disk = disk;
    for (size_t i = 0; i < ARRAY_LEN(own->sources) && rc == 0; i++) {
        const struct backup_piece *piece = manifest_find(view->manifest, name, i == 1);

        own->sources[i].piece = piece;
        if (piece)
            rc = disk_open(piece_is_of_stream(piece) ? view->streams : view->below, piece->file,
                           view->flags & (flags | DISK_READ_ONLY), &own->sources[i].file);
        if (view->damage && damage_is_error(rc)) {
            own->sources[i].file = NULL;
            rc = 0;
        }
    }
    if (rc == 0)
        *out = &own->file;
    else
        view_close(&own->file);
    return rc;
}

static int read_piece(const struct view *view, const struct backup_piece *piece,
                      struct disk_file *file, uint8_t *data, size_t n, uint64_t offset)
{
    int rc = 0;

    for (size_t i = 0; i < piece->ranges.count && rc == 0; i++) {
        uint64_t from = MAX(offset, piece->ranges.all[i].offset);
        uint64_t to = MIN(offset + n, range_end(&piece->ranges.all[i]));
        size_t got = 0;

        if (from >= to)
            continue;
        if (view->pace) /* whoever reads the view looks whether it must stop */
            (void)copier_wait_for_turn(view->pace, (size_t)(to - from));
        rc = disk_read(file, data + (from - offset), (size_t)(to - from), from, &got);
        if (rc == 0 && got < to - from)
            rc = -ENODATA;
    }
    return rc;
}

/* `data` has zeros. After an error each block is tried by itself. */
static int read_damaged(const struct view *view, const struct backup_piece *piece,
                        struct disk_file *file, uint8_t *data, size_t n, uint64_t offset)
{
    int rc = file ? read_piece(view, piece, file, data, n, offset) : 0;
    bool is_lacking = rc == -EIO || rc == -ENODATA;

    for (size_t at = 0, bytes; is_lacking && at < n; at += bytes) {
        bytes = MIN(n - at, (size_t)(DISK_ALIGN - (offset + at) % DISK_ALIGN));
        rc = read_piece(view, piece, file, data + at, bytes, offset + at);
        if (rc != 0 && rc != -EIO && rc != -ENODATA)
            return rc;
    }
    damage_correct(view->damage, piece, data, n, offset);
    return is_lacking ? 0 : rc;
}

static int view_size(struct disk_file *file, uint64_t *bytes)
{
    *bytes = view_file(file)->sources[0].piece->size;
    return 0;
}

static int view_read(struct disk_file *file, void *data, size_t n, uint64_t offset, size_t *got)
{
    const struct view *view = CONTAINER_OF(file->disk, struct view, disk);
    const struct view_file *own = view_file(file);
    uint64_t size = own->sources[0].piece->size;
    int rc = 0;

    *got = (size_t)MIN((uint64_t)n, size - MIN(size, offset));
    memset(data, 0, *got);
    for (size_t i = 0; i < ARRAY_LEN(own->sources) && own->sources[i].piece && rc == 0; i++)
        rc = view->damage ? read_damaged(view, own->sources[i].piece, own->sources[i].file, data,
                                         *got, offset)
                          : read_piece(view, own->sources[i].piece, own->sources[i].file, data,
                                       *got, offset);
    return rc;
}

static int view_list(struct disk *disk, void (*each)(void *context, const char *name),
                     void *context)
{
    const struct manifest *manifest = CONTAINER_OF(disk, struct view, disk)->manifest;

    for (size_t i = 0; i < manifest->count; i++)
        if (!manifest->pieces[i].is_head)
            each(context, manifest->pieces[i].name);
    return 0;
}

/* ---- changes ---- */

static int view_write(struct disk_file *file, const void *data, size_t n, uint64_t offset)
{
    (void)file;
    (void)data;
    (void)n;
    (void)offset;
    return -EROFS;
}

static int view_sync(struct disk_file *file)
{
    (void)file;
    return 0;
}

static int view_resize(struct disk_file *file, uint64_t bytes)
{
    (void)file;
    (void)bytes;
    return -EROFS;
}

static int view_rename(struct disk *disk, const char *from, const char *to)
{
    (void)disk;
    (void)from;
    (void)to;
    return -EROFS;
}

static int view_unlink(struct disk *disk, const char *name)
{
    return manifest_find(CONTAINER_OF(disk, struct view, disk)->manifest, name, false) ? -EROFS
                                                                                       : -ENOENT;
}

static int view_sync_dir(struct disk *disk)
{
    (void)disk;
    return 0;
}

/* What cannot change needs no lock. */
static int view_lock(struct disk *disk, const char *name)
{
    (void)disk;
    (void)name;
    return 0;
}

static void view_free(struct disk *disk)
{
    mem_free(CONTAINER_OF(disk, struct view, disk));
}

static const struct disk_ops view_ops = {
    .open = view_open,
    .close = view_close,
    .read = view_read,
    .write = view_write,
    .sync = view_sync,
    .size = view_size,
    .reserve = view_resize,
    .truncate = view_resize,
    .rename = view_rename,
    .unlink = view_unlink,
    .sync_dir = view_sync_dir,
    .list = view_list,
    .lock = view_lock,
    .free = view_free,
};

struct disk *view_new(struct disk *below, unsigned flags, const struct manifest *manifest)
{
    struct view *view = mem_alloc(sizeof *view);

    *view = (struct view){{.ops = &view_ops}, below, below, flags, manifest, NULL, NULL};
    return &view->disk;
}

void view_set_stream_disk(struct disk *view, struct disk *disk)
{
    CONTAINER_OF(view, struct view, disk)->streams = disk;
}

void view_limit_rate(struct disk *view, struct copier *copier)
{
    CONTAINER_OF(view, struct view, disk)->pace = copier;
}

struct disk *view_new_of_damaged(struct disk *below, const struct manifest *manifest,
                                 const struct backup_damage *damage)
{
    struct disk *disk = view_new(below, DISK_READ_ONLY, manifest);

    CONTAINER_OF(disk, struct view, disk)->damage = damage;
    return disk;
}
