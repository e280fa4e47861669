/* SPDX-License-Identifier: Apache-2.0 */
/* The header x-opt-delivery-delay of a new message becomes x-opt-delivery-time. */
#ifndef TOKKI_BROKER_EXCHANGE_DELIVERY_DELAY_H
#define TOKKI_BROKER_EXCHANGE_DELIVERY_DELAY_H

#include "broker/session/publication.h"

/* A job, a shovel or a restore publishes the message again, and a delay would begin anew each time. A time stays the same.
 * This gives `message` another image, which `publication` then describes. A delay that is no positive number is ignored. */
void delivery_delay_apply(struct broker_shard *here, struct publication *publication,
                          struct message *message);

#endif
