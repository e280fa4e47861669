/* SPDX-License-Identifier: Apache-2.0 */
/* This finds out whether a renamed link may empty the upstream queue that has its cluster's former name.
 *
 * RabbitMQ's link never touches that queue again, so the link's user may have no permission for it. */
#ifndef TOKKI_LINKS_RUN_FORMER_QUEUE_H
#define TOKKI_LINKS_RUN_FORMER_QUEUE_H

#include "links/run/exchange_link.h"

/* This is the link's bridge_kind.failing. It sets upstream_queue.refused. */
void former_queue_note_failure(struct bridge *bridge, const struct end *end, const char *reason);

#endif
