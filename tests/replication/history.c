/* SPDX-License-Identifier: Apache-2.0 */
/* One seeded history: chance picks the queues, what clients and operators do, and what goes wrong. */
#include "core/queue/paging/paging.h"
#include "sim.h"

/* The ending needs the rest. */
#define PUBLISHES_MAX 1200U

static struct sim_node *any_node(struct sim *sim)
{
    return &sim->nodes[roll(sim, sim->node_count)];
}

static struct sim_queue *any_queue(struct sim *sim)
{
    return &sim->queues[roll(sim, sim->queue_count)];
}

/* ---- the cluster ---- */

static void choose_rules(struct sim *sim, struct queue_effective *rules)
{
    if (one_in(sim, 3))
        rules->dead_letter_exchange = STR("dead");
    rules->dead_letters_on_delete = rules->dead_letter_exchange.data && one_in(sim, 2);
    if (rules->dead_letter_exchange.data && one_in(sim, 3))
        rules->max_length = 1 + roll(sim, 200);
    if (rules->max_length != QUEUE_NO_LIMIT && one_in(sim, 2))
        rules->overflow = OVERFLOW_REJECT_PUBLISH;
    if (one_in(sim, 4))
        rules->delivery_limit = roll(sim, 3);
    if (one_in(sim, 4)) {
        rules->retry_type = RETRY_ALL_LATER;
        rules->retry_min_ms = 1 + roll(sim, 3000);
    }
}

static void choose_stream(struct sim *sim, struct sim_queue *queue)
{
    struct queue_effective *rules = &queue->settings.effective;

    queue->is_stream = true;
    queue->was_alone = one_in(sim, 4);
    rules->stream.segment_bytes = 2000ULL << roll(sim, 10);
    rules->max_bytes = one_in(sim, 3) ? QUEUE_NO_LIMIT : 4000ULL << roll(sim, 8);
    say(sim, "q%u is a stream", queue->id);
}

static void choose_queue(struct sim *sim)
{
    struct sim_queue *queue = sim_add_queue(sim, (enum queue_mode)roll(sim, QUEUE_MODES));

    queue->home = any_node(sim)->id;
    if (one_in(sim, 2))
        queue->wanted &= ~(1U << any_node(sim)->id);
    queue->settings.max_priority = one_in(sim, 4) ? SIM_LANES - 1 : 0;
    queue->has_times = one_in(sim, 3);
    queue->policy.sync_batch = 16U << roll(sim, 8);
    choose_rules(sim, &queue->settings.effective);
    queue->settings.effective.history.ms = one_in(sim, 3) ? 5000 : 0;
    if (one_in(sim, 4))
        queue->settings.effective.group_header = STR("k");
    if (queue->mode == MODE_QUORUM && one_in(sim, 2))
        choose_stream(sim, queue);
    if (!queue->is_stream && one_in(sim, 3))
        queue->settings.effective.deduplication_window_ms = 2000ULL << roll(sim, 8);
    if (!queue->is_stream && one_in(sim, 5))
        queue->settings.effective.last_value_header = STR("k");
    queue->settings.single_active_consumer = !queue->is_stream && one_in(sim, 4);
    if (queue->mode != MODE_QUORUM) {
        queue->settings.durable = !one_in(sim, 5);
        queue->has_transients = one_in(sim, 2);
        queue->was_alone = one_in(sim, 3);
        queue->policy.syncs_by_itself = one_in(sim, 2);
        queue->policy.promotes_on_shutdown = one_in(sim, 2);
    } else if (one_in(sim, 2)) {
        queue->settings.effective.dead_letter_strategy = DEAD_LETTERS_AT_LEAST_ONCE;
    }
    say(sim, "q%u is: mode %d, durable %d, syncs by itself %d", queue->id, queue->mode,
        queue->settings.durable, queue->policy.syncs_by_itself);
}

/* ---- clients ---- */

static void publish_some(struct sim *sim, struct sim_copy *copy)
{
    uint64_t count = one_in(sim, 60) ? roll(sim, 300) : 1 + roll(sim, 2);

    while (count-- > 0 && copy->of->count < PUBLISHES_MAX)
        client_publish(copy, one_in(sim, 100) ? 0 : NUMBER_SMALL);
}

static void settle_some(struct sim *sim, struct sim_copy *copy)
{
    uint64_t count = 1 + roll(sim, one_in(sim, 8) ? 200 : 4);

    if (one_in(sim, 2))
        client_put_off(copy);
    if (one_in(sim, 3))
        client_commit(copy, count);
    else
        client_settle(copy, count, (enum queue_settle_how)roll(sim, QUEUE_SETTLE_RETURN));
}

static void change_consumer(struct sim *sim, struct sim_copy *copy)
{
    uint32_t prefetch = (uint32_t)roll(sim, 12);

    if (copy->consumer)
        client_cancel(copy);
    else
        client_consume(copy, prefetch, one_in(sim, 6));
}

static void act_as_client(struct sim *sim, struct sim_copy *copy)
{
    uint64_t what = roll(sim, 100);

    if (what < 20)
        sender_act(copy);
    else if (what < 40)
        publish_some(sim, copy);
    else if (what < 70)
        settle_some(sim, copy);
    else if (what < 73)
        client_change_delayed(copy, what == 70);
    else if (what < 88)
        client_get(copy, one_in(sim, 4));
    else if (what < 93)
        change_consumer(sim, copy);
    else if (what < 99)
        client_bury_letters(copy);
    else
        client_purge(copy);
}

static void act_as_holder(struct sim *sim, struct sim_copy *copy)
{
    if (!copy->holder.is_wanted && one_in(sim, 4))
        holder_subscribe(copy, 1 + (uint32_t)roll(sim, 12));
    else if (one_in(sim, 40))
        copy->holder.is_wanted = false;
    else
        holder_settle(copy, one_in(sim, 2) ? QUEUE_SETTLE_ACK
                                           : (enum queue_settle_how)roll(sim, QUEUE_SETTLE_RETURN));
}

static void use_node(struct sim *sim, struct sim_node *node, uint64_t laziness)
{
    if (!node_enter(node))
        return;
    for (uint32_t i = 0; i < sim->queue_count; i++)
        if (node->copies[i].queue && one_in(sim, copy_leads(&node->copies[i]) ? laziness : 100))
            act_as_client(sim, &node->copies[i]);
    for (uint32_t i = 0; i < sim->queue_count; i++)
        if (node->copies[i].queue && one_in(sim, 4 * laziness))
            act_as_holder(sim, &node->copies[i]);
    node->checkpoint.is_wanted |= one_in(sim, 500);
    if (one_in(sim, 150)) {
        node->queues.page_pause = 0;
        queue_host_page_out(&node->queues, UINT64_MAX);
    }
}

/* ---- operators ---- */

static void change_member(struct sim_queue *queue, struct replica *replica, uint32_t node)
{
    if (queue->mode != MODE_QUORUM) {
        queue->wanted ^= 1U << node;
        replica_set_policy(replica, &queue->policy);
    } else if (replica_add_member(replica, node) == REPLICA_IS_MEMBER) {
        (void)replica_remove_member(replica, node);
    }
}

static void act_as_operator(struct sim *sim, struct sim_queue *queue)
{
    struct sim_node *node = one_in(sim, 4) ? any_node(sim) : &sim->nodes[queue->group.leader];
    uint32_t other = any_node(sim)->id;
    uint64_t what = roll(sim, 6);
    struct replica *replica;

    if (!node_enter(node) || !node->copies[queue->id].queue)
        return;
    replica = replica_of(node->copies[queue->id].queue);
    if (what < 2) {
        change_member(queue, replica, other);
    } else if (what < 4) {
        (void)replica_hand_over(replica, other);
    } else if (queue->mode != MODE_QUORUM) {
        say(sim, "q%u n%u %s", queue->id, node->id, what == 4 ? "syncs" : "cancels the sync");
        (void)replica_sync(replica, what == 4);
        queue->was_sync_cancelled |= what != 4;
    }
}

/* ---- faults ---- */

/* Before a queue has a group it lives on one disk. */
static bool may_lose_disk(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->queue_count; i++)
        if (sim->queues[i].group.revision == 0)
            return false;
    return true;
}

static void end_node(struct sim *sim, struct sim_node *node, uint64_t until_ms)
{
    node->until_ms[NODE_DOWN] = until_ms;
    if (one_in(sim, 60) && may_lose_disk(sim))
        agreement_forget(node);
    else if (one_in(sim, 12) && may_lose_disk(sim))
        node_end(node, END_WIPE);
    else if (node->snapshot && one_in(sim, 3))
        old_disk_restore(node);
    else if (one_in(sim, 5))
        node_leave(node);
    else
        node_end(node, one_in(sim, 2) ? END_KILL : END_POWER_CUT);
}

static void cut_one_way(struct sim *sim, uint32_t from, uint32_t to, uint64_t until_ms)
{
    say(sim, "nothing gets from n%u to n%u until %llu", from, to, U(until_ms));
    sim->links[from][to].forth.held_until_ms = until_ms;
    sim->links[to][from].back.held_until_ms = until_ms;
}

static void disturb_links(struct sim *sim, uint32_t node, uint64_t until_ms)
{
    uint64_t others = one_in(sim, 2) ? UINT64_MAX : chance_next(&sim->chance);
    uint64_t how = roll(sim, 8);

    for (uint32_t i = 0; i < sim->node_count; i++) {
        if (i == node || !(others >> i & 1))
            continue;
        if (how == 0 || how == 1)
            cut_one_way(sim, node, i, until_ms);
        if (how == 1 || how == 2 || how == 3)
            cut_one_way(sim, i, node, until_ms);
        if (how == 3 || how == 4 || how == 5)
            sim->links[i][node].blocked_until_ms = until_ms;
        if (how == 5 || how == 6)
            sim->links[node][i].blocked_until_ms = until_ms;
        if (how == 7)
            sim->links[node][i].is_open = false;
    }
}

static void hinder(struct sim_node *node, enum node_fault fault, uint64_t until_ms)
{
    static const char *const texts[] = {"down", "paused",  "stalled", "deaf",
                                        "mute", "ignored", "full"};

    say(node->sim, "n%u is %s until %llu", node->id, texts[fault], U(until_ms));
    node->until_ms[fault] = until_ms;
}

/* Leaders get more than their share, and faults often come together. They last for up to 0.3, 1.2, 5 or 19 s: the first `lengths` of these. */
static void cause_faults(struct sim *sim, uint64_t lengths)
{
    struct sim_node *node =
        one_in(sim, 2) ? any_node(sim) : &sim->nodes[any_queue(sim)->group.leader];

    do {
        uint64_t until_ms = sim->now_ms + roll(sim, 300ULL << 2 * roll(sim, lengths));
        uint64_t what = roll(sim, 20);
        if (what < 5)
            end_node(sim, node, until_ms);
        else if (what < 12)
            disturb_links(sim, node->id, until_ms);
        else if (what < 19)
            hinder(node, (enum node_fault)(NODE_PAUSED + roll(sim, NODE_FAULTS - 1)), until_ms);
        else
            for (uint32_t i = 0; i < sim->node_count; i++)
                hinder(&sim->nodes[i], NODE_MUTE, until_ms);
    } while (one_in(sim, 2));
}

/* ---- all of it ---- */

static void live(struct sim *sim)
{
    uint64_t end_ms = 3000 + roll(sim, 40000);
    uint64_t peace = 12ULL << roll(sim, 5);
    uint64_t laziness = 2ULL << roll(sim, 4);
    bool has_snapshots = one_in(sim, 3);
    bool has_alterations = !has_snapshots && sim->seed % 4 == 0;

    while (sim->now_ms < end_ms) {
        uint64_t groups = totals.groups;
        sim_step(sim);
        for (uint32_t i = 0; i < sim->node_count; i++)
            use_node(sim, &sim->nodes[i], laziness);
        /* The moments after a change of a group are the most delicate ones. */
        if (one_in(sim, totals.groups > groups ? 10 : peace))
            cause_faults(sim, peace < 20 ? 2 : 4);
        if (has_snapshots && one_in(sim, 100) && may_lose_disk(sim))
            old_disk_take_snapshot(any_node(sim));
        if (one_in(sim, 40))
            act_as_operator(sim, any_queue(sim));
        if (has_alterations)
            alterations_step(sim, any_queue(sim));
    }
}

void history_run(uint64_t seed, bool is_verbose)
{
    struct sim *sim = sim_new(seed, is_verbose);

    sim->node_count = one_in(sim, 2) ? 3 : 4 + (uint32_t)roll(sim, 2);
    sim->slowness_ms = 1ULL << roll(sim, 8);
    for (uint32_t i = 0; i < sim->node_count; i++)
        sim->nodes[i].clock_percent = 80 + 20 * roll(sim, 3);
    for (uint64_t left = 1 + roll(sim, QUEUES_MAX); left > 0; left--)
        choose_queue(sim);
    live(sim);
    while (one_in(sim, 2))
        node_end(any_node(sim), END_POWER_CUT);
    for (uint32_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].snapshot && one_in(sim, 3))
            old_disk_restore(&sim->nodes[i]);
    ending_run(sim);
    sim_free(sim);
}
