/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the queues whose messages a length limit or a TTL would drop after they have moved. */
#ifndef TOKKI_TOOLS_CTL_MOVE_BACKLOGS_H
#define TOKKI_TOOLS_CTL_MOVE_BACKLOGS_H

#include "tools/ctl/move/move.h"

/* This is one of the checks before a move (checks.h). */
void backlogs_check(struct move *move);
/* After the import, this asks both brokers which backlogs a limit of the target would drop. It puts their queues into
 * the index `found` (objects.h), each with a member "why". Returns the exit code; errors are printed. */
MUST_CHECK int backlogs_find_endangered(struct move *move, json_t *found);

#endif
