/* SPDX-License-Identifier: Apache-2.0 */
/* The orderly end of a session that may have consumers and unacknowledged deliveries. */
#ifndef TOKKI_BROKER_SESSION_CLOSE_H
#define TOKKI_BROKER_SESSION_CLOSE_H

#include "broker/session/session.h"

/* End the session: consumers are cancelled, unacknowledged messages return to their places; when all
 * shards have seen that, `done(context)` is called (perhaps at once), and the storage is free. */
void session_close(struct session *session, void (*done)(struct broker_shard *, void *context),
                   void *context);

/* The same as session_close, except that the session stays open for publishing. It gets no delivery any more, and
 * it must not be closed before `done`. */
void session_stop_consuming(struct session *session,
                            void (*done)(struct broker_shard *, void *context), void *context);

#endif
