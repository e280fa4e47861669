/* SPDX-License-Identifier: Apache-2.0 */
/* The other broker routes a message of the outbox, so its publisher's confirm waits until it has left the outbox. */
#ifndef TOKKI_BROKER_SESSION_OUTBOX_CONFIRMS_H
#define TOKKI_BROKER_SESSION_OUTBOX_CONFIRMS_H

#include "broker/session/publish_part.h"

/* Publishers must go on while the other broker is slow or down, so the wait is limited. The outbox promises this to its
 * consumer: if a delivery is not flagged as redelivered, its publisher gets no confirm for this long, or until the ack.
 * All functions take a queue with `is_outbox`, and run on its shard. */
#define OUTBOX_PROMISE_MS 700U
/* Most messages without that promise are merely slow. So a queue.declare of the outbox, which works from any node, counts
 * this many more consumers while the outbox has a late message: one whose publisher may have its confirm. */
#define OUTBOX_LATE_CONSUMERS 2U

bool outbox_has_late_messages(struct queue *queue);
/* The outbox is attached, or its replicas have committed a round. */
void outbox_note_messages(struct queue *queue);
/* The outbox has taken a message. Returns true if this has taken over the answer. */
COLD bool outbox_note_publish(struct queue *queue, const struct publish_part *part, lsn_t lsn);
/* Takes over confirms that need nothing more from the log or the replicas. */
void outbox_hold_confirms(struct queue *queue, const struct confirm_run *run);
/* The outbox is deleted, or cannot commit. This answers all publishers that wait. */
void outbox_end_confirms(struct queue *queue, bool is_refused);

#endif
