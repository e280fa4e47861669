/* SPDX-License-Identifier: Apache-2.0 */
/* Dead letters: messages that a queue gave up go to its dead-letter exchange. */
#ifndef TOKKI_BROKER_DEAD_LETTER_H
#define TOKKI_BROKER_DEAD_LETTER_H

#include "broker/session/session.h"

/* The broker publishes them as a client would that has confirms: the message leaves its old queue when
 * all new ones have it safe (core/queue/lane/dead.h). If one of them refuses it, or there is none, it is gone, or with the
 * strategy at-least-once tried again. */

/* queue_host_events.dead_letter */
void dead_letter_publish(struct queue *queue, struct message *message, uint64_t position,
                         enum queue_death reason);

/* Publish what the queues of this shard gave up, as much as one turn may. */
void dead_letters_send(struct broker_shard *here);
/* Is there more to publish? */
bool dead_letters_are_due(const struct broker_shard *here);

/* Does a shard that `session` publishes to wait for room? Queues of its vhost there give up messages faster than they are published
 * once more. */
bool dead_letters_are_behind(const struct session *session);

void dead_letters_node_init(struct node *node);
void dead_letters_init(struct broker_shard *here);
/* No thread runs any more. */
void dead_letters_free(struct broker_shard *here);

#endif
