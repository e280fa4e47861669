/* SPDX-License-Identifier: Apache-2.0 */
/* A plan: a manifest without checksums, of all that a backup has to hold. */
#ifndef TOKKI_BACKUP_PLAN_H
#define TOKKI_BACKUP_PLAN_H

#include "backup/contents.h"
#include "backup/manifest.h"

/* Adds the pieces that a start needs of `pinned`, whose contents these are, and the files of its streams. It leaves out
 * the messages of the queues in the plan's `left_out`. */
void plan_make(const struct manifest *pinned, struct contents *contents, struct manifest *plan);

/* Does it lie with the files of streams? */
bool piece_is_of_stream(const struct backup_piece *piece);

/* What `wanted` has and `held` has not. `out` is the caller's. */
void ranges_subtract(const struct backup_ranges *wanted, const struct backup_ranges *held,
                     struct backup_ranges *out);

/* Chooses the pieces of the last backup that this one reads again: all, or those that were not read for the longest time.
 * The result has a flag for each piece, and is the caller's (mem_free). */
bool *plan_checks(const struct manifest *last, bool takes_all);

#endif
