/* SPDX-License-Identifier: Apache-2.0 */
/* A new vhost gets the users, operator policies and limits of the target's configuration, even if the operator has removed
 * them from that vhost at the source. They are named and not deleted, because the new configuration may want them. */
#ifndef TOKKI_TOOLS_CTL_MOVE_VHOST_DEFAULTS_H
#define TOKKI_TOOLS_CTL_MOVE_VHOST_DEFAULTS_H

#include "tools/ctl/move/move.h"

/* In a dry run, this lists the vhosts that would be new at a target whose configuration has such defaults. */
void vhost_defaults_announce(struct move *move);
/* After a full import, this prints a warning for each such setting that the source lacks. */
void vhost_defaults_name_added(struct move *move);

#endif
