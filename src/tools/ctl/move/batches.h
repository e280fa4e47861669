/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ silently skips the compressed batches of a stream when a shovel reads it. */
#ifndef TOKKI_TOOLS_CTL_MOVE_BATCHES_H
#define TOKKI_TOOLS_CTL_MOVE_BATCHES_H

#include "tools/ctl/move/account.h"

/* Enters the messages of such batches in the account as left behind. */
void batches_count(struct move *move, struct account *account);

#endif
