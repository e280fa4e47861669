/* SPDX-License-Identifier: Apache-2.0 */
/* The list goes to the publisher's shard, ahead of the answer and on the same way. */
#include "broker/session/takers.h"

#include "base/array.h"
#include "broker/session/mail.h"
#include "broker/session/session.h"

void takers_add(struct takers *takers, const uint64_t *ids, uint32_t count)
{
    ARRAY_RESERVE(takers->ids, takers->capacity, takers->count + count, 2);
    for (uint32_t i = 0; i < count; i++)
        takers->ids[takers->count++] = ids[i];
}

void takers_fini(struct takers *takers)
{
    mem_free(takers->ids);
    *takers = (struct takers){0};
}

/* Freed by: receive. */
struct takers_notice {
    struct session_ref to;
    uint64_t seq;
    struct takers takers;
};

static void tell_here(struct broker_shard *here, struct session_ref to, uint64_t seq,
                      const struct takers *takers)
{
    struct session *session = session_find(here, to.slot, to.generation);

    if (session && session->events->taken)
        session->events->taken(session, seq, takers);
}

static void receive(struct broker_shard *here, void *moving)
{
    struct takers_notice *notice = moving;

    tell_here(here, notice->to, notice->seq, &notice->takers);
    takers_fini(&notice->takers);
    mem_free(notice);
}

void takers_tell(struct broker_shard *here, struct session_ref to, uint64_t seq,
                 const struct takers *takers)
{
    struct takers_notice *notice;

    if (to.shard == here->shard->id) {
        tell_here(here, to, seq, takers);
        return;
    }
    notice = mem_alloc(sizeof *notice);
    *notice = (struct takers_notice){.to = to, .seq = seq};
    takers_add(&notice->takers, takers->ids, takers->count);
    broker_move(here, to.shard, notice, receive);
}
