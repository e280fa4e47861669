/* SPDX-License-Identifier: Apache-2.0 */
/* A session's key stands for its client id in the names of its record and its queues. */
#ifndef TOKKI_MQTT_SESSION_KEY_H
#define TOKKI_MQTT_SESSION_KEY_H

#include "base/str.h"

/* With this limit the name of a queue has at most 255 bytes. */
#define SESSION_KEY_MAX 230U

/* Returns the client id if it fits. Otherwise it writes the start of the id, '~' and the id's SHA-256 into `room`, which
 * must then have SESSION_KEY_MAX bytes. Keys are stored, so this form must not change. */
struct str session_key_of(struct str client_id, char *room);

#endif
