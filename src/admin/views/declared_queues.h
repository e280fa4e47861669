/* SPDX-License-Identifier: Apache-2.0 */
/* Rows of queues from the catalog alone: all that is known of a queue that no node serves. */
#ifndef TOKKI_ADMIN_DECLARED_QUEUES_H
#define TOKKI_ADMIN_DECLARED_QUEUES_H

#include "admin/request/request.h"

/* In a node's part of a list, each row has the queue's incarnation under this key. complete_queues removes it. */
#define QUEUE_ROW_ID "incarnation"

/* What was declared, policies, state and members. Under a pin. The caller's. */
json_t *declared_queue_describe(const struct request *request, struct policy_cache *policies,
                                struct str vhost, const struct vhost_view *view,
                                const struct queue_record *record);
/* The same of the queue that the path names. NULL: there is none, or the node is in no cluster. */
json_t *declared_queue_find(const struct request *request, struct policy_cache *policies);

/* Mends the rows of all nodes in `request->answer`, so that each declared queue is listed once. */
void complete_queues(struct request *request);
/* The same for a path that names the user who declared the queues. */
void complete_queues_of_user(struct request *request);

/* ?only=online, offline or local: are the queues that this node serves left out? */
bool request_skips_served_queues(const struct request *request);

#endif
