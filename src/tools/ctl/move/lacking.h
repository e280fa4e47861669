/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what the target of a move lacks. It is reported and removed from the definitions, since it would fail their import. */
#ifndef TOKKI_TOOLS_CTL_MOVE_LACKING_H
#define TOKKI_TOOLS_CTL_MOVE_LACKING_H

#include "tools/ctl/move/move.h"

/* For import-from. The broker's own tables and its reader of definitions decide, so no node is needed. */
void remove_what_tokkimq_lacks(struct move *move);
/* For export-to. The version and the plugins of the remote broker decide. */
void remove_what_rabbitmq_lacks(struct move *move);

#endif
