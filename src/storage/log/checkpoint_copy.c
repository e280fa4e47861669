/* SPDX-License-Identifier: Apache-2.0 */
/* The names have the directory's id, because a reset by an older program leaves the files behind. */
#include "storage/log/checkpoint_copy.h"

#include "storage/log/erase.h"

#include <stdio.h>
#include <stdlib.h>

void checkpoint_copy_name(const struct log *log, uint64_t number, char name[DISK_NAME_MAX])
{
    (void)snprintf(name, DISK_NAME_MAX, CHECKPOINT_COPY_PREFIX "%016llx-%016llx",
                   (unsigned long long)log->directory_id, (unsigned long long)number);
}

/* ---- at a start ---- */

void checkpoint_copy_read_name(struct log *log, const char *name)
{
    const char *dash = strrchr(name, '-');
    uint64_t number = dash ? strtoull(dash + 1, NULL, 16) : 0;
    char own[DISK_NAME_MAX];

    if (!str_starts_with(str_from_c(name), STR(CHECKPOINT_COPY_PREFIX)))
        return;
    checkpoint_copy_name(log, number, own);
    if (strcmp(name, own) != 0)
        number = 0;
    log->copies.newest = MAX(log->copies.newest, number);
    if (number != 0 && number == log->checkpoint)
        log->copied_checkpoint = number;
    else
        log->copies.has_others = true;
}

void checkpoint_copy_use(struct log *log)
{
    log->copies.is_read = true;
    log->copied_checkpoint = 0;
}

int checkpoint_copy_start(struct log *log)
{
    static const char *const copies[] = {CHECKPOINT_COPY_PREFIX, NULL};
    char copy[DISK_NAME_MAX];
    char name[DISK_NAME_MAX];
    int rc = 0;

    checkpoint_copy_name(log, log->checkpoint, copy);
    checkpoint_name(log->checkpoint, name);
    if (log->copies.is_read && (rc = disk_rename(log->disk, copy, name)) == 0) {
        log->copies.is_read = false;
        rc = disk_sync_dir(log->disk);
    }
    /* The copy of a checkpoint that never got its name must not pass for that of the next one with this number. */
    if (rc == 0 && log->copies.has_others)
        rc = log_directory_remove(log->disk, copies, copy);
    return rc;
}

/* ---- while the log runs ---- */

bool checkpoint_copy_lend_file(struct log *log, const char *name)
{
    char from[DISK_NAME_MAX];
    uint64_t number;

    pthread_mutex_lock(&log->mutex);
    number = log->copied_checkpoint == log->pinned_checkpoint ? 0 : log->copied_checkpoint;
    if (number != 0)
        log->copied_checkpoint = 0;
    pthread_mutex_unlock(&log->mutex);
    checkpoint_copy_name(log, number, from);
    /* Without the sync, a power cut could leave the old name on other contents. */
    return number != 0 && disk_rename(log->disk, from, name) == 0 && disk_sync_dir(log->disk) == 0;
}

void checkpoint_copy_request(struct log *log)
{
    bool is_missing;

    pthread_mutex_lock(&log->mutex);
    is_missing = log->copied_checkpoint != log->checkpoint;
    pthread_mutex_unlock(&log->mutex);
    if (is_missing)
        log_ask_for_room(log);
}
