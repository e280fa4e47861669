/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a new consumer of a sharded exchange the queue with the fewest consumers in the whole cluster. */
#ifndef TOKKI_BROKER_DIVIDED_CONSUME_H
#define TOKKI_BROKER_DIVIDED_CONSUME_H

#include "broker/ops/operation_consume.h"

/* This is consume_start for a `queue_name` that a user has chosen, which may be a sharded exchange's. The consumer may get
 * another queue than divided_queue_to_read names, because the consumers of other nodes count, too. No
 * queue gets a second consumer while a reachable one has none. */
void divided_consume_start(struct broker_shard *here, const struct consume *request);

#endif
