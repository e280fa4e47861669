/* SPDX-License-Identifier: Apache-2.0 */
/* A client's acknowledgement must not outlive, in a crash, what the client has published before it. */
#ifndef TOKKI_BROKER_CLIENT_ACK_H
#define TOKKI_BROKER_CLIENT_ACK_H

#include "broker/session/session.h"

/* A worker takes a job, publishes its result and acknowledges the job. After a crash one of the two must be there. So an
 * acknowledgement goes one of three ways:
 *
 * - All that its connection has published is known to be safe. It *counts*: the job is confirmed to its publisher, and
 *   needs no disk (core/queue/lane/unconfirmed.h).
 * - The results went to the shard of the job or to that of the connection. They are staged before the acknowledgement
 *   reaches the job, which is written and settled like any other.
 * - A result went to a third shard. The consumer gets its credit at once, but the job stays in its queue until a *fence*
 *   has come back from that shard. The fence follows the result through the same mailbox, and its answer leaves when the
 *   result is in the log's hands.
 *
 * The last two rely on the order of the log, so a connection that consumes never has its publishes deferred; what it has
 * published before is written by its first fence. A stream stages a message only at its next dispatch, so a result for a stream
 * always takes a fence. They do not cover other nodes, exchanges that route later, or a publish
 * that the protocol still holds back. Only the result's confirm does. */

/* How far a queue's shard goes with a run of deliveries. */
enum ack_step {
    ACK_COUNTED, /* it is acknowledged, and that counts */
    ACK_CREDIT,  /* only its consumer hears of it; an ordinary settle follows behind the fence */
};

/* The session publishes a message that durable queues of these shards keep. */
static inline void client_note_publish(struct session *session, uint64_t shards, bool is_to_stream)
{
    struct connection_safety *safety = &session->connection->safety;

    safety->shards |= shards;
    safety->has_deferred |= is_to_stream;
    if (!session->is_confirming || session->broker->stage.transaction != 0)
        safety->is_unknown = true;
    else if (!list_is_linked(&session->unsafe))
        list_push_back(&safety->sessions, &session->unsafe);
}

/* The connection asks for deliveries that it must acknowledge. */
static inline void client_note_consuming(struct connection *connection)
{
    struct connection_safety *safety = &connection->safety;

    safety->has_deferred |= !safety->consumes && safety->shards != 0;
    safety->consumes = true;
}

/* A commit may acknowledge a job whose result was published outside the transaction, so its barrier acts as a fence,
 * except for streams. This adds the shards to visit. Returns true if their deferred messages must be written. */
MUST_CHECK bool client_fence_commit(struct session *session);

/* Its publishes get no answers from now on. */
void client_note_session_end(struct session *session);

/* These are session_settle and session_settle_range with QUEUE_SETTLE_ACK, for an acknowledgement that the client itself
 * has sent. */
MUST_CHECK int session_acknowledge(struct session *session, uint64_t tag, bool multiple);
void session_acknowledge_range(struct session *session, uint64_t tag, uint32_t count);

/* On the queue's shard. */
void acknowledge_here(struct broker_shard *here, const struct ledger_run *run, enum ack_step step);
/* The fence has come back from this shard. */
void client_acks_fenced(struct broker_shard *here, uint16_t from);

void client_acks_init(struct broker_shard *here);
void client_acks_turn(struct broker_shard *here);
bool client_acks_are_due(const struct broker_shard *here);
void client_acks_free(struct broker_shard *here);

#endif
