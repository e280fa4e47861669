/* SPDX-License-Identifier: Apache-2.0 */
/* A will is late while it waits for queues that were down when it was published, or for a majority to retain it.
 *
 * The session's record keeps it with what it has not reached, so it outlives a stop or crash of its node. An ended session
 * keeps its record for that. */
#ifndef TOKKI_MQTT_LATE_WILLS_H
#define TOKKI_MQTT_LATE_WILLS_H

#include "proto/mqtt/conn/session.h"
#include "proto/mqtt/store/will.h"

static inline bool mqtt_will_is_late(const struct mqtt_session *session)
{
    return session->record.will_rest.len > 0;
}

/* An attempt to publish the session's will has left `rest`, which this takes. The will is kept or dropped. */
void mqtt_late_will_keep(struct mqtt_session *session, struct will_rest rest);
/* Is it too early for the next attempt of the session's late will? */
bool mqtt_late_will_waits(const struct mqtt_session *session);
/* Has the session take a step when that attempt is due. */
void mqtt_late_will_plan(struct mqtt_session *session);
/* The session's will, if it was late, no longer counts towards the limit. */
void mqtt_late_will_release(struct mqtt_session *session);

#endif
