/* SPDX-License-Identifier: Apache-2.0 */
/* Decides at the program's start whether it is a standby or a broker. */
#ifndef TOKKI_SERVER_NODE_STANDBY_START_H
#define TOKKI_SERVER_NODE_STANDBY_START_H

#include "backup/standby/standby.h"
#include "server/settings/settings.h"

/* `*out` is NULL if the program is to be a broker. Otherwise it borrows all arguments but `errors`, and does not follow yet. */
MUST_CHECK int standby_start(const struct settings *settings, const char *node_name,
                             struct backup_status *status, struct standby **out,
                             struct lines *errors);

#endif
