/* SPDX-License-Identifier: Apache-2.0 */
/* The dead-letter queue that keeps what a delivery limit of the remote broker would drop during a move
 * (links/run/dead_letter_policies.h). The functions that return the exit code print their errors. */
#ifndef TOKKI_TOOLS_CTL_MOVE_DROPPED_H
#define TOKKI_TOOLS_CTL_MOVE_DROPPED_H

#include "tools/ctl/move/move.h"

#define DROPPED_RISK                                                                               \
    "have a delivery limit and no dead-letter exchange, so the remote broker drops a message "     \
    "that "                                                                                        \
    "is on its last delivery if the move is interrupted. Set a dead-letter exchange by policy "    \
    "there. The move cannot do that: %s"

/* Sets the queue up in the vhosts that the checks have chosen. Call this before shovels start. */
MUST_CHECK int dropped_begin(struct move *move);
/* After the last shovel of a queue, this removes the policies, moves the kept messages to the new broker, and names them. */
MUST_CHECK int dropped_end(struct move *move);
/* For --stop, which has only the addresses in the survey's shovels. Kept messages stay where they are. A failure is a
 * warning, because the remote broker may be gone for good. */
void dropped_stop(struct move *move);

#endif
