/* SPDX-License-Identifier: Apache-2.0 */
/* Writes data objects, several at a time, because each request to a distant store mostly waits. */
#ifndef TOKKI_BACKUP_REPOSITORY_SENDER_H
#define TOKKI_BACKUP_REPOSITORY_SENDER_H

#include "backup/copy.h"
#include "backup/repository/repository.h"

#include <pthread.h>

#define SENDER_SLOTS 4U

struct sending {
    struct object_store *store;
    char name[OBJECT_NAME_MAX];
    struct str sealed;
    pthread_t thread;
    bool has_thread;
    int rc;
    struct backup_failure failure;
};

/* The caller fills the first three members. Thread: one. Freed by: sender_finish. */
struct object_sender {
    const struct repository *repository;
    struct backup_progress *progress;
    uint64_t number; /* of the backup */
    struct sending slots[SENDER_SLOTS];
    size_t next;
};

/* Begins to write `plain`, which is borrowed for the call, as the new object of `range`. An error may be that of an earlier object. */
MUST_CHECK int sender_add(struct object_sender *sender, struct str plain,
                          struct backup_range *range, struct backup_failure *failure);
/* Waits for all objects. Returns `rc`, or if that is 0 their first error. */
MUST_CHECK int sender_finish(struct object_sender *sender, int rc, struct backup_failure *failure);

#endif
