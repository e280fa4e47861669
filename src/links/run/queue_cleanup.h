/* SPDX-License-Identifier: Apache-2.0 */
/* This deletes the upstream queues of a federated exchange's link that has ended, unless another link needs them.
 *
 * A queue that stays would fill without a reader. But a link from an upstream with a new name or URI may use the same queue,
 * and its backlog. So where that is possible, the cleanup waits for the other link. It spares all queues if one has a consumer,
 * or the mark of another cluster with the same name (upstream_mark.h). It also spares them if another upstream with
 * resource-cleanup-mode never may use them.
 *
 * The link's claim is dropped when the cleanup has ended. Until then, any node can resume the cleanup. */
#ifndef TOKKI_LINKS_RUN_QUEUE_CLEANUP_H
#define TOKKI_LINKS_RUN_QUEUE_CLEANUP_H

#include "links/run/upstream_claim.h"

/* Starts a cleanup for each URI at which the link has run. A cleanup has its own connection, and outlives the link. */
void queue_cleanup_start(struct exchange_link *link);
/* Each scan calls this for a claim whose link this host should have, but has not. */
void queue_cleanup_resume(struct bridge_host *host, struct vhost *vhost,
                          const struct upstream_claim *claim);
/* A link that has not used a queue yet learns what its predecessor on this node knew of their queue. */
void queue_cleanup_hand_over(struct exchange_link *link);
/* The node stops, so the host's cleanups end and leave their claims. */
void queue_cleanups_stop(struct bridge_host *host);

#endif
