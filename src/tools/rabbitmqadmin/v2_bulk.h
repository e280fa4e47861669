/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of rabbitmqadmin 2 that change many objects at once. Each returns the exit code. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_BULK_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_BULK_H

#include "tools/rabbitmqadmin/v2_commands.h"

/* Deletes those objects in the list at the command's path whose names match --name-pattern. */
int v2_delete_multiple(struct v2_call *call);

/* Turns TLS peer verification on or off in all parameters at the command's path; its `body` names the member with the URIs. */
int v2_set_peer_verification(struct v2_call *call);

#endif
