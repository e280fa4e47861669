/* SPDX-License-Identifier: Apache-2.0 */
/* Without a sync, a failed write-back would go unnoticed. So each record has a checksum. */
#include "links/client/spool_file.h"

#include "base/descriptors.h"
#include "base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

/* Read records are given back to the file system in steps of this size. */
#define HOLE_BYTES (1ULL << 20)

struct record_header {
    uint64_t len;
    uint64_t checksum;
};

void spool_file_init(struct spool_file *file, const char *directory, _Atomic uint64_t *total_bytes)
{
    *file = (struct spool_file){.directory = directory, .fd = -1};
    file->total_bytes = total_bytes;
}

void spool_file_close(struct spool_file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    *file->total_bytes -= file->tail - file->freed;
    spool_file_init(file, file->directory, file->total_bytes);
}

/* Returns a descriptor or -errno. Network file systems do not know O_TMPFILE. */
static int open_unnamed(const char *directory)
{
    int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    char path[PATH_MAX];

    if (fd == -1 && errno == EOPNOTSUPP) {
        snprintf(path, sizeof path, "%s/.spool-XXXXXX", directory);
        fd = mkostemp(path, O_CLOEXEC);
        if (fd != -1)
            unlink(path);
    }
    return fd == -1 ? -errno : descriptor_assign(fd, DESCRIPTOR_CLIENT);
}

int spool_file_push(struct spool_file *file, struct str record, uint64_t reserve_bytes)
{
    struct record_header header = {record.len, str_hash(record, file->tail)};
    const struct iovec parts[] = {{&header, sizeof header},
                                  {(void *)(uintptr_t)record.data, record.len}};
    size_t bytes = sizeof header + record.len;
    struct statvfs volume;
    uint64_t free_bytes;
    ssize_t written;

    if (statvfs(file->directory, &volume) == -1)
        return -errno;
    free_bytes = (uint64_t)volume.f_bavail * volume.f_frsize;
    if (free_bytes - MIN(reserve_bytes, free_bytes) < *file->total_bytes + 2 * bytes)
        return -ENOSPC;
    if (file->fd < 0)
        file->fd = open_unnamed(file->directory);
    if (file->fd < 0)
        return file->fd;
    written = pwritev(file->fd, parts, ARRAY_LEN(parts), (off_t)file->tail);
    if (written != (ssize_t)bytes)
        return written == -1 ? -errno : -ENOSPC;
    file->tail += bytes;
    *file->total_bytes += bytes;
    return 0;
}

static int read_exactly(const struct spool_file *file, void *data, size_t len, uint64_t offset)
{
    ssize_t got = pread(file->fd, data, len, (off_t)offset);

    if (got == -1)
        return -errno;
    return got == (ssize_t)len ? 0 : -EIO;
}

static void free_read_records(struct spool_file *file)
{
    uint64_t bytes = (file->head - file->freed) / HOLE_BYTES * HOLE_BYTES;

    if (file->head == file->tail) {
        spool_file_close(file);
    } else if (bytes > 0 && fallocate(file->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                      (off_t)file->freed, (off_t)bytes) == 0) {
        file->freed += bytes;
        *file->total_bytes -= bytes;
    }
}

int spool_file_pop(struct spool_file *file, struct str *out)
{
    uint64_t offset = file->head + sizeof(struct record_header);
    struct record_header header = {0};
    int rc = read_exactly(file, &header, sizeof header, file->head);
    char *data;

    if (rc != 0)
        return rc;
    if (header.len == 0 || header.len > file->tail - offset)
        return -EIO;
    data = mem_alloc(header.len);
    rc = read_exactly(file, data, header.len, offset);
    if (rc == 0 && str_hash(str_of(data, header.len), file->head) != header.checksum)
        rc = -EIO;
    if (rc != 0) {
        mem_free(data);
        return rc;
    }
    *out = str_of(data, header.len);
    file->head = offset + header.len;
    free_read_records(file);
    return 0;
}
