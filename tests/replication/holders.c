/* SPDX-License-Identifier: Apache-2.0 */
/* Holders: consumers that stay on their node, and claim their deliveries and their place from each new leader. They reach a
 * leader at once while their node's link to it is up, and not at all otherwise. */
#include "sim.h"

#include "base/mem.h"

/* A leader waits 8 s for claims, and its clock may be fast. */
#define AWAITED_MS 6000U

struct held {
    struct fate *fate;
    struct delivery_claim claim; /* its position is valid while the holder is attached */
    bool is_acked;               /* it is kept until that is committed */
};

static struct held *held_at(const struct sim_holder *holder, uint32_t i)
{
    return RING_AT(&holder->held, struct held, i);
}

static struct held take_oldest(struct sim_holder *holder)
{
    struct held held = *held_at(holder, 0);

    ring_pop(&holder->held);
    return held;
}

static uint32_t epoch_of(const struct sim_copy *copy)
{
    return copy->queue->copy ? replica_of(copy->queue)->epoch : 1;
}

static struct sim_copy *own_copy(struct sim_holder *holder)
{
    return CONTAINER_OF(holder, struct sim_copy, holder);
}

static struct sim_holder *holder_on(const struct sim_copy *copy, uint32_t node)
{
    return &copy->node->sim->nodes[node].copies[copy->of->id].holder;
}

static void say_of(struct sim_holder *holder, const char *what, const struct fate *fate)
{
    const struct sim_copy *own = own_copy(holder);

    say(own->node->sim, "q%u the holder on n%u %s m%u", own->of->id, own->node->id, what,
        fate->number & ~NUMBER_BITS);
}

/* ---- invariants ---- */

static void check_free(const struct sim_copy *leader, const struct fate *fate)
{
    const struct sim *sim = leader->node->sim;

    for (uint32_t node = 0; node < sim->node_count; node++) {
        const struct sim_holder *holder = holder_on(leader, node);
        for (uint32_t i = 0; holder->leader == leader && i < holder->held.count; i++)
            CHECK(sim, held_at(holder, i)->fate != fate,
                  "(h) a leader recognises two holders of a message: q%u n%u m%u", leader->of->id,
                  node, fate->number & ~NUMBER_BITS);
    }
}

void holders_check_delivery(const struct sim_copy *leader, struct fate *fate)
{
    const struct sim *sim = leader->node->sim;
    bool is_patient = leader->led.epoch == epoch_of(leader) && leader->led.epoch > 1 &&
                      sim->now_ms < leader->led.since_ms + AWAITED_MS;

    check_free(leader, fate);
    fate->delivered_epoch = MAX(fate->delivered_epoch, epoch_of(leader));
    for (uint32_t node = 0; is_patient && node < sim->node_count; node++)
        CHECK(sim,
              (leader->led.excused >> node & 1) ||
                  holder_on(leader, node)->answered_epoch >= epoch_of(leader),
              "(h) a leader delivers before a linked node has claimed: q%u n%u", leader->of->id,
              node);
}

static uint32_t count_active(const struct sim_copy *leader)
{
    uint32_t count = leader->consumer && consumer_is_active(leader->consumer);

    for (uint32_t node = 0; node < leader->node->sim->node_count; node++) {
        const struct sim_holder *holder = holder_on(leader, node);
        count += holder->leader == leader && holder->consumer && holder->standing.is_active;
    }
    return count;
}

/* Notes which nodes the leader need not wait for. */
static void watch_leader(struct sim_copy *copy)
{
    struct sim *sim = copy->node->sim;

    if (copy->led.epoch != epoch_of(copy))
        copy->led = (struct sim_lead){.epoch = epoch_of(copy), .since_ms = sim->now_ms};
    for (uint32_t node = 0; node < sim->node_count; node++)
        if (sim->has_older_nodes || !sim->nodes[node].log ||
            (node != copy->node->id && sim->links[copy->node->id][node].reach != REACH_UP))
            copy->led.excused |= 1U << node;
    CHECK(sim, !copy->of->settings.single_active_consumer || count_active(copy) <= 1,
          "(h) a leader has two active consumers: q%u n%u", copy->of->id, copy->node->id);
}

/* ---- what a leader tells its consumer ---- */

static void on_deliver(struct consumer *consumer, struct message *message, uint64_t position)
{
    struct sim_holder *holder = consumer->owner.context;
    struct held held = {.fate = fate_of(holder->leader, message),
                        .claim = {.name = queue_copy_name(consumer->queue, position),
                                  .was_redelivered = message->flags & MESSAGE_REDELIVERED,
                                  .position = position}};

    say_of(holder, "gets", held.fate);
    check_delivery(holder->leader, held.fate, held.claim.was_redelivered);
    *RING_PUSH(&holder->held, struct held) = held;
}

/* On the node of its leader, which takes all back. */
static void detach(struct sim_holder *holder, enum queue_settle_how how)
{
    struct sim_copy *leader = holder->leader;
    const struct queue_effective *rules = &leader->of->settings.effective;

    if (holder->consumer)
        consumer_leave(holder->consumer);
    holder->consumer = NULL;
    holder->leader = NULL;
    holder->was_cut_off = how == QUEUE_SETTLE_FAILED;
    for (uint32_t i = 0; i < holder->held.count; i++) {
        struct held *held = held_at(holder, i);
        if (held->is_acked)
            continue;
        held->fate->may_go |=
            how != QUEUE_SETTLE_RETURN && client_ends_message(rules, held->fate, how);
        (void)queue_settle(leader->queue, held->claim.position, 1, how,
                           consumer_find(&leader->node->queues, holder->ref));
    }
}

static void on_cancelled(struct consumer *consumer)
{
    struct sim_holder *holder = consumer->owner.context;

    holder->consumer = NULL;
    detach(holder, QUEUE_SETTLE_RETURN);
}

static void on_activity(struct consumer *consumer)
{
    ((struct sim_holder *)consumer->owner.context)->standing.is_active =
        consumer_is_active(consumer);
}

/* ---- claiming ---- */

static void acknowledge(struct sim_holder *holder, struct held *held)
{
    struct sim_copy *leader = holder->leader;

    say_of(holder, "acknowledges", held->fate);
    held->is_acked = held->fate->may_go = true;
    (void)queue_settle(leader->queue, held->claim.position, 1, QUEUE_SETTLE_ACK, holder->consumer);
    client_await_settle(leader, held->fate, replica_commit_settles(replica_of(leader->queue)));
}

static void check_grant(const struct sim_copy *leader, const struct held *held, uint32_t epoch)
{
    const struct sim *sim = leader->node->sim;

    CHECK(sim, fate_at(leader, held->claim.position) == held->fate,
          "(h) a claim gets another message: q%u m%u", leader->of->id,
          held->fate->number & ~NUMBER_BITS);
    /* A leader that has been replaced cannot know what its successor delivers, and commits no acknowledgement. */
    CHECK(sim,
          held->fate->delivered_epoch <= epoch || held->fate->delivered_epoch > epoch_of(leader) ||
              queue_may_have_lost(leader->of),
          "(h) a claim gets a message that a later leader has delivered: q%u m%u", leader->of->id,
          held->fate->number & ~NUMBER_BITS);
    check_free(leader, held->fate);
}

/* The holder has its new consumer. `epoch` is that of its last leader. */
static void claim_deliveries(struct sim_holder *holder, struct ring *old, uint32_t epoch)
{
    struct sim_copy *leader = holder->leader;
    struct content content;

    copy_read(leader, &content);
    for (; old->count > 0; ring_pop(old)) {
        struct held held = *RING_AT(old, struct held, 0);
        replica_decide_claims(replica_of(leader->queue), epoch, holder->consumer, &held.claim, 1);
        say_of(holder, held.claim.outcome == CLAIM_GRANTED ? "keeps" : "loses", held.fate);
        CHECK(leader->node->sim,
              held.claim.outcome != CLAIM_GONE || held.fate->was_rejected ||
                  !content.has[held.fate->number & ~NUMBER_BITS],
              "(h) a claim does not find its message: q%u", leader->of->id);
        holder->has_lost |= held.claim.outcome != CLAIM_GRANTED && !held.is_acked;
        if (held.claim.outcome != CLAIM_GRANTED)
            continue;
        totals.kept++;
        held.fate->deliveries += holder->was_cut_off; /* its last leader has counted a return */
        check_grant(leader, &held, epoch);
        *RING_PUSH(&holder->held, struct held) = held;
        if (held.is_acked)
            acknowledge(holder, held_at(holder, holder->held.count - 1));
    }
    mem_free(old->items);
}

static void attach(struct sim_holder *holder, struct sim_copy *leader)
{
    static const struct consumer_events events = {
        .deliver = on_deliver, .cancelled = on_cancelled, .activity_changed = on_activity};
    static const uint8_t gate = 0;
    const struct replica *replica = replica_of(leader->queue);
    const struct consumer_standing claimed = holder->standing;
    enum claim_time time = replica_claim_time(replica, claimed.epoch);
    struct consumer_settings settings = {.events = &events,
                                         .owner.context = holder,
                                         .gate = &gate,
                                         .window = CONSUMER_NO_WINDOW,
                                         .prefetch = holder->prefetch};
    struct ring old = holder->held;

    if (replica->copy.awaits_claims && (claimed.epoch == 0 || time == CLAIM_IS_EARLY))
        return;
    settings.kept = claimed.epoch != 0 && time == CLAIM_IS_IN_TIME ? &claimed : NULL;
    CHECK(leader->node->sim, consumer_add(leader->queue, &settings, &holder->consumer) == 0,
          "a consumer is refused");
    holder->leader = leader;
    holder->ref = holder->consumer->ref;
    holder->held = (struct ring){0};
    holder->standing.epoch = replica->epoch;
    holder->standing.seniority = holder->consumer->seniority;
    holder->has_lost |= claimed.is_active && !holder->standing.is_active;
    CHECK(leader->node->sim, !settings.kept || !claimed.is_active || count_active(leader) == 1,
          "(h) the active consumer has claimed in time, and none is active: q%u", leader->of->id);
    claim_deliveries(holder, &old, claimed.epoch);
}

/* ---- the turn ---- */

static bool reaches(const struct sim_copy *own, const struct sim_copy *leader)
{
    return own == leader ||
           own->node->sim->links[own->node->id][leader->node->id].reach == REACH_UP;
}

static void forget_committed(struct sim_holder *holder)
{
    while (holder->held.count > 0 && held_at(holder, 0)->is_acked &&
           held_at(holder, 0)->fate->is_settled)
        ring_pop(&holder->held);
}

/* As in the broker, nobody finds the leader of a queue that moves. */
static void look(struct sim_copy *own)
{
    struct sim_holder *holder = &own->holder;
    struct replica *replica = replica_of(own->queue);
    struct sim_copy *leader = &own->node->sim->nodes[replica->group.leader].copies[own->of->id];

    if (holder->leader && (!holder->is_wanted || !reaches(own, holder->leader)) &&
        node_enter(holder->leader->node))
        detach(holder, QUEUE_SETTLE_FAILED);
    if (!holder->is_wanted && !holder->leader) {
        holder->held.count = 0;
        holder->standing = (struct consumer_standing){0};
    }
    CHECK(own->node->sim,
          !(replica->leader && replica->copy.awaits_claims && replica->group.is_moving),
          "(h) a queue moves while its consumers still have to claim: q%u", own->of->id);
    if (node_is(own->node, NODE_PAUSED))
        return;
    forget_committed(holder);
    if (holder->is_wanted && !holder->leader && reaches(own, leader) && copy_leads(leader) &&
        leader->queue->copy && replica->group.revision > 0 && !replica->group.is_moving &&
        node_enter(leader->node))
        attach(holder, leader);
    if (holder->asked_epoch > holder->answered_epoch &&
        (holder->standing.epoch == 0 || holder->standing.epoch >= holder->asked_epoch) &&
        node_enter(own->node)) {
        holder->answered_epoch = holder->asked_epoch;
        replica_claims_made(replica, holder->asked_epoch);
    }
}

void holders_step(struct sim *sim)
{
    for (uint32_t node = 0; node < sim->node_count; node++)
        for (uint32_t i = 0; i < sim->queue_count; i++) {
            struct sim_copy *copy = &sim->nodes[node].copies[i];
            if (!copy->queue || !copy->queue->copy || copy->of->is_stream)
                continue;
            if (copy_leads(copy))
                watch_leader(copy);
            look(copy);
        }
}

void holders_make_claims(struct replica *replica, uint32_t epoch)
{
    struct sim_holder *holder = &copy_of(replica->queue)->holder;

    holder->asked_epoch = epoch;
    if (holder->standing.epoch != 0)
        return;
    holder->answered_epoch = epoch;
    replica_claims_made(replica, epoch);
}

/* ---- what clients do ---- */

void holder_subscribe(struct sim_copy *own, uint32_t prefetch)
{
    own->holder.is_wanted = true;
    own->holder.prefetch = prefetch;
}

void holder_settle(struct sim_copy *own, enum queue_settle_how how)
{
    struct sim_holder *holder = &own->holder;
    struct sim_copy *leader = holder->leader;
    struct held held;

    if (!leader || holder->held.count == 0 || !node_enter(leader->node))
        return;
    held = take_oldest(holder);
    if (held.is_acked || how == QUEUE_SETTLE_ACK) {
        *RING_PUSH(&holder->held, struct held) = held;
        if (!held.is_acked)
            acknowledge(holder, held_at(holder, holder->held.count - 1));
    } else {
        say_of(holder, "gives back", held.fate);
        held.fate->was_rejected |= how == QUEUE_SETTLE_REJECT;
        held.fate->may_go |= client_ends_message(&own->of->settings.effective, held.fate, how);
        (void)queue_settle(leader->queue, held.claim.position, 1, how, holder->consumer);
    }
    (void)node_enter(own->node);
}

/* A leader that is paused would learn of the end later. Nothing happens there meanwhile, so it may learn now. */
void holders_vanish(struct sim_copy *copy)
{
    struct shard *own = shard_current;

    for (uint32_t node = 0; node < NODES_MAX; node++) {
        own_copy(holder_on(copy, node))->led.excused |= 1U << copy->node->id;
        if (holder_on(copy, node)->leader == copy)
            detach(holder_on(copy, node), QUEUE_SETTLE_RETURN);
    }
    if (copy->holder.leader) {
        shard_current = copy->holder.leader->node->queues.shard;
        detach(&copy->holder, QUEUE_SETTLE_FAILED);
        shard_current = own;
    }
    mem_free(copy->holder.held.items);
    copy->holder = (struct sim_holder){0};
}
