/* SPDX-License-Identifier: Apache-2.0 */
/* The message store that a standby fills. It only gets records that a replay ignores, so its state is its last checkpoint. */
#ifndef TOKKI_BACKUP_STANDBY_TARGET_H
#define TOKKI_BACKUP_STANDBY_TARGET_H

#include "backup/contents.h"

/* All is borrowed. */
struct target_settings {
    const char *data_dir;
    struct disk *stream_disk; /* NULL: the files of streams are in the data directory. */
    uint64_t segment_bytes;
};

/* The caller fills the settings. Thread: one at a time. */
struct target {
    struct target_settings settings;
    struct log *log; /* NULL while it is closed */
    struct stage stage;
    struct log_gather state; /* the next checkpoint */
};

MUST_CHECK int target_open(struct target *target, struct backup_failure *failure);
void target_close(struct target *target);
struct disk *target_stream_disk(const struct target *target);

/* Call it after staging. It waits if the disk is behind, and fails before the disk is full. */
MUST_CHECK int target_keep_pace(struct target *target, struct backup_failure *failure);
/* Makes target->state the state of the data directory. After an error the directory has that state or the one before. */
MUST_CHECK int target_commit(struct target *target, struct backup_failure *failure);
/* Forgets target->state. What was staged stays in the message store until the next commit. */
void target_abandon(struct target *target);

/* Names the copy of a queue in which a position always means the same message. A standby stores this number as the sequence
 * of the lane or stream, which may begin anywhere, so that it is committed together with the messages. */
uint64_t target_origin(const char *lineage, uint64_t copy_id);

/* Where a round takes a lane or a stream from. */
struct origin {
    uint64_t id;     /* target_origin */
    bool is_replica; /* Its messages have names that all replicas share. */
};

#endif
