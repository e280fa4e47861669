/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries enter a holding, and their settles go to the leader that knows them now. */
#include "base/mem.h"
#include "broker/remote/holdings_internal.h"
#include "broker/remote/replicas.h"
#include "broker/session/deliver.h"
#include "broker/session/far.h"
#include "broker/session/places.h"
#include "broker/session/subscriptions.h"
#include "broker/state/peers.h"

/* A commit costs each replica a sync, so settles wait for this time, or until they are so many. */
#define COMMIT_MS 1000U
#define COMMIT_COUNT 4096U

/* Owner: the session. Freed by: holdings_session_end. */
struct session_holdings {
    struct id_map by_tag; /* struct held_delivery, until the client settles it */
    struct id_map gets;   /* struct holding, by the queue's incarnation */
};

/* A transaction ends when this session has an answer for `seq` (replicas_await_publish). */
struct waiting_commit {
    struct session_ref session;
    uint64_t seq;
    uint64_t transaction;
};

/* ---- life ---- */

static void on_timer(struct timer *timer)
{
    holding_wake(CONTAINER_OF(timer, struct holding, timer));
}

static struct holding *holding_new(struct session *session, struct queue_ref queue, uint32_t epoch)
{
    struct holdings *all = holdings_of(session->broker);
    struct list *peers = id_map_find(&all->by_queue, queue.incarnation);
    struct holding *holding = mem_alloc(sizeof *holding);

    *holding = (struct holding){
        .all = all, .vhost = str_dup(session->vhost->name), .queue = queue, .epoch = epoch};
    list_init(&holding->peers);
    list_init(&holding->due);
    list_init(&holding->held);
    list_init(&holding->settled);
    list_init(&holding->committing);
    list_init(&holding->unclaimed);
    list_init(&holding->claiming);
    timer_init(&holding->timer, on_timer);
    if (peers)
        list_insert_before(peers, &holding->peers);
    else
        id_map_add(&all->by_queue, queue.incarnation, &holding->peers);
    if (!session->holdings)
        session->holdings = mem_alloc_zero(sizeof *session->holdings);
    return holding;
}

void holding_free(struct holding *holding)
{
    struct holdings *all = holding->all;
    uint64_t queue = holding->queue.incarnation;

    if (id_map_find(&all->by_queue, queue) == &holding->peers) {
        (void)id_map_remove(&all->by_queue, queue);
        if (list_is_linked(&holding->peers))
            id_map_add(&all->by_queue, queue, holding->peers.next);
    }
    if (holding->getter)
        (void)id_map_remove(&holding->getter->holdings->gets, queue);
    list_remove(&holding->peers);
    list_remove(&holding->due);
    timer_stop(&all->here->shard->timers, &holding->timer);
    str_free(holding->vhost);
    mem_free(holding->commits.items);
    mem_free(holding);
}

void holdings_session_end(struct session *session)
{
    struct session_holdings *own = session->holdings;

    if (!own)
        return;
    BUG_ON(own->by_tag.count > 0, "a session ends with %u deliveries", own->by_tag.count);
    for (uint32_t i = 0; i < own->gets.capacity; i++)
        if (own->gets.slots[i].value)
            ((struct holding *)own->gets.slots[i].value)->getter = NULL;
    mem_free(own->gets.slots);
    mem_free(own->by_tag.slots);
    mem_free(own);
    session->holdings = NULL;
}

/* ---- transactions ---- */

static void answer_commits(struct holding *holding, bool has_failed)
{
    for (; holding->commits.count > 0; ring_pop(&holding->commits)) {
        const struct waiting_commit *commit = RING_AT(&holding->commits, struct waiting_commit, 0);
        struct session *session =
            session_find(holding->all->here, commit->session.slot, commit->session.generation);
        if (session)
            session_answered(session, commit->seq, 1, has_failed);
    }
}

static void join_transaction(struct held_delivery *delivery)
{
    struct holding *holding = delivery->holding;
    struct broker_shard *here = holding->all->here;
    struct ring *commits = &holding->commits;
    struct waiting_commit commit = {.transaction = here->stage.transaction};

    delivery->is_in_transaction = true;
    holding->in_transaction++;
    holding_wake(holding);
    if (commits->count > 0 &&
        RING_AT(commits, struct waiting_commit, commits->count - 1)->transaction ==
            commit.transaction)
        return;
    commit.seq = replicas_await_publish(here, &commit.session);
    *RING_PUSH(commits, struct waiting_commit) = commit;
}

/* ---- sending settles ---- */

/* Neighbouring deliveries that go to their leader as one run. */
struct settle_batch {
    struct broker_shard *here;
    struct ledger_run run;
    enum queue_settle_how how;
    bool is_in_transaction; /* the leader's log gets them as part of the one that works here */
};

static void batch_send(struct settle_batch *batch)
{
    struct stage *stage = &batch->here->stage;
    uint64_t transaction = stage->transaction;

    if (batch->run.count == 0)
        return;
    if (!batch->is_in_transaction)
        stage->transaction = 0;
    settle_run(batch->here, &batch->run, batch->how);
    stage->transaction = transaction;
    batch->run.count = 0;
}

static struct ledger_run run_of(const struct held_delivery *delivery)
{
    const struct holding *holding = delivery->holding;

    return (struct ledger_run){.position = delivery->position,
                               .queue = holding->queue,
                               .consumer = delivery->has_consumer ? holding->consumer
                                                                  : (struct consumer_ref){0},
                               .count = 1};
}

static void batch_add(struct settle_batch *batch, const struct ledger_run *one)
{
    struct ledger_run *run = &batch->run;

    if (run->count > 0 && run->position + run->count == one->position &&
        run->consumer.slot == one->consumer.slot &&
        run->consumer.generation == one->consumer.generation &&
        queue_ref_equals(run->queue, one->queue)) {
        run->count++;
        return;
    }
    batch_send(batch);
    *run = *one;
}

/* ---- the steps of a delivery ---- */

static bool ends_message(enum queue_settle_how how)
{
    return how == QUEUE_SETTLE_ACK || settle_plain_kind(how) == QUEUE_SETTLE_REJECT;
}

void holding_forfeit(struct held_delivery *delivery, bool has_failed)
{
    struct holding *holding = delivery->holding;

    list_remove(&delivery->link);
    delivery->holding = NULL;
    delivery->is_refused = has_failed;
    holding->in_transaction -= delivery->is_in_transaction;
    if (delivery->is_in_transaction && (has_failed || holding->in_transaction == 0))
        answer_commits(holding, has_failed);
    if (delivery->is_settled)
        pool_give(&holding->all->deliveries, delivery);
}

void holding_forfeit_all(struct list *deliveries, bool has_failed)
{
    LIST_FOR_EACH_SAFE (link, deliveries)
        holding_forfeit(delivery_of(link), has_failed);
}

/* The delivery's settle goes to the leader now. */
static void await_commit(struct held_delivery *delivery)
{
    struct holding *holding = delivery->holding;

    if (!ends_message(delivery->how)) {
        holding_forfeit(delivery, false);
        if (!holding->subscription)
            holding_wake(holding);
        return;
    }
    list_remove(&delivery->link);
    list_push_back(&holding->settled, &delivery->link);
    if (++holding->settled_count == 1) {
        holding->commit_ms = holding->all->here->shard->now_ms + COMMIT_MS;
        holding_wake(holding);
    } else if (holding->settled_count == COMMIT_COUNT) {
        holding->commit_ms = 0;
        holding_wake(holding);
    }
}

void holding_grant(struct held_delivery *delivery, uint64_t position, bool has_consumer)
{
    struct holding *holding = delivery->holding;
    struct ledger_run run;

    delivery->position = position;
    delivery->has_consumer = has_consumer;
    list_remove(&delivery->link);
    list_push_back(&holding->held, &delivery->link);
    if (!delivery->is_settled)
        return;
    run = run_of(delivery);
    settle_run(holding->all->here, &run, delivery->how);
    await_commit(delivery);
}

void holding_move_all(struct list *to, struct list *from)
{
    struct list *link;

    while ((link = list_pop_front(from)))
        list_push_back(to, link);
}

static void unclaim_all(struct holding *holding, struct list *deliveries)
{
    LIST_FOR_EACH (link, deliveries)
        delivery_of(link)->position = NO_POSITION;
    holding_move_all(&holding->unclaimed, deliveries);
}

void holding_leave(struct holding *holding)
{
    struct settle_batch batch = {.here = holding->all->here, .how = QUEUE_SETTLE_RETURN};

    LIST_FOR_EACH (link, &holding->held) {
        const struct ledger_run run = run_of(delivery_of(link));
        batch_add(&batch, &run);
    }
    batch_send(&batch);
    unclaim_all(holding, &holding->claiming);
    unclaim_all(holding, &holding->committing);
    unclaim_all(holding, &holding->settled);
    unclaim_all(holding, &holding->held);
    holding->settled_count = 0;
    holding->is_answer_stale = holding->is_asking;
    holding_wake(holding);
}

/* ---- consumers ---- */

bool holdings_may_claim(const struct subscription *subscription)
{
    const struct session *session = subscription->session;

    return session->vhost &&
           (subscription->queue.type != QUEUE_STREAM || subscription->standing.epoch != 0) &&
           !peers_have_older(session->broker->node, PEER_VERSION_0_12);
}

/* A consumer without an epoch is older than the queue's group, whose first epoch is 1. */
static struct holding *holding_of(struct subscription *subscription)
{
    if (subscription->holding || !holdings_may_claim(subscription))
        return subscription->holding;
    subscription->holding = holding_new(subscription->session, subscription->queue,
                                        MAX(subscription->standing.epoch, FIRST_EPOCH));
    subscription->holding->subscription = subscription;
    subscription->holding->consumer = subscription->consumer;
    return subscription->holding;
}

void holdings_consumer_joined(struct subscription *subscription)
{
    struct holding *holding = subscription->holding;

    if (!holding) {
        if (subscription->standing.epoch != 0)
            (void)holding_of(subscription);
        return;
    }
    if (!subscription->standing.is_kept)
        holding_forfeit_all(&holding->unclaimed, true);
    holding->queue = subscription->queue;
    holding->consumer = subscription->consumer;
    holding->epoch = subscription->standing.epoch;
    holding->retry_ms = 0;
    holding->patient_until_ms = 0;
    holding_wake(holding);
}

void holdings_consumer_lost(struct subscription *subscription, bool keeps_deliveries)
{
    struct holding *holding = subscription->holding;

    if (!holding)
        return;
    holding_leave(holding);
    if (keeps_deliveries)
        return;
    LIST_FOR_EACH_SAFE (link, &holding->unclaimed)
        if (!delivery_of(link)->is_settled)
            holding_forfeit(delivery_of(link), true);
}

void holdings_consumer_ending(const struct subscription *subscription)
{
    if (!subscription->holding)
        return;
    subscription->holding->subscription = NULL;
    holding_wake(subscription->holding);
}

/* ---- deliveries ---- */

static struct held_delivery *add_delivery(struct holding *holding, struct message_name name,
                                          uint64_t position, bool is_redelivered)
{
    struct held_delivery *delivery = pool_take(&holding->all->deliveries);

    *delivery = (struct held_delivery){
        .holding = holding, .position = position, .name = name, .was_redelivered = is_redelivered};
    list_push_back(&holding->held, &delivery->link);
    return delivery;
}

/* A delivery that needs no acknowledgement is one that the leader has settled by itself. */
void holdings_note_delivery(struct subscription *subscription, struct message_name name,
                            uint64_t position, bool is_redelivered)
{
    struct session *session = subscription->session;
    struct holding *holding = holding_of(subscription);
    struct held_delivery *delivery;

    if (!holding)
        return;
    delivery = add_delivery(holding, name, position, is_redelivered);
    delivery->has_consumer = true;
    if (subscription->no_ack) {
        delivery->is_settled = true;
        delivery->how = QUEUE_SETTLE_ACK;
        await_commit(delivery);
    } else {
        id_map_add(&session->holdings->by_tag, session->next_tag + 1, delivery);
    }
}

static bool is_at_leader(const struct holding *holding, struct queue_ref queue, uint32_t epoch)
{
    return holding->epoch == epoch && queue_ref_equals(holding->queue, queue);
}

static struct holding *holding_of_gets(struct session *session, struct queue_ref queue,
                                       uint32_t epoch)
{
    struct holding *holding =
        session->holdings ? id_map_find(&session->holdings->gets, queue.incarnation) : NULL;

    if (holding && is_at_leader(holding, queue, epoch))
        return holding;
    if (holding) {
        (void)id_map_remove(&session->holdings->gets, queue.incarnation);
        holding->getter = NULL;
    }
    holding = holding_new(session, queue, epoch);
    holding->getter = session;
    id_map_add(&session->holdings->gets, queue.incarnation, holding);
    return holding;
}

void holdings_note_get(struct session *session, const struct ledger_run *delivery,
                       struct message_name name, uint32_t epoch, bool is_redelivered)
{
    struct holding *holding;

    if (name.epoch == 0 || peers_have_older(session->broker->node, PEER_VERSION_0_12))
        return;
    holding = holding_of_gets(session, delivery->queue, epoch);
    id_map_add(&session->holdings->by_tag, delivery->tag,
               add_delivery(holding, name, delivery->position, is_redelivered));
}

/* The delivery of a consumer that has ended is held like one of basic.get. */
void holding_adopt(struct session *session, const struct ledger_run *run, struct message_name name)
{
    struct subscription *subscription;
    struct held_delivery *delivery;
    struct holding *holding;

    if (session->holdings && id_map_find(&session->holdings->by_tag, run->tag))
        return;
    subscription = subscriptions_find_consumer(session, run->queue, run->consumer);
    holding = subscription ? holding_of(subscription) : NULL;
    if (holding && is_at_leader(holding, run->queue, name.epoch))
        subscription->delivered = name; /* A single active consumer keeps its place by this. */
    else
        holding = holding_of_gets(session, run->queue, name.epoch);
    delivery = add_delivery(holding, name, run->position, false);
    delivery->has_consumer = holding->subscription != NULL;
    id_map_add(&session->holdings->by_tag, run->tag, delivery);
}

bool holdings_locate(const struct session *session, struct ledger_run *delivery)
{
    const struct held_delivery *held =
        session->holdings ? id_map_find(&session->holdings->by_tag, delivery->tag) : NULL;

    if (!held)
        return true;
    if (!held->holding || held->position == NO_POSITION)
        return false;
    *delivery = run_of(held);
    return true;
}

static const struct replicated_queue *find_replicated(const struct session *session, uint64_t queue)
{
    return view_find_replicated(broker_view(session->broker, session->vhost), queue);
}

/* A delivery outlasts its link and its leader if the next leader grants the claim, so only a refusal makes it lost. */
static enum delivery_fate fate_of(const struct session *session, const struct held_delivery *held)
{
    struct holding *holding = held->holding;
    const struct replicated_queue *queue;
    struct ledger_run run;
    enum delivery_fate on_link;

    if (!holding)
        return held->is_refused ? DELIVERY_LOST : DELIVERY_HELD;
    queue = find_replicated(session, holding->queue.incarnation);
    if (!queue) /* The settle of a deleted queue's message does nothing, and fails no commit. */
        return DELIVERY_HELD;
    if (held->position == NO_POSITION)
        return DELIVERY_IN_DOUBT;
    run = run_of(held);
    on_link = far_fate(session->broker, &run);
    if (on_link != DELIVERY_LOST && queue->group.epoch <= holding->epoch)
        return on_link;
    /* A holding with a subscription leaves its leader when the consumer is lost. Nothing tells the other holdings. */
    if (!holding->subscription)
        holding_leave(holding);
    return DELIVERY_IN_DOUBT;
}

enum delivery_fate holdings_fate(const struct session *session, const struct ledger_run *run)
{
    enum delivery_fate worst = DELIVERY_HELD;
    struct ledger_run one = *run;

    if (!session->holdings)
        return far_fate(session->broker, run);
    for (one.count = 1; one.tag < run->tag + run->count; one.tag++, one.position++) {
        const struct held_delivery *held = id_map_find(&session->holdings->by_tag, one.tag);
        enum delivery_fate fate = held ? fate_of(session, held) : far_fate(session->broker, &one);
        worst = MAX(worst, fate);
    }
    return worst;
}

/* ---- settles ---- */

/* A transaction's settles commit by themselves, as they do on any follower. Only where the leader's log has the one copy
 * can a crash undo them together with the transaction's publishes, and so it must. */
static bool has_one_replica(const struct session *session, uint64_t queue)
{
    const struct replicated_queue *replicated = find_replicated(session, queue);

    return replicated && replicated->group.count == 1;
}

static void settle_delivery(struct session *session, struct held_delivery *delivery,
                            struct settle_batch *batch)
{
    struct broker_shard *here = session->broker;
    struct ledger_run run;

    if (!delivery->holding) {
        if (here->stage.transaction != 0 && delivery->is_refused)
            replicas_join_transaction(here, NULL, 0);
        pool_give(&holdings_of(here)->deliveries, delivery);
        return;
    }
    delivery->is_settled = true;
    delivery->how = (uint8_t)batch->how;
    if (here->stage.transaction != 0 &&
        (!batch->is_in_transaction || delivery->position == NO_POSITION))
        join_transaction(delivery);
    if (delivery->position == NO_POSITION)
        return;
    run = run_of(delivery);
    if (run.queue.shard != here->shard->id)
        session->touched |= 1ULL << run.queue.shard;
    await_commit(delivery);
    batch_add(batch, &run);
}

static bool has_any(const struct session *session, const struct ledger_run *run)
{
    for (uint32_t i = 0; session->holdings->by_tag.count > 0 && i < run->count; i++)
        if (id_map_find(&session->holdings->by_tag, run->tag + i))
            return true;
    return false;
}

/* A part of the run may be older than the queue's group, and have no names yet. */
bool holdings_settle(struct session *session, const struct ledger_run *run,
                     enum queue_settle_how how)
{
    struct broker_shard *here = session->broker;
    struct settle_batch batch = {.here = here, .how = how};

    if (!has_any(session, run))
        return false;
    batch.is_in_transaction =
        here->stage.transaction != 0 && has_one_replica(session, run->queue.incarnation);
    places_free(session, run);
    for (uint32_t i = 0; i < run->count; i++) {
        struct held_delivery *delivery = id_map_remove(&session->holdings->by_tag, run->tag + i);
        if (delivery)
            settle_delivery(session, delivery, &batch);
        else
            settle_run(
                here,
                &(struct ledger_run){run->tag + i, run->position + i, run->queue, run->consumer, 1},
                how);
    }
    batch_send(&batch);
    return true;
}
