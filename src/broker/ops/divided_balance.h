/* SPDX-License-Identifier: Apache-2.0 */
/* Moves spare consumers of a sharded exchange to those of its queues that have messages and no consumer. */
#ifndef TOKKI_BROKER_DIVIDED_BALANCE_H
#define TOKKI_BROKER_DIVIDED_BALANCE_H

#include "broker/session/session.h"

/* The subscription was made by the name of `exchange`, so it may be moved from now on. Thread: its shard. */
void divided_balance_add(struct subscription *subscription, struct str exchange);
/* A link declares its source, so it reads an ordinary queue with the exchange's name until the policy is set. This adds the
 * session's consumers of such queues, and lets all its consumers of sharded exchanges read what is left there.
 * It may be called repeatedly, but not while a consumer starts. Thread: the session's shard. */
void divided_balance_adopt(struct session *session);

/* These are the service's hooks. The first one frees the queue name of a subscription that has moved. */
void divided_balance_consumer_ending(const struct subscription *subscription);
void divided_balance_free(struct broker_shard *here);

#endif
