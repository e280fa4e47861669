/* SPDX-License-Identifier: Apache-2.0 */
/* A repository keeps several backups as objects, which they share. README.md has its layout and invariants. */
#ifndef TOKKI_BACKUP_REPOSITORY_REPOSITORY_H
#define TOKKI_BACKUP_REPOSITORY_REPOSITORY_H

#include "backup/manifest.h"
#include "backup/objects/envelope.h"
#include "backup/objects/object_store.h"

#define INDEX_OBJECT "index"
#define INDEX_COPY_OBJECT "index-copy"
#define OBJECT_NAME_MAX 64U

enum object_kind { OBJECT_DATA, OBJECT_MANIFEST, OBJECT_HOLD, OBJECT_KINDS };

/* The caller fills the first four members, whose texts are borrowed, and does not move it while it is open.
 * Freed by: repository_close, also after an error. */
struct repository {
    const char *place;
    const struct backup_settings *settings;
    struct patience patience; /* It may be replaced between two calls. */
    uint64_t reserve_bytes;   /* So much stays free in a directory. */
    struct object_store *store;
    struct backup_key key;
};

/* Returns whether backups at `place` go into a repository, and not into a plain backup directory. */
bool repository_is_meant(const char *place, const struct backup_settings *settings);

/* Reads the key and the credentials, but nothing at the place. Errors: ERR_USAGE. */
MUST_CHECK int repository_open(struct repository *repository, struct backup_failure *failure);
void repository_close(struct repository *repository);

/* These are the store's get and put with the envelope, and have the errors of both. */
MUST_CHECK int repository_get(const struct repository *repository, const char *name,
                              struct str *out, struct object_version *version,
                              struct backup_failure *failure);
MUST_CHECK int repository_put(const struct repository *repository, const char *name,
                              struct str plain, const struct object_version *expected,
                              struct backup_failure *failure);
/* The caller frees `out`, also after an error. */
MUST_CHECK int repository_get_manifest(const struct repository *repository, struct object_id id,
                                       struct manifest *out, struct backup_failure *failure);
/* Reads the object of a range, and checks it against that range. */
MUST_CHECK int repository_get_range(const struct repository *repository,
                                    const struct backup_range *range, struct str *out,
                                    struct backup_failure *failure);

/* Returns whether a read has failed because the object is missing, damaged or archived. A backup does without such an object.
 * A restore must not, because an archived object can be brought back. */
bool object_is_unusable(int rc);

const char *object_name(enum object_kind kind, struct object_id id, char name[OBJECT_NAME_MAX]);

struct listed_object {
    struct object_id id;
    enum object_kind kind;
    bool
        is_unfinished; /* A crash has left it in a directory, under its name with UNFINISHED_SUFFIX. */
    bool is_needed;    /* This is for the caller. */
    struct object_facts facts;
};
#define UNFINISHED_SUFFIX ".new"

/* Freed by: mem_free of `all`, also after an error. */
struct inventory {
    struct listed_object *all; /* sorted by id */
    size_t count;
    size_t capacity;
    size_t foreign;   /* So many objects have names that are not ours. */
    uint64_t index_s; /* The index was last written then. */
};

MUST_CHECK int repository_list(const struct repository *repository, struct inventory *out,
                               struct backup_failure *failure);
/* Returns NULL if the object was not listed. */
struct listed_object *inventory_find(const struct inventory *inventory, struct object_id id);

#endif
