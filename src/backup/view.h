/* SPDX-License-Identifier: Apache-2.0 */
/* A view: the pieces of a manifest as a data directory that cannot be written. The log's own code reads it. */
#ifndef TOKKI_BACKUP_VIEW_H
#define TOKKI_BACKUP_VIEW_H

#include "backup/copy.h"
#include "backup/damage.h"

/* The pieces lie on `below`, and are opened with those of `flags` (DISK_DIRECT, DISK_READ_ONLY) that fit. With
 * DISK_DIRECT all ranges of files that are opened so must be whole blocks. Both arguments are borrowed. Freed by:
 * disk_free. */
MUST_CHECK struct disk *view_new(struct disk *below, unsigned flags,
                                 const struct manifest *manifest);
/* The same of a damaged backup: flipped bits are corrected, and what is missing or unreadable reads as zeros. It borrows
 * `damage`, too. */
struct disk *view_new_of_damaged(struct disk *below, const struct manifest *manifest,
                                 const struct backup_damage *damage);

/* The pieces of streams lie on `disk`, which is borrowed, and not with the others. */
void view_set_stream_disk(struct disk *view, struct disk *disk);
/* From now on the view reads at the rate of `copier`, which it borrows. One thread at a time may use the two. */
void view_limit_rate(struct disk *view, struct copier *copier);

#endif
