/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries that are open when their queue becomes replicated get names afterwards, and enter holdings.
 *
 *     queue's shard --founded queues--> each shard --names by tag--> a link --> each shard of the other node
 *
 * A founder names its messages by their positions (core/queue/replica/copy.c). A session on its node therefore knows the
 * names, but one on another node has only the tags of its link. Each step takes the way of the deliveries, so it finds all
 * that were sent without a name. */
#include "base/mem.h"
#include "broker/commit/operation.h"
#include "broker/remote/holdings_internal.h"
#include "broker/state/peers.h"
#include "io/call.h"

#include <stdlib.h>

/* One shard looks through its sessions. Owner: the operation. */
struct naming {
    struct operation operation;
    bool is_of_link;
    uint32_t home; /* the node at the other end of that link */
    uint32_t count;
    /* Ascending by `id`, which is a position on the link, or else the incarnation of a founded queue. */
    struct delivery_name names[];
};

struct session_walk {
    const struct naming *naming;
    struct session *session;
    struct ring relayed; /* of struct delivery_name, for the node that the session relays to */
};

static int compare_ids(const void *a, const void *b)
{
    const struct delivery_name *one = a;
    const struct delivery_name *other = b;

    return (one->id > other->id) - (one->id < other->id);
}

/* ---- on each shard ---- */

static bool find_sequence(const struct session_walk *walk, const struct ledger_run *delivery,
                          uint64_t *sequence)
{
    const struct naming *naming = walk->naming;
    const struct node *node = walk->session->broker->node;
    bool is_far = delivery->queue.shard == node_link_shard(node);
    const struct delivery_name wanted = {.id = is_far ? delivery->position & LANE_REST
                                                      : delivery->queue.incarnation};
    const struct delivery_name *found;

    if (is_far != naming->is_of_link)
        return false;
    if (is_far && (delivery->queue.slot >= PEERS_MAX ||
                   peer_home(node, delivery->queue.slot) != naming->home))
        return false;
    found = bsearch(&wanted, naming->names, naming->count, sizeof wanted, compare_ids);
    if (found)
        *sequence = is_far ? found->sequence : delivery->position;
    return found != NULL;
}

static void name_run(const struct ledger_run *run, void *context)
{
    struct session_walk *walk = context;
    struct ledger_run one = *run;
    uint64_t sequence;

    for (one.count = 1; one.tag < run->tag + run->count; one.tag++, one.position++) {
        if (!find_sequence(walk, &one, &sequence))
            continue;
        if (walk->session->events->relay_names)
            *RING_PUSH(&walk->relayed, struct delivery_name) =
                (struct delivery_name){one.tag, sequence};
        else if (walk->session->vhost)
            holding_adopt(walk->session, &one, (struct message_name){sequence, FIRST_EPOCH});
    }
}

static void name_in_session(const struct naming *naming, struct session *session)
{
    struct session_walk walk = {.naming = naming, .session = session};

    if (session->events->visit_uncommitted)
        session->events->visit_uncommitted(session, name_run, &walk);
    if (session->ledger.total > 0) {
        struct ledger_run delivery = ledger_lowest(&session->ledger);
        do
            name_run(&delivery, &walk);
        while (ledger_next(&session->ledger, &delivery));
    }
    if (walk.relayed.count > 0)
        session->events->relay_names(session, walk.relayed.items, walk.relayed.count);
    mem_free(walk.relayed.items);
}

static void name_in_shard(struct operation *operation, struct broker_shard *here)
{
    const struct naming *naming = CONTAINER_OF(operation, struct naming, operation);
    bool is_of_use = !here->shard->stopping && !peers_have_older(here->node, PEER_VERSION_0_12);

    for (uint32_t i = 0; is_of_use && i < here->session_slots.capacity; i++) {
        struct session *session = slot_table_get(&here->session_slots, i);
        if (session && !session->is_closing)
            name_in_session(naming, session);
    }
    operation_return(operation, here);
}

static void on_named(struct operation *operation, struct broker_shard *here)
{
    (void)operation;
    calls_release(here->shard);
}

/* Each shard gets its own copy, directly: by way of another shard it could overtake a delivery. */
static void send_to_shards(struct broker_shard *here, struct naming request,
                           const struct delivery_name *names)
{
    size_t bytes = request.count * sizeof *names;

    request.operation.done = on_named;
    for (uint16_t to = 0; to < here->shard->count && calls_try_hold(here->shard); to++) {
        struct naming *naming = operation_new(here, &request, sizeof request, bytes);

        memcpy(naming->names, names, bytes);
        operation_send(&naming->operation, here, to, name_in_shard);
    }
}

/* ---- where it begins ---- */

void holdings_take_names(struct broker_shard *here, uint32_t home,
                         const struct delivery_name *names, uint32_t count)
{
    send_to_shards(here, (struct naming){.is_of_link = true, .home = home, .count = count}, names);
}

void holdings_tell_founded(struct timer *timer)
{
    struct holdings *all = CONTAINER_OF(timer, struct holdings, naming_timer);
    struct ring founded = all->founded;

    all->founded = (struct ring){0};
    qsort(founded.items, founded.count, sizeof(struct delivery_name), compare_ids);
    send_to_shards(all->here, (struct naming){.count = founded.count}, founded.items);
    mem_free(founded.items);
}

/* A policy can found thousands of queues at once, so those of one turn share a walk through the sessions. */
void holdings_note_founding(struct broker_shard *here, const struct queue *queue)
{
    struct holdings *all = holdings_of(here);

    if (queue->ref.type == QUEUE_STREAM || queue->ops->count(queue).unacked == 0)
        return;
    *RING_PUSH(&all->founded, struct delivery_name) =
        (struct delivery_name){.id = queue->ref.incarnation};
    timer_start(&here->shard->timers, &all->naming_timer, here->shard->now_ms);
}
