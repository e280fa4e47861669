/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses a move whose remote broker is our own node. Its shovels would requeue each message for ever. */
#ifndef TOKKI_TOOLS_CTL_MOVE_OWN_ADDRESS_H
#define TOKKI_TOOLS_CTL_MOVE_OWN_ADDRESS_H

#include "tools/ctl/move/move.h"

/* Returns an exit code, after both sides were described. A proxy or a node on another machine is not recognised. */
MUST_CHECK int own_address_check(struct move *move);

#endif
