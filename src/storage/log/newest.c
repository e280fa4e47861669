/* SPDX-License-Identifier: Apache-2.0 */
/* The names have the directory's id, because a reset by an older program leaves the files behind. */
#include "storage/log/newest.h"

#include "base/err.h"
#include "base/log.h"
#include "storage/log/checkpoint_copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define OF_SEGMENT "segment"
#define OF_CHECKPOINT "checkpoint"

static void name_of(const struct log *log, const char *kind, uint64_t number,
                    char name[DISK_NAME_MAX])
{
    (void)snprintf(name, DISK_NAME_MAX, NEWEST_PREFIX "%s-%016llx-%016llx", kind,
                   (unsigned long long)log->directory_id, (unsigned long long)number);
}

static void read_kind(const struct log *log, const char *name, const char *kind, uint64_t *noted)
{
    const char *dash = strrchr(name, '-');
    uint64_t number = dash ? strtoull(dash + 1, NULL, 16) : 0;
    char own[DISK_NAME_MAX];

    name_of(log, kind, number, own);
    if (strcmp(name, own) == 0)
        *noted = MAX(*noted, number);
}

void newest_read_name(struct log *log, const char *name)
{
    read_kind(log, name, OF_SEGMENT, &log->noted_segment);
    read_kind(log, name, OF_CHECKPOINT, &log->noted_checkpoint);
}

static int complain(struct log *log, const char *name, const char *reason, struct log_error *error)
{
    int rc = log_error_set(error, ERR_CORRUPT, name, 0, "%s", reason);

    if (!log->settings.recovers)
        return rc;
    log_report(log, error);
    return 0;
}

/* A crash may leave the copy of a checkpoint that never got its name, but not that of a later one. --recover takes even
 * that copy: it is whole, and if its checkpoint did get a name, the older one may lack its segments by now. */
static int check_checkpoint(struct log *log, struct log_error *error)
{
    uint64_t copy = log->copies.newest;
    uint64_t wanted = MAX(log->noted_checkpoint, copy > log->checkpoint + 1 ? copy : 0);
    bool is_missing = log->checkpoint < wanted;
    char name[DISK_NAME_MAX];

    if (log->settings.recovers && copy > log->checkpoint) {
        log->checkpoint = copy;
        checkpoint_copy_use(log);
    }
    if (!is_missing)
        return 0;
    checkpoint_name(wanted, name);
    if (copy < wanted)
        return complain(log, name, "the newest checkpoint is missing", error);
    if (!log->settings.recovers)
        return complain(log, name, "the newest checkpoint is missing; --recover uses its copy",
                        error);
    (void)log_error_set(error, 0, name, 0, "the checkpoint is missing, so its copy was used");
    log_report_repair(log, error);
    return 0;
}

int newest_check(struct log *log, struct log_error *error)
{
    char name[DISK_NAME_MAX];
    uint64_t newest = 0;
    int rc = 0;

    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        if (!segment_is_cold(segment))
            newest = segment->header.number;
    segment_name(log->noted_segment, name);
    if (newest < log->noted_segment)
        rc = complain(log, name,
                      "the newest segment is missing, and with it the latest messages of any queue",
                      error);
    return rc == 0 ? check_checkpoint(log, error) : rc;
}

/* A failure leaves the old name, which is still true; the next call tries again. */
static void note(struct log *log, const char *kind, uint64_t *noted, uint64_t number)
{
    struct disk_file *file = NULL;
    char from[DISK_NAME_MAX];
    char to[DISK_NAME_MAX];
    int rc = -ENOENT;

    name_of(log, kind, *noted, from);
    name_of(log, kind, number, to);
    if (*noted != 0)
        rc = number == 0 ? disk_unlink(log->disk, from) : disk_rename(log->disk, from, to);
    if (rc == -ENOENT && number != 0 && (rc = disk_open(log->disk, to, DISK_CREATE, &file)) == 0)
        disk_close(file);
    if (rc == 0)
        *noted = number;
    else
        log_warn_rarely(
            "cannot note the newest file of the message store; the next one tries again",
            "file=%s error='%s'", to, err_text(rc));
}

int newest_note_segment(struct log *log, uint64_t number)
{
    if (number == log->noted_segment)
        return 0;
    note(log, OF_SEGMENT, &log->noted_segment, number);
    return disk_sync_dir(log->disk);
}

void newest_note_checkpoint(struct log *log, uint64_t number)
{
    if (number != log->noted_checkpoint)
        note(log, OF_CHECKPOINT, &log->noted_checkpoint, number);
}

bool newest_lend_file(struct log *log, const char *name)
{
    char from[DISK_NAME_MAX];

    name_of(log, OF_CHECKPOINT, log->noted_checkpoint, from);
    if (log->noted_checkpoint != 0 && disk_rename(log->disk, from, name) == 0) {
        log->noted_checkpoint = 0;
        return true;
    }
    /* The writer need not be told: it makes a new file when it misses the old one. */
    pthread_mutex_lock(&log->mutex);
    name_of(log, OF_SEGMENT, log->position.segment, from);
    pthread_mutex_unlock(&log->mutex);
    return disk_rename(log->disk, from, name) == 0;
}
