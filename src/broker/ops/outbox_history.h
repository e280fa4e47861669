/* SPDX-License-Identifier: Apache-2.0 */
/* During a migration, a binding leaves a record when it is deleted, because the outbox may still owe it messages. */
#ifndef TOKKI_BROKER_OPS_OUTBOX_HISTORY_H
#define TOKKI_BROKER_OPS_OUTBOX_HISTORY_H

#include "broker/commit/operation.h"

/* A record is a binding from OUTBOX_HISTORY to the outbox, and its key is the destination of the recorded binding. The
 * forwarding reads and removes the records (links/run/forwarding_history.c). */

/* Returns the built-in exchange that routes like `source`, or "". `source` may be NULL. */
struct str outbox_history_model(const struct exchange *source);
/* Returns the arguments of a binding's record. Freed by: str_free. */
MUST_CHECK struct str outbox_history_describe(const struct catalog_binding *binding,
                                              struct str model);

/* Call these on the catalog shard, before the deletion is proposed. They do nothing in a vhost without a forwarding. */
void outbox_history_note_unbind(struct broker_shard *here, struct vhost *vhost,
                                const struct catalog_binding *unbind);
void outbox_history_note_exchange(struct broker_shard *here, struct vhost *vhost, struct str name);

#endif
