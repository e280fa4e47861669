/* SPDX-License-Identifier: Apache-2.0 */
/* An itinerary gives each queue one copy of a message whose paths meet behind deduplication or recent-history exchanges. */
#ifndef TOKKI_BROKER_ITINERARY_H
#define TOKKI_BROKER_ITINERARY_H

#include "broker/session/session.h"

/* Each such exchange publishes the message again (exchange/exchange_memory.h). Where their branches overlap or form a cycle,
 * the message visits them one after the other, and carries a list of the targets that it has had. An exchange that drops the
 * message as a duplicate still passes it to the next one.
 *
 * The itinerary is a hidden header only between the memories of one node. It never reaches a queue, the disk or another node.
 *
 * Owner: the caller; {0} is an empty one. Freed by: itinerary_fini. */
struct itinerary {
    /* The incarnations of all targets that routing has found so far. The last `pending` ones are still to be visited. */
    uint64_t *targets;
    uint32_t count;
    uint32_t capacity;
    uint32_t pending;
    /* A deduplication exchange waits for the outcome of this message. So the message must not wait for another one, which may
     * be visiting the same exchanges in the opposite order. */
    bool holds_key;
    /* Routing has found a queue behind a memory, and the publisher relies on that. If the queue is unbound before the memory
     * routes the message, the publisher must get a nack. This is cleared by the first step that has a queue. */
    bool needs_queue;
    /* The publisher takes an ack to mean that a queue has the message. So a deduplication exchange that reaches no queue
     * must not remember its key: it would drop the next try, for which a queue may have been bound. */
    bool must_arrive;
    /* The ack or nack tells the broker's own publisher which queues have the message (takers.h). */
    bool reports_takers;
};

/* Only a message that must arrive needs a queue. */
static inline bool itinerary_is_empty(const struct itinerary *itinerary)
{
    return itinerary->count == 0 && !itinerary->must_arrive && !itinerary->reports_takers;
}

/* Returns the itinerary of a message without its targets, so it needs no itinerary_fini. */
struct itinerary itinerary_peek(const struct message *message);
/* Moves the itinerary out of the message, which gets another image if it had one. `out` may be NULL. */
void itinerary_take(struct broker_shard *here, struct message *message, struct itinerary *out);
void itinerary_attach(struct broker_shard *here, struct message *message,
                      const struct itinerary *itinerary);

/* The message will not go to this target. */
void itinerary_exclude(struct itinerary *itinerary, uint64_t incarnation);
/* Returns whether `id` is among the targets of the message's itinerary. */
bool itinerary_has(const struct message *message, uint64_t id);
/* Reduces the session's route to the queues that are new and to the next memory, and notes its targets in the itinerary.
 * An itinerary without targets stays so while the message follows a single line of memories. */
void itinerary_advance(struct itinerary *itinerary, struct session *session);

void itinerary_fini(struct itinerary *itinerary);

#endif
