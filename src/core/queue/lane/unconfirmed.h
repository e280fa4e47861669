/* SPDX-License-Identifier: Apache-2.0 */
/* Persistent messages that are confirmed by the disk or by their consumer's acknowledgement, whichever comes first. */
#ifndef TOKKI_CORE_QUEUE_LANE_UNCONFIRMED_H
#define TOKKI_CORE_QUEUE_LANE_UNCONFIRMED_H

#include "core/queue/lane/lane.h"

/* A confirm promises that after any crash the message is there, or a consumer has acknowledged it. So an acknowledged
 * message needs no disk. A lane keeps the publisher's ticket (model/host.h) until one of the two has happened. While
 * consumers keep up (deferral.h), it also *defers* the write, and most messages never reach the log.
 *
 *                   deferred ---- time is up, or anything else happens to it ----> written ---- durable ---+
 *                      |                                                              |                    |
 *                      +---------------------- queue_acknowledge ---------------------+--------------> confirmed
 *
 * Invariants:
 * 1. The persistent messages from lane->deferred_from on have no record, and all before it have one. So no record of a
 *    message overtakes that of an earlier one which is still in the lane. A queue with several lanes defers nothing.
 * 2. Only queue_acknowledge lets a message go without a record. Before anything else changes a deferred message, pages it
 *    out or puts its lane into a checkpoint, lane_write_deferred is called.
 * 3. Deferred messages belong to no transaction, whatever is under way when they are written.
 * 4. Each ticket that a lane takes goes to host->events->confirmed once, unless the node stops first. */

#define NOTHING_DEFERRED UINT64_MAX

/* The persistent message at `position` has just been appended, and its publisher offers queue->ticket. False: the lane
 * leaves the ticket alone, and the caller writes the message. */
bool lane_take_ticket(struct lane *lane, uint64_t position, const struct message *message);

/* A client has acknowledged these deliveries, and nothing that it published before can be lost any more. Their
 * publishers get their confirms. The caller must settle the same run with QUEUE_SETTLE_ACK next. */
void queue_acknowledge(struct queue *queue, uint64_t first, uint64_t count);

/* For lane_write_deferred. */
void lane_write_all_deferred(struct lane *lane);

/* If a message below `end` is deferred, all deferred ones are written. */
static inline void lane_write_deferred(struct lane *lane, uint64_t end)
{
    if (UNLIKELY(end > lane->deferred_from))
        lane_write_all_deferred(lane);
}

/* The same for deliveries of a queue, whose positions name their lane. */
void queue_write_deferred(struct queue *queue, uint64_t first, uint64_t count);

/* All deferred messages of a shard are written. */
void queue_host_write_deferred(struct queue_host *host);

/* From now on only the log makes the queue's messages safe: all are written, and their tickets are given back. */
void queue_return_tickets(struct queue *queue);
/* The same for all queues of a shard that stops. */
void queue_host_return_tickets(struct queue_host *host);

/* Confirms the messages that have become durable. Called once in each turn. */
void queue_host_confirm_durable(struct queue_host *host);

/* Tickets that are still here get no answer. */
void lane_free_unconfirmed(struct lane *lane);

#endif
