/* SPDX-License-Identifier: Apache-2.0 */
/* A cache of downloaded objects, in a file without a name. Queues are read one after the other, and their messages lie mixed in the
 * same objects, so without it each queue would download all of them. */
#ifndef TOKKI_BACKUP_REPOSITORY_SPOOL_H
#define TOKKI_BACKUP_REPOSITORY_SPOOL_H

#include "backup/failure.h"
#include "base/id_map.h"
#include "base/str.h"

/* Thread: one at a time. Freed by: spool_fini. */
struct spool {
    int fd;
    bool is_on_disk;
    uint64_t
        reserve_bytes; /* It empties itself rather than leave less free. The owner may change this. */
    uint64_t bytes;
    uint64_t end;
    struct id_map entries; /* by the tags of their objects */
};

/* If `directory` is NULL or cannot hold such a file, the cache is a small one in memory. */
MUST_CHECK int spool_init(struct spool *spool, const char *directory,
                          struct backup_failure *failure);
void spool_fini(struct spool *spool);

/* Returns false if the cache does not have these bytes of the object. */
bool spool_read(struct spool *spool, uint64_t tag, void *data, size_t bytes, uint64_t offset);
/* It may drop any other object, or fail to keep this one. */
void spool_add(struct spool *spool, uint64_t tag, struct str object);
/* Drops the objects that were not used since the last call. */
void spool_trim(struct spool *spool);

#endif
