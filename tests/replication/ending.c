/* SPDX-License-Identifier: Apache-2.0 */
/* The end of each history: faults are over, publishes must commit, and copies must become equal, then empty. */
#include "sim.h"

#define PATIENCE_MS 90000U
#define TRY_MS 300U
#define SERVICE_MS 10000U

/* Helps the queue on as a client or an operator would. True: it is as it should be. */
typedef bool (*goal_fn)(struct sim *sim, struct sim_queue *queue);

static void await_goal(struct sim *sim, goal_fn goal, const char *failure)
{
    say(sim, "-- or else: %s", failure);
    for (uint32_t i = 0; i < sim->queue_count; i++) {
        struct sim_queue *queue = &sim->queues[i];
        uint64_t end_ms = sim->now_ms + PATIENCE_MS;
        queue->count_before_goal = queue->count;
        while (!queue->is_deleted && !goal(sim, queue)) {
            CHECK(sim, sim->now_ms < end_ms, "%s: q%u", failure, i);
            sim_wait(sim, TRY_MS);
        }
        check_copies(sim, queue);
    }
}

/* NULL: there is none now. */
static struct sim_copy *enter_leader(struct sim *sim, const struct sim_queue *queue)
{
    struct sim_node *node = &sim->nodes[queue->group.leader];
    return node_enter(node) && copy_leads(&node->copies[queue->id]) ? &node->copies[queue->id]
                                                                    : NULL;
}

/* ---- progress ---- */

/* Invariant (d). A majority is enough unless disks were lost, or a queue that is not new has never had one in sync. */
static bool has_enough_nodes(const struct sim *sim, const struct sim_queue *queue)
{
    bool is_intact = queue->had_majority || queue->group.is_new;
    bool has_candidate = false;
    uint32_t voters = 0;

    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct group_member *member = group_find(&queue->group, i);
        const struct sim_copy *copy = &sim->nodes[i].copies[queue->id];
        is_intact &= !sim->nodes[i].was_wiped;
        if (!member || !copy->queue)
            continue;
        voters += !member->is_joining;
        has_candidate |= copy_is_in_sync(copy) ||
                         (queue->group.allows_unsynced && replica_of(copy->queue)->has_followed);
    }
    if (queue->mode != MODE_QUORUM)
        return has_candidate;
    return voters >= group_majority(&queue->group) && (is_intact || has_candidate);
}

static bool commits(struct sim *sim, struct sim_queue *queue)
{
    struct sim_copy *leader = enter_leader(sim, queue);

    if (queue->newest_confirmed > queue->count_before_goal)
        return true;
    if (leader && leader->queue->settings.effective.overflow == OVERFLOW_REJECT_PUBLISH) {
        client_purge(leader); /* it may be full */
        client_bury_letters(leader);
    }
    if (leader)
        client_publish(leader, NUMBER_SMALL);
    return false;
}

static bool commits_if_it_must(struct sim *sim, struct sim_queue *queue)
{
    return !has_enough_nodes(sim, queue) || commits(sim, queue);
}

static bool answers_senders(struct sim *sim, struct sim_queue *queue)
{
    struct sim_copy *leader = enter_leader(sim, queue);

    return leader && senders_finish(leader);
}

void ending_expect_service(struct sim *sim, struct sim_queue *queue)
{
    uint64_t end_ms = sim->now_ms + SERVICE_MS;

    queue->count_before_goal = queue->count;
    while (!commits(sim, queue)) {
        CHECK(sim, sim->now_ms < end_ms, "(d) nothing commits for 10 s: q%u", queue->id);
        sim_wait(sim, TRY_MS);
    }
}

/* ---- equal copies ---- */

static bool is_empty(const struct queue *queue)
{
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (lane->ready || lane->unacked || lane->dead || lane->held || lane->ready_bytes)
            return false;
    return queue_count(queue).ready == 0;
}

/* An earlier leader may have counted returns, or taken annotations, that nobody else has heard of. */
static bool equals_leader(const struct sim_copy *copy, const struct sim_copy *leader)
{
    struct content ours;
    struct content theirs;

    if (!copy_is_in_sync(copy))
        return false;
    if (copy->of->is_stream)
        return streams_are_equal(copy, leader);
    copy_read(copy, &ours);
    copy_read(leader, &theirs);
    for (uint32_t i = 1; i <= copy->of->count; i++)
        if (ours.has[i] != theirs.has[i] || ours.returns[i] < theirs.returns[i] ||
            (theirs.annotated[i] != 0 && ours.annotated[i] != theirs.annotated[i]))
            return false;
    return true;
}

static void return_deliveries(struct sim *sim, const struct sim_queue *queue,
                              enum queue_settle_how how)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct sim_copy *copy = &sim->nodes[i].copies[queue->id];
        if (!copy->queue || !node_enter(copy->node))
            continue;
        copy->holder.is_wanted = false;
        if (how != QUEUE_SETTLE_ACK)
            client_cancel(copy);
        client_settle(copy, UINT64_MAX, how);
        client_bury_letters(copy);
    }
}

/* A node that is no member has given its disk back. */
static bool has_equal_copies(struct sim *sim, struct sim_queue *queue)
{
    struct sim_copy *leader;

    return_deliveries(sim, queue, QUEUE_SETTLE_FAILED);
    if (!(leader = enter_leader(sim, queue)))
        return false;
    if (!queue->policy.syncs_by_itself || queue->was_sync_cancelled)
        (void)replica_sync(replica_of(leader->queue), true);
    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct sim_copy *copy = &sim->nodes[i].copies[queue->id];
        if (group_find(&queue->group, i) ? !equals_leader(copy, leader)
                                         : copy->queue && !is_empty(copy->queue))
            return false;
    }
    return true;
}

static bool drains(struct sim *sim, struct sim_queue *queue)
{
    struct sim_copy *leader = enter_leader(sim, queue);

    if (queue->is_stream)
        return streams_are_read(sim, queue);
    if (leader)
        client_consume(leader, 0, false);
    return_deliveries(sim, queue, QUEUE_SETTLE_ACK);
    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct queue *copy = sim->nodes[i].copies[queue->id].queue;
        if (copy && !is_empty(copy))
            return false;
    }
    return true;
}

/* The first leader loses its power while dead letters are on their way. */
static bool ends_with_letters(struct sim *sim, struct sim_queue *queue)
{
    struct sim_copy *leader = enter_leader(sim, queue);

    if (queue->is_stream || !queue->settings.effective.dead_letters_on_delete)
        return true;
    if (leader && !queue->group.is_ending) {
        queue->has_expired = leader->queue->has_expired = true;
        queue->has_stuck_letters = one_in(sim, 2);
        (void)replica_end(replica_of(leader->queue));
    } else if (leader && !queue->has_lost_ending_leader) {
        queue->has_lost_ending_leader = true;
        node_end(leader->node, END_POWER_CUT);
    } else if (!queue->has_stuck_letters) {
        return_deliveries(sim, queue, QUEUE_SETTLE_FAILED);
    }
    return false;
}

static bool has_nothing_in_flight(struct sim *sim, struct sim_queue *queue)
{
    struct sim_copy *leader = enter_leader(sim, queue);

    if (!leader)
        return false;
    LIST_FOR_EACH (link, &leader->node->replicas.peers)
        if (CONTAINER_OF(link, struct replica_peer, link)->in_flight != 0)
            return false;
    return leader->replies.count == 0;
}

/* ---- all of it ---- */

static void end_faults(struct sim *sim, bool starts_nodes)
{
    sim->is_calm = true;
    for (uint32_t i = 0; i < sim->node_count; i++) {
        memset(sim->nodes[i].until_ms, 0, sizeof sim->nodes[i].until_ms);
        sim->nodes[i].until_ms[NODE_DOWN] = starts_nodes ? 0 : FOR_EVER;
        for (uint32_t k = 0; k < sim->node_count; k++) {
            struct sim_link *link = &sim->links[i][k];
            link->forth.held_until_ms = link->back.held_until_ms = link->blocked_until_ms = 0;
            network_end_slowness(sim, &link->forth);
        }
    }
    sim_step(sim);
}

/* All its members were forgotten. No replica is left that could act. */
static bool is_orphan(const struct sim *sim, const struct sim_queue *queue)
{
    for (uint32_t i = 0; i < queue->group.count; i++)
        if (!sim->nodes[queue->group.members[i].node].is_forgotten)
            return false;
    return queue->group.count > 0;
}

static bool commits_or_goes(struct sim *sim, struct sim_queue *queue)
{
    queue->is_deleted |= is_orphan(sim, queue);
    return commits(sim, queue);
}

void ending_run(struct sim *sim)
{
    end_faults(sim, false);
    await_goal(sim, commits_if_it_must, "(d) nothing commits, though enough nodes run");
    end_faults(sim, true);
    await_goal(sim, commits_or_goes, "(d) nothing commits, though all nodes run");
    await_goal(sim, answers_senders, "(f) a numbered publish is never answered");
    await_goal(sim, has_equal_copies, "(c) copies stay different");
    if (sim->scenario)
        old_disk_check_rescued(sim, &sim->queues[0]);
    if (one_in(sim, 3)) {
        for (uint32_t i = 0; i < sim->node_count; i++)
            node_end(&sim->nodes[i], END_POWER_CUT);
        await_goal(sim, commits, "(d) nothing commits after a power cut");
    }
    await_goal(sim, ends_with_letters, "(i) a queue with last dead letters never ends");
    await_goal(sim, drains, "(d) messages are never delivered or dropped");
    await_goal(sim, has_nothing_in_flight, "bytes or replies stay in flight");
}
