/* SPDX-License-Identifier: Apache-2.0 */
/* Automatic offset tracking: a consumer of a stream goes on after what its tag has acknowledged. */
#ifndef TOKKI_BROKER_OPS_OFFSET_TRACKING_H
#define TOKKI_BROKER_OPS_OFFSET_TRACKING_H

#include "broker/ops/operation_consume.h"

/* The session does what a client of the stream protocol would do. It asks the leader for the offset that is stored under the
 * consumer's tag, and stores new ones there. So it does not matter which replica the consumer reads.
 *
 * The stored offset never passes a delivery that is unacknowledged or was requeued. Nobody waits for an offset to be
 * committed, so a failure repeats messages and skips none. Thread: the session's shard. */

bool offset_tracking_is_wanted(const struct consume *consume);
/* Puts the place where the consumer begins into its subscription's arguments, and runs `next` on this shard. On a failure the
 * operation has a refusal then. */
void offset_tracking_find_start(struct consume *consume, operation_step next);
/* The subscription has got its consumer, and no delivery yet. */
void offset_tracking_begin(struct subscription *subscription, bool stores_start);
/* Sends the session's offsets now, so that its next barrier follows them. */
void offset_tracking_flush(struct session *session);

/* These are the hooks of node/services.c. */
void offset_tracking_delivered(struct subscription *subscription, const struct message *message,
                               uint64_t tag);
void offset_tracking_settled(struct session *session, const struct ledger_run *run,
                             enum queue_settle_how how);
void offset_tracking_consumer_ending(const struct subscription *subscription);
void offset_tracking_session_end(struct session *session);
void offset_tracking_free(struct broker_shard *here);

#endif
