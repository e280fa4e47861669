/* SPDX-License-Identifier: Apache-2.0 */
/* A directory as an object store. A version is a hash of the file, and conditional writes take turns by a file lock. */
#include "backup/objects/object_store.h"

#include "backup/directory.h"
#include "backup/local_file.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define LOCK_PAUSE_US 10000U
#define LOCK_TRIES 3000U

struct directory_store {
    struct object_store store;
    struct arena texts;
    const char *path;
    uint64_t reserve_bytes;
    struct patience patience;
};

static struct directory_store *self_of(struct object_store *store)
{
    return CONTAINER_OF(store, struct directory_store, store);
}

static const char *path_of(struct object_store *store, const char *name, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/%s", self_of(store)->path, name);
    return path;
}

static int result_of(int rc, const char *verb, const char *path, struct backup_failure *failure)
{
    if (rc == 0)
        return 0;
    return backup_fail(failure, rc == -EROFS ? -EACCES : rc, "cannot %s '%s': %s", verb, path,
                       err_text(rc));
}

static int get_file(struct object_store *store, const char *name, struct str *out,
                    struct object_version *version, struct backup_failure *failure)
{
    struct saved_text bytes;
    char path[PATH_MAX];
    int rc = local_file_read(path_of(store, name, path), OBJECT_BYTES_MAX, &bytes);

    *out = str_of(bytes.data, bytes.len);
    if (rc == 0 && version)
        (void)snprintf(version->text, sizeof version->text, "%llx",
                       (unsigned long long)str_hash(*out, 0));
    return result_of(rc, "read", path, failure);
}

/* Returns a descriptor that holds the lock, or an error. NFS locks only files that are open for writing. */
static int lock(struct object_store *store)
{
    char path[PATH_MAX];
    int fd = open(path_of(store, REPOSITORY_MARKER, path), O_RDWR | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0)
        return -errno;
    for (uint32_t tries = 0; flock(fd, LOCK_EX | LOCK_NB) != 0; tries++) {
        int rc = -errno;

        if (rc != -EWOULDBLOCK || tries == LOCK_TRIES ||
            !patience_lasts(&self_of(store)->patience)) {
            close(fd);
            return rc;
        }
        (void)usleep(LOCK_PAUSE_US);
    }
    return fd;
}

static int put_if(struct object_store *store, const char *name, struct str bytes,
                  const struct object_version *expected, struct backup_failure *failure)
{
    struct object_version found = {""};
    char path[PATH_MAX];
    struct str old;
    int fd = lock(store);
    int rc;

    if (fd < 0)
        return result_of(fd, "lock", path_of(store, REPOSITORY_MARKER, path), failure);
    rc = get_file(store, name, &old, &found, failure);
    str_free(old);
    (void)path_of(store, name, path);
    if (rc == 0 || rc == -ENOENT)
        rc = strcmp(found.text, expected->text) == 0 ? file_replace(path, bytes, 0600) : ERR_EXISTS;
    close(fd);
    return result_of(rc, "write", path, failure);
}

static int put_file(struct object_store *store, const char *name, struct str bytes,
                    const struct object_version *expected, struct backup_failure *failure)
{
    const struct directory_store *self = self_of(store);
    char path[PATH_MAX];
    struct statvfs fs;

    if (expected)
        return put_if(store, name, bytes, expected, failure);
    if (statvfs(self->path, &fs) == 0 && fs.f_blocks > 0 &&
        (uint64_t)fs.f_bavail * fs.f_frsize < self->reserve_bytes + bytes.len)
        return backup_fail(failure, -ENOSPC, "not enough space in '%s': %llu bytes must stay free",
                           self->path, (unsigned long long)self->reserve_bytes);
    return result_of(file_replace(path_of(store, name, path), bytes, 0600), "write", path, failure);
}

static int remove_file(struct object_store *store, const char *name, struct backup_failure *failure)
{
    char path[PATH_MAX];

    if (unlink(path_of(store, name, path)) == 0 || errno == ENOENT)
        return 0;
    return result_of(-errno, "remove", path, failure);
}

struct file_walk {
    struct object_store *store;
    object_listed_fn *each;
    void *context;
};

static void list_file(void *context, const char *name)
{
    const struct file_walk *walk = context;
    char path[PATH_MAX];
    struct stat status;

    if (lstat(path_of(walk->store, name, path), &status) == 0 && S_ISREG(status.st_mode))
        walk->each(walk->context, str_from_c(name),
                   (struct object_facts){.modified_s = (uint64_t)status.st_mtime,
                                         .bytes = (uint64_t)status.st_size});
}

static int list_files(struct object_store *store, object_listed_fn *each, void *context,
                      struct backup_failure *failure)
{
    struct file_walk walk = {store, each, context};
    const char *path = self_of(store)->path;

    return result_of(directory_each(path, list_file, &walk), "list", path, failure);
}

static void free_store(struct object_store *store)
{
    arena_fini(&self_of(store)->texts);
    mem_free(self_of(store));
}

struct object_store *directory_store_new(const char *path, uint64_t reserve_bytes,
                                         struct patience patience)
{
    struct directory_store *self = mem_alloc_zero(sizeof *self);

    self->store = (struct object_store){.get = get_file,
                                        .put = put_file,
                                        .remove = remove_file,
                                        .list = list_files,
                                        .free = free_store};
    self->path = local_file_absolute(&self->texts, path);
    self->reserve_bytes = reserve_bytes;
    self->patience = patience;
    return &self->store;
}
