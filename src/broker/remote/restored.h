/* SPDX-License-Identifier: Apache-2.0 */
/* A message from a backup goes to its queue as a numbered publish (core/sender.h), replicated or not. */
#ifndef TOKKI_BROKER_RESTORED_H
#define TOKKI_BROKER_RESTORED_H

#include "broker/session/publication.h"
#include "core/sender.h"

/* Do all nodes take such publishes? */
bool restored_are_numbered(const struct node *node);

/* In place of intake_publish, for a message whose route is one queue. It takes the message's reference, and one number of the
 * session's confirms. The queue takes each number of the sender once, whatever its length limit says. After a refusal the
 * caller must send no higher number before it has sent that one again. `previous`: as in struct publish_tag. */
void restored_publish(struct session *session, const struct publication *publication,
                      struct message *message, struct sender_id sender, uint64_t number,
                      uint64_t previous);

#endif
