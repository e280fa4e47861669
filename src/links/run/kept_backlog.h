/* SPDX-License-Identifier: Apache-2.0 */
/* This keeps the backlog of a src-exchange shovel while the shovel gets a new definition.
 *
 * The backlog is in an exclusive queue, which lives as long as the source's connection. So the host holds that connection from
 * the stop of the old bridge until the new one opens its source. Meanwhile the queue has no consumer, and goes on collecting.
 *
 * A backlog is kept only for a definition with the same source URIs, exchange and key, on the same node. */
#ifndef TOKKI_LINKS_RUN_KEPT_BACKLOG_H
#define TOKKI_LINKS_RUN_KEPT_BACKLOG_H

#include "links/run/host.h"

/* Call this when the bridge leaves, before its source is closed. It does nothing unless that source has an `own_queue`. */
void kept_backlog_add(struct bridge *bridge);
/* Returns the source that was kept from the shovel's former definition, or NULL. If the shovel has several source URIs, this
 * selects the one that the source is connected to. */
MUST_CHECK struct end *kept_backlog_take(struct bridge *bridge, const struct end_owner *owner);
/* A scan calls this for each bridge that its host should have. */
void kept_backlog_want(struct bridge_host *host, const struct bridge_plan *plan, uint64_t id);
/* Drops the backlogs that the host's last scan has not wanted. */
void kept_backlogs_drop_unwanted(struct bridge_host *host);

#endif
