/* SPDX-License-Identifier: Apache-2.0 */
/* Publisher confirms of one session: which publishes are safe in all their queues, which were refused. */
#ifndef TOKKI_BROKER_CONFIRMS_H
#define TOKKI_BROKER_CONFIRMS_H

#include "base/attr.h"

#include <stdint.h>

/* Publishes are numbered from 1. `low` is the first that is not confirmed; from it on, the ring `waiting`
 * has for each publish the number of queues that must still answer. When each publish is safe at once
 * (transient messages, queues on this shard), the ring is not used.
 *
 * The client is told once a turn: by one answer for all below `low`, and by one each for those behind
 * it, so that a slow queue does not hold up the channel. `low` stays at a refused publish until the
 * client knows, so that no answer for all includes it.
 * Owner: the session. Thread: its shard. Freed by: confirms_fini. */
struct confirms {
    uint64_t next;    /* the next publish gets this number */
    uint64_t low;     /* all below are confirmed, or refused and the client knows */
    uint64_t sent;    /* `low` when the client was told last */
    uint64_t pending; /* publishes that queues must still answer for */
    uint64_t refused; /* publishes that a queue would not take */
    uint64_t last;    /* the highest number below `low` that had no answer of its own */
    uint32_t *waiting;
    uint32_t capacity; /* power of two, or 0 */
    uint64_t *singles; /* get an answer of their own in this turn */
    uint32_t single_count;
    uint32_t single_capacity;
};

void confirms_init(struct confirms *confirms);
void confirms_fini(struct confirms *confirms);

/* A new publish, for which `queues` queues must still answer (0: it is confirmed). Returns its number. */
uint64_t confirms_add(struct confirms *confirms, uint32_t queues);

/* One more queue must answer for publish `seq`, for which others still must. */
void confirms_add_queue(struct confirms *confirms, uint64_t seq);

/* One queue has answered for each publish of [first, first + count): it is safe there, or refused. One
 * refusal refuses the publish; the client is told when all its queues have answered. */
void confirms_answer(struct confirms *confirms, uint64_t first, uint64_t count, bool is_refused);

/* Has a queue refused publish `seq`, and the client does not know yet? Other queues may still have to answer. */
bool confirms_is_refused(struct confirms *confirms, uint64_t seq);

/* Is there something to tell the client? */
static inline bool confirms_pending(const struct confirms *confirms)
{
    return confirms->low > confirms->sent || confirms->single_count > 0;
}

/* How many publishes were found safe so far. */
static inline uint64_t confirms_done(const struct confirms *confirms)
{
    return confirms->next - 1 - confirms->pending - confirms->refused;
}

/* How many publishes the client has no answer for. */
uint64_t confirms_count(const struct confirms *confirms);

/* Returns how many publishes of [first, end) are safe, or refused with the client knowing it. */
uint64_t confirms_answered(const struct confirms *confirms, uint64_t first, uint64_t end);

enum confirm_answer {
    CONFIRM_ALL_UP_TO, /* every publish up to this tag that was not named before */
    CONFIRM_ONE,
    CONFIRM_REFUSED, /* this one: some queue would not take it */
};

/* Tell it: one answer for all below `low`, then one for each single. No tag is named twice, though
 * CONFIRM_ALL_UP_TO may include some that had an answer of their own before, as in RabbitMQ. */
void confirms_flush(struct confirms *confirms,
                    void (*tell)(void *context, uint64_t tag, enum confirm_answer answer),
                    void *context);

#endif
