/* SPDX-License-Identifier: Apache-2.0 */
/* Moves the messages: it starts a shovel for each queue, watches it, and decides when that queue is done. */
#ifndef TOKKI_TOOLS_CTL_MOVE_TRANSFER_H
#define TOKKI_TOOLS_CTL_MOVE_TRANSFER_H

#include "tools/ctl/move/account.h"

/* Works on the open queues of the account until each has an outcome. It always ends, whatever clients do. The exit code is an
 * error only if a broker could not be asked. */
MUST_CHECK int transfer_run(struct move *move, struct account *account);

#endif
