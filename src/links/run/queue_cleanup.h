/* SPDX-License-Identifier: Apache-2.0 */
/* This deletes the upstream queues of a federated exchange's link that has ended, unless another link needs them.
 *
 * A queue that stays would fill without a reader. But a link from an upstream with a new name or URI may use the same queue,
 * and its backlog. So where that is possible, the cleanup waits for the other link. It spares all queues if one has a consumer,
 * which may also be the link of another cluster with the same name. */
#ifndef TOKKI_LINKS_RUN_QUEUE_CLEANUP_H
#define TOKKI_LINKS_RUN_QUEUE_CLEANUP_H

#include "links/run/exchange_link.h"

/* The cleanup has its own connection, and outlives the link. */
void queue_cleanup_start(struct exchange_link *link);
/* A link that connects for the first time learns what its predecessor on this node knew of their queue. */
void queue_cleanup_hand_over(struct exchange_link *link);
/* The node stops, so the host's cleanups give up. */
void queue_cleanups_stop(struct bridge_host *host);

#endif
