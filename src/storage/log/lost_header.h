/* SPDX-License-Identifier: Apache-2.0 */
/* For --recover: the header of a segment whose first block is destroyed is made anew from its batches. */
#ifndef TOKKI_STORAGE_LOG_LOST_HEADER_H
#define TOKKI_STORAGE_LOG_LOST_HEADER_H

#include "storage/log/log_internal.h"

/* Fills `out`, and writes it to the file unless the log is read-only. Its `previous_end` is 0, which stands for unknown.
 * ERR_CORRUPT: no batch is whole, or they disagree about the salt. */
MUST_CHECK int lost_header_rebuild(struct log *log, uint64_t number, struct segment_header *out);

#endif
