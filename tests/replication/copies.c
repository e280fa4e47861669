/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's part: it makes a node's queues and replicas, and answers their questions. */
#include "sim.h"

#include "core/recovery/restore.h"

/* ---- what replicas ask ---- */

static bool has_node(struct replica_host *host, uint32_t node)
{
    return !(node_of(host)->forgotten >> node & 1);
}

/* As ha-mode nodes. After its founding only operators change the members of a quorum queue, or a policy adds some. */
static void plan(struct replica *replica, struct replica_group *next)
{
    const struct sim_queue *queue = copy_of(replica->queue)->of;
    bool only_grows = queue->mode == MODE_QUORUM && next->revision > 0;
    bool is_old_quorum = queue->mode == MODE_QUORUM && !replica_is_new(replica);

    if (only_grows && !queue->is_planned)
        return;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        if ((queue->wanted >> i & 1) && has_node(replica->host, i))
            (void)group_add(next, i, only_grows || is_old_quorum);
        else if (i != replica->host->node && !only_grows)
            group_remove(next, i);
    }
}

static bool is_drained(struct replica_host *host, uint32_t node)
{
    const struct sim_node *other = &node_of(host)->sim->nodes[node];
    return other->is_drained || other->replicas.is_leaving;
}

static bool has_disk_alarm(struct replica_host *host, uint32_t node)
{
    return node_is(&node_of(host)->sim->nodes[node], NODE_FULL);
}

static bool has_older_nodes(struct replica_host *host)
{
    return node_of(host)->sim->has_older_nodes;
}

static bool has_consumer_claims(struct replica_host *host)
{
    return !has_older_nodes(host);
}

static bool is_known_everywhere(struct replica *replica)
{
    const struct sim *sim = node_of(replica->host)->sim;

    for (uint32_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].log && sim->nodes[i].applied < replica->place)
            return false;
    return true;
}

/* Clients here take the round from queue_settle, and ask again by themselves. */
static void on_joined_transaction(struct replica *replica, uint64_t round)
{
    (void)replica;
    (void)round;
}

static void on_resumed(struct replica *replica)
{
    (void)replica;
}

static void on_abandoned(struct replica *replica)
{
    struct sim_queue *queue = copy_of(replica->queue)->of;
    struct sim *sim = node_of(replica->host)->sim;

    say(sim, "q%u is abandoned by n%u", queue->id, replica->host->node);
    if (replica->leader && replica->group.is_ending) {
        if (!queue->is_deleted && (queue->has_expired || queue->settings.durable))
            client_check_last_letters(copy_of(replica->queue));
        queue->is_deleted = true;
        return;
    }
    CHECK(sim, !queue->settings.durable, "q%u is abandoned, and is durable", queue->id);
    for (uint32_t i = 0; i < sim->node_count && !queue->is_deleted; i++)
        CHECK(sim, !copy_is_in_sync(&sim->nodes[i].copies[queue->id]),
              "(a) q%u is abandoned, and n%u is in sync", queue->id, i);
    queue->is_deleted = true;
}

static const struct replica_events events = {
    .send = network_send,
    .propose = agreement_propose,
    .plan = plan,
    .ask_proof = agreement_ask_proof,
    .has_node = has_node,
    .is_drained = is_drained,
    .has_disk_alarm = has_disk_alarm,
    .is_known_everywhere = is_known_everywhere,
    .joined_transaction = on_joined_transaction,
    .resumed = on_resumed,
    .abandoned = on_abandoned,
    .has_older_nodes = has_older_nodes,
    .has_consumer_claims = has_consumer_claims,
    .make_claims = holders_make_claims,
    .may_rescue = old_disk_may_rescue,
    .rescue = old_disk_rescue,
    .rescued = old_disk_rescued,
};

/* ---- queues ---- */

static void make_queue(struct sim_copy *copy)
{
    const struct sim_queue *of = copy->of;
    const char name[] = {'q', (char)('0' + of->id)};
    struct queue_ref ref = {.incarnation = of->id + 1,
                            .slot = of->id,
                            .is_durable = of->settings.durable,
                            .type = of->is_stream             ? QUEUE_STREAM
                                    : of->mode == MODE_QUORUM ? QUEUE_QUORUM
                                                              : QUEUE_CLASSIC};

    copy->queue =
        queue_new(&copy->node->queues, ref, STR("/"), str_of(name, sizeof name), &of->settings);
    queue_table_set(copy->node->queues.table, ref.slot, copy->queue);
}

void copy_set_group(struct sim_copy *copy, const struct replica_group *group)
{
    if (!copy->queue)
        make_queue(copy);
    if (replica_of(copy->queue)) {
        replica_set_group(replica_of(copy->queue), group);
    } else {
        copy->queue->state = QUEUE_FOLLOWING;
        (void)replica_open(&copy->node->replicas, copy->queue, &copy->of->policy, group);
    }
    replica_of(copy->queue)->place = copy->node->applied;
}

static void found(struct sim_copy *copy)
{
    for (uint32_t i = 0; copy->of->was_alone && i < 20; i++)
        client_publish(copy, NUMBER_SMALL);
    (void)replica_found(&copy->node->replicas, copy->queue, &copy->of->policy,
                        !copy->of->was_alone);
}

static void restore(struct sim_node *node, const struct recovery *recovery)
{
    struct sim *sim = node->sim;
    struct log_error error = {0};

    for (uint32_t i = 0; i < sim->queue_count; i++) {
        struct sim_copy *copy = &node->copies[i];
        *copy = (struct sim_copy){.node = node, .of = &sim->queues[i]};
        if (copy->of->is_deleted || (copy->of->group.revision == 0 && copy->of->home != node->id))
            continue;
        make_queue(copy);
        CHECK(sim, restore_queue(copy->queue, recovery, node->log, &error) == 0, "%s",
              error.reason);
    }
    CHECK(sim, log_start(node->log, &error) == 0, "%s", error.reason);
    streams_sweep(node);
    recovery_log_undone(recovery, &node->stage);
}

void copies_open(struct sim_node *node, const struct recovery *recovery)
{
    struct sim *sim = node->sim;

    restore(node, recovery);
    node->replicas = (struct replica_host){.events = &events,
                                           .queues = &node->queues,
                                           .node = node->id,
                                           .run = chance_next(&sim->chance),
                                           .broken_rule = (enum replica_rule)sim->broken_rule};
    node->replicas.chance = chance_next(&sim->chance);
    node->replicas.was_damaged = node->replicas.has_lost_data = node->was_damaged;
    replica_host_init(&node->replicas);
    node->applied = sim->agreed.count;
    for (uint32_t i = 0; i < sim->node_count; i++)
        node->forgotten |= (uint32_t)sim->nodes[i].is_forgotten << i;
    for (uint32_t i = 0; i < sim->queue_count; i++) {
        struct sim_copy *copy = &node->copies[i];
        if (copy->queue && copy->of->group.revision == 0)
            found(copy);
        else if (copy->queue)
            copy_set_group(copy, &copy->of->group);
        check_copies(sim, copy->of);
    }
}

void copy_close(struct sim_copy *copy)
{
    if (!copy->queue)
        return;
    clients_vanish(copy);
    queue_table_set(copy->node->queues.table, copy->of->id, NULL);
    queue_free(copy->queue);
    copy->queue = NULL;
}
