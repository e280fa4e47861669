/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the definitions of both brokers after the first import. What the source has got since then is imported,
 * and what the target has deleted stays deleted. The functions return the exit code, and print their errors. */
#ifndef TOKKI_TOOLS_CTL_MOVE_LATE_CHANGES_H
#define TOKKI_TOOLS_CTL_MOVE_LATE_CHANGES_H

#include "tools/ctl/move/move.h"

/* Call this after topology_prepare. It fills `missing` and `deleted_queues` of the survey, takes what was deleted out
 * of its definitions, and reports conflicts. No broker is changed. */
MUST_CHECK int late_changes_find(struct move *move);
/* Before a full import, this reports what it replaces, and the bindings that the source has deleted since an earlier run.
 * It takes the users and permissions that only the target has changed since then out of the definitions. */
MUST_CHECK int late_changes_check_full_import(struct move *move);
/* Imports and names what is missing. */
MUST_CHECK int late_changes_import(struct move *move);
/* Records that the target has all definitions of the survey. */
MUST_CHECK int late_changes_note_full_import(struct move *move);

#endif
