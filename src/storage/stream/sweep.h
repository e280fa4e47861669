/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the files that belong to no stream, in a directory without a running archive. */
#ifndef TOKKI_STORAGE_STREAM_SWEEP_H
#define TOKKI_STORAGE_STREAM_SWEEP_H

#include "storage/stream/archive.h"

/* Like archive_sweep. */
void archive_sweep_disk(struct disk *disk, struct archive_range *kept, size_t count,
                        bool puts_aside);

#endif
