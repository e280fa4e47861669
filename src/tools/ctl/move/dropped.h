/* SPDX-License-Identifier: Apache-2.0 */
/* The dead-letter queue that keeps what a delivery limit of the remote broker would drop during a move.
 *
 * RabbitMQ counts a delivery whenever a shovel fails, and without a dead-letter exchange it drops a message that was on
 * its last one. So a policy of the lowest priority gives its quorum queues that exchange. A queue that has a policy of
 * the operator goes without. To override that policy would hide the operator's changes while our nodes are down, and an
 * outdated length limit loses far more than a last delivery. */
#ifndef TOKKI_TOOLS_CTL_MOVE_DROPPED_H
#define TOKKI_TOOLS_CTL_MOVE_DROPPED_H

#include "tools/ctl/move/move.h"

#define DROPPED_RISK                                                                               \
    "If the move is interrupted, the remote broker drops a message that is on its last delivery. " \
    "Give them a dead-letter queue there first. The move cannot do that: %s"

/* These two return the exit code, and print their errors. */

/* Sets the queue up in the vhosts of `protected_queues`. Call this before shovels start. */
MUST_CHECK int dropped_begin(struct move *move);
/* After the last shovel of a queue, this removes the policy, moves the kept messages to the new broker, and names them. */
MUST_CHECK int dropped_end(struct move *move);

/* This is for --stop, which has only the addresses in the survey's shovels. Kept messages stay where they are. A failure
 * is a warning, because the remote broker may be gone for good. */
void dropped_stop(struct move *move);

#endif
