/* SPDX-License-Identifier: Apache-2.0 */
/* A *mark* tells other clusters that this one uses an upstream queue, even while its link is disconnected.
 *
 * Clusters with the same name share the upstream queue of a federated exchange. A link that ends or is renamed removes its
 * cluster's mark, and deletes or empties the queue only if no other mark remains.
 *
 * A mark is a binding to the queue, whose key is the cluster's identity (upstream_claim.h). Its source is an internal exchange
 * that gets no messages. That exchange has the queue's name, so the link needs no further permission. It is auto-delete, so it
 * goes with the last mark or with the queue.
 *
 * A cluster that is lost for good looks like a disconnected one, so its mark stays until an operator deletes the queue. */
#ifndef TOKKI_LINKS_RUN_UPSTREAM_MARK_H
#define TOKKI_LINKS_RUN_UPSTREAM_MARK_H

#include "links/endpoint/end.h"

/* Marks the queue. Refusals are ignored, because a link must run wherever RabbitMQ's does. Call it as early as end_try. */
void upstream_mark_add(struct end *upstream, const char *queue);
/* Removes this cluster's mark, and calls `then` with a reply for upstream_mark_has_others. Call it as early as end_try. */
void upstream_mark_remove(struct end *upstream, const char *queue, end_replied *then);
/* Returns whether the queue has the mark of another cluster. */
bool upstream_mark_has_others(const struct end_reply *reply);

#endif
