/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of rabbitmqadmin 2 that show and change its configuration file. Each returns the exit code. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_CONFIG_FILE_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_CONFIG_FILE_H

#include "tools/rabbitmqadmin/v2_commands.h"

int v2_config_show_path(struct v2_call *call);
int v2_config_show(struct v2_call *call);

/* These change the section of --node. The `body` of the command's row gives its keys; without one the section is deleted. */
int v2_config_add_node(struct v2_call *call);
int v2_config_change_node(struct v2_call *call);

#endif
