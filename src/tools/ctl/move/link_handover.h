/* SPDX-License-Identifier: Apache-2.0 */
/* Hands the source's own shovels and upstreams over to the target. */
#ifndef TOKKI_TOOLS_CTL_MOVE_LINK_HANDOVER_H
#define TOKKI_TOOLS_CTL_MOVE_LINK_HANDOVER_H

#include "tools/ctl/move/move.h"

/* Returns true if the link has a queue of its own at an exchange. Two copies of it both get each message. */
bool link_handover_reads_exchange(const struct move *move, const json_t *link);
/* This is one of the checks before a move (checks.h). */
void link_handover_check(struct move *move);
/* Imports the links. Returns the exit code; errors are printed. */
MUST_CHECK int link_handover_import(struct move *move);

#endif
