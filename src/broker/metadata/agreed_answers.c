/* SPDX-License-Identifier: Apache-2.0 */
/* What a client has declared here, it may use on every node: the answer waits until all of them have it.
 *
 * A node tells on its links how far readers of its catalog are (peer_has_seen). A node that stays silent delays answers
 * once, and then counts as away until it reports again. It catches up before it serves (agreed_catch_up.c). */
#include "base/clock.h"
#include "broker/metadata/agreed_internal.h"
#include "broker/state/peers.h"

#include <unistd.h>

#define POLL_US 1000U

struct waiting_answer {
    struct operation *operation;
    uint64_t until_ms;
};

static void give_up_on_late_peers(struct node *node, uint64_t place)
{
    uint32_t count = atomic_load_explicit(&node->peers.count, memory_order_relaxed);

    for (uint32_t i = 0; i < count; i++) {
        uint64_t seen = atomic_load(&node->peers.seen[i]);
        if (seen < place)
            (void)atomic_compare_exchange_strong(&node->peers.seen[i], &seen, UINT64_MAX);
    }
}

static void answer(struct operation *operation, struct broker_shard *here)
{
    operation->place = 0;
    operation_return(operation, here);
}

/* An operation has changed the catalog, and its answer is ready: it goes when all nodes have the change. */
static void agreed_answer(struct operation *operation, struct broker_shard *here)
{
    struct agreed *agreed = here->node->agreed;

    if (operation->refusal.code != 0 || peers_have_seen(here->node, operation->place)) {
        answer(operation, here);
        return;
    }
    *RING_PUSH(&agreed->answers, struct waiting_answer) =
        (struct waiting_answer){operation, here->shard->now_ms + AGREED_ANSWER_WAIT_MS};
    if (!timer_is_running(&agreed->timer))
        timer_start(&here->shard->timers, &agreed->timer,
                    here->shard->now_ms + AGREED_ANSWER_WAIT_MS);
}

void agreed_hold_answer(struct operation *operation, uint64_t place)
{
    operation->place = place;
    operation->await_place = agreed_answer;
}

void agreed_await_nodes(struct node *node)
{
    uint64_t place = atomic_load(&node->catalog_place);
    uint64_t until_ms = clock_mono_ms() + AGREED_ANSWER_WAIT_MS;

    while (!peers_have_seen(node, place) && clock_mono_ms() < until_ms)
        usleep(POLL_US);
    give_up_on_late_peers(node, place);
}

/* In their order: who waits for a later place waits for longer. */
void agreed_answer_all(struct broker_shard *here)
{
    struct agreed *agreed = here->node->agreed;

    while (agreed->answers.count > 0) {
        struct waiting_answer first = *RING_AT(&agreed->answers, struct waiting_answer, 0);
        if (!peers_have_seen(here->node, first.operation->place) &&
            here->shard->now_ms < first.until_ms && !here->shard->stopping) {
            if (!timer_is_running(&agreed->timer))
                timer_start(&here->shard->timers, &agreed->timer, first.until_ms);
            return;
        }
        give_up_on_late_peers(here->node, first.operation->place);
        ring_pop(&agreed->answers);
        answer(first.operation, here);
    }
    timer_stop(&here->shard->timers, &agreed->timer);
}

/* The turn that it makes looks at all of them. */
void agreed_on_timer(struct timer *timer)
{
    (void)timer;
}
