/* SPDX-License-Identifier: Apache-2.0 */
/* A holding asks the queue's leader for one thing at a time: for the deliveries that are unclaimed, else for a commit. */
#include "base/mem.h"
#include "broker/remote/claim_request.h"
#include "broker/remote/failover.h"
#include "broker/remote/holdings_internal.h"
#include "broker/remote/replicas.h"
#include "broker/session/deliver.h"
#include "broker/state/peers.h"
#include "io/call.h"

/* A new leader's question ends this pause, so it can be long. */
#define RETRY_MS 50U
/* So often a holding that waits for a leader looks into the catalog, as requests do (failover.c). */
#define CATALOG_MS 10U
#define DELIVERIES_PER_PAGE 256U

/* A new leader has asked for this node's claims. The round visits each shard, and waits there for the queue's holdings. */
struct claims_round {
    struct operation operation;
    struct queue_ref copy;
    uint32_t epoch;
    uint32_t awaited; /* holdings of the shard where it is */
};

/* ---- answers ---- */

static void take_grants(struct holding *holding, const struct claim_request *request)
{
    for (uint32_t i = 0; i < request->count; i++) {
        struct held_delivery *delivery = delivery_of(holding->claiming.next);
        const struct delivery_claim *claim = &request->claims[i];
        if (claim->outcome == CLAIM_GRANTED)
            holding_grant(delivery, claim->position, request->consumer.generation != 0);
        else
            holding_forfeit(delivery, claim->outcome == CLAIM_REFUSED);
    }
}

/* The holding has left that leader meanwhile. */
static void return_grants(struct broker_shard *here, const struct claim_request *request)
{
    for (uint32_t i = 0; i < request->count; i++)
        if (request->claims[i].outcome == CLAIM_GRANTED)
            settle_run(here,
                       &(struct ledger_run){.position = request->claims[i].position,
                                            .queue = request->queue,
                                            .consumer = request->consumer,
                                            .count = 1},
                       QUEUE_SETTLE_RETURN);
}

static bool is_of_its_leader(const struct holding *holding, const struct claim_request *request)
{
    return request->leader_epoch == holding->epoch &&
           queue_ref_equals(request->queue, holding->queue);
}

static bool has_refusal(const struct claim_request *request)
{
    for (uint32_t i = 0; i < request->count; i++)
        if (request->claims[i].outcome == CLAIM_REFUSED)
            return true;
    return false;
}

/* Only a holding without a consumer finds a new leader in this way. */
static void change_leader(struct holding *holding, const struct claim_request *request)
{
    struct list claiming;

    list_take_all(&claiming, &holding->claiming);
    holding_leave(holding);
    /* With the new epoch, the rest of a stale claim would pass for a claim in time. */
    if (has_refusal(request))
        holding_forfeit_all(&holding->unclaimed, true);
    holding_move_all(&holding->claiming, &claiming);
    holding->queue = request->queue;
    holding->epoch = request->leader_epoch;
}

static void put_back(struct holding *holding)
{
    LIST_FOR_EACH (link, &holding->committing)
        holding->settled_count++;
    holding_move_all(&holding->settled, &holding->committing);
    holding_move_all(&holding->unclaimed, &holding->claiming);
    holding->commit_ms = 0;
    holding->retry_ms = holding->all->here->shard->now_ms + RETRY_MS;
}

static void take_answer(struct holding *holding, const struct claim_request *request)
{
    holding->newest_epoch = MAX(holding->newest_epoch, request->leader_epoch);
    if (request->count == 0 && !is_of_its_leader(holding, request)) {
        put_back(holding);
        return;
    }
    holding->patient_until_ms = 0;
    if (!is_of_its_leader(holding, request))
        change_leader(holding, request);
    take_grants(holding, request);
    holding_forfeit_all(&holding->committing, !request->is_committed);
}

static void on_answered(struct operation *operation, struct broker_shard *here)
{
    struct claim_request *request = CONTAINER_OF(operation, struct claim_request, operation);
    struct holding *holding = operation->context;
    bool is_refused = operation->refusal.code != REFUSAL_NONE;
    bool is_stale = holding->is_answer_stale;

    holding->is_asking = false;
    holding->is_answer_stale = false;
    if (is_stale && !is_refused)
        return_grants(here, request);
    else if (!is_stale && is_refused)
        put_back(holding);
    else if (!is_stale)
        take_answer(holding, request);
    mem_free(request->claims);
    holding_wake(holding);
    calls_release(here->shard);
}

/* ---- requests ---- */

static void gather_claims(struct holding *holding, struct claim_request *request)
{
    uint32_t count = 0;

    for (; count < CLAIMS_PER_REQUEST && !list_is_empty(&holding->unclaimed); count++)
        list_push_back(&holding->claiming, list_pop_front(&holding->unclaimed));
    request->claims = mem_alloc(count * sizeof *request->claims);
    LIST_FOR_EACH (link, &holding->claiming)
        request->claims[request->count++] = (struct delivery_claim){
            .name = delivery_of(link)->name, .was_redelivered = delivery_of(link)->was_redelivered};
    if (holding->subscription) {
        request->queue = holding->queue;
        request->consumer = holding->consumer;
    }
}

static void gather_settled(struct holding *holding, struct claim_request *request)
{
    request->lowest_settled = NO_POSITION;
    LIST_FOR_EACH (link, &holding->settled)
        request->lowest_settled =
            MIN(request->lowest_settled, delivery_of(link)->position & LANE_REST);
    list_take_all(&holding->committing, &holding->settled);
    holding->settled_count = 0;
}

static void ask(struct holding *holding, const struct replicated_queue *queue)
{
    struct claim_request request = {.operation = {.done = on_answered, .context = holding},
                                    .queue = queue->placement.leader,
                                    .vhost = holding->vhost,
                                    .queue_name = queue->name,
                                    .epoch = holding->epoch};

    if (list_is_empty(&holding->unclaimed))
        gather_settled(holding, &request);
    else
        gather_claims(holding, &request);
    holding->is_asking = true;
    claim_request_start(holding->all->here, &request);
}

static void give_up(struct holding *holding, bool has_failed)
{
    holding_forfeit_all(&holding->unclaimed, has_failed);
    holding_forfeit_all(&holding->settled, has_failed);
    holding->settled_count = 0;
    holding->patient_until_ms = 0;
}

static const struct replicated_queue *find_queue(const struct holding *holding)
{
    struct broker_shard *here = holding->all->here;
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, holding->vhost);

    return vhost ? view_find_replicated(broker_view(here, vhost), holding->queue.incarnation)
                 : NULL;
}

/* Returns when the next request is due; UINT64_MAX if there is nothing to ask. */
static uint64_t request_due_ms(const struct holding *holding)
{
    if (list_is_empty(&holding->unclaimed) && list_is_empty(&holding->settled))
        return UINT64_MAX;
    if (list_is_empty(&holding->unclaimed) && holding->in_transaction == 0)
        return MAX(holding->retry_ms, holding->commit_ms);
    return holding->retry_ms;
}

/* A new leader may ask before this node's catalog has it. The old one would refuse the claims as late. */
static bool knows_leader(const struct holding *holding, const struct replicated_queue *queue)
{
    if (holding->subscription && !list_is_empty(&holding->unclaimed))
        return true;
    return queue->group.epoch >= holding->newest_epoch &&
           queue->placement.leader.slot != LEADERLESS_SLOT;
}

/* A queue that is gone has nothing left to settle, so no transaction fails for it. */
static void ask_when_due(struct holding *holding)
{
    struct broker_shard *here = holding->all->here;
    uint64_t now_ms = here->shard->now_ms;
    uint64_t due_ms = request_due_ms(holding);
    const struct replicated_queue *queue;

    if (due_ms == UINT64_MAX)
        return;
    if (now_ms < due_ms && !here->shard->stopping) {
        timer_start(&here->shard->timers, &holding->timer, due_ms);
        return;
    }
    if (holding->patient_until_ms == 0)
        holding->patient_until_ms = now_ms + REPLICA_PATIENCE_MS;
    queue = find_queue(holding);
    if (!queue || now_ms >= holding->patient_until_ms || here->shard->stopping ||
        peers_have_older(here->node, PEER_VERSION_0_12) ||
        failover_is_hopeless(here->node, &queue->group))
        give_up(holding, queue != NULL);
    else if (!knows_leader(holding, queue))
        timer_start(&here->shard->timers, &holding->timer, now_ms + CATALOG_MS);
    else if (calls_try_hold(here->shard))
        ask(holding, queue);
    else
        give_up(holding, true);
}

/* ---- rounds ---- */

static void visit_shard(struct operation *operation, struct broker_shard *here);

static void count_done(struct claims_round *round, struct broker_shard *here)
{
    if (--round->awaited > 0)
        return;
    if (here->shard->id + 1U < here->node->settings.shards)
        operation_send(&round->operation, here, (uint16_t)(here->shard->id + 1), visit_shard);
    else
        operation_return(&round->operation, here);
}

static void leave_round(struct holding *holding)
{
    struct claims_round *round = holding->round;

    holding->round = NULL;
    if (round)
        count_done(round, holding->all->here);
}

static void visit_shard(struct operation *operation, struct broker_shard *here)
{
    struct claims_round *round = CONTAINER_OF(operation, struct claims_round, operation);
    struct list *first = id_map_find(&holdings_of(here)->by_queue, round->copy.incarnation);

    round->awaited = 1;
    for (struct list *link = first; link; link = link->next == first ? NULL : link->next) {
        struct holding *holding = CONTAINER_OF(link, struct holding, peers);
        if (holding->round && holding->round->epoch > round->epoch)
            continue;
        leave_round(holding);
        holding->round = round;
        holding->newest_epoch = MAX(holding->newest_epoch, round->epoch);
        holding->retry_ms = 0;
        round->awaited++;
        holding_wake(holding);
    }
    count_done(round, here);
}

static void on_round_over(struct operation *operation, struct broker_shard *here)
{
    const struct claims_round *round = CONTAINER_OF(operation, struct claims_round, operation);
    const struct queue *queue = queue_find(&here->queues, round->copy);

    if (queue && queue->copy)
        replica_claims_made(replica_of(queue), round->epoch);
    calls_release(here->shard);
}

void holdings_make_claims(struct replica *replica, uint32_t epoch)
{
    struct broker_shard *here = broker_of(replica->host->queues->shard);
    const struct claims_round request = {
        .operation.done = on_round_over, .copy = replica->queue->ref, .epoch = epoch};

    if (calls_try_hold(here->shard))
        operation_send(operation_new(here, &request, sizeof request, 0), here, 0, visit_shard);
}

/* ---- the turn ---- */

static bool is_empty(const struct holding *holding)
{
    return !holding->is_asking && list_is_empty(&holding->held) &&
           list_is_empty(&holding->settled) && list_is_empty(&holding->unclaimed);
}

/* A subscription leaves its leader only when its consumer ends there: deliveries may be on their way until then. */
static bool has_claimed(const struct holding *holding)
{
    if (holding->all->here->shard->stopping || (!holding->subscription && is_empty(holding)))
        return true;
    return holding->epoch >= holding->round->epoch && list_is_empty(&holding->unclaimed) &&
           list_is_empty(&holding->claiming);
}

static void look(struct holding *holding)
{
    const struct subscription *subscription = holding->subscription;

    if (!subscription && holding->epoch < holding->newest_epoch &&
        (!list_is_empty(&holding->held) || !list_is_empty(&holding->settled)))
        holding_leave(holding);
    if (!holding->is_asking && !(subscription && subscription->is_moving))
        ask_when_due(holding);
    if (holding->round && has_claimed(holding))
        leave_round(holding);
    if (!subscription && is_empty(holding))
        holding_free(holding);
}

void holdings_turn(struct broker_shard *here)
{
    struct list *link;

    while (UNLIKELY(link = list_pop_front(&holdings_of(here)->due)))
        look(CONTAINER_OF(link, struct holding, due));
}

bool holdings_are_due(const struct broker_shard *here)
{
    return !list_is_empty(&holdings_of(here)->due);
}

/* ---- life ---- */

void holdings_init(struct broker_shard *here)
{
    struct holdings *all = shard_service_new(here, SERVICE_HOLDINGS, sizeof *all);

    all->here = here;
    list_init(&all->due);
    timer_init(&all->naming_timer, holdings_tell_founded);
    pool_init(&all->deliveries, sizeof(struct held_delivery), DELIVERIES_PER_PAGE);
}

static void wake_all(struct holdings *all)
{
    for (uint32_t i = 0; i < all->by_queue.capacity; i++) {
        struct list *first = all->by_queue.slots[i].value;
        for (struct list *link = first; link; link = link->next == first ? NULL : link->next)
            holding_wake(CONTAINER_OF(link, struct holding, peers));
    }
}

void holdings_stop(struct broker_shard *here)
{
    wake_all(holdings_of(here));
}

/* All sessions have ended, and no request is under way. The shard may have ended before its last look at a holding. */
void holdings_free(struct broker_shard *here)
{
    struct holdings *all = holdings_of(here);
    struct list *link;

    wake_all(all);
    while ((link = list_pop_front(&all->due))) {
        struct holding *holding = CONTAINER_OF(link, struct holding, due);
        give_up(holding, true);
        holding_free(holding);
    }
    timer_stop(&here->shard->timers, &all->naming_timer);
    mem_free(all->founded.items);
    mem_free(all->by_queue.slots);
    pool_fini(&all->deliveries);
}
