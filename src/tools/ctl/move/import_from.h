/* SPDX-License-Identifier: Apache-2.0 */
/* The command import-from: definitions and messages of another broker move to this one (docs/move-in.md). */
#ifndef TOKKI_MAIN_CTL_IMPORT_FROM_H
#define TOKKI_MAIN_CTL_IMPORT_FROM_H

#include "tools/ctl/cli/commands.h"

/* For the table of commands. */
int import_from(struct invocation *invocation, const struct command *command);

#endif
