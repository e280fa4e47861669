/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ silently skips the compressed batches of a stream unless a shovel reads it over the stream protocol. */
#ifndef TOKKI_TOOLS_CTL_MOVE_BATCHES_H
#define TOKKI_TOOLS_CTL_MOVE_BATCHES_H

#include "tools/ctl/move/account.h"

/* Each stream of RabbitMQ gets one of these members in the survey: the port for its shovel, or why it must use AMQP. */
#define STREAM_PORT "src-stream-port"
#define STREAM_PORT_OBSTACLE "stream_port_obstacle"

/* Tries the stream port for each stream of the survey. */
void batches_try_stream_port(struct move *move);
/* For the streams that were read over AMQP, enters the messages of such batches in the account as left behind. */
void batches_count(struct move *move, struct account *account);

#endif
