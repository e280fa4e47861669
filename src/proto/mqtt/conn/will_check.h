/* SPDX-License-Identifier: Apache-2.0 */
/* The permission for a will is checked at CONNECT, and again here, because its user may have lost it since. */
#ifndef TOKKI_MQTT_WILL_CHECK_H
#define TOKKI_MQTT_WILL_CHECK_H

#include "proto/mqtt/conn/session.h"

/* Both functions drop a will that is refused, and count the drop. Thread: the session's shard. */

/* Checks the will of an internal user, just before it is published. Returns false if it was dropped. */
MUST_CHECK bool mqtt_will_check_internal(struct mqtt_session *session);

/* A step of a session without a connection. It asks the backend of an external user once, as RabbitMQ does when the
 * connection ends, so a will delay may outlast a token. A login is not stored: after a crash of the node, the check at
 * CONNECT is all that counts. True: the backend is being asked, and mqtt_session_go_on follows. */
MUST_CHECK bool mqtt_will_check_external(struct mqtt_session *session);

#endif
