/* SPDX-License-Identifier: Apache-2.0 */
/* The content is synced before the rename, because a file system may store the new name first. */
#include "base/file_replace.h"

#include "base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static int read_all(int fd, struct str *out)
{
    struct stat file;
    size_t len = 0;
    ssize_t n = 1;
    char *bytes;

    if (fstat(fd, &file) != 0)
        return -errno;
    bytes = mem_alloc((size_t)file.st_size + 1);
    while (len < (size_t)file.st_size && n != 0) {
        n = read(fd, bytes + len, (size_t)file.st_size - len);
        if (n < 0 && errno != EINTR) {
            int rc = -errno;

            mem_free(bytes);
            return rc;
        }
        if (n > 0)
            len += (size_t)n;
    }
    *out = str_of(bytes, len);
    return 0;
}

int file_read(const char *path, struct str *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rc;

    if (fd < 0)
        return -errno;
    rc = read_all(fd, out);
    close(fd);
    return rc;
}

static int write_all(int fd, struct str content)
{
    size_t written = 0;

    while (written < content.len) {
        ssize_t n = write(fd, content.data + written, content.len - written);
        if (n < 0 && errno != EINTR)
            return -errno;
        if (n > 0)
            written += (size_t)n;
    }
    return 0;
}

int file_replace(const char *path, struct str content, mode_t mode)
{
    char temporary[PATH_MAX];
    int fd;
    int rc;

    if (snprintf(temporary, sizeof temporary, "%s.new", path) >= PATH_MAX)
        return -ENAMETOOLONG;
    /* Root's tools write into directories of the node's user, who may have put a link there. */
    fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode);
    if (fd < 0)
        return -errno;
    rc = write_all(fd, content);
    if (rc == 0 && fsync(fd) != 0)
        rc = -errno;
    close(fd);
    if (rc == 0 && rename(temporary, path) != 0)
        rc = -errno;
    if (rc != 0) {
        (void)unlink(temporary);
        return rc;
    }
    return file_sync_parent(path);
}

int file_append(const char *path, struct str content)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW);
    int rc;

    if (fd < 0)
        return -errno;
    rc = write_all(fd, content);
    if (rc == 0 && fdatasync(fd) != 0)
        rc = -errno;
    close(fd);
    return rc;
}

static int overwrite(int fd, struct str content)
{
    struct stat file;

    if (fstat(fd, &file) != 0)
        return -errno;
    if (S_ISREG(file.st_mode)) {
        if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)content.len) != 0 &&
            (errno == ENOSPC || errno == EDQUOT))
            return -errno;
        if (ftruncate(fd, (off_t)content.len) != 0)
            return -errno;
    }
    return write_all(fd, content);
}

int file_overwrite(const char *path, struct str content)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    int rc;

    if (fd < 0)
        return -errno;
    rc = overwrite(fd, content);
    if (close(fd) != 0 && rc == 0)
        rc = -errno;
    return rc;
}

int file_sync_parent(const char *path)
{
    char copy[PATH_MAX]; /* dirname changes its argument. */
    int fd;
    int rc;

    if (snprintf(copy, sizeof copy, "%s", path) >= PATH_MAX)
        return -ENAMETOOLONG;
    fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    rc = fsync(fd) == 0 ? 0 : -errno;
    close(fd);
    return rc;
}
