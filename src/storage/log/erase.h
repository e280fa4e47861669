/* SPDX-License-Identifier: Apache-2.0 */
/* What may be done with a log's directory while no log is open. */
#ifndef TOKKI_STORAGE_ERASE_H
#define TOKKI_STORAGE_ERASE_H

#include "storage/disk/disk.h"

/* Keep others out until disk_free, as an open log does. ERR_IN_USE: another has it. */
MUST_CHECK int log_directory_lock(struct disk *disk);
/* Remove the log with all that it holds. One that is left half removed is refused as damaged. */
MUST_CHECK int log_directory_erase(struct disk *disk);
/* Durably removes the files whose names begin with one of `prefixes`, which end with NULL, except `kept`. */
MUST_CHECK int log_directory_remove(struct disk *disk, const char *const *prefixes,
                                    const char *kept);

#endif
