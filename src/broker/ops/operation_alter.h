/* SPDX-License-Identifier: Apache-2.0 */
/* The request that alters a queue. broker/policy/alteration.h makes and checks its command. */
#ifndef TOKKI_BROKER_OPS_OPERATION_ALTER_H
#define TOKKI_BROKER_OPS_OPERATION_ALTER_H

#include "broker/commit/operation.h"

/* `operation` has the caller's fields, and `command` is borrowed. Thread: the catalog shard. */
void queue_alter_start(struct broker_shard *here, const struct operation *operation,
                       struct catalog_command *command);
/* Applies the command of another node. */
void queue_alter_by_others(struct broker_shard *here, const struct catalog_command *command);

#endif
