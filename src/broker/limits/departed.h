/* SPDX-License-Identifier: Apache-2.0 */
/* Departed publishers: connections whose client has closed its socket while its publishes were blocked. */
#ifndef TOKKI_BROKER_LIMITS_DEPARTED_H
#define TOKKI_BROKER_LIMITS_DEPARTED_H

#include "broker/state/broker_shard.h"

/* A script without confirms writes its messages and exits, so the socket has their only copy. The connection stays until
 * they can be read. It holds a file descriptor and a socket buffer meanwhile, so the number of such connections is limited.
 * They do not count for max-connections, where they would keep out the consumers that can end the alarm. */

/* Sets connection->has_departed. False: the node keeps too many already, and nothing has changed. */
MUST_CHECK bool departed_add(struct broker_shard *broker, struct connection *connection);
/* The connection ends. It need not have departed. */
void departed_remove(struct broker_shard *broker, struct connection *connection);

#endif
