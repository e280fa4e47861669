/* SPDX-License-Identifier: Apache-2.0 */
/* A broadcast is a message for so many queues that it takes several turns, so that other clients need not wait for it. */
#ifndef TOKKI_BROKER_BROADCAST_H
#define TOKKI_BROKER_BROADCAST_H

#include "broker/session/session.h"

/* Nothing that the publisher sends later may overtake the message. So while connection.is_broadcasting is set, the protocol
 * handles no input, and no session of the connection ends. A protocol promises the former with session_events.can_pause.
 * All other publishers reach their queues in one turn. */
#define BROADCAST_QUEUES_MIN 4096U

/* Publishes along the session's route, whose targets must all be queues. `is_kept` says that some of them store
 * the message. Returns true if it has taken the message's reference, and false if the caller has to publish it. */
MUST_CHECK bool broadcast_begin(struct session *session, const struct message *message,
                                bool is_kept);

#endif
