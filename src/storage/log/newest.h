/* SPDX-License-Identifier: Apache-2.0 */
/* Two empty files whose names say which segment and which checkpoint are the newest.
 *
 * Nothing else refers to these two, so without them a missing one would look like a crash before it was begun. A name is
 * given only when the name of the file that it vouches for is durable. So after a power cut it may be behind, and is never
 * ahead. A rename needs neither room on the disk nor a file descriptor. */
#ifndef TOKKI_STORAGE_LOG_NEWEST_H
#define TOKKI_STORAGE_LOG_NEWEST_H

#include "storage/log/log_internal.h"

#define NEWEST_PREFIX "newest-"

/* For each name in the directory, once its id is known. Fills log->noted_segment and log->noted_checkpoint. */
void newest_read_name(struct log *log, const char *name);
/* After the files are noted. ERR_CORRUPT: one of the two is missing, unless the log recovers. */
MUST_CHECK int newest_check(struct log *log, struct log_error *error);

/* This is the newest segment, and its name is durable. Fails only if a sync fails. Thread: the writer's. */
MUST_CHECK int newest_note_segment(struct log *log, uint64_t number);
/* The same for a checkpoint, or 0 for none. It does not sync. Thread: the helper's. */
void newest_note_checkpoint(struct log *log, uint64_t number);
/* Renames one of the two files to `name`, for a checkpoint that finds no inode. The log does without it until a later
 * checkpoint or segment can make it again. False: there is none. Thread: the helper's. */
MUST_CHECK bool newest_lend_file(struct log *log, const char *name);

#endif
