/* SPDX-License-Identifier: Apache-2.0 */
/* Disk: one flat directory of files, behind calls that tests can make fail, tear and forget. */
#ifndef TOKKI_STORAGE_DISK_H
#define TOKKI_STORAGE_DISK_H

#include "base/attr.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* What is on a disk after a crash, whoever implements this:
 *
 *   write      nothing is durable until disk_sync of the file has returned 0: each 512-byte sector
 *              of a write may be there or not, independently; a sector is never half of each
 *   sync       what was written to the file before is durable
 *   create, rename, unlink
 *              durable after disk_sync_dir; before it each may have happened or not, in any order
 *
 * Reading sees what was written, durable or not. All calls block; errors are -errno. A file is used
 * by one thread at a time, a disk by any.
 *
 * After disk_wait_out_shortages, a call that fails for want of a descriptor or of memory is repeated until it has another
 * result. Writes and syncs are never repeated, and neither are the calls that only a start makes: list and lock. */
struct disk;

struct disk_file {
    struct disk *disk;
};

enum disk_open_flag {
    DISK_CREATE = 1 << 0, /* make it when it is not there */
    /* Past the page cache where the file system allows; then buffers, lengths and
     * offsets of reads and writes are multiples of DISK_ALIGN. Where it does not allow
     * it, plain, without an error. */
    DISK_DIRECT = 1 << 1,
    DISK_READ_ONLY = 1 << 2, /* it may lie on a medium that cannot be written */
    DISK_PRIVATE = 1 << 3,   /* only its owner may read a new file, and no link is followed */
};

/* Buffers and extents of DISK_DIRECT files. 4096 is the largest block in common use. */
#define DISK_ALIGN 4096U
/* What a drive writes whole or not at all. */
#define DISK_SECTOR 512U
/* Longest file name, with its NUL. */
#define DISK_NAME_MAX 64U

/* The most reads of one disk_read_many. A sync may have to wait behind all of them. */
#define DISK_EXTENTS_MAX 64U

/* Some bytes of a file that are to be read. They need not be aligned, but `data` must lie in its DISK_ALIGN block of memory as
 * `offset` does in its block of the file. The rest of the first and the last block of memory may be overwritten. */
struct disk_extent {
    uint8_t *data;
    uint64_t offset;
    size_t bytes;
    bool is_read; /* The caller clears this, and the disk sets it when all bytes are there. */
};

struct disk_ops {
    int (*open)(struct disk *disk, const char *name, unsigned flags, struct disk_file **out);
    /* Closes the file; what was not synced may be lost. */
    void (*close)(struct disk_file *file);
    int (*read)(struct disk_file *file, void *data, size_t n, uint64_t offset, size_t *got);
    /* NULL: does nothing. */
    void (*read_many)(struct disk_file *file, struct disk_extent *extents, size_t count);
    int (*write)(struct disk_file *file, const void *data, size_t n, uint64_t offset);
    /* Returns how many bytes it has written, which may be any number. NULL: it writes none. */
    size_t (*write_parts)(struct disk_file *file, const struct iovec *parts, size_t count,
                          uint64_t offset);
    int (*sync)(struct disk_file *file);
    void (*start_sync)(struct disk_file *file, size_t n, uint64_t offset); /* NULL: does nothing */
    int (*size)(struct disk_file *file, uint64_t *bytes);
    int (*reserve)(struct disk_file *file, uint64_t bytes);
    int (*truncate)(struct disk_file *file, uint64_t bytes);
    int (*rename)(struct disk *disk, const char *from, const char *to);
    int (*unlink)(struct disk *disk, const char *name);
    int (*sync_dir)(struct disk *disk);
    /* Sync all files and the directory at once, also closed ones. NULL: this disk cannot. */
    int (*sync_all)(struct disk *disk);
    int (*list)(struct disk *disk, void (*each)(void *context, const char *name), void *context);
    int (*lock)(struct disk *disk, const char *name);
    void (*free)(struct disk *disk);
};

/* Implementations embed it first, and zero all but `ops`. Owner: who opened it. Freed by: disk_free. */
struct disk {
    const struct disk_ops *ops;
    _Atomic uint64_t waits_until_ms; /* Until then a shortage is waited out. */
    _Atomic int shortage; /* This is the last error of err_is_shortage that a caller got, or 0. */
};

/* A node that stops waits so long for a shortage to pass. */
#define DISK_LAST_WAIT_MS 5000U

/* From now on calls wait while the system is short of descriptors or memory, so no shard may make them. */
void disk_wait_out_shortages(struct disk *disk);
/* The node stops: after DISK_LAST_WAIT_MS all calls return such errors again, also those that are waiting. */
void disk_limit_waiting(struct disk *disk);
/* A call has failed with `rc`. Returns true after a pause if it is to be repeated. `*tries` begins at 0. */
COLD bool disk_shall_retry(struct disk *disk, int rc, uint32_t *tries);

/* Evaluates `call` until its result is not a shortage that `disk` waits out. */
#define DISK_RETRYING(disk, call)                                                                  \
    __extension__({                                                                                \
        uint32_t tries_ = 0;                                                                       \
        int rc_;                                                                                   \
        while (UNLIKELY((rc_ = (call)) != 0) && disk_shall_retry(disk, rc_, &tries_))              \
            continue;                                                                              \
        rc_;                                                                                       \
    })

/* May this extent be read or written on a DISK_DIRECT file? */
static inline bool disk_is_aligned(const void *data, size_t n, uint64_t offset)
{
    return ((uintptr_t)data | n | offset) % DISK_ALIGN == 0;
}

/* The directory `path` of the machine, which exists. Errors: -errno. */
MUST_CHECK int disk_open_directory(const char *path, struct disk **out);
/* The same for files that need not survive. If somebody removes the directory, the next new file makes it again. */
MUST_CHECK int disk_open_scratch_directory(const char *path, struct disk **out);

/* Release the lock and everything else; all files are closed. NULL is fine. */
static inline void disk_free(struct disk *disk)
{
    if (disk)
        disk->ops->free(disk);
}

/* -ENOENT: no such file. Owner of `*out`: the caller. Freed by: disk_close. */
MUST_CHECK static inline int disk_open(struct disk *disk, const char *name, unsigned flags,
                                       struct disk_file **out)
{
    return DISK_RETRYING(disk, disk->ops->open(disk, name, flags, out));
}

/* NULL is fine. */
static inline void disk_close(struct disk_file *file)
{
    if (file)
        file->disk->ops->close(file);
}

/* Up to `n` bytes; `*got` is less only at the end of the file. */
MUST_CHECK static inline int disk_read(struct disk_file *file, void *data, size_t n,
                                       uint64_t offset, size_t *got)
{
    return DISK_RETRYING(file->disk, file->disk->ops->read(file, data, n, offset, got));
}

/* Tries to read the extents of a DISK_DIRECT file in parallel, and with as few sectors as the drive allows. The caller uses
 * disk_read for each one that is left, and learns of errors there. */
static inline void disk_read_many(struct disk_file *file, struct disk_extent *extents, size_t count)
{
    if (file->disk->ops->read_many)
        file->disk->ops->read_many(file, extents, count);
}

/* All of it, or an error, after which nothing is known about that extent. */
MUST_CHECK static inline int disk_write(struct disk_file *file, const void *data, size_t n,
                                        uint64_t offset)
{
    return file->disk->ops->write(file, data, n, offset);
}

/* This is disk_write for parts that follow each other in a file that is not DISK_DIRECT. What the disk does not take in
 * one call is written part by part, and errors show there. */
MUST_CHECK static inline int disk_write_parts(struct disk_file *file, const struct iovec *parts,
                                              size_t count, uint64_t offset)
{
    const struct disk_ops *ops = file->disk->ops;
    size_t written = ops->write_parts ? ops->write_parts(file, parts, count, offset) : 0;
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++) {
        size_t done = MIN(written, parts[i].iov_len);

        if (done < parts[i].iov_len)
            rc = disk_write(file, (const char *)parts[i].iov_base + done, parts[i].iov_len - done,
                            offset + done);
        written -= done;
        offset += parts[i].iov_len;
    }
    return rc;
}

/* An error means that what was written may be lost and must not be tried again (fdatasync). */
MUST_CHECK static inline int disk_sync(struct disk_file *file)
{
    return file->disk->ops->sync(file);
}

/* What was written of this extent may go to the disk already; a sync will tell. Worth it for a
 * large write through the page cache in pieces: copying and the disk go on together. */
static inline void disk_start_sync(struct disk_file *file, size_t n, uint64_t offset)
{
    if (file->disk->ops->start_sync)
        file->disk->ops->start_sync(file, n, offset);
}

MUST_CHECK static inline int disk_size(struct disk_file *file, uint64_t *bytes)
{
    return DISK_RETRYING(file->disk, file->disk->ops->size(file, bytes));
}

/* Make the file at least that long, with room on the disk behind it: a later write of this extent
 * does not run out of space (fallocate; writes zeros where that is unknown). New bytes read as
 * 0. */
MUST_CHECK static inline int disk_reserve(struct disk_file *file, uint64_t bytes)
{
    return DISK_RETRYING(file->disk, file->disk->ops->reserve(file, bytes));
}

MUST_CHECK static inline int disk_truncate(struct disk_file *file, uint64_t bytes)
{
    return DISK_RETRYING(file->disk, file->disk->ops->truncate(file, bytes));
}

/* Replaces `to` when it is there. */
MUST_CHECK static inline int disk_rename(struct disk *disk, const char *from, const char *to)
{
    return DISK_RETRYING(disk, disk->ops->rename(disk, from, to));
}

MUST_CHECK static inline int disk_unlink(struct disk *disk, const char *name)
{
    return DISK_RETRYING(disk, disk->ops->unlink(disk, name));
}

MUST_CHECK static inline int disk_sync_dir(struct disk *disk)
{
    return disk->ops->sync_dir(disk);
}

/* Call `each` with the name of every regular file, in no order; no call on the disk from within.
 * Names too long for DISK_NAME_MAX are not ours and left out. */
MUST_CHECK static inline int disk_list(struct disk *disk,
                                       void (*each)(void *context, const char *name), void *context)
{
    return disk->ops->list(disk, each, context);
}

/* Take the exclusive lock of this name (made when missing) for the life of the disk. ERR_IN_USE:
 * another process has it, or another disk of this one. */
MUST_CHECK static inline int disk_lock(struct disk *disk, const char *name)
{
    return disk->ops->lock(disk, name);
}

#endif
