/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of QoS 2 that a client has published and not released, for a session that cannot store their packet ids. */
#ifndef TOKKI_PROTO_MQTT_STORE_UNRELEASED_H
#define TOKKI_PROTO_MQTT_STORE_UNRELEASED_H

#include "base/id_map.h"
#include "proto/mqtt/codec/codec.h"
#include "proto/mqtt/codec/id_set.h"

/* The session keeps these in memory, to recognise a resend on its next connection. During a partition the client may have
 * released an id at another node, and have used it again. So the id alone proves nothing: a resend must also have the DUP
 * flag, and the same topic and payload. In any doubt the message is published again.
 *
 * All 0: empty. Owner: the session. Thread: its shard. Freed by: unreleased_clear. */
struct unreleased {
    struct id_map messages; /* Its keys are packet ids. */
};

/* The message has been routed, but its queues have not confirmed it yet. */
void unreleased_add(struct unreleased *unreleased, const struct mqtt_publish *publish);
/* Call this when the queues have answered all publishes. Of the messages that are not confirmed yet, it confirms those whose
 * packet ids are in `taken`, and forgets the rest. */
void unreleased_confirm(struct unreleased *unreleased, const struct id_set *taken);
/* Returns true for the resend of a confirmed message. Any other message ends the earlier use of its id. */
MUST_CHECK bool unreleased_recognise(struct unreleased *unreleased,
                                     const struct mqtt_publish *publish);
/* Returns whether the id was there. */
bool unreleased_remove(struct unreleased *unreleased, uint16_t id);
void unreleased_clear(struct unreleased *unreleased);

#endif
