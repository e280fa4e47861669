/* SPDX-License-Identifier: Apache-2.0 */
/* Messages that the broker publishes by itself: events, traces, lines of its log. */
#ifndef TOKKI_BROKER_OWN_MESSAGE_H
#define TOKKI_BROKER_OWN_MESSAGE_H

#include "broker/state/node.h"
#include "core/content.h"
#include "core/message.h"

/* Much is said where nothing may be published: while a queue works, while the catalog changes. So a message waits for
 * the next fixed point of its shard's turn, a millisecond at most. It needs no permission, and is gone when no queue
 * takes it. When more come than the shard can publish, some are dropped and counted in the log.
 *
 * Dead letters have a session of their own, with confirms (dead_letter.h). */

/* Strings are borrowed. */
struct own_message {
    struct str exchange;
    struct str routing_key; /* at most 255 bytes */
    struct content_props props;
    struct str body;
};

/* Is anything bound to it? Look before you write a message. An exchange that is not there has no bindings. */
bool own_exchange_is_bound(struct broker_shard *here, const struct vhost *vhost, struct str name);

/* Publish it in `vhost`, soon. */
void own_message_send(struct broker_shard *here, struct vhost *vhost,
                      const struct own_message *message);
/* The same with one whose image says where it goes. Takes its reference. */
void own_message_add(struct broker_shard *here, struct vhost *vhost, const struct message *message);

/* ---- the shard's turn ---- */

/* Publish what waits, as much as one turn may. */
void own_messages_publish(struct broker_shard *here);
bool own_messages_are_due(const struct broker_shard *here);
/* Drops the messages that the last turn has left. */
void own_messages_release(struct broker_shard *here);
/* No thread runs any more. */
void own_messages_free(struct broker_shard *here);

#endif
