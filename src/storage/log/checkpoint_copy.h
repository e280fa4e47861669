/* SPDX-License-Identifier: Apache-2.0 */
/* The second file of each checkpoint, which --recover reads when the first is missing or damaged.
 *
 * After compaction only the checkpoint knows the definitions, and which messages belong to which queue. So its loss would
 * cost everything. The copy gets its name before the checkpoint does, and goes with it. A full disk may leave a checkpoint
 * without a copy, because freeing room comes first; another checkpoint follows when there is room. */
#ifndef TOKKI_STORAGE_LOG_CHECKPOINT_COPY_H
#define TOKKI_STORAGE_LOG_CHECKPOINT_COPY_H

#include "storage/log/log_internal.h"

#define CHECKPOINT_COPY_NEW "copy-checkpoint.new"

void checkpoint_copy_name(const struct log *log, uint64_t number, char name[DISK_NAME_MAX]);

/* ---- at a start ---- */

/* For each name in the directory, once its id and log->checkpoint are known. */
void checkpoint_copy_read_name(struct log *log, const char *name);
/* log->checkpoint is to be read from its copy. The files stay as they are until checkpoint_copy_start. */
void checkpoint_copy_use(struct log *log);
/* The copy that was read becomes the checkpoint, and copies that a crash has left go. Errors: -errno. */
MUST_CHECK int checkpoint_copy_start(struct log *log);

/* ---- while the log runs ---- */

/* Renames the copy of the present checkpoint to `name`, for a file that finds no room. False: there is none, or a backup needs
 * it. Thread: the helper's. */
MUST_CHECK bool checkpoint_copy_lend_file(struct log *log, const char *name);
/* Asks for a checkpoint if the newest one has no copy. Any thread. */
void checkpoint_copy_request(struct log *log);

#endif
