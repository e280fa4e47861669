/* SPDX-License-Identifier: Apache-2.0 */
/* Every file but the marker is called NAME.GENERATION, and nothing of another name is ever removed. */
#include "backup/directory.h"

#include "base/arena.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/ring.h"
#include "base/shortage.h"
#include "storage/format/summed_json.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define MANIFEST "manifest"
#define MANIFEST_COPY "manifest-copy"
#define MANIFEST_NEW "manifest-new"
#define MANIFEST_BYTES_MAX (1ULL << 30)
/* So many fit the longest name of a piece. */
#define GENERATION_DIGITS 12U

/* ---- any directory ---- */

bool directory_has(const char *path, const char *name)
{
    struct arena arena = {0};
    bool has = access(arena_print(&arena, "%s/%s", path, name).data, F_OK) == 0;

    arena_fini(&arena);
    return has;
}

int directory_each(const char *path, void (*each)(void *context, const char *name), void *context)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    int rc;

    if (!dir)
        return -errno;
    for (errno = 0; (entry = readdir(dir)); errno = 0)
        if (!str_has_word(STR(". .. lost+found"), str_from_c(entry->d_name)))
            each(context, entry->d_name);
    rc = -errno;
    closedir(dir);
    return rc;
}

static void count_name(void *count, const char *name)
{
    (void)name;
    ++*(size_t *)count;
}

int directory_check_empty(const char *path)
{
    size_t count = 0;
    int rc = directory_each(path, count_name, &count);

    return rc == 0 && count > 0 ? ERR_NOT_EMPTY : rc;
}

/* ---- claiming ---- */

/* Nodes that share a file system may do this at the same time, so the marker is empty and needs no other name first. */
static int mark(int directory, const char *marker)
{
    int fd = openat(directory, marker, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd < 0)
        return -errno;
    close(fd);
    return fsync(directory) == 0 ? 0 : -errno;
}

static int refuse_content(const char *path, const char *marker, struct backup_failure *failure)
{
    if (strcmp(marker, REPOSITORY_MARKER) == 0 && directory_has_backup(path))
        return backup_fail(
            failure, ERR_NOT_EMPTY,
            "'%s' holds a plain backup; encrypted and scheduled backups need another directory",
            path);
    if (directory_has(path, NODE_MARKER))
        return backup_fail(failure, ERR_NOT_EMPTY,
                           "'%s' holds the backup of one node; name another directory", path);
    if (directory_has(path, CLUSTER_MARKER))
        return backup_fail(failure, ERR_NOT_EMPTY,
                           "'%s' holds the backup of a cluster; name another directory", path);
    return backup_fail(failure, ERR_NOT_EMPTY,
                       "'%s' is neither empty nor a backup; name another directory", path);
}

static int claim_open(const char *path, int fd, const char *marker, struct backup_failure *failure)
{
    struct stat status;
    int rc = fstat(fd, &status) == 0 ? directory_check_empty(path) : -errno;

    if (rc == ERR_NOT_EMPTY && !directory_has(path, marker))
        return refuse_content(path, marker, failure);
    if (rc == 0 || rc == ERR_NOT_EMPTY) {
        if (status.st_uid != geteuid())
            return backup_fail(failure, ERR_REFUSED,
                               "'%s' belongs to another user than the broker's (id %u), who could "
                               "read the password hashes; change its owner",
                               path, (unsigned)geteuid());
        rc = fchmod(fd, 0700) == 0 ? mark(fd, marker) : -errno;
    }
    return rc == 0 ? 0 : backup_fail(failure, rc, "cannot use '%s': %s", path, err_text(rc));
}

int directory_claim(const char *path, const char *marker, struct backup_failure *failure)
{
    int rc = mkdir(path, 0700) == 0 ? file_sync_parent(path) : -errno;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0 && (rc == 0 || rc == -EEXIST))
        rc = -errno;
    if (fd < 0)
        return backup_fail(failure, rc, "the broker (user id %u) cannot make or open '%s': %s",
                           (unsigned)geteuid(), path, err_text(rc));
    if (rc == 0 || rc == -EEXIST)
        rc = claim_open(path, fd, marker, failure);
    else
        (void)backup_fail(failure, rc, "cannot make '%s': %s", path, err_text(rc));
    close(fd);
    return rc;
}

/* ---- names ---- */

static void name_of(const char *stem, uint64_t generation, char name[DISK_NAME_MAX])
{
    (void)snprintf(name, DISK_NAME_MAX, "%.*s.%llu", (int)(DISK_NAME_MAX - GENERATION_DIGITS - 2),
                   stem, (unsigned long long)generation);
}

void directory_name_file(struct backup_piece *piece, uint64_t generation)
{
    char stem[DISK_NAME_MAX + 8];

    (void)snprintf(stem, sizeof stem, "%s%s", piece->name, piece->is_head ? ".head" : "");
    name_of(stem, generation, piece->file);
}

/* 0: no backup has made this file. */
static uint64_t generation_of(const char *name)
{
    const char *dot = strrchr(name, '.');
    size_t digits = dot ? strspn(dot + 1, "0123456789") : 0;

    if (digits == 0 || digits > GENERATION_DIGITS || dot[1 + digits] != '\0')
        return 0;
    if (manifest_knows_name(name) || str_starts_with(str_from_c(name), STR(MANIFEST)))
        return strtoull(dot + 1, NULL, 10);
    return 0;
}

struct own_file {
    char name[DISK_NAME_MAX];
    uint64_t generation;
    uint64_t end; /* of its last range in any manifest; 0: none names it */
};

static void note_file(void *files, const char *name)
{
    struct own_file file = {.generation = generation_of(name)};

    (void)snprintf(file.name, sizeof file.name, "%s", name);
    if (file.generation != 0)
        *RING_PUSH(files, struct own_file) = file;
}

static bool is_called(const struct own_file *file, const char *stem)
{
    char name[DISK_NAME_MAX];

    name_of(stem, file->generation, name);
    return strcmp(name, file->name) == 0;
}

static bool is_manifest(const struct own_file *file)
{
    return is_called(file, MANIFEST) || is_called(file, MANIFEST_COPY);
}

struct search {
    const char *path;
    bool is_found;
};

/* A part is called by its node's name. A backup in any other subdirectory is only kept there, and so may be numbered
 * copies of a definitions file. */
static void look_for_backup(void *context, const char *name)
{
    struct search *search = context;
    struct arena arena = {0};

    if (strchr(name, '@'))
        search->is_found |=
            directory_has(arena_print(&arena, "%s/%s", search->path, name).data, NODE_MARKER);
    else if (!str_starts_with(str_from_c(name), STR(BACKUP_DEFINITIONS)))
        search->is_found |= generation_of(name) != 0;
    arena_fini(&arena);
}

bool directory_has_backup(const char *path)
{
    struct search search = {path, false};

    return directory_has(path, NODE_MARKER) || directory_has(path, CLUSTER_MARKER) ||
           directory_has(path, REPOSITORY_MARKER) ||
           (directory_each(path, look_for_backup, &search) == 0 && search.is_found);
}

/* ---- opening ---- */

static int read_manifest(struct disk *disk, const char *name, struct manifest *out,
                         struct backup_failure *failure)
{
    struct disk_file *file = NULL;
    uint64_t size = 0;
    char *text = NULL;
    size_t got = 0;
    int rc = disk_open(disk, name, DISK_READ_ONLY, &file);

    if (rc == 0)
        rc = disk_size(file, &size);
    if (rc == 0 && size > MANIFEST_BYTES_MAX)
        rc = -EFBIG;
    if (rc == 0) {
        text = mem_alloc((size_t)size + 1);
        rc = disk_read(file, text, (size_t)size, 0, &got);
    }
    disk_close(file);
    if (rc == 0) {
        bool was_damaged = summed_json_repair(text, got);

        rc = manifest_read(str_of(text, got), out, failure);
        out->was_damaged = was_damaged;
    } else {
        (void)backup_fail(failure, rc, "cannot be read: %s", err_text(rc));
    }
    mem_free(text);
    return rc;
}

static void insert(struct backup_directory *directory, const struct manifest *manifest)
{
    size_t at = directory->count++;

    directory->manifests = mem_resize(directory->manifests, directory->count * sizeof *manifest);
    for (; at > 0 && directory->manifests[at - 1].generation < manifest->generation; at--)
        directory->manifests[at] = directory->manifests[at - 1];
    directory->manifests[at] = *manifest;
    directory->last_generation = MAX(directory->last_generation, manifest->generation);
}

static bool has_generation(const struct backup_directory *directory, uint64_t generation)
{
    for (size_t i = 0; i < directory->count; i++)
        if (directory->manifests[i].generation == generation)
            return true;
    return false;
}

/* Returns an error only for a shortage. A backup is whole without the copy, but a damaged one tells of a failing disk. */
static int check_copy(struct disk *disk, uint64_t generation, struct manifest *manifest)
{
    struct backup_failure failure;
    struct manifest copy = {0};
    char name[DISK_NAME_MAX];
    int rc;

    name_of(MANIFEST_COPY, generation, name);
    rc = read_manifest(disk, name, &copy, &failure);
    manifest->has_damaged_copy = rc == 0 ? copy.was_damaged : rc != -ENOENT;
    manifest_fini(&copy);
    if (!err_is_shortage(rc))
        return 0;
    manifest_fini(manifest);
    return rc;
}

/* Backups of programs before 0.12.0 have no copy. A newer format is no damage. */
static int read_either(struct disk *disk, uint64_t generation, struct manifest *out,
                       struct backup_failure *failure)
{
    struct backup_failure of_copy;
    char name[DISK_NAME_MAX];
    int rc_of_copy;
    int rc;

    name_of(MANIFEST, generation, name);
    rc = read_manifest(disk, name, out, failure);
    if (rc == 0)
        return check_copy(disk, generation, out);
    if (rc != ERR_CORRUPT && rc != -ENOENT && rc != -EIO)
        return rc;
    name_of(MANIFEST_COPY, generation, name);
    rc_of_copy = read_manifest(disk, name, out, &of_copy);
    if (err_is_shortage(rc_of_copy))
        return rc_of_copy;
    if (rc_of_copy != 0)
        return rc == -ENOENT ? ERR_CORRUPT : rc;
    out->has_damaged_copy = out->was_damaged;
    out->was_damaged = true;
    return 0;
}

/* `file` is a manifest or its copy, whichever is listed first. Returns an error only for a shortage, which says
 * nothing about the manifest. */
static int take_manifest(struct backup_directory *directory, const struct own_file *file)
{
    struct backup_failure failure;
    struct manifest manifest;
    int rc;

    if (has_generation(directory, file->generation))
        return 0;
    rc = read_either(directory->disk, file->generation, &manifest, &failure);
    manifest.generation = file->generation;
    directory->last_generation = MAX(directory->last_generation, file->generation);
    if (rc == 0)
        insert(directory, &manifest);
    else if (directory->damage_rc != ERR_REFUSED)
        directory->damage_rc =
            backup_fail(&directory->damage, rc, "backup '%s', file " MANIFEST ".%llu: %s",
                        directory->path, (unsigned long long)file->generation, failure.text);
    return err_is_shortage(rc) ? rc : 0;
}

static int read_manifests(struct backup_directory *directory)
{
    struct ring files = {0};
    int rc = disk_list(directory->disk, note_file, &files);

    for (uint32_t i = 0; i < files.count && rc == 0; i++)
        if (is_manifest(RING_AT(&files, struct own_file, i)))
            rc = take_manifest(directory, RING_AT(&files, struct own_file, i));
    mem_free(files.items);
    return rc;
}

static void look_for_format_piece(void *is_found, const char *name)
{
    struct own_file file = {.generation = generation_of(name)};

    (void)snprintf(file.name, sizeof file.name, "%s", name);
    *(bool *)is_found |= file.generation != 0 && is_called(&file, FORMAT_FILE);
}

/* The marker is empty, so a copy may have left it out. Only a writer needs it, as the proof that the files are ours. */
static bool is_of_node(const char *path, bool writes)
{
    bool is_found = false;

    return directory_has(path, NODE_MARKER) ||
           (!writes && directory_each(path, look_for_format_piece, &is_found) == 0 && is_found);
}

/* The directory itself is locked, because a medium that cannot be written has no room for a lock file. A file system that
 * knows no locks does without. */
static int lock(struct backup_directory *directory, bool writes)
{
    bool is_taken;

    directory->lock_fd = open(directory->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory->lock_fd < 0)
        return -errno;
    is_taken = flock(directory->lock_fd, (writes ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0 &&
               errno == EWOULDBLOCK;
    if (!is_of_node(directory->path, writes)) /* A broker locks its data directory, too. */
        return ERR_NOT_FOUND;
    return is_taken ? ERR_IN_USE : 0;
}

int directory_open(const char *path, bool writes, struct backup_directory *out,
                   struct backup_failure *failure)
{
    int rc;

    *out = (struct backup_directory){.path = mem_alloc(strlen(path) + 1)};
    memcpy(out->path, path, strlen(path) + 1);
    rc = lock(out, writes);
    if (rc == 0)
        rc = disk_open_directory(path, &out->disk);
    if (rc == 0)
        rc = read_manifests(out);
    if (rc == 0)
        return 0;
    directory_close(out);
    if (rc == ERR_IN_USE)
        return backup_fail(failure, rc, "'%s' is being %s; try again when that has ended", path,
                           writes ? "verified, restored or written" : "written");
    if (rc == ERR_NOT_FOUND)
        return backup_fail(failure, rc, "'%s' is no backup: it has no file " NODE_MARKER, path);
    return backup_fail(failure, rc, "cannot open '%s': %s", path, err_text(rc));
}

void directory_close(struct backup_directory *directory)
{
    for (size_t i = 0; i < directory->count; i++)
        manifest_fini(&directory->manifests[i]);
    mem_free(directory->manifests);
    mem_free(directory->path);
    disk_free(directory->disk);
    if (directory->lock_fd >= 0)
        close(directory->lock_fd);
    *directory = (struct backup_directory){.lock_fd = -1};
}

const struct manifest *directory_newest(const struct backup_directory *directory)
{
    bool is_there =
        directory->count > 0 && directory->manifests[0].generation == directory->last_generation;

    return is_there ? &directory->manifests[0] : NULL;
}

const struct manifest *directory_find_set(const struct backup_directory *directory, const char *set)
{
    for (size_t i = 0; i < directory->count; i++)
        if (strcmp(manifest_text(&directory->manifests[i], "set"), set) == 0)
            return &directory->manifests[i];
    return NULL;
}

/* ---- adding a manifest ---- */

static int write_file(struct disk *disk, const char *name, struct str text)
{
    struct disk_file *file = NULL;
    int rc = disk_open(disk, name, DISK_CREATE | DISK_PRIVATE, &file);

    if (rc == 0)
        rc = disk_truncate(file, 0);
    if (rc == 0)
        rc = disk_write(file, text.data, text.len, 0);
    if (rc == 0)
        rc = disk_sync(file);
    disk_close(file);
    return rc;
}

static bool remove_file(const struct backup_directory *directory, const char *name)
{
    int rc = disk_unlink(directory->disk, name);

    if (rc != 0 && rc != -ENOENT)
        log_warn("cannot remove an old file of a backup; the next backup tries again",
                 "path='%s' file=%s error='%s'", directory->path, name, err_text(rc));
    return rc == 0 || rc == -ENOENT;
}

/* The names of the pieces are durable before the name of the manifest is. */
static int write_manifest(struct disk *disk, uint64_t generation, const char *name, struct str text)
{
    char unfinished[DISK_NAME_MAX];
    int rc;

    name_of(MANIFEST_NEW, generation, unfinished);
    rc = write_file(disk, unfinished, text);
    if (rc == 0)
        rc = disk_sync_dir(disk);
    if (rc == 0)
        rc = disk_rename(disk, unfinished, name);
    return rc == 0 ? disk_sync_dir(disk) : rc;
}

/* The backup counts already, and is whole without the copy. */
static void add_copy(struct backup_directory *directory, uint64_t generation, struct str text)
{
    char name[DISK_NAME_MAX];
    int rc;

    name_of(MANIFEST_COPY, generation, name);
    rc = write_manifest(directory->disk, generation, name, text);
    if (rc != 0)
        log_warn("cannot write the second copy of a backup's manifest; the backup is complete "
                 "without it",
                 "path='%s' error='%s'", directory->path, err_text(rc));
}

int directory_add(struct backup_directory *directory, struct manifest *manifest,
                  struct backup_failure *failure)
{
    struct str text = manifest_write(manifest);
    char name[DISK_NAME_MAX];
    int rc;

    name_of(MANIFEST, manifest->generation, name);
    rc = write_manifest(directory->disk, manifest->generation, name, text);
    if (rc == 0)
        add_copy(directory, manifest->generation, text);
    str_free(text);
    if (rc != 0) {
        if (!remove_file(directory, name))
            directory->damage_rc = rc; /* it may count, so its files must stay */
        return backup_fail(failure, rc, "cannot write '%s/%s': %s", directory->path, name,
                           err_text(rc));
    }
    insert(directory, manifest);
    *manifest = (struct manifest){0};
    return 0;
}

/* ---- removing ---- */

static int compare_files(const void *left, const void *right)
{
    return strcmp(((const struct own_file *)left)->name, ((const struct own_file *)right)->name);
}

static void note_ends(const struct manifest *manifest, struct ring *files)
{
    for (size_t i = 0; i < manifest->count; i++) {
        struct own_file key;
        struct own_file *file;

        memcpy(key.name, manifest->pieces[i].file, sizeof key.name);
        file = bsearch(&key, files->items, files->count, sizeof key, compare_files);
        if (file)
            file->end = MAX(file->end, ranges_end(&manifest->pieces[i].ranges));
    }
}

static void cut_back(struct disk *disk, const struct own_file *own)
{
    struct disk_file *file = NULL;
    uint64_t size;

    if (disk_open(disk, own->name, DISK_PRIVATE, &file) == 0 && disk_size(file, &size) == 0 &&
        size > own->end)
        (void)!disk_truncate(file, own->end); /* bytes behind the last range do no harm */
    disk_close(file);
}

void directory_sweep(struct backup_directory *directory)
{
    struct ring files = {0};

    /* A manifest that was removed must not come back after a power cut, without its files. */
    if (directory->damage_rc == 0 && disk_sync_dir(directory->disk) == 0 &&
        disk_list(directory->disk, note_file, &files) == 0 && files.count > 0) {
        qsort(files.items, files.count, sizeof(struct own_file), compare_files);
        for (size_t i = 0; i < directory->count; i++)
            note_ends(&directory->manifests[i], &files);
        for (uint32_t i = 0; i < files.count; i++) {
            const struct own_file *file = RING_AT(&files, struct own_file, i);

            if (file->end > 0)
                cut_back(directory->disk, file);
            else if (!is_manifest(file))
                (void)remove_file(directory, file->name);
        }
    }
    mem_free(files.items);
}

/* Removes the manifest of `generation`, or all others. */
static void remove_manifests(struct backup_directory *directory, uint64_t generation, bool others)
{
    struct ring files = {0};
    bool are_gone = disk_list(directory->disk, note_file, &files) == 0;
    size_t kept = 0;

    for (uint32_t i = 0; i < files.count; i++) {
        const struct own_file *file = RING_AT(&files, struct own_file, i);

        if (is_manifest(file) && (file->generation != generation) == others)
            are_gone &= remove_file(directory, file->name);
    }
    mem_free(files.items);
    if (!are_gone)
        return;
    for (size_t i = 0; i < directory->count; i++)
        if ((directory->manifests[i].generation != generation) == others)
            manifest_fini(&directory->manifests[i]);
        else
            directory->manifests[kept++] = directory->manifests[i];
    directory->count = kept;
    if (others)
        directory->damage_rc = 0;
    directory_sweep(directory);
}

void directory_keep_only(struct backup_directory *directory, uint64_t generation)
{
    remove_manifests(directory, generation, true);
}

void directory_drop(struct backup_directory *directory, uint64_t generation)
{
    remove_manifests(directory, generation, false);
}
