/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the definitions that move, and imports them at the target. The functions that return the exit code print their errors. */
#ifndef TOKKI_TOOLS_CTL_MOVE_TOPOLOGY_H
#define TOKKI_TOOLS_CTL_MOVE_TOPOLOGY_H

#include "tools/ctl/move/move.h"

/* Removes from the survey's definitions what must not or cannot move, and reports it. No broker is changed. */
void topology_prepare(struct move *move);
/* Imports only users, vhosts, permissions and exchanges, which is what a client needs to publish. */
MUST_CHECK int topology_import_access(struct move *move);
MUST_CHECK int topology_import_all(struct move *move);
/* Takes `definitions`. */
MUST_CHECK int topology_import(struct move *move, json_t *definitions);

#endif
