/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the queues whose messages a length limit or a TTL would drop after they have moved. */
#ifndef TOKKI_TOOLS_CTL_MOVE_BACKLOGS_H
#define TOKKI_TOOLS_CTL_MOVE_BACKLOGS_H

#include "tools/ctl/move/move.h"

/* This member of a queue becomes a key of its shovel. */
#define REMOTE_LIMITS "remote-limits"

/* This is one of the checks before a move (checks.h). */
void backlogs_check(struct move *move);
/* Returns true for a policy or operator policy whose limits could drop what the target has now. */
bool backlogs_policy_would_drop(const struct move *move, const json_t *row);
/* After the import, this puts the source's queues into the index `found` (objects.h). Each gets REMOTE_LIMITS, and
 * "why" if it must have no shovel. Returns the exit code; errors are printed. */
MUST_CHECK int backlogs_judge(struct move *move, json_t *found);

#endif
