/* SPDX-License-Identifier: Apache-2.0 */
/* Copies retained MQTT messages. RabbitMQ cannot list them, so the operator names their topics. */
#ifndef TOKKI_TOOLS_CTL_MOVE_RETAINED_H
#define TOKKI_TOOLS_CTL_MOVE_RETAINED_H

#include "tools/ctl/move/move.h"

/* Reads the file of --retained, which has one topic a line. The caller owns the list. NULL: stderr says what is wrong. */
json_t *retained_read_topics(const struct move *move);
/* Prints what it has copied, and returns the exit code. */
MUST_CHECK int retained_copy(struct move *move, const json_t *topics);
/* Does the same for what has changed in the topics of earlier runs. Subscribers get these messages again, so the
 * forwarding must have ended, and older messages must have moved. */
MUST_CHECK int retained_update(struct move *move);

#endif
