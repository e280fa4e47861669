/* SPDX-License-Identifier: Apache-2.0 */
/* Each part gets a read-only disk whose files are the pieces of its manifest. */
#include "backup/repository/download.h"

#include "backup/owner.h"
#include "backup/repository/prune.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"

#include <errno.h>
#include <stdio.h>

#define HOLD_RENEWAL_MS 60000U
#define RELEASE_MS 1000U
#define HEAD_SUFFIX ".head"

static_assert(HOLD_RENEWAL_MS < HOLD_LIFE_S * 1000 / 10, "a hold outlasts slow reads");

/* ---- the hold ---- */

static int write_hold(struct download *download, struct backup_failure *failure)
{
    struct object_store *store = download->repository->store;
    char name[OBJECT_NAME_MAX];

    download->held_ms = clock_mono_ms();
    return store->put(store, object_name(OBJECT_HOLD, download->hold, name), STR(""), NULL,
                      failure);
}

/* The owner drops a backup from the index and then looks for holds. We do the opposite, so one of us sees the other.
 * A store that is full or read-only must still be restored from, and nobody prunes without a good index. */
static int take_hold(struct download *download, uint64_t number, struct backup_failure *failure)
{
    struct backup_index index = {0};
    int rc;

    download->hold = (struct object_id){number, backup_random_id()};
    if (write_hold(download, failure) == -EACCES)
        download->hold.tag = 0;
    rc = index_read(download->repository, &index, failure);
    if (rc == 0 && !index_find(&index, number))
        rc = backup_fail(failure, ERR_AGAIN, "the backup has just been removed; try again");
    index_fini(&index);
    return damage_is_error(rc) ? 0 : rc;
}

/* A reader that was interrupted tries this too, but briefly, since a hold also ends by itself. */
static void release_hold(struct download *download)
{
    struct repository *repository = download->repository;
    const struct patience usual = repository->patience;
    uint64_t until_ms = clock_mono_ms() + RELEASE_MS;
    struct backup_failure ignored;
    char name[OBJECT_NAME_MAX];

    if (download->is_unreachable || !patience_lasts(&usual))
        repository->patience = patience_until(&until_ms);
    (void)repository->store->remove(repository->store,
                                    object_name(OBJECT_HOLD, download->hold, name), &ignored);
    repository->patience = usual;
}

/* ---- reading ---- */

struct part_disk {
    struct disk disk;
    struct download *download;
    const struct manifest *manifest;
};

struct piece_file {
    struct disk_file file;
    const struct backup_piece *piece;
};

/* `offset` is within the range. Damage is -EIO, as on a disk. */
static int read_object(struct download *download, const struct backup_range *range, uint8_t *data,
                       size_t bytes, uint64_t offset)
{
    struct backup_failure failure;
    bool goes_on = patience_lasts(&download->repository->patience);
    struct str object = {0};
    int rc;

    if (download->is_unreachable)
        return -ECOMM;
    if (download->hold.tag != 0 && clock_mono_ms() - download->held_ms > HOLD_RENEWAL_MS)
        (void)write_hold(download, &failure);
    if (goes_on && spool_read(download->spool, range->object.tag, data, bytes, offset))
        return 0;
    if (download->rc != 0 && range->object.tag == download->damaged_tag)
        return -EIO;
    rc = goes_on ? repository_get_range(download->repository, range, &object, &failure)
                 : ERR_STOPPED;
    if (rc != 0) {
        download->rc = rc;
        download->failure = goes_on ? failure : (struct backup_failure){"it was interrupted"};
        download->damaged_tag = range->object.tag;
        download->is_unreachable = !damage_is_error(rc);
        return download->is_unreachable ? -ECOMM : -EIO;
    }
    memcpy(data, object.data + offset, bytes);
    spool_add(download->spool, range->object.tag, object);
    str_free(object);
    return 0;
}

static int read_piece(struct disk_file *file, void *data, size_t n, uint64_t offset, size_t *got)
{
    struct download *download = CONTAINER_OF(file->disk, struct part_disk, disk)->download;
    const struct backup_ranges *ranges =
        &CONTAINER_OF(file, struct piece_file, file)->piece->ranges;
    int rc = 0;

    *got = n;
    memset(data, 0, n);
    pthread_mutex_lock(&download->mutex);
    for (size_t i = 0; i < ranges->count && rc == 0; i++) {
        const struct backup_range *range = &ranges->all[i];
        uint64_t from = MAX(offset, range->offset);
        uint64_t to = MIN(offset + n, range_end(range));

        if (from < to)
            rc = read_object(download, range, (uint8_t *)data + (from - offset),
                             (size_t)(to - from), from - range->offset);
    }
    pthread_mutex_unlock(&download->mutex);
    return rc;
}

static int open_piece(struct disk *disk, const char *name, unsigned flags, struct disk_file **out)
{
    const char *suffix = strstr(name, HEAD_SUFFIX);
    const struct backup_piece *piece;
    struct piece_file *own;
    char stem[DISK_NAME_MAX];

    (void)flags;
    (void)snprintf(stem, sizeof stem, "%.*s",
                   (int)(suffix ? (size_t)(suffix - name) : strlen(name)), name);
    piece =
        manifest_find(CONTAINER_OF(disk, struct part_disk, disk)->manifest, stem, suffix != NULL);
    *out = NULL;
    if (!piece)
        return -ENOENT;
    own = mem_alloc(sizeof *own);
    *own = (struct piece_file){{disk}, piece};
    *out = &own->file;
    return 0;
}

static void close_piece(struct disk_file *file)
{
    mem_free(CONTAINER_OF(file, struct piece_file, file));
}

static void free_disk(struct disk *disk)
{
    mem_free(CONTAINER_OF(disk, struct part_disk, disk));
}

/* Views and copiers make no other calls on the disk of a finished backup. */
static const struct disk_ops part_ops = {
    .open = open_piece, .close = close_piece, .read = read_piece, .free = free_disk};

/* ---- parts ---- */

static int add_part(struct download *download, struct object_id id, struct backup_failure *failure)
{
    struct backup *backup = &download->backup;
    struct backup_directory *directory = &backup->directories[backup->count];
    struct manifest *manifest = mem_alloc(sizeof *manifest);
    struct part_disk *disk;
    int rc = repository_get_manifest(download->repository, id, manifest, failure);

    if (rc != 0) {
        mem_free(manifest);
        return rc == -ENOENT ? ERR_CORRUPT : rc;
    }
    for (size_t i = 0; i < manifest->count; i++)
        if (manifest->pieces[i].is_head)
            directory_name_file(&manifest->pieces[i], id.backup);
    disk = mem_alloc(sizeof *disk);
    *disk = (struct part_disk){{.ops = &part_ops}, download, manifest};
    *directory = (struct backup_directory){
        .path = (char *)(uintptr_t)str_dup(str_from_c(download->repository->place)).data,
        .lock_fd = -1,
        .disk = &disk->disk,
        .manifests = manifest,
        .count = 1,
        .is_unreachable = &download->is_unreachable};
    backup->parts[backup->count++] = (struct backup_part){directory, manifest};
    backup->directory_count++;
    backup->is_of_cluster |= manifest_text(manifest, "set")[0] != '\0';
    return 0;
}

int download_open(struct download *download, const struct kept_backup *kept, bool takes_rest,
                  struct backup_failure *failure)
{
    struct backup *backup = &download->backup;
    const char *node;
    json_t *tag;
    int rc;

    pthread_mutex_init(&download->mutex, NULL);
    backup->directories = mem_alloc(json_object_size(kept->parts) * sizeof *backup->directories);
    backup->parts = mem_alloc(json_object_size(kept->parts) * sizeof *backup->parts);
    rc = take_hold(download, kept->number, failure);
    if (rc != 0)
        return rc;
    json_object_foreach(kept->parts, node, tag)
    {
        rc = add_part(download, kept_manifest(kept, tag), failure);
        if (rc != 0 && (!takes_rest || !damage_is_error(rc)))
            return rc;
        if (rc != 0)
            lines_add(&backup->lacks, "the part of node %s is lost: %s", node, failure->text);
    }
    if (backup->count > 0 && backup->lacks.count > 0)
        backup_name_lacking_queues(backup);
    return backup->count > 0 ? 0 : rc;
}

void download_close(struct download *download)
{
    backup_close(&download->backup);
    if (download->hold.tag != 0)
        release_hold(download);
    pthread_mutex_destroy(&download->mutex);
}
