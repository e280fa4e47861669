/* SPDX-License-Identifier: Apache-2.0 */
/* Moves the default queue type of the vhost that -p names, since the definitions of a single vhost lack it. */
#ifndef TOKKI_TOOLS_CTL_MOVE_DEFAULT_TYPE_H
#define TOKKI_TOOLS_CTL_MOVE_DEFAULT_TYPE_H

#include "tools/ctl/move/move.h"

/* Returns "" without -p, or if the type cannot be read. The result lasts as long as the move. */
const char *default_type_at_source(struct move *move);
/* Reports that the target's type will change, or why it will not. */
void default_type_check(struct move *move);
/* Makes the change that default_type_check has reported. Returns the exit code. */
MUST_CHECK int default_type_import(struct move *move);

#endif
