/* SPDX-License-Identifier: Apache-2.0 */
/* How much the memories of exchanges do in one turn, and what waits for the next. */
#include "broker/exchange/sharing.h"

#include "base/mem.h"
#include "broker/commit/durable.h"
#include "broker/remote/replicas.h"
#include "broker/session/deliver.h"

/* A message may have more: it is published whole. */
#define COPIES_PER_TURN 32768U
/* Publishers wait when there is work for so many turns. They look again after 20 ms at the latest, and the shard should
 * not be idle before. */
#define TURNS_BEHIND 4U
/* They also wait when so much waits for the queues of shared memories. */
#define TRANSIT_BYTES_MAX ((uint64_t)16 << 20)

/* ---- enough ---- */

static bool is_way_full(const struct broker_shard *here)
{
    const struct session *session = &memories_here(here)->session;

    return session_fills_rings(session) || session_fills_links(session);
}

/* A shard that is to stop leaves nothing over. */
bool memory_turn_is_over(struct broker_shard *here)
{
    struct memory_turn *turn = &memories_here(here)->turn;

    if (turn->number != here->shard->turns) {
        turn->number = here->shard->turns;
        turn->copies = 0;
    }
    return (turn->copies >= COPIES_PER_TURN || is_way_full(here)) &&
           !atomic_load_explicit(&here->shard->stop_requested, memory_order_relaxed);
}

/* ---- messages ---- */

static void put_off(struct memory_turn *turn, uint64_t incarnation, const struct message *message,
                    const struct askers *by)
{
    struct waiting_message *one = mem_alloc(sizeof *one);

    *one = (struct waiting_message){.incarnation = incarnation, .message = *message, .by = *by};
    if (turn->first)
        turn->last->next = one;
    else
        turn->first = one;
    turn->last = one;
    turn->count++;
}

void memory_take(struct broker_shard *here, uint64_t incarnation, const struct message *message,
                 struct session_ref session, uint64_t seq)
{
    struct askers by = {.client = {.session = session, .seq = seq}};
    struct exchange_memories *memories = memories_here(here);

    if (UNLIKELY(here->stage.transaction != 0)) {
        by.commit.seq = replicas_await_publish(here, &by.commit.session);
        by.commit.ignores_refusal = seq != 0; /* the client hears of it by its confirm */
    }
    if (memories &&
        (memories->turn.first || memories->turn.is_publishing || memory_turn_is_over(here)))
        put_off(&memories->turn, incarnation, message, &by);
    else
        memory_take_now(here, incarnation, message, &by);
}

static struct waiting_message *take_first(struct memory_turn *turn)
{
    struct waiting_message *one = turn->first;

    if (one) {
        turn->first = one->next;
        turn->count--;
    }
    return one;
}

/* ---- answers within a chain ---- */

struct chain_answer {
    uint64_t seq;
    bool is_refused;
};

void memory_answer_later(struct broker_shard *here, uint64_t seq, bool is_refused)
{
    *RING_PUSH(&memories_here(here)->turn.answers, struct chain_answer) =
        (struct chain_answer){seq, is_refused};
}

static void give_answers(struct exchange_memories *memories)
{
    for (struct ring *answers = &memories->turn.answers; answers->count > 0; ring_pop(answers)) {
        const struct chain_answer *answer = RING_AT(answers, struct chain_answer, 0);

        session_answered(&memories->session, answer->seq, 1, answer->is_refused);
    }
}

/* ---- replays ---- */

void memory_replay_later(struct operation *operation, struct broker_shard *here,
                         operation_step step)
{
    operation->step = step;
    operation->next = memories_of(here)->turn.replays;
    memories_here(here)->turn.replays = operation;
}

static void go_on_with_replays(struct broker_shard *here)
{
    struct operation *replays = memories_here(here)->turn.replays;

    memories_here(here)->turn.replays = NULL;
    operation_run_all(replays, here);
}

/* ---- the turn ---- */

void memories_node_init(struct node *node, memory_queue_declarer *declare)
{
    node_service_new(node, SERVICE_EXCHANGE_MEMORIES, sizeof(struct node_memories));
    memories_of_node(node)->declare = declare;
}

/* Publishers on all shards look at it when they have published, and every 20 ms while they wait. */
static void tell_shards(struct broker_shard *here)
{
    struct memory_turn *turn = &memories_here(here)->turn;
    uint64_t bit = 1ULL << here->shard->id;
    bool is_behind = turn->first && (turn->count * turn->widest >= TURNS_BEHIND * COPIES_PER_TURN ||
                                     is_way_full(here));

    is_behind |= memories_here(here)->transit_bytes > TRANSIT_BYTES_MAX;
    if (LIKELY(is_behind == turn->told_behind))
        return;
    turn->told_behind = is_behind;
    if (is_behind)
        atomic_fetch_or(&memories_of_node(here->node)->behind, bit);
    else
        atomic_fetch_and(&memories_of_node(here->node)->behind, ~bit);
}

void memories_go_on(struct broker_shard *here)
{
    struct exchange_memories *memories = memories_here(here);
    struct waiting_message *one;

    if (LIKELY(!memories))
        return;
    if (UNLIKELY(durable_is_hopeless(here)))
        replicas_give_up_publishes(here);
    go_on_with_replays(here);
    while (memories->turn.first && !memory_turn_is_over(here)) {
        one = take_first(&memories->turn);
        memory_take_now(here, one->incarnation, &one->message, &one->by);
        mem_free(one);
    }
    sharings_go_on(here);
    give_answers(memories);
    tell_shards(here);
    if (!memories->turn.first)
        memories->turn.widest = 0;
}

bool memories_are_due(const struct broker_shard *here)
{
    return memories_here(here) &&
           (memories_here(here)->turn.first || memories_here(here)->turn.replays ||
            memories_here(here)->turn.answers.count > 0 || memories_here(here)->is_sharing_due);
}

bool memories_are_behind(const struct session *session)
{
    return session->route && (atomic_load_explicit(&memories_of_node(session->broker->node)->behind,
                                                   memory_order_relaxed) &
                              session->route->memories) != 0;
}

void memory_turn_free(struct broker_shard *here)
{
    struct waiting_message *one;

    while ((one = take_first(&memories_here(here)->turn))) {
        message_unref(here->shard, &here->queues.descriptors, &one->message);
        mem_free(one);
    }
}
