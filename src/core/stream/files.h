/* SPDX-License-Identifier: Apache-2.0 */
/* At a start: are the files there that the log says a stream has? */
#ifndef TOKKI_CORE_STREAM_FILES_H
#define TOKKI_CORE_STREAM_FILES_H

#include "core/stream/stream.h"
#include "storage/log/log.h"

/* After its replay. ERR_CORRUPT: a file is missing or truncated. With --recover all files are read and mended instead, and
 * the report says what that has cost. */
MUST_CHECK int stream_check_files(struct stream_queue *stream, struct log *log,
                                  struct log_error *error);
/* A crash may leave chunks in the last file that the log has never learned of. Other chunks will get their positions,
 * and a later --recover must not take the old ones instead. */
void stream_cut_last_file(const struct stream_queue *stream);

#endif
