/* SPDX-License-Identifier: Apache-2.0 */
/* This deletes the upstream queue of a federated exchange's link that has ended, unless another link needs it.
 *
 * A queue that stays would fill without a reader. But a link from an upstream with a new name or URI may use the same queue,
 * and its backlog. So where that is possible, the cleanup waits for the other link, and spares a queue that has a consumer. */
#ifndef TOKKI_LINKS_RUN_QUEUE_CLEANUP_H
#define TOKKI_LINKS_RUN_QUEUE_CLEANUP_H

#include "links/run/exchange_link.h"

/* Returns whether a link that should exist may use this link's queue. */
bool queue_cleanup_must_wait(struct exchange_link *link);
/* The cleanup has its own connection, and outlives the link. */
void queue_cleanup_start(struct exchange_link *link, const char *queue);
/* The node stops, so the host's cleanups give up. */
void queue_cleanups_stop(struct bridge_host *host);

#endif
