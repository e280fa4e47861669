/* SPDX-License-Identifier: Apache-2.0 */
/* Cold segments: where the cleaner writes what it moves. */
#ifndef TOKKI_STORAGE_COLD_SEGMENT_H
#define TOKKI_STORAGE_COLD_SEGMENT_H

#include "storage/log/log_internal.h"

/* A file that is being made. */
#define COLD_NEW "cold.new"

/* The most bytes of parts in one batch. A part of the largest size fits. */
#define COLD_BATCH_BYTES (2U * 1024U * 1024U)

/* After the open: numbers go on behind those that are there. */
void cold_segment_init(struct log *log);
void cold_segment_fini(struct log *log);
/* The next write begins another segment, and this one is removed when nothing in it is needed. Thread: the helper's. */
void cold_segment_close(struct log *log);
/* Write and sync these moved parts, which stay the caller's, and turn the table of places to them.
 * -errno: those that do not fit a place stay where they were; a failed sync too, since nobody was
 * told anything. Thread: the helper's. */
MUST_CHECK int cold_segment_write(struct log *log, struct log_part *parts);

#endif
