/* SPDX-License-Identifier: Apache-2.0 */
/* The exchange type x-delayed-message: it keeps messages with the header x-delay, and routes them when their time has
 * come. */
#ifndef TOKKI_BROKER_DELAYED_H
#define TOKKI_BROKER_DELAYED_H

#include "broker/session/publication.h"
#include "broker/state/broker_shard.h"
#include "broker/state/delayed_queue.h"

/* Such an exchange keeps them in a queue of its own, which clients never see (queue_name_is_hidden). The first message for
 * later makes it:
 *
 *     publish ----> the message waits until the queue is declared (delayed_entry.h)
 *             ----> the queue holds the message (core/queue/classic/classic_hold.c)
 *     its time ---> the queue hands it over, as it does with dead letters (dead_letter.c); it is routed by the bindings
 *                   of this moment, and leaves the queue when the copies are safe
 *
 * Its name has the exchange's incarnation, so an exchange that is declared anew has nothing of the old one. The queue of
 * an exchange that is gone goes a second later.
 *
 * The queue of a durable exchange is a quorum queue with a replica on each node (remote/replicas_plan.c). Its leader routes
 * the messages, so after a failover one that was on its way may be routed again, but none is lost. */

/* For dead_letter.c: what is published of `message` now that its time has come, and `here->route`, the queues that get it.
 * Its headers are in a table on the heap, which is returned. `*is_too_costly`: routing gave up. */
uint8_t *delayed_route(struct broker_shard *here, const struct queue *queue,
                       const struct message *message, struct publication *letter,
                       bool *is_too_costly);

/* Returns whether the present bindings lead a message with x-delay to no queue when it is due. Whoever promises to keep an
 * unroutable message must then not hand it to `exchange`. This overwrites here->route. */
COLD bool delayed_would_be_dropped(struct broker_shard *here, const struct vhost_view *view,
                                   const struct exchange *exchange,
                                   const struct publication *publication);

#endif
