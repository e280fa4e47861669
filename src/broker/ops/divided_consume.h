/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a new consumer of a sharded exchange the queue with the fewest consumers in the whole cluster. */
#ifndef TOKKI_BROKER_DIVIDED_CONSUME_H
#define TOKKI_BROKER_DIVIDED_CONSUME_H

#include "broker/ops/operation_consume.h"

/* This is consume_start for a request whose `queue_name` came from divided_queue_to_read(`asked_name`). That function knows
 * neither the counts of other nodes nor the consumers that are on their way, so the consumer may get another queue. No
 * queue gets a second consumer while a reachable one has none. */
void divided_consume_start(struct broker_shard *here, const struct consume *request,
                           struct str asked_name);

#endif
