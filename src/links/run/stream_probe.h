/* SPDX-License-Identifier: Apache-2.0 */
/* A probe finds out whether a remote source is a stream, before it has delivered anything.
 *
 * The protocol does not describe a queue. So the consumer gets an argument that means nothing to a queue, and that a stream
 * refuses. An accepted probe proves nothing, because the streams of TokkiMQ 0.11.0 accept it too. */
#ifndef TOKKI_LINKS_RUN_STREAM_PROBE_H
#define TOKKI_LINKS_RUN_STREAM_PROBE_H

#include "links/endpoint/end.h"

#define STREAM_PROBE_BYTES_MAX 48U

/* Writes the probe's argument and returns true, unless the server takes no probe, or `given` has that argument already. */
bool stream_probe_put(struct writer *arguments, const struct end *source, struct str given);
/* Returns true if this reply to a probing consumer comes from a stream. */
bool stream_probe_is_refused(const struct end *source, const struct end_reply *reply);
/* Over AMQP 1.0, a stream refuses the probe by ending the session. Returns true if `reason` is that refusal. */
bool stream_probe_has_ended_session(const char *reason);
/* Returns true if the reason proves nothing, but a consumer without the probe might succeed. */
bool stream_probe_may_have_crashed_session(const char *reason);

#endif
