/* SPDX-License-Identifier: Apache-2.0 */
/* How many queues must still answer for each publish, and what the client is told. */
#include "broker/session/confirms.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/mem.h"
#include "base/seq_ring.h"

/* In `waiting`: all queues have answered, and the client knows. 0: it does not know yet. */
#define TOLD UINT32_MAX
/* Added to the number of queues still to answer: one of the others has refused. */
#define REFUSED (1U << 31)

void confirms_init(struct confirms *confirms)
{
    *confirms = (struct confirms){.next = 1, .low = 1, .sent = 1};
}

void confirms_fini(struct confirms *confirms)
{
    mem_free(confirms->waiting);
    mem_free(confirms->singles);
    *confirms = (struct confirms){0};
}

static uint32_t *slot(struct confirms *confirms, uint64_t seq)
{
    return SEQ_RING_AT(confirms->waiting, confirms->capacity, seq);
}

static void push_single(struct confirms *confirms, uint64_t seq)
{
    ARRAY_RESERVE(confirms->singles, confirms->single_capacity, confirms->single_count + 1, 64);
    confirms->singles[confirms->single_count++] = seq;
}

uint64_t confirms_add(struct confirms *confirms, uint32_t queues)
{
    uint64_t seq = confirms->next;

    if (LIKELY(queues == 0 && confirms->low == seq)) {
        confirms->last = seq;
        confirms->low = ++confirms->next;
        return seq;
    }
    SEQ_RING_MAKE_ROOM(confirms->waiting, confirms->capacity, confirms->low, seq - confirms->low,
                       256);
    confirms->next++;
    *slot(confirms, seq) = queues;
    if (queues == 0)
        push_single(confirms, seq);
    else
        confirms->pending++;
    return seq;
}

void confirms_add_queue(struct confirms *confirms, uint64_t seq)
{
    uint32_t *waiting = slot(confirms, seq);

    BUG_ON(seq < confirms->low || seq >= confirms->next || *waiting == TOLD ||
               (*waiting & ~REFUSED) == 0,
           "publish %llu is answered", (unsigned long long)seq);
    ++*waiting;
}

static void pass_confirmed(struct confirms *confirms)
{
    while (confirms->low < confirms->next) {
        uint32_t waiting = *slot(confirms, confirms->low);
        if (waiting != 0 && waiting != TOLD)
            return;
        if (waiting == 0)
            confirms->last = confirms->low;
        confirms->low++;
    }
}

static void answer_one(struct confirms *confirms, uint64_t seq, bool is_refused)
{
    uint32_t *waiting = slot(confirms, seq);

    BUG_ON(seq < confirms->low || seq >= confirms->next || *waiting == TOLD ||
               (*waiting & ~REFUSED) == 0,
           "publish %llu answered twice", (unsigned long long)seq);
    if (is_refused)
        *waiting |= REFUSED;
    --*waiting;
    confirms->pending -= (*waiting & ~REFUSED) == 0;
    confirms->refused += *waiting == REFUSED;
    if (*waiting == REFUSED || (*waiting == 0 && seq != confirms->low))
        push_single(confirms, seq);
}

void confirms_answer(struct confirms *confirms, uint64_t first, uint64_t count, bool is_refused)
{
    for (uint64_t seq = first; seq < first + count; seq++) {
        answer_one(confirms, seq, is_refused);
        pass_confirmed(confirms);
    }
}

bool confirms_is_refused(struct confirms *confirms, uint64_t seq)
{
    return seq >= confirms->low && *slot(confirms, seq) != TOLD && (*slot(confirms, seq) & REFUSED);
}

uint64_t confirms_count(const struct confirms *confirms)
{
    uint64_t count = confirms->next - confirms->low;

    for (uint64_t seq = confirms->low; seq < confirms->next; seq++)
        count -= *SEQ_RING_AT(confirms->waiting, confirms->capacity, seq) == TOLD;
    return count;
}

uint64_t confirms_answered(const struct confirms *confirms, uint64_t first, uint64_t end)
{
    uint64_t count = end - first;

    for (uint64_t seq = MAX(first, confirms->low); seq < end; seq++) {
        uint32_t waiting = *SEQ_RING_AT(confirms->waiting, confirms->capacity, seq);
        count -= waiting != 0 && waiting != TOLD;
    }
    return count;
}

void confirms_flush(struct confirms *confirms,
                    void (*tell)(void *context, uint64_t tag, enum confirm_answer answer),
                    void *context)
{
    /* `sent` was not confirmed when the client was told last, so `last` is not below it. */
    if (confirms->low > confirms->sent)
        tell(context, confirms->last,
             confirms->last > confirms->sent ? CONFIRM_ALL_UP_TO : CONFIRM_ONE);
    for (uint32_t i = 0; i < confirms->single_count; i++) {
        uint64_t seq = confirms->singles[i];
        if (seq < confirms->low)
            continue;
        tell(context, seq, *slot(confirms, seq) == REFUSED ? CONFIRM_REFUSED : CONFIRM_ONE);
        *slot(confirms, seq) = TOLD;
    }
    confirms->single_count = 0;
    /* The client knows of those that were refused. */
    if (confirms->low < confirms->next)
        pass_confirmed(confirms);
    confirms->sent = confirms->low;
}
