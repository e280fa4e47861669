/* SPDX-License-Identifier: Apache-2.0 */
/* The command "findings". */
#ifndef TOKKI_MAIN_CTL_FINDINGS_H
#define TOKKI_MAIN_CTL_FINDINGS_H

#include "tools/ctl/cli/commands.h"

/* Prints the findings of the cluster, and fails if there is one. */
int show_findings(struct invocation *invocation, const struct command *command);

#endif
