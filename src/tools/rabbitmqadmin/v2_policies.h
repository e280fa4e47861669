/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of rabbitmqadmin 2 that look into policies. Each returns the exit code. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_POLICIES_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_POLICIES_H

#include "base/str.h"
#include "tools/rabbitmqadmin/v2_commands.h"

/* Do the pattern and "apply-to" of a policy match an object? `kind` is a value of "apply-to". */
bool v2_policy_matches(const json_t *policy, struct str name, struct str kind);

/* The path of the command's row names the policies that these read. */
int v2_declare_blanket(struct v2_call *call);
int v2_declare_override(struct v2_call *call);
int v2_edit_policies(struct v2_call *call);
int v2_list_conflicting(struct v2_call *call);
int v2_list_matching(struct v2_call *call);

#endif
