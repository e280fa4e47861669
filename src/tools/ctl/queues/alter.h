/* SPDX-License-Identifier: Apache-2.0 */
/* The command alter_queue. */
#ifndef TOKKI_TOOLS_CTL_QUEUES_ALTER_H
#define TOKKI_TOOLS_CTL_QUEUES_ALTER_H

#include "tools/ctl/cli/commands.h"

int run_alter_queue(struct invocation *invocation, const struct command *command);

#endif
