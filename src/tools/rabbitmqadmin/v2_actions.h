/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands of rabbitmqadmin 2 do. Each function returns the exit code. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_ACTIONS_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_ACTIONS_H

#include "tools/rabbitmqadmin/v2_commands.h"

/* Sends the request that the command's row describes, and prints the answer. */
int v2_run_request(struct v2_call *call);

/* These are for rows that need more than that. */
int v2_check_health(struct v2_call *call);
int v2_declare_user(struct v2_call *call);
int v2_delete_binding(struct v2_call *call);
int v2_export(struct v2_call *call);
int v2_hash_password(struct v2_call *call);
int v2_import(struct v2_call *call);
int v2_list_plugins(struct v2_call *call);
int v2_publish(struct v2_call *call);
int v2_show_endpoint(struct v2_call *call);

#endif
