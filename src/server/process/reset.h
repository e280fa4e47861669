/* SPDX-License-Identifier: Apache-2.0 */
/* A reset erases the node's message store and its part in a cluster.
 *
 * It removes many files, and a part of them would pass for damage or for an older state. So it first renames the format file,
 * which needs no room, and removes that file last. A start that finds the renamed file finishes the reset. */
#ifndef TOKKI_SERVER_PROCESS_RESET_H
#define TOKKI_SERVER_PROCESS_RESET_H

#include "server/settings/settings.h"
#include "storage/disk/disk.h"

/* `held` is the data directory, from store_hold. Errors: -errno. */
MUST_CHECK int reset_erase(const struct settings *settings, struct disk *held);
/* Returns whether a reset has begun in the data directory, and has not ended. */
bool reset_is_unfinished(const struct settings *settings);
/* Finishes such a reset before the program opens the data directory, and does nothing otherwise. `errors` explains a failure. */
MUST_CHECK int reset_finish(const struct settings *settings, struct lines *errors);

#endif
