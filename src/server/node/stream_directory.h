/* SPDX-License-Identifier: Apache-2.0 */
/* stream.data_dir: the files of streams in another directory than the message store. */
#ifndef TOKKI_SERVER_NODE_STREAM_DIRECTORY_H
#define TOKKI_SERVER_NODE_STREAM_DIRECTORY_H

#include "server/settings/settings.h"
#include "storage/disk/disk.h"

/* ERR_REFUSED: the node would miss its streams there, or find those of another node; `errors` says what to do. */
int stream_directory_check(const struct settings *settings, struct lines *errors);

/* Checks, opens and locks the directory. The caller holds the lock of the data directory, and frees `*out`, which is
 * NULL if streams are in the data directory. What is wrong is in `errors`. */
MUST_CHECK int stream_directory_open(const struct settings *settings, struct disk **out,
                                     struct lines *errors);

/* From now on, earlier copies of the data directory are refused. Call it when the node has stopped, and holds both locks. */
void stream_directory_mark(const struct settings *settings);

/* Deletes the node's files there, before its data directory is erased. Errors: -errno, ERR_IN_USE. */
MUST_CHECK int stream_directory_erase(const struct settings *settings);

#endif
