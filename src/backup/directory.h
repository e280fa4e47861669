/* SPDX-License-Identifier: Apache-2.0 */
/* The directory of a node's backup: who may use it, its lock, its manifests, and the files that none of them names. */
#ifndef TOKKI_BACKUP_DIRECTORY_H
#define TOKKI_BACKUP_DIRECTORY_H

#include "backup/manifest.h"

/* The first file of a directory. It says that all names there are ours. */
#define NODE_MARKER "tokkimq.backup"
/* The same in a cluster's backup, which has a directory for each node. */
#define CLUSTER_MARKER "tokkimq.cluster-backup"
/* The same in a repository. */
#define REPOSITORY_MARKER "tokkimq.repository"

/* Owner: who opened it. Thread: one. Freed by: directory_close. */
struct backup_directory {
    char *path; /* heap */
    int lock_fd;
    struct disk *disk;
    struct manifest *manifests; /* those that can be read, the newest first */
    size_t count;
    uint64_t last_generation;     /* of all, also of those that cannot be read */
    int damage_rc;                /* of one that cannot be read; or 0 ... */
    struct backup_failure damage; /* ... and why */
    /* A part in a repository has this flag, which is set when its store fails. */
    const _Atomic bool *is_unreachable;
};

bool directory_has(const char *path, const char *name);
/* Calls `each` with all names but ".", ".." and the "lost+found" of a file system's root. Errors: -errno. */
MUST_CHECK int directory_each(const char *path, void (*each)(void *context, const char *name),
                              void *context);
/* ERR_NOT_EMPTY, or -errno. */
MUST_CHECK int directory_check_empty(const char *path);

/* Is it a backup, some files of one, or a directory of a cluster's parts? */
bool directory_has_backup(const char *path);

/* Makes sure that `path` is a directory with this marker, which belongs to this user and is closed to others. It is made
 * if it is missing, and taken if it is empty. Anything else is refused and left as it is. */
MUST_CHECK int directory_claim(const char *path, const char *marker,
                               struct backup_failure *failure);

/* Locks it, for one who `writes` or for any number of readers, and reads its manifests. */
MUST_CHECK int directory_open(const char *path, bool writes, struct backup_directory *out,
                              struct backup_failure *failure);
void directory_close(struct backup_directory *directory);

/* NULL: there is none, or the last that was written cannot be read. */
const struct manifest *directory_newest(const struct backup_directory *directory);
/* The manifest that belongs to this backup of a cluster, or NULL. */
const struct manifest *directory_find_set(const struct backup_directory *directory,
                                          const char *set);

/* ---- for who writes ---- */

/* Gives a piece a file that no manifest names. */
void directory_name_file(struct backup_piece *piece, uint64_t generation);
/* All files of `manifest` are synced. When this returns 0 it counts, and the directory has taken it. */
MUST_CHECK int directory_add(struct backup_directory *directory, struct manifest *manifest,
                             struct backup_failure *failure);
/* Removes all manifests but this one; or only this one. Then sweeps. */
void directory_keep_only(struct backup_directory *directory, uint64_t generation);
void directory_drop(struct backup_directory *directory, uint64_t generation);
/* Removes the files that no manifest names, and what stands behind the last range of the others. While a manifest
 * cannot be read it does nothing. */
void directory_sweep(struct backup_directory *directory);

#endif
