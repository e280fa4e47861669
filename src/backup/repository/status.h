/* SPDX-License-Identifier: Apache-2.0 */
/* What metrics, findings and health checks know of scheduled backups, or of a standby. */
#ifndef TOKKI_BACKUP_REPOSITORY_STATUS_H
#define TOKKI_BACKUP_REPOSITORY_STATUS_H

#include "backup/failure.h"

#include <pthread.h>

enum backup_role {
    BACKUP_ROLE_NONE,
    BACKUP_ROLE_SCHEDULED,
    BACKUP_ROLE_STANDBY,
    BACKUP_ROLE_DRILL
};

struct backup_facts {
    enum backup_role role;
    uint64_t since_ms; /* The role began then, by the wall clock. */
    uint64_t
        newest_ms; /* This is the time of the last good backup, or of the one that a standby has; 0 if there is none. */
    uint64_t promoted_ms;        /* A promoted standby began with the backup of this time. */
    bool is_refused;             /* The place belongs to somebody else. */
    struct backup_failure error; /* It is empty if the last attempt has succeeded. */
};

/* Owner: the program, which initializes the mutex. Thread: any. */
struct backup_status {
    pthread_mutex_t mutex;
    struct backup_facts facts;
};

struct backup_facts backup_status_get(struct backup_status *status);
void backup_status_set(struct backup_status *status, const struct backup_facts *facts);
enum backup_role backup_status_role(struct backup_status *status);

/* Without a backup the age counts from since_ms, so that an alert on it fires, too. */
uint64_t backup_age_s(const struct backup_facts *facts);

#endif
