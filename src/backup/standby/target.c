/* SPDX-License-Identifier: Apache-2.0 */
/* The message store runs with its threads, so it compacts itself between two backups as a broker's does. */
#include "backup/standby/target.h"

#include "backup/owner.h"
#include "base/err.h"
#include "core/recovery/marks.h"
#include "storage/log/pin.h"

#include <errno.h>
#include <sys/statvfs.h>

#define UNDER_WAY_BYTES_MAX (8U << 20)
/* A segment of this size takes the largest record of any other node. */
#define SEGMENT_BYTES_MIN (2ULL * LOG_PART_BYTES)
#define SLACK_SEGMENTS 2U
/* A promoted broker needs so much room to start. */
#define FREE_SEGMENTS 4U
/* An origin is far above the sequences of the records that a standby stages, and far below an overflow. */
#define ORIGIN_BIT (1ULL << 56)

int target_open(struct target *target, struct backup_failure *failure)
{
    struct log_settings settings =
        contents_log_settings(MAX(target->settings.segment_bytes, SEGMENT_BYTES_MIN));
    struct log_error error = {0};
    struct disk *disk = NULL;
    int rc = disk_open_directory(target->settings.data_dir, &disk);

    settings.is_threaded = true;
    settings.seed = backup_random_id();
    settings.mark = marks_of_record;
    settings.slack_bytes = SLACK_SEGMENTS * settings.segment_bytes;
    settings.checkpoint_bytes = settings.slack_bytes;
    if (rc == 0)
        rc = log_open(disk, &settings, &target->log, &error);
    if (rc == 0)
        rc = log_replay(target->log, NULL, NULL, &error);
    if (rc == 0)
        rc = log_start(target->log, &error);
    if (rc != 0) {
        target_close(target);
        return backup_fail_in_log(failure, rc, &error);
    }
    /* Messages may have hidden headers, which no record's version tells. */
    log_need_format(target->log, FORMAT_NEWEST);
    target->stage = (struct stage){.stream = log_stream(target->log, 0)};
    return 0;
}

void target_close(struct target *target)
{
    if (target->log)
        log_stop(target->log);
    log_free(target->log);
    target->log = NULL;
}

struct disk *target_stream_disk(const struct target *target)
{
    return target->settings.stream_disk ? target->settings.stream_disk : log_disk(target->log);
}

static int result_of(const struct target *target, int rc, struct backup_failure *failure)
{
    return rc == 0 ? 0
                   : backup_fail(failure, rc, "cannot write to the data directory '%s': %s",
                                 target->settings.data_dir, err_text(rc));
}

int target_keep_pace(struct target *target, struct backup_failure *failure)
{
    struct statvfs fs;

    if (statvfs(target->settings.data_dir, &fs) == 0 && fs.f_blocks > 0 &&
        (uint64_t)fs.f_bavail * fs.f_frsize < FREE_SEGMENTS * target->settings.segment_bytes)
        return result_of(target, -ENOSPC, failure);
    if (log_under_way(target->stage.stream) < UNDER_WAY_BYTES_MAX)
        return 0;
    return result_of(target, log_wait_idle(target->log), failure);
}

int target_commit(struct target *target, struct backup_failure *failure)
{
    struct log_checkpoint *checkpoint;
    uint64_t number;
    int rc;

    log_submit(target->stage.stream);
    rc = log_wait_idle(target->log);
    if (rc == 0)
        rc = disk_sync_dir(target_stream_disk(target));
    if (rc != 0)
        return result_of(target, rc, failure);
    number = log_ask_for_checkpoint(target->log);
    checkpoint = log_checkpoint_begin(target->log);
    log_checkpoint_add(checkpoint, &target->state, 0, target->stage.stream->last);
    /* It is not clean, so all messages get the redelivered flag: the old site may have delivered any of them. */
    log_checkpoint_finish(checkpoint, false);
    rc = log_wait_idle(target->log);
    if (rc == 0 && log_await_checkpoint(target->log, number, 0) != 0)
        rc = -EIO;
    return result_of(target, rc, failure);
}

void target_abandon(struct target *target)
{
    log_submit(target->stage.stream);
    log_gather_free(&target->state);
}

uint64_t target_origin(const char *lineage, uint64_t copy_id)
{
    return ORIGIN_BIT | str_hash(str_from_c(lineage), copy_id) % ORIGIN_BIT;
}
