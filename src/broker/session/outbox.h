/* SPDX-License-Identifier: Apache-2.0 */
/* Routing during a migration: which messages the other broker must route. */
#ifndef TOKKI_BROKER_SESSION_OUTBOX_H
#define TOKKI_BROKER_SESSION_OUTBOX_H

#include "core/routing/route.h"
#include "core/routing/view.h"

struct broker_shard;
struct message;
struct node;
struct publication;

/* A vhost's forwarding (links/run/forwarding.h) is the shovel parameter of this name. It binds
 * OUTBOX_QUEUE as the other broker's subscribers are bound, and sends that queue's messages over. */
#define MIGRATION_NAME "tokkimq.migration"
/* A consumer with this tag only carries messages to another broker, so its end uses up none of their deliveries. */
#define MIGRATION_UNCOUNTED_TAG MIGRATION_NAME ".uncounted"
/* The binding keys of these two direct exchanges are lists of names, which all nodes need. */
#define OUTBOX_REMOTE_QUEUES MIGRATION_NAME ".queues"       /* Only the other broker has them. */
#define OUTBOX_COMMON_EXCHANGES MIGRATION_NAME ".exchanges" /* Both brokers route them alike. */
/* The bindings of this exchange are records (broker/ops/outbox_history.h). */
#define OUTBOX_HISTORY MIGRATION_NAME ".history"

/* Returns the definition of the vhost's forwarding, which is empty if there is none. */
struct str outbox_parameter(const struct vhost_view *view);
/* Returns true if the vhost should have a forwarding that is not ending. */
bool outbox_is_forwarding(const struct vhost_view *view);

/* If `route` includes the outbox, this leaves either only the outbox or only the other queues.
 * One broker routes each message, so no queue gets it twice.
 * A message with BCC keeps both, because it would come back from the other broker without those keys. */
void outbox_divert(const struct node *node, const struct vhost_view *view,
                   const struct exchange *exchange, const struct route_input *input,
                   struct route_result *route);

/* In the outbox, a hidden BCC header means that this broker's queues have the message already. So a stored message
 * that is routed again must lose that header, whose keys no longer count. */
void outbox_drop_old_bcc(struct broker_shard *here, struct publication *publication,
                         struct message *message);

/* Routes a message to the outbox if the default exchange has found no queue for it. A mandatory
 * message stays unroutable unless its recipient is known to be at the other broker. */
void outbox_take_unroutable(const struct vhost_view *view, const struct publication *publication,
                            struct route_result *out);

#endif
