/* SPDX-License-Identifier: Apache-2.0 */
/* One descriptor, and what its name points to. */
#include "base/logger/file.h"

#include "base/descriptors.h"
#include "base/logger/date.h"
#include "base/shortage.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

/* Logs name users and their queues, so other local users may not read them. */
#define FILE_MODE 0640

/* How long a reader of a pipe or terminal may rest before lines are lost. */
#define PATIENCE_MS 1000

/* ---- opening ---- */

static int make_parents(const char *path)
{
    char parent[PATH_MAX];

    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
        if (mkdir(parent, 0750) == -1 && errno != EEXIST)
            return -errno;
    }
    return 0;
}

static int open_path(struct log_file *file)
{
    struct stat now;
    int fd = open(file->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, FILE_MODE);

    if (fd == -1 || fstat(fd, &now) == -1) {
        int rc = -errno;
        if (fd != -1)
            close(fd);
        return rc;
    }
    file->fd = fd;
    file->is_regular = S_ISREG(now.st_mode);
    file->is_torn = false;
    file->is_stuck = false;
    file->device = now.st_dev;
    file->inode = now.st_ino;
    file->size = (uint64_t)now.st_size;
    return 0;
}

static int open_with_parents(struct log_file *file)
{
    int rc = open_path(file);

    if (rc == -ENOENT) {
        rc = make_parents(file->path);
        if (rc == 0)
            rc = open_path(file);
    }
    return rc;
}

static void choose_due(struct log_file *file)
{
    file->begun = time(NULL);
    file->due = log_date_next(file->rotation.date, file->begun);
}

/* After the clock was set back by more than an hour, the date that was chosen is too far away. */
static bool is_due(const struct log_file *file)
{
    time_t now = time(NULL);

    return now >= file->due || now < file->begun - 3600;
}

int log_file_open(struct log_file *file, const char *path, const struct log_rotation *rotation)
{
    int rc;

    *file = (struct log_file){.path = path, .rotation = *rotation, .fd = -1};
    choose_due(file);
    rc = open_with_parents(file);
    /* On a full disk the first write that finds room creates the file. */
    return rc == -ENOSPC || rc == -EDQUOT ? 0 : rc;
}

void log_file_attach(struct log_file *file, int fd)
{
    *file = (struct log_file){.fd = fd};
}

void log_file_close(struct log_file *file)
{
    if (file->fd != -1 && file->path)
        close(file->fd);
    file->fd = -1;
}

/* Somebody may have moved or removed it (logrotate): then a new one begins. */
static int follow_path(struct log_file *file)
{
    struct stat now;
    int old;
    int rc;

    if (!file->path)
        return 0;
    if (file->fd != -1 && stat(file->path, &now) == 0 && now.st_dev == file->device &&
        now.st_ino == file->inode) {
        if (file->is_regular)
            file->size = (uint64_t)now.st_size; /* truncated, perhaps */
        return 0;
    }
    old = file->fd;
    rc = open_with_parents(file);
    if (old != -1 && err_is_shortage(rc))
        return 0; /* Lines go to the old file until a descriptor is free. */
    if (old != -1)
        close(old);
    if (rc != 0) {
        file->fd = -1;
        file->size =
            0; /* without a new file there is nothing to rotate, and the archives must stay */
    }
    return rc;
}

/* ---- rotation ---- */

static void name_archive(const struct log_file *file, uint32_t number, bool is_compressed,
                         char name[PATH_MAX])
{
    snprintf(name, PATH_MAX, "%s.%u%s", file->path, number, is_compressed ? ".gz" : "");
}

static bool remove_archive(const struct log_file *file, uint32_t number)
{
    char plain[PATH_MAX];
    char compressed[PATH_MAX];
    bool had_plain;

    name_archive(file, number, false, plain);
    name_archive(file, number, true, compressed);
    had_plain = unlink(plain) == 0;
    return unlink(compressed) == 0 || had_plain;
}

static void move_archive(const struct log_file *file, uint32_t number, bool is_compressed)
{
    char from[PATH_MAX];
    char to[PATH_MAX];

    name_archive(file, number, is_compressed, from);
    name_archive(file, number + 1, is_compressed, to);
    (void)rename(from, to); /* it need not be there */
}

static int copy_compressed(int from, const char *path)
{
    char buffer[65536];
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, FILE_MODE);
    /* Entries wait meanwhile, so the compression is fast rather than small. */
    gzFile to = fd == -1 ? NULL : gzdopen(fd, "wb1");
    ssize_t n = 0;
    bool is_good = to != NULL;

    if (!to && fd != -1)
        close(fd);
    while (is_good && (n = read(from, buffer, sizeof buffer)) > 0)
        is_good = gzwrite(to, buffer, (unsigned)n) == n;
    if (to && gzclose(to) != Z_OK)
        is_good = false;
    return is_good && n == 0 ? 0 : -EIO;
}

static void compress_newest(const struct log_file *file)
{
    char plain[PATH_MAX];
    char compressed[PATH_MAX];
    int fd;

    name_archive(file, 0, false, plain);
    name_archive(file, 0, true, compressed);
    fd = open(plain, O_RDONLY | O_CLOEXEC);
    if (fd == -1)
        return;
    /* On a full disk the plain one stays. */
    (void)unlink(copy_compressed(fd, compressed) == 0 ? plain : compressed);
    close(fd);
}

static int set_aside(struct log_file *file, uint32_t count)
{
    char newest[PATH_MAX];
    uint32_t too_old = MAX(count, 1U) - 1;

    while (remove_archive(file, too_old))
        too_old++;
    for (uint32_t number = MAX(count, 1U) - 1; number > 0; number--) {
        move_archive(file, number - 1, false);
        move_archive(file, number - 1, true);
    }
    name_archive(file, 0, false, newest);
    if ((count > 0 ? rename(file->path, newest) : unlink(file->path)) == -1)
        return -errno;
    return 0;
}

bool log_file_is_full(const struct log_file *file, size_t waiting, size_t more)
{
    uint64_t limit = file->rotation.size_bytes;
    uint64_t size = file->size + waiting;
    bool is_long = limit > 0 && size > 0 && size + more > limit;

    return file->is_regular && (is_long || (file->due != 0 && is_due(file)));
}

uint32_t log_file_archives(const struct log_file *file)
{
    char name[PATH_MAX];
    uint32_t number = 0;
    bool is_there = true;

    while (is_there) {
        name_archive(file, number, false, name);
        is_there = access(name, F_OK) == 0;
        name_archive(file, number, true, name);
        is_there |= access(name, F_OK) == 0;
        number += is_there;
    }
    return number;
}

int log_file_rotate(struct log_file *file, uint32_t count)
{
    int rc;

    choose_due(file);
    if (!file->is_regular || file->size == 0)
        return 0;
    if (!descriptor_is_available(DESCRIPTOR_OWN))
        return -EMFILE; /* The file would be renamed, and no new one opened. */
    rc = set_aside(file, count);
    if (rc == 0)
        rc = follow_path(file);
    if (rc == 0 && file->rotation.compresses && count > 0)
        compress_newest(file);
    return rc;
}

/* ---- writing ---- */

/* A pipe or terminal may have a reader that rests, and then a write would wait for it. Up to PIPE_BUF bytes fit when
 * poll says so. */
static bool has_room(struct log_file *file)
{
    struct pollfd reader = {.fd = file->fd, .events = POLLOUT};

    if (!file->is_regular && poll(&reader, 1, file->is_stuck ? 0 : PATIENCE_MS) == 0)
        file->is_stuck = true;
    else
        file->is_stuck = false;
    return !file->is_stuck;
}

static int write_all(struct log_file *file, const char *bytes, size_t len)
{
    while (len > 0) {
        ssize_t n;
        if (!has_room(file))
            return -EAGAIN;
        n = write(file->fd, bytes, file->is_regular ? len : MIN(len, (size_t)PIPE_BUF));
        if (n == -1 && errno == EINTR)
            continue;
        if (n == -1)
            return -errno;
        file->size += (uint64_t)n;
        file->is_torn = bytes[n - 1] != '\n';
        bytes += n;
        len -= (size_t)n;
    }
    return 0;
}

int log_file_write(struct log_file *file, const char *bytes, size_t len)
{
    int rc = follow_path(file);

    if (rc == 0 && file->is_torn)
        rc = write_all(file, "\n", 1);
    return rc == 0 ? write_all(file, bytes, len) : rc;
}
