/* SPDX-License-Identifier: Apache-2.0 */
/* The index says who owns a repository, and which backups it keeps. It is the only object that changes. */
#ifndef TOKKI_BACKUP_REPOSITORY_INDEX_H
#define TOKKI_BACKUP_REPOSITORY_INDEX_H

#include "backup/repository/repository.h"
#include "base/config/node_place.h"

struct kept_backup {
    uint64_t number;
    uint64_t time_ms; /* The backup holds what was confirmed before this time. */
    uint64_t bytes;   /* before compression, and with what it shares */
    json_t *parts;    /* the tags of its manifests, by the names of their nodes */

    /* Until then it is kept beside those that the settings keep; or 0. */
    uint64_t spared_until_ms;
};

/* Freed by: index_fini, also after an error. */
struct backup_index {
    uint64_t id;                    /* It is random, and never changes. */
    uint64_t owner;                 /* owner.h */
    char owner_node[NODE_NAME_MAX]; /* This node of the owner wrote last. */
    uint64_t number;          /* The backup that began last has it, and no other may be added. */
    uint64_t promoted_number; /* A standby took over after this backup had begun; or 0. */
    struct kept_backup *kept; /* the oldest first */
    size_t count;
    struct object_version version;
};

static inline const struct kept_backup *index_newest(const struct backup_index *index)
{
    return index->count > 0 ? &index->kept[index->count - 1] : NULL;
}

static inline struct object_id kept_manifest(const struct kept_backup *kept, const json_t *tag)
{
    return (struct object_id){kept->number, (uint64_t)json_integer_value(tag)};
}

/* Returns NULL if that backup is not kept. */
const struct kept_backup *index_find(const struct backup_index *index, uint64_t number);
/* It takes a reference of its own to the parts. */
void index_add(struct backup_index *index, const struct kept_backup *backup);
void index_drop(struct backup_index *index, size_t at);
void index_fini(struct backup_index *index);

/* The result is the caller's (str_free). */
struct str index_format(const struct backup_index *index);
/* `out` is all 0. Returns false if the text is malformed. */
bool index_parse(struct str text, struct backup_index *out);

/* Replaces `index`, which may be all 0. -ENOENT: the place has no index. */
MUST_CHECK int index_read(const struct repository *repository, struct backup_index *index,
                          struct backup_failure *failure);
/* The same for the copy, which may lack the last change, and so must never be written back. */
MUST_CHECK int index_read_copy(const struct repository *repository, struct backup_index *index,
                               struct backup_failure *failure);
void index_write_copy(const struct repository *repository, const struct backup_index *index);

/* It gets an index of all 0 if the place has none. It may get an index with its own change, if the store's answer was lost. */
typedef int index_change_fn(void *context, struct backup_index *index,
                            struct backup_failure *failure);

/* Reads the index, changes it and writes it back, and does so again if somebody else has written it meanwhile. An error of
 * `change` ends that. `index` is as in index_read, and gets what was written. */
MUST_CHECK int index_update(const struct repository *repository, index_change_fn *change,
                            void *context, struct backup_index *index,
                            struct backup_failure *failure);

#endif
