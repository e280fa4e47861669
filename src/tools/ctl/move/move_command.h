/* SPDX-License-Identifier: Apache-2.0 */
/* The commands import-from and export-to, which move definitions and messages between brokers (docs/move-in.md). */
#ifndef TOKKI_TOOLS_CTL_MOVE_MOVE_COMMAND_H
#define TOKKI_TOOLS_CTL_MOVE_MOVE_COMMAND_H

#include "tools/ctl/cli/commands.h"

#define MOVE_IMPORT "import-from"
#define MOVE_EXPORT "export-to"

/* For the table of commands. The command's name gives the direction. */
int move_command(struct invocation *invocation, const struct command *command);

#endif
