/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a new consumer of a sharded exchange the queue with the fewest consumers in the whole cluster. */
#ifndef TOKKI_BROKER_DIVIDED_CONSUME_H
#define TOKKI_BROKER_DIVIDED_CONSUME_H

#include "broker/ops/operation_consume.h"

/* This is consume_start for a request whose `queue_name` came from divided_queue_to_read(`asked_name`). That function knows
 * only this node's queues, so the other nodes are asked first whether one of theirs has fewer consumers. */
void divided_consume_start(struct broker_shard *here, const struct consume *request,
                           struct str asked_name);

#endif
