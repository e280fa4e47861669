/* SPDX-License-Identifier: Apache-2.0 */
/* Objects are appended, and a dropped one leaves a hole. */
#include "backup/repository/spool.h"

#include "base/err.h"
#include "base/mem.h"
#include "storage/disk/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* So much is kept in memory, or on a disk that is short of room. */
#define LEAST_BYTES (32U << 20)
#define RESERVE_BYTES (1ULL << 30)
/* File systems limit the length of a file, even with holes. */
#define END_MAX (1ULL << 40)

struct spooled {
    uint64_t offset;
    uint64_t bytes;
    bool is_used;
};

static uint64_t room_for(uint64_t bytes)
{
    return (bytes + DISK_ALIGN - 1) / DISK_ALIGN * DISK_ALIGN;
}

int spool_init(struct spool *spool, const char *directory, struct backup_failure *failure)
{
    int fd = directory ? open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600) : -1;
    int rc;

    *spool = (struct spool){.fd = fd >= 0 ? fd : memfd_create("backup", MFD_CLOEXEC),
                            .is_on_disk = fd >= 0};
    rc = spool->fd >= 0 ? 0 : -errno;
    return rc == 0 ? 0 : backup_fail(failure, rc, "cannot make a temporary file: %s", err_text(rc));
}

void spool_fini(struct spool *spool)
{
    id_map_free_values(&spool->entries);
    if (spool->fd >= 0)
        close(spool->fd);
}

bool spool_read(struct spool *spool, uint64_t tag, void *data, size_t bytes, uint64_t offset)
{
    struct spooled *entry = id_map_find(&spool->entries, tag);

    if (!entry || offset + bytes > entry->bytes)
        return false;
    entry->is_used = true;
    return pread(spool->fd, data, bytes, (off_t)(entry->offset + offset)) == (ssize_t)bytes;
}

static bool may_grow(const struct spool *spool)
{
    struct statvfs fs;

    if (spool->end > END_MAX)
        return false;
    return spool->bytes < LEAST_BYTES ||
           (spool->is_on_disk && fstatvfs(spool->fd, &fs) == 0 &&
            (uint64_t)fs.f_bavail * fs.f_frsize > RESERVE_BYTES + spool->reserve_bytes);
}

static void empty(struct spool *spool)
{
    id_map_free_values(&spool->entries);
    (void)!ftruncate(spool->fd, 0);
    spool->bytes = spool->end = 0;
}

void spool_add(struct spool *spool, uint64_t tag, struct str object)
{
    struct spooled *entry;

    if (!may_grow(spool) || id_map_find(&spool->entries, tag))
        empty(spool);
    if (pwrite(spool->fd, object.data, object.len, (off_t)spool->end) != (ssize_t)object.len) {
        empty(spool);
        return;
    }
    entry = mem_alloc(sizeof *entry);
    *entry = (struct spooled){spool->end, object.len, true};
    id_map_add(&spool->entries, tag, entry);
    spool->end += room_for(object.len);
    spool->bytes += room_for(object.len);
}

static bool keeps_if_used(void *context, struct id_slot slot)
{
    struct spool *spool = context;
    struct spooled *entry = slot.value;

    if (entry->is_used) {
        entry->is_used = false;
        return true;
    }
    if (fallocate(spool->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)entry->offset,
                  (off_t)room_for(entry->bytes)) == 0)
        spool->bytes -= room_for(entry->bytes);
    mem_free(entry);
    return false;
}

void spool_trim(struct spool *spool)
{
    id_map_filter(&spool->entries, keeps_if_used, spool);
}
